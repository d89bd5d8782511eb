# A coordinator and two workers beside Prometheus and Grafana, on this machine (docs/guides/schedulers.md says how the image is built):
#
#   docker compose --file deploy/compose/monitoring.yaml --file deploy/compose/training.yaml up
#
# A coordinator that ends starts again and resumes the run, until it is complete; so do workers until then. On the host's network, and on
# 127.0.0.1 alone, as Prometheus looks for it there. Nothing but the volume and /tmp can be written to.
x-lockstep: &lockstep
  image: lockstep:cpu
  build: { context: ../docker, dockerfile: Containerfile, target: cpu }
  network_mode: host
  read_only: true
  tmpfs: [/tmp]
  # The coordinator makes its keys there, and the workers find theirs.
  environment: { XDG_CONFIG_HOME: /runs/.config }
  cap_drop: [ALL]
  security_opt: ['no-new-privileges:true']
  # Time to return a lent model (--stop-timeout), and for a checkpoint.
  stop_grace_period: 2m
  restart: on-failure
services:
  coordinator:
    <<: *lockstep
    # Tensors stay on this machine, so they need no encryption.
    command: [coordinator, --resume, --run-dir, /runs/run, --workers, '2', --encrypt, control, --stop-timeout, '90']
    volumes: ['runs:/runs']
    healthcheck:
      test: [CMD, node, --eval, "fetch('http://127.0.0.1:9464/healthz').then(({ ok }) => process.exit(ok ? 0 : 1), () => process.exit(1))"]
      interval: 30s
      timeout: 10s
  worker-0:
    <<: *lockstep
    command: [worker, --name, worker-0, --backend, tensorflow, --stop-timeout, '90']
    volumes: ['runs:/runs:ro']
  worker-1:
    <<: *lockstep
    command: [worker, --name, worker-1, --backend, tensorflow, --stop-timeout, '90']
    volumes: ['runs:/runs:ro']
volumes:
  runs: {}
