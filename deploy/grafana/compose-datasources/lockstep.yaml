# As ../provisioning/datasources/lockstep.yaml, with the port that monitoring.yaml sets. Grafana has no default for an unset variable.
apiVersion: 1
datasources:
  - name: Prometheus
    uid: lockstep-prometheus
    type: prometheus
    access: proxy
    url: http://127.0.0.1:$PROMETHEUS_PORT
    isDefault: true
    editable: false
    jsonData:
      # That of deploy/prometheus/prometheus.yaml: Grafana fits $__rate_interval to it.
      timeInterval: 2s
      # Otherwise the browser keeps lists of workers for up to a minute.
      cacheLevel: None
