//! Checks that a node admits no other with an invitation that had ended, to its knowledge, when the request was sent.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Result, bail};
use symbolon_core::crdt::{NodeId, VersionVector};
use symbolon_core::state::{EntryId, EntryKind, RevocationMark, Statement, StatementKind, View};
use symbolon_core::time::Wall;

use super::stored_statements;
use crate::checks::{CallLog, Check, Evidence, Invariant, KindSet, LoggedCall, Samples};
use crate::client::Call;
use crate::observation::{Moment, Observation};
use crate::plan::StepAction;

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "node-invitations",
    statement: "A node invitation admits one node, for an hour, until a revocation, expulsion or accepted database.",
    evidence: Evidence::Mutant("revoked-invite-admits-node"),
    observer: Some(|plan| {
        Box::new(InvitationCheck { has_newcomers: !plan.newcomers.is_empty(), ..Default::default() })
    }),
    only_in: None,
};

/// Manual: "An invitation admits one node, and expires after one hour".
const LIFETIME_MS: u64 = 3_600_000;

#[derive(Default)]
struct InvitationCheck {
    has_newcomers: bool,
    latest: BTreeMap<usize, Arc<View>>,
    /// The view of a node when a request to join was sent to it, by the node and that time.
    views_at_request: BTreeMap<(usize, u64), Arc<View>>,
    /// The invitations by their IDs in hexadecimal.
    invitations: BTreeMap<String, Invitation>,
    samples: Samples,
}

struct Invitation {
    entry: EntryId,
    /// When it was created, by its node's clock.
    made: Wall,
    /// The accepted databases that its node knew then.
    acceptances: VersionVector,
}

impl InvitationCheck {
    fn record_invitations(&mut self, view: &View) {
        let all = EntryId::new(EntryKind::INVITATION, [0; 16])..=EntryId::new(EntryKind::INVITATION, [0xff; 16]);
        for (entry, _) in view.entries.range(all) {
            let Some(statement) = read_invitation(view, entry) else { continue };
            self.invitations.entry(format!("{:032x}", u128::from_be_bytes(entry.id))).or_insert_with(|| Invitation {
                entry: *entry,
                made: statement.made,
                acceptances: view.revocations(RevocationMark::Acceptance).0,
            });
        }
    }
}

/// The entry of a revoked invitation is no longer a statement.
fn read_invitation(view: &View, entry: &EntryId) -> Option<Statement> {
    Statement::from_bytes(view.entries.get(entry)?.bytes())
}

impl Invitation {
    /// Why a node with this view must not admit the applicant.
    fn stored_obstacle(&self, view: &View, applicant: NodeId) -> Option<&'static str> {
        if view.entries.contains(&self.entry) && read_invitation(view, &self.entry).is_none() {
            return Some("whose revocation it has received");
        }
        if !self.acceptances.covers(&view.revocations(RevocationMark::Acceptance).0) {
            return Some("that is older than an accepted database");
        }

        stored_statements(view).find_map(|statement| match statement.word {
            StatementKind::Admit
                if statement.invitation == Some(self.entry.id) && statement.subject() != applicant =>
            {
                Some("that another node has used")
            }
            StatementKind::Remove if Some(&statement.author) == view.roster.key() && statement.made >= self.made => {
                Some("that is older than an expulsion")
            }
            _ => None,
        })
    }

    fn has_expired(&self, moment: Moment<'_>, asked_ms: u64) -> bool {
        let earliest_ms =
            moment.conditions.calendar_ms(asked_ms).saturating_sub(moment.conditions.largest_clock_error_ms());
        earliest_ms > self.made.0 + LIFETIME_MS
    }
}

/// Why the node's own earlier responses forbid this join.
fn acknowledged_obstacle(join: &LoggedCall, log: &CallLog) -> Option<&'static str> {
    let Call::Join { node: applicant, invitation, .. } = &join.call else { return None };
    log.durable_on(join.node).find_map(|logged| match &logged.call {
        Call::RevokeNodeInvitation(id) if id == invitation && logged.at_ms < join.asked_ms => {
            Some("that it has revoked")
        }
        Call::Join { node, invitation: id, .. } if id == invitation && node != applicant => {
            Some("with which it has admitted another node")
        }
        _ => None,
    })
}

impl Check for InvitationCheck {
    fn observed_kinds(&self) -> KindSet {
        if self.has_newcomers { KindSet::BOOTED | KindSet::PUBLISHED | KindSet::STEP_BEGAN } else { KindSet::NONE }
    }

    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> Result<()> {
        match observation {
            Observation::Booted { view, .. } | Observation::Published { after: view, .. } => {
                self.record_invitations(view);
                self.latest.insert(moment.node, Arc::clone(view));
            }
            Observation::StepBegan(StepAction::Join(_)) => {
                let view = self.latest.get(&moment.node).cloned();
                self.views_at_request.extend(view.map(|view| ((moment.node, moment.at_ms), view)));
            }
            _ => {}
        }
        Ok(())
    }

    fn heard(&mut self, moment: Moment<'_>, last: &LoggedCall, log: &CallLog) -> Result<()> {
        let Call::Join { name, node: applicant, invitation } = &last.call else { return Ok(()) };
        let has_lost_disk = moment.conditions.periods(moment.node).data_loss.was_active_since(last.asked_ms);
        if !self.samples.judges([("disk lost", has_lost_disk)]) {
            return Ok(());
        }

        let Some(invitation) = self.invitations.get(invitation) else {
            bail!("{} admits {name} with an invitation that no node has stored", moment.name())
        };
        let view = self.views_at_request.get(&(moment.node, last.asked_ms));
        let obstacle = acknowledged_obstacle(last, log)
            .or_else(|| invitation.stored_obstacle(view?, *applicant))
            .or_else(|| invitation.has_expired(moment, last.asked_ms).then_some("that has expired"));

        match obstacle {
            Some(obstacle) => bail!("{} admits {name} with an invitation {obstacle}", moment.name()),
            None => Ok(()),
        }
    }

    fn rejected(&mut self, _: Moment<'_>, call: &Call, _: &str) -> Result<()> {
        if matches!(call, Call::Join { .. }) {
            self.samples.add_verdict();
        }
        Ok(())
    }

    fn verdicts(&self) -> u64 {
        self.samples.verdicts()
    }

    fn exemptions(&self) -> Vec<(&'static str, u64)> {
        self.samples.exemptions()
    }
}
