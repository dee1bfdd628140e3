# Runs one Symbolon node. Start it with `docker compose up -d`, then find the setup link in `docker compose logs`.
#
# For a two-node cluster, copy this file to both hosts. Next to it, create a `.env` file with the node's name and the
# URL at which its peer can reach it:
#   SYMBOLON_NAME=a
#   SYMBOLON_ADDRESS=https://a.example.org
# On the second host, also set the invitation that `./symbolon-compose node invite` prints on the first:
#   SYMBOLON_JOIN=…

name: symbolon

services:
  symbolon:
    image: symbolon:${SYMBOLON_VERSION:-latest}
    hostname: ${SYMBOLON_NAME:-symbolon}
    restart: unless-stopped
    # The container uses the same port as the host, so that printed links are correct.
    ports:
      - "${SYMBOLON_PORT:-443}:${SYMBOLON_PORT:-443}"
    sysctls:
      net.ipv4.ip_unprivileged_port_start: 0
    # Options in .env, such as SYMBOLON_LDAP__LISTEN, reach the node. This syntax requires Compose 2.24 or later.
    env_file:
      - path: .env
        required: false
    environment:
      SYMBOLON_HTTP__LISTEN: 0.0.0.0:${SYMBOLON_PORT:-443}
      SYMBOLON_HTTP__ADDRESS: ${SYMBOLON_ADDRESS:-${SYMBOLON_HTTP__ADDRESS:-}}
      # Report "not ready" before stopping, so that proxies can drain the node.
      SYMBOLON_HTTP__DRAIN_S: ${SYMBOLON_HTTP__DRAIN_S:-5}
      # Trusted reverse proxies, comma-separated. See docs/install/reverse-proxies.md.
      SYMBOLON_HTTP__PROXIES: ${SYMBOLON_PROXIES:-${SYMBOLON_HTTP__PROXIES:-}}
      SYMBOLON_JOIN: ${SYMBOLON_JOIN:-}
    volumes:
      - state:/var/lib/symbolon
    healthcheck:
      test: [CMD, /usr/bin/symbolon, status, --healthcheck]
      # Each check starts a process, and no proxy routes by its result.
      interval: 30s
      timeout: 5s
      start_period: 90s
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    stop_grace_period: 30s

volumes:
  state:
