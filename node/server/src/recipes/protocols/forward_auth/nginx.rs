//! The configuration for nginx, with its `auth_request` module.

use symbolon_core::state::ProxyOrigin;

use super::deployment::{AMBIGUOUS, Deployment, SITE_COOKIE, SYSTEM_CA_FILE, file, fill, lines, scheme, socket, url};
use crate::recipes::FilledSetting;
use crate::recipes::quote::Syntax;

/// It uses `set` instead of `map`, because a map's variable would need another name in each app.
const SERVER: &str = include_str!("../../../../recipes/proxies/nginx.conf");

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

const TO_NODES: &str = r#"proxy_set_header Connection "";
proxy_set_header X-Forwarded-Proto $scheme;
proxy_set_header X-Forwarded-Host $http_host;
proxy_set_header X-Forwarded-For $remote_addr;
proxy_connect_timeout 1s;
proxy_read_timeout 5s;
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
    let node_tls = if app.nodes_use_tls() { tls(&app.issuer, app.ca_file())? } else { String::new() };
    let upstream_tls = if app.upstream.is_tls { tls(&app.upstream, SYSTEM_CA_FILE)? } else { String::new() };
    let public = app.public_pattern().map(|paths| fill(PUBLIC, &[("paths", &paths), ("ambiguous", AMBIGUOUS)]));
    let servers = lines(app.nodes.iter().map(|node| format!("server {} fail_timeout=5s;", socket(node))));
    let backups = lines(app.nodes.iter().map(|node| format!("server {} backup max_fails=0;", socket(node))));
    let mut text = fill(NODES, &[("name", &app.name), ("servers", &servers), ("backups", &backups)]);
    for sites in app.listeners() {
        let (port, label) = (sites[0].port, &app.label);
        let (listen, certificate) = match sites[0].is_tls {
            true => (
                format!("{port} ssl"),
                format!("ssl_certificate /etc/ssl/apps/{label}.pem;\nssl_certificate_key /etc/ssl/apps/{label}.key;"),
            ),
            false => (port.to_string(), String::new()),
        };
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
                ("nodes", &format!("{}://{}", scheme(&app.nodes[0]), app.name)),
                ("endpoint", &app.endpoint),
                ("to_nodes", &fill(TO_NODES, &[("tls", &node_tls)])),
            ],
        );
    }
    Ok(vec![file(format!("/etc/nginx/conf.d/{}.conf", app.label), Syntax::Conf, text)])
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
