//! Collects the public keys for verifying tokens from the signed records that all cluster members publish.

use std::borrow::Cow;
use std::sync::Arc;

use imbl::OrdMap;

use crate::admission;
use crate::compact::CompactSort;
use crate::crypto::Crypto;
use crate::keys::thumbprint;
use crate::replica::replication::parts::last_token_expiry_of;
use crate::state::{KeyStage, NodeRecord, PublishedKey, TokenKey, View};

/// The keys that verify tokens on this view; `None` if the view already has exactly these keys.
pub(in crate::replica) fn rebuild_token_keys(
    view: &View,
    crypto: &Crypto,
) -> Option<OrdMap<Arc<str>, Arc<TokenKey>>> {
    let mut union: Vec<Arc<TokenKey>> = Vec::with_capacity(view.token_keys.len() + 1);
    let may_sign = |record: &&Arc<NodeRecord>| admission::may_sign_tokens(view, record);
    // Tokens that a node signed in an earlier incarnation must verify until they expire.
    let former = view.former.values().filter(may_sign).flat_map(|record| {
        record.token_keys.iter().map(|key| {
            let stage = KeyStage::Retiring(last_token_expiry_of(view, record, key));
            (record.node, Cow::Owned(PublishedKey { stage, ..key.clone() }))
        })
    });
    let current = view.nodes.values().filter(may_sign);
    let current = current.flat_map(|record| record.token_keys.iter().map(|key| (record.node, Cow::Borrowed(key))));
    // So must those of a node that left by itself.
    let departed = view.former.values().chain(view.nodes.values()).flat_map(|record| {
        admission::departed_keys(view, record).into_iter().map(|key| (record.node, Cow::Owned(key)))
    });
    let candidates = departed.chain(former).chain(current);
    for (owner, published) in candidates.filter(|(_, key)| !view.key_is_withdrawn(&key.kid)) {
        let known = view.token_keys.get(&published.kid);
        if let Some(same) = known.filter(|known| known.published == *published && known.owner == owner) {
            union.push(same.clone());
            continue;
        }
        let verifier = match known.filter(|known| known.published.public == published.public) {
            // The public key is unchanged, so it need not be parsed again.
            Some(known) => Some(known.verifier.clone()),
            // A key ID must be the key's thumbprint, so that no node can publish its own key under another key's ID.
            None if thumbprint(&published.public) != *published.kid => None,
            None => crypto.jws_verifier(&published.public),
        };
        if let Some(verifier) = verifier {
            let published = published.into_owned();
            union.push(Arc::new(TokenKey { published, owner, verifier }));
        }
    }
    union.reverse(); // For each kid, the current record wins over former ones.
    union.compact_sort_by(|one, other| one.published.kid.cmp(&other.published.kid));
    union.dedup_by(|later, earlier| later.published.kid == earlier.published.kid);
    let is_known = |(key, known): (&Arc<TokenKey>, &Arc<TokenKey>)| Arc::ptr_eq(key, known);
    let is_same = union.len() == view.token_keys.len() && union.iter().zip(view.token_keys.values()).all(is_known);
    (!is_same).then(|| union.into_iter().map(|key| (key.published.kid.clone(), key)).collect())
}
