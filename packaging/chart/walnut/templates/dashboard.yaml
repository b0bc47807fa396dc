{{- if .Values.dashboard.enabled }}
{{- $job := include "walnut.job" . }}
{{- $source := dict "type" "prometheus" "uid" "${datasource}" }}
{{- $panels := list }}
{{- range $i, $panel := .Files.Get "files/panels.yaml" | replace "JOB" (printf "job=%q" $job) | fromYamlArray }}
{{- if or $.Values.backup.url (not $panel.needsBackup) }}
{{- $panels = append $panels (dict
  "id" (add1 $i)
  "type" "timeseries"
  "title" $panel.title
  "datasource" $source
  "gridPos" (dict "x" (mul 8 (mod $i 3)) "y" (mul 8 (div $i 3)) "w" 8 "h" 8)
  "fieldConfig" (dict "defaults" (dict "unit" $panel.unit) "overrides" list)
  "targets" (list (dict "refId" "A" "expr" $panel.expr "legendFormat" ($panel.legend | default "{{pod}}")))
) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "walnut.name" . }}-dashboard
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "walnut.labels" . | fromYaml) .Values.dashboard.labels | toYaml | nindent 4 }}
data:
  {{ replace "/" "-" $job }}.json: | {{- dict
    "uid" (printf "walnut-%s" (sha256sum $job | trunc 12))
    "title" (printf "Walnut %s" $job)
    "schemaVersion" 39
    "refresh" "30s"
    "time" (dict "from" "now-3h" "to" "now")
    "templating" (dict "list" (list (dict "name" "datasource" "type" "datasource" "query" "prometheus")))
    "panels" $panels
  | toPrettyJson | nindent 4 }}
{{- end }}
