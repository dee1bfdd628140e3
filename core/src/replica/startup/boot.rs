//! Starts a replica: loads its state from disk, chooses a new incarnation number, and prepares the first write. The
//! incarnation number is part of every operation's ID, so a restored or copied disk never reuses an ID.
//!
//! Its high part is at least the wall clock in milliseconds, and exceeds both the stored number and the one in the
//! node's own record. Its low 20 bits are random.

use std::sync::Arc;

use super::recovered::{LoadedState, RecoveredRows, StoreVerifier};
use crate::config::{Config, MAX_ADDRESS_BYTES, MAX_CREDENTIAL_TTL, MAX_ID_BYTES};
use crate::crdt::{Incarnation, NodeId};
use crate::crypto::Crypto;
use crate::envelope::{Cms, Envelope};
use crate::mutants::mutate;
use crate::replica::membership::roster::{ClusterKeyError, with_cluster_key};
use crate::replica::{IdentityKeys, Replica};
use crate::state::EntryKind;
use crate::time::{Now, Wall};

/// Why a replica cannot start.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BootError {
    /// The database is corrupt: its data does not match its digest. The node must restart empty, and catch up from
    /// its peers.
    #[error("the data in the database does not match its digest")]
    Unsound,
    /// The database has a format version that this build does not support.
    #[error("the database has format version {found}, but this version of Symbolon reads format version {known}")]
    OtherStore {
        /// The version found.
        found: u32,
        /// The version of this build.
        known: u32,
    },
    /// A row cannot be read.
    #[error("cannot read a row of table {table}: {problem}")]
    BadRow {
        /// The table.
        table: &'static str,
        /// What was expected.
        problem: String,
    },
    /// The configuration contradicts itself.
    #[error("{0}")]
    Config(String),
    /// The cluster key of the node's cluster cannot be determined.
    #[error("cannot use the cluster's public key file: {0}")]
    Belonging(#[from] ClusterKeyError),
}

const INCARNATION_RANDOM_BITS: u32 = 20;

/// The wall time from which an incarnation was derived, or a later one.
pub(in crate::replica) fn incarnation_start(incarnation: Incarnation) -> Wall {
    Wall(incarnation.0 >> INCARNATION_RANDOM_BITS)
}

/// An incarnation greater than every one that this node, its disk and its peers know, with a random tail so that two clones
/// that boot in one millisecond differ.
pub(in crate::replica) fn fresh_incarnation(known: Incarnation, now: Wall, crypto: &Crypto) -> Incarnation {
    mutate!(IncarnationKept, {
        if known.0 > 0 {
            return known;
        }
    });
    let tail = u64::from(u32::from_be_bytes(*crypto.bytes::<4>())) & ((1 << INCARNATION_RANDOM_BITS) - 1);
    const MAX_TIME_PART: u64 = u64::MAX >> INCARNATION_RANDOM_BITS;
    // Using the wall clock keeps the number increasing even if the disk was lost or restored.
    let head = (known.0 >> INCARNATION_RANDOM_BITS).saturating_add(1).max(now.0).min(MAX_TIME_PART);
    Incarnation((head << INCARNATION_RANDOM_BITS) | tail)
}

impl Replica {
    /// Starts a replica. The returned effects are the first ones to carry out.
    ///
    /// # Errors
    /// See [`BootError`]; nothing was written then.
    pub fn boot(
        config: Arc<Config>,
        crypto: Crypto,
        keys: IdentityKeys,
        recovered: RecoveredRows,
        seed: [u8; 32],
        now: Now,
    ) -> Result<(Replica, crate::replica::Effects), BootError> {
        Replica::boot_with((Arc::new(Cms), crypto), config, keys, recovered, seed, now)
    }

    /// Starts a replica like `boot`, but with another encoding of frames. Only simulated nodes need this.
    ///
    /// # Errors
    /// See [`BootError`]; nothing was written then.
    pub fn boot_with(
        sealing: (Arc<dyn Envelope>, Crypto),
        config: Arc<Config>,
        keys: IdentityKeys,
        recovered: RecoveredRows,
        seed: [u8; 32],
        now: Now,
    ) -> Result<(Replica, crate::replica::Effects), BootError> {
        validate_config(&config)?;
        let verifier = StoreVerifier::new(sealing.1.clone(), keys.clone());
        let loaded = recovered.load(EntryKind::known_kinds_mask() | EntryKind::CUTOFF.bit(), &verifier)?;
        if !has_all_signed_marks(&loaded, keys.node()) {
            return Err(BootError::Unsound);
        }
        let config = with_cluster_key(config, &loaded.statements, keys.node(), &sealing.1)?;
        let restored = loaded.meta.put_back;
        let mut replica = Replica::from_parts(sealing, config, keys, loaded, seed, now);
        let effects = replica.begin_incarnation(restored);
        Ok((replica, effects))
    }
}

pub(in crate::replica) fn validate_config(config: &Config) -> Result<(), BootError> {
    let gossip = &config.gossip;
    if gossip.interval.is_zero() || gossip.round_timeout.is_zero() {
        return Err(BootError::Config("the gossip interval and round timeout must be greater than zero".into()));
    }
    if gossip.heartbeat < gossip.interval {
        return Err(BootError::Config("the gossip heartbeat must not be shorter than the gossip interval".into()));
    }
    let longest = config.address.len().max(config.link_address.len());
    if config.name.len() > MAX_ID_BYTES || longest > MAX_ADDRESS_BYTES {
        let problem = format!(
            "the node name must be at most {MAX_ID_BYTES} bytes long, and each address at most \
             {MAX_ADDRESS_BYTES} bytes"
        );
        return Err(BootError::Config(problem));
    }
    if config.ldap_url.len() > MAX_ID_BYTES {
        return Err(BootError::Config(format!("the LDAP URL must be at most {MAX_ID_BYTES} bytes long")));
    }
    if config.tokens.session_ttl.max(config.tokens.stay_ttl) > MAX_CREDENTIAL_TTL {
        return Err(BootError::Config(
            "the session lifetime must not exceed 30 days, because the keys that protect sessions are not kept longer".into(),
        ));
    }
    Ok(())
}

/// Checks that each vector entry of another node has its signed mark. Without the mark, this node could not pass the entry on.
fn has_all_signed_marks(loaded: &LoadedState, own: NodeId) -> bool {
    let mut others = loaded.cells.vector().iter().filter(|(replica, _)| replica.node != own);
    others.all(|(replica, seq)| loaded.marks.get(&replica).is_some_and(|mark| mark.seq >= seq))
}
