# Requires Traefik 3.7 or later. With this file, an older version loads none of the directory's files.
<<usage>>
http:
  routers:
    <<routers>>
    <<check_routers>>
  middlewares:
    <<check>>
    <<x_scheme>>
    <<name>>-retry:
      retry:
        attempts: <<attempts>>
        # A request on a pooled connection to a dead machine ends with 504.
        status: ["502-504"]
        retryNonIdempotentMethod: true
  services:
<<nodes>>
