//! The configuration for HAProxy 2.6 or later, which has no forward auth of its own and needs a Lua action.

use symbolon_core::state::ProxyOrigin;

use super::deployment::{
    AMBIGUOUS, Deployment, RESERVED_HEADERS, SITE_COOKIE, SYSTEM_CA_FILE, file, fill, host_pattern, lines, socket,
};
use crate::recipes::FilledSetting;
use crate::recipes::quote::Syntax;

const ACTION: &str = include_str!("../../../../recipes/proxies/haproxy.lua");
const SHARED: &str = include_str!("../../../../recipes/proxies/haproxy-shared.cfg");
const APP: &str = include_str!("../../../../recipes/proxies/haproxy.cfg");
const MIDDLEWARE: &str = include_str!("../../../../recipes/proxies/haproxy-middleware.cfg");
const RULES: &str = include_str!("../../../../recipes/proxies/haproxy-rules.cfg");
const MAIN_FILE: &str = "/etc/haproxy/haproxy.cfg";

const FRONTEND: &str = "\
frontend port_<<port>>
    mode http
    bind :<<port>><<tls>>
    timeout client 1m
    <<hosts>>
    use_backend symbolon_nodes if <<name>> { path_beg /.symbolon/ }
    use_backend <<name>>_app if <<name>>";

const PUBLIC: &str = "\
acl is_public path_reg '^<<paths>>$'
acl is_ambiguous path_reg -i '<<ambiguous>>'
http-request set-var(txn.symbolon_allowed) bool(true) if is_public !is_ambiguous";

pub(super) fn files(app: &Deployment) -> Vec<FilledSetting> {
    let public = app.public_pattern().map(|paths| fill(PUBLIC, &[("paths", &paths), ("ambiguous", &AMBIGUOUS)]));
    let upstream_tls = if app.upstream.is_tls { tls(&app.upstream, SYSTEM_CA_FILE) } else { String::new() };
    let own = fill(
        APP,
        &[
            ("frontends", &lines(app.listeners().iter().map(|sites| frontend(app, sites)))),
            ("name", &app.name),
            ("reserved", RESERVED_HEADERS),
            ("rules", &rules(app, "check", public.as_deref().unwrap_or_default())),
            ("cookie", SITE_COOKIE),
            ("upstream", &socket(&app.upstream)),
            ("upstream_tls", &upstream_tls),
        ],
    );
    with_shared_files(app, own)
}

pub(super) fn middleware(app: &Deployment) -> Vec<FilledSetting> {
    let hosts = lines(app.sites.iter().map(|site| acl(app, site)));
    let own = fill(MIDDLEWARE, &[("hosts", &hosts), ("name", &app.name), ("rules", &rules(app, "check-all", ""))]);
    with_shared_files(app, own)
}

fn rules(app: &Deployment, check: &str, public: &str) -> String {
    let x_scheme = app.x_scheme("http-request set-header X-Scheme %[ssl_fc,iif(https,http)]");
    fill(RULES, &[("x_scheme", x_scheme), ("public", public), ("endpoint", &app.endpoint), ("check", check)])
}

fn acl(app: &Deployment, site: &ProxyOrigin) -> String {
    format!("acl {} req.fhdr(host) -m reg -i '^{}(:[0-9]+)?$'", app.name, host_pattern(site))
}

fn with_shared_files(app: &Deployment, own: String) -> Vec<FilledSetting> {
    let nodes = app.nodes.iter().zip(1..).map(|(node, number)| format!("server node{number} {}", socket(node)));
    let node_tls = if app.nodes_use_tls() { tls(&app.issuer, app.ca_file()) } else { String::new() };
    let shared = fill(SHARED, &[("attempts", &app.attempts()), ("node_tls", &node_tls), ("nodes", &lines(nodes))]);
    vec![
        file("/etc/haproxy/symbolon.lua", Syntax::Lua, ACTION.to_owned()),
        file(MAIN_FILE, Syntax::Conf, shared),
        file(MAIN_FILE, Syntax::Conf, own),
    ]
}

fn frontend(app: &Deployment, sites: &[&ProxyOrigin]) -> String {
    let hosts = sites.iter().map(|site| acl(app, site));
    fill(
        FRONTEND,
        &[
            ("port", &sites[0].port.to_string()),
            ("tls", if sites[0].is_tls { " ssl crt /etc/haproxy/certs/ alpn h2,http/1.1" } else { "" }),
            ("hosts", &lines(hosts)),
            ("name", &app.name),
        ],
    )
}

/// The options that verify a server. HAProxy compares only DNS names, so for an IP address it verifies only the chain.
fn tls(server: &ProxyOrigin, ca_file: &str) -> String {
    let name = server.ip().is_none().then(|| format!(" sni str({0}) check-sni {0} verifyhost {0}", server.host));
    format!(" ssl verify required ca-file {ca_file}{}", name.unwrap_or_default())
}
