{{- range .Values.recoverFrom }}
{{- $pod := include "reprise.pod" (list $ (int .)) }}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $pod }}-recover
  labels: {{- include "reprise.commonLabels" $ | nindent 4 }}
spec:
  {{- include "reprise.podSpec" $ | nindent 2 }}
  containers:
    - name: recover
      image: {{ include "reprise.image" $ }}
      imagePullPolicy: {{ $.Values.image.pullPolicy }}
      # "kubectl exec" needs a running container, and the image has no sleep. This command idles with an
      # empty cluster on loopback, whose files are in /tmp.
      args: [dev, --nodes=1]
      resources: {{- toYaml $.Values.resources | nindent 8 }}
      securityContext: {{- toYaml $.Values.securityContext | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        {{- if ($.Values.storage.journal).size }}
        - {name: journal, mountPath: /journal}
        {{- end }}
        - {name: tmp, mountPath: /tmp}
        - {name: surveys, mountPath: /surveys, readOnly: true}
  volumes:
    - name: data
      persistentVolumeClaim: {claimName: data-{{ $pod }}}
    {{- if ($.Values.storage.journal).size }}
    - name: journal
      persistentVolumeClaim: {claimName: journal-{{ $pod }}}
    {{- end }}
    - name: tmp
      emptyDir: {}
    - name: surveys
      secret: {secretName: {{ include "reprise.name" $ }}-surveys, optional: true}
{{- end }}
