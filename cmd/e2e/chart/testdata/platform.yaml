# want: cluster-size: 5
# want: init: false
# want: memory-bytes: 1073741824
# want: coalesce: false
# want: empty-folder: replace
# want: log-level: warn
# want: rack: e
replicas: 5
createCluster: false
image: {repository: registry.example.org/reprise, tag: "1.2", pullSecrets: [registry]}
storage: {size: 1Ti, className: fast}
settings: {memory-bytes: 1073741824, coalesce: false}
extraEnv: [{name: REPRISE_LOG_LEVEL, value: warn}]
racks: {list: [a, b, c, d, e]}
schemaRegistry: {enabled: false}
monitoring:
  podMonitor: {enabled: true, labels: {release: prometheus}}
  prometheusRule: {enabled: true}
  dashboard: {enabled: true}
onePodPerMachine: false
nodeSelector: {pool: brokers}
nodeAffinity:
  requiredDuringSchedulingIgnoredDuringExecution:
    nodeSelectorTerms: [{matchExpressions: [{key: disk, operator: Exists}]}]
tolerations: [{key: brokers, operator: Exists}]
priorityClassName: important
commonLabels: {team: platform}
podAnnotations: {example.org/owner: platform}
podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}
insecure: true
