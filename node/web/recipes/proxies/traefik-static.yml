# Merge this into the static configuration once, and restart Traefik.
entryPoints:
  <<entry_points>>
  # forwardAuth accepts only one address. It calls this entry point, which balances over the nodes.
  symbolon:
    address: 127.0.0.1:9180
    forwardedHeaders:
      trustedIPs: [127.0.0.1/32]
<<ping>>
providers:
  file:
    directory: /etc/traefik/dynamic
