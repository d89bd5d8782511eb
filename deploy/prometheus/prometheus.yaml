# Prometheus for Lockstep. Each coordinator lists itself and its workers at /sd; nothing else has to be named here.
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
    http_sd_configs:
      # One entry for each coordinator (--metrics-host, --metrics-port).
      - url: http://127.0.0.1:9464/sd
        refresh_interval: 1s
    relabel_configs:
      # A worker answers only between its computations, and a scrape may not take longer than its interval.
      - { source_labels: [role], regex: worker, target_label: __scrape_interval__, replacement: 5s }
      - { source_labels: [role], regex: worker, target_label: __scrape_timeout__, replacement: 5s }
