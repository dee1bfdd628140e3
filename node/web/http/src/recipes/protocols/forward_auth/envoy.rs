//! Generates the forward auth configuration for Envoy's v3 API, with the `ext_authz` filter.

use symbolon_core::state::ProxyOrigin;

use super::deployment::{
    AMBIGUOUS_PATH_PATTERN, ProxyDeployment, SYSTEM_CA_FILE, authority, fill_template, join_lines, scheme, url,
};
use crate::recipes::FilledSetting;
use crate::recipes::protocols::file_setting;
use crate::recipes::quote::Syntax;

const BOOTSTRAP_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/envoy.yaml");
const LISTENER_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/envoy-listener.yaml");
const MIDDLEWARE_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/envoy-middleware.yaml");
const ROUTE_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/envoy-route.yaml");
const FILTERS_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/envoy-filters.yaml");
const NODES_TEMPLATE: &str = include_str!("../../../../../recipes/proxies/envoy-nodes.yaml");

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

/// Only for the middleware format, in which no route to the app is exempt.
const REQUIRE_AUTH_CHECK_LUA: &str = r#"-- Envoy skips ext_authz if the route disables it, or if no route matches yet.
if not headers:get("symbolon-result") then
  request:respond({[":status"] = "403"}, "The request has no route on which ext_authz is enabled.")
end"#;

/// One route per path, because Envoy limits the size of a regular expression.
const PUBLIC_ROUTE_TEMPLATE: &str = r#"- match:
    <<kind>>: <<path>>
    headers:
      - name: ":path"
        invert_match: true
        string_match:
          safe_regex: {regex: '(?i)[^?]*(?:<<ambiguous>>).*'}
  route: {cluster: <<name>>-app, timeout: 0s}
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
            ("nodes", &render_nodes(app)),
        ],
    );
    vec![file_setting("/etc/envoy/envoy.yaml", Syntax::Yaml, text)]
}

pub(super) fn middleware_files(app: &ProxyDeployment) -> Result<Vec<FilledSetting>, String> {
    let filters = render_filters(app, app.require_single_scheme()?, "check-all", "");
    let text = fill_template(
        MIDDLEWARE_TEMPLATE,
        &[("route", &render_route(app)), ("filters", &filters), ("nodes", &render_nodes(app))],
    );
    Ok(vec![file_setting("/etc/envoy/envoy.yaml", Syntax::Yaml, text)])
}

fn render_nodes(app: &ProxyDeployment) -> String {
    let node_tls = if app.nodes_use_tls() { render_tls(&app.issuer, app.ca_file()) } else { String::new() };
    fill_template(
        NODES_TEMPLATE,
        &[
            ("name", &app.name),
            ("nodes", &join_lines(app.nodes.iter().map(render_endpoint))),
            ("node_tls", &node_tls),
        ],
    )
}

fn render_route(app: &ProxyDeployment) -> String {
    fill_template(
        ROUTE_TEMPLATE,
        &[("name", &app.name), ("attempts", &app.max_attempts()), ("unchecked", DISABLE_EXT_AUTHZ)],
    )
}

/// `reserved` begins the Lua condition under which a client's header is removed.
fn render_filters(app: &ProxyDeployment, site: &ProxyOrigin, check: &str, reserved: &str) -> String {
    fill_template(
        FILTERS_TEMPLATE,
        &[
            ("name", &app.name),
            ("reserved", reserved),
            ("scheme", scheme(site)),
            ("x_scheme", app.x_scheme_directive(r#"headers:replace("x-scheme", headers:get("x-forwarded-proto"))"#)),
            ("issuer", &url(&app.issuer)),
            ("endpoint", &app.endpoint),
            ("check", check),
            ("require_check", if check == "check-all" { REQUIRE_AUTH_CHECK_LUA } else { "" }),
            ("attempts", &app.max_attempts()),
        ],
    )
}

fn render_listener(app: &ProxyDeployment, sites: &[&ProxyOrigin]) -> String {
    let list = |item: fn(&ProxyOrigin) -> String| {
        sites.iter().map(|site| format!("\"{}\"", item(site))).collect::<Vec<_>>().join(", ")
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
            ("filters", &render_filters(app, sites[0], "check", r#"name:match("^remote%W") or "#)),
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
