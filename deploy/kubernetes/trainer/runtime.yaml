# Made from deploy/kubernetes/source by `npm run kubernetes`. Do not edit: change it there, or in an overlay of your own.
apiVersion: trainer.kubeflow.org/v1alpha1
kind: ClusterTrainingRuntime
metadata:
  name: lockstep
  labels:
    trainer.kubeflow.org/framework: lockstep
spec:
  mlPolicy:
    numNodes: 4
  template:
    spec:
      network:
        enableDNSHostnames: true
        publishNotReadyAddresses: true
      successPolicy:
        operator: All
        targetReplicatedJobs:
          - coordinator
      failurePolicy:
        maxRestarts: 3
      replicatedJobs:
        - name: coordinator
          template:
            spec:
              completionMode: Indexed
              completions: 1
              parallelism: 1
              backoffLimit: 100
              podReplacementPolicy: Failed
              podFailurePolicy:
                rules:
                  - action: Ignore
                    onPodConditions:
                      - type: DisruptionTarget
                        status: 'True'
                  - action: FailJob
                    onExitCodes:
                      operator: In
                      values:
                        - 2
                        - 3
                        - 4
                        - 5
                        - 7
                        - 8
                        - 9
                        - 11
                        - 15
                        - 16
                        - 17
                        - 18
                        - 19
                        - 22
                        - 23
              template:
                metadata:
                  labels:
                    app.kubernetes.io/name: lockstep
                    app.kubernetes.io/component: coordinator
                spec:
                  automountServiceAccountToken: false
                  securityContext:
                    runAsNonRoot: true
                    runAsUser: 10001
                    runAsGroup: 10001
                    fsGroup: 10001
                    fsGroupChangePolicy: OnRootMismatch
                    seccompProfile:
                      type: RuntimeDefault
                  restartPolicy: Never
                  terminationGracePeriodSeconds: 120
                  containers:
                    - image: lockstep:cpu
                      imagePullPolicy: IfNotPresent
                      securityContext:
                        allowPrivilegeEscalation: false
                        readOnlyRootFilesystem: true
                        capabilities:
                          drop:
                            - ALL
                      name: coordinator
                      command:
                        - coordinator
                      args:
                        - --resume
                        - --run-dir
                        - /runs/run
                        - --workers
                        - '1'
                        - --checkpoint-every
                        - 5m
                        - --stop-timeout
                        - '90'
                        - --bind
                        - tcp://[::]:5555
                        - --keys
                        - /keys
                        - --metrics-host
                        - '::'
                        - --metrics-port
                        - '9464'
                      ports:
                        - name: workers
                          containerPort: 5555
                        - name: metrics
                          containerPort: 9464
                      startupProbe:
                        httpGet:
                          path: /healthz
                          port: metrics
                        periodSeconds: 2
                        failureThreshold: 150
                      livenessProbe:
                        httpGet:
                          path: /healthz
                          port: metrics
                        periodSeconds: 20
                        timeoutSeconds: 10
                        failureThreshold: 6
                      readinessProbe:
                        httpGet:
                          path: /readyz
                          port: metrics
                        periodSeconds: 10
                        timeoutSeconds: 5
                      resources:
                        requests:
                          cpu: '1'
                          memory: 1Gi
                        limits:
                          memory: 4Gi
                      volumeMounts:
                        - name: runs
                          mountPath: /runs
                        - name: tmp
                          mountPath: /tmp
                        - name: keys
                          mountPath: /keys
                          readOnly: true
                  volumes:
                    - name: runs
                      persistentVolumeClaim:
                        claimName: lockstep-runs
                    - name: tmp
                      emptyDir: {}
                    - name: keys
                      secret:
                        secretName: lockstep-keys
                        defaultMode: 288
                        items:
                          - key: coordinator.key
                            path: coordinator.key
                          - key: authorized-workers
                            path: authorized-workers
        - name: node
          template:
            metadata:
              labels:
                trainer.kubeflow.org/trainjob-ancestor-step: trainer
            spec:
              completionMode: Indexed
              completions: 4
              parallelism: 4
              backoffLimitPerIndex: 100
              podReplacementPolicy: Failed
              podFailurePolicy:
                rules:
                  - action: Ignore
                    onPodConditions:
                      - type: DisruptionTarget
                        status: 'True'
                  - action: FailIndex
                    onExitCodes:
                      operator: In
                      values:
                        - 2
                        - 3
                        - 4
                        - 5
                        - 7
                        - 8
                        - 9
                        - 11
                        - 15
                        - 16
                        - 17
                        - 18
                        - 19
                        - 22
                        - 23
              template:
                metadata:
                  labels:
                    app.kubernetes.io/name: lockstep
                    app.kubernetes.io/component: worker
                spec:
                  automountServiceAccountToken: false
                  securityContext:
                    runAsNonRoot: true
                    runAsUser: 10001
                    runAsGroup: 10001
                    fsGroup: 10001
                    fsGroupChangePolicy: OnRootMismatch
                    seccompProfile:
                      type: RuntimeDefault
                  restartPolicy: Never
                  terminationGracePeriodSeconds: 120
                  containers:
                    - image: lockstep:cpu
                      imagePullPolicy: IfNotPresent
                      securityContext:
                        allowPrivilegeEscalation: false
                        readOnlyRootFilesystem: true
                        capabilities:
                          drop:
                            - ALL
                      name: node
                      command:
                        - worker
                      args:
                        - --connect
                        - tcp://$(JOBSET)-coordinator-0-0.$(JOBSET):5555
                        - --key
                        - /keys/worker.key
                        - --name
                        - worker-$(INDEX)
                        - --reconnect-timeout
                        - '3600'
                        - --mesh-port
                        - '5600'
                        - --stop-timeout
                        - '90'
                        - --metrics-host
                        - '::'
                        - --metrics-port
                        - '9464'
                      ports:
                        - name: mesh
                          containerPort: 5600
                        - name: metrics
                          containerPort: 9464
                      env:
                        - name: INDEX
                          valueFrom:
                            fieldRef:
                              fieldPath: metadata.annotations['batch.kubernetes.io/job-completion-index']
                        - name: JOBSET
                          valueFrom:
                            fieldRef:
                              fieldPath: metadata.labels['jobset.sigs.k8s.io/jobset-name']
                      resources:
                        requests:
                          cpu: '1'
                          memory: 1Gi
                        limits:
                          memory: 4Gi
                      volumeMounts:
                        - name: tmp
                          mountPath: /tmp
                        - name: keys
                          mountPath: /keys
                          readOnly: true
                  volumes:
                    - name: tmp
                      emptyDir: {}
                    - name: keys
                      secret:
                        secretName: lockstep-keys
                        defaultMode: 288
                        items:
                          - key: worker.key
                            path: worker.key
