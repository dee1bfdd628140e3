//! Handles the answers to the plan's calls: it binds names of the plan to the results, and shows these to the checks.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use symbolon_core::state::{EntryId, View};
use symbolon_core::time::Wall;

use super::{Run, Stage, acts, newcomers, operations, stand, told};
use crate::checks::{Minted, Moment, Observation, is_missing_changes};
use crate::coverage::Situation;
use crate::model::Judgement;
use crate::plan::Verb;
use crate::plan::verb::Introspect;
use crate::worlds::PasswordLinkCall;
use crate::worlds::calls::{Call, Heard, Learn};

/// A call that is under way.
pub struct PendingCall {
    pub node: usize,
    pub verb: Verb,
    /// The index of the call's step among the acts of the plan, and in the history.
    act: usize,
    step: Option<usize>,
    call: Call,
    learn: Option<Learn>,
    asked_ms: u64,
    /// The view and the clock of the node at the time of the call.
    asked: Option<(Arc<View>, Wall)>,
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
        let mut reasons = self.asked.iter().flat_map(|(view, _)| &view.readiness.reasons);
        reasons.any(|(reason, _)| matches!(*reason, "not_a_member" | "clock_outvoted"))
    }

    pub fn of(stage: &mut dyn Stage, node: usize, verb: &Verb, call: Call, learn: Learn) -> PendingCall {
        let token = match verb {
            Verb::Introspect(introspect) => introspected(stage, introspect),
            _ => None,
        };
        let asked = stage.shown(node).map(|view| (view, stage.now(node).wall));
        PendingCall {
            node,
            verb: verb.clone(),
            act: stage.run().script.next,
            step: stage.recorder().and_then(|recorder| recorder.last_asked()),
            call,
            learn: Some(learn),
            asked_ms: stage.at_ms(),
            asked,
            later: Vec::new(),
            token,
        }
    }
}

/// The index of an introspected token, and whether the caller may know about it. Every client may know about its own
/// tokens, and a client that was created with `audits` about all.
fn introspected(stage: &dyn Stage, Introspect { token, by }: &Introspect) -> Option<(usize, bool)> {
    let run = stage.run();
    let owner = run.names.owner(token)?;
    let by = by.as_ref().map_or(Some(owner), |by| run.names.client(by))?;
    let may_know = by.id == owner.id || by.audits;
    Some((*run.named.get(token)?, may_know))
}

/// Registers a call that is made now. Returns its number.
pub fn begin(stage: &mut dyn Stage, open: PendingCall) -> u64 {
    let number = stage.run_mut().name_call();
    stage.tell(|recorder| recorder.operation_began(number, open.node, || operations::input(&open.verb)));
    stage.run_mut().open.insert(number, open);
    acts::asked(stage, number);
    number
}

/// Handles the result of a call, or the reason why it was refused.
pub fn answered(stage: &mut dyn Stage, number: u64, heard: Result<Heard, String>) {
    let is_scripts = acts::answered(stage, number);
    let Some(mut open) = stage.run_mut().open.remove(&number) else { return };
    stage.tell(|recorder| recorder.operation_returned(number, |recorder| operations::output(recorder, &heard)));
    stage.tell(|recorder| recorder.resume(open.step));
    let went_well = heard.is_ok();
    if let Err(why) = &heard {
        let (at_ms, Run { plan, checks, .. }) = (stage.at_ms(), stage.run_mut());
        checks.rejected(Moment { at_ms, node: open.node, plan }, &open.call, why);
    }
    match &heard {
        Ok(heard) => {
            if let Call::PasswordLink(PasswordLinkCall::Use { link, .. }) = &open.call
                && stage.run_mut().names.was_used(link, open.node)
            {
                stage.run_mut().coverage.hit(Situation::LinkUsedApart);
            }
            stage.see(open.node, &Observation::Heard { call: &open.call, asked_ms: open.asked_ms, heard });
            stage.run_mut().targets.record(&open.verb);
            let learn = open.learn.take();
            learn.into_iter().for_each(|learn| learn(&mut stage.run_mut().names, heard));
        }
        Err(why) if is_scripts && open.went_to_excluded_node() && !acts::must_be_refused(stage) => {
            stage.tell(|recorder| recorder.at_last_in_vain(why));
        }
        Err(why) if is_scripts => stage.refuse(why),
        Err(why) => {
            stage.tell(|recorder| {
                recorder.resume(open.step);
                recorder.in_vain(why);
            });
            stage.run_mut().script.refused_unawaited.insert(open.act, why.clone());
        }
    }
    match (&open.verb, heard) {
        (Verb::Token(token), Ok(Heard::Token(value))) => issued(stage, open.node, &token.token, value),
        (Verb::Join(join), Ok(Heard::Admitted(admission))) => newcomers::admit(stage, &join.node, admission),
        (Verb::Introspect(introspect), heard) => {
            let active = match heard {
                Ok(Heard::Active(active)) => Some(active),
                _ => None,
            };
            judged(stage, &open, &introspect.token, active);
        }
        _ => {}
    }
    if went_well {
        stage.tell(|recorder| {
            recorder.resume(open.step);
            recorder.went_well(open.node);
        });
    }
}

/// Forgets the calls to a node whose process has ended, because nobody will answer them.
pub fn cancel(stage: &mut dyn Stage, node: usize) {
    let of_node = stage.run().open.iter().filter(|(_, open)| open.node == node);
    for number in of_node.map(|(number, _)| *number).collect::<Vec<_>>() {
        stage.run_mut().open.remove(&number);
        acts::answered(stage, number);
    }
}

fn issued(stage: &mut dyn Stage, node: usize, name: &str, value: String) {
    match minted(value, name, node) {
        Some(minted) => {
            stage.tell(|recorder| told::issued(recorder, node, &minted));
            stage.see(node, &Observation::Issued(&minted));
            let run = stage.run_mut();
            run.named.insert(name.to_owned(), run.tokens.len());
            run.tokens.push(minted);
        }
        None => {
            let problem = format!("{} issued a malformed token", stage.plan().nodes[node]);
            stage.run_mut().trouble.get_or_insert(problem);
        }
    }
}

/// Handles the result of an introspection. If the token's validity at the node changed during the call, both answers
/// are right, and the checks do not see the result.
fn judged(stage: &mut dyn Stage, open: &PendingCall, name: &str, active: Option<bool>) {
    let node = open.node;
    stage.run_mut().judgements.push(Judgement { token: name.to_owned(), node, active });
    let (Some(active), Some((view, asked)), Some((at, may_know))) = (active, &open.asked, open.token) else { return };
    let (token, asked) = (stage.run().tokens[at].clone(), *asked);
    stage.run_mut().cover_introspection(&token, view);
    if !may_know {
        return stage.see(node, &Observation::Overheard { token: &token, active });
    }
    if is_missing_changes(view) && open.later.iter().any(|view| !is_missing_changes(view)) {
        return;
    }
    let answered = stage.now(node).wall;
    if !open.later.is_empty() || answered != asked {
        let accepts = |view: &Arc<View>, wall: Wall| stand(stage, node, view).at(wall).accepts(&token);
        // A clock that was set back during the call may have shown an earlier time than at either end.
        let earliest = if answered < asked { Wall(answered.0 - (stage.at_ms() - open.asked_ms)) } else { asked };
        let mut verdicts = std::iter::once(view)
            .chain(&open.later)
            .flat_map(|view| [asked, earliest, answered].map(|wall| accepts(view, wall)));
        let before = verdicts.next();
        if !verdicts.all(|verdict| Some(verdict) == before) {
            return;
        }
    }
    stage.tell(|recorder| told::judged(recorder, node, &token, active));
    stage.see(node, &Observation::Judged { token: &token, active, view, wall: asked });
    stage.show_forgeries(node, &token, view);
}

/// Decodes an access token's header and claims for the checks. Returns `None` if the token is malformed.
fn minted(token: String, name: &str, issuer: usize) -> Option<Minted> {
    let mut parts = token.split('.').map(|part| URL_SAFE_NO_PAD.decode(part));
    let mut part = || -> Option<Value> { serde_json::from_slice(&parts.next()?.ok()?).ok() };
    let (header, claims) = (part()?, part()?);
    let id = URL_SAFE_NO_PAD.decode(claims["jti"].as_str()?).ok()?;
    Some(Minted {
        kid: header["kid"].as_str()?.into(),
        expires: Wall::from_seconds(claims["exp"].as_u64()?),
        id: EntryId::token(id.try_into().ok()?),
        client: claims["client_id"].as_str()?.to_owned(),
        name: name.to_owned(),
        issuer,
        token,
    })
}
