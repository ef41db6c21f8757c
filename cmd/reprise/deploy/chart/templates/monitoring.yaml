{{- $name := include "reprise.name" . }}
{{- with .Values.monitoring.podMonitor }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{- include "reprise.labelsWith" (list $ .labels) | nindent 4 }}
spec:
  # The alert rules know the job "reprise", so they also miss a node that has never answered.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "reprise.selector" $ | nindent 6 }}
  podMetricsEndpoints:
    - port: monitor
      interval: {{ .interval }}
      {{- with $.Values.monitoring.tokenSecretName }}
      authorization:
        credentials: {name: {{ quote . }}, key: token}
      {{- end }}
      relabelings:
        # The default is the pod's IP address, with which each restart would begin new series.
        - action: replace
          sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_name]
          separator: /
          targetLabel: instance
{{- end }}
{{- end }}
{{- with .Values.monitoring.prometheusRule }}
{{- if .enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- include "reprise.labelsWith" (list $ .labels) | nindent 4 }}
spec: {{- include "reprise.monitoringFile" (list $ "alerts.yml") | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- end }}
{{- with .Values.monitoring.dashboard }}
{{- if .enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  labels: {{- include "reprise.labelsWith" (list $ .labels) | nindent 4 }}
data:
  reprise.json: | {{- include "reprise.monitoringFile" (list $ "dashboard.json") | trim | nindent 4 }}
{{- end }}
{{- end }}

{{- /* In the repository the files are symbolic links, which git on Windows checks out as one line of text. */}}
{{- define "reprise.monitoringFile" -}}
{{- $text := (first .).Files.Get (print "monitoring/" (last .)) }}
{{- if not (contains "reprise_" $text) }}
{{- fail (printf "this copy of the chart lacks monitoring/%s; use the chart that `make dist` packages" (last .)) }}
{{- end }}
{{- $text }}
{{- end }}
