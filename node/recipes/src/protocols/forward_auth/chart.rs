//! Recognizes nodes that the Helm chart runs, for the formats of Kubernetes controllers.

use super::deployment::ProxyCluster;

/// The chart's Service for clients, which selects the ready pods.
pub(super) struct ChartService<'a> {
    pub(super) name: &'a str,
    pub(super) namespace: &'a str,
}

impl<'a> ChartService<'a> {
    /// The default `service.port`.
    pub(super) const PORT: u16 = 443;

    /// Derives the Service from a pod's address, `POD.NAME-nodes.NAMESPACE.svc`.
    pub(super) fn find(cluster: &'a ProxyCluster) -> Option<ChartService<'a>> {
        cluster.nodes.iter().find_map(|node| {
            let (_pod, headless) = node.host.split_once('.')?;
            let (name, namespace) = headless.strip_suffix(".svc")?.split_once("-nodes.")?;
            Some(ChartService { name, namespace })
        })
    }
}
