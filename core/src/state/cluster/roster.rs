//! Computes the cluster's member list (the roster) from a grow-only set of signed membership statements. Nodes with
//! the same statements compute the same list.
//!
//! A node is a member if a chain of admissions leads to it from the cluster key, as in a certificate chain, and no
//! statement records that it left or was expelled. No node has the private cluster key: an operator keeps it, like
//! the key of a CA.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use minicbor::{Decode, Encode};
use sha2::{Digest, Sha256};

use crate::codec;
use crate::compact::CollectTree;
use crate::config::{MAX_MEMBERS, MAX_OUT};
use crate::crdt::NodeId;
use crate::crypto::keys::node_id;
use crate::crypto::{Crypto, PublicPoint, Signature, SigningKey};
use crate::mutants::{Mutant, trigger};
use crate::state::{EntryId, EntryKind, EntryValue};
use crate::time::Wall;

/// The maximum number of statements accepted from one member, which is enough to admit every other node.
const MAX_STATEMENTS_PER_MEMBER: usize = MAX_MEMBERS + MAX_OUT;
/// The number of members that vouch for the nodes which a leaving member had vouched for.
const SUCCESSOR_COUNT: usize = 3;
/// The maximum number of leaving members that are handled at one time.
const MAX_LEAVING_MEMBERS: usize = 8;
const SIGNATURE_CONTEXT: &[u8] = b"symbolon/roster/v1\0";

/// What a statement asserts about its subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
pub enum StatementKind {
    /// The subject is a member. The author is the cluster key, or any member.
    #[n(0)]
    Admit,
    /// The subject has left or is expelled, permanently. The author is the cluster key, or the node itself.
    #[n(1)]
    Remove,
    /// The author is about to leave, and asks another member to vouch for the subject.
    #[n(2)]
    TakeOver,
    /// All earlier statements stop counting. The author is the cluster key, which then vouches for all members again.
    #[n(3)]
    Reset,
    /// The owner of the key with this id may join once. The author is a member.
    #[n(4)]
    Invites,
    /// The author now trusts the cluster key with this ID instead. It concerns no other node.
    #[n(5)]
    ReplaceKey,
}

/// A signed statement about a node.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Statement {
    /// The kind of statement.
    #[n(0)]
    pub word: StatementKind,
    /// The ID of the node or invitation that the statement is about.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    pub subject: [u8; 16],
    /// The key that signed the statement: the cluster key, or the gossip key of a node.
    #[n(2)]
    #[cbor(with = "minicbor::bytes")]
    pub author: PublicPoint,
    /// The invitation through which the subject joined. For [`StatementKind::Invites`], a hash of the database
    /// acceptances that the author knew. For [`StatementKind::ReplaceKey`], the ID of the replaced key.
    #[n(3)]
    #[cbor(with = "minicbor::bytes")]
    pub invitation: Option<[u8; 16]>,
    /// When the statement was signed.
    #[n(4)]
    pub made: Wall,
    /// The author's signature.
    #[n(5)]
    #[cbor(with = "minicbor::bytes")]
    pub signature: Signature,
}

/// All statements that count for one cluster key, and what follows from them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roster {
    /// The cluster key, if this node was given one.
    key: Option<PublicPoint>,
    /// The time of the last [`StatementKind::Reset`]. Earlier statements no longer count.
    last_reset_at: Wall,
    statements: BTreeMap<[u8; 16], Arc<Statement>>,
    admitted_by: AdmissionGraph,
    members: BTreeSet<NodeId>,
    removed: BTreeSet<NodeId>,
    /// See [`Roster::departure_time`].
    departures: BTreeMap<NodeId, Wall>,
    /// Two members that joined with the same invitation on different sides of a partition. One may be an intruder.
    duplicate_invitees: Option<[NodeId; 2]>,
    /// Entries without a valid statement or signature. They are kept, because all nodes must store the same entries,
    /// but are checked only once.
    invalid_entries: BTreeSet<[u8; 16]>,
    /// Whether a member has replaced the key with one that expelled this node.
    pub(crate) is_disowned: bool,
}

/// The nodes that each member vouched for. `None` stands for the cluster key.
type AdmissionGraph = BTreeMap<Option<NodeId>, BTreeSet<NodeId>>;

impl Statement {
    /// Signs a statement for the cluster with this cluster key.
    pub fn sign(
        author: &dyn SigningKey,
        cluster_key: &PublicPoint,
        (kind, subject): (StatementKind, NodeId),
        invitation: Option<[u8; 16]>,
        signed_at: Wall,
    ) -> Statement {
        let author_key = author.public();
        let mut statement = Statement {
            word: kind,
            subject: subject.0,
            author: author_key,
            invitation,
            made: signed_at,
            signature: [0; 64],
        };
        statement.signature = author.sign(&statement.signed_bytes(cluster_key));
        statement
    }

    /// Whether the statement's author signed it for this cluster.
    pub fn is_signed(&self, crypto: &Crypto, cluster_key: &PublicPoint) -> bool {
        let key = crypto.ecdsa.verifying_key(&self.author);
        key.is_some_and(|key| key.verify(&self.signed_bytes(cluster_key), &self.signature))
    }

    /// The node that the statement is about.
    pub fn subject(&self) -> NodeId {
        NodeId(self.subject)
    }

    /// Whether a node removes itself with this statement.
    pub(crate) fn is_departure(&self) -> bool {
        self.word == StatementKind::Remove && self.subject == node_id(&self.author)
    }

    /// The node that made the statement, or `None` for the cluster key.
    pub fn author(&self, cluster_key: &PublicPoint) -> Option<NodeId> {
        (self.author != *cluster_key).then(|| NodeId(node_id(&self.author)))
    }

    /// The wire encoding of a statement.
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::to_cbor(self)
    }

    /// Reads [`Statement::to_bytes`].
    pub fn from_bytes(bytes: &[u8]) -> Option<Statement> {
        codec::from_cbor(bytes).ok()
    }

    /// The expiring entry that stores the statement. Its ID is a hash of the statement, so a peer cannot replace it
    /// with another one.
    pub fn entry(&self) -> (EntryId, EntryValue) {
        let bytes = self.to_bytes();
        (EntryId::new(EntryKind::STATEMENT, hash_statement(&bytes)), EntryValue::new(&bytes))
    }

    /// Reads [`Statement::entry`]. Only the exact encoding that this build would write is accepted.
    pub fn from_entry(id: [u8; 16], value: &EntryValue) -> Option<Statement> {
        let read = Statement::from_bytes(value.bytes())?;
        let (named, bytes) = read.entry();
        (named.id == id && bytes == *value).then_some(read)
    }

    /// The signed bytes. They contain the cluster key, so a statement is valid in one cluster only.
    fn signed_bytes(&self, cluster_key: &PublicPoint) -> Vec<u8> {
        let Statement { word: kind, subject, author, invitation, made: signed_at, .. } = self;
        let statement = codec::to_cbor(&(*kind as u8, invitation.as_ref().map(|id| id.to_vec()), *signed_at));
        [SIGNATURE_CONTEXT, cluster_key, subject, author, &statement].concat()
    }
}

/// Joins two values of one entry. The value whose hash is the id wins.
pub(in crate::state) fn merge_entries(id: [u8; 16], one: &EntryValue, other: &EntryValue) -> EntryValue {
    let matches_id = |value: &EntryValue| hash_statement(value.bytes()) == id;
    match (matches_id(one), matches_id(other)) {
        (true, _) => one.clone(),
        (false, true) => other.clone(),
        // Neither value is valid, but all nodes must choose the same one to converge.
        (false, false) => if one.bytes() >= other.bytes() { one } else { other }.clone(),
    }
}

fn hash_statement(bytes: &[u8]) -> [u8; 16] {
    let hash = Sha256::digest(bytes);
    std::array::from_fn(|at| hash[at])
}

impl Roster {
    /// An empty roster for this cluster key.
    pub fn new(key: Option<PublicPoint>) -> Roster {
        Roster { key, ..Roster::default() }
    }

    /// The cluster key, if this node was given one. Without it only pinned peers are members.
    pub fn key(&self) -> Option<&PublicPoint> {
        self.key.as_ref()
    }

    /// Whether statements lead from the cluster key to this node.
    pub fn is_member(&self, node: NodeId) -> bool {
        self.members.contains(&node)
    }

    /// Returns true if this node was expelled, or left. A [`StatementKind::Reset`] ends this, unless the removal is
    /// signed again with it.
    pub fn is_removed(&self, node: NodeId) -> bool {
        self.removed.contains(&node)
    }

    /// Returns true if the node was removed before the last reset, which retained only the removal. That statement has
    /// the date of the reset.
    pub(crate) fn was_removed_before_reset(&self, node: NodeId) -> bool {
        let mut about_node = self.statements().filter(|statement| statement.subject() == node);
        self.is_removed(node)
            && about_node
                .all(|statement| statement.word == StatementKind::Remove && statement.made == self.last_reset_at)
    }

    /// Returns true if the statement with this id counts.
    pub fn has_statement(&self, statement: [u8; 16]) -> bool {
        self.statements.contains_key(&statement)
    }

    /// The number of nodes that left or were expelled.
    pub(crate) fn removed_count(&self) -> usize {
        self.removed.len()
    }

    /// All members.
    pub fn members(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().copied()
    }

    /// The time before which statements no longer count.
    pub fn last_reset(&self) -> Wall {
        self.last_reset_at
    }

    /// All statements.
    pub fn statements(&self) -> impl Iterator<Item = &Statement> {
        self.statements.values().map(|statement| &**statement)
    }

    /// Builds the roster from these statements.
    pub fn from_statements(key: PublicPoint, statements: &[Statement], crypto: &Crypto) -> Roster {
        let entries: Vec<(EntryId, EntryValue)> = statements.iter().map(Statement::entry).collect();
        Roster::new(Some(key)).read(entries.iter().map(|(id, value)| (id, value)), crypto)
    }

    /// Builds the roster from the statements in these entries, ignoring those that no chain connects with the cluster key. Signatures that
    /// this roster has verified are not checked again. The limit on statements applies to each author, so no member can crowd out the
    /// statements of another.
    pub fn read<'a>(&self, entries: impl Iterator<Item = (&'a EntryId, &'a EntryValue)>, crypto: &Crypto) -> Roster {
        let Some(key) = self.key else { return Roster::default() };
        let mut by_author: BTreeMap<Option<NodeId>, Vec<([u8; 16], Arc<Statement>)>> = BTreeMap::new();
        let mut unsigned = BTreeSet::new();
        for (id, value) in entries {
            if self.invalid_entries.contains(&id.id) {
                unsigned.insert(id.id);
                continue;
            }
            let known = self.statements.get(&id.id).cloned();
            let Some(statement) = known.or_else(|| Statement::from_entry(id.id, value).map(Arc::new)) else {
                continue;
            };
            by_author.entry(statement.author(&key)).or_default().push((id.id, statement));
        }
        let mut authors = vec![None];
        let mut statements = BTreeMap::new();
        // The walk starts at the cluster key, so no signature of an author who was never admitted is verified.
        while let Some(author) = authors.pop() {
            let statement = by_author.remove(&author).unwrap_or_default().into_iter();
            let signed = statement.filter(|(id, statement)| {
                let is_signed = self.has_statement(*id) || statement.is_signed(crypto, &key);
                if !is_signed {
                    unsigned.insert(*id);
                }
                is_signed
            });
            for (id, statement) in signed.take(author.map_or(usize::MAX, |_| MAX_STATEMENTS_PER_MEMBER)) {
                authors.extend((statement.word == StatementKind::Admit).then(|| Some(statement.subject())));
                statements.insert(id, statement);
            }
        }
        Roster { invalid_entries: unsigned, ..Roster::from_verified(key, statements) }
    }

    /// Derives the members from statements whose signatures are valid.
    fn from_verified(key: PublicPoint, mut statements: BTreeMap<[u8; 16], Arc<Statement>>) -> Roster {
        let resets =
            statements.values().filter(|statement| statement.word == StatementKind::Reset && statement.author == key);
        let since = resets.map(|statement| statement.made).max().unwrap_or(Wall(0));
        statements.retain(|_, statement| statement.made >= since);
        let (mut admitted_by, mut removed) = (AdmissionGraph::new(), BTreeSet::new());
        for statement in statements.values() {
            let author = statement.author(&key);
            // Only the cluster key may expel another node, so that a compromised member cannot remove its peers.
            let may_remove = || author.is_none_or(|author| author == statement.subject());
            if statement.word == StatementKind::Admit {
                admitted_by.entry(author).or_default().insert(statement.subject());
            } else if trigger(Mutant::OutComesBack, statement.word == StatementKind::Remove && may_remove()) {
                removed.insert(statement.subject());
            }
        }
        // Chains do not pass through a removed node, so the nodes that only it admitted lose their membership too.
        let members = reachable_nodes(&admitted_by, |node| removed.contains(&node));
        let duplicate_invitees = find_duplicate_invitees(&statements, &members);
        let departures = find_departures(&key, &statements, &admitted_by, &members);
        Roster {
            key: Some(key),
            last_reset_at: since,
            statements,
            admitted_by,
            members,
            removed,
            departures,
            duplicate_invitees,
            invalid_entries: BTreeSet::new(),
            is_disowned: false,
        }
    }

    /// Two members that joined with the same invitation.
    pub(crate) fn duplicate_invitees(&self) -> Option<[NodeId; 2]> {
        self.duplicate_invitees
    }

    /// The members that would remain without `leaver`. Another member must vouch for all others before `leaver` leaves.
    pub fn members_without(&self, leaver: NodeId) -> BTreeSet<NodeId> {
        reachable_nodes(&self.admitted_by, |node| node == leaver || self.is_removed(node))
    }

    /// Whether the cluster key itself vouched for `node`.
    pub fn is_admitted_by_cluster_key(&self, node: NodeId) -> bool {
        self.admitted_by.get(&None).is_some_and(|admitted_by| admitted_by.contains(&node))
    }

    /// The statements signed by the cluster key, with their IDs.
    pub fn cluster_key_statements(&self) -> impl Iterator<Item = ([u8; 16], &Statement)> {
        let by_key = self.statements.iter().filter(|(_, statement)| Some(statement.author) == self.key);
        by_key.map(|(id, statement)| (*id, &**statement))
    }

    /// The statements of members, by id, that connect the selected members with the cluster key: a shortest chain for each,
    /// which may lead through members that are not selected. At most one statement admits each member.
    pub(crate) fn admission_chains(&self, is_selected: impl Fn(NodeId) -> bool) -> BTreeMap<[u8; 16], &Statement> {
        let Some(key) = &self.key else { return BTreeMap::new() };
        let mut by_author: BTreeMap<Option<NodeId>, Vec<([u8; 16], &Statement)>> = BTreeMap::new();
        for (id, statement) in &self.statements {
            if statement.word == StatementKind::Admit && self.is_member(statement.subject()) {
                by_author.entry(statement.author(key)).or_default().push((*id, &**statement));
            }
        }
        let mut reached: BTreeMap<NodeId, ([u8; 16], &Statement)> = BTreeMap::new();
        let mut authors: VecDeque<Option<NodeId>> = VecDeque::from([None]);
        while let Some(author) = authors.pop_front() {
            for (id, statement) in by_author.remove(&author).unwrap_or_default() {
                reached.entry(statement.subject()).or_insert_with(|| {
                    authors.push_back(Some(statement.subject()));
                    (id, statement)
                });
            }
        }
        let mut admissions = BTreeMap::new();
        let mut needed: Vec<NodeId> = self.members().filter(|node| is_selected(*node)).collect();
        while let Some(node) = needed.pop() {
            let Some((id, statement)) = reached.remove(&node) else { continue };
            if let Some(author) = statement.author(key) {
                admissions.insert(id, statement);
                needed.push(author);
            }
        }
        admissions
    }

    /// Nodes that were not expelled themselves, but were vouched for only by nodes that are no longer members.
    pub fn orphaned(&self) -> impl Iterator<Item = NodeId> {
        let all = reachable_nodes(&self.admitted_by, |_| false);
        let orphaned = all.into_iter().filter(|node| !self.is_member(*node) && !self.is_removed(*node));
        orphaned.collect::<Vec<_>>().into_iter()
    }

    /// A node that joined with this invitation.
    pub(crate) fn invited_node(&self, invitation: [u8; 16]) -> Option<NodeId> {
        self.invited_nodes(invitation).next()
    }

    /// All nodes that joined with this invitation, including former members. Only the invitation of a host can be used more than once.
    pub(crate) fn invited_nodes(&self, invitation: [u8; 16]) -> impl Iterator<Item = NodeId> + '_ {
        let joined = move |statement: &&Statement| {
            statement.word == StatementKind::Admit && statement.invitation == Some(invitation)
        };
        self.statements().filter(joined).map(Statement::subject)
    }

    /// Returns true if this node left by itself and was not expelled.
    pub fn has_left(&self, node: NodeId) -> bool {
        self.is_removed(node)
            && !self
                .cluster_key_statements()
                .any(|(_, statement)| statement.word == StatementKind::Remove && statement.subject() == node)
    }

    /// When a member left by itself. `None` if it was expelled, or if an expelled node may have admitted it.
    pub(crate) fn departure_time(&self, node: NodeId) -> Option<Wall> {
        self.departures.get(&node).copied()
    }

    /// All nodes that left by themselves and were not expelled.
    pub fn departed_nodes(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.removed.iter().copied().filter(|node| self.has_left(*node))
    }

    /// The invitation through which a member joined, if it used one.
    pub fn invitation_of(&self, node: NodeId) -> Option<[u8; 16]> {
        let mut admitted_by = self
            .statements()
            .filter(|statement| statement.word == StatementKind::Admit && statement.subject() == node);
        admitted_by.find_map(|statement| statement.invitation)
    }

    /// Returns true if `leaver` has asked other members to vouch for `node`.
    pub(crate) fn is_takeover_requested(&self, leaver: NodeId, node: NodeId) -> bool {
        let Some(key) = &self.key else { return false };
        let asks = |statement: &Statement| {
            statement.word == StatementKind::TakeOver && statement.author(key) == Some(leaver)
        };
        self.statements().any(|statement| asks(statement) && statement.subject() == node)
    }

    /// When the cluster key last expelled a node. Older invitations are invalid.
    pub(crate) fn last_expulsion(&self) -> Wall {
        let by_key =
            |statement: &&Statement| statement.word == StatementKind::Remove && Some(&statement.author) == self.key();
        self.statements().filter(by_key).map(|statement| statement.made).max().unwrap_or(Wall(0))
    }

    /// The members that this node must vouch for, because a leaving member asked for it, and they would not remain
    /// members otherwise.
    pub(crate) fn requested_takeovers(&self, own: NodeId) -> BTreeSet<NodeId> {
        let Some(key) = &self.key else { return BTreeSet::new() };
        let mut requested: BTreeMap<NodeId, BTreeSet<NodeId>> = BTreeMap::new();
        for statement in self.statements().filter(|statement| statement.word == StatementKind::TakeOver) {
            if let Some(leaver) = statement.author(key).filter(|author| self.is_member(*author)) {
                requested.entry(leaver).or_default().insert(statement.subject());
            }
        }
        let of_leaver = |(leaver, dependents): (NodeId, BTreeSet<NodeId>)| {
            let remaining = self.members_without(leaver);
            // Several members take over from a leaving member, since some may be unreachable.
            let is_successor = remaining.iter().take(SUCCESSOR_COUNT).any(|node| *node == own);
            let needs_admission = |node: &NodeId| is_successor && self.is_member(*node) && !remaining.contains(node);
            dependents.into_iter().filter(needs_admission).collect::<Vec<_>>()
        };
        requested.into_iter().take(MAX_LEAVING_MEMBERS).flat_map(of_leaver).collect_tree()
    }
}

/// The nodes that were members when they left, each with the time of its first `Remove` statement.
fn find_departures(
    key: &PublicPoint,
    statements: &BTreeMap<[u8; 16], Arc<Statement>>,
    admitted_by: &AdmissionGraph,
    members: &BTreeSet<NodeId>,
) -> BTreeMap<NodeId, Wall> {
    let removals = || statements.values().filter(|statement| statement.word == StatementKind::Remove);
    let mut left: BTreeMap<NodeId, Wall> = BTreeMap::new();
    for statement in removals().filter(|statement| statement.author(key) == Some(statement.subject())) {
        let at = left.entry(statement.subject()).or_insert(statement.made);
        *at = statement.made.min(*at);
    }
    for expulsion in removals().filter(|statement| statement.author == *key) {
        left.remove(&expulsion.subject());
    }
    // An expelled node may have invented a member, had others vouch for it, and made it leave. The operator reviews only
    // current members, and the cluster key admits those that stay.
    let last_expulsion = removals().filter(|statement| statement.author == *key).map(|it| it.made).max();
    for admission in statements.values().filter(|statement| statement.word == StatementKind::Admit) {
        let is_reviewed = admitted_by.get(&None).is_some_and(|by_key| by_key.contains(&admission.subject()));
        if !is_reviewed && last_expulsion.is_some_and(|at| admission.made <= at) {
            left.remove(&admission.subject());
        }
    }
    let mut departures: BTreeMap<NodeId, Wall> = BTreeMap::new();
    let mut authors: Vec<Option<NodeId>> = members.iter().copied().map(Some).chain([None]).collect();
    while let Some(author) = authors.pop() {
        // A node that left vouches only for those that left before it, so its key cannot extend anyone's time.
        let latest = author.and_then(|author| departures.get(&author).copied());
        for node in admitted_by.get(&author).into_iter().flatten() {
            let Some(at) = left.get(node).filter(|at| latest.is_none_or(|latest| **at <= latest)) else { continue };
            if departures.insert(*node, *at).is_none() {
                authors.push(Some(*node));
            }
        }
    }
    departures
}

fn find_duplicate_invitees(
    statements: &BTreeMap<[u8; 16], Arc<Statement>>,
    members: &BTreeSet<NodeId>,
) -> Option<[NodeId; 2]> {
    let mut invitees: BTreeMap<[u8; 16], NodeId> = BTreeMap::new();
    let joined = statements
        .values()
        .filter(|statement| statement.word == StatementKind::Admit && members.contains(&statement.subject()));
    joined.filter_map(|statement| Some((statement.invitation?, statement.subject()))).find_map(
        |(invitation, node)| {
            let first = *invitees.entry(invitation).or_insert(node);
            (first != node).then_some([first, node])
        },
    )
}

/// Returns the nodes that a chain of admissions connects with the cluster key, skipping those for which `is_excluded`
/// returns true.
fn reachable_nodes(admitted_by: &AdmissionGraph, is_excluded: impl Fn(NodeId) -> bool) -> BTreeSet<NodeId> {
    let (mut found, mut authors) = (BTreeSet::new(), vec![None]);
    while let Some(author) = authors.pop() {
        for node in admitted_by.get(&author).into_iter().flatten().filter(|node| !is_excluded(**node)) {
            if found.insert(*node) {
                authors.push(Some(*node));
            }
        }
    }
    found
}
