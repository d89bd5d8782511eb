# Made from deploy/kubernetes/source by `npm run kubernetes`. Do not edit: change it there, or in an overlay of your own.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: lockstep
resources:
  - ../../base
images:
  - name: lockstep
    newTag: cuda
patches:
  - target:
      kind: Job
      name: lockstep-workers
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --backend
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: cuda
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --processes
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: "0"
      - op: replace
        path: /spec/template/spec/containers/0/resources
        value:
          requests:
            cpu: "16"
            memory: 32Gi
          limits:
            memory: 128Gi
            nvidia.com/gpu: 8
      - op: add
        path: /spec/template/spec/volumes/-
        value:
          name: cuda-cache
          emptyDir: {}
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value:
          name: cuda-cache
          mountPath: /cuda-cache
  - target:
      kind: Job
      name: lockstep-coordinator
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --batch-size
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: "2048"
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: --shards
      - op: add
        path: /spec/template/spec/containers/0/args/-
        value: "32"
