//! Runs scheduled offboardings, which end a departing user's access. Every node runs them independently, so they
//! happen even if the node that scheduled them is down.

use std::time::Duration;

use crate::admin::OffboardUser;
use crate::oauth::record_lost_access;
use crate::replica::Replica;
use crate::replica::audit::implicit::cell_name;
use crate::replica::replication::parts::ChangeScope;
use crate::request::{Change, Context, Decision, WorkResults};
use crate::state::{Activity, OffboardingSchedule, WriteKind};
use crate::wire::audit::MAX_ENTRIES;

/// How long a node leaves an offboarding to a reachable peer with a lower ID, so that usually only one writes it.
const LOWER_ID_HEAD_START: Duration = Duration::from_secs(5);
/// The maximum number of offboardings in one round of maintenance. The validator already rejects the credentials of
/// the remaining users.
const BATCH_SIZE: usize = 100;

impl Replica {
    pub(in crate::replica) fn run_due_offboardings(&mut self) {
        let view = self.journal.durable();
        // A node that is missing changes may lack a cancellation.
        let may_act = view.may(Activity::Validate) && view.may(Activity::Write(WriteKind::Ordinary));
        if !may_act || !self.clock.allows_writes(&self.gossip) {
            return;
        }
        let defers = self.gossip.peers.values().any(|peer| peer.node < view.identity.node && peer.is_reachable());
        let until = self.clock.wall().before(if defers { LOWER_ID_HEAD_START } else { Duration::ZERO });
        let due = self.journal.head().due_offboardings(until).take(BATCH_SIZE);
        for (user, schedule) in Vec::from_iter(due.map(|(user, schedule)| (user.to_owned(), schedule.clone()))) {
            self.offboard_user(user, schedule);
        }
    }

    fn offboard_user(&mut self, user: String, schedule: OffboardingSchedule) {
        let (state, request) = (self.newest_view(), OffboardUser { name: user.clone(), by: schedule.by.clone() });
        let on = Context::new(&state, WorkResults::none(), self.clock.now(), &self.crypto);
        let Ok(((), mut changes)) = request.evaluate(&on) else { return };
        record_lost_access(&state, &mut changes, self.clock.wall());
        let mut draft = self.draft_operator_audit(OffboardUser::NAME, &changes);
        let entry = &mut draft.entry;
        (entry.actor, entry.subject) = (schedule.by, user);
        entry.entries = changes.iter().filter_map(Change::cell).take(MAX_ENTRIES).map(cell_name).collect();
        entry.details.insert("scheduled_ms".to_owned(), schedule.at.0.into());
        // The scheduler's name may belong to another user by now.
        if let Some((name, sub)) = schedule.author {
            entry.users.push(name);
            entry.subs.push(sub.to_string());
        }
        let mut basis = ChangeScope::default();
        changes.into_iter().for_each(|change| self.apply_change(change, &mut basis));
        self.commit_audit(draft, basis.cells);
    }
}
