{{- if .Values.podDisruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}-outbox-relay
  labels: {{- include "outbox-relay.labels" . | nindent 4 }}
spec:
  # A standby relay is never ready, so a lower value would block node drains.
  maxUnavailable: 100%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "outbox-relay.labels" . | nindent 6 }}
      app.kubernetes.io/component: relay
{{- end }}
