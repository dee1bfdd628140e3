//! Faults of individual messages.

use std::num::NonZeroU64;

use super::impact::Impact;
use super::network::SELF_LINK;
use super::{Action, ActionDefinition};
use crate::environment::targeted_messages::TargetedFault;
use crate::plan::action::{CorruptMessage, DelayMessage, DropMessage};

const CORE_ONLY_REASON: &str = "selecting a message requires core mode";

fn select_message(title: String, to: &str, number: NonZeroU64, fault: TargetedFault) -> Action<'_> {
    Action::new(title).with_node(to).simulated_only(Some(CORE_ONLY_REASON)).with_effect(move |nodes, from| {
        let Some(to) = nodes.plan().node_index(to).filter(|to| *to != from) else {
            return Impact::NoEffect(SELF_LINK);
        };
        let Some(cluster) = nodes.stage().filter(|cluster| !cluster.has_sockets()) else {
            return Impact::NoEffect(CORE_ONLY_REASON);
        };

        let is_new = cluster.run_mut().conditions.messages.select((from, to), number.get(), fault);
        Impact::applied_if(is_new, "an earlier step has selected this message")
    })
}

impl ActionDefinition for DropMessage {
    fn action(&self) -> Action<'_> {
        let DropMessage { number, to } = self;
        select_message(format!("drop message {number} to {to}"), to, *number, TargetedFault::Loss)
    }
}

impl ActionDefinition for CorruptMessage {
    fn action(&self) -> Action<'_> {
        let CorruptMessage { number, to } = self;
        select_message(format!("corrupt message {number} to {to}"), to, *number, TargetedFault::Corruption)
    }
}

impl ActionDefinition for DelayMessage {
    fn action(&self) -> Action<'_> {
        let DelayMessage { number, to, by } = self;
        let fault = TargetedFault::Delay { by_ms: by.ms() };
        select_message(format!("delay message {number} to {to} by {by}"), to, *number, fault)
    }
}
