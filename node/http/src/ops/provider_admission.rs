//! Reports the upstream providers that admit more or fewer accounts than their administrator is likely to expect.

use symbolon_api::readiness::Condition;
use symbolon_core::delivery::{Alarm, AlarmCause};
use symbolon_core::fault::Message;
use symbolon_core::state::{SectionName, View};

use crate::app::App;

const PROVIDER_RULE_MISSING: Alarm = Alarm::per_node("provider_rule_missing", || {
    Message::new("provider_rule_missing", "an identity provider admits no new users: see `symbolon status`", &[])
});

/// The providers in this node's configuration that do not state who may join.
pub(super) fn causes(_: &App, view: &View) -> Vec<AlarmCause> {
    let describe = |name: &String| {
        Message::new(
            "provider_rule_missing_in_file",
            "the provider {name:?} creates no users: set allowed_groups or new_users in this node's configuration, \
             and reload the node",
            &[name],
        )
    };
    let providers = view.config.upstreams.iter().filter(|upstream| upstream.lacks_admission_rule);
    providers.map(|upstream| PROVIDER_RULE_MISSING.cause(describe(&upstream.name))).collect()
}

/// The warning about a provider that admits no one, or everyone without an administrator's confirmation.
pub fn admission_warning(view: &View, section: &SectionName) -> Option<Message> {
    let SectionName::Upstream(name) = section else { return None };

    if view.upstreams().any(|upstream| upstream.name == *name && upstream.admits_no_one) {
        return Some(Message::new(
            "provider_closed",
            "no one can sign in through the provider {name:?}, because allowed_groups is empty: add a group, or \
             remove the provider",
            &[name],
        ));
    }

    let is_unconfirmed = view.section(section).is_some_and(|stored| !stored.settings.has_admission_rule());
    is_unconfirmed.then(|| {
        Message::new(
            "provider_open",
            "every account at the provider {name:?} can create a user: set allowed_groups or new_users=no, or \
             confirm this with `symbolon settings set {section} new_users=yes`",
            &[name, section],
        )
    })
}

/// The warnings about all providers, for the status.
pub(crate) fn warnings(app: &App, view: &View) -> Vec<Condition> {
    let sections = app.settings.provider_sections();
    let messages = sections.iter().filter_map(|section| admission_warning(view, section));
    messages.map(|message| Condition { name: "provider_admission".to_owned(), detail: message.text }).collect()
}
