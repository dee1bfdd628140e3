# Requires Traefik 3.7 or later. Symbolon's own compose.traefik.yml already has these flags and the directory.
# In another Compose file, add them to Traefik's service. A command in an override file would replace its other flags.
# If Traefik has a traefik.yml, it ignores these flags: use the format traefik.
services:
  traefik:
    command:
      # forwardAuth accepts only one address. It calls this entry point, which balances over the nodes.
      - --entryPoints.symbolon.address=127.0.0.1:9180
      - --entryPoints.symbolon.forwardedHeaders.trustedIPs=127.0.0.1/32
      # Keep an existing directory instead, and install the next file there. Move the file of an existing
      # --providers.file.filename into the directory and remove that flag, or Traefik ignores its routes.
      - --providers.file.directory=/etc/traefik/dynamic
    volumes:
      - /etc/traefik/dynamic:/etc/traefik/dynamic:ro
      <<ca_volume>>
