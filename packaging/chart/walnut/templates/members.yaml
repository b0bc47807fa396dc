{{- /*
The list of members is a file, and nothing in the pod template depends on `replicas`. Otherwise a change from 5 to 3 would restart a pod while
all three are needed for the quorum.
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
