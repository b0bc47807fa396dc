rootPassword: ""
tokenKey: ""
