rootPassword: ""
tokenKey: ""
# For TLS with client certificates: the names of Secrets with cert.pem, key.pem and ca.crt, under `client` and `peer`.
tlsSecrets: {}
