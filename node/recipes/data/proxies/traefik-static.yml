# Requires Traefik 3.7 or later. Merge this into the static configuration once, and restart Traefik.
entryPoints:
  <<entry_points>>
  # forwardAuth accepts only one address. It calls this entry point, which balances over the nodes.
  symbolon:
    address: 127.0.0.1:9180
    forwardedHeaders:
      trustedIPs: [127.0.0.1/32]
# If providers.file already has a directory, keep it, and install the next file there.
# If it has a filename, move that file into the directory and remove the option, or Traefik ignores its routes.
providers:
  file:
    directory: /etc/traefik/dynamic
