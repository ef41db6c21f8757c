# docs/guides/kubernetes.md explains these values with examples.

# No image is published. Build cmd/reprise/deploy/Dockerfile, and push the image to your registry.
image:
  repository: reprise
  tag: dev
  # If set, the digest (sha256:...) is used instead of the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # The names of Secrets for the registry.
  pullSecrets: []

# The name of the StatefulSet, and the prefix of all other names. The default is the release's name,
# followed by "-reprise" unless it has that word.
fullnameOverride: ""

# The number of nodes. A change restarts the pods one after the other.
replicas: 3
# Helm refuses to lower `replicas` unless this has the same number. Drain and remove the last nodes first.
shrinkTo: 0
# Whether pods with empty volumes create a cluster if no pod has one. Turn this off once the cluster is up.
createCluster: true
# After a lost majority: the numbers of the pods whose volumes survive, such as [0]. This STOPS all nodes, and
# starts a pod on each of those volumes in which you can run `reprise recover`. Follow the runbook.
recoverFrom: []

# There is no CPU limit, because throttling delays raft's heartbeats.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}

# Kubernetes lets you change none of these after the installation.
storage:
  size: 50Gi
  # null is the default StorageClass, and "" is none.
  className: null
  # With a size, such as 2Gi, each node gets a second volume for its journal, the write-ahead log.
  journal:
    size: ""
    className: null

# Further flags of `reprise serve`, by name, such as `log-level: warn`.
settings: {}

# Allow listeners whose clients need neither a login nor a certificate. Whoever reaches such a listener can
# read and change everything, unless `auth` is enabled. Without `tls` or `auth`, the chart needs this value.
insecure: false

tls:
  # An existing Secret with tls.crt, tls.key and ca.crt. Give either this or certManager.issuerRef.
  secretName: ""
  certManager:
    # The issuer of a Certificate that the chart creates, such as {name: my-ca, kind: ClusterIssuer}.
    issuerRef: {}
    duration: 2160h
    extraDnsNames: []

auth:
  # Require clients to authenticate, and enforce ACLs.
  enabled: false
  # An existing Secret with the keys peer-secret and admin-password.
  secretName: ""
  # The first user, who is a super user.
  admin: admin
  # Further principals that may do everything, such as User:CN=operator.
  superUsers: []
  # A Job creates these users and ACLs after each installation and upgrade, and deletes those that have left the lists.
  # For example: {name: shop, secretName: shop-login, key: password}
  users: []
  # The flags of `reprise acl add`. For example: {principal: "User:shop", operation: [read, write], topic: orders}
  acls: []
  oauth:
    # Accept tokens whose iss claim is exactly this text.
    issuer: ""
    # Looser checks, such as tokens without an audience, need `oauth-allow` under `settings`.
    audience: reprise
    # The address of the issuer's keys. Give either this or `kubernetes: true`.
    jwksUrl: ""
    # The issuer is this Kubernetes cluster, so clients log in with the tokens of their service accounts.
    kubernetes: false
    principalClaim: sub
    groupsClaim: ""

racks:
  # Each node's rack is the zone of its machine. This needs Kubernetes 1.35.
  fromZone: false
  # Or the rack of each pod, in the order of the pods. This does not decide where a pod runs.
  list: []

# The listener for the nodes and for clients in Kubernetes. The schema registry has the same security.
inside:
  # PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, or two of them during a migration, as in PLAINTEXT+SASL_SSL.
  # By default, a listener uses TLS if `tls` is set. With `auth`, it accepts a login or a certificate.
  security: ""
  # Whether clients need a certificate: required, requested or none. The default is none for SASL_SSL.
  # Otherwise it is requested with `auth`, and required without.
  clientAuth: ""

# A second listener for clients outside Kubernetes, with a Service for each pod.
outside:
  enabled: false
  # LoadBalancer or NodePort.
  type: LoadBalancer
  # The host that each pod advertises, in which {pod} stands for the pod's name. Give either this or `hosts`.
  host: ""
  # The host or IP address of each pod, in the order of the pods.
  hosts: []
  # The port of each load balancer.
  port: 9094
  # With NodePort, pod N has the port firstNodePort + N.
  firstNodePort: 30094
  # For each Service. {pod} and {host} stand for the pod's name and its advertised host.
  annotations: {}
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  # Local keeps the clients' addresses for ACLs and the audit log. The default is Local for LoadBalancer, and Cluster for NodePort.
  externalTrafficPolicy: ""
  # As for `inside`. Without `tls`, you have to name the protocol.
  security: ""
  clientAuth: ""
  # A Secret with tls.crt and tls.key, if this listener needs another certificate, such as one of a public CA.
  tlsSecretName: ""

schemaRegistry:
  enabled: true

monitoring:
  # With `tls` or `auth`, the metrics name topics, groups and users only for a scrape with the key `token` of this Secret.
  tokenSecretName: ""
  # These two need the Prometheus Operator. `labels` are those by which your Prometheus selects such objects.
  podMonitor:
    enabled: false
    interval: 30s
    labels: {}
  prometheusRule:
    enabled: false
    labels: {}
  # A ConfigMap for Grafana's sidecar.
  dashboard:
    enabled: false
    labels: {grafana_dashboard: "1"}

# Who may connect to the nodes. Each list has the peers of a NetworkPolicy's rule. With `insecure`, the chart
# creates the policy only if `clientsFrom` is set.
networkPolicy:
  enabled: true
  # For the inside listener and the schema registry. An empty list allows everyone.
  clientsFrom: []
  # For the metrics. The default is the pods of the release's namespace, and an empty list allows nobody.
  metricsFrom: [{podSelector: {}}]

podDisruptionBudget:
  enabled: true

# Turn this off only for trials: a machine with two nodes can take a partition's majority with it.
onePodPerMachine: true
# Whether a pod waits (DoNotSchedule) or runs anyway (ScheduleAnyway) if the pods cannot be spread evenly over the zones.
zoneSpread: ScheduleAnyway
nodeSelector: {}
nodeAffinity: {}
tolerations: []
priorityClassName: ""
serviceAccountName: ""

# For all objects.
commonLabels: {}
podLabels: {}
podAnnotations: {}
# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
clusterDomain: cluster.local
