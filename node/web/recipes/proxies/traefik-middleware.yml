# Put this first in the middlewares of each router of the app. A router without it is not protected.
#     <<usage>>
# Give only the numbered routers below the same entry points and tls settings as those routers.
http:
  routers:
    <<routers>>
    # Do not change routers on the entry point symbolon: another router's 200 would admit every request.
    <<name>>-check:
      entryPoints: [symbolon]
      rule: Query(`check`, `<<name>>`)
      priority: 2000000000
      middlewares: [<<name>>-retry]
      service: <<name>>-nodes
  middlewares:
    <<name>>-check:
      forwardAuth:
        address: http://127.0.0.1:9180<<endpoint>>/check-all?check=<<name>>&cookies=app
        trustForwardHeader: false
        # Traefik removes these headers from the request, and copies those that the node returns.
        authResponseHeaders: [Remote-User, Remote-Name, Remote-Email, Remote-Groups, Authorization, Cookie]
    <<x_scheme>>
    <<name>>-retry:
      retry:
        attempts: <<attempts>>
  services:
<<nodes>>
