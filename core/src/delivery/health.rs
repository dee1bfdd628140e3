//! One node's health records of the mail server, the upstream providers and the recipients of alarms.
//!
//! They are in memory, so that they need no working disk, and anonymous requests cause no writes. SCIM apps and event
//! webhooks instead share a replicated [`DeliveryFailure`], because the nodes take turns sending to them.

use std::collections::BTreeMap;

use super::{AlarmRecipient, Failure};
use crate::state::{CollectionValue, DeliveryFailure, SectionName, StoredSection, View};
use crate::time::{Tick, Wall};

/// A configured system to which a node sends requests.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Dependency {
    /// The SMTP server.
    MailServer,
    /// The upstream provider with this name.
    Provider(String),
    /// An address or a webhook that receives alarms.
    Recipient(AlarmRecipient),
}

impl Dependency {
    /// The section that configures it.
    pub fn section(&self) -> SectionName {
        match self {
            Dependency::MailServer => SectionName::Mail,
            Dependency::Provider(name) => SectionName::Upstream(name.clone()),
            Dependency::Recipient(AlarmRecipient::Email(_)) => SectionName::Notifications,
            Dependency::Recipient(AlarmRecipient::Webhook(name)) => SectionName::Webhook(name.clone()),
        }
    }

    /// Whether a section's page and test cover it. Those of `notifications` cover every recipient.
    pub fn belongs_to(&self, section: &SectionName) -> bool {
        self.section() == *section
            || matches!((self, section), (Dependency::Recipient(_), SectionName::Notifications))
    }

    fn settings_written(&self, view: &View) -> Option<Wall> {
        view.written(StoredSection::COLLECTION, &self.section().to_string())
    }

    fn is_in_use(&self, view: &View) -> bool {
        match self {
            Dependency::MailServer => {
                view.section(&SectionName::Mail).is_some() || view.is_overridden(&SectionName::Mail)
            }
            Dependency::Provider(name) => view.upstreams().any(|provider| provider.name == *name),
            Dependency::Recipient(AlarmRecipient::Email(address)) => view
                .section(&SectionName::Notifications)
                .is_some_and(|section| section.settings.list("emails").contains(address)),
            Dependency::Recipient(AlarmRecipient::Webhook(name)) => {
                view.webhook(name).is_some_and(|webhook| webhook.options.sends_alarms && !webhook.is_paused)
            }
        }
    }
}

/// What a failure implies about the time after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// It may have ended unnoticed, as an outage can. Only a later failure shows that it has lasted.
    Transient,
    /// It counts until a request succeeds, as for a rejected secret.
    Lasting,
}

/// A dependency's failures since its last success.
#[derive(Clone, Debug)]
pub struct HealthRecord {
    /// The latest error, on one line.
    pub problem: String,
    first_failure: Tick,
    latest_failure: Tick,
    kind: FailureKind,
    settings_written: Option<Wall>,
}

impl HealthRecord {
    /// Whether the failure has lasted long enough for an alarm.
    pub fn is_persistent(&self, now: Tick) -> bool {
        let failing_until = if self.kind == FailureKind::Lasting { now } else { self.latest_failure };
        failing_until.since(self.first_failure) >= DeliveryFailure::ALARM_DELAY
    }
}

/// The records of the failing dependencies. The settings bound their number.
#[derive(Debug, Default)]
pub struct DependencyHealth(BTreeMap<Dependency, HealthRecord>);

impl DependencyHealth {
    /// Records a failed request.
    pub fn record_failure(&mut self, view: &View, failed: Dependency, kind: FailureKind, problem: &str, now: Tick) {
        let earlier = self.failing(view).get(&failed);
        let record = HealthRecord {
            problem: Failure::new(problem).problem,
            first_failure: earlier.map_or(now, |record| record.first_failure),
            latest_failure: now,
            kind: if earlier.is_some_and(|it| it.kind == FailureKind::Lasting) { FailureKind::Lasting } else { kind },
            settings_written: failed.settings_written(view),
        };
        self.0.insert(failed, record);
    }

    /// Records a successful request.
    pub fn record_success(&mut self, dependency: &Dependency) {
        self.0.remove(dependency);
    }

    /// Records that a test of a section's current settings has passed.
    pub fn record_passed_test(&mut self, section: &SectionName) {
        self.0.retain(|dependency, _| !dependency.belongs_to(section));
    }

    /// The current records. Changing a dependency's settings discards its record, which describes the former ones.
    pub fn failing(&mut self, view: &View) -> &BTreeMap<Dependency, HealthRecord> {
        self.0.retain(|it, record| it.is_in_use(view) && it.settings_written(view) == record.settings_written);
        &self.0
    }
}
