{{- $name := include "cairn.fullname" . }}
{{- $own := printf "kubectl -n %s create secret generic %s-key --from-literal=access-key=ACCESS --from-literal=secret-key=SECRET, and set auth.existingSecret=%s-key" .Release.Namespace $name $name }}
{{- if include "cairn.podsMakeKey" . }}
{{- if not (include "cairn.prepares" .) }}
{{- fail (printf "each rendering would have another access key, and with rbac.create=false the pods cannot make one. Type: %s" $own) }}
{{- end }}
{{- else if not .Values.auth.existingSecret }}
{{- $known := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- if and (not $known) (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- fail (printf "there is no secret %s, and the cluster would not know a new key. With that of an administrator (kubectl -n %s exec %s-0 -- cat /data/admin.key) type: %s" $name .Release.Namespace $name $own) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
  annotations:
    # The data stays when the release is uninstalled, and needs its key.
    helm.sh/resource-policy: keep
data:
  access-key: {{ index $known "access-key" | default (randAlphaNum 20 | b64enc) }}
  secret-key: {{ index $known "secret-key" | default (randAlphaNum 40 | b64enc) }}
{{- end }}
