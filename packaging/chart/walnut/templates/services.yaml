apiVersion: v1
kind: Service
metadata:
  name: {{ include "walnut.name" . }}-headless
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "walnut.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # No member is ready before it has found the others.
  publishNotReadyAddresses: true
  selector: {{- include "walnut.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
---
{{- $service := .Values.service | default dict }}
{{- $type := $service.type | default "ClusterIP" }}
{{- $external := list "NodePort" "LoadBalancer" }}
{{- range $field, $types := dict "nodePort" $external "externalTrafficPolicy" $external "loadBalancerClass" (rest $external) "loadBalancerSourceRanges" (rest $external) }}
{{- if and (get $service $field) (not (has $type $types)) }}
{{- fail (printf "service.%s needs the service.type %s" $field (join " or " $types)) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "walnut.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "walnut.labels" . | fromYaml) ($service.labels | default dict) | toYaml | nindent 4 }}
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- /* The default is left out, so that an upgrade keeps a type that was set with kubectl. */}}
  {{- if ne $type "ClusterIP" }}
  type: {{ $type }}
  {{- end }}
  {{- range $field := list "clusterIP" "externalTrafficPolicy" "loadBalancerClass" "loadBalancerSourceRanges" }}
  {{- with get $service $field }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  selector: {{- include "walnut.selector" . | nindent 4 }}
  ports:
    - name: client
      port: {{ include "walnut.servicePort" . }}
      targetPort: client
      {{- with $service.nodePort }}
      nodePort: {{ . }}
      {{- end }}
