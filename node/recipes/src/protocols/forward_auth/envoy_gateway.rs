//! The Kubernetes resources for Envoy Gateway: a `SecurityPolicy`, and what it needs to reach and verify the nodes.

use symbolon_core::state::ProxyOrigin;

use super::chart::ChartService;
use super::deployment::{ProxyCluster, ProxyDeployment, fill_template, join_lines};
use super::envoy::CHECKED_HEADERS;
use crate::FilledSetting;
use crate::protocols::file_setting;
use crate::quote::Syntax;

const POLICY_TEMPLATE: &str = include_str!("../../../data/proxies/envoy-gateway.yaml");

/// A `SecurityPolicy` cannot see which host names its route lists.
const SHARED_WARNING: &str = "\
# The host selects the access rule, so each route must list exact hostnames. For a route with a wildcard or without
# hostnames, use `symbolon app settings APP --as envoy-gateway`. Apply this file once for each namespace.";

/// The controller's default namespace.
const BACKEND_NAMESPACE: &str = "envoy-gateway-system";
const BACKEND_TARGET: &str = "group: gateway.envoyproxy.io, kind: Backend, name: symbolon-forward-auth";

const BACKEND_TEMPLATE: &str = "\
---
# Requires extensionApis.enableBackend in Envoy Gateway. Apply it again after you add, remove or move a node.
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: symbolon-forward-auth, namespace: <<namespace>>}
spec:
  endpoints:
    <<endpoints>>";

/// The chart's own policy names a section of the Service, so it takes precedence without a conflict.
const TLS_TEMPLATE: &str = r#"---
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: symbolon-forward-auth, namespace: "<<namespace>>"}
spec:
  targetRefs:
    - {<<target>>}
  validation:
    hostname: "<<host>>"
    <<trust>>"#;

const TRUST_PUBLIC_CAS: &str = "wellKnownCACertificates: System";
const TRUST_PRIVATE_CA: &str = r#"caCertificateRefs: [{group: "", kind: ConfigMap, name: symbolon-forward-auth}]"#;

const CA_TEMPLATE: &str = r#"---
apiVersion: v1
kind: ConfigMap
metadata: {name: symbolon-forward-auth, namespace: "<<namespace>>"}
data:
  ca.crt: |
    <<ca>>"#;

/// `ca` is the certificate of the nodes' private CA, in PEM format.
pub(super) fn config_files(app: &ProxyDeployment, ca: Option<&str>) -> Result<Vec<FilledSetting>, String> {
    // A Kubernetes name has no underscore, and cannot end with a hyphen as an app's ID can.
    let name = format!("{}-auth", app.name.replace('_', "--"));
    render(&app.cluster, ca, &name, &app.check_path("envoy"), "")
}

pub(super) fn shared_files(cluster: &ProxyCluster, ca: Option<&str>) -> Result<Vec<FilledSetting>, String> {
    render(cluster, ca, "symbolon-auth", &cluster.shared_check_path("envoy"), SHARED_WARNING)
}

fn render(
    cluster: &ProxyCluster,
    ca: Option<&str>,
    name: &str,
    path: &str,
    warning: &str,
) -> Result<Vec<FilledSetting>, String> {
    let service = ChartService::find(cluster);
    let namespace = service.as_ref().map_or(BACKEND_NAMESPACE, |service| service.namespace);
    let target = match &service {
        Some(service) => format!(r#"group: "", kind: Service, name: "{}""#, service.name),
        None => BACKEND_TARGET.to_owned(),
    };
    let port = if service.is_some() { format!(", port: {}", ChartService::PORT) } else { String::new() };
    let host = verified_host(&cluster.tls_server)?;

    let mut resources = if service.is_some() { String::new() } else { render_backend(cluster)? };
    if cluster.nodes_use_tls() {
        let trust = if ca.is_some() { TRUST_PRIVATE_CA } else { TRUST_PUBLIC_CAS };
        resources += &fill_template(
            TLS_TEMPLATE,
            &[("namespace", namespace), ("target", &target), ("host", host), ("trust", trust)],
        );
        resources.extend(ca.map(|pem| fill_template(CA_TEMPLATE, &[("namespace", namespace), ("ca", pem)])));
    }

    let text = fill_template(
        POLICY_TEMPLATE,
        &[
            ("name", name),
            ("warning", warning),
            ("headers", &join_lines(CHECKED_HEADERS.iter().map(|header| format!("- {header}")))),
            ("path", path),
            ("target", &target),
            ("namespace", namespace),
            ("port", &port),
            ("attempts", &cluster.max_attempts()),
            ("host", host),
            ("resources", &resources),
        ],
    );
    Ok(vec![file_setting(format!("{name}.yaml"), Syntax::Yaml, text)])
}

pub(super) fn notes() -> Vec<String> {
    vec![
        "These resources were tested with an equivalent Envoy configuration, but not with a Gateway controller."
            .to_owned(),
    ]
}

/// Lists nodes that are not the chart's pods. A `Backend` cannot mix DNS names and IP addresses.
fn render_backend(cluster: &ProxyCluster) -> Result<String, String> {
    // A policy admits a request after any 200, so only a certificate shows that a node has the listed address.
    if !cluster.nodes_use_tls() {
        return Err("Envoy Gateway cannot tell a node without TLS from another server at its address; turn off \
                    http.plain on the nodes, or run them with the Helm chart"
            .to_owned());
    }

    let has_ip = |node: &ProxyOrigin| node.ip().is_some();
    if cluster.nodes.iter().any(has_ip) && !cluster.nodes.iter().all(has_ip) {
        return Err("Envoy Gateway cannot mix nodes that have DNS names with nodes that have IP addresses; use one \
                    kind of address for all nodes"
            .to_owned());
    }

    let endpoints = cluster.nodes.iter().map(|node| match node.ip() {
        Some(address) => format!(r#"- ip: {{address: "{address}", port: {}}}"#, node.port),
        None => format!(r#"- fqdn: {{hostname: "{}", port: {}}}"#, node.host, node.port),
    });
    Ok(fill_template(BACKEND_TEMPLATE, &[("namespace", BACKEND_NAMESPACE), ("endpoints", &join_lines(endpoints))]))
}

/// A name that every node's certificate covers. A `BackendTLSPolicy` does not accept an IP address.
fn verified_host(server: &ProxyOrigin) -> Result<&str, String> {
    match server.ip() {
        None => Ok(&server.host),
        Some(address) if address.is_loopback() => Ok("localhost"),
        Some(address) => Err(format!(
            "Envoy Gateway cannot verify a certificate for the IP address {address}; use a DNS name in the issuer URL"
        )),
    }
}
