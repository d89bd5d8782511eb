# Made from deploy/kubernetes/source by `npm run kubernetes`. Do not edit: change it there, or in an overlay of your own.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: lockstep
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: lockstep
  podMetricsEndpoints:
    - port: metrics
      interval: 5s
      relabelings:
        - targetLabel: job
          replacement: lockstep
        - sourceLabels:
            - __meta_kubernetes_pod_label_app_kubernetes_io_component
          targetLabel: role
        - sourceLabels:
            - __meta_kubernetes_namespace
            - __meta_kubernetes_pod_label_job_name
          separator: /
          regex: (.+)-(?:coordinator|workers?|node)(?:-\d+)?
          targetLabel: run_id
        - sourceLabels:
            - role
            - __meta_kubernetes_pod_annotation_batch_kubernetes_io_job_completion_index
          regex: worker;(\d+)
          targetLabel: worker
          replacement: worker-$1
        - sourceLabels:
            - role
          regex: coordinator
          targetLabel: __param_labels
          replacement: none
