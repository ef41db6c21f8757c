{{- $outside := .Values.outside }}
{{- if $outside.enabled }}
{{- include "reprise.validate" . }}
{{- $balanced := eq $outside.type "LoadBalancer" }}
{{- range $i := until (int .Values.replicas) }}
{{- $pod := include "reprise.pod" (list $ $i) }}
{{- $host := include "reprise.outsideHost" (list $ $i) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-outside
  labels: {{- include "reprise.labels" $ | nindent 4 }}
  {{- with $outside.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ quote $key }}: {{ $value | replace "{pod}" $pod | replace "{host}" $host | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $outside.type }}
  externalTrafficPolicy: {{ $outside.externalTrafficPolicy | default (ternary "Local" "Cluster" $balanced) }}
  # A node that is not ready, because it still copies replicas, may already lead partitions.
  publishNotReadyAddresses: true
  selector:
    {{- include "reprise.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  {{- with $outside.loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- with $outside.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  ports:
    - name: outside
      port: {{ int $outside.port }}
      targetPort: outside
      {{- if not $balanced }}
      nodePort: {{ add $outside.firstNodePort $i }}
      {{- end }}
{{- end }}
{{- end }}
