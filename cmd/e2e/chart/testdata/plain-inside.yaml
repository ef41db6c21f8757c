# want: listener-security: [PLAINTEXT, SASL_SSL]
tls: {certManager: {issuerRef: {name: ca}}}
auth: {enabled: true, secretName: reprise-auth}
inside: {security: PLAINTEXT}
outside: {enabled: true, host: "{pod}.kafka.example.org", security: SASL_SSL}
insecure: true
