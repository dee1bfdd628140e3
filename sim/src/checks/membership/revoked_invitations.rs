//! Checks that a node that has revoked a node invitation, or has received its revocation, admits no node with it. A
//! revoked invitation is one whose entry is no longer a statement.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use symbolon_core::state::{EntryId, EntryKind, Statement};

use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, LoggedCall};
use crate::client::Call;
use crate::observation::{Moment, Observation};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "revoked-invitations",
    statement: "A node that knows that a node invitation was revoked admits no node with it.",
    evidence: Evidence::Mutant("revoked-invite-admits-node"),
    observer: Some(|_| Box::new(RevokedInvitationCheck::default())),
    only_in: None,
};

#[derive(Default)]
struct RevokedInvitationCheck {
    /// When each node first published each revocation, by node and invitation ID.
    published_ms: BTreeMap<(usize, String), u64>,
}

impl Check for RevokedInvitationCheck {
    fn observed_kinds(&self) -> KindSet {
        KindSet::BOOTED | KindSet::PUBLISHED
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        if let Observation::Booted { .. } = observation {
            // The disk may have been lost or restored.
            self.published_ms.retain(|(node, _), _| *node != moment.node);
        }
        let Observation::Published { after: view, .. } = observation else { return Ok(()) };
        let all = EntryId::new(EntryKind::INVITATION, [0; 16])..=EntryId::new(EntryKind::INVITATION, [0xff; 16]);
        for (entry, _) in view.entries.range(all) {
            if view.entries.get(entry).is_some_and(|value| Statement::from_bytes(value.bytes()).is_none()) {
                let id = format!("{:032x}", u128::from_be_bytes(entry.id));
                self.published_ms.entry((moment.node, id)).or_insert(moment.at_ms);
            }
        }
        Ok(())
    }

    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, log: &CallLog) -> Result<()> {
        let Call::Join { name, invitation, .. } = &last.call else { return Ok(()) };
        let revokes =
            |logged: &&LoggedCall| matches!(&logged.call, Call::RevokeNodeInvitation(id) if id == invitation);
        let acknowledged_ms = log.durable_on(last.node).filter(revokes).map(|logged| logged.at_ms);
        let published_ms = self.published_ms.get(&(last.node, invitation.clone())).copied();
        ensure!(
            acknowledged_ms.chain(published_ms).all(|known_ms| known_ms >= last.asked_ms),
            "{} admits {name} with an invitation whose revocation it has received",
            moment.name()
        );
        Ok(())
    }
}
