//! Generates the forward auth configuration for Envoy's v3 API, with the `ext_authz` filter.

use symbolon_core::state::ProxyOrigin;

use super::deployment::{
    AMBIGUOUS_PATH_PATTERN, ProxyCluster, ProxyDeployment, SYSTEM_CA_FILE, authority, fill_template, join_lines,
    scheme, url,
};
use crate::FilledSetting;
use crate::protocols::file_setting;
use crate::quote::Syntax;

const BOOTSTRAP_TEMPLATE: &str = include_str!("../../../data/proxies/envoy.yaml");
const LISTENER_TEMPLATE: &str = include_str!("../../../data/proxies/envoy-listener.yaml");
const MIDDLEWARE_TEMPLATE: &str = include_str!("../../../data/proxies/envoy-middleware.yaml");
const ROUTE_TEMPLATE: &str = include_str!("../../../data/proxies/envoy-route.yaml");
const FILTERS_TEMPLATE: &str = include_str!("../../../data/proxies/envoy-filters.yaml");
const NODES_TEMPLATE: &str = include_str!("../../../data/proxies/envoy-nodes.yaml");
const CHECK_TEMPLATE: &str = include_str!("../../../data/proxies/envoy-check.yaml");
const SHARED_TEMPLATE: &str = include_str!("../../../data/proxies/envoy-shared.yaml");

/// The client's headers that a check reads, besides `Authorization`, which Envoy always sends. Omitting one can
/// silently disable a protection, such as that against cross-origin writes.
pub(super) const CHECKED_HEADERS: &[&str] = &[
    "accept",
    "access-control-request-method",
    "cookie",
    "origin",
    "purpose",
    "referer",
    "sec-fetch-mode",
    "sec-fetch-site",
    "sec-purpose",
    "sec-websocket-key",
    "sec-websocket-version",
    "upgrade-insecure-requests",
    "x-http-method",
    "x-http-method-override",
    "x-method-override",
    "x-requested-with",
];

/// The prefix of the cluster's name in the configuration for all apps.
const SHARED_NAME: &str = "symbolon";

const TLS_INSPECTOR: &str = r#"listener_filters:
  - name: envoy.filters.listener.tls_inspector
    typed_config:
      "@type": type.googleapis.com/envoy.extensions.filters.listener.tls_inspector.v3.TlsInspector"#;

/// It does not offer HTTP/2, with which a browser may reuse the connection for a host of another filter chain.
const CERTIFICATE_TEMPLATE: &str = r#"filter_chain_match:
  server_names: [<<hosts>>]
transport_socket:
  name: envoy.transport_sockets.tls
  typed_config:
    "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
    common_tls_context:
      tls_certificates:
        - certificate_chain: {filename: /etc/ssl/apps/<<label>>.pem}
          private_key: {filename: /etc/ssl/apps/<<label>>.key}"#;

const DISABLE_EXT_AUTHZ: &str = r#"envoy.filters.http.ext_authz:
  "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
  disabled: true"#;

/// `ext_authz` accepts any 200. Envoy also skips it if the route disables it, or if no route matches yet.
const REQUIRE_RESULT_LUA: &str = r#"-- Only a node returns this header.
if not headers:get("symbolon-result")<<unless>> then
  request:respond({[":status"] = "503"}, "No Symbolon node has checked this request.\n")
end"#;

/// Only for the complete format. In the middleware format, no route to the app is exempt.
const UNLESS_PUBLIC_ROUTE: &str = r#" and not request:metadata():get("public")"#;

/// One route per path, because Envoy limits the size of a regular expression.
const PUBLIC_ROUTE_TEMPLATE: &str = r#"- match:
    <<kind>>: <<path>>
    headers:
      - name: ":path"
        invert_match: true
        string_match:
          safe_regex: {regex: '(?i)[^?]*(?:<<ambiguous>>).*'}
  route: {cluster: <<name>>-app, timeout: 0s}
  metadata: {filter_metadata: {symbolon.cookie: {public: true}}}
  typed_per_filter_config:
    <<unchecked>>"#;

/// As a client, Envoy does not offer TLS 1.3 by default.
const TLS_TEMPLATE: &str = r#"transport_socket:
  name: envoy.transport_sockets.tls
  typed_config:
    "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
    <<sni>>
    common_tls_context:
      tls_params: {tls_maximum_protocol_version: TLSv1_3}
      validation_context:
        trusted_ca: {filename: <<ca>>}
        match_typed_subject_alt_names:
          - {san_type: <<san_type>>, matcher: {exact: "<<host>>"}}"#;

pub(super) fn config_files(app: &ProxyDeployment) -> Vec<FilledSetting> {
    let listeners: String = app.sites_by_listener().iter().map(|sites| render_listener(app, sites)).collect();
    let upstream_tls = if app.upstream.is_tls { render_tls(&app.upstream, SYSTEM_CA_FILE) } else { String::new() };
    let text = fill_template(
        BOOTSTRAP_TEMPLATE,
        &[
            ("listeners", &listeners),
            ("name", &app.name),
            ("upstream", &render_endpoint(&app.upstream)),
            ("upstream_tls", &upstream_tls),
            ("nodes", &render_nodes(&app.cluster, &app.name)),
        ],
    );
    vec![file_setting("/etc/envoy/envoy.yaml", Syntax::Yaml, text)]
}

pub(super) fn middleware_files(app: &ProxyDeployment) -> Result<Vec<FilledSetting>, String> {
    let filters = render_filters(app, app.require_single_scheme()?, "", "");
    let text = fill_template(
        MIDDLEWARE_TEMPLATE,
        &[("route", &render_route(app)), ("filters", &filters), ("nodes", &render_nodes(&app.cluster, &app.name))],
    );
    Ok(vec![file_setting("/etc/envoy/envoy.yaml", Syntax::Yaml, text)])
}

pub(super) fn shared_files(cluster: &ProxyCluster) -> Result<Vec<FilledSetting>, String> {
    let text = fill_template(
        SHARED_TEMPLATE,
        &[
            ("is_behind_tunnel", &cluster.is_behind_tunnel.to_string()),
            ("check", &render_check(cluster, SHARED_NAME, &cluster.shared_check_path("envoy"), ", {exact: cookie}")),
            ("require_check", &fill_template(REQUIRE_RESULT_LUA, &[("unless", "")])),
            ("nodes", &render_nodes(cluster, SHARED_NAME)),
        ],
    );
    Ok(vec![file_setting("/etc/envoy/envoy.yaml", Syntax::Yaml, text)])
}

fn render_nodes(cluster: &ProxyCluster, name: &str) -> String {
    let node_tls =
        if cluster.nodes_use_tls() { render_tls(&cluster.tls_server, cluster.ca_file()) } else { String::new() };
    fill_template(
        NODES_TEMPLATE,
        &[("name", name), ("nodes", &join_lines(cluster.nodes.iter().map(render_endpoint))), ("node_tls", &node_tls)],
    )
}

/// The settings of `ext_authz`. It copies the identity headers, the result and the further patterns in `copied` from
/// the response to the request.
fn render_check(cluster: &ProxyCluster, name: &str, path: &str, copied: &str) -> String {
    fill_template(
        CHECK_TEMPLATE,
        &[
            ("headers", &join_lines(CHECKED_HEADERS.iter().map(|header| format!("- exact: {header}")))),
            ("issuer", &url(&cluster.issuer)),
            ("name", name),
            ("path", path),
            ("attempts", &cluster.max_attempts()),
            ("copied", copied),
        ],
    )
}

fn render_route(app: &ProxyDeployment) -> String {
    fill_template(
        ROUTE_TEMPLATE,
        &[("name", &app.name), ("attempts", &app.cluster.max_attempts()), ("unchecked", DISABLE_EXT_AUTHZ)],
    )
}

/// `unless` ends the Lua condition under which an unchecked request is refused, and `reserved` begins the one under
/// which a client's header is removed.
fn render_filters(app: &ProxyDeployment, site: &ProxyOrigin, unless: &str, reserved: &str) -> String {
    let path = app.check_path("envoy");

    fill_template(
        FILTERS_TEMPLATE,
        &[
            ("reserved", reserved),
            ("scheme", scheme(site)),
            ("x_scheme", app.x_scheme_directive(r#"headers:replace("x-scheme", headers:get("x-forwarded-proto"))"#)),
            ("check", &render_check(&app.cluster, &app.name, &path, "")),
            ("require_check", &fill_template(REQUIRE_RESULT_LUA, &[("unless", unless)])),
        ],
    )
}

fn render_listener(app: &ProxyDeployment, sites: &[ProxyOrigin]) -> String {
    // A tunnel changes the scheme and the port at which requests arrive, but not their Host header.
    let origins = if app.cluster.is_behind_tunnel { app.sites.as_slice() } else { sites };
    let list = |item: fn(&ProxyOrigin) -> String| {
        origins.iter().map(|site| format!("\"{}\"", item(site))).collect::<Vec<_>>().join(", ")
    };
    let (inspector, certificate) = match sites[0].is_tls {
        true => (
            TLS_INSPECTOR,
            fill_template(CERTIFICATE_TEMPLATE, &[("hosts", &list(|site| site.host.clone())), ("label", &app.label)]),
        ),
        false => ("", String::new()),
    };
    let public = app.public_paths.iter().map(|path| {
        let kind = if path.ends_with('/') { "prefix" } else { "path" };
        fill_template(
            PUBLIC_ROUTE_TEMPLATE,
            &[
                ("kind", kind),
                ("path", path),
                ("ambiguous", &AMBIGUOUS_PATH_PATTERN),
                ("name", &app.name),
                ("unchecked", DISABLE_EXT_AUTHZ),
            ],
        )
    });
    fill_template(
        LISTENER_TEMPLATE,
        &[
            ("port", &sites[0].port.to_string()),
            ("inspector", inspector),
            ("name", &app.name),
            ("certificate", &certificate),
            ("domains", &list(authority)),
            ("route", &render_route(app)),
            ("public", &public.collect::<String>()),
            ("filters", &render_filters(app, &origins[0], UNLESS_PUBLIC_ROUTE, r#"name:match("^remote%W") or "#)),
        ],
    )
}

fn render_endpoint(server: &ProxyOrigin) -> String {
    let (host, port) = (server.bare_host(), server.port);
    format!("- endpoint: {{address: {{socket_address: {{address: \"{host}\", port_value: {port}}}}}}}")
}

fn render_tls(server: &ProxyOrigin, ca_file: &str) -> String {
    let host = server.bare_host();
    let (san_type, sni) = match server.ip() {
        Some(_) => ("IP_ADDRESS", String::new()),
        None => ("DNS", format!("sni: \"{host}\"")),
    };
    fill_template(TLS_TEMPLATE, &[("sni", &sni), ("ca", ca_file), ("san_type", san_type), ("host", host)])
}
