{{- define "outbox-relay.labels" -}}
app.kubernetes.io/name: outbox-relay
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "outbox-relay.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "outbox-relay.serviceAccount" -}}
{{- if (.Values.serviceAccount).name }}{{ .Values.serviceAccount.name }}
{{- else if (.Values.serviceAccount).create }}{{ .Release.Name }}-outbox-relay
{{- else }}default
{{- end }}
{{- end }}

{{- /* Copies .options into .flat under dotted names. Nested keys, which --set produces, override dotted ones. */ -}}
{{- define "outbox-relay.flatten" -}}
{{- range $name, $value := .options }}
  {{- if not (or (kindIs "map" $value) (kindIs "invalid" $value)) }}
    {{- $_ := set $.flat (print $.prefix $name) $value }}
  {{- end }}
{{- end }}
{{- range $name, $value := .options }}
  {{- if kindIs "map" $value }}
    {{- include "outbox-relay.flatten" (dict "flat" $.flat "prefix" (print $.prefix $name ".") "options" $value) }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* Options as lines of a -config file, sorted by name. toJson keeps large numbers out of exponent notation. */ -}}
{{- define "outbox-relay.options" -}}
{{- $flat := dict }}
{{- include "outbox-relay.flatten" (dict "flat" $flat "prefix" "" "options" .) }}
{{- range $name, $value := $flat }}
  {{- $text := toJson $value }}
  {{- if kindIs "slice" $value }}{{ $text = join "," $value }}{{ end }}
  {{- if kindIs "string" $value }}{{ $text = trim $value }}{{ end }}
  {{- if contains "\n" $text }}{{ fail (printf "option %s has several lines; write it on one line" $name) }}{{ end }}
{{ $name }}={{ $text }}
{{- end }}
{{- end }}

{{- define "outbox-relay.podSecurity" -}}
runAsNonRoot: true
runAsUser: 65532
runAsGroup: 65532
fsGroup: 65532
seccompProfile:
  type: RuntimeDefault
{{- end }}

{{- define "outbox-relay.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end }}
