{{/*
The variables of a node. A node ignores a variable that it does not know, so the chart can run an
older image. What a node must not ignore is an argument: see reprise.nodeFlags.
*/}}
{{- define "reprise.nodeEnv" -}}
{{- $name := include "reprise.name" . }}
{{- $own := printf "$(POD).%s.$(NAMESPACE).svc:9092" $name }}
{{- $join := list }}
{{- range until (int .Values.replicas) }}
{{- $join = append $join (printf "%s-%d.%s.$(NAMESPACE).svc:9092" $name . $name) }}
{{- end -}}
- name: POD
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
- name: NAMESPACE
  valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
- {name: REPRISE_DATA, value: /data/node}
{{- if .Values.outside.enabled }}
- {name: REPRISE_LISTEN, value: "0.0.0.0:9092,0.0.0.0:9094"}
{{- else }}
- {name: REPRISE_LISTEN, value: "0.0.0.0:9092"}
- {name: REPRISE_ADVERTISE, value: {{ quote $own }}}
{{- end }}
{{- if include "reprise.hasPodFiles" . }}
- {name: REPRISE_CONFIG, value: "/etc/reprise/pods/$(POD).yaml"}
{{- end }}
- {name: REPRISE_INIT, value: {{ quote .Values.createCluster }}}
- name: REPRISE_JOIN
  value: {{ join "," $join | quote }}
- {name: REPRISE_CLUSTER_SIZE, value: {{ int .Values.replicas | quote }}}
- {name: REPRISE_EMPTY_FOLDER, value: replace}
{{- if .Values.racks.fromZone }}
- name: REPRISE_RACK
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
{{- end }}
{{- if .Values.schemaRegistry.enabled }}
- {name: REPRISE_SCHEMA_REGISTRY, value: "0.0.0.0:8081"}
{{- end }}
- {name: REPRISE_MONITOR, value: "0.0.0.0:9640"}
{{- if .Values.monitoring.tokenSecretName }}
- {name: REPRISE_MONITOR_TOKEN_FILE, value: /etc/reprise/monitor/token}
{{- end }}
{{- if include "reprise.tlsSecret" . }}
- {name: REPRISE_TLS_CERT, value: /etc/reprise/tls/tls.crt}
- {name: REPRISE_TLS_KEY, value: /etc/reprise/tls/tls.key}
- {name: REPRISE_TLS_CA, value: /etc/reprise/tls/ca.crt}
{{- if .Values.auth.enabled }}
- {name: REPRISE_TLS_CLIENT_AUTH, value: requested}
{{- end }}
# For "kubectl exec": the certificate does not name 127.0.0.1.
- {name: REPRISE_BOOTSTRAP, value: {{ quote $own }}}
{{- end }}
{{- if .Values.insecure }}
- {name: REPRISE_INSECURE, value: "true"}
{{- end }}
{{- with .Values.auth }}
{{- if .enabled }}
- {name: REPRISE_AUTH, value: "true"}
- name: REPRISE_SUPER_USERS
  value: {{ prepend .superUsers (print "User:" .admin) | join ";" | replace "$" "$$" | quote }}
- {name: REPRISE_PEER_SECRET_FILE, value: /etc/reprise/auth/peer-secret}
- {name: REPRISE_FIRST_USER, value: {{ quote .admin }}}
- {name: REPRISE_FIRST_PASSWORD_FILE, value: /etc/reprise/auth/admin-password}
{{- end }}
{{- end }}
{{- include "reprise.clientEnv" . }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The flags of a node, as a map. A node refuses a flag that it does not know, so a typo in `settings` stops a rollout. */}}
{{- define "reprise.nodeFlags" -}}
{{- $given := prepend (ternary (list .Values.outside) (list) .Values.outside.enabled) .Values.inside }}
{{- $custom := false }}
{{- $securities := list }}
{{- $clientAuths := list }}
{{- range $given }}
{{- $custom = or $custom .security .clientAuth .tlsSecretName }}
{{- $listener := include "reprise.listener" (list $ .) | fromYaml }}
{{- $securities = append $securities $listener.security }}
{{- $clientAuths = append $clientAuths $listener.clientAuth }}
{{- end }}
{{- if (.Values.storage.journal).size }}
journal: /journal/node
{{- end }}
{{- if $custom }}
listener-security: {{ join "," $securities }}
listener-client-auth: {{ join "," $clientAuths }}
{{- if .Values.schemaRegistry.enabled }}
schema-registry-listener: 1
{{- end }}
{{- end }}
{{- if and .Values.outside.enabled .Values.outside.tlsSecretName }}
listener-cert: default,/etc/reprise/outside/tls.crt
listener-key: default,/etc/reprise/outside/tls.key
{{- end }}
{{- with .Values.auth.oauth }}
{{- if .issuer }}
oauth-issuer: {{ quote .issuer }}
{{- with .audience }}
oauth-audience: {{ quote . }}
{{- end }}
oauth-principal-claim: {{ quote .principalClaim }}
{{- with .groupsClaim }}
oauth-groups-claim: {{ quote . }}
{{- end }}
{{- if .kubernetes }}
oauth-jwks-url: https://kubernetes.default.svc/openid/v1/jwks
oauth-jwks-ca: /etc/reprise/kubernetes/ca.crt
oauth-jwks-token-file: /etc/reprise/kubernetes/token
{{- else }}
oauth-jwks-url: {{ quote .jwksUrl }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- define "reprise.nodeVolumes" -}}
{{- include "reprise.secretVolumes" . }}
{{- if include "reprise.hasPodFiles" . }}
- name: pods
  configMap: {name: {{ include "reprise.name" . }}-pods}
{{- end }}
{{- if and .Values.outside.enabled .Values.outside.tlsSecretName }}
- name: outside
  secret: {secretName: {{ quote .Values.outside.tlsSecretName }}}
{{- end }}
{{- if .Values.auth.oauth.kubernetes }}
- name: kubernetes
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap:
          name: kube-root-ca.crt
          items: [{key: ca.crt, path: ca.crt}]
{{- end }}
{{- with .Values.monitoring.tokenSecretName }}
- name: monitor
  secret:
    secretName: {{ quote . }}
    items: [{key: token, path: token}]
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "reprise.nodeMounts" -}}
- {name: data, mountPath: /data}
{{- if (.Values.storage.journal).size }}
- {name: journal, mountPath: /journal}
{{- end }}
{{- include "reprise.secretMounts" . }}
{{- if include "reprise.hasPodFiles" . }}
- {name: pods, mountPath: /etc/reprise/pods, readOnly: true}
{{- end }}
{{- if and .Values.outside.enabled .Values.outside.tlsSecretName }}
- {name: outside, mountPath: /etc/reprise/outside, readOnly: true}
{{- end }}
{{- if .Values.auth.oauth.kubernetes }}
- {name: kubernetes, mountPath: /etc/reprise/kubernetes, readOnly: true}
{{- end }}
{{- if .Values.monitoring.tokenSecretName }}
- {name: monitor, mountPath: /etc/reprise/monitor, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The settings file of each pod. The image has no shell that could work these out from the pod's name. */}}
{{- define "reprise.podFiles" -}}
{{- range $i := until (int .Values.replicas) }}
{{- $pod := include "reprise.pod" (list $ $i) }}
{{ $pod }}.yaml: |
  {{- if $.Values.outside.enabled }}
  advertise:
    - {{ printf "%s.%s" $pod (include "reprise.bootstrap" $) | quote }}
    - {{ include "reprise.outsideAddress" (list $ $i) | quote }}
  {{- end }}
  {{- with $.Values.racks.list }}
  rack: {{ index . $i | quote }}
  {{- end }}
{{- end }}
{{- end }}
