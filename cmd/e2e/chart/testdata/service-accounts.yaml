# want: oauth-jwks-url: https://kubernetes.default.svc/openid/v1/jwks
tls: {secretName: own-tls}
auth:
  enabled: true
  secretName: reprise-auth
  oauth: {issuer: "https://kubernetes.default.svc.cluster.local", kubernetes: true}
