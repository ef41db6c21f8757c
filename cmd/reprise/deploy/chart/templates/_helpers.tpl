{{- define "reprise.name" -}}
{{- $fromRelease := ternary .Release.Name (print .Release.Name "-reprise") (contains "reprise" .Release.Name) -}}
{{- .Values.fullnameOverride | default $fromRelease -}}
{{- end }}

{{/* A StatefulSet's selector cannot change, and this is the one of Reprise 0.5's manifest. */}}
{{- define "reprise.selector" -}}
app: {{ include "reprise.name" . }}
{{- end }}

{{/* The labels of everything, without the selector: the pods of the Job must not count as nodes. */}}
{{- define "reprise.commonLabels" -}}
{{- $own := dict "app.kubernetes.io/name" "reprise" "app.kubernetes.io/instance" .Release.Name -}}
{{- merge $own .Values.commonLabels | toYaml -}}
{{- end }}

{{- define "reprise.labels" -}}
{{ include "reprise.selector" . }}
{{ include "reprise.commonLabels" . }}
{{- end }}

{{/* Takes a list of the root and further labels. */}}
{{- define "reprise.labelsWith" -}}
{{- merge (include "reprise.labels" (first .) | fromYaml) (last . | default dict) | toYaml -}}
{{- end }}

{{- define "reprise.image" -}}
{{- with .Values.image -}}
{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag }}{{ end }}
{{- end -}}
{{- end }}

{{/* The name of the Secret with the nodes' certificate, or nothing without TLS. */}}
{{- define "reprise.tlsSecret" -}}
{{- if .Values.tls.certManager.issuerRef -}}
{{ include "reprise.name" . }}-tls
{{- else -}}
{{ .Values.tls.secretName }}
{{- end -}}
{{- end }}

{{/*
What a listener demands, with the defaults filled in, as a map. Takes a list of the root and the
listener's values. "tls" and "open" say whether it takes TLS, and clients without credentials.
*/}}
{{- define "reprise.listener" -}}
{{- $auth := (first .).Values.auth.enabled }}
{{- $usual := include "reprise.tlsSecret" (first .) | empty | ternary (ternary "SASL_PLAINTEXT" "PLAINTEXT" $auth) "SSL" }}
{{- $security := (last .).security | default $usual }}
{{- $protocols := splitList "+" $security }}
{{- $clientAuth := (last .).clientAuth | default (has "SSL" $protocols | ternary (ternary "requested" "required" $auth) "none") -}}
security: {{ $security }}
clientAuth: {{ $clientAuth }}
tls: {{ contains "SSL" $security }}
open: {{ or (has "PLAINTEXT" $protocols) (and (has "SSL" $protocols) (eq $clientAuth "none")) }}
{{- end }}

{{/* The address from which clients in Kubernetes bootstrap. */}}
{{- define "reprise.bootstrap" -}}
{{ include "reprise.name" . }}.{{ .Release.Namespace }}.svc:9092
{{- end }}

{{/* Not empty if pods differ in more than their names, so that each needs a settings file. */}}
{{- define "reprise.hasPodFiles" -}}
{{- if or .Values.outside.enabled .Values.racks.list }}true{{ end -}}
{{- end }}

{{/* These three take a list of the root and a pod's number. */}}
{{- define "reprise.pod" -}}
{{ include "reprise.name" (first .) }}-{{ last . }}
{{- end }}

{{- define "reprise.outsideHost" -}}
{{- $outside := (first .).Values.outside -}}
{{- if $outside.hosts -}}
{{ index $outside.hosts (last .) }}
{{- else -}}
{{ replace "{pod}" (include "reprise.pod" .) $outside.host }}
{{- end -}}
{{- end }}

{{- define "reprise.outsideAddress" -}}
{{- $outside := (first .).Values.outside -}}
{{- $host := include "reprise.outsideHost" . -}}
{{- $port := ternary (add $outside.firstNodePort (last .)) (int $outside.port) (eq $outside.type "NodePort") -}}
{{ ternary (printf "[%s]" $host) $host (contains ":" $host) }}:{{ $port }}
{{- end }}

{{/*
A map of flags as a container's arguments. A list repeats its flag. Numbers go through JSON, because
Helm would print a large one as 1e+09. Kubernetes reads $$ as $, and would expand $(NAME).
*/}}
{{- define "reprise.flags" -}}
{{- range $flag, $given := . }}
{{- range $value := ternary $given (list $given) (kindIs "slice" $given) }}
{{- if not (kindIs "invalid" $value) }}
{{- $text := ternary $value (toJson $value) (kindIs "string" $value) }}
- {{ printf "--%s=%s" $flag $text | replace "$" "$$" | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* The variables with which the reprise command connects as the administrator. */}}
{{- define "reprise.clientEnv" -}}
{{- $inside := include "reprise.listener" (list . .Values.inside) | fromYaml }}
{{- if $inside.tls }}
- {name: REPRISE_CLIENT_TLS_CA, value: /etc/reprise/tls/ca.crt}
{{- if eq $inside.clientAuth "required" }}
- {name: REPRISE_CLIENT_TLS_CERT, value: /etc/reprise/tls/tls.crt}
- {name: REPRISE_CLIENT_TLS_KEY, value: /etc/reprise/tls/tls.key}
{{- end }}
{{- end }}
{{- if .Values.auth.enabled }}
- {name: REPRISE_USER, value: {{ quote .Values.auth.admin }}}
- {name: REPRISE_PASSWORD_FILE, value: /etc/reprise/auth/admin-password}
{{- end }}
{{- end }}

{{/* Whole Secrets are mounted, because Kubernetes never updates a file that is mounted with subPath. */}}
{{- define "reprise.secretMounts" -}}
{{- if include "reprise.tlsSecret" . }}
- {name: tls, mountPath: /etc/reprise/tls, readOnly: true}
{{- end }}
{{- if .Values.auth.enabled }}
- {name: auth, mountPath: /etc/reprise/auth, readOnly: true}
{{- end }}
{{- end }}

{{/* The keys are listed so that the pod's events name a key that a Secret lacks. */}}
{{- define "reprise.secretVolumes" -}}
{{- with include "reprise.tlsSecret" . }}
- name: tls
  secret:
    secretName: {{ quote . }}
    items:
      - {key: tls.crt, path: tls.crt}
      - {key: tls.key, path: tls.key}
      - {key: ca.crt, path: ca.crt}
{{- end }}
{{- if .Values.auth.enabled }}
- name: auth
  secret:
    secretName: {{ quote .Values.auth.secretName }}
    items:
      - {key: peer-secret, path: peer-secret}
      - {key: admin-password, path: admin-password}
{{- end }}
{{- end }}

{{/* What the pods of the nodes and of the Job have in common. */}}
{{- define "reprise.podSpec" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- with get $.Values $field }}
{{ dict $field . | toYaml }}
{{- end }}
{{- end }}
{{- end }}
