//! Checks the device grant (RFC 8628). A device gets tokens from any node once a user has approved it. It gets none
//! if the user denied it, if its code was answered twice, or after the code has expired.

use std::collections::BTreeMap;

use anyhow::{Result, bail};

use super::disruptions::is_undisturbed;
use crate::checks::{CallLog, Check, Evidence, Invariant, LoggedCall, RunEnd};
use crate::client::api::Client;
use crate::client::{Call, CallResult, DeviceCall, poll_form};
use crate::observation::Moment;
use crate::plan::{Plan, StepAction};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "devices",
    statement: "A device gets tokens from any node once a user approves it, and none after a denial or expiry.",
    evidence: Evidence::Calibration,
    observer: Some(|_| Box::new(DeviceGrantCheck)),
    only_in: None,
};

struct DeviceGrantCheck;

struct DeviceGrant<'a> {
    client: &'a Client,
    code: &'a str,
    expires_ms: u64,
    /// For each of the user's decisions: the node that received it, and whether it was an approval.
    answers: Vec<(usize, bool)>,
}

impl Check for DeviceGrantCheck {
    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, _: &CallLog) -> Result<()> {
        match &last.call {
            Call::Device(DeviceCall::Poll { device, .. })
                if !is_device_approved(moment.plan, device, moment.at_ms) =>
            {
                bail!("device {device} received tokens without the user's approval")
            }
            _ => Ok(()),
        }
    }

    fn end(&mut self, end: &RunEnd<'_>, log: &CallLog) -> Result<()> {
        let drift_ms = end.plan.gossip.config().max_clock_drift.as_millis() as u64;
        for (name, DeviceGrant { client, code, expires_ms, answers }) in device_grants(log) {
            if end.converged_ms.is_none() || !answers.iter().all(|(node, _)| log.is_replicated(end, *node)) {
                continue;
            }
            // Within the allowed clock drift of the expiry time, a node may either accept or reject the code.
            let is_expired = end.stood_ms > expires_ms + drift_ms;
            let is_denied = answers.len() > 1 || answers.iter().any(|(_, allows)| !allows);
            let must_issue =
                answers.len() == 1 && end.stood_ms + drift_ms < expires_ms && is_answered_once(end.plan, name);
            for one in end.nodes {
                let (node_name, issues) = (end.name(one.node), one.issues_tokens(client, poll_form(code)));
                if issues && is_expired {
                    bail!("the device code for {name} has expired, but {node_name} issues tokens for it");
                } else if issues && is_denied {
                    bail!("device {name} was denied, but {node_name} issues tokens to it");
                } else if !issues && must_issue && !is_denied {
                    bail!("device {name} was approved, but {node_name} issues no tokens to it");
                }
            }
        }
        Ok(())
    }
}

/// The devices that got a code, by their names in the plan.
fn device_grants(log: &CallLog) -> BTreeMap<&str, DeviceGrant<'_>> {
    let mut devices: BTreeMap<&str, DeviceGrant<'_>> = BTreeMap::new();
    for logged in log.calls() {
        match (&logged.call, &logged.heard) {
            (Call::Device(DeviceCall::Begin { device, client }), CallResult::Device(issued)) => {
                let expires_ms = logged.at_ms + issued.expires_in_s * 1000;
                devices.insert(
                    device,
                    DeviceGrant { client, code: &issued.device_code, expires_ms, answers: Vec::new() },
                );
            }
            (Call::Device(DeviceCall::Answer { device, allows, .. }), _) => {
                let device = devices.get_mut(device.as_str());
                device.into_iter().for_each(|device| device.answers.push((logged.node, *allows)));
            }
            _ => {}
        }
    }
    devices
}

/// Whether a step of the plan has approved the device by now. The step counts even if its response was lost.
fn is_device_approved(plan: &Plan, device: &str, now_ms: u64) -> bool {
    plan.steps().any(|step| {
        let is_past = step.at.is_none_or(|at| at.ms() <= now_ms);
        is_past
            && matches!(&step.verb, StepAction::AnswerDevice(answer) if answer.device == device && !answer.refuses)
    })
}

/// Whether exactly one step of the plan answers for the device, and no step ends the access that the device gets by it.
/// Withdrawing a signing key is such a step, because it voids the device codes that the key signed.
fn is_answered_once(plan: &Plan, device: &str) -> bool {
    let (mut sessions, mut client, mut keeps_keys) = (Vec::new(), None, true);
    for step in plan.steps() {
        match &step.verb {
            StepAction::AnswerDevice(answer) if answer.device == device => sessions.push(&answer.session),
            StepAction::Device(begin) if begin.device == device => client = Some(&begin.client),
            StepAction::WithdrawKey(_) => keeps_keys = false,
            _ => {}
        }
    }
    let is_left_alone = |client: &String, session: &String| is_undisturbed(plan, client, session);
    keeps_keys && matches!((&sessions[..], client), ([session], Some(client)) if is_left_alone(client, session))
}
