# Do not change these routers, and keep your own off the entry point symbolon.
<<name>>-check:
  entryPoints: [symbolon]
  rule: Query(`check`, `<<name>>`)
  priority: 2000000000
  middlewares: [<<name>>-retry]
  service: <<name>>-nodes
<<name>>-proven:
  entryPoints: [symbolon]
  rule: Path(`/pass/<<name>>`) || (Path(`/verify/<<name>>`) && HeaderRegexp(`Symbolon-Result`, `.`))
  ruleSyntax: v3
  priority: 2000000000
  middlewares: [<<name>>-200]
  service: noop@internal
<<name>>-unproven:
  entryPoints: [symbolon]
  rule: Path(`/verify/<<name>>`)
  priority: 1999999999
  middlewares: [<<name>>-503]
  service: noop@internal
