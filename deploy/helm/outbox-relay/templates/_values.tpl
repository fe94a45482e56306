{{- /*
Copies .values to .checked, and describes each mistake in .warnings. .known is the matching part of
files/known-values.yml. No mistake is an error.
*/ -}}
{{- define "outbox-relay.checkValues" -}}
{{- range $key, $value := .values }}
  {{- $path := print $.prefix $key }}
  {{- $known := get $.known $key }}
  {{- $fits := eq (kindOf $value) (kindOf $known) }}
  {{- if and $fits (kindIs "slice" $value) }}
    {{- range $value }}{{ $fits = and $fits (kindIs "map" .) }}{{ end }}
  {{- end }}
  {{- $_ := set $.checked $key $value }}
  {{- if not (hasKey $.known $key) }}
    {{- if not (regexMatch "^(x-|[._])" $path) }}{{/* these hold YAML anchors */}}
      {{- $_ := set $.warnings $path "is not a value of this chart, and is ignored." }}
    {{- end }}
  {{- else if kindIs "invalid" $known }}
    {{- if and (has $key (list "enabled" "create")) $.prefix (kindIs "string" $value) $value (ne (toString $value) "true") }}
      {{- $_ := set $.warnings $path (printf "is the string %q, which counts as true. Write true or false without quotes." $value) }}
    {{- end }}
  {{- else if not $fits }}
    {{- $_ := set $.checked $key $known }}
    {{- if $value }}
      {{- $_ := set $.warnings $path (printf "is not a %s, and is ignored." (kindIs "map" $known | ternary "map" "list of maps")) }}
    {{- end }}
  {{- else if $known }}
    {{- $_ := set $.checked $key dict }}
    {{- include "outbox-relay.checkValues" (dict "values" $value "known" $known "checked" (get $.checked $key) "warnings" $.warnings "prefix" (print $path ".")) }}
  {{- end }}
{{- end }}
{{- end }}
