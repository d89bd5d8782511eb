# Prometheus at http://localhost:9090 and Grafana at http://localhost:3000, with the dashboards of Lockstep, for a coordinator on this
# machine. Both use the host's network, since the coordinator serves its metrics on 127.0.0.1.
services:
  prometheus:
    image: prom/prometheus:v3.13.5
    network_mode: host
    command:
      - --config.file=/etc/prometheus/prometheus.yaml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=30d
      - --web.listen-address=127.0.0.1:9090
    volumes:
      - ../prometheus:/etc/prometheus:ro
      - prometheus:/prometheus
    # While no coordinator runs, Prometheus logs every second that it finds none.
    logging: { driver: json-file, options: { max-size: 10m } }
    restart: unless-stopped
  grafana:
    image: grafana/grafana:13.3.1
    network_mode: host
    environment:
      GF_SERVER_HTTP_ADDR: 127.0.0.1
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
      - ../grafana/provisioning:/etc/grafana/provisioning:ro
      - ../grafana/dashboards:/var/lib/lockstep/dashboards:ro
      - grafana:/var/lib/grafana
    depends_on: [prometheus]
    restart: unless-stopped
volumes:
  prometheus: {}
  grafana: {}
