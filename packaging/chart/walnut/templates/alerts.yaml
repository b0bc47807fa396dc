{{- if .Values.alerts.enabled }}
{{- $job := printf "job=%q" (include "walnut.job" .) }}
{{- $interval := .Values.backup.rehearsalInterval | default "24h" }}
{{- $seconds := mul (regexFind "^[0-9]+" $interval) (get (dict "m" 60 "h" 3600 "d" 86400) (regexFind "[mhd]$" $interval)) }}
{{- /* Without rehearsals, no age is too high. */}}
{{- $ageMax := mul 2 $seconds | default "+Inf" | toString }}
{{- /* The file is written for a Prometheus outside Kubernetes. */}}
{{- $file := .Files.Get "files/alerts.yaml"
  | replace "job=\"walnut\"" $job
  | replace "$labels.instance" "$labels.pod"
  | replace "> 172800" (print "> " $ageMax)
  | fromYaml }}
{{- $docs := .Values.alerts.docsUrl | default "docs" | trimSuffix "/" }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "walnut.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "walnut.labels" . | fromYaml) .Values.alerts.labels | toYaml | nindent 4 }}
spec:
  groups:
    {{- range $file.groups }}
    {{- if or $.Values.backup.url (ne .name "walnut-backup") }}
    {{- range .rules }}
    {{- /* The operator routes by this label, which absent() and aggregations drop. */}}
    {{- $_ := set .labels "namespace" $.Release.Namespace }}
    {{- $_ := set .annotations "runbook_url" (print $docs (trimPrefix "docs" .annotations.runbook_url)) }}
    {{- end }}
    - {{ toYaml . | nindent 6 | trim }}
    {{- end }}
    {{- end }}
{{- end }}
