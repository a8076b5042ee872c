{{- /*
Before pods are deleted, their nodes hand over what they hold and leave the cluster. A rollback runs the job as it was rendered for the
revision that it goes back to, and Argo CD does not know how many pods there are. So the job asks the cluster which nodes are too many.
*/ -}}
{{- $name := include "cairn.fullname" . }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | default dict }}
{{- $mayShrink := or (not (include "cairn.connected" .)) (gt (int (dig "spec" "replicas" 0 $set)) (int .Values.replicas)) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-drain
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ if $mayShrink }}pre-upgrade,{{ end }}pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 2
  template:
    metadata:
      labels:
        app.kubernetes.io/instance: {{ .Release.Name }}
        app.kubernetes.io/component: drain
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: drain
          image: {{ include "cairn.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [cairn-leave, --keep, {{ int .Values.replicas | quote }}, {{ $name }}, {{ include "cairn.domain" . }}]
          securityContext: {{- include "cairn.containerSecurity" . | nindent 12 }}
          env:
            - name: CAIRN_MASTERS
              value: {{ include "cairn.members" . }}
            - name: CAIRN_EXEC
              value: kubectl -n {{ .Release.Namespace }} exec {{ $name }}-0 --
            {{- /* Argo CD also runs the job before the first sync, when no secret exists yet. */}}
            {{- include "cairn.key" (list . true) | nindent 12 }}
          resources:
            requests: { cpu: 10m, memory: 64Mi }
            limits: { cpu: 500m, memory: 256Mi }
          {{- if .Values.tls.existingSecret }}
          volumeMounts:
            - { name: tls, mountPath: /tls, readOnly: true }
          {{- end }}
      {{- if .Values.tls.existingSecret }}
      volumes:
        - name: tls
          secret: { secretName: {{ .Values.tls.existingSecret }}, defaultMode: 0440, optional: true }
      {{- end }}
