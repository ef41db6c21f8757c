# want: auth: true
# want: super-users: User:admin;User:CN=$(POD)
# want: #insecure: false
tls: {secretName: own-tls}
auth:
  enabled: true
  secretName: reprise-auth
  superUsers: ["User:CN=$(POD)"]
  users: [{name: shop, secretName: shop-login}]
  acls:
    - {principal: "User:shop", operation: [read, write], topic: orders}
    - {principal: "User:shop", operation: read, group: billing-, prefixed: true}
