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
apiVersion: v1
kind: Service
metadata:
  name: {{ include "walnut.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "walnut.labels" . | nindent 4 }}
spec:
  selector: {{- include "walnut.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
