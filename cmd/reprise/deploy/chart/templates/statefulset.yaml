{{- include "reprise.validate" . -}}
{{- $name := include "reprise.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "reprise.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}
  replicas: {{ if .Values.recoverFrom }}0{{ else }}{{ int .Values.replicas }}{{ end }}
  # Readiness needs a majority. With OrderedReady, the first pod would wait for ever after a full stop.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "reprise.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "reprise.labelsWith" (list . .Values.podLabels) | nindent 8 }}
      {{- $annotations := deepCopy .Values.podAnnotations }}
      {{- if include "reprise.hasPodFiles" . }}
      {{- /* A node reads its file only when it starts, so a change has to restart the pods. */}}
      {{- $_ := set $annotations "checksum/pods" (include "reprise.podFiles" . | sha256sum) }}
      {{- end }}
      {{- with $annotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "reprise.podSpec" . | nindent 6 }}
      {{- if or .Values.onePodPerMachine .Values.nodeAffinity }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- if .Values.onePodPerMachine }}
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "reprise.selector" . | nindent 18 }}
        {{- end }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.zoneSpread }}
          labelSelector:
            matchLabels: {{- include "reprise.selector" . | nindent 14 }}
      terminationGracePeriodSeconds: 30
      containers:
        - name: node
          image: {{ include "reprise.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - serve
            {{- with merge (include "reprise.nodeFlags" . | fromYaml) .Values.settings }}
            {{- include "reprise.flags" . | trim | nindent 12 }}
            {{- end }}
          env: {{- include "reprise.nodeEnv" . | nindent 12 }}
          ports:
            - {name: clients, containerPort: 9092}
            {{- if .Values.outside.enabled }}
            - {name: outside, containerPort: 9094}
            {{- end }}
            {{- if .Values.schemaRegistry.enabled }}
            - {name: registry, containerPort: 8081}
            {{- end }}
            - {name: monitor, containerPort: 9640}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          # /healthz passes while the node recovers or waits to join, so no startup probe is needed.
          # A node may take 5 s to answer it, and 10 s to answer /readyz.
          livenessProbe:
            httpGet: {path: /healthz, port: monitor}
            timeoutSeconds: 6
          readinessProbe:
            httpGet: {path: /readyz, port: monitor}
            timeoutSeconds: 10
          volumeMounts: {{- include "reprise.nodeMounts" . | nindent 12 }}
      {{- with include "reprise.nodeVolumes" . | trim }}
      volumes: {{- nindent 8 . }}
      {{- end }}
  {{- /* A claim template cannot change, so it has no labels that could. */}}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- if kindIs "string" .Values.storage.className }}
        storageClassName: {{ quote .Values.storage.className }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
    {{- with .Values.storage.journal }}
    {{- if .size }}
    - metadata:
        name: journal
      spec:
        accessModes: [ReadWriteOnce]
        {{- if kindIs "string" .className }}
        storageClassName: {{ quote .className }}
        {{- end }}
        resources:
          requests: {storage: {{ .size }}}
    {{- end }}
    {{- end }}
