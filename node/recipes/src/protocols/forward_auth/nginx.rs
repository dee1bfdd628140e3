//! Generates the forward auth configuration for nginx, with its `auth_request` module.

use symbolon_core::state::ProxyOrigin;

use super::deployment::{
    AMBIGUOUS_PATH_PATTERN, ProxyCluster, ProxyDeployment, SITE_COOKIE_PATTERN, SYSTEM_CA_FILE, fill_template,
    host_and_port, host_pattern, join_lines, scheme, url,
};
use crate::FilledSetting;
use crate::protocols::file_setting;
use crate::quote::Syntax;

/// It uses `set` instead of `map`, because a map's variable would need another name in each app.
const SERVER_TEMPLATE: &str = include_str!("../../../data/proxies/nginx.conf");
const ENDPOINTS_TEMPLATE: &str = include_str!("../../../data/proxies/nginx-server.conf");
const LOCATION_TEMPLATE: &str = include_str!("../../../data/proxies/nginx-location.conf");
const CHECK_SERVER_TEMPLATE: &str = include_str!("../../../data/proxies/nginx-check.conf");
const SHARED_TEMPLATE: &str = include_str!("../../../data/proxies/nginx-shared.conf");

/// Differs from the names of all apps' upstreams, and from `symbolon`, which the failover configuration uses.
const SHARED_UPSTREAM: &str = "symbolon_auth";

/// nginx has no variable for the name that matched, and `$server_name` is only the first.
const REQUIRE_NAMED_HOST: &str = r#"# The host selects the access rule, and a default or wildcard server also receives the hosts of other apps.
set $symbolon_names "$host $server_name $symbolon_aliases ";
if ($symbolon_names !~* "^([^ *~]+) (?:.* )?\1 ") { return 403 "Access is denied (unnamed_host).\n"; }
"#;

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

const ANY_HOST: &str = "[^ ]+";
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
    # nginx has no health checks, so it would keep the pooled connections to a dead machine.
    keepalive_timeout 2s;
}";

/// Matches the URI as it was sent, because locations match the decoded and cleaned path.
const PUBLIC_PATHS_TEMPLATE: &str = r#"if ($request_uri ~ "^<<paths>>(?:[?]|$)") { set $symbolon_public 1; }
if ($request_uri ~* "^[^?]*(?:<<ambiguous>>)") { set $symbolon_public ""; }"#;

/// Also overrides settings that the locations would inherit from the operator's configuration.
const RELAYING_DIRECTIVES: &str = r#"proxy_http_version 1.1;
proxy_intercept_errors off;
proxy_cache off;
proxy_pass_header Set-Cookie;
proxy_buffer_size 32k;
proxy_buffers 8 32k;
proxy_busy_buffers_size 64k;
proxy_temp_file_write_size 64k;
proxy_set_header Connection "";"#;

/// For the locations of an app's server, which describe the client's request to a node.
const FORWARDING_DIRECTIVES: &str = "\
<<relaying>>
proxy_set_header X-Forwarded-Proto <<scheme>>;
proxy_set_header X-Forwarded-Host $http_host;
proxy_set_header X-Forwarded-For <<hops>>;";

/// For the locations that connect to the nodes.
const NODE_PROXY_DIRECTIVES: &str = "\
proxy_next_upstream_tries 0;
proxy_next_upstream_timeout 0;
proxy_next_upstream error timeout http_503 non_idempotent;
<<tls>>";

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
    let mut text = render_http_context(&app.cluster, &app.name)? + &app.referrer_directive(REFERRER_MAP);
    for sites in app.sites_by_listener() {
        let (port, label) = (sites[0].port, &app.label);
        let (listen, certificate) = match sites[0].is_tls {
            true => (
                format!("{port} ssl"),
                format!("ssl_certificate /etc/ssl/apps/{label}.pem;\nssl_certificate_key /etc/ssl/apps/{label}.key;"),
            ),
            false => (port.to_string(), String::new()),
        };
        let hosts = Vec::from_iter(sites.iter().map(host_pattern)).join("|");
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
                ("scheme", browser_scheme(&app.cluster)),
                ("hops", forwarded_for(&app.cluster)),
                ("referrer", if sites[0].is_tls || app.cluster.is_behind_tunnel { "" } else { REFERRER_HEADER }),
                ("protect", &render_protected_location(app)),
                (
                    "endpoints",
                    &render_endpoints(
                        &app.cluster,
                        &app.name,
                        &app.check_path("subrequest"),
                        &hosts,
                        SKIP_PUBLIC_PATHS,
                    )?,
                ),
            ],
        );
    }
    Ok(vec![file_setting(format!("/etc/nginx/conf.d/{}.conf", app.label), Syntax::Conf, text)])
}

pub(super) fn middleware_files(app: &ProxyDeployment) -> Result<Vec<FilledSetting>, String> {
    let nodes = render_http_context(&app.cluster, &app.name)?;
    let endpoints = render_endpoints(&app.cluster, &app.name, &app.check_path("subrequest"), ANY_HOST, "")?;

    let mut files = vec![file_setting(format!("/etc/nginx/conf.d/{}.conf", app.name), Syntax::Conf, nodes)];
    files.extend(snippet_files(&app.name, &endpoints, &render_protected_location(app)));
    Ok(files)
}

pub(super) fn shared_files(cluster: &ProxyCluster) -> Result<Vec<FilledSetting>, String> {
    let main = fill_template(SHARED_TEMPLATE, &[("nodes", &render_http_context(cluster, SHARED_UPSTREAM)?)]);
    let check = cluster.shared_check_path("subrequest");
    let endpoints = render_endpoints(cluster, SHARED_UPSTREAM, &check, ANY_HOST, "")?;
    let protect = fill_template(LOCATION_TEMPLATE, &[("x_scheme", "")]);

    let mut files = vec![file_setting(format!("/etc/nginx/conf.d/{SHARED_UPSTREAM}.conf"), Syntax::Conf, main)];
    files.extend(snippet_files("symbolon", &format!("{REQUIRE_NAMED_HOST}\n{endpoints}"), &protect));
    Ok(files)
}

/// The two files that an operator's own server block includes.
fn snippet_files(name: &str, endpoints: &str, protect: &str) -> [FilledSetting; 2] {
    let server = fill_template(SERVER_SNIPPET, &[("endpoints", endpoints)]);
    let location = fill_template(LOCATION_SNIPPET, &[("protect", protect)]);
    [
        file_setting(format!("/etc/nginx/snippets/{name}-server.conf"), Syntax::Conf, server),
        file_setting(format!("/etc/nginx/snippets/{name}-location.conf"), Syntax::Conf, location),
    ]
}

fn browser_scheme(cluster: &ProxyCluster) -> &'static str {
    if cluster.is_behind_tunnel { "https" } else { "$scheme" }
}

/// The value of `X-Forwarded-For`. It ends with the connection's address, which a client cannot choose.
fn forwarded_for(cluster: &ProxyCluster) -> &'static str {
    if cluster.is_behind_tunnel { "$proxy_add_x_forwarded_for" } else { "$remote_addr" }
}

/// The nodes' upstream, and the server through which checks reach it.
fn render_http_context(cluster: &ProxyCluster, upstream: &str) -> Result<String, String> {
    let check_server = fill_template(
        CHECK_SERVER_TEMPLATE,
        &[
            ("name", upstream),
            ("nodes", &nodes_url(cluster, upstream)),
            ("relaying", RELAYING_DIRECTIVES),
            ("to_nodes", &node_directives(cluster)?),
        ],
    );
    Ok(format!("{}\n{check_server}", render_nodes(cluster, upstream)))
}

fn nodes_url(cluster: &ProxyCluster, upstream: &str) -> String {
    format!("{}://{upstream}", scheme(&cluster.nodes[0]))
}

fn node_directives(cluster: &ProxyCluster) -> Result<String, String> {
    let tls =
        if cluster.nodes_use_tls() { tls_directives(&cluster.tls_server, cluster.ca_file())? } else { String::new() };
    Ok(fill_template(NODE_PROXY_DIRECTIVES, &[("tls", &tls)]))
}

fn render_nodes(cluster: &ProxyCluster, upstream: &str) -> String {
    let addresses = || cluster.nodes.iter().map(host_and_port);
    let servers = join_lines(addresses().map(|address| format!("server {address} fail_timeout=10s;")));
    let backups = join_lines(addresses().map(|address| format!("server {address} backup max_fails=0;")));
    fill_template(NODES_TEMPLATE, &[("name", upstream), ("servers", &servers), ("backups", &backups)])
}

fn render_protected_location(app: &ProxyDeployment) -> String {
    let x_scheme = format!("proxy_set_header X-Scheme {};", browser_scheme(&app.cluster));
    fill_template(LOCATION_TEMPLATE, &[("x_scheme", app.x_scheme_directive(&x_scheme))])
}

/// The locations that call the nodes, for a server whose hosts match a pattern.
fn render_endpoints(
    cluster: &ProxyCluster,
    upstream: &str,
    check: &str,
    hosts: &str,
    skip: &str,
) -> Result<String, String> {
    let forwarding = fill_template(
        FORWARDING_DIRECTIVES,
        &[("relaying", RELAYING_DIRECTIVES), ("scheme", browser_scheme(cluster)), ("hops", forwarded_for(cluster))],
    );

    Ok(fill_template(
        ENDPOINTS_TEMPLATE,
        &[
            ("hosts", hosts),
            ("skip", skip),
            ("name", upstream),
            ("nodes", &nodes_url(cluster, upstream)),
            ("check", check),
            ("forwarding", &forwarding),
            ("to_nodes", &node_directives(cluster)?),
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
