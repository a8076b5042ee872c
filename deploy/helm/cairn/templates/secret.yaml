{{- if not .Values.auth.existingSecret }}
{{- $name := include "cairn.fullname" . }}
{{- $known := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations:
    # The data stays when the release is uninstalled, and needs its key.
    helm.sh/resource-policy: keep
# A tool that only renders the chart makes up another key each time, which the cluster would not know.
immutable: true
data:
  access-key: {{ index $known "access-key" | default (randAlphaNum 20 | b64enc) }}
  secret-key: {{ index $known "secret-key" | default (randAlphaNum 40 | b64enc) }}
{{- end }}
