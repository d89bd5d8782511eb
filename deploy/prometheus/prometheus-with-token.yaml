# As prometheus.yaml, for coordinators that were started with --metrics-token: Prometheus shows the token to them and to their workers.
# metrics.token is a copy of the file that `coordinator keys` made, readable for Prometheus alone.
global:
  # A run on GPUs may last less than a minute.
  scrape_interval: 2s
  evaluation_interval: 5s

rule_files:
  - recording.yaml
  - former-names.yaml
  - alerts.yaml

scrape_configs:
  - job_name: lockstep
    authorization:
      type: Bearer
      credentials_file: metrics.token
    http_sd_configs:
      # One entry for each coordinator (--metrics-host, --metrics-port).
      - url: http://127.0.0.1:9464/sd
        refresh_interval: 1s
        # Prometheus 2.42 sends the token alone where the type is not said here.
        authorization:
          type: Bearer
          credentials_file: metrics.token
    relabel_configs:
      # A worker answers only between its computations, and a scrape may not take longer than its interval.
      - { source_labels: [role], regex: worker, target_label: __scrape_interval__, replacement: 5s }
      - { source_labels: [role], regex: worker, target_label: __scrape_timeout__, replacement: 5s }
