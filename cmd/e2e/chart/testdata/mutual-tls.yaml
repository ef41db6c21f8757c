# want: #tls-client-auth: required
# want: #insecure: false
tls: {secretName: own-tls}
