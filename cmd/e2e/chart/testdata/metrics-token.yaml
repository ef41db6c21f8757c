# want: monitor-token-file: /
tls: {secretName: own-tls}
monitoring: {tokenSecretName: metrics, podMonitor: {enabled: true}}
networkPolicy:
  clientsFrom: [{namespaceSelector: {matchLabels: {team: shop}}}]
  metricsFrom: [{namespaceSelector: {matchLabels: {team: monitoring}}}]
