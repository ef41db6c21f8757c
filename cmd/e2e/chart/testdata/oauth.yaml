# want: oauth-principal-claim: client_id
# want: oauth-groups-claim: groups
tls: {secretName: own-tls}
auth:
  enabled: true
  secretName: reprise-auth
  oauth: {issuer: "https://login.example.org", jwksUrl: "https://login.example.org/keys", principalClaim: client_id, groupsClaim: groups}
