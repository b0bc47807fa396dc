{{/* With --reuse-values, a release of an older chart lacks the newer values. So templates read those as `(.Values.service).port`, which allows that. */}}

{{- define "walnut.labels" -}}
{{- $own := dict "app.kubernetes.io/version" .Chart.AppVersion "app.kubernetes.io/managed-by" .Release.Service -}}
{{- merge (include "walnut.selector" . | fromYaml) $own (.Values.commonLabels | default dict) | toYaml -}}
{{- end -}}

{{- define "walnut.servicePort" -}}
{{ (.Values.service).port | default 2379 }}
{{- end -}}

{{/* The first part of a repository is a registry if it has a dot or a port, or is localhost. */}}
{{- define "walnut.image" -}}
{{- $image := .Values.image -}}
{{- $host := regexFind "^(localhost|[^/]*[.:][^/]*)/" $image.repository -}}
{{- with coalesce (.Values.global).imageRegistry $host $image.registry }}{{ trimSuffix "/" . }}/{{ end -}}
{{- trimPrefix $host $image.repository -}}
{{- with $image.digest }}@{{ . }}{{ else }}:{{ $image.tag | default $.Chart.AppVersion }}{{ end -}}
{{- end -}}

{{/* A global class applies only to a new StatefulSet: the class cannot change, and chart 0.1.0 ignored the global one. */}}
{{- define "walnut.storageClass" -}}
{{- $global := coalesce (.Values.global).storageClass (.Values.global).defaultStorageClass -}}
{{- if .Values.storage.className -}}
{{- .Values.storage.className -}}
{{- else if $global -}}
{{- with dig "spec" "volumeClaimTemplates" list (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "walnut.name" .)) -}}
{{- (first .).spec.storageClassName | default "" -}}
{{- else -}}
{{- $global -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* OpenShift assigns the user and the groups itself. `auto` keeps IDs that were chosen, and those with which the pods already run. */}}
{{- define "walnut.podSecurityContext" -}}
{{- $context := omit (.Values.podSecurityContext | default dict) "enabled" -}}
{{- $mode := ternary (toString .Values.openShift) "auto" (kindIs "bool" .Values.openShift) -}}
{{- $omitsIds := eq $mode "true" -}}
{{- if and (eq $mode "auto") (.Capabilities.APIVersions.Has "security.openshift.io/v1") (eq (int $context.runAsUser) 65534) -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "walnut.name" .) -}}
{{- $omitsIds = not (dig "spec" "template" "spec" "securityContext" "runAsUser" 0 $installed) -}}
{{- end -}}
{{- if $omitsIds -}}
{{- $context = omit $context "runAsUser" "runAsGroup" "fsGroup" -}}
{{- end -}}
{{- merge (dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault")) $context | toYaml -}}
{{- end -}}

{{/* The domain in which each pod has its name. */}}
{{- define "walnut.domain" -}}
{{ include "walnut.name" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{/* The label `job` of the members' metrics. */}}
{{- define "walnut.job" -}}
{{ .Release.Namespace }}/{{ include "walnut.name" . }}
{{- end -}}

{{/* The name of the Secret with the authorities from which the members issue their own certificates; empty if they do not. */}}
{{- define "walnut.authoritiesSecret" -}}
{{- if or .Values.tls.mutual .Values.tls.authoritiesSecretName -}}
{{ .Values.tls.authoritiesSecretName | default (printf "%s-authorities" (include "walnut.name" .)) }}
{{- end -}}
{{- end -}}

{{/* The names of the clients' service, separated by commas. */}}
{{- define "walnut.serviceHosts" -}}
{{ printf "%[1]s,%[1]s.%[2]s,%[1]s.%[2]s.svc,%[1]s.%[2]s.svc.%[3]s" (include "walnut.name" .) .Release.Namespace .Values.clusterDomain }}
{{- end -}}

{{/* Takes the root and "client" or "peer". Returns the name of the Secret with that certificate; empty if there is none. */}}
{{- define "walnut.tlsSecret" -}}
{{- $root := first . -}}
{{- $kind := last . -}}
{{- $tls := get $root.Values.tls $kind -}}
{{- if and $tls.secretName $tls.issuerRef -}}
{{- fail (printf "tls.%s has both secretName and issuerRef: remove one of them" $kind) -}}
{{- else if and (or $tls.secretName $tls.issuerRef) (include "walnut.authoritiesSecret" $root) -}}
{{- fail (printf "with tls.mutual or tls.authoritiesSecretName, the members issue their own certificates: remove secretName and issuerRef from tls.%s" $kind) -}}
{{- else if $tls.issuerRef -}}
{{ include "walnut.name" $root }}-{{ $kind }}-tls
{{- else -}}
{{ $tls.secretName | default "" }}
{{- end -}}
{{- end -}}

{{/* Takes the same. Returns the scheme of those URLs. */}}
{{- define "walnut.scheme" -}}
{{ if or (include "walnut.tlsSecret" .) (include "walnut.authoritiesSecret" (first .)) }}https{{ else }}http{{ end }}
{{- end -}}

{{/*
Not empty if the release has a NetworkPolicy. Kubernetes admits what any policy admits, so each policy may open a port that another one closes,
now or later. `auto` therefore adds none unless the values list the clients. It keeps an installed one that admits all clients: without it, the peer
port would be open, or closed to the members.
*/}}
{{- define "walnut.hasNetworkPolicy" -}}
{{- /* values.yaml has no default for this section. */}}
{{- $enabled := dig "enabled" "auto" (.Values.networkPolicy | default dict) | toString -}}
{{- $clients := (.Values.networkPolicy).clients -}}
{{- if and $clients (eq $enabled "false") -}}
{{- fail "networkPolicy.clients would have no effect: remove it, or remove networkPolicy.enabled=false" -}}
{{- else if or $clients (eq $enabled "true") -}}
true
{{- else if and (eq $enabled "auto") .Release.IsUpgrade -}}
{{- $installed := lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace (printf "%s-peers" (include "walnut.name" .)) -}}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $installed) .Release.Name -}}
{{- range $rule := $installed.spec.ingress -}}
{{- range $rule.ports -}}
{{- if and (not $rule.from) (eq (toString .port) "2379") }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The list of members, one name=URL in a line. */}}
{{- define "walnut.members" -}}
{{- $name := include "walnut.name" . -}}
{{- range until (int .Values.replicas) -}}
{{ $name }}-{{ . }}={{ include "walnut.scheme" (list $ "peer") }}://{{ $name }}-{{ . }}.{{ include "walnut.domain" $ }}:2380
{{ end -}}
{{- end -}}
