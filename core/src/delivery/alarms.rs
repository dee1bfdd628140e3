//! Decides when a node notifies administrators of an alarm, and of its end.
//!
//! The state is in memory, so that a node with a full disk can report it. The node that has reported an alarm also
//! reports its end. A restart or a partition can therefore repeat a message.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Backoff, ObservedCause, RetryState};
use crate::crdt::NodeId;
use crate::fault::Message;
use crate::state::{SectionName, SettingValue, View};
use crate::time::{Now, Tick, Wall};

/// An alarm has cleared once it has been absent this long, or for the configured delay if that is shorter.
const CLEAR_DELAY: Duration = Duration::from_secs(60);
/// An alarm that is raised this often, without a pause of [`QUIET_PERIOD`], is flapping.
const MAX_RAISES: u32 = 3;
/// A flapping alarm stays raised until it has been absent this long. Delaying the raise instead could hide an outage.
const QUIET_PERIOD: Duration = Duration::from_secs(3600);
/// The longest time between two observations.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(15);
/// The alarm about a member that does not respond.
const NODE_UNREACHABLE: &str = "node_unreachable";
/// The alarm of a member whose notifications do not reach a recipient.
const NOTIFICATION_FAILING: &str = "notification_failing";
/// The unready reason of a node that has left or was expelled.
const NOT_A_MEMBER: &str = "not_a_member";

/// Where alarms are sent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlarmRecipient {
    /// An email address.
    Email(String),
    /// The name of a webhook.
    Webhook(String),
}

/// The section `notifications`, and the webhooks that receive alarms.
#[derive(Clone, Debug)]
pub struct NotificationSettings {
    /// All recipients, including paused webhooks.
    pub recipients: Vec<AlarmRecipient>,
    /// How long an alarm must last before it is reported.
    pub delay: Duration,
}

impl NotificationSettings {
    /// The settings in this state.
    pub fn from_view(view: &View) -> NotificationSettings {
        let section = view.section(&SectionName::Notifications).map(|section| &section.settings);
        let emails = section.into_iter().flat_map(|it| it.list("emails")).cloned().map(AlarmRecipient::Email);
        let webhooks =
            view.webhooks().filter(|it| it.options.sends_alarms).map(|it| AlarmRecipient::Webhook(it.name));
        let delay_s = match section.and_then(|it| it.values.get("delay_seconds")) {
            Some(SettingValue::Number(seconds)) => (*seconds).max(1),
            _ => 120,
        };
        let recipients = emails.chain(webhooks).collect();
        NotificationSettings { recipients, delay: Duration::from_secs(delay_s) }
    }

    /// The time between two observations.
    pub fn poll_interval(&self) -> Duration {
        (self.delay / 4).min(MAX_POLL_INTERVAL)
    }
}

/// What a node has just learned about another member.
#[derive(Clone, Debug)]
pub struct PeerObservation {
    /// The member.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// The names of its alarms; `None` if it is unreachable.
    pub alarms: Option<Vec<String>>,
    /// The keys of their causes. Empty if the member reported only the names.
    pub causes: Vec<u64>,
}

impl PeerObservation {
    /// Whether other members can leave shared alarms to it. It may be the only one that cannot reach a recipient.
    fn delivers_notifications(&self) -> bool {
        self.alarms.as_ref().is_some_and(|names| names.iter().all(|it| it != NOTIFICATION_FAILING))
    }

    fn has_cause(&self, cause: &ObservedCause) -> bool {
        let has_alarm = self.alarms.as_ref().is_some_and(|names| names.contains(&cause.name));
        has_alarm && (self.causes.is_empty() || self.causes.contains(&cause.key))
    }
}

/// The start or the end of an alarm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlarmNotice {
    /// The name of the alarm, or of the reason why the node is not ready.
    pub name: String,
    /// Its latest descriptions, which can name users. Those that are new to the recipient come first.
    pub details: Vec<String>,
    /// When it was raised.
    pub raised_at: Wall,
    /// Whether it has ended.
    pub is_cleared: bool,
    /// Whether its next interruptions will not be reported.
    pub is_flapping: bool,
    peer: Option<NodeId>,
    /// The cause of each description.
    pub(super) causes: Vec<ObservedCause>,
    /// When it last gained a cause.
    pub(super) extended_at: Tick,
}

impl AlarmNotice {
    fn with_causes(&self, causes: Vec<ObservedCause>) -> AlarmNotice {
        AlarmNotice { details: causes.iter().map(|cause| cause.text.clone()).collect(), causes, ..self.clone() }
    }
}

/// An alarm's name, and the unreachable member if it is about one.
type AlarmKey = (String, Option<NodeId>);

#[derive(Debug, Default)]
struct TrackedAlarm {
    /// The start of the current occurrence, which short interruptions do not end.
    since: Option<Tick>,
    absent_since: Option<Tick>,
    raises: u32,
    raised: Option<AlarmNotice>,
    /// When each cause was last present. One that returns within [`QUIET_PERIOD`] is not new.
    recent_causes: BTreeMap<u64, Tick>,
}

#[derive(Debug, Default)]
struct RecipientState {
    /// The alarms that the recipient knows to be raised.
    reported: BTreeMap<AlarmKey, AlarmNotice>,
    /// The recent causes of those alarms that it has received.
    known_causes: BTreeMap<AlarmKey, BTreeSet<u64>>,
    retry: RetryState,
}

/// One node's alarms, and what each recipient knows of them. There is no queue: a message is the difference.
#[derive(Debug, Default)]
pub struct AlarmMonitor {
    alarms: BTreeMap<AlarmKey, TrackedAlarm>,
    recipients: BTreeMap<AlarmRecipient, RecipientState>,
}

impl AlarmMonitor {
    /// Like [`AlarmMonitor::observe_causes`], for names and descriptions. Only its position identifies each cause.
    pub fn observe(
        &mut self,
        settings: &NotificationSettings,
        (own, alarms): (NodeId, &[(String, String)]),
        peers: &[PeerObservation],
        now: Now,
    ) {
        let causes = Vec::from_iter(alarms.iter().enumerate().map(|(index, (name, detail))| {
            let position = alarms[..index].iter().filter(|(other, _)| other == name).count();
            ObservedCause::from_text(name, position.to_string(), detail)
        }));
        self.observe_causes(settings, own, &causes, peers, now);
    }

    /// Records the causes of this node's alarms and unready reasons, and the state of its peers.
    pub fn observe_causes(
        &mut self,
        settings: &NotificationSettings,
        own: NodeId,
        causes: &[ObservedCause],
        peers: &[PeerObservation],
        now: Now,
    ) {
        self.recipients.retain(|recipient, _| settings.recipients.contains(recipient));

        // Members reject a former member's queries, and its other alarms describe data that is no longer updated.
        let (causes, peers) = match causes.iter().find(|cause| cause.name == NOT_A_MEMBER) {
            Some(removal) => (std::slice::from_ref(removal), &[][..]),
            None => (causes, peers),
        };

        let lower = Vec::from_iter(peers.iter().filter(|it| it.node < own && it.delivers_notifications()));
        let lost = peers.iter().filter(|peer| peer.alarms.is_none()).map(|peer| {
            let detail = Message::from(format!("{} is unreachable: start it, or check the network", peer.name));
            (ObservedCause::new(NODE_UNREACHABLE, &detail), Some(peer.node), lower.is_empty())
        });

        // Some causes of cluster-wide alarms are visible only on some nodes, so lower members must have all of them.
        let is_covered = |cause: &ObservedCause| cause.is_cluster_wide && lower.iter().any(|it| it.has_cause(cause));
        let mut own_alarms = BTreeSet::new();
        own_alarms.extend(causes.iter().filter(|cause| !is_covered(cause)).map(|cause| cause.name.as_str()));
        let local = causes.iter().map(|cause| (cause.clone(), None, own_alarms.contains(cause.name.as_str())));

        let mut present = BTreeMap::<AlarmKey, Vec<ObservedCause>>::new();
        for (cause, peer, is_responsible) in lost.chain(local) {
            let key = (cause.name.clone(), peer);
            // An alarm does not clear merely because a lower member has returned.
            if is_responsible || self.alarms.get(&key).is_some_and(|alarm| alarm.raised.is_some()) {
                self.alarms.entry(key.clone()).or_default();
                present.entry(key).or_default().push(cause);
            }
        }
        self.alarms.retain(|key, alarm| match present.remove(key) {
            Some(causes) => {
                alarm.record_presence(key, causes, settings.delay, now);
                true
            }
            None => alarm.record_absence(settings.delay, now.tick) < QUIET_PERIOD,
        });
    }

    /// What to send to a recipient now, in one message. It is empty while a failed attempt backs off.
    pub fn pending(&mut self, recipient: &AlarmRecipient, now: Tick) -> Vec<AlarmNotice> {
        let state = self.recipients.entry(recipient.clone()).or_default();
        if now < state.retry.not_before {
            return Vec::new();
        }

        let mut notices = Vec::new();
        for (key, alarm) in &self.alarms {
            let Some(notice) = &alarm.raised else { continue };
            let mut known = state.known_causes.get_mut(key);
            if let Some(known) = &mut known {
                known.retain(|cause| alarm.recent_causes.contains_key(cause));
            }

            // New causes come first, because a long message is truncated.
            let is_new = |cause: &ObservedCause| known.as_ref().is_none_or(|known| !known.contains(&cause.key));
            let (new, old): (Vec<_>, Vec<_>) = notice.causes.iter().cloned().partition(is_new);
            if !new.is_empty() {
                notices.push(notice.with_causes([new, old].concat()));
            }
        }

        for (key, sent) in &state.reported {
            if self.alarms.get(key).is_none_or(|alarm| alarm.raised.is_none()) {
                notices.push(AlarmNotice { is_cleared: true, is_flapping: false, ..sent.clone() });
            }
        }
        notices
    }

    /// Records that a recipient has accepted these notices.
    pub fn record_delivery(&mut self, recipient: &AlarmRecipient, notices: Vec<AlarmNotice>) {
        let state = self.recipients.entry(recipient.clone()).or_default();
        state.retry = RetryState::default();
        for notice in notices {
            let key = (notice.name.clone(), notice.peer);
            if notice.is_cleared {
                state.reported.remove(&key);
                state.known_causes.remove(&key);
            } else {
                state.known_causes.entry(key.clone()).or_default().extend(notice.causes.iter().map(|it| it.key));
                state.reported.insert(key, notice);
            }
        }
    }

    /// Postpones the next message to a recipient, by at least the time that it has asked for.
    pub fn record_failure(&mut self, recipient: &AlarmRecipient, retry_after: Option<Duration>, now: Tick) {
        let retry = &mut self.recipients.entry(recipient.clone()).or_default().retry;
        retry.record_failure(Backoff::WEBHOOK, now);
        retry.not_before = retry.not_before.max(now.after(retry_after.unwrap_or_default()));
    }
}

impl TrackedAlarm {
    fn record_presence(&mut self, (name, peer): &AlarmKey, causes: Vec<ObservedCause>, delay: Duration, now: Now) {
        self.absent_since = None;
        let has_lasted = now.tick.since(*self.since.get_or_insert(now.tick)) >= delay;
        if let Some(notice) = &mut self.raised {
            if causes.iter().any(|cause| !self.recent_causes.contains_key(&cause.key)) {
                // Causes that follow each other closely share one message.
                if now.tick.since(notice.extended_at) < delay {
                    return;
                }
                notice.extended_at = now.tick;
            }
            *notice = notice.with_causes(causes);
        } else if has_lasted {
            self.raises += 1;
            self.raised = Some(AlarmNotice {
                name: name.clone(),
                details: causes.iter().map(|cause| cause.text.clone()).collect(),
                raised_at: now.wall,
                is_cleared: false,
                is_flapping: self.raises >= MAX_RAISES,
                peer: *peer,
                causes,
                extended_at: now.tick,
            });
        }

        let current = self.raised.iter().flat_map(|notice| &notice.causes);
        self.recent_causes.extend(current.map(|cause| (cause.key, now.tick)));
        self.recent_causes.retain(|_, seen| now.tick.since(*seen) < QUIET_PERIOD);
    }

    /// Returns how long the alarm has been absent.
    fn record_absence(&mut self, delay: Duration, now: Tick) -> Duration {
        let absence = now.since(*self.absent_since.get_or_insert(now));
        if absence >= delay.min(CLEAR_DELAY) && self.raises < MAX_RAISES {
            (self.since, self.raised) = (None, None);
        }
        absence
    }
}
