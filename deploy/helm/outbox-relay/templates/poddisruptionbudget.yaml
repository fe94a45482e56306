{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "outbox-relay.name" . }}
  labels: {{- include "outbox-relay.labels" . | nindent 4 }}
spec:
  # One relay at a time, so that a standby remains. A single relay can be evicted too.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "outbox-relay.labels" . | nindent 6 }}
      app.kubernetes.io/component: {{ include "outbox-relay.component" . }}
{{- end }}
