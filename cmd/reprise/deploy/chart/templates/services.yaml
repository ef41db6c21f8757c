{{- $name := include "reprise.name" . -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "reprise.labels" . | nindent 4 }}
spec:
  # Each pod needs a name of its own, because a client talks to the leader of a partition.
  clusterIP: None
  # Nodes have to find each other before they can be ready.
  publishNotReadyAddresses: true
  selector: {{- include "reprise.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 9092}
    - {name: monitor, port: 9640}
{{- if .Values.schemaRegistry.enabled }}
---
# Any ready pod can answer a request to the schema registry.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-registry
  labels: {{- include "reprise.labels" . | nindent 4 }}
spec:
  selector: {{- include "reprise.selector" . | nindent 4 }}
  ports:
    - {name: registry, port: 8081}
{{- end }}
