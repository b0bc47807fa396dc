{{- /*
Generates the authorities and root's password once. Each Secret is a hook, so that Helm creates it and never touches it again. As an ordinary
object, it would get its first content back in a rollback, even after that was replaced.
*/ -}}
{{- define "walnut.hookSecret" }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ last . }}
  namespace: {{ quote (first .).Release.Namespace }}
  labels: {{- include "walnut.labels" (first .) | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    # The default policy would first delete a Secret of this name.
    helm.sh/hook-delete-policy: hook-failed
{{- end }}

{{- $namespace := .Release.Namespace }}
{{- $authorities := include "walnut.authoritiesSecret" . }}
{{- $password := include "walnut.rootSecret" . }}
{{- $generatesAuthorities := and $authorities (not .Values.tls.authoritiesSecretName) }}
{{- $generatesPassword := include "walnut.generatesPassword" . }}
{{- $files := list "peer-ca.pem" "peer-ca-key.pem" "client-ca.pem" "client-ca-key.pem" }}
{{- $installed := lookup "apps/v1" "StatefulSet" $namespace (include "walnut.name" .) }}

{{- /* A cluster answers with a list object, even if the list is empty. */}}
{{- if and (or $generatesAuthorities $generatesPassword) (not (lookup "apps/v1" "StatefulSet" $namespace "")) }}
{{- $values := list }}
{{- $commands := list "walnut init authorities m1=localhost" }}
{{- if $generatesAuthorities }}
{{- $values = append $values (printf "%s to %s" (include "walnut.valueName" (list . "tls.authoritiesSecretName")) $authorities) }}
{{- $commands = append $commands (printf "kubectl create secret generic %s --namespace %s --from-file=authorities/%s" $authorities $namespace (join ",authorities/" $files)) }}
{{- end }}
{{- if $generatesPassword }}
{{- $values = append $values (printf "%s to %s" (include "walnut.valueName" (list . "auth.rootPasswordSecretName")) $password) }}
{{- $commands = append $commands (printf "kubectl create secret generic %s --namespace %s --from-file=password=authorities/root-password" $password $namespace) }}
{{- end }}
{{- $keep := printf "%s to true" (include "walnut.valueName" (list . "insecure")) }}
{{- if not (or .Values.nameOverride (eq (include "walnut.appName" .) "walnut")) }}
{{- /* Without a cluster, walnut.checkVolumesWithoutAlias sees nothing. */}}
{{- $keep = printf "%s (and %s.nameOverride to walnut, if its pods have the label app.kubernetes.io/name=walnut)" $keep .Chart.Name }}
{{- end }}
{{- fail (printf "the chart cannot generate Secrets without access to the cluster, as in `helm template` or Argo CD, because each run would replace them. If the release already runs without authentication, or without TLS on a port, set %s, which keeps it as it is. Otherwise set %s, and create what does not exist yet:\n  %s" $keep (join " and " $values) (join "\n  " $commands)) }}
{{- end }}

{{- if $authorities }}
{{- with $existing := lookup "v1" "Secret" $namespace $authorities }}
{{- range $files }}
{{- if not (dig "data" . "" $existing) }}
{{- fail (printf "the Secret %s has no key %s: it needs the files %s, which `walnut init` writes" $authorities . (join ", " $files)) }}
{{- end }}
{{- end }}
{{- else }}
{{- if $generatesAuthorities }}
{{- if $installed }}
{{- fail (printf "the Secret %s is missing, and the members and their clients would not trust new authorities. Restore the Secret from a copy. Without a copy, each client will need a new certificate: %s" $authorities (include "walnut.stopAdvice" .)) }}
{{- end }}
{{- include "walnut.hookSecret" (list . $authorities) }}
data:
  {{- range $kind := list "peer" "client" }}
  {{- /* The key is P-256, and the certificate lasts 50 years. */}}
  {{- $authority := genCAWithKey (printf "Walnut %s authority %s" $kind (randAlphaNum 8)) 18263 (genPrivateKey "ecdsa") }}
  {{ $kind }}-ca.pem: {{ b64enc $authority.Cert }}
  {{ $kind }}-ca-key.pem: {{ b64enc $authority.Key }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- if $generatesPassword }}
{{- with lookup "v1" "Secret" $namespace $password }}
{{- if not (dig "data" "password" "" .) }}
{{- fail (printf "the Secret %s has no key password: add the password of root, or name another Secret in auth.rootPasswordSecretName" $password) }}
{{- end }}
{{- else }}
{{- if $installed }}
{{- fail (printf "the Secret %[1]s is missing, and root would not have a newly generated password. Create it with the password of root:\n  kubectl create secret generic %[1]s --namespace %[2]s --from-file=password=FILE" $password $namespace) }}
{{- end }}
{{- include "walnut.hookSecret" (list . $password) }}
data:
  password: {{ randAlphaNum 32 | b64enc }}
{{- end }}
{{- end }}
