{{- $name := include "walnut.name" . }}
{{- range $kind := list "client" "peer" }}
{{- with (get $.Values.tls $kind).issuerRef }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-{{ $kind }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "walnut.labels" $ | nindent 4 }}
spec:
  secretName: {{ include "walnut.tlsSecret" (list $ $kind) }}
  issuerRef: {{- toYaml . | nindent 4 }}
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  # No common name: with client certificates, that would be the name of a user.
  subject:
    organizations: [walnut]
  {{- if or (eq $kind "peer") $.Values.tls.client.clientCertAuth }}
  usages: [digital signature, server auth, client auth]
  {{- else }}
  usages: [digital signature, server auth]
  {{- end }}
  dnsNames:
    - "*.{{ include "walnut.domain" $ }}"
    {{- if eq $kind "client" }}
    {{- include "walnut.serviceHosts" $ | splitList "," | toYaml | nindent 4 }}
    - localhost
    {{- end }}
{{- end }}
{{- end }}
