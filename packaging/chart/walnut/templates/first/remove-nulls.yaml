{{- /*
Renders nothing, and runs before the templates of the folder above. Helm removes a value that is null only if the defaults have it. With
--reuse-values they no longer do, and Kubernetes would read a limit of null as 0. So the nulls that are left are removed here.
*/ -}}
{{- define "walnut.removeNulls" -}}
{{- $map := . -}}
{{- range $key, $value := $map -}}
{{- if kindIs "invalid" $value -}}
{{- $_ := unset $map $key -}}
{{- else if kindIs "map" $value -}}
{{- include "walnut.removeNulls" $value -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- /* Like the sections below, but it may be missing, as in the values of an older release. It has no default, so Helm passes its null on. */ -}}
{{- if and (hasKey .Values "networkPolicy") (kindIs "invalid" .Values.networkPolicy) -}}
{{- fail "networkPolicy is null, or a heading without fields: remove it from your values" -}}
{{- end -}}

{{- /* The global values, and those that the chart does not know, belong to a parent. */ -}}
{{- range $key := without (include "walnut.knownValues" . | fromJsonArray) "global" -}}
{{- $value := index $.Values $key -}}
{{- if kindIs "invalid" $value -}}
{{- $_ := unset $.Values $key -}}
{{- else if kindIs "map" $value -}}
{{- include "walnut.removeNulls" $value -}}
{{- end -}}
{{- end -}}

{{- /*
YAML reads a heading without fields as null, which would silently undo what an earlier file of values has set to protect the data.
A first installation and `helm template` have nothing installed that walnut.checkProtections could compare.
*/ -}}
{{- range $path := list "tls" "tls.client" "tls.peer" "auth" "auth.jwt" "backup" -}}
{{- $section := $.Values -}}
{{- range $key := splitList "." $path }}{{ $section = get $section $key }}{{ end -}}
{{- if not (kindIs "map" $section) -}}
{{- fail (printf "%s is null, or a heading without fields: remove it from your values" $path) -}}
{{- end -}}
{{- end -}}

{{- /* The templates read fields of these sections, so one that was removed counts as empty. */ -}}
{{- range $path := list "podMonitor.labels" "alerts.labels" "dashboard.labels" -}}
{{- $section := $.Values -}}
{{- range $key := splitList "." $path -}}
{{- if not (hasKey $section $key) }}{{ $_ := set $section $key dict }}{{ end -}}
{{- $section = get $section $key -}}
{{- end -}}
{{- end -}}
