//! The configuration for Traefik 3, with the file provider.

use symbolon_core::state::ProxyOrigin;

use super::deployment::{AMBIGUOUS, CA_FILE, Deployment, file, fill, lines, literal, url};
use crate::recipes::FilledSetting;
use crate::recipes::quote::Syntax;

const STATIC: &str = include_str!("../../../../recipes/proxies/traefik-static.yml");
const DYNAMIC: &str = include_str!("../../../../recipes/proxies/traefik.yml");

/// Traefik's default timeout would end an upload after one minute.
const ENTRY_POINT: &str = "\
<<name>>:
  address: \":<<port>>\"
  transport:
    respondingTimeouts: {readTimeout: 1h}";

const ROUTER: &str = "\
<<name>>:
  entryPoints: [<<entry_point>>]
  rule: '<<rule>>'
  priority: <<priority>>
  middlewares: [<<middleware>>]
  service: <<service>>
  <<tls>>";

pub(super) fn files(app: &Deployment) -> Vec<FilledSetting> {
    let listeners = app.listeners();
    let entry_points = listeners
        .iter()
        .map(|sites| fill(ENTRY_POINT, &[("name", &entry_point(sites[0])), ("port", &sites[0].port.to_string())]));
    let routers: String = app.sites.iter().enumerate().map(|(index, site)| routers(app, index + 1, site)).collect();
    let node_tls = [
        app.nodes_use_tls().then(|| format!("serverName: \"{}\"", app.issuer.bare_host())),
        (app.nodes_use_tls() && app.has_private_ca).then(|| format!("rootCAs: [{CA_FILE}]")),
    ];
    let dynamic = fill(
        DYNAMIC,
        &[
            ("name", &app.name),
            ("routers", &routers),
            ("endpoint", &app.endpoint),
            ("identity", "(?i)^remote[^a-z0-9]"),
            ("attempts", &app.attempts()),
            ("upstream", &url(&app.upstream)),
            ("nodes", &lines(app.nodes.iter().map(|node| format!("- url: {}", url(node))))),
            ("node_tls", &lines(node_tls.into_iter().flatten())),
        ],
    );
    let entry_points: String = entry_points.collect();
    vec![
        file("/etc/traefik/traefik.yml", Syntax::Yaml, fill(STATIC, &[("entry_points", &entry_points)])),
        file(format!("/etc/traefik/dynamic/{}.yml", app.label), Syntax::Yaml, dynamic),
    ]
}

fn entry_point(site: &ProxyOrigin) -> String {
    match site.port {
        80 => "web".to_owned(),
        443 => "websecure".to_owned(),
        port => format!("port-{port}"),
    }
}

/// The routers of one site. Those of a specific host outrank those of a wildcard, which may belong to another app.
fn routers(app: &Deployment, number: usize, site: &ProxyOrigin) -> String {
    let (host, priority) = match site.wildcard_domain() {
        Some(domain) => (format!("HostRegexp(`^[^.]+[.]{}$`)", literal(domain)), 1),
        None => (format!("Host(`{}`)", site.bare_host()), 1001),
    };
    let own = |suffix: &str| format!("{}-{suffix}", app.name);
    let public = app
        .public_pattern()
        .map(|paths| format!("{host} && PathRegexp(`^{paths}$`) && !PathRegexp(`(?i){AMBIGUOUS}`)"));
    let routers = [
        ("protected", Some(host.clone()), own("check"), own("app")),
        ("public", public, own("anonymous"), own("app")),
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
        Some(fill(
            ROUTER,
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
