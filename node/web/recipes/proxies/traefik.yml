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
    <<name>>-ping:
      entryPoints: [symbolon]
      rule: Path(`/ping/<<name>>`)
      priority: 2000000000
      service: ping@internal
  middlewares:
    <<check>>
    # Only forwardAuth can remove headers by pattern, so public paths call Traefik's own ping service.
    <<name>>-anonymous:
      forwardAuth:
        address: http://127.0.0.1:9180/ping/<<name>>
        trustForwardHeader: false
        authResponseHeadersRegex: '<<identity>>'
    <<x_scheme>>
    <<name>>-retry:
      retry:
        attempts: <<attempts>>
  services:
    <<name>>-app:
      loadBalancer:
        servers:
          - url: <<upstream>>
<<nodes>>
