<<chain>>:
  chain: {middlewares: [<<first>><<name>>-relay, <<name>>-verify]}
<<prepare>>
<<name>>-relay:
  forwardAuth:
    address: http://127.0.0.1:9180<<path>>?check=<<name>>
    trustForwardHeader: <<trust>>
    # Traefik removes these headers from the request, and copies those that the node returns.
    <<copied>>
# forwardAuth accepts any 2xx, so a second one requires the header that only a node returns.
<<name>>-verify:
  forwardAuth:
    address: http://127.0.0.1:9180/verify/<<name>>
    trustForwardHeader: false
    authRequestHeaders: [Symbolon-Result]
    authResponseHeaders: [Symbolon-Result]
# The service noop@internal always returns 418.
<<name>>-200:
  errors: {status: ["418"], statusRewrites: {"418": 200}, service: noop@internal}
<<name>>-503:
  errors: {status: ["418"], statusRewrites: {"418": 503}, service: noop@internal}
