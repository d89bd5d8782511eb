# Made from deploy/kubernetes/source by `npm run kubernetes`. Do not edit: change it there, or in an overlay of your own.
apiVersion: batch/v1
kind: Job
metadata:
  name: lockstep-workers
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
          name: worker
          command:
            - worker
          args:
            - --connect
            - tcp://lockstep:5555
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
