{{- /* `helm upgrade --reuse-values` of an earlier chart has no such value. */}}
{{- if and .Values.ingress (or .Values.ingress.host .Values.ingress.s3Host) }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "cairn.fullname" . }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
  {{- with .Values.ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - secretName: {{ quote . }}
      hosts: {{ list $.Values.ingress.host $.Values.ingress.s3Host | compact | toJson }}
  {{- end }}
  rules:
    {{- range $port, $host := dict "api" .Values.ingress.host "s3" .Values.ingress.s3Host }}
    {{- if $host }}
    - host: {{ quote $host }}
      http:
        paths:
          {{- /* The HTTP API has /metrics and its probes beside /v1. */}}
          - path: {{ eq $port "api" | ternary "/v1" "/" }}
            pathType: Prefix
            backend:
              service:
                name: {{ include "cairn.fullname" $ }}
                port: { name: {{ $port }} }
    {{- end }}
    {{- end }}
{{- end }}
