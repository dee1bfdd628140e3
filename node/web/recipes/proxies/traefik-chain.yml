<<chain>>:
  chain: {middlewares: [<<name>>-prepare, <<name>>-relay]}
<<name>>-prepare:
  headers:
    customRequestHeaders:
      # Affects only upgrades. One to HTTP/2 would carry further requests past the check.
      Upgrade: websocket
      <<tunnel_headers>>
<<name>>-relay:
  <<forward_auth>>
