# One Symbolon node in a container: `docker compose up -d`, and then `docker compose logs` shows the link to set it up.
#
# For two machines, take this file to both. Each has a file `.env` beside it, with a name for the node, and the address at which the other reaches it:
#   SYMBOLON_NAME=a
#   SYMBOLON_ADDRESS=https://a.example.org
# The second one also gets what `docker compose exec symbolon /usr/bin/symbolon node invite` printed on the first one:
#   SYMBOLON_JOIN=…

name: symbolon

services:
  symbolon:
    image: symbolon:${SYMBOLON_VERSION:-latest}
    hostname: ${SYMBOLON_NAME:-symbolon}
    restart: unless-stopped
    # The same port inside, so that printed links are right.
    ports:
      - "${SYMBOLON_PORT:-443}:${SYMBOLON_PORT:-443}"
    sysctls:
      net.ipv4.ip_unprivileged_port_start: 0
    environment:
      SYMBOLON_HTTP__LISTEN: 0.0.0.0:${SYMBOLON_PORT:-443}
      SYMBOLON_HTTP__ADDRESS: ${SYMBOLON_ADDRESS:-}
      # Proxies in front, with commas between: docs/install/reverse-proxies.md.
      SYMBOLON_HTTP__PROXIES: ${SYMBOLON_PROXIES:-}
      SYMBOLON_JOIN: ${SYMBOLON_JOIN:-}
    volumes:
      - state:/var/lib/symbolon
    healthcheck:
      test: [CMD, /usr/bin/symbolon, status, --check]
      interval: 30s
      timeout: 5s
      start_period: 10s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 30s

volumes:
  state:
