//! Handles the responses to a simulation plan's requests. It stores each result, such as a token, under the name that
//! the plan gives it, and passes it to the invariant checks.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use symbolon_core::state::{EntryId, View};
use symbolon_core::time::Wall;
use symbolon_engine::report::skipped;

use super::actions::repeat;
use super::request::BindNamesFn;
use super::{RunState, SimulatedCluster, newcomers, node_snapshot, operations, recording, scheduler};
use crate::client::{Call, CallResult, PasswordLinkCall};
use crate::coverage::Situation;
use crate::model::IntrospectionResult;
use crate::observation::{MintedToken, Moment, Observation, is_missing_changes};
use crate::plan::AnchorEvent;
use crate::plan::action::{Introspect, Redeem, Refresh, StepAction};
use crate::workload::shared_title::SharedTitle;

/// A call that is under way.
pub struct PendingCall {
    pub node: usize,
    pub verb: StepAction,
    /// The index of the call's step among the acts of the plan, and in the history.
    pub(crate) entry_index: usize,
    step: Option<usize>,
    /// For a workload operation, the title that it refines while it runs.
    title: Option<SharedTitle>,
    call: Call,
    bind_names: Option<BindNamesFn>,
    asked_ms: u64,
    /// The view and the clock of the node at the time of the call.
    initial_state: Option<(Arc<View>, Wall)>,
    /// The views that the node has published since the call began.
    pub later: Vec<Arc<View>>,
    /// For an introspection, the index of the token among all tokens, and whether the caller may introspect it. The
    /// token's name would not do, because the plan may give that name to another token meanwhile.
    token: Option<(usize, bool)>,
}

impl PendingCall {
    /// Whether the node knew that it was expelled or had lost a clock vote. Scenarios send requests to such a node to
    /// show that they have no effect.
    fn went_to_excluded_node(&self) -> bool {
        let mut reasons = self.initial_state.iter().flat_map(|(view, _)| &view.readiness.reasons);
        reasons.any(|(reason, _)| matches!(*reason, "not_a_member" | "clock_outvoted"))
    }

    /// The text that the timeline shows for an error of this call.
    fn reason(&self, error: &str) -> String {
        operations::plain_reason(&self.title.as_ref().map_or_else(|| error.to_owned(), |title| title.explain(error)))
    }

    pub fn new(
        cluster: &mut dyn SimulatedCluster,
        node: usize,
        verb: &StepAction,
        call: Call,
        learn: BindNamesFn,
    ) -> PendingCall {
        let token = match verb {
            StepAction::Introspect(introspect) => introspection_target(cluster, introspect),
            _ => None,
        };
        let title = cluster.run().names.workload.watch_title(node, verb);
        let asked = cluster.shown(node).map(|view| (view, cluster.now(node).wall));
        PendingCall {
            node,
            verb: verb.clone(),
            entry_index: cluster.run().script.current(),
            step: cluster.recorder().and_then(|recorder| recorder.last_requested()),
            title,
            call,
            bind_names: Some(learn),
            asked_ms: cluster.at_ms(),
            initial_state: asked,
            later: Vec::new(),
            token,
        }
    }
}

/// The index of an introspected token, and whether the caller may know about it. Every client may know about its own
/// tokens, and a client that was created with `audits` about all.
fn introspection_target(
    cluster: &dyn SimulatedCluster,
    Introspect { token, by }: &Introspect,
) -> Option<(usize, bool)> {
    let run = cluster.run();
    let owner = run.names.token_client(token)?;
    let by = by.as_ref().map_or(Some(owner), |by| run.names.client(by))?;
    let may_know = by.id == owner.id || by.audits;
    Some((*run.named.get(token)?, may_know))
}

/// Registers a call that is made now. Returns its number.
pub(crate) fn track_call(cluster: &mut dyn SimulatedCluster, pending: PendingCall) -> u64 {
    let number = cluster.run_mut().next_call_number();
    cluster.with_recorder(|recorder| {
        recorder.await_response(pending.step);
        recorder.operation_began(number, pending.node, || operations::request_json(&pending.verb))
    });
    cluster.run_mut().open.insert(number, pending);
    scheduler::register_call(cluster, number);
    number
}

/// Gives the steps of all pending workload operations the titles that these have reported so far.
pub(super) fn retitle_pending_steps(run: &mut RunState) {
    let Some(recorder) = &mut run.recorder else { return };
    for pending in run.open.values() {
        if let Some(title) = &pending.title {
            recorder.retitle_step(pending.step, title.with_note());
        }
    }
}

/// Records the row of a call that returned no error.
fn record_completion(cluster: &mut dyn SimulatedCluster, pending: &PendingCall) {
    cluster.with_recorder(|recorder| {
        recorder.resume_step(pending.step);
        let Some(title) = &pending.title else { return recorder.record_success(pending.node) };
        let outcome = recorder.translate(&operations::plain_reason(&title.outcome()));
        if outcome.starts_with(skipped::PREFIX) {
            return recorder.record_no_effect(&outcome);
        }
        let title = recorder.retitle_step(pending.step, title.with_note());
        recorder.record_result(pending.node, format!("{title}: {outcome}"), &[]);
    });
}

/// Handles the result of a call, or the reason why it was refused.
pub(crate) fn handle_result(cluster: &mut dyn SimulatedCluster, number: u64, result: Result<CallResult, String>) {
    retitle_pending_steps(cluster.run_mut());
    let is_awaited = scheduler::complete_call(cluster, number);
    let Some(mut pending) = cluster.run_mut().open.remove(&number) else { return };
    cluster.run().anchors.record(pending.node, AnchorEvent::Response);
    repeat::crash_after_response(cluster, pending.entry_index, pending.node);
    cluster.with_recorder(|recorder| {
        recorder.operation_returned(number, |recorder| operations::response_json(recorder, &result))
    });
    cluster.with_recorder(|recorder| recorder.resume_step(pending.step));
    let succeeded = result.is_ok();
    if let Err(why) = &result {
        let (at_ms, RunState { plan, checks, conditions, .. }) = (cluster.at_ms(), cluster.run_mut());
        checks.observe_rejection(Moment { at_ms, node: pending.node, plan, conditions }, &pending.call, why);
    }
    match &result {
        Ok(result) => {
            if let Call::PasswordLink(PasswordLinkCall::Use { link, .. }) = &pending.call
                && cluster.run_mut().names.record_link_use(link, pending.node)
            {
                cluster.run_mut().coverage.hit(Situation::LinkUsedApart);
            }
            cluster.observe(
                pending.node,
                &Observation::CallSucceeded { call: &pending.call, asked_ms: pending.asked_ms, heard: result },
            );
            cluster.run_mut().targets.record(&pending.verb);
            let learn = pending.bind_names.take();
            learn.into_iter().for_each(|learn| learn(&mut cluster.run_mut().names, result));
        }
        Err(why) if is_awaited && pending.went_to_excluded_node() && !scheduler::must_be_refused(cluster) => {
            cluster.with_recorder(|recorder| recorder.last_request_failed(&pending.reason(why)));
        }
        Err(why) if is_awaited => {
            // The history keeps the first reason for a step, and the scheduler needs the complete one.
            cluster.with_recorder(|recorder| recorder.last_request_failed(&pending.reason(why)));
            cluster.refuse(why);
        }
        Err(why) => {
            cluster.with_recorder(|recorder| {
                recorder.resume_step(pending.step);
                recorder.record_no_effect(&pending.reason(why));
            });
            cluster.run_mut().script.refused_unawaited.insert(pending.entry_index, why.clone());
        }
    }
    match (&pending.verb, result) {
        (StepAction::Token(token), Ok(CallResult::Token(value))) => {
            on_token_issued(cluster, pending.node, &token.token, value)
        }
        (
            StepAction::Redeem(Redeem { token: Some(name), .. })
            | StepAction::Refresh(Refresh { token: Some(name), .. }),
            Ok(CallResult::Tokens { access, .. }),
        ) => on_token_issued(cluster, pending.node, name, access),
        (StepAction::Join(join), Ok(CallResult::Admitted(admission))) => {
            newcomers::start_admitted_node(cluster, &join.node, admission)
        }
        (StepAction::Introspect(introspect), result) => {
            let active = match result {
                Ok(CallResult::Active(active)) => Some(active),
                _ => None,
            };
            on_introspection(cluster, &pending, &introspect.token, active);
        }
        _ => {}
    }
    if succeeded {
        record_completion(cluster, &pending);
    }
}

/// Drops the pending calls to a node whose process has exited, because they will get no response.
pub(crate) fn cancel_calls(cluster: &mut dyn SimulatedCluster, node: usize) {
    retitle_pending_steps(cluster.run_mut());
    let of_node = cluster.run().open.iter().filter(|(_, pending)| pending.node == node);
    for number in of_node.map(|(number, _)| *number).collect::<Vec<_>>() {
        cluster.run_mut().open.remove(&number);
        scheduler::complete_call(cluster, number);
    }
}

fn on_token_issued(cluster: &mut dyn SimulatedCluster, node: usize, name: &str, value: String) {
    match decode_token(value, name, node) {
        Some(minted) => {
            cluster.with_recorder(|recorder| recording::token_issued(recorder, node, &minted));
            cluster.observe(node, &Observation::Issued(&minted));
            let run = cluster.run_mut();
            run.named.insert(name.to_owned(), run.tokens.len());
            run.tokens.push(minted);
        }
        None => {
            let problem = format!("{} issued a malformed token", cluster.plan().nodes[node]);
            cluster.run_mut().trouble.get_or_insert(problem);
        }
    }
}

/// Handles the result of an introspection. If the token's validity at the node changed during the call, both answers
/// are right, and the checks do not see the result.
fn on_introspection(cluster: &mut dyn SimulatedCluster, pending: &PendingCall, name: &str, active: Option<bool>) {
    let node = pending.node;
    cluster.run_mut().judgements.push(IntrospectionResult { token: name.to_owned(), node, active });
    let (Some(active), Some((view, asked)), Some((at, may_know))) = (active, &pending.initial_state, pending.token)
    else {
        return;
    };
    let (token, asked) = (cluster.run().tokens[at].clone(), *asked);
    cluster.run_mut().cover_introspection(&token, view);
    if !may_know {
        cluster.with_recorder(|recorder| recording::foreign_token_introspected(recorder, node, &token, active));
        return cluster.observe(node, &Observation::IntrospectedUnauthorized { token: &token, active });
    }
    cluster.with_recorder(|recorder| recording::token_introspected(recorder, node, &token, active));
    if is_missing_changes(view) && pending.later.iter().any(|view| !is_missing_changes(view)) {
        return;
    }
    let answered = cluster.now(node).wall;
    if !pending.later.is_empty() || answered != asked {
        let accepts = |view: &Arc<View>, wall: Wall| {
            node_snapshot(cluster, node, view).with_wall_time(wall).accepts_token(&token)
        };
        // A clock that was set back during the call may have shown an earlier time than at either end.
        let earliest = if answered < asked { Wall(answered.0 - (cluster.at_ms() - pending.asked_ms)) } else { asked };
        let mut verdicts = std::iter::once(view)
            .chain(&pending.later)
            .flat_map(|view| [asked, earliest, answered].map(|wall| accepts(view, wall)));
        let before = verdicts.next();
        if !verdicts.all(|verdict| Some(verdict) == before) {
            return;
        }
    }
    cluster.observe(node, &Observation::Introspected { token: &token, active, view, wall: asked });
    super::forged_tokens::present(cluster, node, &token, view);
}

/// Decodes an access token's header and claims for the checks. Returns `None` if the token is malformed.
fn decode_token(token: String, name: &str, issuer: usize) -> Option<MintedToken> {
    let mut parts = token.split('.').map(|part| URL_SAFE_NO_PAD.decode(part));
    let mut part = || -> Option<Value> { serde_json::from_slice(&parts.next()?.ok()?).ok() };
    let (header, claims) = (part()?, part()?);
    let id = URL_SAFE_NO_PAD.decode(claims["jti"].as_str()?).ok()?;
    Some(MintedToken {
        kid: header["kid"].as_str()?.into(),
        expires: Wall::from_seconds(claims["exp"].as_u64()?),
        id: EntryId::token(id.try_into().ok()?),
        client: claims["client_id"].as_str()?.to_owned(),
        name: name.to_owned(),
        issuer,
        token,
    })
}
