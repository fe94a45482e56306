{{- /*
Helm renders the templates of all charts in a release by decreasing depth of their paths, so this one runs first.
It writes no object. It prepares the context that the chart's other templates share.
*/ -}}

{{- /* A parent chart may read the original values, so they are copied instead of changed. */ -}}
{{- $_ := set . "Warnings" dict }}
{{- $checked := dict }}
{{- $known := .Files.Get "files/known-values.yml" | fromYaml }}
{{- include "outbox-relay.checkValues" (dict "values" .Values "known" $known "checked" $checked "warnings" .Warnings "prefix" "") }}
{{- $_ := set . "Values" $checked }}

{{- /* All charts of a release share .Release, so this counts the copies of the chart in a parent chart. */ -}}
{{- $_ := set .Release "outboxRelayCharts" (add1 (get .Release "outboxRelayCharts")) -}}
