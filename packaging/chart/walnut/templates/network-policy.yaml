{{- $name := include "walnut.name" . }}
{{- $selector := include "walnut.selector" . | fromYaml }}
{{- /* With --reuse-values, a release of an older chart does not have this value. */}}
{{- $enabled := dig "enabled" "auto" (.Values.networkPolicy | default dict) }}
{{- $clients := (.Values.networkPolicy).clients }}
{{- if and $clients (not $enabled) }}
{{- fail "networkPolicy.clients would have no effect: remove it, or remove networkPolicy.enabled=false" }}
{{- end }}

{{- /*
Kubernetes admits what any policy admits, so this policy would open a client port that another one has closed. Once it is installed, it stays,
because members and clients may depend on it. The policy of a former chart does not count, because the upgrade deletes it.
*/}}
{{- if and (eq (toString $enabled) "auto") (not $clients) }}
{{- $isInstalled := false }}
{{- $hasOther := false }}
{{- range (lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace "").items }}
{{- $isOfRelease := eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $.Release.Name }}
{{- $maySelect := deepEqual $selector (merge dict (dig "podSelector" "matchLabels" dict .spec) $selector) }}
{{- if and $isOfRelease (eq .metadata.name (printf "%s-peers" $name)) }}
{{- $isInstalled = true }}
{{- else if and $maySelect (has "Ingress" .spec.policyTypes) (not (and $isOfRelease $.Chart.IsRoot)) }}
{{- $hasOther = true }}
{{- end }}
{{- end }}
{{- $enabled = or $isInstalled (not $hasOther) }}
{{- end }}

{{- if $enabled }}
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
