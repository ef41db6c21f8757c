{{- $auth := .Values.auth }}
{{- if and (or $auth.users $auth.acls) (not .Values.recoverFrom) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "reprise.name" . }}-users
  labels: {{- include "reprise.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # The commands fail until the cluster is up.
  backoffLimit: 20
  template:
    metadata:
      labels: {{- include "reprise.commonLabels" . | nindent 8 }}
    spec:
      {{- include "reprise.podSpec" . | nindent 6 }}
      restartPolicy: OnFailure
      # The image has no shell, so each command is a container. Init containers run one after the other.
      initContainers:
        {{- range $i, $user := $auth.users }}
        - name: user-{{ $i }}
          args: [user, alter, --create, --new-password-file=/etc/reprise/users/{{ $i }}, --, {{ quote $user.name }}]
          {{- include "reprise.command" $ | nindent 10 }}
        {{- end }}
        {{- range $i, $acl := $auth.acls }}
        - name: acl-{{ $i }}
          args:
            - acl
            - add
            {{- include "reprise.flags" $acl | trim | nindent 12 }}
          {{- include "reprise.command" $ | nindent 10 }}
        {{- end }}
      containers:
        - name: list
          args: [acl, list]
          {{- include "reprise.command" . | nindent 10 }}
      volumes:
        {{- include "reprise.secretVolumes" . | trim | nindent 8 }}
        {{- with $auth.users }}
        - name: users
          projected:
            sources:
              {{- range $i, $user := . }}
              - secret:
                  name: {{ quote $user.secretName }}
                  items: [{key: {{ $user.key | default "password" | quote }}, path: {{ quote $i }}}]
              {{- end }}
        {{- end }}
{{- end }}

{{- define "reprise.command" -}}
image: {{ include "reprise.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
env:
  - {name: REPRISE_BOOTSTRAP, value: {{ include "reprise.bootstrap" . | quote }}}
  {{- include "reprise.clientEnv" . | trim | nindent 2 }}
resources:
  requests: {cpu: 50m, memory: 64Mi}
  limits: {memory: 256Mi}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
volumeMounts:
  {{- include "reprise.secretMounts" . | trim | nindent 2 }}
  {{- if .Values.auth.users }}
  - {name: users, mountPath: /etc/reprise/users, readOnly: true}
  {{- end }}
{{- end }}
