//! Links from the overview to the pages on which an administrator resolves a problem with deliveries or sources.

use std::collections::BTreeSet;

use symbolon_core::state::{Client, SectionName, View};
use symbolon_core::uri;
use symbolon_http::app::App;
use symbolon_http::ops::scim_health;
use symbolon_http::tasks::delivery;

use crate::message_html::argument;

/// The status page of a provisioned app, a webhook or a SCIM source.
pub(super) struct DeliveryLink {
    pub(super) path: String,
    pub(super) name: String,
}

impl DeliveryLink {
    pub(super) fn to_provisioning(view: &View, app: &str) -> DeliveryLink {
        let name = view.get::<Client>(app).map_or(app, |client| &client.name).to_owned();
        DeliveryLink { path: format!("/ui/apps/{}/provisioning", uri::encode(app)), name }
    }

    /// The link of each destination and source that raises an alarm on this node, with the name of that alarm.
    pub(super) fn for_alarms(app: &App, view: &View) -> Vec<(&'static str, DeliveryLink)> {
        let link = |section: SectionName| match section {
            SectionName::Provisioning(app) => Some(DeliveryLink::to_provisioning(view, &app)),
            SectionName::Webhook(name) => {
                Some(DeliveryLink { path: format!("/ui/settings/webhooks/{}/deliveries", uri::encode(&name)), name })
            }
            SectionName::ScimSource(name) => {
                Some(DeliveryLink { path: format!("/ui/settings/scim/{}/tokens", uri::encode(&name)), name })
            }
            _ => None,
        };
        let causes = delivery::alarm_causes(app, view).into_iter().map(|(alarm, it)| (alarm, it.section));
        let details = scim_health::alarm_details(app, view);
        let sources =
            BTreeSet::from_iter(details.iter().filter_map(|(alarm, it)| Some((*alarm, argument(it, "source")?))));
        let sources = sources.into_iter().map(|(alarm, name)| (alarm, SectionName::ScimSource(name.to_owned())));
        causes.chain(sources).filter_map(|(alarm, section)| Some((alarm, link(section)?))).collect()
    }
}
