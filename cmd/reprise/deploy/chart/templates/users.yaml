{{- $auth := .Values.auth }}
{{- /* The Job also runs for empty lists, because the last user or ACL may just have left them. */}}
{{- if and $auth.enabled (not .Values.recoverFrom) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "reprise.name" . }}-users
  labels: {{- include "reprise.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # The command fails until the cluster is up.
  backoffLimit: 20
  template:
    metadata:
      labels: {{- include "reprise.commonLabels" . | nindent 8 }}
    spec:
      {{- include "reprise.podSpec" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: apply
          image: {{ include "reprise.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - acl
            - apply
            - --owner=helm
            {{- range $i, $user := $auth.users }}
            - {{ printf "--login=%s=/etc/reprise/users/%d" $user.name $i | quote }}
            {{- end }}
            {{- range $auth.acls }}
            {{- include "reprise.flags" (dict "acl" .) | trim | nindent 12 }}
            {{- end }}
          env:
            - {name: REPRISE_BOOTSTRAP, value: {{ include "reprise.bootstrap" . | quote }}}
            {{- include "reprise.clientEnv" . | trim | nindent 12 }}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            {{- include "reprise.secretMounts" . | trim | nindent 12 }}
            {{- if $auth.users }}
            - {name: users, mountPath: /etc/reprise/users, readOnly: true}
            {{- end }}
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
