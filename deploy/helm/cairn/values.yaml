# Every value is described in values.schema.json as well, which Helm checks.

image:
  repository: cairn
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Nodes, each with all roles. From three on, the loss of any one stops nothing. Fewer than before: the last ones are drained and removed from
# the cluster before their pods are deleted.
replicas: 3

# The access key that a cluster begins with, and that new nodes join with: a secret with `access-key` and `secret-key`. Without a name
# one is made, and kept.
auth:
  existingSecret: ""
# Buckets that a new cluster begins with.
buckets: []

# A secret of type kubernetes.io/tls with `ca.crt`, as cert-manager makes it, for `*.RELEASE-nodes.NAMESPACE.svc` and the names by
# which clients connect. Empty: plain HTTP, which everyone on the cluster's network may read.
tls:
  existingSecret: ""

persistence:
  size: 100Gi
  # Empty: the default class of the cluster.
  storageClass: ""

service:
  type: ClusterIP
  annotations: {}

# An Ingress, if either host is given: `host` for the HTTP API and `cairn login`, `s3Host` for S3.
ingress:
  host: ""
  s3Host: ""
  className: ""
  # A secret of type kubernetes.io/tls for these hosts.
  tlsSecret: ""
  annotations: {}

# Seconds for which a terminating pod still serves, while Kubernetes and load balancers send new requests to the others.
shutdownDelay: 10

# A label of pods that says in which zone they run. Kubernetes 1.35 and later copy it from the node; where it is missing, each node is
# a zone of its own.
zoneLabel: topology.kubernetes.io/zone

# A service account and a role, with which the pods record in a config map that the installation has had its cluster. Without them no
# cluster begins until you type what the first pod's log says, and tools that only render the chart need auth.existingSecret.
rbac:
  create: true

# Needs the Prometheus operator.
serviceMonitor:
  enabled: false
  # A secret with `access-key` and `secret-key` of a key that may only monitor (cairn admin key create prometheus --grant monitoring). Empty: that
  # of the administrator.
  existingSecret: ""
  interval: 30s
  labels: {}

resources:
  requests:
    cpu: 500m
    memory: 1Gi
  limits:
    memory: 4Gi

# More settings, as variables: `cairn server --help` lists them.
env: {}
#  CAIRN_S3_DOMAIN: s3.example.com

podAnnotations: {}
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
nodeSelector: {}
tolerations: []
affinity: {}
