# Three nodes on three machines. Set the image before you apply this file.
#
# There is neither TLS nor authentication: whoever reaches the pods can read and change everything.
# The Helm chart can add both; see docs/guides/kubernetes.md.
#
# "make manifest" writes this file from the chart's default values, with insecure=true.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: reprise
  labels:
    app: reprise
    app.kubernetes.io/instance: reprise
    app.kubernetes.io/name: reprise
spec:
  # Any two nodes may be the majority of some partition, however large the cluster is.
  maxUnavailable: 1
  selector:
    matchLabels:
      app: reprise
---
apiVersion: v1
kind: Service
metadata:
  name: reprise
  labels:
    app: reprise
    app.kubernetes.io/instance: reprise
    app.kubernetes.io/name: reprise
spec:
  # Each pod needs a name of its own, because a client talks to the leader of a partition.
  clusterIP: None
  # Nodes have to find each other before they can be ready.
  publishNotReadyAddresses: true
  selector:
    app: reprise
  ports:
    - {name: clients, port: 9092}
    - {name: monitor, port: 9640}
---
# Any ready pod can answer a request to the schema registry.
apiVersion: v1
kind: Service
metadata:
  name: reprise-registry
  labels:
    app: reprise
    app.kubernetes.io/instance: reprise
    app.kubernetes.io/name: reprise
spec:
  selector:
    app: reprise
  ports:
    - {name: registry, port: 8081}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: reprise
  labels:
    app: reprise
    app.kubernetes.io/instance: reprise
    app.kubernetes.io/name: reprise
spec:
  serviceName: reprise
  replicas: 3
  # Readiness needs a majority. With OrderedReady, the first pod would wait for ever after a full stop.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      app: reprise
  template:
    metadata:
      labels:
        app: reprise
        app.kubernetes.io/instance: reprise
        app.kubernetes.io/name: reprise
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 10001
        runAsNonRoot: true
        runAsUser: 10001
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: reprise
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app: reprise
      terminationGracePeriodSeconds: 30
      containers:
        - name: node
          image: reprise:dev
          imagePullPolicy: IfNotPresent
          args:
            - serve
          env:
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: REPRISE_DATA, value: /data/node}
            - {name: REPRISE_LISTEN, value: "0.0.0.0:9092"}
            - {name: REPRISE_ADVERTISE, value: "$(POD).reprise.$(NAMESPACE).svc:9092"}
            - {name: REPRISE_INIT, value: "true"}
            - name: REPRISE_JOIN
              value: "reprise-0.reprise.$(NAMESPACE).svc:9092,reprise-1.reprise.$(NAMESPACE).svc:9092,reprise-2.reprise.$(NAMESPACE).svc:9092"
            - {name: REPRISE_CLUSTER_SIZE, value: "3"}
            - {name: REPRISE_EMPTY_FOLDER, value: replace}
            - {name: REPRISE_SCHEMA_REGISTRY, value: "0.0.0.0:8081"}
            - {name: REPRISE_MONITOR, value: "0.0.0.0:9640"}
            - {name: REPRISE_INSECURE, value: "true"}
          ports:
            - {name: clients, containerPort: 9092}
            - {name: registry, containerPort: 8081}
            - {name: monitor, containerPort: 9640}
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          # /healthz passes while the node recovers or waits to join, so no startup probe is needed.
          # A node may take 5 s to answer it, and 10 s to answer /readyz.
          livenessProbe:
            httpGet: {path: /healthz, port: monitor}
            timeoutSeconds: 6
          readinessProbe:
            httpGet: {path: /readyz, port: monitor}
            timeoutSeconds: 10
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 50Gi}
