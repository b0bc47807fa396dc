{{/*
Rejects an upgrade that would harm the running cluster, before anything is sent. Kubernetes rejects some of these changes, too, but only after
the services have been changed. Takes the root and the new StatefulSet. Without a cluster to ask, as in `helm template`, nothing is checked.
*/}}
{{- define "walnut.checkUpgrade" -}}
{{- $root := first . -}}
{{- $new := last . -}}
{{- with lookup "apps/v1" "StatefulSet" $root.Release.Namespace $new.metadata.name -}}
{{- include "walnut.checkFixedFields" (list . $new) -}}
{{- if include "walnut.isOfOtherChart" . -}}
{{- include "walnut.checkTakeover" (list $root . $new) -}}
{{- end -}}
{{- include "walnut.checkProtections" (list $root .spec.template $new) -}}
{{- include "walnut.checkCredentials" (list $root .spec.template $new.spec.template) -}}
{{- include "walnut.checkMembers" (list $root . $new) -}}
{{- include "walnut.checkNoPodIsDown" (list $root . $new) -}}
{{- else -}}
{{- include "walnut.checkName" (list $root $new) -}}
{{- $orphan := include "walnut.orphanedPod" $root | fromJson -}}
{{- include "walnut.checkProtections" (list $root $orphan $new) -}}
{{- with $orphan }}{{ include "walnut.checkCredentials" (list $root . $new.spec.template) }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* A pod that still runs after its StatefulSet was deleted with --cascade=orphan, as JSON; an empty object if there is none. */}}
{{- define "walnut.orphanedPod" -}}
{{- $orphan := dict -}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-members" (include "walnut.name" .)) -}}
{{- range splitList "\n" (trim .data.members) -}}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (splitList "=" . | first) -}}
{{- if and $pod (not $pod.metadata.deletionTimestamp) }}{{ $orphan = $pod }}{{ end -}}
{{- end -}}
{{- end -}}
{{- toJson $orphan -}}
{{- end -}}

{{/* Takes a StatefulSet. Not empty if this chart has not made it. */}}
{{- define "walnut.isOfOtherChart" -}}
{{- if not (dig "annotations" "walnut/pod-template" "" .metadata) }}true{{ end -}}
{{- end -}}

{{/*
Under another name, the pods would get new volumes and bootstrap an empty cluster. A dependency cannot see which StatefulSets its parent keeps.
So until it is installed, it takes each one that looks like etcd or Walnut for its predecessor.
*/}}
{{- define "walnut.checkName" -}}
{{- $root := first . -}}
{{- $new := last . -}}
{{- $isInstalled := lookup "v1" "ConfigMap" $root.Release.Namespace (printf "%s-members" $new.metadata.name) -}}
{{- range (lookup "apps/v1" "StatefulSet" $root.Release.Namespace "").items -}}
{{- if eq (dig "annotations" "meta.helm.sh/release-name" "" .metadata) $root.Release.Name -}}
{{- $fault := printf "the release has the StatefulSet %s, and %s would start without its data" .metadata.name $new.metadata.name -}}
{{- $isStore := regexMatch `"containerPort":2380\b|"name":"(etcd|ETCD_DATA_DIR|ETCD_LISTEN_PEER_URLS)"|--listen-peer-urls` (toJson .spec.template.spec.containers) -}}
{{- if or $root.Chart.IsRoot (deepEqual .spec.selector $new.spec.selector) -}}
{{- fail (printf "%s: set fullnameOverride to %s" $fault .metadata.name) -}}
{{- else if and $isStore (not $isInstalled) (not (has .metadata.name ($root.Values.otherStatefulSets | default list))) -}}
{{- fail (printf "%[1]s: set %[2]s.fullnameOverride to %[3]s and %[2]s.selectorLabels to %[4]s. If %[3]s is another cluster that stays in the release, add it to %[2]s.otherStatefulSets instead" $fault $root.Chart.Name .metadata.name (toJson .spec.selector.matchLabels)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Takes the root, the StatefulSet of another chart, and the new one. The upgrade deletes that chart's Secrets and stops its pods. */}}
{{- define "walnut.checkTakeover" -}}
{{- $root := index . 0 -}}
{{- $old := index . 1 -}}
{{- $container := first $old.spec.template.spec.containers -}}
{{- if contains "prestop.sh" (toJson $container.lifecycle) -}}
{{- fail (printf "each pod of %s removes its member from the cluster when it stops: first upgrade with the former chart and removeMemberOnContainerTermination=false" $old.metadata.name) -}}
{{- end -}}
{{- range $container.env -}}
{{- if and (hasPrefix "ETCD_ROOT_PASSWORD" .name) (not $root.Values.auth.rootPasswordSecretName) -}}
{{- fail (printf "%s has a root password, and the upgrade deletes the Secrets of the former chart: copy the password to a Secret of your own, and set auth.rootPasswordSecretName" $old.metadata.name) -}}
{{- end -}}
{{- end -}}
{{- range (index . 2).spec.template.spec.volumes -}}
{{- with (.secret).secretName -}}
{{- $secret := (lookup "v1" "Secret" $root.Release.Namespace .).metadata | default dict -}}
{{- $isOfRelease := eq (dig "annotations" "meta.helm.sh/release-name" "" $secret) $root.Release.Name -}}
{{- $isOfFormerChart := eq (dig "labels" "helm.sh/chart" "" $secret) (dig "labels" "helm.sh/chart" "" $old.metadata) -}}
{{- if and $isOfRelease $isOfFormerChart (ne (dig "annotations" "helm.sh/resource-policy" "" $secret) "keep") -}}
{{- fail (printf "the new pods need the Secret %s, which the upgrade deletes with the former chart: copy it to a Secret of your own, and name that one" .) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "walnut.checkFixedFields" -}}
{{- $old := (first .).spec -}}
{{- $new := (last .).spec -}}
{{- if not (deepEqual $old.selector $new.selector) -}}
{{- fail (printf "the selector cannot change: set selectorLabels to %s" (toJson $old.selector.matchLabels)) -}}
{{- end -}}
{{- if not $old.volumeClaimTemplates -}}
{{- fail "the installed StatefulSet has no volumes to take over: save a snapshot, and restore it into a new release" -}}
{{- end -}}
{{- $oldLayout := list $old.serviceName $old.podManagementPolicy (first $old.volumeClaimTemplates).metadata.name (first $old.volumeClaimTemplates).spec.accessModes | toJson -}}
{{- $newLayout := list $new.serviceName $new.podManagementPolicy (first $new.volumeClaimTemplates).metadata.name (first $new.volumeClaimTemplates).spec.accessModes | toJson -}}
{{- if ne $oldLayout $newLayout -}}
{{- fail (printf "the service name, pod management policy, claim name and access modes cannot change, from %s to %s: save a snapshot, and restore it into a new release" $oldLayout $newLayout) -}}
{{- end -}}
{{- $oldClaim := (first $old.volumeClaimTemplates).spec -}}
{{- $newClaim := (first $new.volumeClaimTemplates).spec -}}
{{- if ne ($oldClaim.storageClassName | default "") ($newClaim.storageClassName | default "") -}}
{{- fail (printf "the storage class cannot change: set storage.className to %q" ($oldClaim.storageClassName | default "")) -}}
{{- end -}}
{{- $size := $oldClaim.resources.requests.storage -}}
{{- if ne (include "walnut.bytes" $size) (include "walnut.bytes" $newClaim.resources.requests.storage) -}}
{{- fail (printf "the size in the StatefulSet cannot change: set storage.size to %s, and enlarge the claims themselves" $size) -}}
{{- end -}}
{{- end -}}

{{/* The bytes of a quantity. Kubernetes stores 1.5Gi as 1536Mi. */}}
{{- define "walnut.bytes" -}}
{{- $units := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- mulf (regexFind "^[0-9.]+" .) (get $units (regexFind "[A-Za-z]*$" .)) | floor | int64 -}}
{{- end -}}

{{/* Takes the root, and the templates of the installed and the new pods. */}}
{{- define "walnut.checkCredentials" -}}
{{- include "walnut.checkAuthorities" . -}}
{{- include "walnut.checkPassword" (initial .) -}}
{{- end -}}

{{/* Takes the template of a pod, and the name of a volume. Returns the name of its Secret; empty if there is none. */}}
{{- define "walnut.secretOfVolume" -}}
{{- range (first .).spec.volumes -}}
{{- if eq .name (last $) }}{{ (.secret).secretName | default "" }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* Takes the template of a pod. Says from which Secret its member issues certificates, and for which ports. */}}
{{- define "walnut.authoritiesOf" -}}
{{- with include "walnut.secretOfVolume" (list . "authorities") -}}
{{- $ports := list -}}
{{- $settings := include "walnut.settingsOf" $ | fromJson -}}
{{- if get $settings "ca-key-file" }}{{ $ports = append $ports "clients" }}{{ end -}}
{{- if get $settings "peer-ca-key-file" }}{{ $ports = append $ports "peers" }}{{ end -}}
{{ . }} for {{ join " and " $ports }}
{{- else -}}
none
{{- end -}}
{{- end -}}

{{/* The first new pod would not be trusted by the other pods, or by the clients. */}}
{{- define "walnut.checkAuthorities" -}}
{{- $root := index . 0 -}}
{{- $old := include "walnut.authoritiesOf" (index . 1) -}}
{{- $new := include "walnut.authoritiesOf" (index . 2) -}}
{{- if ne $old $new -}}
{{- $keep := "give the values tls and insecure as they were installed" -}}
{{- if and (eq $old "none") (not (include "walnut.asksForAuthorities" $root)) -}}
{{- $keep = printf "add %s=true to its values" (include "walnut.valueName" (list $root "insecure")) -}}
{{- end -}}
{{- fail (printf "the authorities of mutual TLS cannot change while the members run, from %s to %s. To keep the release as it is, %s. %s If you want the change, %s" $old $new $keep (include "walnut.reuseAdvice" .) (include "walnut.stopAdvice" $root)) -}}
{{- end -}}
{{- end -}}

{{/* A generated password would lock out the clients of an open cluster, or not be that of root. */}}
{{- define "walnut.checkPassword" -}}
{{- $root := first . -}}
{{- $old := include "walnut.secretOfVolume" (list (last .) "root") -}}
{{- $value := include "walnut.valueName" (list $root "auth.rootPasswordSecretName") -}}
{{- if not (include "walnut.generatesPassword" $root) -}}
{{- else if not $old -}}
{{- fail (printf "this upgrade would enable authentication, which locks out each client that has no user. To keep the release as it is, add %s=true to its values. %s If you want the change, put a password for root in the key password of a Secret, and set %s" (include "walnut.valueName" (list $root "insecure")) (include "walnut.reuseAdvice" .) $value) -}}
{{- else if ne $old (include "walnut.rootSecret" $root) -}}
{{- fail (printf "the password of root is in the Secret %[1]s: set %[2]s to %[1]s. %[3]s" $old $value (include "walnut.reuseAdvice" .)) -}}
{{- end -}}
{{- end -}}

{{/* How to make a change that all members must make at once. */}}
{{- define "walnut.stopAdvice" -}}
stop all members with the following command, which keeps their volumes, and repeat the upgrade:
  kubectl delete statefulset {{ include "walnut.name" . }} --namespace {{ .Release.Namespace }} --cascade=foreground
{{- end -}}

{{- define "walnut.checkMembers" -}}
{{- $root := index . 0 -}}
{{- $old := index . 1 -}}
{{- $new := index . 2 -}}
{{- $name := $new.metadata.name -}}
{{- $members := splitList "\n" (include "walnut.members" $root | trim) -}}

{{- /* Another chart has its list in a variable. */ -}}
{{- $installed := list -}}
{{- range (first $old.spec.template.spec.containers).env -}}
{{- if and (eq .name "ETCD_INITIAL_CLUSTER") .value -}}
{{- $installed = splitList "," .value | compact -}}
{{- end -}}
{{- end -}}
{{- with lookup "v1" "ConfigMap" $root.Release.Namespace (printf "%s-members" $name) -}}
{{- $installed = splitList "\n" (trim .data.members) -}}
{{- end -}}
{{- if and $installed (ne (first $installed) (first $members)) -}}
{{- fail (printf "the peer URLs cannot change, from %s to %s: keep tls.peer and clusterDomain as they were installed" (first $installed) (first $members)) -}}
{{- end -}}

{{- $from := len $installed -}}
{{- $to := len $members -}}
{{- $majority := add1 (div $from 2) -}}
{{- if lt $to $from -}}
{{- if lt $to $majority -}}
{{- $way := ternary (printf "Go to %d first, and wait until the other members are removed" $majority) "Two members cannot shrink" (lt $majority $from) -}}
{{- fail (printf "replicas: going from %d to %d would lose the quorum. %s" $from $to $way) -}}
{{- end -}}
{{- if include "walnut.restartsPods" (list $old $new) -}}
{{- fail (printf "replicas: going from %d to %d while the pods are restarted would interrupt the quorum. Change replicas in an upgrade of its own" $from $to) -}}
{{- end -}}
{{- $ready := 0 -}}
{{- $remaining := 0 -}}
{{- range $ordinal := until $from -}}
{{- if include "walnut.isPodReady" (list $root (printf "%s-%d" $name $ordinal)) -}}
{{- $ready = add1 $ready -}}
{{- $remaining = add $remaining (ternary 1 0 (lt $ordinal $to)) -}}
{{- end -}}
{{- end -}}
{{- /* A cluster that was never founded, for want of nodes, has no quorum to lose. */ -}}
{{- if and (ge $ready $majority) (lt $remaining $majority) -}}
{{- fail (printf "replicas: going from %d to %d would lose the quorum, since only %d of the remaining pods are ready. Wait until %d are" $from $to $remaining $majority) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Takes the root, the installed StatefulSet and the new one. Kubernetes replaces the pods from the last to the first, and waits only for those
that it has replaced; no disruption budget applies. So it stops a ready pod beside one that is down, unless that one is the last.

A cluster without a quorum has none to lose. The pods are read only if the StatefulSet's status says that one is down, because the user may lack
that permission. The override names a revision, so that it does not stay on with --reuse-values or in a file of values.
*/}}
{{- define "walnut.checkNoPodIsDown" -}}
{{- $root := index . 0 -}}
{{- $old := index . 1 -}}
{{- $count := int $old.spec.replicas -}}
{{- $ready := int (dig "status" "readyReplicas" 0 $old) -}}
{{- $hasQuorum := gt $ready (div $count 2) -}}
{{- $isAllowed := eq (int $root.Values.allowDownPodsInRevision) $root.Release.Revision -}}
{{- if and (include "walnut.restartsPods" (rest .)) (lt $ready $count) $hasQuorum (not $isAllowed) -}}
{{- $down := list -}}
{{- range $ordinal := until $count -}}
{{- $pod := printf "%s-%d" $old.metadata.name $ordinal -}}
{{- if not (include "walnut.isPodReady" (list $root $pod)) }}{{ $down = append $down $pod }}{{ end -}}
{{- end -}}
{{- if without $down (printf "%s-%d" $old.metadata.name (sub $count 1)) -}}
{{- $value := include "walnut.valueName" (list $root "allowDownPodsInRevision") -}}
{{- fail (printf "%s %s not ready, and this upgrade would stop a ready pod, too, which can interrupt the quorum. Wait until all pods are ready. If the upgrade is the cure, repeat it with --set %s=%d, which applies to this upgrade only. %s" (join " and " $down) (ternary "is" "are" (eq (len $down) 1)) $value $root.Release.Revision (include "walnut.reuseAdvice" .)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Takes the installed StatefulSet and the new one. Not empty if the upgrade replaces the pods. */}}
{{- define "walnut.restartsPods" -}}
{{- if ne (dig "annotations" "walnut/pod-template" "" (first .).metadata) (get (last .).metadata.annotations "walnut/pod-template") }}true{{ end -}}
{{- end -}}

{{/* Takes the root and the name of a pod. Not empty if that pod is ready, and is not being deleted. */}}
{{- define "walnut.isPodReady" -}}
{{- $pod := lookup "v1" "Pod" (first .).Release.Namespace (last .) -}}
{{- if not (dig "metadata" "deletionTimestamp" "" $pod) -}}
{{- range dig "status" "conditions" list $pod -}}
{{- if and (eq .type "Ready") (eq .status "True") }}true{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Values apply to every pod at every start, so each member would become a cluster of its own. Only a literal false is harmless. */}}
{{- define "walnut.checkNotForced" -}}
{{- $false := "(0|f|F|false|False|FALSE)" -}}
{{- $found := list -}}
{{- range .Values.extraArgs -}}
{{- if and (regexMatch "^--?force-new-cluster($|[=\\s])" .) (not (regexMatch (printf "^[a-z-]+=%s$" $false) .)) -}}
{{- $found = append $found "--force-new-cluster from extraArgs" -}}
{{- end -}}
{{- end -}}
{{- range .Values.extraEnv -}}
{{- $isOff := and (not .valueFrom) (regexMatch (printf "^%s?$" $false) (.value | default "" | toString)) -}}
{{- if and (regexMatch "^(ETCD|WALNUT)_FORCE_NEW_CLUSTER$" (toString .name)) (not $isOff) -}}
{{- $found = append $found (printf "%s from extraEnv" .name) -}}
{{- end -}}
{{- end -}}
{{- if $found -}}
{{- fail (printf "remove %s: every pod would force a new cluster at each start, which loses writes. If the quorum is lost for good, run this once, where POD is the pod that still has its data: kubectl exec -it POD --namespace %s -- walnut autopilot continue /var/lib/etcd/data" (join " and " $found) .Release.Namespace) -}}
{{- end -}}
{{- end -}}

{{/* A data directory or a log outside the volumes would be lost with each pod. */}}
{{- define "walnut.checkOnVolume" -}}
{{- range regexFindAll "-(data|wal)-dir=/\\S*" (join " " .Values.extraArgs) -1 -}}
{{- $path := regexFind "/.*" . | clean -}}
{{- $isOnVolume := false -}}
{{- range append $.Values.extraVolumeMounts (dict "mountPath" "/var/lib/etcd") -}}
{{- if hasPrefix (print (clean .mountPath) "/") (print $path "/") }}{{ $isOnVolume = true }}{{ end -}}
{{- end -}}
{{- if not $isOnVolume }}{{ fail (printf "remove -%s from extraArgs: that path is on no volume" .) }}{{ end -}}
{{- end -}}
{{- end -}}
