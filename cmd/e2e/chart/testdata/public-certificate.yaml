# want: listener-security: [SSL, SASL_SSL]
# want: listener-client-auth: [requested, none]
# want: #insecure: false
tls: {certManager: {issuerRef: {name: ca}}}
auth: {enabled: true, secretName: reprise-auth}
outside: {enabled: true, host: "{pod}.kafka.example.org", security: SASL_SSL, tlsSecretName: public-tls}
