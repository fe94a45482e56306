# One pass a night. For a high write rate, run outbox-pruner as a Deployment instead: without -once it runs every
# minute and serves metrics and health checks on port 9291.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: outbox-pruner
  labels: &labels
    app.kubernetes.io/name: outbox-relay
    app.kubernetes.io/component: pruner
spec:
  schedule: "17 3 * * *"
  # Concurrent passes would be safe, but no faster.
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      backoffLimit: 2
      # A retry does not help after exit code 2 (invalid configuration) or 3 (manual intervention required).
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
          terminationGracePeriodSeconds: 60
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
            - name: outbox-pruner
              image: outbox-relay:latest
              command: [/usr/local/bin/outbox-pruner]
              args: ["-config=/etc/outbox-relay/outbox.conf", "-once"]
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
            # Only for a role of the pruner's own.
            - name: pruner-secrets
              secret:
                secretName: outbox-pruner
                defaultMode: 0440
                optional: true
