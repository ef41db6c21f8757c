# The check would warn if the Certificate lacked an advertised host.
# want: advertise: ['reprise-2.reprise.test.svc:9092', '[2001:db8::3]:9094']
tls: {certManager: {issuerRef: {name: ca, kind: ClusterIssuer}}}
auth: {enabled: true, secretName: reprise-auth}
outside:
  enabled: true
  hosts: [one.example.org, 192.0.2.2, "2001:db8::3"]
  annotations: {example.org/address: "{host}"}
  loadBalancerSourceRanges: [192.0.2.0/24]
