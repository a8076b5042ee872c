{{- define "cairn.fullname" -}}
{{- $name := default .Chart.Name .Values.nameOverride -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride -}}
{{- else if contains $name .Release.Name -}}
{{- .Release.Name | trunc 50 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name $name | trunc 50 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{- define "cairn.selector" -}}
app.kubernetes.io/name: {{ default .Chart.Name .Values.nameOverride }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "cairn.labels" -}}
{{ include "cairn.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end -}}

{{- define "cairn.secret" -}}
{{- default (include "cairn.fullname" .) .Values.auth.existingSecret -}}
{{- end -}}

{{/* Not empty if the chart can look into the cluster. Argo CD and `helm template` cannot: they find not even an empty list. */}}
{{- define "cairn.connected" -}}
{{ if lookup "v1" "ServiceAccount" .Release.Namespace "" }}true{{ end }}
{{- end -}}

{{/* Not empty if pods run cairn-prepare. `helm upgrade --reuse-values` lacks the values that earlier charts did not have. */}}
{{- define "cairn.prepares" -}}
{{ if dig "create" true (.Values.rbac | default dict) }}true{{ end }}
{{- end -}}

{{/* Not empty if the pods make the access key: one that is rendered would be another each time. */}}
{{- define "cairn.podsMakeKey" -}}
{{ if not (or .Values.auth.existingSecret (include "cairn.connected" .)) }}true{{ end }}
{{- end -}}

{{- define "cairn.image" -}}
{{- if regexMatch "^0\\.[12]\\.[0-9]+$" .Values.image.tag -}}
{{- fail (printf "the image %s is too old for this chart: give --set image.tag=%s, or use the chart of that release" .Values.image.tag .Chart.AppVersion) -}}
{{- end -}}
{{ .Values.image.repository }}:{{ default .Chart.AppVersion .Values.image.tag }}
{{- end -}}

{{- define "cairn.scheme" -}}
{{ if .Values.tls.existingSecret }}https{{ else }}http{{ end }}
{{- end -}}

{{/* The domain in which every pod has its name, whether it is ready or not. */}}
{{- define "cairn.domain" -}}
{{ include "cairn.fullname" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end -}}

{{/* The URLs of pods, separated by commas. Takes the context, the first number, and the one after the last. */}}
{{- define "cairn.urls" -}}
{{- $top := index . 0 -}}
{{- $urls := list -}}
{{- range untilStep (index . 1) (index . 2) 1 -}}
{{- $urls = append $urls (printf "%s://%s-%d.%s:7070" (include "cairn.scheme" $top) (include "cairn.fullname" $top) . (include "cairn.domain" $top)) -}}
{{- end -}}
{{- join "," $urls -}}
{{- end -}}

{{/* Masters that a new node asks, and that a client begins with. All of them must exist for a cluster to begin. From three replicas on the list is the same, so that a change of their number restarts no pod. */}}
{{- define "cairn.members" -}}
{{ include "cairn.urls" (list . 0 (int (min 3 .Values.replicas))) }}
{{- end -}}

{{/* The administrator's key, and whom to trust. Takes the context, and whether the container starts without the key. */}}
{{- define "cairn.key" -}}
{{- $top := index . 0 -}}
- name: CAIRN_ACCESS_KEY
  valueFrom:
    secretKeyRef: { name: {{ include "cairn.secret" $top }}, key: access-key, optional: {{ index . 1 }} }
- name: CAIRN_SECRET_KEY
  valueFrom:
    secretKeyRef: { name: {{ include "cairn.secret" $top }}, key: secret-key, optional: {{ index . 1 }} }
{{- if $top.Values.tls.existingSecret }}
- name: CAIRN_CA_FILE
  value: /tls/ca.crt
{{- end }}
{{- end -}}

{{/* What the pods of nodes and of the job have in common. */}}
{{- define "cairn.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- define "cairn.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: { drop: [ALL] }
{{- end -}}
