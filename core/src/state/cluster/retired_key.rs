//! Retired signing keys. An app presents its ID token as a hint when the user signs out, which may be weeks after the
//! key has left the JWK Set. So the public half is kept in an expiring entry, which verifies hints and nothing else.
//!
//! Node records cannot keep these keys: they have a size limit, and every key in them is published.

use std::sync::Arc;
use std::time::Duration;

use minicbor::{Decode, Encode};

use crate::codec;
use crate::config::MAX_SESSION_AGE;
use crate::crdt::NodeId;
use crate::crypto::{JwsAlgorithm, JwsPublicKey};
use crate::state::{EntryId, EntryKind, EntryValue, KeyStage, MAX_ACCESS_TTL_S, TokenKey, View};
use crate::time::Wall;

/// Nodes record a key this long before its owner drops it. Every node does so, since the owner may be down by then.
const LEAD_TIME: Duration = Duration::from_secs(3600);

/// The value of the entry. All nodes derive the same bytes from the owner's record.
#[derive(Encode, Decode)]
struct RetiredKey {
    #[n(0)]
    kid: String,
    /// The id of the node that signed with the key.
    #[n(1)]
    #[cbor(with = "minicbor::bytes")]
    owner: [u8; 16],
    #[n(2)]
    algorithm: String,
    #[n(3)]
    #[cbor(with = "minicbor::bytes")]
    public: Vec<u8>,
}

fn retired_key_entry_id(kid: &str) -> EntryId {
    let hash = blake3::hash(kid.as_bytes());
    EntryId::new(EntryKind::RETIRED_KEY, std::array::from_fn(|at| hash.as_bytes()[at]))
}

/// When a key leaves the JWK Set, or `None` if it has not been replaced yet.
fn unpublished_at(key: &TokenKey) -> Option<Wall> {
    match key.published.stage {
        KeyStage::Retiring(until) => Some(until),
        KeyStage::Upcoming | KeyStage::Active => None,
    }
}

impl View {
    /// The public half of a key that no longer signs, while a session of its time can still be open. `None` if its node
    /// is no longer trusted. The caller checks whether the key was withdrawn.
    pub fn retired_key(&self, kid: &str, now: Wall) -> Option<JwsPublicKey> {
        if let Some(key) = self.token_keys.get(kid) {
            let is_over = self.has_expired(unpublished_at(key)?.after(MAX_SESSION_AGE), now)
                || self.has_departure_ended(key.owner, now);
            return (!is_over).then(|| key.published.public.clone());
        }
        let id = retired_key_entry_id(kid);
        let key = self.read_retired_key(&id)?;
        // A node without any accepted signing key is no longer trusted, and neither are its retired keys.
        let is_trusted = self.token_keys.values().any(|current| current.owner.0 == key.owner)
            && !self.has_departure_ended(NodeId(key.owner), now);
        if !is_trusted || self.has_expired(self.entries.expiry(&id)?, now) {
            return None;
        }
        JwsPublicKey::from_bytes(JwsAlgorithm::parse(&key.algorithm)?, &key.public)
    }

    /// The kids of all retired keys that are recorded.
    pub(crate) fn retired_kids(&self) -> impl Iterator<Item = Arc<str>> {
        let [first, last] = [0, 0xff].map(|byte| EntryId::new(EntryKind::RETIRED_KEY, [byte; 16]));
        self.entries.range(first..=last).filter_map(|(id, _)| Some(self.read_retired_key(id)?.kid.into()))
    }

    /// The missing entries, with their expiry, for keys that their owners are about to drop.
    pub(crate) fn unrecorded_retired_keys(&self, now: Wall) -> Vec<(Wall, EntryId, EntryValue)> {
        let is_supported = self.entry_kinds() & EntryKind::RETIRED_KEY.bit() != 0;
        let record = |key: &Arc<TokenKey>| {
            let expiry = unpublished_at(key).filter(|until| *until <= now.after(LEAD_TIME))?.after(MAX_SESSION_AGE);
            let (id, public) = (retired_key_entry_id(&key.published.kid), &key.published.public);
            if !is_supported || self.entries.expiry(&id).is_some_and(|known| known >= expiry) {
                return None;
            }
            let retired = RetiredKey {
                kid: key.published.kid.to_string(),
                owner: key.owner.0,
                algorithm: public.algorithm().name().to_owned(),
                public: public.bytes().to_vec(),
            };
            Some((expiry, id, EntryValue::new(&codec::to_cbor(&retired))))
        };
        self.token_keys.values().filter(|key| !self.roster.is_removed(key.owner)).filter_map(record).collect()
    }

    /// When the last token of a node that left by itself has expired, by every clock within the allowed drift. `None`
    /// for every other node, including one that was expelled after it left.
    pub(crate) fn departed_tokens_expiry(&self, node: NodeId) -> Option<Wall> {
        // That node's token lifetime is unknown here, so the longest possible one applies, as after a key rotation.
        let left_at = self.roster.departure_time(node)?;
        Some(
            left_at
                .after(Duration::from_secs(u64::from(MAX_ACCESS_TTL_S)))
                .after(self.config.gossip.max_clock_drift * 2),
        )
    }

    /// The signing keys that lists should name. The view also keeps the expired keys of nodes that left, so that its
    /// key set does not depend on the clock.
    pub fn listed_token_keys(&self, now: Wall) -> impl Iterator<Item = &Arc<TokenKey>> {
        self.token_keys.values().filter(move |key| !self.has_departure_ended(key.owner, now))
    }

    fn has_departure_ended(&self, node: NodeId, now: Wall) -> bool {
        self.departed_tokens_expiry(node).is_some_and(|expiry| self.has_expired(expiry, now))
    }

    fn read_retired_key(&self, id: &EntryId) -> Option<RetiredKey> {
        codec::from_cbor(self.entries.get(id)?.bytes()).ok()
    }
}
