# Apply this file in the app's namespace. It routes /.symbolon/ to the nodes.
apiVersion: v1
kind: Service
metadata:
  name: <<name>>-nodes
spec:
  type: ExternalName
  externalName: "<<host>>"
  ports:
    - port: <<port>>
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: <<name>>-nodes
  annotations:
    nginx.ingress.kubernetes.io/backend-protocol: <<protocol>>
    nginx.ingress.kubernetes.io/enable-global-auth: "false"
    nginx.ingress.kubernetes.io/proxy-connect-timeout: "1"
    nginx.ingress.kubernetes.io/proxy-read-timeout: "2"
    nginx.ingress.kubernetes.io/proxy-next-upstream: error timeout http_503
    nginx.ingress.kubernetes.io/proxy-buffer-size: 32k
    nginx.ingress.kubernetes.io/proxy-busy-buffers-size: 64k
spec:
  ingressClassName: nginx
  # A wildcard does not cover a host that another Ingress names. Repeat the rule for each such host.
  rules:
    <<rules>>
