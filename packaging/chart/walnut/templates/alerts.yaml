{{- if .Values.alerts.enabled }}
{{- $job := printf "job=%q" (include "walnut.job" .) }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "walnut.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "walnut.labels" . | fromYaml) .Values.alerts.labels | toYaml | nindent 4 }}
spec:
  groups:
    - name: walnut
      rules: {{- .Files.Get "files/alerts.yaml" | replace "JOB" $job | nindent 8 }}
    {{- if .Values.backup.url }}
    - name: walnut-backup
      {{- $interval := .Values.backup.rehearsalInterval | default "24h" }}
      {{- $seconds := mul (regexFind "^[0-9]+" $interval) (get (dict "m" 60 "h" 3600 "d" 86400) (regexFind "[mhd]$" $interval)) }}
      {{- /* Without rehearsals, no age is too high. */}}
      {{- $ageMax := mul 2 $seconds | default "+Inf" | toString }}
      rules: {{- .Files.Get "files/backup-alerts.yaml" | replace "JOB" $job | replace "AGE_MAX" $ageMax | nindent 8 }}
    {{- end }}
{{- end }}
