{{- with .Values.tls.certManager }}
{{- if .issuerRef }}
{{- include "reprise.validate" $ }}
{{- $name := include "reprise.name" $ }}
{{- $names := list }}
{{- range $service := list (print "*." $name) $name (print $name "-registry") }}
{{- $short := printf "%s.%s.svc" $service $.Release.Namespace }}
{{- $names = concat $names (list $short (print $short "." $.Values.clusterDomain)) }}
{{- end }}
{{- $addresses := list }}
{{- if and $.Values.outside.enabled (not $.Values.outside.tlsSecretName) }}
{{- range $i := until (int $.Values.replicas) }}
{{- $host := include "reprise.outsideHost" (list $ $i) }}
{{- if regexMatch "^[0-9.]+$|:" $host }}
{{- $addresses = append $addresses $host }}
{{- else }}
{{- $names = append $names $host }}
{{- end }}
{{- end }}
{{- end -}}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels: {{- include "reprise.labels" $ | nindent 4 }}
spec:
  secretName: {{ include "reprise.tlsSecret" $ }}
  issuerRef: {{- toYaml .issuerRef | nindent 4 }}
  duration: {{ .duration }}
  commonName: {{ $name }}
  # Nodes also present the certificate when they connect to each other.
  usages: [digital signature, key encipherment, server auth, client auth]
  dnsNames: {{- concat $names .extraDnsNames | uniq | toYaml | nindent 4 }}
  {{- with $addresses }}
  ipAddresses: {{- uniq . | toYaml | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
