# The release must be named etcd, in the namespace default.
{{- $tls := .Values.tlsSecrets }}
{{- $client := empty $tls.client | ternary "http" "https" }}
{{- $peer := empty $tls.peer | ternary "http" "https" }}
apiVersion: v1
kind: ServiceAccount
metadata: { name: etcd }
---
apiVersion: v1
kind: Secret
metadata: { name: etcd }
data: { etcd-root-password: "{{ b64enc .Values.rootPassword }}" }
---
apiVersion: v1
kind: Secret
metadata: { name: etcd-jwt-token }
data: { jwt-token.pem: "{{ b64enc .Values.tokenKey }}" }
---
apiVersion: v1
kind: Service
metadata: { name: etcd }
spec:
  selector: { app.kubernetes.io/name: etcd, app.kubernetes.io/instance: etcd, app.kubernetes.io/component: etcd }
  ports: [{ name: client, port: 2379, targetPort: client }, { name: peer, port: 2380, targetPort: peer }]
---
apiVersion: v1
kind: Service
metadata: { name: etcd-headless }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: etcd, app.kubernetes.io/instance: etcd, app.kubernetes.io/component: etcd }
  ports: [{ name: client, port: 2379, targetPort: client }, { name: peer, port: 2380, targetPort: peer }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: etcd }
spec:
  replicas: 3
  serviceName: etcd-headless
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      &labels { app.kubernetes.io/name: etcd, app.kubernetes.io/instance: etcd, app.kubernetes.io/component: etcd }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 8Gi } } }
  template:
    metadata: { labels: *labels }
    spec:
      serviceAccountName: etcd
      automountServiceAccountToken: false
      securityContext:
        {
          runAsUser: 1001,
          runAsGroup: 1001,
          fsGroup: 1001,
          runAsNonRoot: true,
          seccompProfile: { type: RuntimeDefault },
        }
      volumes: [{ name: token-key, secret: { secretName: etcd-jwt-token } }
        {{- range $kind, $secret := $tls }}, { name: {{ $kind }}, secret: { secretName: {{ $secret }} } }{{ end }}]
      containers:
        - name: etcd
          image: localhost/etcd:3.5
          command: [etcd]
          securityContext:
            { readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: data, mountPath: /bitnami/etcd }, { name: token-key, mountPath: /token }
            {{- range $kind, $_ := $tls }}, { name: {{ $kind }}, mountPath: /opt/bitnami/etcd/certs/{{ $kind }} }{{ end }}]
          ports: [{ name: client, containerPort: 2379 }, { name: peer, containerPort: 2380 }]
          readinessProbe: { httpGet: { path: /readyz, port: {{ if $tls.client }}2381{{ else }}client{{ end }} }, periodSeconds: 5, timeoutSeconds: 5 }
          env:
            - { name: ETCD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: ETCD_DATA_DIR, value: /bitnami/etcd/data }
            - { name: ETCD_AUTH_TOKEN, value: "jwt,priv-key=/token/jwt-token.pem,sign-method=RS256,ttl=10m" }
            - { name: ETCD_LISTEN_CLIENT_URLS, value: "{{ $client }}://0.0.0.0:2379" }
            - { name: ETCD_LISTEN_PEER_URLS, value: "{{ $peer }}://0.0.0.0:2380" }
            - name: ETCD_ADVERTISE_CLIENT_URLS
              value: {{ $client }}://$(ETCD_NAME).etcd-headless.default.svc.cluster.local:2379,{{ $client }}://etcd.default.svc.cluster.local:2379
            - name: ETCD_INITIAL_ADVERTISE_PEER_URLS
              value: {{ $peer }}://$(ETCD_NAME).etcd-headless.default.svc.cluster.local:2380
            - { name: ETCD_INITIAL_CLUSTER_TOKEN, value: etcd-cluster-k8s }
            - name: ETCD_INITIAL_CLUSTER
              value: "{{ range $n := until 3 }}{{ if $n }},{{ end }}etcd-{{ $n }}={{ $peer }}://etcd-{{ $n }}.etcd-headless.default.svc.cluster.local:2380{{ end }}"
            {{- range $kind, $_ := $tls }}
            {{- $prefix := eq $kind "peer" | ternary "ETCD_PEER" "ETCD" }}
            - { name: {{ $prefix }}_CERT_FILE, value: /opt/bitnami/etcd/certs/{{ $kind }}/cert.pem }
            - { name: {{ $prefix }}_KEY_FILE, value: /opt/bitnami/etcd/certs/{{ $kind }}/key.pem }
            - { name: {{ $prefix }}_TRUSTED_CA_FILE, value: /opt/bitnami/etcd/certs/{{ $kind }}/ca.crt }
            - { name: {{ $prefix }}_CLIENT_CERT_AUTH, value: "true" }
            {{- end }}
            {{- if $tls.client }}
            # For the probe, which has no client certificate.
            - { name: ETCD_LISTEN_METRICS_URLS, value: "http://0.0.0.0:2381" }
            {{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: etcd }
spec:
  podSelector: { matchLabels: { app.kubernetes.io/component: etcd } }
  ingress:
    - ports: [{ port: 2379 }, { port: 2380 }]
