{{- if .Values.dashboard.enabled }}
{{- $job := include "walnut.job" . }}
{{- /* The file lets the reader choose a job, and names members by their address. */}}
{{- $file := .Files.Get "files/dashboard.json" | replace "$job" $job | replace "{{instance}}" "{{pod}}" | fromJson }}
{{- $panels := list }}
{{- range $file.panels }}
{{- if or $.Values.backup.url (not (contains "walnut_backup_" (first .targets).expr)) }}
{{- $panels = append $panels . }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "walnut.name" . }}-dashboard
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "walnut.labels" . | fromYaml) .Values.dashboard.labels | toYaml | nindent 4 }}
data:
  {{ replace "/" "-" $job }}.json: | {{- mergeOverwrite $file (dict
    "uid" (printf "walnut-%s" (sha256sum $job | trunc 12))
    "title" (printf "Walnut %s" $job)
    "templating" (dict "list" (list (first $file.templating.list)))
    "panels" $panels
  ) | toPrettyJson | nindent 4 }}
{{- end }}
