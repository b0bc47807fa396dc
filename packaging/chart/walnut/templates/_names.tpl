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

{{/*
The application's name in the names and the selector: as a rule the alias of a dependency. Chart 0.1.0 ignored the alias, so "walnut" stays for
its installations, and with fullnameOverride, which needs no cluster to ask. The result is kept in .Release, because each lookup is a request.
*/}}
{{- define "walnut.appName" -}}
{{- $key := printf "walnut/app-name/%s" .Template.BasePath -}}
{{- if not (hasKey .Release $key) -}}
{{- $name := .Chart.Name | lower | replace "_" "-" -}}
{{- if .Values.nameOverride -}}
{{- $name = .Values.nameOverride -}}
{{- else if or .Chart.IsRoot .Values.fullnameOverride (eq $name "walnut") -}}
{{- $name = "walnut" -}}
{{- else if include "walnut.isInstalledWithoutAlias" (list . $name) -}}
{{- $name = "walnut" -}}
{{- else -}}
{{- include "walnut.checkAliasIsNew" (list . $name) -}}
{{- end -}}
{{- $_ := set .Release $key $name -}}
{{- end -}}
{{- get .Release $key -}}
{{- end -}}

{{/*
Takes the root and the alias. Without a cluster to ask, a guess could move an installation of chart 0.1.0 to empty volumes. That chart accepted
no value of a parent, and could not name two clusters.
*/}}
{{- define "walnut.checkAliasIsNew" -}}
{{- $root := first . -}}
{{- $isNew := or (include "walnut.foreignValue" $root) (gt (int (get $root.Release "walnut/aliases")) 1) -}}
{{- if not (or $isNew (lookup "v1" "PersistentVolumeClaim" $root.Release.Namespace "")) -}}
{{- fail (printf "without a cluster, the chart cannot tell which volumes this release has: set %s.nameOverride to walnut if it was first installed with chart 0.1.0, and otherwise to %s" $root.Chart.Name (last .)) -}}
{{- end -}}
{{- end -}}

{{/* Takes the root and the alias. The list of members outlasts a deleted StatefulSet, and the volumes outlast an uninstall. */}}
{{- define "walnut.isInstalledWithoutAlias" -}}
{{- $root := first . -}}
{{- $release := $root.Release -}}
{{- $plain := include "walnut.nameInRelease" (list $root "walnut") -}}
{{- $aliased := include "walnut.nameInRelease" . -}}
{{- with (lookup "v1" "ConfigMap" $release.Namespace (printf "%s-members" $plain)).metadata -}}
{{- $isOfRelease := eq (dig "annotations" "meta.helm.sh/release-name" "" .) $release.Name -}}
{{- $isOfAlias := eq (dig "annotations" "walnut/chart" $root.Chart.Name .) $root.Chart.Name -}}
{{- $isPlain := or (ne $plain $aliased) (eq (dig "labels" "app.kubernetes.io/name" "" .) "walnut") -}}
{{- if and $isOfRelease $isOfAlias $isPlain }}true{{ end -}}
{{- else -}}
{{- if and (ne $plain $aliased) (not (lookup "v1" "Service" $release.Namespace (printf "%s-headless" $aliased))) -}}
{{- $owners := list -}}
{{- range (lookup "v1" "PersistentVolumeClaim" $release.Namespace "").items -}}
{{- if eq (dig "labels" "app.kubernetes.io/instance" $release.Name .metadata) $release.Name -}}
{{- $owners = append $owners (regexReplaceAll "^data-(.*)-[0-9]+$" .metadata.name "${1}") -}}
{{- end -}}
{{- end -}}
{{- if and (has $plain $owners) (has $aliased $owners) -}}
{{- fail (printf "there are volumes of both %s and %s: set %s.nameOverride to walnut for the first, or to %s for the second" $plain $aliased $root.Chart.Name (last $)) -}}
{{- end -}}
{{- if has $plain $owners }}true{{ end -}}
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
