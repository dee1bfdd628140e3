//! The configuration for nginx, with its `auth_request` module.

use symbolon_core::state::ProxyOrigin;

use super::deployment::{
    AMBIGUOUS, Deployment, SITE_COOKIE, SYSTEM_CA_FILE, file, fill, host_pattern, lines, scheme, socket, url,
};
use crate::recipes::FilledSetting;
use crate::recipes::quote::Syntax;

/// It uses `set` instead of `map`, because a map's variable would need another name in each app.
const SERVER: &str = include_str!("../../../../recipes/proxies/nginx.conf");
const ENDPOINTS: &str = include_str!("../../../../recipes/proxies/nginx-server.conf");
const PROTECT: &str = include_str!("../../../../recipes/proxies/nginx-location.conf");

const SERVER_SNIPPET: &str = r#"# Include this file in each server block of the app, before any rewrite, if or return.

# An upgrade to HTTP/2 would carry further requests past the check.
if ($http_upgrade ~* h2) { return 403 "Upgrades to HTTP/2 are not allowed.\n"; }

<<endpoints>>

# The server's own rewrites would send the check to the app, whose response would admit the request.
if ($uri ~ "^/[.]symbolon(?:-check$|/)") { break; }"#;

const LOCATION_SNIPPET: &str = r#"# Include this file first in each location of the app. A location without it is not protected.
# The location then inherits no proxy_set_header or error_page directives, so repeat those that it needs.

# Refuses a check that was routed here instead of to the nodes. Only a subrequest has the length 0.
set $symbolon_length_and_result $request_length$symbolon_result;
if ($symbolon_length_and_result = 0) { return 403; }

<<protect>>
proxy_set_header Cookie $symbolon_cookie;
proxy_set_header Authorization $symbolon_authorization;"#;

const SKIP_PUBLIC: &str = "if ($symbolon_public) { return 204; }";

const NODES: &str = "\
upstream <<name>> {
    <<servers>>
    # A node that returns 503 is skipped for a while. These entries keep nginx from skipping all nodes.
    <<backups>>
    keepalive 16;
}";

/// Matches the URI as it was sent, because locations match the decoded and cleaned path.
const PUBLIC: &str = r#"if ($request_uri ~ "^<<paths>>(?:[?]|$)") { set $symbolon_public 1; }
if ($request_uri ~* "^[^?]*(?:<<ambiguous>>)") { set $symbolon_public ""; }"#;

/// Also overrides settings that the locations would inherit from the operator's configuration.
const TO_NODES: &str = r#"proxy_http_version 1.1;
proxy_intercept_errors off;
proxy_cache off;
proxy_pass_header Set-Cookie;
proxy_buffer_size 32k;
proxy_buffers 8 32k;
proxy_busy_buffers_size 64k;
proxy_temp_file_write_size 64k;
proxy_set_header Connection "";
proxy_set_header X-Forwarded-Proto $scheme;
proxy_set_header X-Forwarded-Host $http_host;
proxy_set_header X-Forwarded-For $remote_addr;
proxy_connect_timeout 1s;
proxy_read_timeout 5s;
proxy_next_upstream_tries 0;
proxy_next_upstream_timeout 0;
proxy_next_upstream error timeout http_503 non_idempotent;
<<tls>>"#;

const TLS: &str = "\
proxy_ssl_protocols TLSv1.2 TLSv1.3;
proxy_ssl_verify on;
proxy_ssl_verify_depth 4;
proxy_ssl_trusted_certificate <<ca>>;
proxy_ssl_server_name on;
proxy_ssl_name <<host>>;";

pub(super) fn files(app: &Deployment) -> Result<Vec<FilledSetting>, String> {
    let upstream_tls = if app.upstream.is_tls { tls(&app.upstream, SYSTEM_CA_FILE)? } else { String::new() };
    let public = app.public_pattern().map(|paths| fill(PUBLIC, &[("paths", &paths), ("ambiguous", &AMBIGUOUS)]));
    let mut text = nodes(app);
    for sites in app.listeners() {
        let (port, label) = (sites[0].port, &app.label);
        let (listen, certificate) = match sites[0].is_tls {
            true => (
                format!("{port} ssl"),
                format!("ssl_certificate /etc/ssl/apps/{label}.pem;\nssl_certificate_key /etc/ssl/apps/{label}.key;"),
            ),
            false => (port.to_string(), String::new()),
        };
        let hosts = Vec::from_iter(sites.iter().map(|site| host_pattern(site))).join("|");
        text.push('\n');
        text += &fill(
            SERVER,
            &[
                ("listen", &listen),
                ("hosts", &sites.iter().map(|site| site.host.as_str()).collect::<Vec<_>>().join(" ")),
                ("certificate", &certificate),
                ("public", public.as_deref().unwrap_or_default()),
                ("cookie", SITE_COOKIE),
                ("upstream", &url(&app.upstream)),
                ("upstream_tls", &upstream_tls),
                ("protect", &protect(app)),
                ("endpoints", &endpoints(app, &hosts, "status", SKIP_PUBLIC)?),
            ],
        );
    }
    Ok(vec![file(format!("/etc/nginx/conf.d/{}.conf", app.label), Syntax::Conf, text)])
}

pub(super) fn middleware(app: &Deployment) -> Result<Vec<FilledSetting>, String> {
    let server = fill(SERVER_SNIPPET, &[("endpoints", &endpoints(app, "[^ ]+", "status-all", "")?)]);
    let location = fill(LOCATION_SNIPPET, &[("protect", &protect(app))]);
    Ok(vec![
        file(format!("/etc/nginx/conf.d/{}.conf", app.name), Syntax::Conf, nodes(app)),
        file(format!("/etc/nginx/snippets/{}-server.conf", app.name), Syntax::Conf, server),
        file(format!("/etc/nginx/snippets/{}-location.conf", app.name), Syntax::Conf, location),
    ])
}

fn nodes(app: &Deployment) -> String {
    let servers = lines(app.nodes.iter().map(|node| format!("server {} fail_timeout=5s;", socket(node))));
    let backups = lines(app.nodes.iter().map(|node| format!("server {} backup max_fails=0;", socket(node))));
    fill(NODES, &[("name", &app.name), ("servers", &servers), ("backups", &backups)])
}

fn protect(app: &Deployment) -> String {
    fill(PROTECT, &[("x_scheme", app.x_scheme("proxy_set_header X-Scheme $scheme;"))])
}

/// The locations that call the nodes, for a server whose hosts match a pattern.
fn endpoints(app: &Deployment, hosts: &str, check: &str, skip: &str) -> Result<String, String> {
    let node_tls = if app.nodes_use_tls() { tls(&app.issuer, app.ca_file())? } else { String::new() };
    Ok(fill(
        ENDPOINTS,
        &[
            ("hosts", hosts),
            ("skip", skip),
            ("nodes", &format!("{}://{}", scheme(&app.nodes[0]), app.name)),
            ("endpoint", &app.endpoint),
            ("check", check),
            ("to_nodes", &fill(TO_NODES, &[("tls", &node_tls)])),
        ],
    ))
}

/// The directives that verify a server. nginx compares only the DNS names in a certificate.
fn tls(server: &ProxyOrigin, ca_file: &str) -> Result<String, String> {
    let host = match server.ip() {
        None => server.host.as_str(),
        Some(address) if address.is_loopback() => "localhost",
        Some(address) => {
            return Err(format!(
                "nginx cannot verify a certificate for the IP address {address}; use a DNS name in the issuer URL \
                 and in upstream_url, or another proxy"
            ));
        }
    };
    Ok(fill(TLS, &[("ca", ca_file), ("host", host)]))
}
