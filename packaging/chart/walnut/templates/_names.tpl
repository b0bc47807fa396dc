{{/* The name of all objects. */}}
{{- define "walnut.name" -}}
{{- .Values.fullnameOverride | default (include "walnut.nameInRelease" (list . (include "walnut.appName" .))) -}}
{{- end -}}

{{- define "walnut.selector" -}}
{{- .Values.selectorLabels | default (dict "app.kubernetes.io/name" (include "walnut.appName" .) "app.kubernetes.io/instance" .Release.Name) | toYaml -}}
{{- end -}}

{{/* Takes the root and an application's name. Kubernetes adds 11 characters to a StatefulSet's name in a label of at most 63. */}}
{{- define "walnut.nameInRelease" -}}
{{- $release := (first .).Release.Name -}}
{{- ternary $release (printf "%s-%s" $release (last .)) (contains (last .) $release) | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/* The application's name in the names and the selector: as a rule the alias of a dependency. A selector cannot change later. */}}
{{- define "walnut.appName" -}}
{{- if .Values.nameOverride -}}
{{- .Values.nameOverride -}}
{{- else if or .Chart.IsRoot .Values.fullnameOverride -}}
walnut
{{- else -}}
{{- .Chart.Name | lower | replace "_" "-" -}}
{{- end -}}
{{- end -}}

{{/*
A dependency that chart 0.1.0 has first installed is not named after its alias, and would start on empty volumes under that name. Its volumes
outlast an uninstall. They are another cluster's if this one already runs under its own name.
*/}}
{{- define "walnut.checkVolumesWithoutAlias" -}}
{{- $alias := include "walnut.appName" . -}}
{{- $plain := include "walnut.nameInRelease" (list . "walnut") -}}
{{- $name := include "walnut.name" . -}}
{{- if not (or .Values.nameOverride (eq $alias "walnut") (has $plain (.Values.otherStatefulSets | default list))) -}}
{{- if or (eq $name $plain) (not (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-members" $name))) -}}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items -}}
{{- $isPlain := eq (regexReplaceAll "^data-(.*)-[0-9]+$" .metadata.name "${1}") $plain -}}
{{- $isOfRelease := eq (dig "labels" "app.kubernetes.io/instance" $.Release.Name .metadata) $.Release.Name -}}
{{- $isOfWalnut := eq (dig "labels" "app.kubernetes.io/name" "walnut" .metadata) "walnut" -}}
{{- if and $isPlain $isOfRelease (or (ne $name $plain) $isOfWalnut) -}}
{{- fail (printf "the volume %[1]s belongs to this release, but is not named after the alias: to go on with its data, set %[2]s.nameOverride to walnut. If %[3]s is another cluster, add it to %[2]s.otherStatefulSets instead" .metadata.name $.Chart.Name $plain) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Two aliases with one name would be one cluster, and with one selector each Service would lead to both. All charts share .Release. */}}
{{- define "walnut.checkDistinct" -}}
{{- range list (printf "name %s" (include "walnut.name" .)) (printf "selector %s" (include "walnut.selector" . | fromYaml | toJson)) -}}
{{- $key := printf "walnut/%s" . -}}
{{- if hasKey $.Release $key -}}
{{- fail (printf "the dependencies %s and %s would both have the %s: give the new one a nameOverride of its own, and do not repeat fullnameOverride or selectorLabels" (get $.Release $key) $.Chart.Name .) -}}
{{- end -}}
{{- $_ := set $.Release $key $.Chart.Name -}}
{{- end -}}
{{- end -}}
