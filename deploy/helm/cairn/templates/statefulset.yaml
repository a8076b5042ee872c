apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "cairn.fullname" . }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "cairn.fullname" . }}-nodes
  # After all were down, the first master waits for the next ones.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "cairn.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "cairn.selector" . | nindent 8 }}
      annotations: {{- toYaml (merge (dict) (.Values.podAnnotations | default dict) (dict "kubectl.kubernetes.io/default-container" "cairn")) | nindent 8 }}
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
      # After the delay, requests and disks get time to finish.
      terminationGracePeriodSeconds: {{ add .Values.shutdownDelay 90 }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "cairn.selector" $ | nindent 14 }}
        {{- end }}
      {{- if include "cairn.prepares" . }}
      serviceAccountName: {{ include "cairn.fullname" . }}
      initContainers:
        - name: prepare
          image: {{ include "cairn.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [cairn-prepare, {{ include "cairn.fullname" . }}{{ if include "cairn.podsMakeKey" . }}, --make-key{{ end }}]
          securityContext: {{- include "cairn.containerSecurity" . | nindent 12 }}
          env:
            - name: CAIRN_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            # The server does not get it.
            - { name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
      {{- end }}
      containers:
        - name: cairn
          image: {{ include "cairn.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [cairn-member]
          securityContext: {{- include "cairn.containerSecurity" . | nindent 12 }}
          env:
            - name: CAIRN_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: CAIRN_ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['{{ .Values.zoneLabel }}']" }
            - name: CAIRN_ADVERTISE
              value: {{ include "cairn.scheme" . }}://$(CAIRN_NAME).{{ include "cairn.domain" . }}:7070
            - name: CAIRN_MASTERS
              value: {{ include "cairn.members" . }}
            - name: CAIRN_FURTHER_NODES
              value: {{ include "cairn.urls" (list . 3 7) }}
            - name: CAIRN_NEW_CLUSTER
              value: on-request
            - name: CAIRN_EXEC
              value: kubectl -n {{ .Release.Namespace }} exec $(CAIRN_NAME) --
            {{- include "cairn.key" (list . false) | nindent 12 }}
            {{- with .Values.buckets }}
            - name: CAIRN_FIRST_BUCKETS
              value: {{ join "," . | quote }}
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            - name: CAIRN_TLS_CERT
              value: /tls/tls.crt
            - name: CAIRN_TLS_KEY
              value: /tls/tls.key
            {{- end }}
            - name: CAIRN_SHUTDOWN_DELAY
              value: {{ .Values.shutdownDelay | quote }}
            {{- range $name, $value := .Values.env }}
            - name: {{ $name }}
              {{- /* Helm reads every number of a values file as a float, and would write 5e+10. */}}
              {{- if and (kindIs "float64" $value) (eq (floor $value) $value) }}
              value: {{ int64 $value | quote }}
              {{- else }}
              value: {{ $value | quote }}
              {{- end }}
            {{- end }}
          ports:
            - { name: node, containerPort: 7070 }
            - { name: api, containerPort: 7080 }
            - { name: s3, containerPort: 9000 }
          # There is no liveness probe: a broken node exits, and one that waits for other masters must not be killed.
          readinessProbe:
            httpGet: { path: /readyz, port: api, scheme: {{ include "cairn.scheme" . | upper }} }
            periodSeconds: 5
            timeoutSeconds: 2
            failureThreshold: 2
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- if .Values.tls.existingSecret }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
      {{- if or .Values.tls.existingSecret (include "cairn.prepares" .) }}
      volumes:
        {{- if .Values.tls.existingSecret }}
        - name: tls
          secret: { secretName: {{ .Values.tls.existingSecret }}, defaultMode: 0440 }
        {{- end }}
        {{- if include "cairn.prepares" . }}
        - name: account
          projected:
            sources:
              - serviceAccountToken: { path: token, expirationSeconds: 600 }
              - configMap: { name: kube-root-ca.crt, items: [{ key: ca.crt, path: ca.crt }] }
              - downwardAPI: { items: [{ path: namespace, fieldRef: { fieldPath: metadata.namespace } }] }
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.persistence.size }} }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "cairn.fullname" . }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "cairn.selector" . | nindent 6 }}
