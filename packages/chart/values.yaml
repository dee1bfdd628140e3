# Required. The public URL that routes to all pods. Tokens and passkeys are bound to it, so users must sign in again
# if it changes.
issuer: ""

# There is no leader. With three replicas, the service continues while one pod is down.
replicas: 3

# With Parallel, Kubernetes replaces each pod independently. With OrderedReady, one unready pod blocks the replacement
# of all pods with a higher ordinal. To change this on an existing release, see docs/install/kubernetes.md.
podManagementPolicy: Parallel

# Listen on IPv6 as well as IPv4. Required if IPv6 is the cluster's only or primary address family.
ipv6: false

image:
  repository: symbolon
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Each pod stores a full copy of the data on its own volume. Use block or local storage: the database is not safe on
# NFS or other network file systems.
storage:
  size: 1Gi
  # Defaults to the cluster's default storage class.
  class: ""

service:
  type: ClusterIP
  port: 443
  annotations: {}

# The pods serve TLS. By default, each pod generates a certificate that browsers do not trust, which is sufficient
# behind an ingress.
# To use your own certificate, name a kubernetes.io/tls Secret, such as one from cert-manager. Renewed certificates
# are loaded automatically.
tls:
  secretName: ""
  # A Secret with the cluster CA's `ca.pem` and `ca.key`, with which every pod signs its certificate. Otherwise only
  # the first pod has the key, which is lost with its volume. To create the Secret:
  #   symbolon certificate authority ca
  #   kubectl create secret generic symbolon-cluster-ca --from-file=ca
  caSecretName: ""

# An existing Secret with the key `link.secret`. If empty, the chart generates one and keeps it across upgrades.
# Required with Argo CD and other tools that run `helm template`, which would generate a new secret every time.
link:
  secretName: ""

# Creates an HTTPRoute and a BackendTLSPolicy, which require Gateway API 1.4 or later. If the issuer URL has a path,
# the route strips it. See examples/gateway.yaml.
httpRoute:
  enabled: false
  # The Gateway's HTTPS listener for the issuer's host.
  parentRefs: []
  annotations: {}
  # A ConfigMap whose `ca.crt` verifies the pods' certificates. Leave it empty only if tls.secretName contains a
  # publicly trusted certificate.
  caConfigMap: ""

ingress:
  enabled: false
  className: ""
  # Route only the issuer URL's path instead of the whole host. In either case, the controller must strip that path.
  issuerPathOnly: false
  # The ingress must connect to the pods over HTTPS, and allow 32 KiB of headers. These annotations configure that for
  # the retired ingress-nginx, and other controllers ignore them. For Traefik, see examples/traefik.yaml.
  annotations:
    nginx.ingress.kubernetes.io/backend-protocol: HTTPS
    nginx.ingress.kubernetes.io/proxy-buffer-size: 32k
    nginx.ingress.kubernetes.io/proxy-busy-buffers-size: 64k
  # The Secret with the certificate that the ingress presents to browsers.
  tlsSecretName: ""

# Options as environment variables, such as SYMBOLON_LOG__FORMAT: json. They override the variables that the chart
# sets. A value can be a string, number, boolean or list, or a map with `valueFrom`.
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

# Set a key to null to remove it. For OpenShift, see examples/openshift.yaml.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

nodeSelector: {}
tolerations: []
affinity: {}
podAnnotations: {}

# Creates a ServiceMonitor for the Prometheus Operator.
serviceMonitor:
  enabled: false
