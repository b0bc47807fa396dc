{{- include "walnut.checkVolumesWithoutAlias" . -}}
{{- define "walnut.statefulSet" }}
{{- $name := include "walnut.name" . }}
{{- $pod := include "walnut.pod" . | trim }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "walnut.labels" . | nindent 4 }}
  annotations:
    # Tells the next upgrade whether it restarts the pods.
    walnut/pod-template: {{ fromYaml $pod | toJson | sha256sum | quote }}
    {{- with include "walnut.authoritiesSecret" . }}
    walnut/authorities: {{ quote . }}
    {{- end }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-headless
  # A cluster is founded only when all its members have answered.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "walnut.selector" . | nindent 6 }}
  template: {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with include "walnut.storageClass" . }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
{{- end }}

{{- include "walnut.checkKnownValues" . }}
{{- include "walnut.checkBitnamiValues" . }}
{{- include "walnut.checkDistinct" . }}
{{- $statefulSet := include "walnut.statefulSet" . }}
{{- include "walnut.checkBackupKey" (fromYaml $statefulSet).spec.template }}
{{- include "walnut.checkUpgrade" (list . (fromYaml $statefulSet)) }}
{{- $statefulSet }}
