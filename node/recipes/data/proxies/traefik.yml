# Requires Traefik 3.7 or later. With this file, an older version loads none of the directory's files.
http:
  routers:
    <<routers>>
    <<check_routers>>
  middlewares:
    <<check>>
    # Only forwardAuth can remove headers by pattern, so public paths call a router that always returns 200.
    <<name>>-anonymous:
      forwardAuth:
        address: http://127.0.0.1:9180/pass/<<name>>
        trustForwardHeader: false
        authResponseHeadersRegex: '<<identity>>'
    <<x_scheme>>
    <<name>>-retry:
      retry:
        attempts: <<attempts>>
        # A request on a pooled connection to a dead machine ends with 504.
        status: ["502-504"]
        retryNonIdempotentMethod: true
  services:
    <<name>>-app:
      loadBalancer:
        servers:
          - url: <<upstream>>
<<nodes>>
