//! Finds the key with which a node has replaced its cluster key.
//!
//! A node records the replacement in a [`StatementKind::ReplaceKey`] statement, and obeys only its own. The statement
//! replicates like any other, so a node that is restored from an earlier backup receives it back, and trusts the new key
//! again.

use super::roster::{Roster, Statement, StatementKind};
use crate::crdt::NodeId;
use crate::crypto::keys::node_id;
use crate::crypto::{Crypto, PublicPoint};
use crate::state::{EntryId, EntryKind, View};

/// The statement with which the node `own` last replaced `key`, if it has.
pub(crate) fn find_replacement<'a>(
    key: &PublicPoint,
    own: NodeId,
    statements: &'a [Statement],
    crypto: &Crypto,
) -> Option<&'a Statement> {
    let replaces_key = |statement: &&Statement| {
        statement.word == StatementKind::ReplaceKey
            && statement.invitation == Some(node_id(key))
            && node_id(&statement.author) == own.0
            && statement.is_signed(crypto, key)
    };
    statements.iter().filter(replaces_key).max_by_key(|statement| statement.made)
}

/// The keys that `node` has trusted after `key`, in order, each with its replacement. A replacement contains only the
/// new key's ID, so it counts once a statement of that key has arrived.
pub(crate) fn successor_keys<'a>(
    key: &PublicPoint,
    node: NodeId,
    statements: &'a [Statement],
    crypto: &Crypto,
) -> Vec<(PublicPoint, &'a Statement)> {
    let mut chain = Vec::new();
    let mut current = *key;
    while let Some(replacement) = find_replacement(&current, node, statements, crypto)
        && let Some(next) = statements.iter().map(|it| it.author).find(|it| node_id(it) == replacement.subject)
        && next != *key
        && chain.iter().all(|(earlier, _)| *earlier != next)
    {
        chain.push((next, replacement));
        current = next;
    }
    chain
}

/// Whether a member has replaced the roster's key with one that expelled `own`. This node cannot trust that key, but it
/// will receive no more revocations from that member, and so must stop serving.
pub(crate) fn is_expelled_by_successor(roster: &Roster, own: NodeId, state: &View, crypto: &Crypto) -> bool {
    let Some(key) = roster.key() else { return false };
    let replacements = roster.statements().filter(|it| it.word == StatementKind::ReplaceKey);
    let members = Vec::from_iter(replacements.filter_map(|it| it.author(key)).filter(|it| roster.is_member(*it)));
    if members.is_empty() {
        return false;
    }

    let statements = Vec::from_iter(state.stored_statements());
    let removals = statements.iter().filter(|it| it.word == StatementKind::Remove && it.subject() == own);
    removals.filter(|removal| removal.author != *key).any(|removal| {
        let is_successor = |member: &NodeId| {
            successor_keys(key, *member, &statements, crypto).pop().is_some_and(|(last, _)| last == removal.author)
        };
        members.iter().any(is_successor) && removal.is_signed(crypto, &removal.author)
    })
}

fn fingerprint(key_id: [u8; 16]) -> u32 {
    u32::from_be_bytes(std::array::from_fn(|at| key_id[at]))
}

impl View {
    /// All stored membership statements, unverified, including those of other cluster keys.
    pub(crate) fn stored_statements(&self) -> impl Iterator<Item = Statement> {
        let all = EntryId::new(EntryKind::STATEMENT, [0; 16])..=EntryId::new(EntryKind::STATEMENT, [0xff; 16]);
        self.entries.range(all).filter_map(|(id, _)| Statement::from_entry(id.id, self.entries.get(id)?))
    }

    /// The statements from which a node with an earlier key can follow this node's replacements.
    pub(crate) fn replacement_evidence(&self) -> Vec<Statement> {
        let own = self.identity.node;
        let is_evidence = |it: &Statement| match it.word {
            StatementKind::ReplaceKey => true,
            StatementKind::Admit => it.subject() == own,
            _ => false,
        };
        let evidence = Vec::from_iter(self.stored_statements().filter(is_evidence));
        if evidence.iter().any(|it| it.word == StatementKind::ReplaceKey) { evidence } else { Vec::new() }
    }

    /// Identifies this node's cluster key in its record.
    pub(crate) fn cluster_key_fingerprint(&self) -> Option<u32> {
        Some(fingerprint(node_id(self.roster.key()?)))
    }

    /// The members that announce another cluster key than this node trusts, because a replacement is unfinished. Nodes
    /// that were introduced manually may always have had different keys.
    pub fn members_with_other_cluster_key(&self) -> impl Iterator<Item = NodeId> {
        let own = self.cluster_key_fingerprint();
        let is_unfinished = move |other: Option<u32>| {
            let replacements = self.stored_statements().filter(|it| it.word == StatementKind::ReplaceKey);
            let mut keys =
                replacements.flat_map(|it| [it.invitation, Some(it.subject)]).map(|id| id.map(fingerprint));
            other.is_some() && other != own && keys.any(|key| key == own || key == other)
        };
        self.roster
            .members()
            .filter(move |node| self.nodes.get(node).is_some_and(|it| is_unfinished(it.cluster_key_fingerprint)))
    }
}
