//! Generates the forward auth configuration for Traefik 3, with the file provider.

use symbolon_core::state::ProxyOrigin;

use super::deployment::{
    AMBIGUOUS_PATH_PATTERN, CA_FILE, ProxyDeployment, RESERVED_HEADERS, fill_template, host_pattern, join_lines,
    scheme, url,
};
use crate::recipes::FilledSetting;
use crate::recipes::protocols::file_setting;
use crate::recipes::quote::Syntax;

const STATIC_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/traefik-static.yml");
const DYNAMIC_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/traefik.yml");
const MIDDLEWARE_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/traefik-middleware.yml");
const NODES_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/traefik-nodes.yml");

/// Outranks the operator's own routers, whose default priority is the length of their rule.
const ROUTER_PRIORITY_BOOST: u32 = 1_000_000;

const X_SCHEME: &str = "\
<<name>>-http:
  headers: {customRequestHeaders: {X-Scheme: http}}
<<name>>-https:
  headers: {customRequestHeaders: {X-Scheme: https}}";

/// Traefik's default timeout would end an upload after one minute.
const ENTRY_POINT: &str = "\
<<name>>:
  address: \":<<port>>\"
  transport:
    respondingTimeouts: {readTimeout: 1h}";

/// Without `ruleSyntax`, `defaultRuleSyntax: v2` would disable the routers that use a regular expression.
const ROUTER_TEMPLATE: &str = "\
<<name>>:
  entryPoints: [<<entry_point>>]
  rule: '<<rule>>'
  ruleSyntax: v3
  priority: <<priority>>
  middlewares: [<<middleware>>]
  service: <<service>>
  <<tls>>";

pub(super) fn config_files(app: &ProxyDeployment) -> Vec<FilledSetting> {
    let listeners = app.sites_by_listener();
    let entry_points = listeners.iter().map(|sites| {
        fill_template(ENTRY_POINT, &[("name", &entry_point(sites[0])), ("port", &sites[0].port.to_string())])
    });
    let entry_points: String = entry_points.collect();
    let main =
        fill_template(STATIC_TEMPLATE, &[("entry_points", &entry_points), ("ping", "ping:\n  manualRouting: true")]);
    render(app, main, true)
}

pub(super) fn middleware_files(app: &ProxyDeployment) -> Vec<FilledSetting> {
    render(app, fill_template(STATIC_TEMPLATE, &[("entry_points", ""), ("ping", "")]), false)
}

fn render(app: &ProxyDeployment, main: String, routes_app: bool) -> Vec<FilledSetting> {
    let routers: String =
        app.sites.iter().zip(1..).map(|(site, number)| render_routers(app, number, site, routes_app)).collect();
    let node_tls = [
        app.nodes_use_tls().then(|| format!("serverName: \"{}\"", app.issuer.bare_host())),
        (app.nodes_use_tls() && app.has_private_ca).then(|| format!("rootCAs: [{CA_FILE}]")),
    ];
    let nodes = fill_template(
        NODES_TEMPLATE,
        &[
            ("name", &app.name),
            ("nodes", &join_lines(app.nodes.iter().map(|node| format!("- url: {}", url(node))))),
            ("node_tls", &join_lines(node_tls.into_iter().flatten())),
        ],
    );
    let dynamic = fill_template(
        if routes_app { DYNAMIC_TEMPLATE } else { MIDDLEWARE_TEMPLATE },
        &[
            ("name", &app.name),
            ("routers", &routers),
            ("endpoint", &app.endpoint),
            ("identity", &format!("(?i){RESERVED_HEADERS}")),
            ("attempts", &app.max_attempts()),
            ("upstream", &url(&app.upstream)),
            ("nodes", &nodes),
            ("x_scheme", &fill_template(app.x_scheme_directive(X_SCHEME), &[("name", &app.name)])),
            ("usage", &router_middlewares(app, &app.sites[0], "check", "@file")),
        ],
    );
    vec![
        file_setting("/etc/traefik/traefik.yml", Syntax::Yaml, main),
        file_setting(format!("/etc/traefik/dynamic/{}.yml", app.label), Syntax::Yaml, dynamic),
    ]
}

fn entry_point(site: &ProxyOrigin) -> String {
    match site.port {
        80 => "web".to_owned(),
        443 => "websecure".to_owned(),
        port => format!("port-{port}"),
    }
}

/// The middlewares of a router that leads to the app.
fn router_middlewares(app: &ProxyDeployment, site: &ProxyOrigin, first: &str, provider: &str) -> String {
    let kinds = [first].into_iter().chain(app.reads_x_scheme.then(|| scheme(site)));
    Vec::from_iter(kinds.map(|kind| format!("{}-{kind}{provider}", app.name))).join(",")
}

/// The routers of one site. Those of a specific host outrank those of a wildcard, which may belong to another app.
fn render_routers(app: &ProxyDeployment, number: usize, site: &ProxyOrigin, routes_app: bool) -> String {
    let (host, priority) = match site.wildcard_domain() {
        Some(_) => (format!("HostRegexp(`^{}$`)", host_pattern(site)), 1),
        None => (format!("Host(`{}`)", site.bare_host()), 1001),
    };
    let own = |suffix: &str| format!("{}-{suffix}", app.name);
    let public = app
        .public_pattern()
        .map(|paths| format!("{host} && PathRegexp(`^{paths}$`) && !PathRegexp(`(?i){}`)", *AMBIGUOUS_PATH_PATTERN));
    let routers = [
        ("protected", routes_app.then(|| host.clone()), router_middlewares(app, site, "check", ""), own("app")),
        ("public", public.filter(|_| routes_app), router_middlewares(app, site, "anonymous", ""), own("app")),
        ("symbolon", Some(format!("{host} && PathPrefix(`/.symbolon/`)")), own("retry"), own("nodes")),
        // An upgrade to HTTP/2 would carry further requests past the check.
        (
            "refused",
            Some(format!("{host} && HeaderRegexp(`Upgrade`, `(?i)h2`)")),
            String::new(),
            "noop@internal".into(),
        ),
    ];
    let routers = routers.into_iter().zip(priority..).filter_map(|((kind, rule, middleware, service), priority)| {
        let priority = if kind == "symbolon" || !routes_app { ROUTER_PRIORITY_BOOST + priority } else { priority };
        Some(fill_template(
            ROUTER_TEMPLATE,
            &[
                ("name", &own(&format!("{number}-{kind}"))),
                ("entry_point", &entry_point(site)),
                ("rule", &rule?),
                ("priority", &priority.to_string()),
                ("middleware", &middleware),
                ("service", &service),
                ("tls", if site.is_tls { "tls: {}" } else { "" }),
            ],
        ))
    });
    routers.collect()
}
