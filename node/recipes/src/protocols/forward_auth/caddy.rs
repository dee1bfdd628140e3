//! Generates the forward auth configuration for Caddy 2.

use super::deployment::{
    AMBIGUOUS_PATH_PATTERN, CA_FILE, ProxyCluster, ProxyDeployment, SITE_COOKIE_PATTERN, authority, fill_template,
    join_lines, scheme, url,
};
use crate::FilledSetting;
use crate::protocols::file_setting;
use crate::quote::Syntax;

const SITE_TEMPLATE: &str = include_str!("../../../data/proxies/caddy.Caddyfile");
/// A named route, because Caddy runs `invoke` before a site's `handle` blocks, but an imported `route` after them.
/// A named route cannot import a snippet, so it repeats the nodes.
const MIDDLEWARE_TEMPLATE: &str = include_str!("../../../data/proxies/caddy-middleware.Caddyfile");
/// A snippet wraps the named route, because only a snippet accepts the route's hosts as arguments.
const SHARED_TEMPLATE: &str = include_str!("../../../data/proxies/caddy-shared.Caddyfile");
const NODES_TEMPLATE: &str = include_str!("../../../data/proxies/caddy-nodes.Caddyfile");
const PREPARE_TEMPLATE: &str = include_str!("../../../data/proxies/caddy-prepare.Caddyfile");
/// It spells out `forward_auth`, whose handling of absent and empty headers differs between versions.
const CHECK_TEMPLATE: &str = include_str!("../../../data/proxies/caddy-check.Caddyfile");

/// Matches the URI as it was sent, because Caddy's path matchers decode and clean it first.
const NON_PUBLIC_MATCHER: &str = "\
not {
\tvars_regexp {http.request.orig_uri} `^<<paths>>(?:[?]|$)`
\tnot vars_regexp {http.request.orig_uri} `(?i)^[^?]*(?:<<ambiguous>>)`
}";

const SHARED_REFERRER_POLICY: &str = "\
# Over http, no-referrer makes the forms of the app look cross-origin.
@plain protocol http
header @plain >Referrer-Policy ^no-referrer$ same-origin";

pub(super) fn shared_files(cluster: &ProxyCluster) -> Vec<FilledSetting> {
    let referrer = if cluster.is_behind_tunnel { "" } else { SHARED_REFERRER_POLICY };
    let text = fill_template(
        SHARED_TEMPLATE,
        &[
            ("prepare", &render_preparation(cluster, "", referrer)),
            ("nodes", &render_nodes(cluster)),
            ("check", &fill_template(CHECK_TEMPLATE, &[("path", &cluster.shared_check_path("relay"))])),
            ("cookie", SITE_COOKIE_PATTERN),
        ],
    );
    vec![file_setting("/etc/caddy/symbolon_auth.caddy", Syntax::Conf, text)]
}

pub(super) fn config_files(app: &ProxyDeployment) -> Vec<FilledSetting> {
    render(app, SITE_TEMPLATE)
}

pub(super) fn middleware_files(app: &ProxyDeployment) -> Vec<FilledSetting> {
    render(app, MIDDLEWARE_TEMPLATE)
}

fn render(app: &ProxyDeployment, template: &str) -> Vec<FilledSetting> {
    let protected = match app.public_pattern() {
        Some(paths) => {
            fill_template(NON_PUBLIC_MATCHER, &[("paths", &paths), ("ambiguous", &AMBIGUOUS_PATH_PATTERN)])
        }
        None => "path *".to_owned(),
    };
    let sites = app.listening_sites();
    let sites = Vec::from_iter(sites.iter().map(|site| format!("{}://{}", scheme(site), authority(site))));

    let x_scheme = format!("request_header X-Scheme {}", browser_scheme(&app.cluster));
    let referrer = app.referrer_directive("header >Referrer-Policy ^no-referrer$ same-origin");
    // Unless Caddy trusts the tunnel, `reverse_proxy` replaces this header with the scheme of the last hop.
    let tunnel_scheme = if app.cluster.is_behind_tunnel { "header_up X-Forwarded-Proto https" } else { "" };

    let text = fill_template(
        template,
        &[
            ("name", &app.name),
            ("nodes", &render_nodes(&app.cluster)),
            ("prepare", &render_preparation(&app.cluster, app.x_scheme_directive(&x_scheme), &referrer)),
            ("check", &fill_template(CHECK_TEMPLATE, &[("path", &app.check_path("relay"))])),
            ("tunnel_scheme", tunnel_scheme),
            ("sites", &sites.join(", ")),
            ("protected", &protected),
            ("upstream", &url(&app.upstream)),
            ("cookie", SITE_COOKIE_PATTERN),
        ],
    );
    vec![file_setting(format!("/etc/caddy/apps/{}.caddy", app.label), Syntax::Conf, text)]
}

fn browser_scheme(cluster: &ProxyCluster) -> &'static str {
    if cluster.is_behind_tunnel { "https" } else { "{scheme}" }
}

fn render_preparation(cluster: &ProxyCluster, x_scheme: &str, referrer: &str) -> String {
    fill_template(
        PREPARE_TEMPLATE,
        &[("scheme", browser_scheme(cluster)), ("x_scheme", x_scheme), ("referrer", referrer)],
    )
}

fn render_nodes(cluster: &ProxyCluster) -> String {
    let node_tls = [
        cluster
            .nodes_use_tls()
            .then(|| format!("tls_timeout 2s\ntls_server_name {}", cluster.tls_server.bare_host())),
        cluster.needs_ca_file().then(|| format!("tls_trust_pool file {CA_FILE}")),
    ];
    fill_template(
        NODES_TEMPLATE,
        &[
            ("nodes", &cluster.nodes.iter().map(url).collect::<Vec<_>>().join(" ")),
            ("node_tls", &join_lines(node_tls.into_iter().flatten())),
        ],
    )
}
