//! Checks that a node that joined by invitation loses its membership when its inviter is expelled. A node that knows
//! of the expulsion neither exchanges messages with the invitee nor trusts its signing keys, and the invitee stops
//! serving. An invitee that the cluster key or another member has also admitted remains a member.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use symbolon_core::crdt::NodeId;
use symbolon_core::state::{EntryId, Roster, StatementKind};

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, LoggedCall};
use crate::client::Call;
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "invitees",
    statement: "A node that joined only by invitation loses its membership when its inviter is expelled.",
    evidence: Evidence::Mutant("expelled-inviter-trusted"),
    observer: Some(|_| Box::new(InviteeCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct InviteeCheck {
    ids: BTreeMap<usize, NodeId>,
    /// Each node that joined, with its name and the member that admitted it.
    invitees: BTreeMap<NodeId, (String, NodeId)>,
    /// The statement that expels each expelled node.
    expulsions: BTreeMap<NodeId, EntryId>,
}

impl Check for InviteeCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        if let Observation::Booted { view, .. } = observation {
            self.ids.insert(moment.node, view.identity.node);
        }
        let Observation::Published { after: view, .. } = observation else { return Ok(()) };
        for (invitee, (name, inviter)) in &self.invitees {
            if !self.expulsions.get(inviter).is_some_and(|statement| view.entries.contains(statement)) {
                continue;
            }
            if is_admitted_by_another(&view.roster, *invitee, *inviter) {
                continue;
            }
            let node_name = moment.name();
            if *invitee == view.identity.node {
                ensure!(!view.readiness.is_ready(), "{node_name} is ready, although its inviter was expelled");
                continue;
            }
            ensure!(
                !view.pinned.contains_key(invitee),
                "{node_name} still trusts the identity key of {name}, whose inviter was expelled"
            );
            ensure!(
                !view.token_keys.values().any(|key| key.owner == *invitee),
                "{node_name} still trusts the signing keys of {name}, whose inviter was expelled"
            );
        }
        Ok(())
    }

    fn heard(&mut self, _: Moment<'_>, last: &LoggedCall, _: &CallLog) -> Result<()> {
        match &last.call {
            Call::Join { name, node, .. } => {
                if let Some(inviter) = self.ids.get(&last.node) {
                    self.invitees.entry(*node).or_insert((name.clone(), *inviter));
                }
            }
            Call::Expel { node, said: statements } => {
                let expulsion = statements.iter().find(|statement| statement.word == StatementKind::Remove);
                self.expulsions.extend(expulsion.map(|statement| (*node, statement.entry().0)));
            }
            _ => {}
        }
        Ok(())
    }
}

/// Returns true if the cluster key, or a member other than `inviter`, admitted `invitee`.
fn is_admitted_by_another(roster: &Roster, invitee: NodeId, inviter: NodeId) -> bool {
    let Some(key) = roster.key() else { return false };
    let is_other_member = |author: NodeId| author != inviter && author != invitee && roster.is_member(author);
    let mut admissions = roster
        .statements()
        .filter(|statement| statement.word == StatementKind::Admit && statement.subject() == invitee);
    admissions.any(|statement| statement.author(key).is_none_or(is_other_member))
}
