# Merge this into Traefik's service. If Traefik has a traefik.yml, it ignores these flags: use the format traefik.
services:
  traefik:
    command:
      # forwardAuth accepts only one address. It calls this entry point, which balances over the nodes.
      - --entryPoints.symbolon.address=127.0.0.1:9180
      - --entryPoints.symbolon.forwardedHeaders.trustedIPs=127.0.0.1/32
      - --providers.file.directory=/etc/traefik/dynamic
    volumes:
      - /etc/traefik/dynamic:/etc/traefik/dynamic:ro
      <<ca_volume>>
