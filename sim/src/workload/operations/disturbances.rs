//! Decides whether a fault or another operation can explain a refusal during a procedure.
//!
//! A procedure works on scratch objects on one node. Apart from that node, it depends only on the shared settings, on
//! the members of the population that it names, and on the commands that involve other nodes or servers.

use symbolon_core::time::Now;

use super::general_settings::forbids_address_changes;
use super::*;
use crate::workload::knowledge::DeliveryStatus;
use crate::workload::model::{EventStatus, Model, NodeKnowledge, STARTUP_MS, Verdict, delivery_status};

/// The sections that affect users, sign-ins or emails, and so any procedure.
const GLOBAL_SECTIONS: [&str; 4] = ["policies", "accounts", "lifetimes", "mail"];
/// Somewhat less than the time for which a sign-in counts as recent.
const RECENT_SIGN_IN_MS: u64 = 14 * MINUTE_S * 1000;
/// A larger difference between a node's wall clock and its monotonic clock is a step or a skip.
const MAX_DRIFT_MS: u64 = 1000;
/// Parts of the commands whose results depend on other nodes.
const COMMANDS_WITH_PEERS: [&str; 5] = ["nodes=all", "/test", "action=test", "RECEIVED", "/deliveries"];
/// Parts of the commands whose results depend on a SCIM app or a webhook receiver.
const COMMANDS_WITH_RECEIVERS: [&str; 5] = ["/test", "RECEIVED", "/deliveries", "provisioning", "/offboarding"];
/// Occurs in the procedures that receive alarms.
const ALARM_WEBHOOK: &str = r#""send":"alarms""#;

/// How a line of a procedure is refused.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Symptom {
    RateLimit,
    /// The status is right, but an expected text, form or link is missing.
    MissingText,
    /// LDAP's equivalent of 503, which a refusal becomes if a lookup at peers times out.
    LdapUnavailable,
    Other,
}

/// What a procedure depends on, and the state in which it began.
pub(super) struct Dependencies {
    text: &'static str,
    began: Now,
    knowledge: NodeKnowledge,
    epoch: u64,
    has_mail_fault: bool,
    /// The administrator's sessions that the procedure has used.
    pub sessions: Vec<Arc<Credential>>,
    /// The procedure's own requests.
    pub events: Vec<usize>,
}

fn has_word(text: &str, word: &str) -> bool {
    text.split(|letter: char| !letter.is_ascii_alphanumeric()).any(|it| it == word)
}

/// Whether the line depends on a scratch receiver that has had an outage. Retries can back off beyond its end.
fn needs_failed_receiver(cx: &Client, line: &str) -> bool {
    let is_named = |host: &str| host.split_once('.').is_some_and(|(name, _)| has_word(line, name));
    COMMANDS_WITH_RECEIVERS.iter().any(|part| line.contains(part))
        && cx.workload.receivers().state().outages.iter().any(|outage| is_named(&outage.host))
}

/// The fact that a request sets if it saves a shared section of the settings.
pub(super) fn saved_section(request: &HttpRequest) -> Option<Condition> {
    let rest = request.path.trim_start_matches("/ui/").strip_prefix("settings")?;
    let section = rest.split(['/', '?']).nth(1).unwrap_or("pages");
    let body = request.body.as_ref().map(|(_, body)| String::from_utf8_lossy(body)).unwrap_or_default();
    let is_test = rest.ends_with("/test") || body.contains("action=test");
    (request.method != hyper::Method::GET && !is_test).then(|| is_saved(section))
}

/// Unlike [`is_edited`], this does not affect the verdicts of credentials and edits.
pub(super) fn is_saved(section: &str) -> Condition {
    Condition::Fact(format!("the section {section} is saved"))
}

impl Dependencies {
    pub fn new(cx: &Client, text: &'static str) -> Dependencies {
        let has_mail_fault = cx.gateway().external_services(cx.node).mail_fault().is_some();
        let (began, model) = (cx.now(), cx.workload.model());
        let (knowledge, epoch) = (model.knowledge_at(cx.node, began), model.nodes[cx.node].epoch);
        Dependencies { text, began, knowledge, epoch, has_mail_fault, sessions: Vec::new(), events: Vec::new() }
    }

    /// What can explain that this line is refused. `None` if it must succeed.
    pub fn explain(&self, cx: &Client, line: &str, symptom: Symptom) -> Option<&'static str> {
        let has_mail_fault = self.has_mail_fault || cx.gateway().external_services(cx.node).mail_fault().is_some();
        // A node waits for all recipients of one notification before it sends the next.
        let may_wait_for_recipient = line.starts_with("RECEIVED")
            && self.text.contains(ALARM_WEBHOOK)
            && cx.workload.receivers().state().outages.iter().any(|outage| outage.host.ends_with("x.hooks.example"));
        let has_receiver_fault = may_wait_for_recipient || needs_failed_receiver(cx, line);
        let (now, model) = (cx.now(), cx.workload.model());
        if model.is_undisturbed() {
            return None;
        }
        let mut at = self.knowledge.clone();
        model.extend_knowledge(&mut at, usize::MAX, now);
        let reasons = [
            // `credentials` checks this sign-in.
            (line.starts_with("as "), "the administrator cannot sign in"),
            (symptom == Symptom::RateLimit, "all callers share one address"),
            // A sign-in does not wait for this write, which can queue behind those of other requests.
            (symptom == Symptom::MissingText && line.contains("/sessions"), "the list of sessions may be behind"),
            (has_mail_fault && has_word(self.text, "MAIL"), "the mail server fails"),
            (has_receiver_fault, "the receiver has failed"),
        ];
        first_reason(reasons)
            .or_else(|| self.explain_by_fault(&model, now, line, symptom))
            .or_else(|| self.explain_by_change(&model, &at, now))
    }

    fn explain_by_fault(&self, model: &Model, now: Now, line: &str, symptom: Symptom) -> Option<&'static str> {
        let (node, faults) = (self.knowledge.node, &model.conditions);
        // The model learns of faults only at the next tick.
        let has_jumped = (self.began.wall.0 + (now.tick.0 - self.began.tick.0)).abs_diff(now.wall.0) > MAX_DRIFT_MS;
        let is_ready = model.nodes[node].epoch == self.epoch && model.view(node).readiness.is_ready();
        let are_all_ready = model.nodes.iter().all(|it| it.view.as_ref().is_some_and(|it| it.readiness.is_ready()));
        let may_lack_peer = model.has_slow_network || faults.changed_ms() >= STARTUP_MS || !are_all_ready;
        let may_be_late = model.has_slow_network || faults.changed_ms() >= self.began.tick.0;
        let command = line.split(" ; ").next().unwrap_or(line);
        let involves_peers =
            symptom == Symptom::LdapUnavailable || COMMANDS_WITH_PEERS.iter().any(|part| command.contains(part));
        // Emails, logout tokens and some writes follow the response.
        let is_timed = symptom == Symptom::MissingText || self.text.contains("\nwait ");
        first_reason([
            (!model.has_audit_log && has_word(self.text, "audit"), "the node has no audit log"),
            (!is_ready, "the node was not ready"),
            (faults.has_disk_fault(node), "the node's disk has a fault"),
            // What was written under a wrong clock keeps its time.
            (has_jumped || faults.has_clock_fault_since(0), "a clock was wrong"),
            (involves_peers && may_lack_peer, "a peer may be unreachable"),
            (is_timed && may_be_late, "the node may be delayed"),
        ])
    }

    fn explain_by_change(&self, model: &Model, at: &NodeKnowledge, now: Now) -> Option<&'static str> {
        let populate = Operation::find_by_name("populate").map(|it| it.title);
        let is_foreign =
            |event: usize| !self.events.contains(&event) && Some(&*model.events[event].title) != populate;
        let is_written = |fact: &str| model.possible_writes(fact, at).any(|(event, _)| is_foreign(event));
        let is_certain = |condition: Condition| model.evaluate(&condition, at) == Some(true);
        let names = |name: &&&str| has_word(self.text, name);

        let mut population = LOCAL_USERS.iter().chain(APPS).chain(&[INTROSPECTOR]).filter(names);
        let is_populated = is_certain(has_saved_policies()) && population.all(|name| is_certain(exists(name)));
        // The group comes from the users file, which a new node imports only after synchronizing. Creating root
        // requires the group.
        let may_lack_admins = has_word(self.text, ADMINS) && !is_certain(exists(ROOT));
        let mut shared = ["jan", HELP_DESK, DIRECTORY_USER, WIKI, STAFF].iter().filter(names);
        let is_changed = shared.any(|name| model.writes.keys().any(|fact| has_word(fact, name) && is_written(fact)));

        let mut sections = GLOBAL_SECTIONS.iter().chain(["pages", "keycloak", "backups"].iter().filter(names));
        let has_new_settings = is_written(forbids_address_changes().name())
            || self.text.contains(ALARM_WEBHOOK) && is_written(is_saved("notifications").name())
            || sections.any(|it| is_written(is_saved(it).name()) || is_written(is_edited(it).name()));

        let is_administrator = is_active(ROOT) & has_role(ROOT, ADMINS) & !has_factor(ROOT);
        let is_usable = |session: &Arc<Credential>| {
            model.expected_verdict(session, &model.knowledge_at(at.node, now)) == Verdict::MustAccept
                && now.wall.0 < model.events[session.event].wall_ms.start + RECENT_SIGN_IN_MS
        };
        let has_lost_access = has_word(self.text, ROOT) && !is_certain(is_administrator);

        // These also end the credentials that the procedure has obtained so far.
        let scopes = [cluster_scope(), procedure_tokens(), account(ROOT), created_links(ROOT)];
        let is_revoked =
            scopes.iter().filter_map(|scope| model.revocations.get(scope)).flatten().any(|(event, _)| {
                model.events[*event].status != EventStatus::NoEffect
                    && delivery_status(&at.received, *event) == DeliveryStatus::Maybe
            });
        first_reason([
            (has_lost_access || !self.sessions.iter().all(is_usable), "the administrator may have lost access"),
            (is_revoked, "credentials were revoked meanwhile"),
            (!is_populated, "the node may lack a shared user or app"),
            (may_lack_admins, "the node may lack the administrator group"),
            (is_changed, "a shared user, group or app has changed"),
            (has_new_settings, "a shared setting has changed"),
        ])
    }
}

fn first_reason<const N: usize>(reasons: [(bool, &'static str); N]) -> Option<&'static str> {
    reasons.into_iter().find_map(|(applies, reason)| applies.then_some(reason))
}
