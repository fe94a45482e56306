apiVersion: v1
kind: Service
metadata:
  name: {{ include "outbox-relay.name" . }}
  labels: {{- include "outbox-relay.labels" . | nindent 4 }}
    app.kubernetes.io/component: {{ include "outbox-relay.component" . }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the metrics of a pod that is not ready matter most
  selector: {{- include "outbox-relay.labels" . | nindent 4 }}
    app.kubernetes.io/component: {{ include "outbox-relay.component" . }}
  ports:
    - { name: http, port: 9290, targetPort: http }
