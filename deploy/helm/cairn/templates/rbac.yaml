{{- /* What cairn-prepare of the image needs. */ -}}
{{- if include "cairn.prepares" . }}
{{- $name := include "cairn.fullname" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
automountServiceAccountToken: false
{{- /* Pods without an account of their own get these. */}}
{{- with (lookup "v1" "ServiceAccount" .Release.Namespace "default").imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
rules:
  - { apiGroups: [""], resources: [serviceaccounts], resourceNames: [{{ $name }}], verbs: [get] }
  - { apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-founded], verbs: [get, create, patch] }
  {{- if include "cairn.podsMakeKey" . }}
  - { apiGroups: [""], resources: [secrets], resourceNames: [{{ $name }}], verbs: [get, create, patch] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }} }
{{- end }}
