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
{{- fail "networkPolicy is null, or a heading without fields: remove it from your values. To switch it off, set networkPolicy.clients to null and networkPolicy.enabled to false" -}}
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
Each row has such a section, and the values that switch it off.
*/ -}}
{{- range list
  (list "tls" `tls.mutual, tls.authoritiesSecretName, tls.extraHosts and each field of tls.client and tls.peer to null`)
  (list "tls.client" `tls.client.secretName, tls.client.issuerRef and tls.client.clientCertAuth to null`)
  (list "tls.peer" `tls.peer.secretName and tls.peer.issuerRef to null`)
  (list "auth" `auth.rootPasswordSecretName and auth.jwt.secretName to null (a cluster that has authentication keeps it until "walnut auth disable")`)
  (list "auth.jwt" `auth.jwt.secretName to null`)
  (list "backup" `backup.url, backup.credentialsSecretName, backup.recipients and backup.identitySecretName to null`)
-}}
{{- $section := $.Values -}}
{{- range $key := splitList "." (first .) }}{{ $section = get $section $key }}{{ end -}}
{{- if not (kindIs "map" $section) -}}
{{- fail (printf "%s is null, or a heading without fields: remove it from your values. To switch it off, set %s" (first .) (last .)) -}}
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
