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

{{- define "cairn.image" -}}
{{ .Values.image.repository }}:{{ default .Chart.AppVersion .Values.image.tag }}
{{- end -}}

{{- define "cairn.scheme" -}}
{{ if .Values.tls.existingSecret }}https{{ else }}http{{ end }}
{{- end -}}

{{/* The domain in which every pod has its name, whether it is ready or not. */}}
{{- define "cairn.domain" -}}
{{ include "cairn.fullname" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end -}}

{{/* Masters that a new node asks, and that a client begins with. All of them must exist for a cluster to begin. From three replicas on the list is the same, so that a change of their number restarts no pod. */}}
{{- define "cairn.members" -}}
{{- $members := list -}}
{{- range until (int (min 3 .Values.replicas)) -}}
{{- $members = append $members (printf "%s://%s-%d.%s:7070" (include "cairn.scheme" $) (include "cairn.fullname" $) . (include "cairn.domain" $)) -}}
{{- end -}}
{{- join "," $members -}}
{{- end -}}

{{/* The administrator's key, and whom to trust. */}}
{{- define "cairn.key" -}}
- name: CAIRN_ACCESS_KEY
  valueFrom:
    secretKeyRef: { name: {{ include "cairn.secret" . }}, key: access-key }
- name: CAIRN_SECRET_KEY
  valueFrom:
    secretKeyRef: { name: {{ include "cairn.secret" . }}, key: secret-key }
{{- if .Values.tls.existingSecret }}
- name: CAIRN_CA_FILE
  value: /tls/ca.crt
{{- end }}
{{- end -}}

{{- define "cairn.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: { drop: [ALL] }
{{- end -}}
