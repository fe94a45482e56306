# The pruner's options. Relays of earlier charts read this ConfigMap too, until a rollout has replaced them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "outbox-relay.name" . }}
  labels: {{- include "outbox-relay.labels" . | nindent 4 }}
data:
  outbox.conf: | {{- include "outbox-relay.prunerConfig" . | nindent 4 }}
  {{- if (.Values.web).tlsSecret }}
  web.yml: | {{- include "outbox-relay.webConfig" . | nindent 4 }}
  {{- end }}
