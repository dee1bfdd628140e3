//! Generates the forward auth configuration for Caddy 2.

use super::deployment::{
    AMBIGUOUS_PATH_PATTERN, CA_FILE, ProxyDeployment, SITE_COOKIE_PATTERN, authority, fill_template, join_lines,
    scheme, url,
};
use crate::recipes::FilledSetting;
use crate::recipes::protocols::file_setting;
use crate::recipes::quote::Syntax;

/// It spells out `forward_auth`, whose handling of absent and empty headers differs between versions.
const SITE_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/caddy.Caddyfile");
/// A named route, because Caddy runs `invoke` before a site's `handle` blocks, but an imported `route` after them.
/// A named route cannot import a snippet, so it repeats the nodes.
const MIDDLEWARE_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/caddy-middleware.Caddyfile");
const NODES_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/caddy-nodes.Caddyfile");
const PREPARE_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/caddy-prepare.Caddyfile");
const ADMIT_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/caddy-admit.Caddyfile");

/// Matches the URI as it was sent, because Caddy's path matchers decode and clean it first.
const NON_PUBLIC_MATCHER: &str = "\
not {
\tvars_regexp {http.request.orig_uri} `^<<paths>>(?:[?]|$)`
\tnot vars_regexp {http.request.orig_uri} `(?i)^[^?]*(?:<<ambiguous>>)`
}";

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
    let node_tls = [
        app.nodes_use_tls().then(|| format!("tls_timeout 2s\ntls_server_name {}", app.issuer.bare_host())),
        (app.nodes_use_tls() && app.has_private_ca).then(|| format!("tls_trust_pool file {CA_FILE}")),
    ];
    let sites: Vec<String> = app.sites.iter().map(|site| format!("{}://{}", scheme(site), authority(site))).collect();
    let nodes = fill_template(
        NODES_TEMPLATE,
        &[
            ("nodes", &app.nodes.iter().map(url).collect::<Vec<_>>().join(" ")),
            ("node_tls", &join_lines(node_tls.into_iter().flatten())),
        ],
    );
    let text = fill_template(
        template,
        &[
            ("name", &app.name),
            ("nodes", &nodes),
            (
                "prepare",
                &fill_template(
                    PREPARE_TEMPLATE,
                    &[
                        ("x_scheme", app.x_scheme_directive("request_header X-Scheme {scheme}")),
                        ("referrer", &app.referrer_directive("header >Referrer-Policy ^no-referrer$ same-origin")),
                    ],
                ),
            ),
            ("admit", ADMIT_TEMPLATE),
            ("sites", &sites.join(", ")),
            ("protected", &protected),
            ("endpoint", &app.endpoint),
            ("upstream", &url(&app.upstream)),
            ("cookie", SITE_COOKIE_PATTERN),
        ],
    );
    vec![file_setting(format!("/etc/caddy/apps/{}.caddy", app.label), Syntax::Conf, text)]
}
