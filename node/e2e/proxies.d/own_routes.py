"""An operator's existing routes for each proxy, with the middleware formats added as their comments describe."""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

Files = list[tuple[str, str]]


@dataclass
class Site:
    app: str
    hosts: list[str]
    port: int
    upstream_port: int


def documents(text: str) -> list[Any]:
    import yaml

    return list(yaml.safe_load_all(text))


def usage(text: str) -> str:
    """The line that a file's comment tells the operator to add."""
    return str(re.findall(r"(?m)^#     (.*)", text)[0])


def trusting_tunnels(proxy: str, files: Files, port: int, tunnels: list[str]) -> Files:
    """Adds the option without which Traefik and Caddy discard the client's address."""
    if proxy == "caddy":
        return [*files, ("/etc/caddy/own.options", f"servers {{\ntrusted_proxies static {' '.join(tunnels)}\n}}\n")]
    if proxy == "traefik":
        address = f'    address: ":{port}"\n'
        return [(place, text.replace(address, f"{address}    forwardedHeaders: {json.dumps({'trustedIPs': tunnels})}\n")) for place, text in files]
    return files


def traefik(site: Site, files: Files) -> Files:
    (place, static), *rest = files
    entry_point = f"port-{site.port}"
    static = static.replace("entryPoints:\n", f'entryPoints:\n  {entry_point}:\n    address: ":{site.port}"\n')
    router = {"entryPoints": [entry_point], "service": site.app, "tls": {}, "middlewares": usage(rest[0][1]).split(",")}
    routers = {host: router | {"rule": f"Host(`{host}`)"} for host in site.hosts}
    services = {site.app: {"loadBalancer": {"servers": [{"url": f"http://127.0.0.1:{site.upstream_port}"}]}}}
    return [(place, static), *rest, (f"/etc/traefik/dynamic/own-{site.app}.yml", json.dumps({"http": {"routers": routers, "services": services}}))]


def caddy(site: Site, files: Files) -> Files:
    """Caddy reorders directives, so the site has a handle block, and a rewrite that would hide the callback."""
    text = f"""{", ".join(f"https://{host}:{site.port}" for host in site.hosts)} {{
        rewrite /*/callback /index.html
        handle {{
            reverse_proxy 127.0.0.1:{site.upstream_port}
        }}
        {usage(files[0][1])}
    }}
    """
    return [*files, (f"/etc/caddy/apps/own-{site.app}.caddy", text)]


def nginx_server(site: Site, in_server: str, in_location: str) -> tuple[str, str]:
    text = f"""server {{
        listen {site.port} ssl;
        server_name {" ".join(site.hosts)};
        ssl_certificate /etc/ssl/apps/{site.app}.pem;
        ssl_certificate_key /etc/ssl/apps/{site.app}.key;
        {in_server}
        location / {{
            {in_location}
            client_max_body_size 0;
            proxy_pass http://127.0.0.1:{site.upstream_port};
            proxy_http_version 1.1;
            proxy_set_header Host $http_host;
            proxy_set_header X-Forwarded-Proto $scheme;
            proxy_set_header Upgrade $http_upgrade;
            proxy_set_header Connection upgrade;
        }}
    }}
    """
    return f"/etc/nginx/conf.d/own-{site.app}.conf", text


def nginx(site: Site, files: Files) -> Files:
    """Each of the server's own settings would admit every request or stop nginx, if it applied to the check."""
    in_server = f"""include {files[1][0]};
        rewrite ^/[.] /index.html last;
        satisfy any;
        allow all;
        error_page 502 = @maintenance;
        location @maintenance {{ return 200; }}
        proxy_temp_file_write_size 16k;"""
    return [*files, nginx_server(site, in_server, f"include {files[2][0]};")]


def ingress_nginx(site: Site, files: Files) -> Files:
    """Translates the resources into the directives that ingress-nginx 1.15 generates for them. No controller runs."""
    (service, ingress), (patch,) = (documents(text) for _, text in files)
    own, of_nodes = ({name.split("/")[1]: value for name, value in one["metadata"]["annotations"].items()} for one in (patch, ingress))
    (path,) = ingress["spec"]["rules"][0]["http"]["paths"]
    backend, host = path["backend"]["service"], service["spec"]["externalName"]
    assert backend["name"] == service["metadata"]["name"] and urlsplit(own["auth-url"]).hostname == host
    in_server = f"""
        proxy_buffer_size {own["proxy-buffer-size"]};
        proxy_buffers 4 {own["proxy-buffer-size"]};
        proxy_busy_buffers_size {own["proxy-busy-buffers-size"]};
        proxy_ssl_protocols TLSv1.2 TLSv1.3;
        proxy_http_version 1.1;
        client_max_body_size 0;
        location {path["path"]} {{
            proxy_pass {of_nodes["backend-protocol"].lower()}://127.0.0.1:{backend["port"]["number"]};
            proxy_set_header X-Forwarded-Host $http_host;
            proxy_set_header X-Forwarded-Proto $scheme;
        }}
        location = /check {{
            internal;
            proxy_pass {own["auth-url"].replace(host, "127.0.0.1")};
            proxy_pass_request_body off;
            proxy_set_header X-Forwarded-For $remote_addr;
            proxy_set_header X-Original-Method $request_method;
            proxy_set_header X-Original-URL $scheme://$http_host$request_uri;
            proxy_set_header X-Forwarded-Proto "";
            proxy_set_header Content-Length "";
        }}
        location @sign-in {{
            add_header Set-Cookie $check_cookie;
            return 302 {own["auth-signin"]};
        }}"""
    in_location = """
        auth_request /check;
        auth_request_set $check_cookie $upstream_http_set_cookie;
        set_escape_uri $escaped_request_uri $request_uri;
        error_page 401 = @sign-in;"""
    for header in own["auth-response-headers"].split(","):
        name = header.lower().replace("-", "_")
        in_location += f"auth_request_set $copy_{name} $upstream_http_{name}; proxy_set_header {header} $copy_{name};"
    return [nginx_server(site, in_server, in_location)]


def haproxy(site: Site, files: Files) -> Files:
    action, shared, (place, text), *rest = files
    frontend, _, backend = re.sub(r"(?m)^#.*\n", "", text).rpartition("\n\n")
    own = f"""frontend port_{site.port}
    mode http
    bind :{site.port} ssl crt /etc/haproxy/certs/
    timeout client 1m
    {frontend.strip()}
    use_backend {site.app} if {{ req.hdr(host),field(1,:) {" ".join(site.hosts)} }}

backend {site.app}
    mode http
    timeout connect 5s
    timeout server 1m
{backend}
    server app 127.0.0.1:{site.upstream_port}
"""
    return [action, shared, (place, own), *rest]


def extension(kind: str, **fields: object) -> dict[str, object]:
    """An Envoy extension with its settings."""
    return {"name": kind, "typed_config": {"@type": f"type.googleapis.com/envoy.extensions.{kind}", **fields}}


def address(port: int) -> dict[str, object]:
    return {"address": {"socket_address": {"address": "127.0.0.1", "port_value": port}}}


def envoy_cluster(name: str, *ports: int) -> dict[str, object]:
    endpoints = [{"endpoint": address(port)} for port in ports]
    return {"name": name, "load_assignment": {"cluster_name": name, "endpoints": [{"lb_endpoints": endpoints}]}}


def envoy_certificate(app: str) -> dict[str, object]:
    files = {field: {"filename": f"/etc/ssl/apps/{app}.{kind}"} for field, kind in (("certificate_chain", "pem"), ("private_key", "key"))}
    return extension("transport_sockets.tls.v3.DownstreamTlsContext", common_tls_context={"tls_certificates": [files]})


def envoy(site: Site, files: Files, **options: object) -> Files:
    """`options` are further settings of the connection manager."""
    (place, text), *rest = files
    (printed,) = documents(text)
    routes = [*printed["routes"], {"match": {"prefix": "/"}, "route": {"cluster": site.app}}]
    manager = extension(
        "filters.network.http_connection_manager.v3.HttpConnectionManager",
        stat_prefix=site.app,
        upgrade_configs=[{"upgrade_type": "websocket"}],
        route_config={"virtual_hosts": [{"name": site.app, "domains": [f"{host}:{site.port}" for host in site.hosts], "routes": routes}]},
        http_filters=[*printed["http_filters"], extension("filters.http.router.v3.Router")],
        **options,
    )
    chain = {"filter_chain_match": {"server_names": site.hosts}, "transport_socket": envoy_certificate(site.app), "filters": [manager]}
    listener = address(site.port) | {"listener_filters": [extension("filters.listener.tls_inspector.v3.TlsInspector")], "filter_chains": [chain]}
    resources = {"listeners": [listener], "clusters": [*printed["clusters"], envoy_cluster(site.app, site.upstream_port)]}
    return [(place, f"static_resources: {json.dumps(resources)}\n"), *rest]


def envoy_gateway(site: Site, files: Files) -> Files:
    """Translates the resources into the ext_authz filter that Envoy Gateway 1.9 generates for them. No controller runs."""

    def exactly(names: list[str]) -> dict[str, object]:
        return {"patterns": [{"exact": name, "ignore_case": True} for name in names]}

    resources = {resource["kind"]: resource for resource in documents(files[0][1])}
    policy = resources["SecurityPolicy"]["spec"]["extAuth"]
    retry = policy["http"]["backendSettings"]["retry"]
    check = extension(
        "filters.http.ext_authz.v3.ExtAuthz",
        failure_mode_allow=policy["failOpen"],
        status_on_error={"code": policy["statusOnError"]},
        allowed_headers=exactly(policy["headersToExtAuth"]),
        http_service={
            "server_uri": {"uri": "http://nodes", "cluster": f"{site.app}-nodes", "timeout": policy["timeout"]},
            "path_prefix": policy["http"]["path"],
            "retry_policy": {"retry_on": ",".join(retry["retryOn"]["triggers"]), "num_retries": retry["numRetries"]},
            "authorization_response": {"allowed_upstream_headers": exactly(policy["http"]["headersToBackend"])},
        },
    )

    host = resources["BackendTLSPolicy"]["spec"]["validation"]["hostname"]
    validation = {"trusted_ca": {"filename": "/etc/symbolon/ca.pem"}, "match_typed_subject_alt_names": [{"san_type": "DNS", "matcher": {"exact": host}}]}
    context = {"tls_params": {"tls_maximum_protocol_version": "TLSv1_3"}, "validation_context": validation}
    nodes = envoy_cluster(f"{site.app}-nodes", *(endpoint["ip"]["port"] for endpoint in resources["Backend"]["spec"]["endpoints"]))
    nodes["transport_socket"] = extension("transport_sockets.tls.v3.UpstreamTlsContext", sni=host, common_tls_context=context)

    generated = json.dumps({"routes": [], "http_filters": [check], "clusters": [nodes]})
    return envoy(
        site,
        [("/etc/envoy/envoy.yaml", generated), ("/etc/symbolon/ca.pem", resources["ConfigMap"]["data"]["ca.crt"])],
        use_remote_address=True,
        normalize_path=True,
        common_http_protocol_options={"headers_with_underscores_action": "REJECT_REQUEST"},
    )


FORMATS: dict[str, Callable[[Site, Files], Files]] = {
    "traefik-middleware": traefik,
    "caddy-middleware": caddy,
    "nginx-middleware": nginx,
    "haproxy-middleware": haproxy,
    "envoy-middleware": envoy,
    "ingress-nginx": ingress_nginx,
    "envoy-gateway": envoy_gateway,
}
