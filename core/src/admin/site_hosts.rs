//! Releases retired forward auth hosts, and warns about host names that several apps share.

use serde_json::json;

use crate::fault::{Invalid, Message};
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::{AppHost, View, normalized_origin, origin_host};

/// The most shared host names that one response reports.
const MAX_WARNINGS: usize = 20;

/// Releases a retired host, so that a wildcard can cover it at the shared endpoint.
#[derive(Debug)]
pub struct ReleaseHost {
    /// The host name, or an origin with it.
    pub host: String,
}

impl ReleaseHost {
    /// The stored spelling of the host. Malformed input is unchanged, and matches no mark.
    fn normalized_host(&self) -> String {
        normalized_origin(&self.host).map_or_else(|_| self.host.clone(), |origin| origin_host(&origin).to_owned())
    }
}

impl Decision for ReleaseHost {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "release_host";

    fn subject(&self) -> String {
        self.normalized_host()
    }

    /// Records the app whose access rule applies from now on.
    fn details(&self, before: &View) -> AuditDetails {
        let app = before.wildcard_app(&self.normalized_host());
        AuditDetails::from_iter(app.map(|app| ("wildcard_app".to_owned(), json!(app))))
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let host = self.normalized_host();

        if let Some((app, _)) = on.state.apps_with_host(&host).next() {
            let message = Message::new(
                "host_in_use",
                "{host} belongs to the app {app}: remove it from that app's origins, or delete the app",
                &[&host, &app],
            );
            return Err(Invalid::with_message("host", message).into());
        }

        if !on.state.is_host_marked(&host) {
            let message = Message::new(
                "host_not_retired",
                "{host:?} is not a retired host: see `symbolon app retired-hosts`",
                &[&host],
            );
            return Err(Invalid::with_message("host", message).into());
        }

        Ok(((), vec![Change::remove::<AppHost>(&host)]))
    }
}

/// A warning for each host name that this app shares with another. Without an app, the warnings for all apps.
pub fn shared_host_warnings(view: &View, app: Option<&str>) -> Vec<Message> {
    let shared = view.shared_hosts().filter(|(_, apps)| app.is_none_or(|app| apps.contains(&app)));
    shared.take(MAX_WARNINGS).map(|(host, apps)| shared_host_warning(host, &apps)).collect()
}

pub(super) fn shared_host_warning(host: &str, apps: &[&str]) -> Message {
    Message::new(
        "host_shared",
        "several apps have the host name {host} ({apps}), so the shared proxy configuration refuses it: give each \
         app its own host name, or use a separate proxy configuration for each",
        &[&host, &apps.join(", ")],
    )
}
