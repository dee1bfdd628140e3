//! Cluster membership requests: inviting, joining, leaving, and submitting signed membership statements.

use std::sync::Arc;

use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::{PeerInfo, PinPeer};
use crate::config::{Config, INVITATION_TTL, MAX_INVITATIONS, MAX_MEMBERS, MAX_OUT, MAX_STATEMENTS_AT_ONCE, host_of};
use crate::crdt::NodeId;
use crate::crypto::{Crypto, PublicPoint, Signature, SigningKey, hkdf32};
use crate::fault::{Invalid, Message};
use crate::request::{Change, Context, Decision, DecisionResult, EarlyExit, Refusal};
use crate::state::{
    Activity, CredentialRejection, DataKey, EntryId, EntryKind, Roster, Statement, StatementKind, View, WriteKind,
};
use crate::time::Wall;
use crate::wire::message;

const SEED_BYTES: usize = 16;

/// A node invitation. In the string that a new node is started with, it follows the inviting member's address.
#[derive(Clone)]
pub struct Invitation {
    /// A hash of the cluster key and the inviter's gossip key, which lets the joining node authenticate the cluster.
    pub fingerprint: [u8; 16],
    /// The seed of the key pair that proves possession of the invitation.
    pub seed: Zeroizing<[u8; SEED_BYTES]>,
}

/// Invites one node.
#[derive(Debug)]
pub struct Invite;

/// A request to join the cluster with an invitation.
#[derive(Clone, Debug)]
pub struct Join {
    /// The joining node.
    pub node: PeerInfo,
    /// The public key of the invitation.
    pub invitation: PublicPoint,
    /// The invitation key's signature over `node`.
    pub by_invitation: Signature,
    /// The joining node's signature over the same bytes, made with its gossip key.
    pub by_newcomer: Signature,
}

/// Removes this node from its cluster. Members whose membership depends only on this node's signature must first be
/// re-signed by another member.
#[derive(Debug)]
pub struct Leave;

/// The result of [`Leave`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaveOutcome {
    /// This node has left.
    Left,
    /// Other members have to vouch for these members first. That takes a moment, so the caller should retry.
    Waits(Vec<NodeId>),
    /// These members depend on this node's signature, and so do all that could vouch for them. Only the cluster key can
    /// keep them in the cluster.
    NeedsKey(Vec<NodeId>),
}

/// Submits membership statements. Each one is signed, so the sender need not be trusted.
#[derive(Debug)]
pub struct SubmitStatements(pub Vec<Statement>);

impl Invitation {
    /// Derives the invitation's key pair from its seed.
    pub fn key(&self, crypto: &Crypto) -> Arc<dyn SigningKey> {
        // HKDF output is very rarely not a valid P-256 scalar. In that case, the next counter value is tried.
        (0_u8..=u8::MAX)
            .find_map(|counter| {
                crypto.ecdsa.signing_key(&hkdf32(&self.seed[..], &[counter], b"symbolon invitation v1"))
            })
            .expect("hardly any number is not below the order of the curve")
    }
}

/// Hashes the cluster key together with the inviting node's gossip key.
pub fn fingerprint(cluster_key: &PublicPoint, inviter: &PublicPoint) -> [u8; 16] {
    let hash =
        Sha256::new().chain_update(b"symbolon fingerprint v1\0").chain_update(cluster_key).chain_update(inviter);
    let hash = hash.finalize();
    std::array::from_fn(|at| hash[at])
}

/// Returns the bytes that a joining node signs. They include the wire version, so that no member admits a node with
/// which it cannot replicate.
pub fn join_message(node: &PeerInfo) -> Vec<u8> {
    let domain = format!("symbolon join v{}\0", message::VERSION);
    [domain.as_bytes(), &node.gossip_key[..], &node.kem_key[..], node.address.as_bytes()].concat()
}

/// Returns the bytes that the inviting member signs in its response to a joining node.
pub fn welcome_message(newcomer: NodeId, response: &str) -> Vec<u8> {
    [b"symbolon welcome v1\0", &newcomer.0[..], response.as_bytes()].concat()
}

pub(super) fn invitation_id(invitation: &PublicPoint) -> [u8; 16] {
    let hash = Sha256::digest(invitation);
    std::array::from_fn(|at| hash[at])
}

impl Decision for Invite {
    type Value = Invitation;
    type Fault = Refusal;

    const NAME: &'static str = "invite_node";

    /// A missing cluster key is not audited: it is normal on a standalone node, and `symbolon node invite` responds
    /// by creating one.
    fn is_audited(answer: &Result<Self::Value, Refusal>) -> bool {
        !matches!(answer, Err(Refusal::Invalid(invalid)) if invalid.field == "cluster")
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Invitation> {
        let own = on.state.nodes.get(&on.state.identity.node);
        let (Some(key), Some(own)) = (on.state.roster.key(), own) else { return Err(no_cluster_key().into()) };
        if !on.state.roster.is_member(on.state.identity.node) {
            return Err(Refusal::invalid("node", "this node is not a member of the cluster").into());
        }
        if count_invitations(on, key, &own.gossip_key) >= MAX_INVITATIONS {
            let problem = "this node has reached its limit of open invitations: each expires after one hour";
            return Err(Refusal::invalid("invitation", problem).into());
        }
        let fingerprint = fingerprint(key, &own.gossip_key);
        let invitation = Invitation { fingerprint, seed: on.idempotent_bytes("node invitation", "") };
        let change = Change::Invite(invitation_id(&invitation.key(on.crypto).public()));
        Ok((invitation, vec![change]))
    }
}

/// How many invitations of this member can still be used.
fn count_invitations(on: &Context<'_>, key: &PublicPoint, member: &PublicPoint) -> usize {
    let all = EntryId::new(EntryKind::INVITATION, [0; 16])..=EntryId::new(EntryKind::INVITATION, [0xff; 16]);
    let open = on.state.entries.range(all).filter(|(id, expiry)| {
        let created = on.state.entries.get(id).and_then(|created| Statement::from_bytes(created.bytes()));
        let is_own = created.is_some_and(|created| created.author == *member && created.is_signed(on.crypto, key));
        *expiry > on.now.wall && is_own && on.state.roster.invited_node(id.id).is_none()
    });
    open.count()
}

impl Join {
    fn has_valid_signatures(&self, on: &Context<'_>) -> bool {
        let statement = join_message(&self.node);
        let signed = |key: &PublicPoint, signature: &Signature| {
            on.crypto.ecdsa.verifying_key(key).is_some_and(|key| key.verify(&statement, signature))
        };
        signed(&self.invitation, &self.by_invitation) && signed(&self.node.gossip_key, &self.by_newcomer)
    }

    /// Whether the newcomer will trust the answer of this node. A newcomer trusts only the member that invited it, and
    /// a load balancer may have routed its request to another node.
    fn targets_this_node(&self, state: &View) -> bool {
        let own = state.nodes.get(&state.identity.node);
        let fingerprint = own.zip(state.roster.key()).map(|(own, key)| fingerprint(key, &own.gossip_key));
        // If the request does not name its inviter, any member may respond.
        self.node.terms.inviter.is_none_or(|inviter| Some(inviter) == fingerprint)
    }

    /// Whether an invitation is valid: a member made it within the last hour, and after the cluster key last expelled a
    /// node, since that node may have made invitations in advance. Accepting an unconfirmed database ends invitations too.
    pub(super) fn is_invitation_valid(
        created: &[u8],
        name: [u8; 16],
        (state, now): (&View, Wall),
        crypto: &Crypto,
    ) -> bool {
        let roster: &Roster = &state.roster;
        let Some(key) = roster.key() else { return false };
        Statement::from_bytes(created).is_some_and(|statement| {
            let is_invitation = statement.word == StatementKind::Invites
                && statement.subject == name
                && statement.is_signed(crypto, key);
            let is_by_member = statement.author(key).is_some_and(|author| roster.is_member(author));
            let is_expired = state.has_expired(statement.made.after(INVITATION_TTL), now);
            // A statement dated in the future would extend its own lifetime and escape the comparisons below.
            let is_in_future = statement.made > now.after(state.config.gossip.max_clock_drift);
            let is_current = statement.made > roster.last_expulsion().max(roster.last_reset())
                && !state.is_revoked_by_acceptance(&statement);
            is_invitation && is_by_member && is_current && !is_expired && !is_in_future
        })
    }
}

impl Decision for Join {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "join_cluster";

    fn subject(&self) -> String {
        self.node.node.to_string()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let refuse = |problem: &str| Err(Refusal::invalid("invitation", problem).into());
        let (state, name) = (on.state, invitation_id(&self.invitation));
        let entry = EntryId::new(EntryKind::INVITATION, name);
        let roster = &state.roster;
        if roster.key().is_none() {
            return Err(no_cluster_key().into());
        }
        if !state.may(Activity::Validate) {
            return Err(Refusal::Unavailable.into());
        }
        let Some(stored) = state.node_invitation(name) else {
            // The invitation may have been made on another node a moment ago.
            let unknown =
                Refusal::invalid("invitation", "the invitation is unknown or has expired: request a new one");
            return Err(EarlyExit::Missing(state.newer_lookup(DataKey::Entry(entry)), unknown));
        };
        match state.check(&stored, on.now.wall) {
            Ok(()) => {}
            Err(CredentialRejection::Unavailable) => return Err(Refusal::Unavailable.into()),
            Err(_) => return refuse("an administrator has revoked the invitation: request a new one"),
        }
        if !Join::is_invitation_valid(stored.statement, name, (state, on.now.wall), on.crypto) {
            return refuse(
                "the invitation has expired, or a node was expelled after it was created: request a new one",
            );
        }
        if !self.has_valid_signatures(on) {
            return refuse("the signatures do not match the invitation: check that both nodes run the same release");
        }
        if roster.is_removed(self.node.node) {
            return refuse("this node was expelled or has left the cluster: it can only rejoin with a new identity");
        }
        let is_known = match roster.invited_node(name) {
            // The newcomer retries, because the answer was lost or the member that answered is gone.
            Some(invited_node) if invited_node == self.node.node => true,
            Some(_) => {
                return refuse(
                    "another node has already used the invitation, which is valid only once: create a new one with \
                     `symbolon node invite`. If that node has lost its data or is unknown to you, expel it",
                );
            }
            None => false,
        };
        if !is_known && let Err(problem) = check_directory_host(state, &self.node) {
            return refuse(problem);
        }
        if !self.targets_this_node(state) {
            return refuse(
                "the request reached a node that did not create the invitation: use the address of the \
                 inviting node",
            );
        }
        admit_node(on, &self.node, name, is_known)
    }
}

/// Pins the joining node and, unless it is already a member, admits it under the given invitation ID.
pub(super) fn admit_node(on: &Context<'_>, node: &PeerInfo, invitation: [u8; 16], is_known: bool) -> DecisionResult {
    node.terms.check(&on.state.config)?;
    if !on.state.roster.is_member(on.state.identity.node) {
        let problem =
            "the contacted node is not a cluster member, so it cannot admit nodes: join through another node";
        return Err(Refusal::invalid("invitation", problem).into());
    }
    if !is_known && on.state.roster.members().count() >= MAX_MEMBERS {
        let problem = "the cluster has reached its maximum number of members";
        return Err(Refusal::invalid("invitation", problem).into());
    }
    if !is_known && on.state.roster.removed_count() >= MAX_OUT {
        let problem = "the list of former members is full: run `symbolon node renew` first";
        return Err(Refusal::invalid("invitation", problem).into());
    }
    let ((), changes) = PinPeer(node.clone()).evaluate(on)?;
    let pinned = changes.into_iter().filter(|change| matches!(change, Change::Pin(_)));
    let statement = (!is_known).then_some(Change::SignStatement(StatementKind::Admit, node.node, Some(invitation)));
    Ok(((), pinned.chain(statement).collect()))
}

impl Decision for Leave {
    type Value = LeaveOutcome;
    type Fault = Refusal;

    const NAME: &'static str = "leave_cluster";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Recovery
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<LeaveOutcome> {
        let (own, roster) = (on.state.identity.node, &on.state.roster);
        if roster.key().is_none() {
            return Err(no_cluster_key().into());
        }
        if roster.is_removed(own) {
            let problem = "this node was expelled or has already left the cluster: stop it, and delete its identity \
                 and data";
            return Err(Refusal::invalid("node", problem).into());
        }
        if !roster.is_member(own) {
            return Err(Refusal::invalid("node", "this node is not a member of the cluster").into());
        }
        if roster.members().all(|node| node == own) {
            let problem = "the last member cannot leave the cluster: to delete the cluster, stop the node and remove \
                 its directory";
            return Err(Refusal::invalid("cluster", problem).into());
        }
        if !on.state.readiness.peers_with_other_version.is_empty() {
            let problem = Message::new(
                "leave_version_mismatch",
                "a member runs another version, and would not receive this node's latest changes: finish the upgrade \
                 first",
                &[],
            );
            return Err(Invalid::with_message("node", problem).into());
        }
        // Leaving invalidates this node's signatures, so members that were admitted only through it would drop out
        // too.
        let independent = roster.members_without(own);
        let dependent: Vec<NodeId> =
            roster.members().filter(|node| *node != own && !independent.contains(node)).collect();
        let (answer, changes) = match (dependent.is_empty(), independent.is_empty()) {
            (true, _) => (LeaveOutcome::Left, vec![Change::SignStatement(StatementKind::Remove, own, None)]),
            (false, true) => (LeaveOutcome::NeedsKey(dependent), Vec::new()),
            (false, false) => {
                let request_takeover = |node: &NodeId| Change::SignStatement(StatementKind::TakeOver, *node, None);
                let needs_request = |node: &&NodeId| !roster.is_takeover_requested(own, **node);
                let changes = dependent.iter().filter(needs_request).map(request_takeover).collect();
                (LeaveOutcome::Waits(dependent), changes)
            }
        };
        Ok((answer, changes))
    }
}

impl Decision for SubmitStatements {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "tell_roster";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Recovery
    }

    fn subject(&self) -> String {
        self.0.iter().map(|statement| statement.subject().to_string()).collect::<Vec<_>>().join(", ")
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let SubmitStatements(statements) = self;
        let Some(key) = on.state.roster.key() else { return Err(no_cluster_key().into()) };
        let reject = |problem: &str| Err(Refusal::invalid("statements", problem).into());
        if statements.len() > MAX_STATEMENTS_AT_ONCE {
            return reject("send at most 16 statements per request");
        }
        // Statements are stored only if the cluster key or a member signed them.
        let is_authorized = |statement: &Statement| match statement.author(key) {
            None => true,
            Some(author) => on.state.roster.is_member(author),
        };
        if !statements.iter().all(|statement| is_authorized(statement) && statement.is_signed(on.crypto, key)) {
            return reject(
                "a membership statement is not signed with the cluster key or by a member of this cluster",
            );
        }
        let is_new = |statement: &&Statement| !on.state.entries.contains(&statement.entry().0);
        let changes =
            statements.iter().filter(is_new).map(|statement| Change::AddStatement(Arc::new(statement.clone())));
        Ok(((), changes.collect()))
    }
}

/// Whether the allowlist contains the joining node's ID or host.
pub(super) fn is_allowlisted(config: &Config, node: &PeerInfo) -> bool {
    let allowlist = &config.allowed_nodes;
    allowlist.contains(&node.node.to_string()) || allowlist.contains(&host_of(&node.address))
}

/// Checks the joining node against the directory's list of hosts, if one is configured. While the directory is
/// unreachable, only the allowlist applies.
fn check_directory_host(state: &View, node: &PeerInfo) -> Result<(), &'static str> {
    match &state.config.directory_hosts {
        None => Ok(()),
        Some(_) if is_allowlisted(&state.config, node) => Ok(()),
        Some(hosts) if !hosts.is_current => {
            Err("the directory is unreachable: new nodes cannot join until it responds")
        }
        Some(hosts) if !hosts.has(&node.address) => {
            Err("this node's host is not listed in the directory or in gossip.allowed_nodes")
        }
        Some(_) => Ok(()),
    }
}

pub(super) fn no_cluster_key() -> Refusal {
    let problem = "this cluster has no cluster key: on a single node, run `symbolon node invite` locally to create one; \
         to connect peers without a cluster key, use `symbolon node bootstrap`";
    Refusal::invalid("cluster", problem)
}

impl std::fmt::Debug for Invitation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Invitation")
    }
}
