# Makes the database match outbox.conf, and is safe to repeat. On a new database, the relay exits and is restarted
# until this Job has finished.
apiVersion: batch/v1
kind: Job
metadata:
  name: outbox-setup
  labels: &labels
    app.kubernetes.io/name: outbox-relay
    app.kubernetes.io/component: setup
spec:
  # A Job cannot be changed, so it is removed before the next kubectl apply. To apply sooner, delete it first.
  ttlSecondsAfterFinished: 300
  backoffLimit: 4
  # A retry does not help after exit code 2: the options are wrong, or an operator must act.
  podFailurePolicy:
    rules:
      - action: FailJob
        onPodConditions: [] # the schemas of Kubernetes 1.27 and 1.28 require the field
        onExitCodes:
          operator: In
          values: [2, 3]
  template:
    metadata:
      labels: *labels
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: outbox-setup
          image: outbox-relay:latest
          args: ["-config=/etc/outbox-relay/outbox.conf", "-setup"]
          env:
            - name: OUTBOX_RELAY_SETUP_URL
              valueFrom:
                secretKeyRef:
                  name: outbox-setup
                  key: url
          resources:
            requests:
              cpu: 50m
              memory: 32Mi
            limits:
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: config
              mountPath: /etc/outbox-relay
              readOnly: true
            - name: secrets
              mountPath: /run/secrets/outbox-relay
              readOnly: true
            - name: pruner-secrets
              mountPath: /run/secrets/outbox-pruner
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: outbox-relay
        - name: secrets
          secret:
            secretName: outbox-relay
            defaultMode: 0440
        - name: pruner-secrets
          secret:
            secretName: outbox-pruner
            defaultMode: 0440
            optional: true
