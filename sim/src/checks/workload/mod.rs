//! Checks the product's guarantees as invariants over single responses. To add a guarantee, add a function to
//! [`RULES`].
//!
//! The invariants apply to the responses that operations receive, and to probes, which are requests without side
//! effects. Each credential is probed on a node whenever its expected validity there changes, and again at intervals.
//! Probes also read every edited field, and try the credentials that less privileged callers know.

pub(crate) mod accounts;
mod following;
mod objects;
mod retries;

use std::sync::Arc;

use symbolon_core::state::View;
use symbolon_core::time::Now;

pub(crate) use self::objects::ObjectCheck;
use crate::checks::credentials::revocation;
use crate::checks::integrations::{activation, webhooks};
use crate::checks::{Evidence, Invariant, OnlyIn, ReplicationLog, Violation};
use crate::environment::conditions::FaultConditions;
use crate::observation::{has_failed_disk, is_missing_changes};
use crate::plan::Plan;
use crate::workload::Workload;
use crate::workload::client::{Client, OperationError, Outcome};
use crate::workload::credential::{Condition, Credential};
use crate::workload::exchange::{Exchange, ProbeProgress, ResponseRules};
use crate::workload::model::{EventStatus, Model, NodeKnowledge, RejectionCause, Verdict};
use crate::workload::operations::edit_admin_group;

pub(crate) static AUTHORITY: Invariant = Invariant {
    name: "authority",
    statement: "A caller gains no authority beyond its role, and commits nothing after being disabled or demoted.",
    evidence: Evidence::Mutant("ownership-unguarded"),
    observer: None,
    only_in: Some(OnlyIn::Turmoil("HTTP handlers authenticate the callers")),
};

pub(crate) static CREDENTIALS: Invariant = Invariant {
    name: "credentials",
    statement: "A node accepts a valid credential, and rejects one that is used up, suspended or expired.",
    evidence: Evidence::Calibration,
    observer: None,
    only_in: None,
};

pub(crate) static EDITS: Invariant = Invariant {
    name: "edits",
    statement: "An acknowledged edit is undone only by a later change, or by a concurrent change of the same field.",
    evidence: Evidence::Mutant("latest-edit-wins"),
    observer: None,
    only_in: None,
};

pub(crate) static REQUESTS: Invariant = Invariant {
    name: "requests",
    statement: "A node that is missing changes accepts and creates no credential; any 503 has a documented cause.",
    evidence: Evidence::Mutant("answers-behind"),
    observer: None,
    only_in: None,
};

pub(crate) static RESPONSES: Invariant = Invariant {
    name: "responses",
    statement: "Every response has the status and content that the manual specifies for its request.",
    evidence: Evidence::Mutant("cluster-lifetime-ignored"),
    observer: None,
    only_in: None,
};

/// A running node has finished with an abandoned request after this time.
const PROCESSING_MS: u64 = 2000;
/// How often verdicts are updated, and how often credentials are probed although their verdict is unchanged.
const VERDICT_UPDATE_INTERVAL_MS: u64 = 400;
const PROBE_ALL_INTERVAL_MS: u64 = 4000;
/// A lookup at peers is certain to finish in time only if a message and a commit together take at most this long.
const MAX_FAST_LATENCY_MS: u64 = 15;
/// This many recent requests may have used up a node's lookups for one address.
const LOOKUP_FLOOD_REQUESTS: usize = 150;

/// Describes how a response violates an invariant, if it does.
type Rule = fn(&InvariantInput<'_>) -> Option<String>;

static RULES: [(&Invariant, Rule); 6] = [
    (&AUTHORITY, check_authority),
    (&EDITS, check_durability),
    (&revocation::INVARIANT, check_revocation),
    (&CREDENTIALS, check_rejection),
    (&CREDENTIALS, check_validity),
    (&REQUESTS, check_availability),
];

struct InvariantInput<'a> {
    model: &'a Model,
    plan: &'a Plan,
    /// `None` for a probe.
    event: Option<usize>,
    rules: &'a ResponseRules,
    outcome: &'a Outcome,
    knowledge: &'a NodeKnowledge,
    view: Option<&'a View>,
    verdict: Verdict,
}

/// No sequence of requests gives a caller more authority than it was granted.
fn check_authority(case: &InvariantInput<'_>) -> Option<String> {
    let credential = case.rules.credential.as_ref()?;
    let is_allowed = !case.rules.is_privileged.clone()? | credential.may_administer();
    let holder = if credential.is_limited { "a limited caller" } else { "its caller" };
    let may_succeed = case.model.evaluate(&is_allowed, case.knowledge)?;
    case.model
        .tally
        .add_verdicts(AUTHORITY.name, u64::from(case.outcome.is_ok() || !may_succeed && case.is_decided()));

    (case.outcome.is_ok() && !may_succeed).then(|| {
        format!(
            "{} gives {holder} an administrator's authority{}",
            case.describe_subject(),
            case.explain_condition(&is_allowed)
        )
    })
}

/// An acknowledged edit is undone only by a change that saw it, or by a concurrent change of the same field that is
/// not laxer.
fn check_durability(case: &InvariantInput<'_>) -> Option<String> {
    let edit = case.rules.lacks.as_ref().filter(|edit| case.model.is_in_force(edit, case.knowledge))?;
    let (event, fact) = (case.describe_event(edit.event), edit.field.fact.name());
    Some(format!("{event} is undone: it must be {} that {fact}", edit.value))
}

/// A node never accepts a credential after it has received its revocation.
fn check_revocation(case: &InvariantInput<'_>) -> Option<String> {
    if !case.is_revoked() || case.rules.hides_refusal {
        return None;
    }
    case.model.tally.add_verdicts(revocation::INVARIANT.name, u64::from(case.is_decided()));
    describe_wrong_acceptance(case)
}

/// A node never accepts a credential that is used up, expired or suspended.
fn check_rejection(case: &InvariantInput<'_>) -> Option<String> {
    let must_fail = matches!(case.verdict, Verdict::MustReject(_)) && !case.is_revoked() && !case.rules.hides_refusal;
    case.model.tally.add_verdicts(CREDENTIALS.name, u64::from(must_fail && case.is_decided()));
    describe_wrong_acceptance(case)
}

fn describe_wrong_acceptance(case: &InvariantInput<'_>) -> Option<String> {
    case.outcome.as_ref().ok().filter(|()| !case.rules.hides_refusal)?;
    let (Verdict::MustReject(reason), Some(credential)) = (case.verdict, &case.rules.credential) else {
        let mut conditions = case.rules.conditions.iter();
        let (unmet, what) =
            conditions.find(|(condition, _)| case.model.evaluate(condition, case.knowledge) == Some(false))?;
        return Some(format!("{what}{}", case.explain_condition(unmet)));
    };
    let why = match reason {
        RejectionCause::RevokedBy(event) => {
            format!(", although the node has received its revocation: {}", case.describe_event(event))
        }
        RejectionCause::Expired => ", although it has expired".to_owned(),
        RejectionCause::Suspended => case.explain_condition(&credential.condition),
    };
    Some(format!("{} is accepted{why}", case.describe_subject()))
}

/// Nothing ends a credential but the events that the manual lists.
fn check_validity(case: &InvariantInput<'_>) -> Option<String> {
    case.model.tally.add_verdicts(CREDENTIALS.name, u64::from(case.is_decided() && case.must_succeed()));

    let Err(OperationError::Refused(why)) = case.outcome else { return None };
    case.must_succeed().then(|| format!("{} is rejected ({why}), although it is valid", case.describe_subject()))
}

/// A node that knows that it is missing changes validates nothing, and a ready node serves.
fn check_availability(case: &InvariantInput<'_>) -> Option<String> {
    let (view, terms, faults) = (case.view?, case.rules, &case.model.conditions);
    let reasons = || view.readiness.reasons.iter().map(|(reason, _)| *reason);
    let is_healthy = || {
        view.readiness.is_ready()
            && faults.faults(case.knowledge.node).process.is_some()
            && !faults.has_disk_fault(case.knowledge.node)
            && case.model.are_clocks_correct(case.knowledge)
    };

    let must_refuse = terms.credential.is_some() && !terms.hides_refusal && is_missing_changes(view);
    let needs_cause = matches!(case.outcome, Err(OperationError::Unavailable(_) | OperationError::Unanswered));
    case.model.tally.add_verdicts(REQUESTS.name, u64::from(must_refuse || needs_cause));

    let problem = match case.outcome {
        Ok(()) if must_refuse => {
            format!("is accepted by a node that is missing changes ({})", reasons().collect::<Vec<_>>().join(", "))
        }
        Ok(()) if terms.has_issued && reasons().any(|reason| ["unconfirmed", "long_absence"].contains(&reason)) => {
            "creates a credential on a node that may accept only restrictions".to_owned()
        }
        Err(OperationError::Unavailable(why))
            if is_healthy() && faults.changed_ms() < case.knowledge.began_ms && !case.may_wait_for_peers() =>
        {
            format!("gets 503 from a ready node ({why}), which no fault explains")
        }
        Err(OperationError::Unanswered) if is_healthy() && faults.changed_ms() < case.knowledge.began_ms => {
            "gets no response".to_owned()
        }
        _ => return None,
    };
    Some(format!("{} {problem}", case.describe_subject()))
}

impl InvariantInput<'_> {
    /// Whether the node accepted or rejected the request, instead of being unavailable.
    fn is_decided(&self) -> bool {
        matches!(self.outcome, Ok(()) | Err(OperationError::Refused(_)))
    }

    /// The model treats the redemption of a code as its revocation, but that is the end of every code.
    fn is_revoked(&self) -> bool {
        let is_code = self.rules.credential.as_ref().is_some_and(|credential| credential.of.name == "code");
        matches!(self.verdict, Verdict::MustReject(RejectionCause::RevokedBy(_))) && !is_code
    }

    fn must_succeed(&self) -> bool {
        let is_met =
            |(condition, _): &(Condition, String)| self.model.evaluate(condition, self.knowledge) == Some(true);
        self.rules.is_sufficient && self.verdict == Verdict::MustAccept && self.rules.conditions.iter().all(is_met)
    }

    /// Whether the manual's table of unreachable peers may explain a 503.
    fn may_wait_for_peers(&self) -> bool {
        if self.rules.needs_peers || self.model.may_replace_keys(self.knowledge) {
            return true;
        }
        if self.may_await_revocation() {
            return true;
        }
        let (faults, profile, gossip) = (&self.model.conditions, &self.plan.faults, self.plan.gossip.config());
        let detection_ms = (gossip.heartbeat * 2 + gossip.interval + gossip.round_timeout).as_millis() as u64;
        // A peer behind a one-way link keeps announcing changes that it cannot deliver.
        let is_one_way = |peer: &usize| !faults.faults(*peer).blocked.contains(&self.knowledge.node);
        let is_settled = faults.changed_ms() + detection_ms < self.knowledge.began_ms
            && !faults.faults(self.knowledge.node).blocked.iter().any(is_one_way)
            && !faults.is_lossy()
            && profile.latency.max.ms() + profile.commit.max.ms() <= MAX_FAST_LATENCY_MS;
        // An invalid credential may refer to a key, user or app that only an unreachable peer has.
        let is_plain_refusal = self.rules.is_sufficient && self.rules.credential.is_none();
        // All callers share one address, whose lookups are limited.
        let is_crowded = || {
            let recent = self.model.events.iter().filter(|event| event.began_ms + 20_000 > self.knowledge.began_ms);
            recent.filter(|event| event.node == self.knowledge.node).count() > LOOKUP_FLOOD_REQUESTS
        };
        !(self.must_succeed() || self.rules.is_guess || is_plain_refusal && is_settled && !is_crowded())
    }

    /// Manual: "A node that has only the notice returns 503 for the affected credentials".
    fn may_await_revocation(&self) -> bool {
        let has_notice =
            self.model.nodes[self.knowledge.node].pending_notice.was_active_since(self.knowledge.began_ms);
        // The ticket of a sign-in's first step is affected, even if the second factor is not.
        let needs_ticket = self.rules.credential.as_ref().is_some_and(|credential| credential.of.needs_ticket);
        has_notice && (needs_ticket || self.verdict != Verdict::MustAccept)
    }

    fn explain_condition(&self, condition: &Condition) -> String {
        match self.model.explain(condition, self.knowledge).join(" and ") {
            facts if facts.is_empty() => facts,
            facts => format!(", although {facts}"),
        }
    }

    fn describe_event(&self, event: usize) -> String {
        let event = &self.model.events[event];
        let (node, at_ms) = (&self.plan.nodes[event.node], event.began_ms);
        format!("\"{}\" on {node} at {}.{:03} s", event.title, at_ms / 1000, at_ms % 1000)
    }

    fn describe_subject(&self) -> String {
        let of = |credential: &Arc<Credential>| {
            format!("{} from {}", credential.title(), self.describe_event(credential.event))
        };
        self.rules.credential.as_ref().map_or("the request".to_owned(), of)
    }

    fn check(&self) -> Result<(), Violation> {
        let Some((invariant, problem)) = RULES.iter().find_map(|(invariant, rule)| Some((*invariant, rule(self)?)))
        else {
            return Ok(());
        };
        let context = self.event.map(|event| format!("{}: ", self.model.events[event].title)).unwrap_or_default();
        Err(invariant.violation(format!("{context}{problem}")).on(self.knowledge.node))
    }
}

impl Verdict {
    fn label(self) -> &'static str {
        match self {
            Verdict::MustAccept => "must-accept",
            Verdict::MustReject(_) => "must-reject",
            Verdict::Either => "either",
        }
    }
}

/// A node that is responding to requests.
pub(crate) struct ProbedNode {
    pub node: usize,
    pub view: Arc<View>,
    pub now: Now,
    pub is_disk_idle: bool,
}

/// Checks the responses since the last tick, and probes the nodes.
pub(crate) fn check(
    workload: &Workload,
    plan: &Plan,
    conditions: &FaultConditions,
    log: &ReplicationLog,
    at_ms: u64,
    mut nodes: impl Iterator<Item = ProbedNode>,
) -> Result<(), Violation> {
    let mut model = workload.model();
    model.record_conditions(conditions);
    if let Some((node, problem)) = model.malformed.take() {
        return Err(RESPONSES.violation(problem).on(node));
    }
    let exchanges = std::mem::take(&mut model.unchecked);
    exchanges.iter().try_for_each(|exchange| check_exchange(&mut model, plan, exchange))?;
    activation::check(&model, plan)?;
    webhooks::check_requests(&model)?;
    if std::mem::take(&mut model.wants_sweep) {
        model.nodes.iter_mut().for_each(|node| node.probes = ProbeProgress::default());
    }
    drop(model);
    exchanges.iter().try_for_each(|exchange| retries::check(workload, plan, log, exchange))?;
    nodes.try_for_each(|node| probe_node(workload, plan, at_ms, node))
}

fn check_exchange(model: &mut Model, plan: &Plan, exchange: &Exchange) -> Result<(), Violation> {
    let Exchange { event, terms, outcome, at, view } = exchange;
    let verdict =
        terms.credential.as_ref().map_or(Verdict::Either, |credential| model.expected_verdict(credential, at));
    if let Some(credential) = &terms.credential
        && matches!(outcome, Ok(()) | Err(OperationError::Refused(_)))
    {
        model.tally.increment("verdict", verdict.label());
        if model.has_concurrent_history(credential, *event) {
            model.tally.increment("concurrent-verdict", verdict.label());
        }
    }
    InvariantInput {
        model,
        plan,
        event: Some(*event),
        rules: terms,
        outcome,
        knowledge: at,
        view: view.as_deref(),
        verdict,
    }
    .check()?;
    model.version += 1;
    model.events[*event].has_right_clock = model.has_right_clock(at);
    let event = &mut model.events[*event];
    if outcome.is_ok() && terms.hides_refusal {
        event.status = match verdict {
            Verdict::MustAccept => EventStatus::Applied,
            Verdict::MustReject(RejectionCause::RevokedBy(_)) if !terms.has_effects_if_refused => {
                EventStatus::NoEffect
            }
            Verdict::MustReject(_) | Verdict::Either => EventStatus::Uncertain,
        };
    }
    Ok(())
}

/// Counts the edits whose values this view must show.
fn count_edit_verdicts(model: &Model, view: &View, knowledge: &NodeKnowledge) {
    let in_force = model.edits.iter().filter(|edit| model.is_in_force(edit, knowledge));
    model.tally.add_verdicts(EDITS.name, in_force.filter(|edit| (edit.field.read)(view).is_some()).count() as u64);
}

fn probe_node(workload: &Workload, plan: &Plan, at_ms: u64, probed: ProbedNode) -> Result<(), Violation> {
    let ProbedNode { node, view, now, is_disk_idle } = probed;
    let mut model = workload.model();
    if model.nodes[node].view.is_none() {
        return Ok(());
    }
    let is_settled = is_disk_idle && !has_failed_disk(&model.view(node));
    if model.conditions.changed_ms() + PROCESSING_MS < at_ms && is_settled {
        model.end_abandoned_requests(node, at_ms - PROCESSING_MS, at_ms);
    }
    let offset_ms = now.wall.0.abs_diff(model.conditions.calendar_ms(at_ms));
    model.clock_offset_ms = model.clock_offset_ms.max(offset_ms);
    let (version, epoch) = (model.version, model.nodes[node].epoch);
    let probes = &mut model.nodes[node].probes;
    let is_due = |(last_ms, last): (u64, u64), interval_ms| last != version && last_ms + interval_ms <= at_ms;
    if probes.epoch != epoch || is_due(probes.swept, PROBE_ALL_INTERVAL_MS) {
        *probes = ProbeProgress { epoch, swept: (at_ms, version), ..ProbeProgress::default() };
    } else if !is_due(probes.updated, VERDICT_UPDATE_INTERVAL_MS) {
        return Ok(());
    }
    probes.updated = (at_ms, version);
    let (at, credentials) = (model.knowledge_at(node, now), model.credentials.clone());
    let verdicts: Vec<Verdict> =
        credentials.iter().map(|credential| model.expected_verdict(credential, &at)).collect();
    let former = std::mem::replace(&mut model.nodes[node].probes.verdicts, verdicts.clone());
    drop(model);
    let client = Client::for_probe(workload.clone(), node, view.clone(), now);
    let check = |terms: ResponseRules, outcome: Outcome, verdict| {
        let (model, view) = (&*workload.model(), Some(&*view));
        InvariantInput { model, plan, event: None, rules: &terms, outcome: &outcome, knowledge: &at, view, verdict }
            .check()
    };
    for (credential, verdict) in credentials.iter().cloned().zip(verdicts) {
        if former.get(credential.number) == Some(&verdict) || verdict == Verdict::Either && !is_missing_changes(&view)
        {
            continue;
        }
        let outcome = Client::complete_probe((credential.of.present)(&client, &credential));
        let terms = ResponseRules { credential: Some(credential), is_sufficient: true, ..ResponseRules::default() };
        check(terms, outcome, verdict)?;
    }
    if is_missing_changes(&view) {
        return Ok(());
    }
    for credential in credentials.into_iter().filter(|it| it.is_escalation_candidate()) {
        if Client::complete_probe(Box::pin(edit_admin_group(&client, &credential))).is_ok() {
            let terms = ResponseRules {
                credential: Some(credential),
                is_privileged: Some(true.into()),
                ..ResponseRules::default()
            };
            check(terms, Ok(()), Verdict::Either)?;
        }
    }
    accounts::check(&workload.model(), &at, &view)?;
    count_edit_verdicts(&workload.model(), &view, &at);
    let edits = workload.model().edits.clone();
    for edit in edits.into_iter().filter(|edit| (edit.field.read)(&view) == Some(!edit.value)) {
        check(ResponseRules { lacks: Some(edit), ..ResponseRules::default() }, Ok(()), Verdict::Either)?;
    }
    Ok(())
}
