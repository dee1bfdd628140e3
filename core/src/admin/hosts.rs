//! Admits nodes that join with a Kerberos ticket. The ticket identifies the host, which may add one node; the node is
//! identified by its keys.

use sha2::{Digest, Sha256};

use super::members::{admit_node, is_allowlisted, no_cluster_key};
use super::{PeerInfo, join_message};
use crate::config::{Config, host_of};
use crate::crdt::NodeId;
use crate::crypto::Signature;
use crate::request::{Context, Decision, DecisionResult, Refusal, SubjectParts};
use crate::state::View;

/// A request to join the cluster with a Kerberos ticket instead of an invitation.
#[derive(Clone, Debug)]
pub struct JoinByHost {
    /// The joining node.
    pub node: PeerInfo,
    /// The principal in the Kerberos ticket, such as `HTTP/n3.example.org@EXAMPLE.ORG`.
    pub principal: String,
    /// The joining node's signature over `node`, made with its gossip key.
    pub by_newcomer: Signature,
}

/// The reason why a Kerberos join request failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HostFault {
    /// The ticket is valid, but its host may not add this node to the cluster.
    #[error("{0}")]
    Forbidden(&'static str),
    /// The directory that lists the allowed hosts is unreachable.
    #[error("the directory is unreachable: new nodes cannot join until it responds")]
    Silent,
    /// The request is invalid.
    #[error(transparent)]
    Refused(#[from] Refusal),
}

impl Decision for JoinByHost {
    type Value = ();
    type Fault = HostFault;

    const NAME: &'static str = "join_by_host";

    fn subject_parts(&self) -> Option<SubjectParts> {
        Some(SubjectParts::Host { node: self.node.node.to_string(), principal: self.principal.clone() })
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<(), HostFault> {
        let (state, name) = (on.state, principal_hash(&self.principal));
        self.check_host(state)?;
        // The ticket authenticates only the host. The signature proves that the node has the private gossip key.
        let key = on.crypto.ecdsa.verifying_key(&self.node.gossip_key);
        if !key.is_some_and(|key| key.verify(&join_message(&self.node), &self.by_newcomer)) {
            let problem = "the join request is not signed with the joining node's gossip key";
            return Err(HostFault::from(Refusal::invalid("by_newcomer", problem)).into());
        }
        let is_known = state.roster.invited_nodes(name).any(|invited| invited == self.node.node);
        // A node that repeats its own request does not count as a second node on the host.
        if !is_known && let Some(problem) = self.host_conflict(state, name) {
            return Err(HostFault::Forbidden(problem).into());
        }
        admit_node(on, &self.node, name, is_known).map_err(|exit| exit.map(HostFault::from))
    }
}

impl JoinByHost {
    /// Checks that the ticket is for the host of this node, and that the host may have a node.
    fn check_host(&self, state: &View) -> Result<(), HostFault> {
        let config: &Config = &state.config;
        let host_and_realm = self.principal.strip_prefix("HTTP/").and_then(|rest| rest.rsplit_once('@'));
        let is_own_realm = |realm: &str| !realm.is_empty() && realm == config.gossip.kerberos_realm;
        let Some((host, _)) = host_and_realm.filter(|(_, realm)| is_own_realm(realm)) else {
            return Err(HostFault::Forbidden(
                "the Kerberos ticket must belong to a principal of the form HTTP/HOST in this cluster's realm",
            ));
        };
        if state.roster.key().is_none() {
            return Err(no_cluster_key().into());
        }
        if host.to_ascii_lowercase() != host_of(&self.node.address) {
            return Err(HostFault::Forbidden("the host in the node's address does not match its Kerberos ticket"));
        }
        match &config.directory_hosts {
            _ if is_allowlisted(config, &self.node) => Ok(()),
            Some(hosts) if !hosts.is_current => Err(HostFault::Silent),
            Some(hosts) if hosts.has(&self.node.address) => Ok(()),
            // An empty allowlist without a directory admits no host, because every machine in the realm can get a
            // ticket.
            _ => Err(HostFault::Forbidden("this host is not listed in gossip.allowed_nodes or in the directory")),
        }
    }

    /// Returns the reason why this host may not add another node, if any.
    ///
    /// A host has one node, which it may replace only after that node has left voluntarily. If the node was expelled,
    /// the host may be compromised, so its tickets are no longer accepted. The same applies if there is no record of
    /// how the node left, as when it left before a renewal of the cluster.
    fn host_conflict(&self, state: &View, name: [u8; 16]) -> Option<&'static str> {
        let (roster, host) = (&state.roster, host_of(&self.node.address));
        let is_of_host = |node: &NodeId| {
            let record = state.nodes.get(node);
            *node != self.node.node && record.is_some_and(|record| host_of(&record.address) == host)
        };
        let known = state.nodes.keys().copied().filter(is_of_host);
        let mut remaining = roster.invited_nodes(name).chain(known).filter(|node| !roster.has_left(*node)).peekable();
        remaining.peek()?;
        Some(match remaining.any(|node| roster.is_member(node)) {
            true => "this host already has a node in the cluster: run `symbolon node leave` on that node first",
            false => {
                "this host's previous node did not leave the cluster voluntarily: an administrator must invite the \
                 new node"
            }
        })
    }
}

/// A hash of the principal, which takes the place of an invitation's name.
fn principal_hash(principal: &str) -> [u8; 16] {
    // Some Kerberos servers ignore the case of host names.
    let principal = principal.to_ascii_lowercase();
    let hash = Sha256::new().chain_update(b"symbolon principal v1\0").chain_update(principal).finalize();
    std::array::from_fn(|at| hash[at])
}
