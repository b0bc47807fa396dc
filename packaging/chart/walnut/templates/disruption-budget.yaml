{{- if dig "enabled" true (.Values.podDisruptionBudget | default dict) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "walnut.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "walnut.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "walnut.selector" . | nindent 6 }}
{{- end }}
