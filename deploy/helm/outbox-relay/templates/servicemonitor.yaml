{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "outbox-relay.name" . }}
  labels: {{- include "outbox-relay.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  jobLabel: app.kubernetes.io/name # the alerts look for the job outbox-relay
  selector:
    matchLabels: {{- include "outbox-relay.labels" . | nindent 6 }}
      app.kubernetes.io/component: {{ include "outbox-relay.component" . }}
  {{- $endpoint := dict "port" "http" "interval" .Values.serviceMonitor.interval }}
  {{- with (.Values.web).tlsSecret }}
    {{- $_ := set $endpoint "scheme" "https" }}
    {{- $_ := set $endpoint "tlsConfig" (dict "serverName" (include "outbox-relay.name" $) "ca" (dict "secret" (dict "name" . "key" "ca.crt"))) }}
  {{- end }}
  {{- range $name, $value := .Values.serviceMonitor.endpoint }}{{ $_ := set $endpoint $name $value }}{{ end }}
  endpoints: {{- list $endpoint | toYaml | nindent 4 }}
{{- end }}
