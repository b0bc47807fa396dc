{{- define "walnut.networkPolicy" }}
{{- $name := include "walnut.name" . }}
{{- $selector := include "walnut.selector" . | fromYaml }}
{{- $clients := (.Values.networkPolicy).clients }}
{{- if include "walnut.hasNetworkPolicy" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-peers
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "walnut.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # During a takeover, the pods of the former chart have these labels, too.
    - from:
        - podSelector:
            matchLabels: {{- toYaml $selector | nindent 14 }}
      ports:
        - { protocol: TCP, port: 2380 }
    {{- with $clients }}
    # Commands in `kubectl exec` connect to the other members, too.
    - from: {{- append . (dict "podSelector" (dict "matchLabels" $selector)) | toYaml | nindent 8 }}
      ports:
        - { protocol: TCP, port: 2379 }
    {{- end }}
    # All other ports stay open, also those of injected sidecars. A network plugin that ignores endPort still admits 2379 and 2381.
    - ports:
        - { protocol: TCP, port: 1, endPort: 2378 }
        {{- if not $clients }}
        - { protocol: TCP, port: 2379 }
        {{- end }}
        - { protocol: TCP, port: 2381, endPort: 65535 }
        - { protocol: UDP }
        - { protocol: SCTP }
{{- end }}
{{- end }}

{{- include "walnut.networkPolicy" . }}
