# The pruner's options.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "outbox-relay.name" . }}
  labels: {{- include "outbox-relay.labels" . | nindent 4 }}
data:
  outbox.conf: | {{- include "outbox-relay.prunerConfig" . | nindent 4 }}
