//! The configuration for Envoy's v3 API, with the `ext_authz` filter.

use symbolon_core::state::ProxyOrigin;

use super::deployment::{AMBIGUOUS, Deployment, SYSTEM_CA_FILE, authority, file, fill, lines, scheme, url};
use crate::recipes::FilledSetting;
use crate::recipes::quote::Syntax;

const BOOTSTRAP: &str = include_str!("../../../../recipes/proxies/envoy.yaml");
const LISTENER: &str = include_str!("../../../../recipes/proxies/envoy-listener.yaml");
const MIDDLEWARE: &str = include_str!("../../../../recipes/proxies/envoy-middleware.yaml");
const ROUTE: &str = include_str!("../../../../recipes/proxies/envoy-route.yaml");
const FILTERS: &str = include_str!("../../../../recipes/proxies/envoy-filters.yaml");
const NODES: &str = include_str!("../../../../recipes/proxies/envoy-nodes.yaml");

const INSPECTOR: &str = r#"listener_filters:
  - name: envoy.filters.listener.tls_inspector
    typed_config:
      "@type": type.googleapis.com/envoy.extensions.filters.listener.tls_inspector.v3.TlsInspector"#;

/// It does not offer HTTP/2, with which a browser may reuse the connection for a host of another filter chain.
const CERTIFICATE: &str = r#"filter_chain_match:
  server_names: [<<hosts>>]
transport_socket:
  name: envoy.transport_sockets.tls
  typed_config:
    "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
    common_tls_context:
      tls_certificates:
        - certificate_chain: {filename: /etc/ssl/apps/<<label>>.pem}
          private_key: {filename: /etc/ssl/apps/<<label>>.key}"#;

const UNCHECKED: &str = r#"envoy.filters.http.ext_authz:
  "@type": type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthzPerRoute
  disabled: true"#;

/// Only for the middleware format, in which no route to the app is exempt.
const REQUIRE_CHECK: &str = r#"-- Envoy skips ext_authz if the route disables it, or if no route matches yet.
if not headers:get("symbolon-result") then
  request:respond({[":status"] = "403"}, "The request has no route on which ext_authz is enabled.")
end"#;

/// One route per path, because Envoy limits the size of a regular expression.
const PUBLIC: &str = r#"- match:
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
const TLS: &str = r#"transport_socket:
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

pub(super) fn files(app: &Deployment) -> Vec<FilledSetting> {
    let listeners: String = app.listeners().iter().map(|sites| listener(app, sites)).collect();
    let upstream_tls = if app.upstream.is_tls { tls(&app.upstream, SYSTEM_CA_FILE) } else { String::new() };
    let text = fill(
        BOOTSTRAP,
        &[
            ("listeners", &listeners),
            ("name", &app.name),
            ("upstream", &endpoint(&app.upstream)),
            ("upstream_tls", &upstream_tls),
            ("nodes", &nodes(app)),
        ],
    );
    vec![file("/etc/envoy/envoy.yaml", Syntax::Yaml, text)]
}

pub(super) fn middleware(app: &Deployment) -> Result<Vec<FilledSetting>, String> {
    let filters = filters(app, app.site_of_only_scheme()?, "check-all", "");
    let text = fill(MIDDLEWARE, &[("route", &route(app)), ("filters", &filters), ("nodes", &nodes(app))]);
    Ok(vec![file("/etc/envoy/envoy.yaml", Syntax::Yaml, text)])
}

fn nodes(app: &Deployment) -> String {
    let node_tls = if app.nodes_use_tls() { tls(&app.issuer, app.ca_file()) } else { String::new() };
    fill(NODES, &[("name", &app.name), ("nodes", &lines(app.nodes.iter().map(endpoint))), ("node_tls", &node_tls)])
}

fn route(app: &Deployment) -> String {
    fill(ROUTE, &[("name", &app.name), ("attempts", &app.attempts()), ("unchecked", UNCHECKED)])
}

/// `reserved` begins the Lua condition under which a client's header is removed.
fn filters(app: &Deployment, site: &ProxyOrigin, check: &str, reserved: &str) -> String {
    fill(
        FILTERS,
        &[
            ("name", &app.name),
            ("reserved", reserved),
            ("scheme", scheme(site)),
            ("x_scheme", app.x_scheme(r#"headers:replace("x-scheme", headers:get("x-forwarded-proto"))"#)),
            ("issuer", &url(&app.issuer)),
            ("endpoint", &app.endpoint),
            ("check", check),
            ("require_check", if check == "check-all" { REQUIRE_CHECK } else { "" }),
            ("attempts", &app.attempts()),
        ],
    )
}

fn listener(app: &Deployment, sites: &[&ProxyOrigin]) -> String {
    let list = |item: fn(&ProxyOrigin) -> String| {
        sites.iter().map(|site| format!("\"{}\"", item(site))).collect::<Vec<_>>().join(", ")
    };
    let (inspector, certificate) = match sites[0].is_tls {
        true => (INSPECTOR, fill(CERTIFICATE, &[("hosts", &list(|site| site.host.clone())), ("label", &app.label)])),
        false => ("", String::new()),
    };
    let public = app.public_paths.iter().map(|path| {
        let kind = if path.ends_with('/') { "prefix" } else { "path" };
        fill(
            PUBLIC,
            &[
                ("kind", kind),
                ("path", path),
                ("ambiguous", &AMBIGUOUS),
                ("name", &app.name),
                ("unchecked", UNCHECKED),
            ],
        )
    });
    fill(
        LISTENER,
        &[
            ("port", &sites[0].port.to_string()),
            ("inspector", inspector),
            ("name", &app.name),
            ("certificate", &certificate),
            ("domains", &list(authority)),
            ("route", &route(app)),
            ("public", &public.collect::<String>()),
            ("filters", &filters(app, sites[0], "check", r#"name:match("^remote%W") or "#)),
        ],
    )
}

fn endpoint(server: &ProxyOrigin) -> String {
    let (host, port) = (server.bare_host(), server.port);
    format!("- endpoint: {{address: {{socket_address: {{address: \"{host}\", port_value: {port}}}}}}}")
}

fn tls(server: &ProxyOrigin, ca_file: &str) -> String {
    let host = server.bare_host();
    let (san_type, sni) = match server.ip() {
        Some(_) => ("IP_ADDRESS", String::new()),
        None => ("DNS", format!("sni: \"{host}\"")),
    };
    fill(TLS, &[("sni", &sni), ("ca", ca_file), ("san_type", san_type), ("host", host)])
}
