{{- if .Values.podDisruptionBudget.enabled -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "reprise.name" . }}
  labels: {{- include "reprise.labels" . | nindent 4 }}
spec:
  # Any two nodes may be the majority of some partition, however large the cluster is.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "reprise.selector" . | nindent 6 }}
{{- end }}
