//! The configuration for HAProxy 2.6 or later, which has no forward auth of its own and needs a Lua action.

use symbolon_core::state::ProxyOrigin;

use super::deployment::{
    AMBIGUOUS_PATH_PATTERN, ProxyCluster, ProxyDeployment, RESERVED_HEADERS, SITE_COOKIE_PATTERN, SYSTEM_CA_FILE,
    fill_template, host_and_port, host_pattern, join_lines,
};
use crate::FilledSetting;
use crate::protocols::file_setting;
use crate::quote::Syntax;

const LUA_ACTION: &str = include_str!("../../../data/proxies/haproxy.lua");
const SHARED_TEMPLATE: &str = include_str!("../../../data/proxies/haproxy-shared.cfg");
const APP_TEMPLATE: &str = include_str!("../../../data/proxies/haproxy.cfg");
const MIDDLEWARE_TEMPLATE: &str = include_str!("../../../data/proxies/haproxy-middleware.cfg");
const RULES_TEMPLATE: &str = include_str!("../../../data/proxies/haproxy-rules.cfg");
const PROTECT_ACTION_TEMPLATE: &str = include_str!("../../../data/proxies/haproxy-protect.lua");
const PROTECT_SECTION: &str = include_str!("../../../data/proxies/haproxy-protect.cfg");
const MAIN_FILE: &str = "/etc/haproxy/haproxy.cfg";

const FRONTEND_TEMPLATE: &str = "\
frontend port_<<port>>
    mode http
    bind :<<port>><<tls>>
    timeout client 1m
    <<hosts>>
    <<site_route>>
    use_backend <<name>>_app if <<name>>";

const OWN_FRONTEND_TEMPLATE: &str = "\
# Add these lines to the frontend, before its other use_backend lines.
    <<hosts>>
    <<site_route>>

";

const PUBLIC_PATHS_TEMPLATE: &str = "\
acl is_public path_reg '^<<paths>>$'
acl is_ambiguous path_reg -i '<<ambiguous>>'
http-request set-var(txn.symbolon_allowed) bool(true) if is_public !is_ambiguous";

pub(super) fn config_files(app: &ProxyDeployment) -> Vec<FilledSetting> {
    let public = app.public_pattern().map(|paths| {
        fill_template(PUBLIC_PATHS_TEMPLATE, &[("paths", &paths), ("ambiguous", &AMBIGUOUS_PATH_PATTERN)])
    });
    let upstream_tls = if app.upstream.is_tls { tls_options(&app.upstream, SYSTEM_CA_FILE) } else { String::new() };
    let own = fill_template(
        APP_TEMPLATE,
        &[
            ("frontends", &join_lines(app.sites_by_listener().iter().map(|sites| render_frontend(app, sites)))),
            ("name", &app.name),
            ("reserved", RESERVED_HEADERS),
            ("rules", &render_rules(app, public.as_deref().unwrap_or_default())),
            ("cookie", SITE_COOKIE_PATTERN),
            ("upstream", &host_and_port(&app.upstream)),
            ("upstream_tls", &upstream_tls),
        ],
    );
    with_common_files(&app.cluster, own)
}

pub(super) fn middleware_files(app: &ProxyDeployment) -> Vec<FilledSetting> {
    let hosts = join_lines(app.sites.iter().map(|site| host_acl(app, site)));
    let frontend = site_route(app)
        .map(|route| fill_template(OWN_FRONTEND_TEMPLATE, &[("hosts", &hosts), ("site_route", &route)]));
    let own = fill_template(
        MIDDLEWARE_TEMPLATE,
        &[("frontend", &frontend.unwrap_or_default()), ("rules", &render_rules(app, ""))],
    );
    with_common_files(&app.cluster, own)
}

pub(super) fn shared_files(cluster: &ProxyCluster) -> Result<Vec<FilledSetting>, String> {
    let action = fill_template(
        PROTECT_ACTION_TEMPLATE,
        &[
            ("check", &cluster.shared_check_path("relay")),
            ("is_behind_tunnel", &cluster.is_behind_tunnel.to_string()),
        ],
    );

    let mut files = with_common_files(cluster, PROTECT_SECTION.to_owned());
    files.insert(1, file_setting("/etc/haproxy/symbolon_auth.lua", Syntax::Lua, action));
    Ok(files)
}

/// The rule that routes `/.symbolon/` to the nodes. Behind a tunnel, the check responds to those paths instead.
fn site_route(app: &ProxyDeployment) -> Option<String> {
    (!app.cluster.is_behind_tunnel)
        .then(|| format!("use_backend symbolon_nodes if {} {{ path_beg /.symbolon/ }}", app.name))
}

fn render_rules(app: &ProxyDeployment, public: &str) -> String {
    let scheme = if app.cluster.is_behind_tunnel { "https" } else { "%[ssl_fc,iif(https,http)]" };
    let x_scheme = format!("http-request set-header X-Scheme {scheme}");
    let referrer = app.referrer_directive("http-response replace-header Referrer-Policy '^no-referrer$' same-origin");
    fill_template(
        RULES_TEMPLATE,
        &[
            ("scheme", scheme),
            ("hop_action", if app.cluster.is_behind_tunnel { "add-header" } else { "set-header" }),
            ("x_scheme", app.x_scheme_directive(&x_scheme)),
            ("public", public),
            ("check", &app.check_path("relay")),
            ("referrer", &referrer),
        ],
    )
}

fn host_acl(app: &ProxyDeployment, site: &ProxyOrigin) -> String {
    format!("acl {} req.fhdr(host) -m reg -i '^{}(:[0-9]+)?$'", app.name, host_pattern(site))
}

/// The first two files are the same in every format, so that one proxy can combine formats.
fn with_common_files(cluster: &ProxyCluster, own: String) -> Vec<FilledSetting> {
    let servers = |suffix: &str, flags: &str| {
        let nodes = cluster.nodes.iter().map(host_and_port).zip(1..);
        join_lines(nodes.map(|(address, number)| format!("server node{number}{suffix} {address}{flags}")))
    };
    let node_tls =
        if cluster.nodes_use_tls() { tls_options(&cluster.tls_server, cluster.ca_file()) } else { String::new() };
    let shared = fill_template(
        SHARED_TEMPLATE,
        &[
            ("attempts", &cluster.max_attempts()),
            ("node_tls", &node_tls),
            ("nodes", &servers("", "")),
            ("backups", &servers(":any", " backup no-check")),
        ],
    );
    vec![
        file_setting("/etc/haproxy/symbolon.lua", Syntax::Lua, LUA_ACTION.to_owned()),
        file_setting(MAIN_FILE, Syntax::Conf, shared),
        file_setting(MAIN_FILE, Syntax::Conf, own),
    ]
}

fn render_frontend(app: &ProxyDeployment, sites: &[ProxyOrigin]) -> String {
    let hosts = sites.iter().map(|site| host_acl(app, site));
    fill_template(
        FRONTEND_TEMPLATE,
        &[
            ("port", &sites[0].port.to_string()),
            ("tls", if sites[0].is_tls { " ssl crt /etc/haproxy/certs/ alpn h2,http/1.1" } else { "" }),
            ("hosts", &join_lines(hosts)),
            ("site_route", &site_route(app).unwrap_or_default()),
            ("name", &app.name),
        ],
    )
}

/// The options that verify a server. HAProxy compares only DNS names, so for an IP address it verifies only the chain.
fn tls_options(server: &ProxyOrigin, ca_file: &str) -> String {
    let name = server.ip().is_none().then(|| format!(" sni str({0}) check-sni {0} verifyhost {0}", server.host));
    format!(" ssl verify required ca-file {ca_file}{}", name.unwrap_or_default())
}
