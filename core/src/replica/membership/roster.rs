//! Applies changes to the cluster's member list (the roster): trusts (pins) the keys of every member, unpins expelled
//! nodes, and signs new admissions for the members that a leaving node had invited.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::compact::CollectTree;
use crate::config::{Config, INVITATION_TTL};
use crate::crdt::NodeId;
use crate::crypto::keys::node_id;
use crate::crypto::{Crypto, PublicPoint};
use crate::replica::{Fact, Replica, Table};
use crate::state::{
    EntryId, EntryKind, PinnedPeer, Roster, Statement, StatementKind, find_replacement, is_expelled_by_successor,
    successor_keys,
};
use crate::time::Wall;
use crate::wire::row;

/// How long a statement is kept. It is renewed before that time is over, so it lasts as long as the cluster.
const STATEMENT_TTL: Duration = Duration::from_secs(390 * DAY_S);
const RENEWAL_MARGIN: Duration = Duration::from_secs(300 * DAY_S);
const DAY_S: u64 = 24 * 3600;

/// The reason why a node cannot determine its cluster key. It does not start then: without a cluster key it would accept frames of expelled
/// nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClusterKeyError {
    /// The cluster key is missing, and the known statements about members are signed by several keys.
    #[error(
        "the file is missing, and the stored membership statements are signed by several cluster keys: copy it \
         from another member"
    )]
    Several,
    /// The cluster key is missing, and no key signed the known statements about members.
    #[error(
        "the file is missing, and no stored membership statement is signed by a cluster key: copy it from another \
         member"
    )]
    Unsigned,
    /// The given cluster key belongs to another cluster than this node.
    #[error(
        "the file does not match the membership statements stored on this node: restore the correct file, or delete \
         this one so that the node recreates it"
    )]
    Foreign,
    /// This node belongs to a cluster, but has neither a database nor peers. It could not recover its data, and would
    /// serve an empty state.
    #[error(
        "this file and the database are both missing, but this node has joined a cluster: restore one of them, or \
         start the node with --join and a new invitation"
    )]
    Alone,
}

/// The cluster key of a node. It is the given one, or, if that was lost or replaced, the one that signed the `statements` on the node's own disk: only
/// the cluster key's own statements verify with their author as the cluster key. `None` if the node never had one.
///
/// # Errors
/// See [`ClusterKeyError`].
pub(crate) fn resolve_cluster_key(
    configured: Option<&(PublicPoint, Vec<Vec<u8>>)>,
    statements: &[Vec<u8>],
    own: NodeId,
    crypto: &Crypto,
) -> Result<Option<PublicPoint>, ClusterKeyError> {
    let read = |statements: &[Vec<u8>]| -> Vec<Statement> {
        statements.iter().filter_map(|bytes| Statement::from_bytes(bytes)).collect()
    };
    let stored = read(statements);
    let current = configured.filter(|(key, _)| find_replacement(key, own, &stored, crypto).is_none());
    if let Some((key, statement)) = current {
        let is_known = stored.is_empty() || stored.iter().any(|one| one.author == *key && one.is_signed(crypto, key));
        return match is_known || Roster::from_statements(*key, &read(statement), crypto).is_member(own) {
            true => Ok(Some(*key)),
            false => Err(ClusterKeyError::Foreign),
        };
    }
    let signed = stored.iter().filter(|one| one.is_signed(crypto, &one.author)).map(|one| one.author);
    let mut keys: BTreeSet<PublicPoint> = signed.collect_tree();
    // A restore merges the statements of the backup with those on the disk.
    keys.retain(|key| find_replacement(key, own, &stored, crypto).is_none());
    match (keys.pop_first(), keys.is_empty()) {
        (Some(key), true) => Ok(Some(key)),
        (Some(_), false) => Err(ClusterKeyError::Several),
        (None, _) if stored.is_empty() => Ok(None),
        (None, _) => Err(ClusterKeyError::Unsigned),
    }
}

/// The configuration, with the cluster key from disk if it names none, or a replaced one.
pub(in crate::replica) fn with_cluster_key(
    mut config: Arc<Config>,
    statements: &[Vec<u8>],
    own: NodeId,
    crypto: &Crypto,
) -> Result<Arc<Config>, ClusterKeyError> {
    let key = resolve_cluster_key(config.cluster_key.as_ref(), statements, own, crypto)?;
    if let Some(key) = key.filter(|key| config.cluster_key.as_ref().is_none_or(|(configured, _)| configured != key)) {
        Arc::make_mut(&mut config).cluster_key = Some((key, Vec::new()));
    }
    Ok(config)
}

impl Replica {
    /// Builds the roster from the state on disk. A known cluster key is kept whatever a new configuration names.
    pub(in crate::replica) fn init_roster(&mut self) {
        let configured = self.journal.head().config.cluster_key.as_ref().map(|(key, _)| *key);
        let key = self.journal.head().roster.key().copied().or(configured);
        let roster = Arc::new(self.read_roster(&Roster::new(key)));
        self.journal.init_roster(roster);
    }

    fn read_roster(&self, before: &Roster) -> Roster {
        let entries = self.journal.head().entries.range(statement_id_range());
        let stored = entries.filter_map(|(id, _)| Some((id, self.journal.head().entries.get(id)?)));
        let mut roster = before.read(stored, &self.crypto);
        roster.is_disowned = is_expelled_by_successor(&roster, self.keys.node(), self.journal.head(), &self.crypto);
        roster
    }

    /// Adds the statements of the configuration, and those that were stored with the identity, to the state.
    pub(in crate::replica) fn load_statements(&mut self) {
        let Some(key) = self.journal.head().roster.key().copied() else { return };
        let statements =
            self.journal.head().config.cluster_key.clone().map(|(_, statements)| statements).unwrap_or_default();
        let stored = self.members.take_statements();
        for statement in stored.iter().filter_map(|bytes| Statement::from_bytes(bytes)) {
            if statement.author != key && statement.is_signed(&self.crypto, &key) {
                self.members.record_admission(statement.entry().0.id);
            }
        }
        for statement in statements.iter().chain(&stored).filter_map(|bytes| Statement::from_bytes(bytes)) {
            if !self.journal.head().entries.contains(&statement.entry().0) && statement.is_signed(&self.crypto, &key)
            {
                self.add_statement(&statement);
            }
        }
        self.refresh_roster();
    }

    /// Makes a statement in this node's name, unless no cluster key is known here.
    pub(in crate::replica) fn sign_statement(
        &mut self,
        kind: StatementKind,
        subject: NodeId,
        invitation: Option<[u8; 16]>,
    ) -> bool {
        let Some(key) = self.journal.head().roster.key() else { return false };
        let signed_at = self.clock.wall().max(self.journal.head().roster.last_reset());
        let statement = Statement::sign(self.keys.signer(), key, (kind, subject), invitation, signed_at);
        self.add_statement(&statement)
    }

    /// Adds a statement whose signature was verified.
    pub(in crate::replica) fn add_statement(&mut self, statement: &Statement) -> bool {
        let (id, value) = statement.entry();
        self.journal.add_entry(statement_expiry(self.clock.wall()), id, value, true)
    }

    /// Signs an invitation for the owner of the key with this id.
    pub(in crate::replica) fn sign_invitation(&mut self, id: [u8; 16]) -> bool {
        let Some(key) = self.journal.head().roster.key() else { return false };
        let content = (StatementKind::Invites, NodeId(id));
        let acceptances = Some(self.journal.head().acceptance_digest());
        let statement = Statement::sign(self.keys.signer(), key, content, acceptances, self.clock.wall());
        let (_, value) = statement.entry();
        self.journal.add_entry(
            self.clock.wall().after(INVITATION_TTL),
            EntryId::new(EntryKind::INVITATION, id),
            value,
            true,
        )
    }

    /// Keeps the statements of the cluster key among the pinned peers too, because these survive the loss of the database. So an expelled
    /// node stays excluded.
    fn store_key_statements(&mut self, before: &Roster, after: &Roster) {
        for (id, _) in before.cluster_key_statements().filter(|(id, _)| !after.has_statement(*id)) {
            self.journal.put_row(Table::Pinned, row::statement_key(id), None);
        }
        let added = after.cluster_key_statements().filter(|(id, _)| !before.has_statement(*id));
        for (id, statement) in added {
            self.journal.put_row(
                Table::Pinned,
                row::statement_key(id),
                Some(row::encode_statement(&statement.to_bytes())),
            );
        }
    }

    /// Stores the admissions of this node, its pinned peers and their inviters with the pins. After the loss of the database they may be
    /// the only evidence that a pinned peer depends on an inviter, whose expulsion must unpin it.
    fn store_admissions(&mut self) {
        let (own, roster) = (self.keys.node(), self.journal.head().roster.clone());
        let pinned = self.journal.head().pinned.clone();
        let mut admissions = roster.admission_chains(|node| node == own || pinned.contains_key(&node));
        for id in self.members.take_stale_admissions(|id| admissions.contains_key(id)) {
            self.journal.put_row(Table::Pinned, row::statement_key(id), None);
        }
        admissions.retain(|id, _| self.members.record_admission(*id));
        if admissions.is_empty() {
            return;
        }
        // Each chain starts at a statement of the cluster key, which is not stored yet if it arrived before the key was known.
        for (id, statement) in admissions.into_iter().chain(roster.cluster_key_statements()) {
            self.journal.put_row(
                Table::Pinned,
                row::statement_key(id),
                Some(row::encode_statement(&statement.to_bytes())),
            );
        }
    }

    /// Returns the roster of the last key in this node's chain of replacements, or `None` if it has not replaced the
    /// key of `current`.
    fn follow_key_replacements(&mut self, current: &Roster) -> Option<Roster> {
        let own = self.keys.node();
        let statements: Vec<Statement> = self.journal.head().stored_statements().collect();

        let chain = successor_keys(current.key()?, own, &statements, &self.crypto);
        let (key, _) = chain.last()?;

        // A restored node receives the statements in any order, and would drop its peers if it followed too early.
        let roster = self.read_roster(&Roster::new(Some(*key)));
        if !roster.is_member(own) && !roster.is_removed(own) {
            return None;
        }

        // These rows never expire, so an old cluster file cannot bring a replaced key back.
        for (_, replacement) in chain {
            let value = row::encode_statement(&replacement.to_bytes());
            self.journal.put_row(Table::Pinned, row::statement_key(replacement.entry().0.id), Some(value));
        }
        self.journal.rewrite_record(0);
        Some(roster)
    }

    /// Determines the members again after statements changed, and applies the difference.
    pub(in crate::replica) fn refresh_roster(&mut self) {
        let before = self.journal.head().roster.clone();
        let after = self.follow_key_replacements(&before).unwrap_or_else(|| self.read_roster(&before));
        let own = self.keys.node();
        let removed = before.members().filter(|node| !after.is_member(*node));
        // Pins outlive the database, so a pinned node can lose its membership without ever having been in `before`.
        let unvouched: BTreeSet<NodeId> = after.orphaned().collect_tree();
        let is_excluded = |node: &NodeId| after.is_removed(*node) || unvouched.contains(node);
        let out = self.journal.head().pinned.keys().copied().filter(is_excluded);
        let departed: BTreeSet<NodeId> = removed.chain(out).filter(|node| *node != own).collect_tree();
        if after == *before && departed.is_empty() {
            self.pin_members();
            return self.store_admissions();
        }
        self.store_key_statements(&before, &after);
        for node in after.members().filter(|node| !before.is_member(*node) && *node != own) {
            self.note(Fact::Joined { node });
        }
        if let Some([one, other]) =
            after.duplicate_invitees().filter(|_| after.duplicate_invitees() != before.duplicate_invitees())
        {
            self.note(Fact::InvitedTwice { one, other });
        }
        self.journal.set_roster(Arc::new(after));
        departed.into_iter().for_each(|node| self.remove_peer(node));
        self.journal.mark_keys_dirty(); // Whose keys count has changed.
        self.pin_members();
        self.store_admissions();
        self.update_readiness();
    }

    /// Pins every member whose record is here.
    fn pin_members(&mut self) {
        let own = self.keys.node();
        let unpinned = |node: &NodeId| *node != own && !self.journal.head().pinned.contains_key(node);
        let unpinned: Vec<NodeId> = self.journal.head().roster.members().filter(unpinned).collect();
        for node in unpinned {
            let Some(record) = self.journal.head().nodes.get(&node).cloned() else { continue };
            let peer = PinnedPeer::new(node, record.gossip_key, record.kem_key.clone(), record.address.clone());
            self.gossip.add_peer(node, &record.address, self.clock.tick());
            self.journal.put_pinned(Arc::new(peer));
        }
    }

    /// Removes a node from the peers.
    fn remove_peer(&mut self, node: NodeId) {
        if self.unpin_peer(node) {
            self.gossip.peers.remove(&node);
            self.gossip.stats.alarms.remove(&node);
            self.presentations.stop_awaiting(node);
            self.questions.note_round_failed(node, false);
        }
        self.note(Fact::MemberRemoved { node });
    }

    /// Vouches for the members that a leaving node had vouched for, and renews statements before they expire.
    pub(in crate::replica) fn maintain_roster(&mut self) {
        let own = self.keys.node();
        if self.journal.head().roster.key().is_none() || self.journal.head().roster.is_removed(own) {
            return;
        }
        let roster = self.journal.head().roster.clone();
        for node in roster.requested_takeovers(own) {
            let invitation = roster.invitation_of(node);
            self.sign_statement(StatementKind::Admit, node, invitation);
        }
        let latest = self.clock.wall().after(RENEWAL_MARGIN);
        // A restored node needs its key replacement from its peers, however long ago that was.
        let head = self.journal.head();
        let is_replacement = |id: &EntryId| {
            let statement = head.entries.get(id).and_then(|value| Statement::from_entry(id.id, value));
            statement.is_some_and(|it| it.word == StatementKind::ReplaceKey && node_id(&it.author) == own.0)
        };
        let counts = |id: &EntryId| roster.has_statement(id.id) || is_replacement(id);
        let expiring = self.journal.head().entries.range(statement_id_range());
        let expiring = expiring.filter(|(id, expiry)| *expiry < latest && counts(id));
        let expiring: Vec<EntryId> = expiring.map(|(id, _)| *id).collect();
        for id in expiring {
            let value = self.journal.head().entries.get(&id).cloned().unwrap_or_default();
            self.journal.add_entry(statement_expiry(self.clock.wall()), id, value, false);
        }
    }
}

/// The new expiry of a statement. It is rounded to a month, so that nodes do not keep renewing what others have just renewed.
fn statement_expiry(now: Wall) -> Wall {
    let month_ms = 30 * DAY_S * 1000;
    Wall(now.0 / month_ms * month_ms).after(STATEMENT_TTL)
}

pub(in crate::replica) fn statement_id_range() -> std::ops::RangeInclusive<EntryId> {
    EntryId::new(EntryKind::STATEMENT, [0; 16])..=EntryId::new(EntryKind::STATEMENT, [0xff; 16])
}
