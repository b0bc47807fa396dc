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

{{/* A global class applies only to a new StatefulSet: the class cannot change. */}}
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

{{/* Takes the root and the path of a value. Returns the path as the user writes it, which for a dependency begins with its alias. */}}
{{- define "walnut.valueName" -}}
{{ if not (first .).Chart.IsRoot }}{{ (first .).Chart.Name }}.{{ end }}{{ last . }}
{{- end -}}

{{/* Not empty if root's password comes from the chart's hook. */}}
{{- define "walnut.generatesPassword" -}}
{{ if not (or .Values.insecure .Values.auth.rootPasswordSecretName) }}true{{ end }}
{{- end -}}

{{/* The name of the Secret with root's password; empty if the chart does not enable authentication. */}}
{{- define "walnut.rootSecret" -}}
{{ if include "walnut.generatesPassword" . }}{{ include "walnut.name" . }}-root{{ else }}{{ .Values.auth.rootPasswordSecretName | default "" }}{{ end }}
{{- end -}}

{{/* Not empty if the values ask for authorities, so that `insecure` has no say. */}}
{{- define "walnut.asksForAuthorities" -}}
{{ if or (eq (toString .Values.tls.mutual) "true") .Values.tls.authoritiesSecretName }}true{{ end }}
{{- end -}}

{{/* Takes the root and "client" or "peer". Not empty if the members issue their own certificates for that port. */}}
{{- define "walnut.issuesCertificates" -}}
{{- $root := first . -}}
{{- if include "walnut.tlsSecret" . -}}
{{- else if include "walnut.asksForAuthorities" $root -}}
true
{{- else if $root.Values.insecure -}}
{{- else if eq (toString $root.Values.tls.mutual) "false" -}}
{{- fail (printf "the %s port would have no TLS, because tls.mutual is false (--reuse-values takes that from an older chart). To run without TLS, set %s to true. Otherwise set tls.mutual to auto" (last .) (include "walnut.valueName" (list $root "insecure"))) -}}
{{- else -}}
true
{{- end -}}
{{- end -}}

{{/* The name of the Secret with the authorities from which the members issue their own certificates; empty if they do so for no port. */}}
{{- define "walnut.authoritiesSecret" -}}
{{- if or (include "walnut.issuesCertificates" (list . "client")) (include "walnut.issuesCertificates" (list . "peer")) -}}
{{ .Values.tls.authoritiesSecretName | default (printf "%s-authorities" (include "walnut.name" .)) }}
{{- else if .Values.tls.authoritiesSecretName -}}
{{- fail "tls.authoritiesSecretName would have no effect, because tls.client and tls.peer both have certificates: remove it" -}}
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
{{- else if and (or $tls.secretName $tls.issuerRef) (eq (toString $root.Values.tls.mutual) "true") -}}
{{- fail (printf "with tls.mutual, the members issue their own certificates: remove secretName and issuerRef from tls.%s" $kind) -}}
{{- else if $tls.issuerRef -}}
{{ include "walnut.name" $root }}-{{ $kind }}-tls
{{- else -}}
{{ $tls.secretName | default "" }}
{{- end -}}
{{- end -}}

{{/* Takes the same. Returns the scheme of those URLs. */}}
{{- define "walnut.scheme" -}}
{{ if or (include "walnut.tlsSecret" .) (include "walnut.issuesCertificates" .) }}https{{ else }}http{{ end }}
{{- end -}}

{{/*
Not empty if the release has a NetworkPolicy. Kubernetes admits what any policy admits, so each policy may open a port that another one closes,
now or later. `auto` therefore adds none unless the values list the clients.
*/}}
{{- define "walnut.hasNetworkPolicy" -}}
{{- /* values.yaml has no default for this section. */}}
{{- $enabled := dig "enabled" "auto" (.Values.networkPolicy | default dict) | toString -}}
{{- $clients := (.Values.networkPolicy).clients -}}
{{- if and $clients (eq $enabled "false") -}}
{{- fail "networkPolicy.clients would have no effect: remove it, or remove networkPolicy.enabled=false" -}}
{{- else if or $clients (eq $enabled "true") -}}
true
{{- end -}}
{{- end -}}

{{/* The list of members, one name=URL in a line. */}}
{{- define "walnut.members" -}}
{{- $name := include "walnut.name" . -}}
{{- range until (int .Values.replicas) -}}
{{ $name }}-{{ . }}={{ include "walnut.scheme" (list $ "peer") }}://{{ $name }}-{{ . }}.{{ include "walnut.domain" $ }}:2380
{{ end -}}
{{- end -}}

{{/*
A warning if the volume cannot hold the quota and eight segments of the log. It is no error, because a claim may have been enlarged, and some
volumes ignore their size. A quota that the values do not show as a number is left to the member, which checks its real disk.
*/}}
{{- define "walnut.smallVolumeWarning" -}}
{{- $settings := include "walnut.settingsOf" (include "walnut.pod" . | fromYaml) | fromJson -}}
{{- $quota := dig "quota-backend-bytes" "0" $settings -}}
{{- if regexMatch "^[0-9]+$" $quota -}}
{{- $quotaBytes := atoi $quota | default 2147483648 -}}
{{- if lt (include "walnut.bytes" (toString .Values.storage.size) | atoi) (add $quotaBytes 512000000) }}

WARNING: storage.size is {{ .Values.storage.size }}, which is too small for the log and a quota of {{ div $quotaBytes 1048576 }} MiB. A member stops when its volume is full.
Give each volume three times the quota and 1 GB for the log, or lower the quota with --quota-backend-bytes in extraArgs.
{{- end -}}
{{- end -}}
{{- end -}}
