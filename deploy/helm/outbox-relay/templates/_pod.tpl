{{- /* Values are read with get, because helm upgrade --reuse-values lacks those that a later chart added. */ -}}

{{- define "outbox-relay.podLabels" -}}
{{- include "outbox-relay.labels" .root }}
app.kubernetes.io/component: {{ .component }}
{{- range $name, $value := get .root.Values "podLabels" | default dict }}
  {{- if not (has $name (list "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component")) }}
{{ $name }}: {{ quote $value }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* .defaults with the fields of .fields replaced. A field that is null or "" is removed. */ -}}
{{- define "outbox-relay.override" -}}
{{- range $name, $value := .fields | default dict }}
  {{- if has $value (list nil "") }}{{ $_ := unset $.defaults $name }}{{ else }}{{ $_ := set $.defaults $name $value }}{{ end }}
{{- end }}
{{- toYaml .defaults }}
{{- end }}

{{- /* The settings of every pod. */ -}}
{{- define "outbox-relay.pod" -}}
{{- $security := dict "runAsNonRoot" true "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 "seccompProfile" (dict "type" "RuntimeDefault") -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- include "outbox-relay.override" (dict "defaults" $security "fields" (get .Values "podSecurityContext")) | nindent 2 }}
{{- range $name := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
  {{- with get $.Values $name }}
{{ dict $name . | toYaml }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* The relay's pod affinity could leave a Job without a node, so a Job gets only the node affinity. */ -}}
{{- define "outbox-relay.jobPod" -}}
restartPolicy: Never
{{ include "outbox-relay.pod" . }}
{{- $affinity := get .Values "affinity" }}
{{- with and (kindIs "map" $affinity) (get $affinity "nodeAffinity") }}
affinity:
  nodeAffinity: {{- toYaml . | nindent 4 }}
{{- end }}
{{- end }}

{{- define "outbox-relay.containerSecurity" -}}
{{- $security := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
{{- include "outbox-relay.override" (dict "defaults" $security "fields" (get .Values "securityContext")) }}
{{- end }}

{{- define "outbox-relay.mounts" -}}
- { name: config, mountPath: /etc/outbox-relay, readOnly: true }
{{- if get .Values "relaySecret" }}
- { name: secrets, mountPath: /run/secrets/outbox-relay, readOnly: true }
{{- end }}
{{- with get .Values "extraVolumeMounts" }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- /* The volumes of those mounts, except for config. */ -}}
{{- define "outbox-relay.volumes" -}}
{{- with get .Values "relaySecret" }}
- name: secrets
  secret: { secretName: {{ . }}, defaultMode: 0440 }
{{- end }}
{{- with get .Values "extraVolumes" }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- /* The pruner and the setup may need the passwords of both roles. */ -}}
{{- define "outbox-relay.jobMounts" -}}
{{- include "outbox-relay.mounts" . }}
{{- if get .Values.pruner "secret" }}
- { name: pruner-secrets, mountPath: /run/secrets/outbox-pruner, readOnly: true }
{{- end }}
{{- end }}

{{- define "outbox-relay.jobVolumes" -}}
{{- include "outbox-relay.volumes" . }}
{{- with get .Values.pruner "secret" }}
- name: pruner-secrets
  {{- if include "outbox-relay.eitherPassword" $.Values }}
  projected: # a later source overrides an earlier one
    defaultMode: 0440
    sources:
      - secret: { name: {{ $.Values.relaySecret }} }
      - secret: { name: {{ . }}, optional: true }
  {{- else }}
  secret: { secretName: {{ . }}, defaultMode: 0440, optional: true }
  {{- end }}
{{- end }}
{{- end }}

{{- /*
A probe's action. With a web.config.file of the user's, only the relay knows whether that file enables TLS. The kubelet
cannot reach a loopback address.
*/ -}}
{{- define "outbox-relay.probe" -}}
{{- $tls := (.values.web).tlsSecret }}
{{- $loopback := regexMatch `^(127\.|localhost:|\[::1\])` (include "outbox-relay.listenAddress" .values) }}
{{- if or $loopback (and (not $tls) (contains "\nweb.config.file=" (include "outbox-relay.options" .values.relay))) -}}
exec: { command: [/usr/local/bin/outbox-relay, -config=/etc/outbox-relay/outbox.conf, {{ if $tls }}-web.config.file=/etc/outbox-relay/web.yml, {{ end }}{{ .flag }}] }
{{- else -}}
httpGet: { path: {{ .path }}, port: http{{ if $tls }}, scheme: HTTPS{{ end }} }
{{- end }}
{{- end }}
