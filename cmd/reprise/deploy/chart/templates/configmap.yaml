{{- if include "reprise.hasPodFiles" . }}
{{- include "reprise.validate" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "reprise.name" . }}-pods
  labels: {{- include "reprise.labels" . | nindent 4 }}
data: {{- include "reprise.podFiles" . | trim | nindent 2 }}
{{- end }}
