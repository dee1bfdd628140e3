//! Requests that give a node its cluster key, or replace it. Only the operator on the node's host may send them.

use std::sync::Arc;

use super::members::no_cluster_key;
use crate::config::MAX_MEMBERS;
use crate::crdt::NodeId;
use crate::crypto::PublicPoint;
use crate::crypto::keys::node_id;
use crate::fault::{Invalid, Message};
use crate::request::{Change, Context, Decision, DecisionResult, Refusal};
use crate::state::{Roster, Statement, StatementKind, WriteKind, find_replacement};

/// Sets the cluster key of a standalone node that has none. The statement is signed by that key and admits the node.
#[derive(Debug)]
pub struct FoundCluster(pub Statement);

/// Replaces the cluster key that this node trusts. No other node follows: the thief of a key could otherwise replace
/// it too.
///
/// The statements are signed with the new key. Together with those that this node has already received, they must admit
/// this node, and admit or expel every other member.
#[derive(Debug)]
pub struct ReplaceClusterKey(pub Vec<Statement>);

/// The result of [`ReplaceClusterKey`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyReplacement {
    /// This node now trusts the new key.
    Replaced,
    /// Nothing changed, because the new key has neither admitted nor expelled these members, or because only another
    /// member has chosen to keep them although the old key has expelled them.
    Undecided(Vec<NodeId>),
}

impl Decision for FoundCluster {
    /// The cluster key, which the node's configuration adopts.
    type Value = PublicPoint;
    type Fault = Refusal;

    const NAME: &'static str = "found_cluster";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Recovery
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<PublicPoint> {
        let FoundCluster(statement) = self;
        let reject = |problem: &str| Err(Refusal::invalid("cluster", problem).into());
        if on.state.roster.key().is_some() {
            return reject("this cluster already has a cluster key: to replace it, run `symbolon node rotate-key`");
        }
        // Pinned peers would not know the key, so each side would treat the other as an unknown node.
        if !on.state.pinned.is_empty() {
            return Err(no_cluster_key().into());
        }
        let admits_self = statement.word == StatementKind::Admit && statement.subject() == on.state.identity.node;
        match admits_self && statement.is_signed(on.crypto, &statement.author) {
            true => Ok((statement.author, Vec::new())),
            false => reject("the membership statement does not admit this node, or its signature is invalid"),
        }
    }
}

impl ReplaceClusterKey {
    /// The key that signed all statements.
    fn verify_new_key(&self, on: &Context<'_>) -> Option<PublicPoint> {
        let key = self.0.first()?.author;
        let is_signed = |statement: &Statement| statement.author == key && statement.is_signed(on.crypto, &key);
        (self.0.len() <= MAX_MEMBERS && self.0.iter().all(is_signed)).then_some(key)
    }
}

impl Decision for ReplaceClusterKey {
    type Value = KeyReplacement;
    type Fault = Refusal;

    const NAME: &'static str = "replace_cluster_key";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Recovery
    }

    fn is_audited(answer: &Result<KeyReplacement, Refusal>) -> bool {
        !matches!(answer, Ok(KeyReplacement::Undecided(_)))
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<KeyReplacement> {
        let own = on.state.identity.node;
        let refuse = |message: Message| Err(Invalid::with_message("cluster", message).into());
        let Some(old_key) = on.state.roster.key() else { return Err(no_cluster_key().into()) };
        let Some(new_key) = self.verify_new_key(on) else {
            return refuse(Message::new(
                "new_cluster_key_statements_invalid",
                "send 1 to 256 membership statements, all signed with the new cluster key",
                &[],
            ));
        };

        let mut statements: Vec<Statement> = on.state.stored_statements().collect();
        if new_key == *old_key {
            return refuse(Message::new(
                "cluster_key_already_trusted",
                "this node already trusts that cluster key: unless it is the new one, enter that instead",
                &[],
            ));
        }

        statements.extend_from_slice(&self.0);
        let roster = Roster::from_statements(new_key, &statements, on.crypto);
        // A node that joined after a replacement has made none. A node that the key does not admit cannot block it.
        if roster
            .members()
            .chain([own])
            .any(|node| find_replacement(&new_key, node, &statements, on.crypto).is_some())
        {
            return refuse(Message::new(
                "cluster_key_was_replaced",
                "that cluster key has been replaced, and cannot be used again",
                &[],
            ));
        }
        if !roster.is_member(own) {
            return refuse(Message::new(
                "new_cluster_key_expelled_node",
                "the new cluster key has expelled this node, which can only rejoin with a new identity",
                &[],
            ));
        }
        let is_undecided = |node: &NodeId| !roster.is_member(*node) && !roster.is_removed(*node);
        // The old key's expulsion may be genuine, and later than another member's decision to keep the node.
        let is_readmitted_elsewhere = |node: &NodeId| {
            let is_expelled = on.state.roster.is_removed(*node) && !on.state.roster.has_left(*node);
            is_expelled && self.0.iter().all(|statement| statement.subject() != *node)
        };
        let undecided = on.state.roster.members().filter(is_undecided);
        let undecided: Vec<NodeId> = undecided.chain(roster.members().filter(is_readmitted_elsewhere)).collect();
        if !undecided.is_empty() {
            return Ok((KeyReplacement::Undecided(undecided), Vec::new()));
        }

        let replacement =
            Change::SignStatement(StatementKind::ReplaceKey, NodeId(node_id(&new_key)), Some(node_id(old_key)));
        let added = self.0.iter().map(|statement| Change::AddStatement(Arc::new(statement.clone())));
        Ok((KeyReplacement::Replaced, added.chain([replacement]).collect()))
    }
}
