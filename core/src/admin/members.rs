//! Questions about who belongs to the cluster: inviting, joining, leaving, and statements signed by the cluster key.

use std::sync::Arc;

use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::{PeerInfo, PinPeer};
use crate::ask::{Change, Context, Decided, Decision, Refusal, Stop};
use crate::config::{Config, INVITATION_TTL, MAX_INVITATIONS, MAX_MEMBERS, MAX_OUT, MAX_STATEMENTS_AT_ONCE, host_of};
use crate::crdt::NodeId;
use crate::crypto::{Crypto, PublicPoint, Signature, SigningKey, hkdf32};
use crate::state::{
    Activity, DataKey, EntryId, EntryKind, Rejection, Roster, Statement, StatementKind, View, WriteKind,
};
use crate::time::Wall;

const SEED_BYTES: usize = 16;

/// An invitation: the part after a member's address in the string with which a new node is started.
#[derive(Clone)]
pub struct Invitation {
    /// A hash of the cluster key and of the node that invites: so the newcomer knows whose cluster it joins.
    pub fingerprint: [u8; 16],
    /// The seed of the key pair that proves the invitation.
    pub seed: Zeroizing<[u8; SEED_BYTES]>,
}

/// Invites one node.
#[derive(Debug)]
pub struct Invite;

/// Gives a lone node the cluster key that it was set up without. The statement is signed by that key, and makes the node a member.
#[derive(Debug)]
pub struct Found(pub Statement);

/// A node asks to join, through an invitation.
#[derive(Clone, Debug)]
pub struct Join {
    /// The newcomer.
    pub node: PeerInfo,
    /// The public key of the invitation.
    pub invitation: PublicPoint,
    /// The signature of the invitation's key over the newcomer.
    pub by_invitation: Signature,
    /// The signature of the newcomer's own gossip key over the bytes that the invitation's key signed.
    pub by_newcomer: Signature,
}

/// This node leaves its cluster. Members that only this node vouched for first need the signature of another member.
#[derive(Debug)]
pub struct Leave;

/// What came of [`Leave`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Departure {
    /// This node has left.
    Left,
    /// Other members have to vouch for these members first. That takes a moment, so the caller should retry.
    Waits(Vec<NodeId>),
    /// These members depend on this node's signature, and so do all that could vouch for them. Only the cluster key can
    /// keep them in the cluster.
    NeedsKey(Vec<NodeId>),
}

/// Submits statements about members. Each statement is signed, so anybody may submit them.
#[derive(Debug)]
pub struct TellRoster(pub Vec<Statement>);

impl Invitation {
    /// The key pair that proves the invitation.
    pub fn key(&self, crypto: &Crypto) -> Arc<dyn SigningKey> {
        (0_u8..=u8::MAX)
            .find_map(|turn| crypto.ecdsa.signing_key(&hkdf32(&self.seed[..], &[turn], b"symbolon invitation v1")))
            .expect("hardly any number is not below the order of the curve")
    }
}

/// The fingerprint of a cluster key and of the node that invites.
pub fn fingerprint(cluster_key: &PublicPoint, inviter: &PublicPoint) -> [u8; 16] {
    let hash =
        Sha256::new().chain_update(b"symbolon fingerprint v1\0").chain_update(cluster_key).chain_update(inviter);
    let hash = hash.finalize();
    std::array::from_fn(|at| hash[at])
}

/// The bytes that a newcomer signs.
pub fn joining(node: &PeerInfo) -> Vec<u8> {
    [b"symbolon join v1\0", &node.gossip_key[..], &node.kem_key[..], node.address.as_bytes()].concat()
}

/// The bytes that the inviting member signs: its answer to the newcomer.
pub fn welcoming(newcomer: NodeId, told: &str) -> Vec<u8> {
    [b"symbolon welcome v1\0", &newcomer.0[..], told.as_bytes()].concat()
}

pub(super) fn name_of(invitation: &PublicPoint) -> [u8; 16] {
    let hash = Sha256::digest(invitation);
    std::array::from_fn(|at| hash[at])
}

impl Decision for Invite {
    type Value = Invitation;
    type Fault = Refusal;

    const NAME: &'static str = "invite_node";

    /// A lone node has no cluster key, and `symbolon node invite` makes one after this refusal.
    fn is_worth_a_line(answer: &Result<Self::Value, Refusal>) -> bool {
        !answer.as_ref().is_err_and(|refusal| *refusal == no_key())
    }

    fn judge(&self, on: &Context<'_>) -> Decided<Invitation> {
        let own = on.state.nodes.get(&on.state.identity.node);
        let (Some(key), Some(own)) = (on.state.roster.key(), own) else { return Err(no_key().into()) };
        if !on.state.roster.is_member(on.state.identity.node) {
            return Err(Refusal::invalid("node", "this node is not a member of the cluster").into());
        }
        if count_invitations(on, key, &own.gossip_key) >= MAX_INVITATIONS {
            let problem = "this node has reached its limit of open invitations: each expires after one hour";
            return Err(Refusal::invalid("invitation", problem).into());
        }
        let fingerprint = fingerprint(key, &own.gossip_key);
        let invitation = Invitation { fingerprint, seed: on.crypto.bytes() };
        let change = Change::Invite(name_of(&invitation.key(on.crypto).public()));
        Ok((invitation, vec![change]))
    }
}

impl Decision for Found {
    /// The cluster key, which the node's configuration adopts.
    type Value = PublicPoint;
    type Fault = Refusal;

    const NAME: &'static str = "found_cluster";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Recovery
    }

    fn judge(&self, on: &Context<'_>) -> Decided<PublicPoint> {
        let Found(said) = self;
        let wrong = |problem: &str| Err(Refusal::invalid("cluster", problem).into());
        if on.state.roster.key().is_some() {
            return wrong("this cluster already has a cluster key, which cannot be replaced");
        }
        // The pinned peers would not know the key, and each side would take the other for strangers.
        if !on.state.pinned.is_empty() {
            return Err(no_key().into());
        }
        let is_about_this = said.word == StatementKind::Admit && said.subject() == on.state.identity.node;
        match is_about_this && said.is_signed(on.crypto, &said.author) {
            true => Ok((said.author, Vec::new())),
            false => wrong("the membership statement does not admit this node, or its signature is invalid"),
        }
    }
}

/// The invitations that can still be used, as far as this node knows: who made each one, and when it expires.
pub fn open_invitations(state: &View, now: Wall) -> Vec<(NodeId, Wall)> {
    let Some(key) = state.roster.key() else { return Vec::new() };
    let all = EntryId::new(EntryKind::INVITATION, [0; 16])..=EntryId::new(EntryKind::INVITATION, [0xff; 16]);
    let open = state.entries.range(all).filter(|(id, _)| state.roster.guest(id.id).is_none());
    let made = open.filter_map(|(id, _)| {
        let said = Statement::from_bytes(state.entries.get(id)?.bytes())?;
        let is_ended = state.last_acceptance().is_some_and(|accepted| said.made <= accepted);
        (!is_ended).then_some((said.author(key)?, said.made.after(INVITATION_TTL)))
    });
    made.filter(|(_, until)| *until > now).collect()
}

/// How many invitations of this member can still be used.
fn count_invitations(on: &Context<'_>, key: &PublicPoint, member: &PublicPoint) -> usize {
    let all = EntryId::new(EntryKind::INVITATION, [0; 16])..=EntryId::new(EntryKind::INVITATION, [0xff; 16]);
    let open = on.state.entries.range(all).filter(|(id, expiry)| {
        let made = on.state.entries.get(id).and_then(|made| Statement::from_bytes(made.bytes()));
        let is_own = made.is_some_and(|made| made.author == *member && made.is_signed(on.crypto, key));
        *expiry > on.now.wall && is_own && on.state.roster.guest(id.id).is_none()
    });
    open.count()
}

impl Join {
    fn is_signed(&self, on: &Context<'_>) -> bool {
        let said = joining(&self.node);
        let signed = |key: &PublicPoint, signature: &Signature| {
            on.crypto.ecdsa.verifying_key(key).is_some_and(|key| key.verify(&said, signature))
        };
        signed(&self.invitation, &self.by_invitation) && signed(&self.node.gossip_key, &self.by_newcomer)
    }

    /// Whether the newcomer will trust the answer of this node. A newcomer trusts only the member that invited it, and
    /// a load balancer may have routed its request to another node.
    fn means_this_node(&self, state: &View) -> bool {
        let own = state.nodes.get(&state.identity.node);
        let fingerprint = own.zip(state.roster.key()).map(|(own, key)| fingerprint(key, &own.gossip_key));
        self.node.terms.inviter.is_none_or(|inviter| Some(inviter) == fingerprint)
    }

    /// Whether an invitation is valid: a member made it within the last hour, and after the cluster key last expelled a
    /// node, since that node may have made invitations in advance. Accepting an unconfirmed database ends invitations too.
    pub(super) fn is_open(made: &[u8], name: [u8; 16], (state, now): (&View, Wall), crypto: &Crypto) -> bool {
        let roster: &Roster = &state.roster;
        let Some(key) = roster.key() else { return false };
        let accepted = state.last_acceptance().unwrap_or_default();
        Statement::from_bytes(made).is_some_and(|said| {
            let is_invitation =
                said.word == StatementKind::Invites && said.subject == name && said.is_signed(crypto, key);
            let is_by_member = said.author(key).is_some_and(|author| roster.is_member(author));
            let is_over = state.has_expired(said.made.after(INVITATION_TTL), now);
            let is_early = said.made > now.after(state.config.gossip.max_clock_drift);
            let is_since = said.made > roster.last_expulsion().max(roster.since()).max(accepted);
            is_invitation && is_by_member && is_since && !is_over && !is_early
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

    fn judge(&self, on: &Context<'_>) -> Decided {
        let refuse = |problem: &str| Err(Refusal::invalid("invitation", problem).into());
        let (state, name) = (on.state, name_of(&self.invitation));
        let entry = EntryId::new(EntryKind::INVITATION, name);
        let roster = &state.roster;
        if roster.key().is_none() {
            return Err(no_key().into());
        }
        if !state.may(Activity::Validate) {
            return Err(Refusal::Unavailable.into());
        }
        let Some(stored) = state.node_invitation(name) else {
            // The invitation may have been made on another node a moment ago.
            let unknown =
                Refusal::invalid("invitation", "the invitation is unknown or has expired: request a new one");
            return Err(Stop::Missing(state.newer(DataKey::Entry(entry)), unknown));
        };
        match state.check(&stored, on.now.wall) {
            Ok(()) => {}
            Err(Rejection::Unavailable) => return Err(Refusal::Unavailable.into()),
            Err(_) => return refuse("an administrator has revoked the invitation: request a new one"),
        }
        if !Join::is_open(stored.statement, name, (state, on.now.wall), on.crypto) {
            return refuse(
                "the invitation has expired, or a node was expelled after it was created: request a new one",
            );
        }
        if !self.is_signed(on) {
            return refuse("the signatures do not match the invitation");
        }
        if roster.is_out(self.node.node) {
            return refuse("this node was expelled or has left the cluster: it can only rejoin with a new identity");
        }
        let is_known = match roster.guest(name) {
            // The newcomer retries, because the answer was lost or the member that answered is gone.
            Some(guest) if guest == self.node.node => true,
            Some(_) => {
                return refuse(
                    "another node has already used the invitation: if you do not recognize that node, expel it",
                );
            }
            None => false,
        };
        if !is_known && let Err(problem) = is_named(state, &self.node) {
            return refuse(problem);
        }
        if !self.means_this_node(state) {
            return refuse(
                "the request reached a node that did not create the invitation: use the address of the \
                 inviting node",
            );
        }
        admit(on, &self.node, name, is_known)
    }
}

/// Makes the newcomer a member through the invitation of this name, unless it is one already.
pub(super) fn admit(on: &Context<'_>, node: &PeerInfo, invitation: [u8; 16], is_known: bool) -> Decided {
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
    if !is_known && on.state.roster.out_len() >= MAX_OUT {
        let problem = "the list of former members is full: run `symbolon node renew` first";
        return Err(Refusal::invalid("invitation", problem).into());
    }
    let ((), changes) = PinPeer(node.clone()).judge(on)?;
    let pinned = changes.into_iter().filter(|change| matches!(change, Change::Pin(_)));
    let said = (!is_known).then_some(Change::Say(StatementKind::Admit, node.node, Some(invitation)));
    Ok(((), pinned.chain(said).collect()))
}

impl Decision for Leave {
    type Value = Departure;
    type Fault = Refusal;

    const NAME: &'static str = "leave_cluster";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Recovery
    }

    fn judge(&self, on: &Context<'_>) -> Decided<Departure> {
        let (own, roster) = (on.state.identity.node, &on.state.roster);
        if roster.key().is_none() {
            return Err(no_key().into());
        }
        if roster.is_out(own) {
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
        let standing = roster.without(own);
        let resting: Vec<NodeId> = roster.members().filter(|node| *node != own && !standing.contains(node)).collect();
        let (answer, changes) = match (resting.is_empty(), standing.is_empty()) {
            (true, _) => (Departure::Left, vec![Change::Say(StatementKind::Remove, own, None)]),
            (false, true) => (Departure::NeedsKey(resting), Vec::new()),
            (false, false) => {
                let ask = |node: &NodeId| Change::Say(StatementKind::TakeOver, *node, None);
                let is_asked = |node: &&NodeId| !roster.is_asked_for(own, **node);
                let changes = resting.iter().filter(is_asked).map(ask).collect();
                (Departure::Waits(resting), changes)
            }
        };
        Ok((answer, changes))
    }
}

impl Decision for TellRoster {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "tell_roster";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Recovery
    }

    fn subject(&self) -> String {
        self.0.iter().map(|statement| statement.subject().to_string()).collect::<Vec<_>>().join(", ")
    }

    fn judge(&self, on: &Context<'_>) -> Decided {
        let TellRoster(statements) = self;
        let Some(key) = on.state.roster.key() else { return Err(no_key().into()) };
        let wrong = |problem: &str| Err(Refusal::invalid("statements", problem).into());
        if statements.len() > MAX_STATEMENTS_AT_ONCE {
            return wrong("send at most 16 statements per request");
        }
        // Statements are stored only if the cluster key or a member signed them.
        let counts = |statement: &Statement| match statement.author(key) {
            None => true,
            Some(author) => on.state.roster.is_member(author),
        };
        if !statements.iter().all(|statement| counts(statement) && statement.is_signed(on.crypto, key)) {
            return wrong("a membership statement is not signed with the cluster key or by a member of this cluster");
        }
        let is_new = |statement: &&Statement| !on.state.entries.contains(&statement.entry().0);
        let changes = statements.iter().filter(is_new).map(|statement| Change::Tell(Arc::new(statement.clone())));
        Ok(((), changes.collect()))
    }
}

/// Whether the allowlist has a newcomer, by its id or by the host of its address.
pub(super) fn is_listed(config: &Config, node: &PeerInfo) -> bool {
    let listed = &config.allowed_nodes;
    listed.contains(&node.node.to_string()) || listed.contains(&host_of(&node.address))
}

/// Whether a newcomer may join when the directory lists which hosts are nodes. While the directory does not answer,
/// only the allowlist counts.
fn is_named(state: &View, node: &PeerInfo) -> Result<(), &'static str> {
    match &state.config.directory_hosts {
        None => Ok(()),
        Some(_) if is_listed(&state.config, node) => Ok(()),
        Some(hosts) if !hosts.is_current => {
            Err("the directory is unreachable: new nodes cannot join until it responds")
        }
        Some(hosts) if !hosts.has(&node.address) => {
            Err("this node's host is not listed in the directory or in gossip.allowed_nodes")
        }
        Some(_) => Ok(()),
    }
}

pub(super) fn no_key() -> Refusal {
    let right = "this cluster has no cluster key: on a single node, run `symbolon node invite` locally to create one; \
         to connect peers without a cluster key, use `symbolon node bootstrap`";
    Refusal::invalid("cluster", right)
}

impl std::fmt::Debug for Invitation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Invitation")
    }
}
