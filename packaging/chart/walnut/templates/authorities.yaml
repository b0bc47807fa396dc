{{- /*
Generates the authorities once. The Secret is a hook, so that Helm creates it and never touches it again. As an ordinary object, it would get its
first content back in a rollback, even after the authorities were replaced.
*/ -}}
{{- with $secret := include "walnut.authoritiesSecret" . }}
{{- $name := include "walnut.name" $ }}
{{- $namespace := $.Release.Namespace }}
{{- $files := list "peer-ca.pem" "peer-ca-key.pem" "client-ca.pem" "client-ca-key.pem" }}
{{- $existing := lookup "v1" "Secret" $namespace $secret }}
{{- if $existing }}
{{- range $files }}
{{- if not (dig "data" . "" $existing) }}
{{- fail (printf "the Secret %s has no key %s: it needs the files %s, which `walnut init` writes" $secret . (join ", " $files)) }}
{{- end }}
{{- end }}
{{- else if not $.Values.tls.authoritiesSecretName }}

{{- /* A cluster answers with a list object, even if the list is empty. */}}
{{- if not (lookup "apps/v1" "StatefulSet" $namespace "") }}
{{- $create := printf "kubectl create secret generic %s --namespace %s --from-file=authorities/%s" $secret $namespace (join ",authorities/" $files) }}
{{- fail (printf "tls.mutual cannot generate authorities without access to the cluster, as in `helm template` or Argo CD, because each run would replace them. Set tls.authoritiesSecretName to %s. If that Secret does not exist yet, create it:\n  walnut init authorities m1=localhost\n  %s" $secret $create) }}
{{- end }}
{{- if eq $secret (dig "metadata" "annotations" "walnut/authorities" "" (lookup "apps/v1" "StatefulSet" $namespace $name)) }}
{{- fail (printf "the Secret %s is missing, and the members and their clients would not trust new authorities. Restore the Secret from a copy. Without a copy, each client will need a new certificate: %s" $secret (include "walnut.stopAdvice" $)) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secret }}
  namespace: {{ quote $namespace }}
  labels: {{- include "walnut.labels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    # The default policy would first delete a Secret of this name.
    helm.sh/hook-delete-policy: hook-failed
data:
  {{- range $kind := list "peer" "client" }}
  {{- /* The key is P-256, and the certificate lasts 50 years. */}}
  {{- $authority := genCAWithKey (printf "Walnut %s authority %s" $kind (randAlphaNum 8)) 18263 (genPrivateKey "ecdsa") }}
  {{ $kind }}-ca.pem: {{ b64enc $authority.Cert }}
  {{ $kind }}-ca-key.pem: {{ b64enc $authority.Key }}
  {{- end }}
{{- end }}
{{- end }}
