# Values for a Traefik ingress. They refer to the ServersTransport `symbolon` in the namespace `auth`, which
# docs/install/kubernetes.md describes.
ingress:
  enabled: true
  className: traefik
  annotations:
    traefik.ingress.kubernetes.io/router.entrypoints: websecure
  tlsSecretName: id-tls
service:
  annotations:
    traefik.ingress.kubernetes.io/service.serversscheme: https
    traefik.ingress.kubernetes.io/service.serverstransport: auth-symbolon@kubernetescrd
