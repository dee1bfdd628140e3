//! The proxy configuration that protects all apps. It lists only the nodes, which select the app by its host name.

use symbolon_api::clients::AppConnection;
use symbolon_core::state::Client;

use super::deployment::ProxyCluster;
use super::{ForwardAuthSetup, GATEWAY, caddy, envoy, envoy_gateway, haproxy, nginx, traefik};
use crate::FilledSetting;
use crate::protocols::{ConnectedApp, ProtocolSetup, SettingsFormat};

/// The formats of the configuration for all apps. The first is the default.
pub const SHARED_PROXY_FORMATS: &[SettingsFormat] = &[
    SettingsFormat { name: "traefik", title: "Traefik" },
    SettingsFormat { name: "traefik-docker", title: "Traefik (Docker)" },
    SettingsFormat { name: "caddy", title: "Caddy" },
    SettingsFormat { name: "nginx", title: "nginx" },
    SettingsFormat { name: "haproxy", title: "HAProxy" },
    SettingsFormat { name: "envoy", title: "Envoy" },
    SettingsFormat { name: GATEWAY, title: "Envoy Gateway" },
];

/// The files and notes in one of [`SHARED_PROXY_FORMATS`], without the settings of any app.
pub fn shared_settings(
    cluster: &AppConnection,
    format: &str,
    is_behind_tunnel: bool,
) -> Result<(Vec<FilledSetting>, Vec<String>), String> {
    let setup = ForwardAuthSetup { is_shared: true, is_behind_tunnel };
    let no_app = Client::default();
    let connection = ConnectedApp::new(("", &no_app), cluster, None);

    Ok((setup.settings(&connection, format)?, setup.notes(&connection, format)))
}

pub(super) fn files(cluster: &ProxyCluster, format: &str, ca: Option<&str>) -> Result<Vec<FilledSetting>, String> {
    match format {
        "traefik-docker" => Ok(traefik::shared_docker_files(cluster)),
        "caddy" => Ok(caddy::shared_files(cluster)),
        "nginx" => nginx::shared_files(cluster),
        "haproxy" => haproxy::shared_files(cluster),
        "envoy" => envoy::shared_files(cluster),
        GATEWAY => envoy_gateway::shared_files(cluster, ca),
        _ => Ok(traefik::shared_files(cluster)),
    }
}
