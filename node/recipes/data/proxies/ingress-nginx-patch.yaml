# Add these annotations to each Ingress of the app. An Ingress without them is not protected.
#     kubectl patch ingress NAME --patch-file <<name>>-patch.yaml
<<tunnel>>
metadata:
  annotations:
    nginx.ingress.kubernetes.io/auth-url: "<<nodes>><<check>>/$host?cookies=app"
    nginx.ingress.kubernetes.io/auth-signin: "<<scheme>>://$http_host/.symbolon/sign-in?rd=$escaped_request_uri"
    nginx.ingress.kubernetes.io/auth-response-headers: Remote-User,Remote-Name,Remote-Email,Remote-Groups,Authorization,Cookie
    nginx.ingress.kubernetes.io/satisfy: all
    nginx.ingress.kubernetes.io/proxy-buffer-size: 32k
    nginx.ingress.kubernetes.io/proxy-busy-buffers-size: 64k
