//! Tracks the recovery of a lost, damaged or restored database: whether it is still marked as unconfirmed, which
//! users were already imported from the users file, and whether the node is waiting for a peer to confirm its data.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::compact::CollectTree;
use crate::config::Config;
use crate::crdt::NodeId;
use crate::mutants::{Mutant, trigger};
use crate::replica::startup::recovered::LoadedState;
use crate::state::text::check_name;
use crate::state::{RecoveryMark, RevocationMark, RevocationStamp, View, WrappingKeyId};
use crate::time::Tick;
use crate::wire::imports::ImportRecord;
use crate::wire::position::WritePosition;

/// The recovery state of one process.
pub(crate) struct RecoveryState {
    mark: Option<RecoveryMark>,
    import_record: ImportRecord,
    /// True if `import_record` differs from the stored one.
    is_record_dirty: bool,
    /// Set while this node waits for a peer to confirm its state. Earlier confirmations do not count.
    awaited_since: Option<Tick>,
    restored_keys: Option<RestoredKeys>,
    member_check: Option<MemberCheck>,
    /// True if the database was behind a position that is recorded outside it, and had no mark to explain that.
    was_rolled_back: bool,
    is_cloned: bool,
}

/// The progress of a node that verifies a list of members from a backup.
#[derive(Default)]
struct MemberCheck {
    /// The peers that have sent all their membership statements.
    answered_peers: BTreeSet<NodeId>,
    /// The peer whose answer is sufficient, according to the operator.
    trusted_peer: Option<NodeId>,
}

/// The keys that an unconfirmed database contained when this process started.
#[derive(Clone)]
pub(crate) struct RestoredKeys {
    /// The acceptances that the database contained.
    pub acceptances: RevocationStamp,
    pub signing: Vec<Arc<str>>,
    pub wrapping: Vec<WrappingKeyId>,
}

impl RestoredKeys {
    /// The keys of all nodes in this state.
    pub(crate) fn from_view(view: &View) -> RestoredKeys {
        RestoredKeys {
            acceptances: view.stamp(&[RevocationMark::Acceptance]),
            signing: view.token_keys.keys().cloned().chain(view.retired_kids()).collect(),
            wrapping: view.wrapping_keys().map(|(id, _)| id).collect(),
        }
    }
}

impl RecoveryState {
    /// Determines from the stored data whether the database of `node` is unconfirmed.
    pub(in crate::replica) fn at_boot(
        loaded: &LoadedState,
        node: NodeId,
        config: &Config,
        now: Tick,
    ) -> RecoveryState {
        let stored = loaded.imports.as_ref().filter(|record| record.node == node);
        let mark = initial_recovery_mark(loaded, node, stored);
        // Without a record, it is unknown which users the former database had imported, so all of them count.
        let assumed = config.users.iter().filter(|user| mark.is_some() && check_name("user", &user.name).is_ok());
        let users = || assumed.map(|user| user.name.clone()).collect_tree::<BTreeSet<_>>();
        let record = stored.cloned().unwrap_or_else(|| ImportRecord { node, is_joining: false, users: users() });
        let awaited_since = mark.map(|_| now);
        // Without a cluster key, no node can have been expelled.
        let may_list_expelled = loaded.meta.has_restored_members && config.cluster_key.is_some() && mark.is_some();
        let member_check = may_list_expelled.then(MemberCheck::default);
        let is_behind = loaded.external_position > Some(WritePosition::of(&loaded.meta));
        let is_restored = loaded.meta.put_back.is_some();
        let has_never_joined = record.is_joining && loaded.pinned.is_empty();
        let is_explained =
            loaded.is_new || is_restored || has_never_joined || mark.is_some_and(RecoveryMark::blocks_serving);
        RecoveryState {
            was_rolled_back: is_behind && !is_explained,
            is_cloned: loaded.meta.is_cloned && !is_restored,
            mark,
            import_record: record,
            is_record_dirty: stored.is_none(),
            awaited_since,
            restored_keys: None,
            member_check,
        }
    }

    /// Marks the database of a running node as incomplete.
    pub(crate) fn mark_as_lost(&mut self, now: Tick) {
        (self.mark, self.awaited_since) = (Some(RecoveryMark::Lost), Some(now));
    }

    /// Marks the database as an older copy.
    pub(crate) fn mark_as_restored(&mut self, now: Tick) {
        (self.mark, self.awaited_since) = (Some(RecoveryMark::Restored), Some(now));
    }

    /// Returns true if this process started with a database that was replaced by an older copy.
    pub(crate) fn was_rolled_back(&self) -> bool {
        self.was_rolled_back
    }

    /// Returns true while this node is isolated because another process has its identity.
    pub(crate) fn is_cloned(&self) -> bool {
        self.is_cloned
    }

    /// Sets [`Self::is_cloned`].
    pub(crate) fn set_cloned(&mut self, is_cloned: bool) {
        self.is_cloned = is_cloned;
    }

    /// Returns true while this node exchanges only membership statements.
    pub(crate) fn is_verifying_members(&self) -> bool {
        self.member_check.is_some()
    }

    /// Returns true if the verification waits for this peer. The peer that the operator named replaces all others only
    /// while `is_peer` is true for it, because it may turn out to be expelled.
    pub(crate) fn awaits_statements_of(&self, peer: NodeId, is_peer: impl Fn(&NodeId) -> bool) -> bool {
        self.member_check.as_ref().is_some_and(|check| {
            !check.answered_peers.contains(&peer)
                && check.trusted_peer.filter(is_peer).is_none_or(|trusted| trusted == peer)
        })
    }

    /// Records that a peer has sent all its membership statements.
    pub(crate) fn record_statements_from(&mut self, peer: NodeId) {
        if let Some(check) = &mut self.member_check {
            check.answered_peers.insert(peer);
        }
    }

    /// Waits only for this peer's statements.
    pub(crate) fn trust_statements_of(&mut self, peer: NodeId) {
        if let Some(check) = &mut self.member_check {
            check.trusted_peer = Some(peer);
        }
    }

    /// Ends the verification of the members.
    pub(crate) fn end_member_check(&mut self) {
        self.member_check = None;
    }

    /// The mark that this node's next record carries.
    pub(crate) fn recovery_mark(&self) -> Option<RecoveryMark> {
        self.mark
    }

    /// Clears the mark. Returns the keys that the database contained at boot.
    pub(crate) fn clear_mark(&mut self) -> Option<RestoredKeys> {
        (self.mark, self.member_check) = (None, None);
        self.is_record_dirty |= std::mem::take(&mut self.import_record.is_joining);
        self.restored_keys.take()
    }

    /// The keys that an unconfirmed database contained at boot.
    pub(crate) fn restored_keys(&self) -> Option<&RestoredKeys> {
        self.restored_keys.as_ref()
    }

    /// Remembers the keys of an unconfirmed database, before anything is merged into it.
    pub(crate) fn record_restored_keys(&mut self, keys: RestoredKeys) {
        self.restored_keys = Some(keys);
    }

    /// The time since which this node waits for a peer to confirm its state, if it does.
    pub(crate) fn awaiting_confirmation_since(&self) -> Option<Tick> {
        self.awaited_since
    }

    /// Starts to wait for a confirmation that is not older than `now`.
    pub(crate) fn await_confirmation(&mut self, now: Tick) {
        self.awaited_since = Some(now);
    }

    /// Ends the wait for a confirmation.
    pub(crate) fn stop_waiting(&mut self) {
        self.awaited_since = None;
    }

    /// The login names that this node never imports again.
    pub(crate) fn imported_names(&self) -> &BTreeSet<String> {
        &self.import_record.users
    }

    /// Adds a login name to the import record.
    pub(crate) fn record_import(&mut self, name: &str) {
        self.is_record_dirty |= self.import_record.users.insert(name.to_owned());
    }

    /// Returns the import record once after each change, so that it can be stored.
    pub(crate) fn take_changed_record(&mut self) -> Option<&ImportRecord> {
        std::mem::take(&mut self.is_record_dirty).then_some(&self.import_record)
    }
}

fn initial_recovery_mark(loaded: &LoadedState, node: NodeId, record: Option<&ImportRecord>) -> Option<RecoveryMark> {
    let is_joining = record.is_some_and(|record| record.is_joining);
    let has_never_joined = is_joining && loaded.pinned.is_empty();
    if loaded.meta.put_back.is_some() && !has_never_joined {
        return Some(RecoveryMark::Restored);
    }
    // Only a replica stores statements beside the identity, so they reveal the loss on a node that an older build ran.
    let had_database = record.is_some() || !loaded.statements.is_empty() || loaded.has_damaged_copy;
    if trigger(Mutant::LostDatabaseUnmarked, loaded.is_new && had_database && !is_joining) {
        return Some(RecoveryMark::Lost);
    }
    // The mark is stored in the node's own record, so that a restart does not clear it.
    let stored = loaded.records.get(&node).and_then(|own| own.unconfirmed).filter(|mark| mark.blocks_serving());
    stored.or(is_joining.then_some(RecoveryMark::Joining))
}
