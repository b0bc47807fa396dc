{{/*
Helm drops all installed values as soon as an upgrade gives one, and removes an empty heading before the chart sees it. So the values cannot tell
what a release loses. These templates read its protections from the objects, which also covers extraArgs, extraEnv and another chart's pods.
*/}}

{{/* The name of each protection, and the values that turn it on. The schema of allowLossOf has the same names. */}}
{{- define "walnut.valuesOfProtections" -}}
authentication: auth.rootPasswordSecretName
signed-tokens: auth.jwt
client-tls: tls.client or tls.mutual
client-certificates: tls.client.clientCertAuth or tls.mutual
peer-tls: tls.peer or tls.mutual
backup: backup.url
backup-encryption: backup.identitySecretName or backup.recipients
backup-identity: backup.identitySecretName
await-restore: awaitRestore
client-policy: networkPolicy.clients
peer-policy: networkPolicy.clients or networkPolicy.enabled
{{- end -}}

{{/* Takes the template of a pod. Returns the server's settings as a JSON object, by the names of their flags. */}}
{{- define "walnut.settingsOf" -}}
{{- $container := first .spec.containers -}}
{{- $settings := dict -}}
{{- range $container.env -}}
{{- if regexMatch "^(ETCD|WALNUT)_" (toString .name) -}}
{{- $flag := regexReplaceAll "^[A-Z]+_" .name "" | lower | replace "_" "-" -}}
{{- $_ := set $settings $flag (.value | default .valueFrom | default "" | toString) -}}
{{- end -}}
{{- end -}}
{{- range $container.args -}}
{{- $_ := set $settings (regexFind "[a-z][^= ]*" .) (regexReplaceAll "^[^= ]*[= ]?" . "") -}}
{{- end -}}
{{- toJson $settings -}}
{{- end -}}

{{/* Takes the template of a pod. Returns the names of its protections, each followed by a space. */}}
{{- define "walnut.protectionsOfPod" -}}
{{- $settings := include "walnut.settingsOf" . | fromJson -}}
{{- if get $settings "initial-root-password-file" -}}
{{- "authentication " -}}
{{- if hasPrefix "jwt" (get $settings "auth-token") }}signed-tokens {{ end -}}
{{- end -}}
{{- if hasPrefix "https:" (get $settings "listen-client-urls") -}}
{{- "client-tls " -}}
{{- if get $settings "trusted-ca-file" }}client-certificates {{ end -}}
{{- end -}}
{{- if hasPrefix "https:" (get $settings "listen-peer-urls") }}peer-tls {{ end -}}
{{- /* The second setting is that of Bitnami's snapshots. */ -}}
{{- if or (get $settings "backup-url") (eq (get $settings "disaster-recovery") "yes") -}}
{{- $recipient := get $settings "backup-recipient" -}}
{{- $identity := get $settings "backup-identity-file" -}}
{{- "backup " -}}
{{- if and (or $recipient $identity) (ne $recipient "none") }}backup-encryption {{ end -}}
{{- if $identity }}backup-identity {{ end -}}
{{- end -}}
{{- if and (hasKey $settings "autopilot") (eq (get $settings "initial-cluster-state") "existing") }}await-restore {{ end -}}
{{- end -}}

{{/* The same for a NetworkPolicy, which may be empty. It protects a port unless one of its rules admits everybody. */}}
{{- define "walnut.protectionsOfPolicy" -}}
{{- with $spec := .spec -}}
{{- range $name, $port := dict "client-policy" 2379 "peer-policy" 2380 -}}
{{- $isOpen := not (has "Ingress" $spec.policyTypes) -}}
{{- range $rule := $spec.ingress -}}
{{- range $rule.ports | default (list dict) -}}
{{- $hasPort := or (not .port) (and (le (int .port) $port) (le $port (int (.endPort | default .port)))) -}}
{{- if and (not $rule.from) (eq (.protocol | default "TCP") "TCP") $hasPort }}{{ $isOpen = true }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if not $isOpen }}{{ $name }} {{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Takes the root and the template of the installed pods, which is empty while the members are stopped. The list of members then has the record. */}}
{{- define "walnut.installedProtections" -}}
{{- $root := first . -}}
{{- $release := $root.Release -}}
{{- $name := include "walnut.name" $root -}}
{{- with last . -}}
{{- include "walnut.protectionsOfPod" . -}}
{{- else -}}
{{- dig "metadata" "annotations" "walnut/protections" "" (lookup "v1" "ConfigMap" $release.Namespace (printf "%s-members" $name)) -}}
{{- end -}}
{{- /* No accident sets this value, and whoever sets it may lack the permission to read policies. */ -}}
{{- if and $release.IsUpgrade (ne (toString ($root.Values.networkPolicy).enabled) "false") -}}
{{- $policies := list (printf "%s-peers" $name) -}}
{{- with lookup "apps/v1" "StatefulSet" $release.Namespace $name -}}
{{- if include "walnut.isOfOtherChart" . }}{{ $policies = append $policies $name }}{{ end -}}
{{- end -}}
{{- range $policies -}}
{{- $policy := lookup "networking.k8s.io/v1" "NetworkPolicy" $release.Namespace . -}}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $policy) $release.Name }} {{ include "walnut.protectionsOfPolicy" $policy }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Takes the root, the template of the installed pods, and the new StatefulSet. */}}
{{- define "walnut.checkProtections" -}}
{{- $root := index . 0 -}}
{{- $policy := include "walnut.networkPolicy" $root | fromYaml -}}
{{- $kept := print (include "walnut.protectionsOfPod" (index . 2).spec.template) (include "walnut.protectionsOfPolicy" $policy) | splitList " " -}}
{{- $allowed := $root.Values.allowLossOf | default list -}}
{{- $value := include "walnut.valueName" (list $root "allowLossOf") -}}
{{- $valuesOf := include "walnut.valuesOfProtections" . | fromYaml -}}

{{- /* A name that stayed in the values would hide a later accident. */ -}}
{{- range $allowed -}}
{{- if has . $kept -}}
{{- fail (printf "%s has %s, but the release would have that protection: remove it from the list, or switch it off (see %s, and insecure)" $value . (get $valuesOf .)) -}}
{{- end -}}
{{- end -}}

{{- $lost := list -}}
{{- $unexpected := list -}}
{{- range include "walnut.installedProtections" (initial .) | splitList " " | compact | uniq -}}
{{- if not (has . $kept) -}}
{{- $lost = append $lost . -}}
{{- if not (has . $allowed) }}{{ $unexpected = append $unexpected (printf "%s (see %s)" . (get $valuesOf .)) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- if $unexpected -}}
{{- fail (printf "the release would lose these protections:\n  %s\nGive their values again, and remove headings without fields. %s To switch them off on purpose, add --set '%s={%s}'" (join "\n  " $unexpected) (include "walnut.reuseAdvice" .) $value (join "," $lost)) -}}
{{- end -}}
{{- end -}}

{{- define "walnut.reuseAdvice" -}}
With any --set or --values, Helm drops the installed values of this chart unless you add --reset-then-reuse-values.
{{- end -}}

{{/* Takes the template of a pod. The server would refuse to start, but only after Kubernetes has stopped a member for it. */}}
{{- define "walnut.checkBackupKey" -}}
{{- $settings := include "walnut.settingsOf" . | fromJson -}}
{{- if and (get $settings "backup-url") (not (get $settings "backup-recipient")) (not (get $settings "backup-identity-file")) -}}
{{- fail "the backup has no key. Make one, keep a copy of it outside Kubernetes, and set backup.identitySecretName to walnut-backup-key:\n  age-keygen -o backup.key\n  kubectl create secret generic walnut-backup-key --from-file=identity=backup.key\nFor a backup that is not encrypted, set backup.recipients to [none]" -}}
{{- end -}}
{{- end -}}
