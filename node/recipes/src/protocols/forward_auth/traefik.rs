//! Generates the forward auth configuration for Traefik 3.7 or later, with the file provider.

use std::collections::BTreeSet;

use symbolon_core::state::ProxyOrigin;

use super::deployment::{
    AMBIGUOUS_PATH_PATTERN, CA_FILE, ProxyCluster, ProxyDeployment, RESERVED_HEADERS, fill_template, host_pattern,
    join_lines, scheme, url,
};
use crate::FilledSetting;
use crate::protocols::file_setting;
use crate::quote::Syntax;

const STATIC_TEMPLATE: &str = include_str!("../../../data/proxies/traefik-static.yml");
const DYNAMIC_TEMPLATE: &str = include_str!("../../../data/proxies/traefik.yml");
const MIDDLEWARE_TEMPLATE: &str = include_str!("../../../data/proxies/traefik-middleware.yml");
const NODES_TEMPLATE: &str = include_str!("../../../data/proxies/traefik-nodes.yml");
const CHECK_ROUTERS_TEMPLATE: &str = include_str!("../../../data/proxies/traefik-check-routers.yml");
/// Nodes recognize the loop through the entry point `symbolon` by the check's first parameter, and skip that hop when
/// they determine the client's address.
const CHAIN_TEMPLATE: &str = include_str!("../../../data/proxies/traefik-chain.yml");
const COMPOSE_TEMPLATE: &str = include_str!("../../../data/proxies/traefik-compose.yml");

const STATIC_FILE: &str = "/etc/traefik/traefik.yml";

/// The prefix of the shared configuration's names. Those of apps and of `failover settings` begin with `symbolon-`.
const SHARED_NAME: &str = "symbolon_auth";

const SHARED_USAGE: &str = "\
# Put this middleware first on each router of an app. A router without it is not protected.
#     <<line>>
# The host selects the access rule, so the router's rule must require the app's own Host().";

const APP_USAGE: &str = "\
# Put this first in the middlewares of each router of the app. A router without it is not protected.
#     <<line>>";

const NUMBERED_ROUTERS_USAGE: &str =
    "# Give only the numbered routers below the same entry points and tls settings as those routers.";

const PREPARE_TEMPLATE: &str = "\
<<name>>-prepare:
  headers:
    customRequestHeaders:
      # Affects only upgrades. One to HTTP/2 would carry further requests past the check.
      Upgrade: websocket
      <<tunnel_headers>>";

const COPIED_HEADERS: &str = "authResponseHeaders: \
    [Remote-User, Remote-Name, Remote-Email, Remote-Groups, Authorization, Cookie, Symbolon-Result]";

/// `trustForwardHeader` is the only way to keep the client's address, but applies to all forwarded headers. Traefik
/// derives the removed ones from the request itself.
const TUNNEL_HEADERS: &str = r#"# A tunnel passes on the client's values of these headers. Only X-Forwarded-For may be trusted.
X-Forwarded-Host: ""
X-Forwarded-Method: ""
X-Forwarded-Port: ""
X-Forwarded-Uri: ""
X-Forwarded-Proto: https"#;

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

pub(super) fn shared_files(cluster: &ProxyCluster) -> Vec<FilledSetting> {
    vec![static_file(""), shared_dynamic_file(cluster, "middlewares: [symbolon@file]")]
}

/// Labels cannot describe the nodes or their CA, so the middleware is defined in a file here too.
pub(super) fn shared_docker_files(cluster: &ProxyCluster) -> Vec<FilledSetting> {
    let ca_volume = if cluster.needs_ca_file() { format!("- {CA_FILE}:{CA_FILE}:ro") } else { String::new() };
    vec![
        file_setting("compose.yml", Syntax::Yaml, fill_template(COMPOSE_TEMPLATE, &[("ca_volume", &ca_volume)])),
        shared_dynamic_file(cluster, "labels: [traefik.http.routers.ROUTER.middlewares=symbolon@file]"),
    ]
}

fn shared_dynamic_file(cluster: &ProxyCluster, route_line: &str) -> FilledSetting {
    let path = cluster.shared_check_path("relay");
    let check = CheckMiddleware { cluster, name: SHARED_NAME, path: &path, copied_headers: COPIED_HEADERS };

    let text = fill_template(
        MIDDLEWARE_TEMPLATE,
        &[
            ("usage", &fill_template(SHARED_USAGE, &[("line", route_line)])),
            ("name", SHARED_NAME),
            ("routers", ""),
            ("check_routers", &fill_template(CHECK_ROUTERS_TEMPLATE, &[("name", SHARED_NAME)])),
            ("check", &check.render_chain("symbolon")),
            ("x_scheme", ""),
            ("attempts", &cluster.max_attempts()),
            ("nodes", &render_nodes(cluster, SHARED_NAME)),
        ],
    );
    file_setting(format!("/etc/traefik/dynamic/{SHARED_NAME}.yml"), Syntax::Yaml, text)
}

pub(super) fn config_files(app: &ProxyDeployment) -> Vec<FilledSetting> {
    let ports = BTreeSet::from_iter(app.listening_sites().iter().map(|site| site.port));
    let entry_points: String = ports
        .into_iter()
        .map(|port| fill_template(ENTRY_POINT, &[("name", &entry_point(port)), ("port", &port.to_string())]))
        .collect();
    vec![static_file(&entry_points), dynamic_file(app, true)]
}

pub(super) fn middleware_files(app: &ProxyDeployment) -> Vec<FilledSetting> {
    vec![static_file(""), dynamic_file(app, false)]
}

fn static_file(entry_points: &str) -> FilledSetting {
    let text = fill_template(STATIC_TEMPLATE, &[("entry_points", entry_points)]);
    file_setting(STATIC_FILE, Syntax::Yaml, text)
}

fn dynamic_file(app: &ProxyDeployment, routes_app: bool) -> FilledSetting {
    let sites = app.listening_sites();
    let routers: String =
        sites.iter().zip(1..).map(|(site, number)| render_routers(app, number, site, routes_app)).collect();
    let usage = fill_template(APP_USAGE, &[("line", &router_middlewares(app, &sites[0], "check", "@file"))])
        + if routers.is_empty() { "" } else { NUMBERED_ROUTERS_USAGE };

    let identity = format!("(?i){RESERVED_HEADERS}");
    let by_pattern = format!(
        "authResponseHeadersRegex: '{identity}'\nauthResponseHeaders: [Authorization, Cookie, Symbolon-Result]"
    );
    let copied_headers = if routes_app { &by_pattern } else { COPIED_HEADERS };
    let path = app.check_path("relay");
    let check = CheckMiddleware { cluster: &app.cluster, name: &app.name, path: &path, copied_headers };
    // The name is the same either way, so that an existing router cannot skip the first half of the chain.
    let own_name = format!("{}-check", app.name);
    let check =
        if app.cluster.is_behind_tunnel { check.render_chain(&own_name) } else { check.render_alone(&own_name) };

    let text = fill_template(
        if routes_app { DYNAMIC_TEMPLATE } else { MIDDLEWARE_TEMPLATE },
        &[
            ("name", &app.name),
            ("routers", &routers),
            ("check_routers", &fill_template(CHECK_ROUTERS_TEMPLATE, &[("name", &app.name)])),
            ("check", &check),
            ("identity", &identity),
            ("attempts", &app.cluster.max_attempts()),
            ("upstream", &url(&app.upstream)),
            ("nodes", &render_nodes(&app.cluster, &app.name)),
            ("x_scheme", &fill_template(app.x_scheme_directive(X_SCHEME), &[("name", &app.name)])),
            ("usage", &usage),
        ],
    );
    file_setting(format!("/etc/traefik/dynamic/{}.yml", app.label), Syntax::Yaml, text)
}

/// The middleware that calls a check endpoint.
struct CheckMiddleware<'a> {
    cluster: &'a ProxyCluster,
    /// The prefix of the names in the file.
    name: &'a str,
    path: &'a str,
    copied_headers: &'a str,
}

impl CheckMiddleware<'_> {
    /// A chain that needs no further routers for the site.
    fn render_chain(&self, own_name: &str) -> String {
        let tunnel_headers = if self.cluster.is_behind_tunnel { TUNNEL_HEADERS } else { "" };
        let prepare = fill_template(PREPARE_TEMPLATE, &[("name", self.name), ("tunnel_headers", tunnel_headers)]);
        self.render(own_name, &format!("{}-prepare, ", self.name), &prepare)
    }

    /// The check alone, for use with the site's routers for `/.symbolon/` and for upgrades.
    fn render_alone(&self, own_name: &str) -> String {
        self.render(own_name, "", "")
    }

    fn render(&self, own_name: &str, first: &str, prepare: &str) -> String {
        fill_template(
            CHAIN_TEMPLATE,
            &[
                ("chain", own_name),
                ("first", first),
                ("prepare", prepare),
                ("path", self.path),
                ("name", self.name),
                ("trust", &self.cluster.is_behind_tunnel.to_string()),
                ("copied", self.copied_headers),
            ],
        )
    }
}

fn render_nodes(cluster: &ProxyCluster, name: &str) -> String {
    let node_tls = [
        cluster.nodes_use_tls().then(|| format!("serverName: \"{}\"", cluster.tls_server.bare_host())),
        cluster.needs_ca_file().then(|| format!("rootCAs: [{CA_FILE}]")),
    ];
    fill_template(
        NODES_TEMPLATE,
        &[
            ("name", name),
            ("nodes", &join_lines(cluster.nodes.iter().map(|node| format!("- url: {}", url(node))))),
            ("node_tls", &join_lines(node_tls.into_iter().flatten())),
        ],
    )
}

fn entry_point(port: u16) -> String {
    match port {
        80 => "web".to_owned(),
        443 => "websecure".to_owned(),
        port => format!("port-{port}"),
    }
}

/// The middlewares of a router that leads to the app.
fn router_middlewares(app: &ProxyDeployment, site: &ProxyOrigin, first: &str, provider: &str) -> String {
    let browser_scheme = if app.cluster.is_behind_tunnel { "https" } else { scheme(site) };
    let kinds = [first].into_iter().chain(app.reads_x_scheme.then_some(browser_scheme));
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
    // Behind a tunnel, the check handles `/.symbolon/` and upgrades. Public paths with their own router skip it.
    let is_direct = !app.cluster.is_behind_tunnel;
    let routers = [
        ("protected", routes_app.then(|| host.clone()), router_middlewares(app, site, "check", ""), own("app")),
        ("public", public.filter(|_| routes_app), router_middlewares(app, site, "anonymous", ""), own("app")),
        ("symbolon", is_direct.then(|| format!("{host} && PathPrefix(`/.symbolon/`)")), own("retry"), own("nodes")),
        // An upgrade to HTTP/2 would carry further requests past the check.
        (
            "refused",
            (is_direct || routes_app).then(|| format!("{host} && HeaderRegexp(`Upgrade`, `(?i)h2`)")),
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
                ("entry_point", &entry_point(site.port)),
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
