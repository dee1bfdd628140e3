//! The view: an immutable snapshot of the durable state, from which all reads are answered. Taking one is O(1).
//!
//! It includes clock readings, because the replica notices a clock jump only at its next event, and tokens are issued
//! without the replica. A handler timestamps a token only if the wall and monotonic clocks have advanced together since
//! the view was published.
//!
//! It also carries parsed keys and the settings, so that issuing and introspection are functions of the view alone.
//! Nothing in `state` signs, encrypts or generates randomness.

use std::fmt;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use imbl::OrdMap;

use crate::config::Config;
use crate::crdt::{DottedStore, ExpiringMap, Incarnation, NodeId};
use crate::crypto::{JwsAlgorithm, JwsPrivateKey, SigningKey};
use crate::mutants::mutate;
use crate::state::{
    CellId, EntryId, EntryKind, MergeIndex, NodeRecord, PinnedPeer, RecentAuditEntries, ReplayCache, Roster,
    SettingsIndex, TokenKey, UserNameIndex, Value, WrappingKeys,
};
use crate::time::{Now, Wall};

/// A snapshot of everything that a read or a stateless issuance needs.
#[derive(Clone)]
pub struct View {
    /// The clock readings at the time when the view was published.
    pub read: Now,
    /// When this node booted, by its wall clock. If that clock was ahead, the time moves back once the corrected
    /// clock is proven.
    pub booted: Wall,
    /// The replica's configuration.
    pub config: Arc<Config>,
    /// Who this is.
    pub identity: Identity,
    /// The dotted cells.
    pub cells: DottedStore<CellId, Value>,
    /// An index that finds users by other names than their login names. It is derived from the cells.
    pub aliases: UserNameIndex,
    /// The merged sections of the replicated settings. They are derived from the cells.
    pub settings: SettingsIndex,
    /// The merges of concurrent edits. They are derived from the cells.
    pub merges: MergeIndex,
    /// The signed records, one for each node that this node has ever learned of.
    pub nodes: OrdMap<NodeId, Arc<NodeRecord>>,
    /// The last records of former incarnations, for keys that the current records lack.
    pub former: OrdMap<(NodeId, Incarnation), Arc<NodeRecord>>,
    /// The peers that an operator pinned here.
    pub pinned: OrdMap<NodeId, Arc<PinnedPeer>>,
    /// The members of the cluster, according to the statements that lead back to its cluster key.
    pub roster: Arc<Roster>,
    /// Expiring entries: revoked tokens, ended sessions and notices of revocations.
    pub entries: ExpiringMap<EntryId>,
    /// The keys that verify tokens, by `kid`: those of all admitted nodes together, as `/jwks` serves them.
    pub token_keys: OrdMap<Arc<str>, Arc<TokenKey>>,
    /// The key that signs tokens here, once it is active.
    pub signer: Option<Signer>,
    /// The active keys of other algorithms, for tokens that clients verify themselves.
    pub further_signers: Arc<[JwsSigner]>,
    /// The wrapping keys held here.
    pub wrapping: WrappingKeys,
    /// Whether this node may serve, and if not, why.
    pub readiness: Readiness,
    /// Whether this node has received the revocations that were made while it was away. Until then it validates no
    /// token.
    pub is_caught_up: bool,
    /// The `jti` values of client assertions and DPoP proofs that this node has accepted.
    pub replay_cache: Arc<ReplayCache>,
    /// The audit entries that peers may still lack.
    pub recent_audit: RecentAuditEntries,
}

/// Who a replica is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The stable id.
    pub node: NodeId,
    /// The name for people.
    pub name: Arc<str>,
    /// The incarnation of this boot.
    pub incarnation: Incarnation,
}

/// A token signing key that is active here.
#[derive(Clone)]
pub struct Signer {
    /// Its RFC 7638 thumbprint.
    pub kid: Arc<str>,
    /// The key.
    pub key: Arc<dyn SigningKey>,
    /// The encoded JWS header of access tokens under this key, base64url: it never changes.
    pub access_header: Arc<str>,
}

/// An active key for tokens that clients verify themselves.
#[derive(Clone)]
pub struct JwsSigner {
    /// Its RFC 7638 thumbprint.
    pub kid: Arc<str>,
    /// The only algorithm that this key signs with.
    pub algorithm: JwsAlgorithm,
    /// The key.
    pub key: JwsPrivateKey,
}

/// Whether a node may serve. Ready when there are no reasons against it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Readiness {
    /// The reasons why the node is not ready, each with a stable name and a readable description.
    pub reasons: Vec<(&'static str, String)>,
    /// The reason why this node does not take part in its cluster, if so. `/readyz` reports it, which keeps clients
    /// away. But the node answers requests that still arrive, because an administrator must be able to sign in and
    /// repair it.
    pub apart: Option<(&'static str, String)>,
    /// Problems that need a person at once although the node continues to serve, each with a description.
    pub alarms: Vec<(&'static str, String)>,
    /// The nodes that cause the `invitee_rejected` alarm.
    pub rejected_invitees: Vec<RejectedInvitee>,
    /// The peers that cause the `version_mismatch` alarm.
    pub peers_with_other_version: Vec<NodeId>,
}

/// A running node that this one rejects, because only former members admitted it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RejectedInvitee {
    /// The node's ID, which its signature has proven.
    pub node: NodeId,
    /// The name that the node claims.
    pub name: Arc<str>,
    /// The address that the node claims.
    pub address: Arc<str>,
    /// The nodes that admitted it.
    pub inviters: Vec<NodeId>,
}

impl Readiness {
    /// The readiness of a node whose first write is not durable yet.
    pub fn starting() -> Readiness {
        Readiness {
            reasons: vec![("starting", "this node is starting, and its first database write is in progress".into())],
            ..Readiness::default()
        }
    }

    /// Whether nothing stands against serving.
    pub fn is_ready(&self) -> bool {
        self.reasons.is_empty()
    }

    /// Everything that `/readyz` reports.
    pub fn reported(&self) -> impl Iterator<Item = &(&'static str, String)> {
        self.reasons.iter().chain(&self.apart)
    }
}

impl JwsSigner {
    /// Signs a JWS in the compact serialization (RFC 7515). `text` is the header and the payload.
    pub fn sign(&self, text: String) -> String {
        let signature = URL_SAFE_NO_PAD.encode(self.key.sign(text.as_bytes()));
        text + "." + &signature
    }
}

impl View {
    /// The key that signs with this algorithm here. There is none until it is active, and none for an algorithm that the configuration
    /// does not name.
    pub fn jws_signer(&self, algorithm: JwsAlgorithm) -> Option<JwsSigner> {
        match algorithm {
            JwsAlgorithm::Es256 => self.signer.as_ref().map(|signer| JwsSigner {
                kid: signer.kid.clone(),
                algorithm,
                key: JwsPrivateKey::Es256(signer.key.clone()),
            }),
            JwsAlgorithm::Rs256 | JwsAlgorithm::EdDsa | JwsAlgorithm::MlDsa44 => {
                self.further_signers.iter().find(|signer| signer.algorithm == algorithm).cloned()
            }
        }
    }

    /// Returns true if the wall clock has advanced like the monotonic clock since this view was published. Otherwise it has jumped,
    /// and the replica may not know that yet.
    pub fn trusts(&self, now: Now) -> bool {
        let expected = self.read.wall.after(now.tick.since(self.read.tick));
        now.wall.distance(expected) <= self.config.gossip.max_clock_drift
    }

    /// The latest plausible timestamp. Clocks within `max_clock_drift` cannot have made a later one, so those come from a wrong clock.
    pub(crate) fn latest_stamp(&self) -> Wall {
        mutate!(StampsUnjudged, self.read.wall.after(self.config.gossip.max_clock_drift * 2), { Wall(u64::MAX) })
    }

    /// The kinds of expiring entries that this build reads, a bit each.
    pub fn entry_kinds(&self) -> u64 {
        EntryKind::known_kinds_mask()
    }

    /// Whether something with this expiry counts as expired: by the clock, or because the purge mark has passed it for ever.
    pub fn has_expired(&self, expiry: Wall, now: Wall) -> bool {
        expiry <= now || self.entries.is_permanently_expired(expiry)
    }
}

impl fmt::Debug for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("View")
            .field("identity", &self.identity)
            .field("cells", &self.cells.len())
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for JwsSigner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JwsSigner")
            .field("kid", &self.kid)
            .field("algorithm", &self.algorithm)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Signer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Signer").field("kid", &self.kid).finish_non_exhaustive()
    }
}
