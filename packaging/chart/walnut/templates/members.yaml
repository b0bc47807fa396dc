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
    # Tells chart 0.7.0 which alias these objects belong to, if you go back to it.
    walnut/chart: {{ .Chart.Name | quote }}
    # Tells the next upgrade what the pods had, if their StatefulSet was deleted.
    walnut/protections: {{ include "walnut.pod" . | fromYaml | include "walnut.protectionsOfPod" | trim | quote }}
data:
  members: | {{- include "walnut.members" . | trim | nindent 4 }}
  {{- with .Values.prefixQuotas }}
  {{- if or (gt (len .) 256) (gt (len (toYaml .)) 65536) }}
  {{- fail "prefixQuotas has more than 256 quotas or 64 KiB: cover several with one such as /apps/*/" }}
  {{- end }}
  quotas: |
    {{- range $prefix, $size := . }}
    {{- if contains "*" (printf "/%s" $prefix | trimSuffix "/*/") }}
    {{- fail (printf "prefixQuotas has %s: a * stands only for the last level of a prefix, as in /registry/*/" $prefix) }}
    {{- end }}
    {{- /* The mistakes of quota-file.ts, and what a member would trim or take for a comment. */}}
    {{- if regexMatch `[\x{fffd}\p{Cc}\p{Cf}]|^["'\x60„‚\p{Pi}\p{Pf}]|/["'\x60\p{Pi}\p{Pf}]$|=.*[\pZ,;]|/=|/:$|[,;]/|^[^\pL/]+\pZ|^[-–•]/|\pZ[/#]|[<>]$|/\+$|\pZ[-+~!?:]+$|/\pZ|^[\pZ#;]|\pZ$|^$` $prefix }}
    {{- fail (printf "prefixQuotas has %q: write one prefix, without quotes, list marks, comments or invisible characters" $prefix) }}
    {{- end }}
    {{- $bytes := regexFind `^[0-9.]+` $size | float64 }}
    {{- range until (get (dict "" 0 "K" 1 "M" 2 "G" 3 "T" 4) (regexFind `[KMGT]` (upper $size))) }}
    {{- $bytes = mulf $bytes (regexMatch `[^i]B` $size | ternary 1000 1024) }}
    {{- end }}
    {{- if or (regexMatch `^\.|\.\D` $size) (lt $bytes 1.0) (ge $bytes 9007199254740992.0) }}
    {{- fail (printf "prefixQuotas has the invalid size %s: write one such as 100MiB" $size) }}
    {{- end }}
    {{ $prefix }}={{ $size }}
    {{- end }}
  {{- end }}
