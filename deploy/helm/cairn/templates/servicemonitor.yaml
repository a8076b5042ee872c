{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "cairn.fullname" . }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "cairn.selector" . | nindent 6 }}
      cairn/service: nodes
  endpoints:
    - port: node
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      scheme: {{ include "cairn.scheme" . }}
      # The alerts and the dashboard tell clusters apart by it.
      relabelings:
        - { action: replace, targetLabel: job, replacement: "cairn/{{ .Release.Namespace }}/{{ include "cairn.fullname" . }}" }
      basicAuth:
        {{- $secret := .Values.serviceMonitor.existingSecret | default (include "cairn.secret" .) }}
        username: { name: {{ $secret }}, key: access-key }
        password: { name: {{ $secret }}, key: secret-key }
      {{- if .Values.tls.existingSecret }}
      tlsConfig:
        ca:
          secret: { name: {{ .Values.tls.existingSecret }}, key: ca.crt }
        serverName: {{ include "cairn.fullname" . }}-0.{{ include "cairn.domain" . }}
      {{- end }}
{{- end }}
