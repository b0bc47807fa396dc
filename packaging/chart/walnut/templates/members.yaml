{{- /*
The list of members is a file, and nothing in the pod template depends on `replicas`. Otherwise a change from 5 to 3 would restart a pod while
all three are needed for the quorum. The quotas are a file too, so that a full prefix gets room without a restart.
*/ -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "walnut.name" . }}-members
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "walnut.labels" . | nindent 4 }}
  annotations:
    # Tells the next upgrade which alias these objects belong to.
    walnut/chart: {{ .Chart.Name | quote }}
data:
  members: | {{- include "walnut.members" . | trim | nindent 4 }}
  {{- with .Values.prefixQuotas }}
  quotas: |
    {{- range $prefix, $size := . }}
    {{- if contains "*" (printf "/%s" $prefix | trimSuffix "/*/") }}
    {{- fail (printf "prefixQuotas has %s: a * stands only for the last level of a prefix, as in /registry/*/" $prefix) }}
    {{- end }}
    {{ $prefix }}={{ $size }}
    {{- end }}
  {{- end }}
