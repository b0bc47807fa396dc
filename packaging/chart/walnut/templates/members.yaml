{{- /*
The list of members is a file, and nothing in the pod template depends on `replicas`. Otherwise a change from 5 to 3 would restart a pod while
all three are needed for the quorum.
*/ -}}
{{- $name := include "walnut.name" . }}
{{- $members := list }}
{{- range until (int .Values.replicas) }}
{{- $members = append $members (printf "%s-%d=%s://%s-%d.%s:2380" $name . (include "walnut.scheme" (list $ "peer")) $name . (include "walnut.domain" $)) }}
{{- end }}

{{- with lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-members" $name) }}
{{- $installed := splitList "\n" (trim .data.members) }}
{{- $majority := add1 (div (len $installed) 2) }}
{{- if lt (len $members) $majority }}
{{- fail (printf "replicas: going from %d to %d would lose the quorum. Go to %d first, and wait until the other members are removed" (len $installed) (len $members) $majority) }}
{{- end }}
{{- if ne (first $installed) (first $members) }}
{{- fail (printf "the peer URLs cannot change, from %s to %s: keep tls.peer and clusterDomain as they were installed" (first $installed) (first $members)) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-members
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "walnut.labels" . | nindent 4 }}
data:
  members: | {{- join "\n" $members | nindent 4 }}
