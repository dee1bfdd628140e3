//! Generates the forward auth configuration for nginx, with its `auth_request` module.

use symbolon_core::state::ProxyOrigin;

use super::deployment::{
    AMBIGUOUS_PATH_PATTERN, ProxyDeployment, SITE_COOKIE_PATTERN, SYSTEM_CA_FILE, fill_template, host_and_port,
    host_pattern, join_lines, scheme, url,
};
use crate::recipes::FilledSetting;
use crate::recipes::protocols::file_setting;
use crate::recipes::quote::Syntax;

/// It uses `set` instead of `map`, because a map's variable would need another name in each app.
const SERVER_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/nginx.conf");
const ENDPOINTS_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/nginx-server.conf");
const LOCATION_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/nginx-location.conf");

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

const SKIP_PUBLIC_PATHS: &str = "if ($symbolon_public) { return 204; }";

/// The map is the same for all apps, and nginx accepts it more than once.
const REFERRER_MAP: &str = "map $upstream_http_referrer_policy $symbolon_referrer { no-referrer same-origin; }\n";
/// Browsers apply the last policy, and nginx omits an empty header.
const REFERRER_HEADER: &str = "\
# This location inherits no add_header directives, so repeat those that it needs.
add_header Referrer-Policy $symbolon_referrer always;";

const NODES_TEMPLATE: &str = "\
upstream <<name>> {
    <<servers>>
    # A node that returns 503 is skipped for a while. These entries keep nginx from skipping all nodes.
    <<backups>>
    keepalive 16;
}";

/// Matches the URI as it was sent, because locations match the decoded and cleaned path.
const PUBLIC_PATHS_TEMPLATE: &str = r#"if ($request_uri ~ "^<<paths>>(?:[?]|$)") { set $symbolon_public 1; }
if ($request_uri ~* "^[^?]*(?:<<ambiguous>>)") { set $symbolon_public ""; }"#;

/// Also overrides settings that the locations would inherit from the operator's configuration.
const NODE_PROXY_DIRECTIVES: &str = r#"proxy_http_version 1.1;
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

const TLS_TEMPLATE: &str = "\
proxy_ssl_protocols TLSv1.2 TLSv1.3;
proxy_ssl_verify on;
proxy_ssl_verify_depth 4;
proxy_ssl_trusted_certificate <<ca>>;
proxy_ssl_server_name on;
proxy_ssl_name <<host>>;";

pub(super) fn config_files(app: &ProxyDeployment) -> Result<Vec<FilledSetting>, String> {
    let upstream_tls =
        if app.upstream.is_tls { tls_directives(&app.upstream, SYSTEM_CA_FILE)? } else { String::new() };
    let public = app.public_pattern().map(|paths| {
        fill_template(PUBLIC_PATHS_TEMPLATE, &[("paths", &paths), ("ambiguous", &AMBIGUOUS_PATH_PATTERN)])
    });
    let mut text = render_nodes(app) + &app.referrer_directive(REFERRER_MAP);
    for sites in app.sites_by_listener() {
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
        text += &fill_template(
            SERVER_TEMPLATE,
            &[
                ("listen", &listen),
                ("hosts", &sites.iter().map(|site| site.host.as_str()).collect::<Vec<_>>().join(" ")),
                ("certificate", &certificate),
                ("public", public.as_deref().unwrap_or_default()),
                ("cookie", SITE_COOKIE_PATTERN),
                ("upstream", &url(&app.upstream)),
                ("upstream_tls", &upstream_tls),
                ("referrer", if sites[0].is_tls { "" } else { REFERRER_HEADER }),
                ("protect", &render_protected_location(app)),
                ("endpoints", &render_endpoints(app, &hosts, "status", SKIP_PUBLIC_PATHS)?),
            ],
        );
    }
    Ok(vec![file_setting(format!("/etc/nginx/conf.d/{}.conf", app.label), Syntax::Conf, text)])
}

pub(super) fn middleware_files(app: &ProxyDeployment) -> Result<Vec<FilledSetting>, String> {
    let server = fill_template(SERVER_SNIPPET, &[("endpoints", &render_endpoints(app, "[^ ]+", "status-all", "")?)]);
    let location = fill_template(LOCATION_SNIPPET, &[("protect", &render_protected_location(app))]);
    Ok(vec![
        file_setting(format!("/etc/nginx/conf.d/{}.conf", app.name), Syntax::Conf, render_nodes(app)),
        file_setting(format!("/etc/nginx/snippets/{}-server.conf", app.name), Syntax::Conf, server),
        file_setting(format!("/etc/nginx/snippets/{}-location.conf", app.name), Syntax::Conf, location),
    ])
}

fn render_nodes(app: &ProxyDeployment) -> String {
    let servers = join_lines(app.nodes.iter().map(|node| format!("server {} fail_timeout=5s;", host_and_port(node))));
    let backups =
        join_lines(app.nodes.iter().map(|node| format!("server {} backup max_fails=0;", host_and_port(node))));
    fill_template(NODES_TEMPLATE, &[("name", &app.name), ("servers", &servers), ("backups", &backups)])
}

fn render_protected_location(app: &ProxyDeployment) -> String {
    fill_template(LOCATION_TEMPLATE, &[("x_scheme", app.x_scheme_directive("proxy_set_header X-Scheme $scheme;"))])
}

/// The locations that call the nodes, for a server whose hosts match a pattern.
fn render_endpoints(app: &ProxyDeployment, hosts: &str, check: &str, skip: &str) -> Result<String, String> {
    let node_tls = if app.nodes_use_tls() { tls_directives(&app.issuer, app.ca_file())? } else { String::new() };
    Ok(fill_template(
        ENDPOINTS_TEMPLATE,
        &[
            ("hosts", hosts),
            ("skip", skip),
            ("nodes", &format!("{}://{}", scheme(&app.nodes[0]), app.name)),
            ("endpoint", &app.endpoint),
            ("check", check),
            ("to_nodes", &fill_template(NODE_PROXY_DIRECTIVES, &[("tls", &node_tls)])),
        ],
    ))
}

/// The directives that verify a server. nginx compares only the DNS names in a certificate.
fn tls_directives(server: &ProxyOrigin, ca_file: &str) -> Result<String, String> {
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
    Ok(fill_template(TLS_TEMPLATE, &[("ca", ca_file), ("host", host)]))
}
