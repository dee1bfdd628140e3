"""An operator's routes for each proxy, with the configuration for all apps added as its comments describe.

The first route is also the catch-all, except in Traefik, whose middlewares cannot see their router's rule."""

import json
from dataclasses import dataclass

from own_routes import Files, address, documents, envoy_certificate, envoy_cluster, extension

# All that protects a route. HOST stands for its host names.
ROUTE_LINES = {
    "traefik": ["symbolon@file"],
    "caddy": ["import symbolon HOST"],
    "nginx": ["include /etc/nginx/snippets/symbolon-server.conf;", "include /etc/nginx/snippets/symbolon-location.conf;"],
    "haproxy": ["http-request lua.symbolon-protect HOST", "http-request deny deny_status 503 unless { var(txn.symbolon_allowed) -m bool }"],
    "envoy": ['metadata: {filter_metadata: {symbolon: {hosts: "HOST"}}}'],
}


@dataclass
class Route:
    host: str
    upstream_port: int
    is_protected: bool = True
    # Another name of the route, which precedes `host`.
    first_name: str = ""

    def lines(self, proxy: str) -> list[str]:
        names = (" " if proxy == "caddy" else ",").join(filter(None, [self.first_name, self.host]))
        return [line.replace("HOST", names) for line in ROUTE_LINES[proxy] if self.is_protected]


@dataclass
class Listener:
    """It uses TLS, unless it has `tunnels`: the addresses whose forwarded headers the proxy trusts."""

    port: int
    tunnels: list[str]
    routes: list[Route]


def traefik(listener: Listener, files: Files) -> Files:
    (place, text), *rest = files
    entry_point = {"address": f"127.0.0.1:{listener.port}", "forwardedHeaders": {"trustedIPs": listener.tunnels}}
    static = text.replace("entryPoints:\n", f"entryPoints:\n  sites: {json.dumps(entry_point)}\n")

    routers, services = {}, {}
    for number, route in enumerate(listener.routes):
        name = f"app{number}"
        router: dict[str, object] = {"entryPoints": ["sites"], "rule": f"Host(`{route.host}`)", "service": name}
        if route.is_protected:
            router["middlewares"] = route.lines("traefik")
        routers[name] = router if listener.tunnels else router | {"tls": {}}
        services[name] = {"loadBalancer": {"servers": [{"url": f"http://127.0.0.1:{route.upstream_port}"}]}}
    return [(place, static), *rest, ("/etc/traefik/dynamic/own.yml", json.dumps({"http": {"routers": routers, "services": services}}))]


def caddy(listener: Listener, files: Files) -> Files:
    text = f"import {files[0][0]}\n"
    for number, route in enumerate(listener.routes):
        text += f"""{"http" if listener.tunnels else "https"}://{route.host if number else ""}:{listener.port} {{
            {"" if listener.tunnels else "tls /etc/ssl/apps/wiki.pem /etc/ssl/apps/wiki.key"}
            {"".join(route.lines("caddy"))}
            reverse_proxy 127.0.0.1:{route.upstream_port}
        }}
        """
    options = f"servers {{\ntrusted_proxies static {' '.join(listener.tunnels)}\n}}\n" if listener.tunnels else "fallback_sni localhost\n"
    return [*files, ("/etc/caddy/apps/own.caddy", text), ("/etc/caddy/own.options", options)]


def nginx(listener: Listener, files: Files) -> Files:
    text = "ssl_certificate /etc/ssl/apps/wiki.pem; ssl_certificate_key /etc/ssl/apps/wiki.key; underscores_in_headers on;\n"
    for route in listener.routes:
        in_server, in_location = route.lines("nginx") or ["", ""]
        text += f"""server {{
            listen {listener.port} {"" if listener.tunnels else "ssl"};
            server_name {route.first_name} {route.host};
            {f"set $symbolon_aliases {route.host};" if route.first_name else ""}
            {in_server}
            location / {{
                {in_location}
                proxy_pass http://127.0.0.1:{route.upstream_port};
                proxy_http_version 1.1;
                proxy_set_header Upgrade $http_upgrade;
                proxy_set_header Connection upgrade;
            }}
        }}
        """
    return [*files, ("/etc/nginx/conf.d/own.conf", text)]


def haproxy(listener: Listener, files: Files) -> Files:
    """The printed sections inherit `option forwardfor`, which must not change the address that a check reports."""
    defaults = ["defaults", "mode http", "option forwardfor", "timeout connect 5s", "timeout client 1m", "timeout server 1m"]
    frontend = [f"frontend port_{listener.port}", f"bind :{listener.port}{'' if listener.tunnels else ' ssl crt /etc/haproxy/certs/'}"]
    frontend += [f"use_backend {route.host} if {{ req.hdr(host),field(1,:) {route.host} }}" for route in listener.routes]
    frontend.append(f"default_backend {listener.routes[0].host}")
    backends = [[f"backend {route.host}", *route.lines("haproxy"), f"server app 127.0.0.1:{route.upstream_port}"] for route in listener.routes]

    first, *rest = (("/etc/haproxy/haproxy.cfg", "\n    ".join(section) + "\n") for section in [defaults, frontend, *backends])
    return [first, *files, *rest]


def envoy(listener: Listener, files: Files) -> Files:
    """Leaves use_remote_address off, so that Envoy keeps the client's own forwarded headers."""
    (place, text), *rest = files
    (printed,) = documents(text)
    hosts = []
    for number, route in enumerate(listener.routes):
        routes = documents("\n".join(["match: {prefix: /}", f"route: {{cluster: {route.host}}}", *route.lines("envoy")]))
        hosts.append({"name": route.host, "domains": [f"{route.host}:*" if number else "*"], "routes": routes})

    manager = extension(
        "filters.network.http_connection_manager.v3.HttpConnectionManager",
        stat_prefix="sites",
        upgrade_configs=[{"upgrade_type": "websocket"}],
        route_config={"virtual_hosts": hosts},
        http_filters=[*printed["http_filters"], extension("filters.http.router.v3.Router")],
    )
    chain = {"filters": [manager], "transport_socket": None if listener.tunnels else envoy_certificate("wiki")}
    clusters = printed["clusters"] + [envoy_cluster(route.host, route.upstream_port) for route in listener.routes]
    resources = {"listeners": [address(listener.port) | {"filter_chains": [chain]}], "clusters": clusters}
    return [(place, f"static_resources: {json.dumps(resources)}\n"), *rest]


PROXIES = {proxy.__name__: proxy for proxy in (traefik, caddy, nginx, haproxy, envoy)}
