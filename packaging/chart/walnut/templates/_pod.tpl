{{/* The template of the pods. */}}
{{- define "walnut.pod" }}
{{- $name := include "walnut.name" . }}
{{- $selector := include "walnut.selector" . | fromYaml }}
{{- $domain := include "walnut.domain" . }}
{{- $clientScheme := include "walnut.scheme" (list . "client") }}
{{- $peerScheme := include "walnut.scheme" (list . "peer") }}
{{- $clientSecret := include "walnut.tlsSecret" (list . "client") }}
{{- $peerSecret := include "walnut.tlsSecret" (list . "peer") }}
{{- $authorities := include "walnut.authoritiesSecret" . }}
{{- $issuesForClients := include "walnut.issuesCertificates" (list . "client") }}
{{- $rootSecret := include "walnut.rootSecret" . }}
{{- $auth := .Values.auth }}
{{- $backup := .Values.backup }}
{{- include "walnut.checkNotForced" . }}
{{- include "walnut.checkOnVolume" . }}
{{- if and .Values.tls.client.clientCertAuth (eq $clientScheme "http") }}
{{- fail "tls.client.clientCertAuth needs tls.client.secretName or tls.client.issuerRef" }}
{{- end }}
{{- if and .Values.tls.extraHosts (not $issuesForClients) }}
{{- fail "tls.extraHosts needs tls.mutual: it applies only to the certificates that the members issue for the client port" }}
{{- end }}
{{- /* A restore from another cluster's backup needs credentials and the identity, too. */}}
{{- if and (not $backup.url) (or $backup.recipients (and (not .Values.awaitRestore) (or $backup.credentialsSecretName $backup.identitySecretName))) }}
{{- fail "backup has credentials or keys, but no url: nothing would be backed up" }}
{{- end }}
{{- if and (has "none" ($backup.recipients | default list)) (or (without $backup.recipients "none") $backup.identitySecretName) }}
{{- fail "backup has both the recipient none and a key: remove none to encrypt the backup, or remove the key" }}
{{- end }}
{{- /* Secrets by their folder in /etc/walnut. They are mounted whole: a file mounted with subPath is never renewed. */}}
{{- $secrets := dict "authorities" $authorities "client-tls" $clientSecret "peer-tls" $peerSecret "backup-identity" $backup.identitySecretName "root" $rootSecret "jwt" $auth.jwt.secretName }}
metadata:
  labels: {{- merge dict $selector (.Values.podLabels | default dict) (.Values.commonLabels | default dict) | toYaml | nindent 4 }}
  {{- with .Values.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  automountServiceAccountToken: false
  # A service named walnut or etcd would set variables with the prefix of the server's settings.
  enableServiceLinks: false
  # Never left out: Kubernetes would keep the account from before an upgrade, which may have deleted it.
  serviceAccountName: {{ .Values.serviceAccountName | default "default" | quote }}
  {{- range $field := list "priorityClassName" "nodeSelector" "tolerations" }}
  {{- with get $.Values $field }}
  {{ $field }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- with concat ((.Values.global).imagePullSecrets | default list) (.Values.image.pullSecrets | default list) }}
  {{- $references := list }}
  {{- range . }}
  {{- $references = append $references (ternary . (dict "name" .) (kindIs "map" .)) }}
  {{- end }}
  imagePullSecrets: {{- uniq $references | toYaml | nindent 4 }}
  {{- end }}
  securityContext: {{- include "walnut.podSecurityContext" . | nindent 4 }}
  {{- $ownPods := dict "labelSelector" (dict "matchLabels" $selector) }}
  {{- $term := merge (dict "topologyKey" "kubernetes.io/hostname") $ownPods }}
  {{- $isRequired := eq .Values.antiAffinity "required" }}
  {{- $rule := printf "%sDuringSchedulingIgnoredDuringExecution" (ternary "required" "preferred" $isRequired) }}
  {{- $affinity := deepCopy (.Values.affinity | default dict) }}
  {{- $apart := $affinity.podAntiAffinity | default dict }}
  {{- $_ := set $apart $rule (append (get $apart $rule | default list) (ternary $term (dict "weight" 100 "podAffinityTerm" $term) $isRequired)) }}
  affinity: {{- set $affinity "podAntiAffinity" $apart | toYaml | nindent 4 }}
  {{- with .Values.topologySpreadConstraints }}
  topologySpreadConstraints:
    {{- range . }}
    - {{ ternary . (merge (deepCopy .) $ownPods) (hasKey . "labelSelector") | toJson }}
    {{- end }}
  {{- end }}
  containers:
    - name: walnut
      image: {{ include "walnut.image" . | quote }}
      {{- with .Values.image.pullPolicy }}
      imagePullPolicy: {{ . }}
      {{- end }}
      command: [/usr/local/bin/walnut]
      args:
        - --name=$(POD_NAME)
        - --data-dir=/var/lib/etcd/data
        - --autopilot
        - --autopilot-members-file=/etc/walnut/members/members
        - --prefix-quota-file=/etc/walnut/members/quotas
        {{- if .Values.awaitRestore }}
        - --initial-cluster-state=existing
        {{- end }}
        - --listen-client-urls={{ $clientScheme }}://0.0.0.0:2379
        - --advertise-client-urls={{ $clientScheme }}://$(POD_NAME).{{ $domain }}:2379
        - --listen-peer-urls={{ $peerScheme }}://0.0.0.0:2380
        - --initial-advertise-peer-urls={{ $peerScheme }}://$(POD_NAME).{{ $domain }}:2380
        # For the probes and Prometheus, which have no client certificate.
        - --listen-metrics-urls=http://0.0.0.0:2381
        {{- if $issuesForClients }}
        - --trusted-ca-file=/etc/walnut/authorities/client-ca.pem
        - --ca-key-file=/etc/walnut/authorities/client-ca-key.pem
        - --client-cert-auth
        {{- end }}
        {{- if include "walnut.issuesCertificates" (list . "peer") }}
        - --peer-trusted-ca-file=/etc/walnut/authorities/peer-ca.pem
        - --peer-ca-key-file=/etc/walnut/authorities/peer-ca-key.pem
        - --peer-client-cert-auth
        {{- end }}
        {{- if $issuesForClients }}
        - {{ prepend (.Values.tls.extraHosts | default list) (include "walnut.serviceHosts" .) | join "," | printf "--certificate-hosts=%s" | quote }}
        {{- end }}
        {{- if $clientSecret }}
        - --cert-file=/etc/walnut/client-tls/tls.crt
        - --key-file=/etc/walnut/client-tls/tls.key
        {{- end }}
        {{- if and $clientSecret .Values.tls.client.clientCertAuth }}
        - --trusted-ca-file=/etc/walnut/client-tls/ca.crt
        - --client-cert-auth
        {{- end }}
        {{- if $peerSecret }}
        - --peer-cert-file=/etc/walnut/peer-tls/tls.crt
        - --peer-key-file=/etc/walnut/peer-tls/tls.key
        - --peer-trusted-ca-file=/etc/walnut/peer-tls/ca.crt
        - --peer-client-cert-auth
        # A pod's address changes, so no certificate names it. All pods share a certificate, which is valid for the first one's name.
        - --peer-skip-client-san-verification
        - --peer-cert-allowed-hostname={{ $name }}-0.{{ $domain }}
        {{- end }}
        {{- if $rootSecret }}
        - --initial-root-password-file=/etc/walnut/root/password
        - --autopilot-root-password-file=/etc/walnut/root/password
        {{- end }}
        {{- if $auth.jwt.secretName }}
        - --auth-token=jwt,priv-key=/etc/walnut/jwt/private-key,sign-method={{ $auth.jwt.signMethod }},ttl={{ $auth.jwt.ttl }}
        {{- end }}
        {{- if $backup.url }}
        - {{ printf "--backup-url=%s" $backup.url | quote }}
        {{- with $backup.retention }}
        - {{ printf "--backup-retention=%s" . | quote }}
        {{- end }}
        {{- with $backup.rehearsalInterval }}
        - --backup-rehearsal-interval={{ . }}
        {{- end }}
        {{- end }}
        {{- range $backup.recipients }}
        - {{ printf "--backup-recipient=%s" . | quote }}
        {{- end }}
        {{- if and $backup.url $backup.identitySecretName }}
        - --backup-identity-file=/etc/walnut/backup-identity/identity
        {{- end }}
        {{- range .Values.extraArgs }}
        - {{ quote . }}
        {{- end }}
      env:
        - name: POD_NAME
          valueFrom:
            fieldRef: { fieldPath: metadata.name }
        {{- if $issuesForClients }}
        # With this, a command in `kubectl exec` connects as root.
        - { name: ETCDCTL_CLUSTER_DIR, value: /etc/walnut/authorities }
        {{- end }}
        {{- if $clientSecret }}
        # For commands in `kubectl exec`. The certificate need not be valid for 127.0.0.1.
        - { name: ETCDCTL_DEFAULT_ENDPOINTS, value: "https://$(POD_NAME).{{ $domain }}:2379" }
        - { name: ETCDCTL_DEFAULT_CACERT, value: /etc/walnut/client-tls/ca.crt }
        {{- if .Values.tls.client.clientCertAuth }}
        - { name: ETCDCTL_DEFAULT_CERT, value: /etc/walnut/client-tls/tls.crt }
        - { name: ETCDCTL_DEFAULT_KEY, value: /etc/walnut/client-tls/tls.key }
        {{- end }}
        {{- end }}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $backup.credentialsSecretName }}
      envFrom:
        - secretRef: { name: {{ quote . }} }
      {{- end }}
      ports:
        - { name: client, containerPort: 2379 }
        - { name: peer, containerPort: 2380 }
        - { name: metrics, containerPort: 2381 }
      # /livez succeeds while a member waits for the others or restores a backup. A restart would not help it.
      startupProbe:
        httpGet: { path: /livez, port: metrics }
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 300
      livenessProbe:
        httpGet: { path: /livez, port: metrics }
        periodSeconds: 10
        timeoutSeconds: 10
        failureThreshold: 8
      readinessProbe:
        httpGet: { path: /readyz, port: metrics }
        periodSeconds: 5
        timeoutSeconds: 5
        failureThreshold: 3
      resources: {{- toYaml (.Values.resources | default dict) | nindent 8 }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
      volumeMounts:
        - { name: data, mountPath: /var/lib/etcd }
        - { name: tmp, mountPath: /tmp }
        - { name: members, mountPath: /etc/walnut/members, readOnly: true }
        {{- range $folder, $secret := $secrets }}
        {{- if $secret }}
        - { name: {{ $folder }}, mountPath: /etc/walnut/{{ $folder }}, readOnly: true }
        {{- end }}
        {{- end }}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - { name: tmp, emptyDir: {} }
    - { name: members, configMap: { name: {{ $name }}-members } }
    {{- range $folder, $secret := $secrets }}
    {{- if $secret }}
    - { name: {{ $folder }}, secret: { secretName: {{ quote $secret }} } }
    {{- end }}
    {{- end }}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
