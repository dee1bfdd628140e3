//! Links from the overview to the pages on which an administrator resolves a problem with deliveries.

use symbolon_core::state::{Client, SectionName, View};
use symbolon_core::uri;

use crate::http::{App, delivery};

/// The status page of a provisioned app or a webhook.
pub(super) struct DeliveryLink {
    pub(super) path: String,
    pub(super) name: String,
}

impl DeliveryLink {
    pub(super) fn to_provisioning(view: &View, app: &str) -> DeliveryLink {
        let name = view.get::<Client>(app).map_or(app, |client| &client.name).to_owned();
        DeliveryLink { path: format!("/ui/apps/{}/provisioning", uri::encode(app)), name }
    }

    /// The link of each destination that raises an alarm on this node, with the name of that alarm.
    pub(super) fn for_alarms(app: &App, view: &View) -> Vec<(&'static str, DeliveryLink)> {
        let link = |section: SectionName| match section {
            SectionName::Provisioning(app) => Some(DeliveryLink::to_provisioning(view, &app)),
            SectionName::Webhook(name) => {
                Some(DeliveryLink { path: format!("/ui/settings/webhooks/{}/deliveries", uri::encode(&name)), name })
            }
            _ => None,
        };
        let causes = delivery::alarm_causes(app, view).into_iter();
        causes.filter_map(|(alarm, destination)| Some((alarm, link(destination.section)?))).collect()
    }
}
