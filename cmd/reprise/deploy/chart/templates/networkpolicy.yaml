{{- with .Values.networkPolicy }}
{{- /* Policies add up. One that admits all clients would undo the operator's own, which may be all that guards an insecure cluster. */}}
{{- if and .enabled (or .clientsFrom (not $.Values.insecure)) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "reprise.name" $ }}
  labels: {{- include "reprise.labels" $ | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "reprise.selector" $ | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 9092
        {{- if $.Values.schemaRegistry.enabled }}
        - port: 8081
        {{- end }}
      {{- with .clientsFrom }}
      from:
        # The nodes, and the Job for users.
        - podSelector:
            matchLabels: {{- include "reprise.selector" $ | nindent 14 }}
        - podSelector:
            matchLabels: {{- include "reprise.commonLabels" $ | nindent 14 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- if $.Values.outside.enabled }}
    - ports:
        - port: 9094
    {{- end }}
    {{- with .metricsFrom }}
    # The kubelet's probes need no rule.
    - ports:
        - port: 9640
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
{{- end }}
