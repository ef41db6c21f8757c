# want: listener-security: [PLAINTEXT+SASL_SSL]
# want: peer-auth: optional
tls: {secretName: own-tls}
auth: {enabled: true, secretName: reprise-auth, superUsers: ["User:ANONYMOUS"]}
inside: {security: PLAINTEXT+SASL_SSL}
settings: {peer-auth: optional}
insecure: true
