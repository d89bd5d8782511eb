# Prometheus at http://localhost:9090 and Grafana at http://localhost:3000, with the dashboards of Lockstep, for a coordinator on this
# machine. Both use the host's network, since the coordinator serves its metrics on 127.0.0.1.
#
#   docker compose -f deploy/compose/monitoring.yaml up --wait
#
# PROMETHEUS_PORT and GRAFANA_PORT, in the environment or in a file .env beside this one, choose other ports.
name: lockstep
x-server: &server
  network_mode: host
  # The images' own users cannot read a clone that was made with a strict umask. Of root's capabilities, only access to files is kept.
  user: '0'
  cap_drop: [ALL]
  cap_add: [DAC_OVERRIDE]
  security_opt: ['no-new-privileges:true']
  restart: unless-stopped
# Docker does not notice a port that is taken on the host's network. So the checks ask for what somebody else's server would not have.
x-healthcheck: &healthcheck
  interval: 5s
  timeout: 5s
  start_period: 2m
services:
  prometheus:
    <<: *server
    image: prom/prometheus:v3.13.5
    command:
      - --config.file=/etc/prometheus/prometheus.yaml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=30d
      - --web.listen-address=127.0.0.1:${PROMETHEUS_PORT:-9090}
    volumes:
      # With z, SELinux lets containers read a folder.
      - ../prometheus:/etc/prometheus:ro,z
      - prometheus:/prometheus
    # While no coordinator runs, Prometheus logs every second that it finds none.
    logging: { driver: json-file, options: { max-size: 10m } }
    healthcheck:
      <<: *healthcheck
      test: wget -q -Y off -O - http://127.0.0.1:${PROMETHEUS_PORT:-9090}/api/v1/rules | grep -c lockstep-recording
  grafana:
    <<: *server
    image: grafana/grafana:13.3.1
    environment:
      GF_SERVER_HTTP_ADDR: 127.0.0.1
      GF_SERVER_HTTP_PORT: ${GRAFANA_PORT:-3000}
      PROMETHEUS_PORT: ${PROMETHEUS_PORT:-9090}
      # Whoever can reach 127.0.0.1 may look.
      GF_AUTH_ANONYMOUS_ENABLED: 'true'
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      # Nobody can sign in: Grafana makes no administrator, and accepts no password, also for an account that its volume already has.
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: 'true'
      GF_AUTH_DISABLE_LOGIN_FORM: 'true'
      GF_AUTH_BASIC_ENABLED: 'false'
      # Otherwise each start replaces the image's plugin for Prometheus with the newest one.
      GF_PLUGINS_PREINSTALL_AUTO_UPDATE: 'false'
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/lockstep/dashboards/training.json
    volumes:
      - ../grafana/provisioning:/etc/grafana/provisioning:ro,z
      - ../grafana/compose-datasources:/etc/grafana/provisioning/datasources:ro,z
      - ../grafana/dashboards:/var/lib/lockstep/dashboards:ro,z
      - grafana:/var/lib/grafana
    depends_on:
      prometheus: { condition: service_healthy }
    healthcheck:
      <<: *healthcheck
      test: wget -q -Y off -O - http://127.0.0.1:${GRAFANA_PORT:-3000}/api/dashboards/uid/lockstep-training | grep -c lockstep_run_stage
volumes:
  prometheus: {}
  grafana: {}
