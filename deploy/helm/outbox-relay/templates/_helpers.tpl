{{- define "outbox-relay.labels" -}}
app.kubernetes.io/name: outbox-relay
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* RELEASE-SUFFIX, with a hash in place of the release name's end if it would exceed .limit. */ -}}
{{- define "outbox-relay.fitName" -}}
{{- $room := int (sub .limit (add1 (len .suffix))) }}
{{- if le (len .release) $room }}{{ .release }}
{{- else }}{{ trunc (int (sub $room 9)) .release | trimSuffix "." }}-{{ sha256sum .release | trunc 8 }}
{{- end }}-{{ .suffix }}
{{- end }}

{{- /*
What tells this copy of the chart from others in the same release: the aliases and intermediate charts in its path.
It is empty for the only copy, because an installation under an alias must keep its names and selectors.
*/ -}}
{{- define "outbox-relay.alias" -}}
{{- if gt (get .Release "outboxRelayCharts" | int) 1 }}
  {{- $charts := trimSuffix "/templates" .Template.BasePath | splitList "/charts/" | rest }}
  {{- without $charts "outbox-relay" | join "-" | lower | replace "_" "-" | replace "." "-" | trimAll "-" }}
{{- end }}
{{- end }}

{{- define "outbox-relay.prefix" -}}
{{ list .Release.Name (include "outbox-relay.alias" .) | compact | join "-" }}
{{- end }}

{{- /* The component label of the relay, which keeps the selectors of several copies apart. The alerts depend on the name label. */ -}}
{{- define "outbox-relay.component" -}}
{{- with include "outbox-relay.alias" . }}{{ include "outbox-relay.fitName" (dict "release" . "suffix" "relay" "limit" 63) }}{{ else }}relay{{ end }}
{{- end }}

{{- define "outbox-relay.name" -}}
{{ include "outbox-relay.fitName" (dict "release" (include "outbox-relay.prefix" .) "suffix" "outbox-relay" "limit" 63) }}
{{- end }}

{{- define "outbox-relay.setupName" -}}
{{ include "outbox-relay.fitName" (dict "release" (include "outbox-relay.prefix" .) "suffix" "outbox-setup" "limit" 63) }}
{{- end }}

{{- /* Kubernetes appends 11 characters to name a CronJob's Jobs. */ -}}
{{- define "outbox-relay.prunerName" -}}
{{ include "outbox-relay.fitName" (dict "release" (include "outbox-relay.prefix" .) "suffix" "outbox-pruner" "limit" 52) }}
{{- end }}

{{- /* toJson keeps a numeric tag out of exponent notation. */ -}}
{{- define "outbox-relay.image" -}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion -}}
{{ .Values.image.repository }}:{{ kindIs "string" $tag | ternary $tag (toJson $tag) }}
{{- end }}

{{- define "outbox-relay.serviceAccount" -}}
{{- if (.Values.serviceAccount).name }}{{ .Values.serviceAccount.name }}
{{- else if (.Values.serviceAccount).create }}{{ include "outbox-relay.name" . }}
{{- else }}default
{{- end }}
{{- end }}
