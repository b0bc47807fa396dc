{{/* A parent chart keeps values of its own under the alias, so the schema must admit any key. A release without a parent has no such values. */}}
{{- define "walnut.checkKnownValues" -}}
{{- with and .Chart.IsRoot (include "walnut.foreignValue" .) -}}
{{- fail (printf "value '%s' not allowed: `helm show values` lists the values of this chart" .) -}}
{{- end -}}
{{- end -}}

{{/* The top keys of this chart's values, as a JSON array. */}}
{{- define "walnut.knownValues" -}}
{{- list
  "global" "enabled" "image" "replicas" "clusterDomain" "storage" "resources" "service" "networkPolicy" "podDisruptionBudget" "tls" "auth"
  "backup" "awaitRestore" "prefixQuotas" "podMonitor" "alerts" "dashboard" "nameOverride" "fullnameOverride" "selectorLabels" "otherStatefulSets"
  "antiAffinity" "affinity" "topologySpreadConstraints" "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" "commonLabels"
  "podLabels" "podAnnotations" "podSecurityContext" "openShift" "extraArgs" "extraEnv" "extraVolumes" "extraVolumeMounts"
  "allowDownPodsInRevision" "allowLossOf" "insecure"
| toJson -}}
{{- end -}}

{{/* The first key of the values that this chart does not have; empty if there is none. */}}
{{- define "walnut.foreignValue" -}}
{{- $known := include "walnut.knownValues" . | fromJsonArray -}}
{{- $foreign := keys .Values | sortAlpha -}}
{{- range $known }}{{ $foreign = without $foreign . }}{{ end -}}
{{- first $foreign | default "" -}}
{{- end -}}

{{/* A parent still has its values for Bitnami's chart. They have no effect, so those that protect the data must agree with the values that do. */}}
{{- define "walnut.checkBitnamiValues" -}}
{{- $v := .Values | toJson | fromJson -}}
{{- $faults := list -}}
{{- if regexMatch "(^|/)(bitnami[a-z]*|milvusdb)/etcd$" $v.image.repository -}}
{{- $faults = append $faults (printf "image.repository is %s: set it and image.tag to Walnut's image" $v.image.repository) -}}
{{- end -}}

{{- /* Each row has Bitnami's name and value, and then this chart's. */ -}}
{{- range list
  (list "replicaCount" $v.replicaCount "replicas" $v.replicas)
  (list "persistence.size" ($v.persistence).size "storage.size" $v.storage.size)
  (list "persistence.storageClass" ($v.persistence).storageClass "storage.className" (include "walnut.storageClass" .))
  (list "service.ports.client" (($v.service).ports).client "service.port" (include "walnut.servicePort" .))
-}}
{{- if and (index . 1) (ne (toString (index . 1)) (toString (index . 3))) -}}
{{- $faults = append $faults (printf "%s is %v: give %s the same value" (index . 0) (index . 1) (index . 2)) -}}
{{- end -}}
{{- end -}}

{{- /* Each row has Bitnami's setting and whether it is on, and then the same for this chart. */ -}}
{{- $hasClientTls := eq (include "walnut.scheme" (list . "client")) "https" -}}
{{- $nodePorts := ternary ($v.service).nodePorts dict (eq (toString ($v.service).type) "NodePort") | default dict -}}
{{- /* Bitnami's chart enables authentication unless it is turned off. */ -}}
{{- $rbac := $v.auth.rbac | default dict -}}
{{- $hasPassword := and (or $rbac.rootPassword $rbac.existingSecret) (dig "create" true $rbac) -}}
{{- range list
  (list "auth.rbac" (or ($v.auth.rbac).create ($v.auth.rbac).enabled $hasPassword) "auth.rootPasswordSecretName" $v.auth.rootPasswordSecretName)
  (list "auth.tls.enabled" ($v.auth.tls).enabled "tls.client" $hasClientTls)
  (list "auth.client.secureTransport" ($v.auth.client).secureTransport "tls.client" $hasClientTls)
  (list "auth.client.enableAuthentication" ($v.auth.client).enableAuthentication "tls.client.clientCertAuth" (or $v.tls.client.clientCertAuth (include "walnut.issuesCertificates" (list . "client"))))
  (list "auth.peer.secureTransport" ($v.auth.peer).secureTransport "tls.peer" (eq (include "walnut.scheme" (list . "peer")) "https"))
  (list "disasterRecovery.enabled" ($v.disasterRecovery).enabled "backup.url" $v.backup.url)
  (list "startFromSnapshot.enabled" ($v.startFromSnapshot).enabled "awaitRestore" $v.awaitRestore)
  (list "service.nodePorts" (or $nodePorts.client $nodePorts.clientPort) "service.nodePort" ($v.service).nodePort)
  (list "podAntiAffinityPreset: hard" (eq (toString $v.podAntiAffinityPreset) "hard") "antiAffinity: required" (eq (toString $v.antiAffinity) "required"))
-}}
{{- if and (index . 1) (not (index . 3)) -}}
{{- $faults = append $faults (printf "%s is set: set %s, too" (index . 0) (index . 2)) -}}
{{- end -}}
{{- end -}}

{{- /* A parent that has turned these off connects without a password or a certificate, and Helm shows no notes of a dependency. */ -}}
{{- $addsPassword := include "walnut.generatesPassword" . -}}
{{- $addsTls := and (include "walnut.issuesCertificates" (list . "client")) (not (include "walnut.asksForAuthorities" .)) -}}
{{- range list
  (list "auth.rbac.create" $rbac.create $addsPassword)
  (list "auth.rbac.enabled" $rbac.enabled $addsPassword)
  (list "auth.tls.enabled" ($v.auth.tls).enabled $addsTls)
  (list "auth.client.secureTransport" ($v.auth.client).secureTransport $addsTls)
-}}
{{- if and (eq (toString (index . 1)) "false") (index . 2) -}}
{{- $faults = append $faults (printf "%s is false: set insecure to true, or the parent cannot connect" (index . 0)) -}}
{{- end -}}
{{- end -}}

{{- $settings := dict -}}
{{- with $v.autoCompactionMode }}{{ $_ := set $settings "ETCD_AUTO_COMPACTION_MODE" "autoCompactionMode" }}{{ end -}}
{{- with $v.autoCompactionRetention }}{{ $_ := set $settings "ETCD_AUTO_COMPACTION_RETENTION" "autoCompactionRetention" }}{{ end -}}
{{- range $v.extraEnvVars }}{{ $_ := set $settings .name "extraEnvVars" }}{{ end -}}
{{- range $v.extraEnv }}{{ $_ := unset $settings (toString .name) }}{{ end -}}
{{- range $v.extraArgs }}{{ $_ := unset $settings (regexFind "[a-z][^= ]*" . | upper | replace "-" "_" | printf "ETCD_%s") }}{{ end -}}
{{- range $variable, $source := $settings -}}
{{- $faults = append $faults (printf "%s sets %s: put that variable in extraEnv, or its flag in extraArgs" $source $variable) -}}
{{- end -}}

{{- if $faults -}}
{{- fail (printf "%s has values for Bitnami's chart that Walnut's chart would not follow:\n  %s" .Chart.Name (join "\n  " $faults)) -}}
{{- end -}}
{{- end -}}
