//! The annotations and resources for the Kubernetes controller ingress-nginx. They need no snippet annotations, which
//! the controller disables by default.

use std::collections::BTreeSet;

use symbolon_core::state::ProxyOrigin;

use super::chart::ChartService;
use super::deployment::{ProxyDeployment, fill_template, scheme, url};
use crate::FilledSetting;
use crate::protocols::file_setting;
use crate::quote::Syntax;

const PATCH_TEMPLATE: &str = include_str!("../../../data/proxies/ingress-nginx-patch.yaml");
const RESOURCES_TEMPLATE: &str = include_str!("../../../data/proxies/ingress-nginx.yaml");

/// An annotation cannot fix the scheme for the Ingress that routes `/.symbolon/`.
const TUNNEL_COMMENT: &str =
    "# Enable use-forwarded-headers in the controller, and make the tunnel send X-Forwarded-Proto: https.";

const RULE_TEMPLATE: &str = r#"- host: "<<host>>"
  http:
    paths:
      - path: /.symbolon/
        pathType: ImplementationSpecific
        backend:
          service: {name: <<name>>-nodes, port: {number: <<port>>}}"#;

pub(super) fn config_files(app: &ProxyDeployment) -> Result<Vec<FilledSetting>, String> {
    let nodes = address_of_nodes(app);
    // The controller rejects a percent sign in an annotation.
    if app.endpoint.contains('%') || app.sites.iter().any(|origin| origin.ip().is_some()) {
        return Err("ingress-nginx requires DNS names in the app's origins, and an app ID that has \
                    only letters, digits and -._~"
            .to_owned());
    }
    let (name, port) = (app.name.replace('_', "--"), nodes.port.to_string());
    let hosts = BTreeSet::from_iter(app.sites.iter().map(|site| site.host.as_str()));
    let rules = hosts
        .into_iter()
        .map(|host| fill_template(RULE_TEMPLATE, &[("host", host), ("name", &name), ("port", &port)]));
    let resources = fill_template(
        RESOURCES_TEMPLATE,
        &[
            ("name", &name),
            ("host", &nodes.host),
            ("port", &port),
            ("protocol", &scheme(&nodes).to_uppercase()),
            ("rules", &rules.collect::<String>()),
        ],
    );
    let patch = fill_template(
        PATCH_TEMPLATE,
        &[
            ("name", &name),
            ("nodes", &url(&nodes)),
            ("check", &app.check_path("ingress")),
            ("tunnel", if app.cluster.is_behind_tunnel { TUNNEL_COMMENT } else { "" }),
            ("scheme", scheme(app.require_single_scheme()?)),
        ],
    );
    Ok(vec![
        file_setting(format!("{name}.yaml"), Syntax::Yaml, resources),
        file_setting(format!("{name}-patch.yaml"), Syntax::Yaml, patch),
    ])
}

/// The controller accepts one address: the Helm chart's Service if the nodes are its pods, or else the issuer's.
/// It admits a request after any 2xx, so a node's own address replaces an issuer that an HTTP proxy may serve.
pub(super) fn address_of_nodes(app: &ProxyDeployment) -> ProxyOrigin {
    let Some(ChartService { name, namespace }) = ChartService::find(&app.cluster) else {
        return if app.cluster.is_issuer_proxied { &app.cluster.nodes[0] } else { &app.cluster.issuer }.clone();
    };

    // nginx's resolver has no search domains.
    let host = format!("{name}.{namespace}.svc.cluster.local");
    ProxyOrigin { is_tls: app.cluster.nodes_use_tls(), host, port: ChartService::PORT }
}
