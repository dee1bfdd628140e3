<<usage>>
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
    <<check>>
    <<x_scheme>>
    <<name>>-retry:
      retry:
        attempts: <<attempts>>
  services:
<<nodes>>
