apiVersion: apps/v1
kind: Deployment
metadata:
  name: outbox-relay
  labels: &labels
    app.kubernetes.io/name: outbox-relay
    app.kubernetes.io/component: relay
spec:
  # A second replica is a standby relay. Add one if scheduling a new pod takes longer than events may wait.
  replicas: 1
  # A new pod stands by, and the old one is stopped only when the new one can take over.
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  selector:
    matchLabels: *labels
  template:
    metadata:
      labels: *labels
    spec:
      # Longer than shutdown.timeout: a graceful shutdown causes no duplicates.
      terminationGracePeriodSeconds: 30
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
        - name: outbox-relay
          image: outbox-relay:latest
          args: ["-config=/etc/outbox-relay/outbox.conf"]
          ports:
            - name: http
              containerPort: 9290
          # Passes while the pod relays events or can take over. It routes no traffic; it is for rollouts and evictions.
          readinessProbe:
            httpGet:
              path: /availablez
              port: http
            periodSeconds: 5
            timeoutSeconds: 2
            failureThreshold: 2
          # Fails only if a restart can help, so not during an outage of PostgreSQL or Kafka.
          livenessProbe:
            httpGet:
              path: /livez
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          # Enough for the default queue, record and row sizes; see docs/limits.md.
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
            limits:
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: config
              mountPath: /etc/outbox-relay
              readOnly: true
            # Not a subPath, which would not receive a rotated password. The relay reads the file at each connect.
            - name: secrets
              mountPath: /run/secrets/outbox-relay
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: outbox-relay
        - name: secrets
          secret:
            secretName: outbox-relay
            defaultMode: 0440
