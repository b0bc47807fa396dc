{{/* The name of all objects. Kubernetes adds 11 characters to a StatefulSet's name in a label of at most 63. */}}
{{- define "walnut.name" -}}
{{- $fromRelease := ternary .Release.Name (printf "%s-walnut" .Release.Name) (contains "walnut" .Release.Name) -}}
{{- .Values.fullnameOverride | default $fromRelease | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "walnut.selector" -}}
{{- .Values.selectorLabels | default (dict "app.kubernetes.io/name" "walnut" "app.kubernetes.io/instance" .Release.Name) | toYaml -}}
{{- end -}}

{{- define "walnut.labels" -}}
{{ include "walnut.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* The domain in which each pod has its name. */}}
{{- define "walnut.domain" -}}
{{ include "walnut.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The label `job` of the members' metrics. */}}
{{- define "walnut.job" -}}
{{ .Release.Namespace }}/{{ include "walnut.name" . }}
{{- end -}}

{{/* The name of the Secret with the authorities from which the members issue their own certificates; empty if they do not. */}}
{{- define "walnut.authoritiesSecret" -}}
{{- if or .Values.tls.mutual .Values.tls.authoritiesSecretName -}}
{{ .Values.tls.authoritiesSecretName | default (printf "%s-authorities" (include "walnut.name" .)) }}
{{- end -}}
{{- end -}}

{{/* The names of the clients' service, separated by commas. */}}
{{- define "walnut.serviceHosts" -}}
{{ printf "%[1]s,%[1]s.%[2]s,%[1]s.%[2]s.svc,%[1]s.%[2]s.svc.%[3]s" (include "walnut.name" .) .Release.Namespace .Values.clusterDomain }}
{{- end -}}

{{/* Takes the root and "client" or "peer". Returns the name of the Secret with that certificate; empty if there is none. */}}
{{- define "walnut.tlsSecret" -}}
{{- $root := first . -}}
{{- $kind := last . -}}
{{- $tls := get $root.Values.tls $kind -}}
{{- if and $tls.secretName $tls.issuerRef -}}
{{- fail (printf "tls.%s has both secretName and issuerRef: remove one of them" $kind) -}}
{{- else if and (or $tls.secretName $tls.issuerRef) (include "walnut.authoritiesSecret" $root) -}}
{{- fail (printf "with tls.mutual or tls.authoritiesSecretName, the members issue their own certificates: remove secretName and issuerRef from tls.%s" $kind) -}}
{{- else if $tls.issuerRef -}}
{{ include "walnut.name" $root }}-{{ $kind }}-tls
{{- else -}}
{{ $tls.secretName }}
{{- end -}}
{{- end -}}

{{/* Takes the same. Returns the scheme of those URLs. */}}
{{- define "walnut.scheme" -}}
{{ if or (include "walnut.tlsSecret" .) (include "walnut.authoritiesSecret" (first .)) }}https{{ else }}http{{ end }}
{{- end -}}

{{/* The list of members, one name=URL in a line. */}}
{{- define "walnut.members" -}}
{{- $name := include "walnut.name" . -}}
{{- range until (int .Values.replicas) -}}
{{ $name }}-{{ . }}={{ include "walnut.scheme" (list $ "peer") }}://{{ $name }}-{{ . }}.{{ include "walnut.domain" $ }}:2380
{{ end -}}
{{- end -}}
