# Required. The public URL that routes to all pods. Tokens and passkeys are bound to it, so users must sign in again
# if it changes.
issuer: ""

# There is no leader. With three replicas, the service continues while one pod is down.
replicas: 3

image:
  repository: symbolon
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Each pod stores a full copy of the data on its own volume.
storage:
  size: 1Gi
  # Defaults to the cluster's default storage class.
  class: ""

service:
  type: ClusterIP
  port: 443

# The pods serve TLS. By default, each pod generates a certificate that browsers do not trust, which is sufficient
# behind an ingress.
# To use your own certificate, name a kubernetes.io/tls Secret, such as one from cert-manager. Renewed certificates
# are loaded automatically.
tls:
  secretName: ""

# An existing Secret with the key `link.secret`. If empty, the chart generates one and keeps it across upgrades.
link:
  secretName: ""

ingress:
  enabled: false
  className: ""
  # The ingress must connect to the pods over HTTPS. This annotation configures that for ingress-nginx.
  annotations:
    nginx.ingress.kubernetes.io/backend-protocol: HTTPS
  # The Secret with the certificate that the ingress presents to browsers.
  tlsSecretName: ""

# Additional options as environment variables, such as SYMBOLON_LOG__FORMAT: json.
env: {}
# Environment variables from Secrets, in the pod spec's format: [{ secretRef: { name: symbolon-mail } }].
envFrom: []

# How long a stopping pod reports "not ready" before it stops accepting connections.
drainSeconds: 10

resources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 1Gi

nodeSelector: {}
tolerations: []
affinity: {}
podAnnotations: {}

# Creates a ServiceMonitor for the Prometheus Operator.
serviceMonitor:
  enabled: false
