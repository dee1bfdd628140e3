//! Manages this node's signing keys and tracks which of them may sign. `keys::signing` plans the rotation steps. This
//! module applies each step, and reports the database row and node record version that it requires.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use zeroize::Zeroizing;

use super::ReplicaContext;
use crate::compact::CollectTree;
use crate::config::MAX_TOKEN_KEYS;
use crate::crypto::{Crypto, JwsAlgorithm};
use crate::gossip::Peer;
use crate::keys::signing::{self, KeyStep, OwnKey, RotationContext, max_keys};
use crate::mutants::mutate;
use crate::replica::replication::parts::{former_records_of, is_retired_in, is_unretired, last_token_expiry_of};
use crate::state::{Client, JwsSigner, KeyStage, KeyWait, NodeRecord, PublishedKey, Signer, View};
use crate::time::{Now, Wall};
use crate::wire::row;

/// The signing keys of this node.
#[derive(Default)]
pub(crate) struct SigningState {
    own_keys: Vec<OwnKey>,
    /// Algorithms for which an administrator asked for a new key that is still being generated.
    rotating: BTreeSet<JwsAlgorithm>,
    /// Keys that were loaded from disk. A record of another incarnation may show that they were retired since.
    loaded_kids: BTreeSet<Arc<str>>,
    /// For each key, the version of our record that first contained it, in this incarnation.
    first_record_versions: BTreeMap<Arc<str>, u64>,
    /// Keys of a former incarnation whose private halves are lost; they are published until their last token has expired.
    orphaned_keys: Vec<PublishedKey>,
    /// The version of our record that was loaded from disk.
    loaded_version: u64,
    /// True if keys may sign: none was loaded from disk, or a peer has agreed on all records in this incarnation, or no peer could
    /// be reached.
    may_sign: bool,
    /// Keys that may have signed in this incarnation.
    used_kids: BTreeSet<Arc<str>>,
}

/// What a step in the life cycle of a signing key changed, and what has to be written and published as a result.
#[derive(Default)]
pub(crate) struct KeyStepOutcome {
    /// The row of a private key, with its content; without content the row is deleted.
    pub row: Option<(Vec<u8>, Option<Zeroizing<Vec<u8>>>)>,
    /// The key that has another stage in this node's record now, and the name of the stage.
    pub stage: Option<(Arc<str>, &'static str)>,
    /// Peers must learn soon of a new key, because it signs only once they have it, and of a retired one. The
    /// activation of a key can wait: only this node depends on it. An expedited key also gets a new record, to which the
    /// request's write concern refers.
    pub is_awaited: bool,
    /// Whether a key's wait has changed, so that the meta row must be written.
    pub stores_wait: bool,
}

impl SigningState {
    /// Restores the signing keys from the private keys and this node's record on disk. Published keys without a private
    /// half retire at `until`.
    pub(crate) fn restore(own: Vec<OwnKey>, record: Option<&NodeRecord>, until: Wall) -> SigningState {
        let has_private = |kid: &str| own.iter().any(|key| *key.published.kid == *kid);
        let published = record.into_iter().flat_map(|record| &record.token_keys);
        // An upcoming key in this node's own stored record has never signed, so its loss does no harm.
        let lost = published.filter(|key| !has_private(&key.kid) && key.stage != KeyStage::Upcoming);
        let orphans =
            lost.map(|key| PublishedKey { stage: retiring_stage(key.stage, until), ..key.clone() }).collect();
        let recovered: BTreeSet<Arc<str>> = own.iter().map(|key| key.published.kid.clone()).collect_tree();
        let is_settled = recovered.is_empty(); // Peers can only know more about recovered keys.
        let loaded_version = record.map_or(0, |record| record.version);
        SigningState {
            own_keys: own,
            loaded_kids: recovered,
            orphaned_keys: orphans,
            loaded_version,
            may_sign: is_settled,
            ..SigningState::default()
        }
    }

    /// The waits that must survive a restart.
    pub(crate) fn key_waits(&self) -> Vec<(String, KeyWait)> {
        let upcoming = self.own_keys.iter().filter(|key| key.published.stage == KeyStage::Upcoming);
        upcoming
            .filter(|key| key.wait.must_be_stored())
            .map(|key| (key.published.kid.to_string(), key.wait))
            .collect()
    }

    /// Restores what [`Self::key_waits`] returned in the previous process.
    pub(crate) fn restore_key_waits(&mut self, waits: &[(String, KeyWait)]) {
        for key in &mut self.own_keys {
            if let Some((_, wait)) = waits.iter().find(|(kid, _)| **kid == *key.published.kid) {
                key.wait = *wait;
            }
        }
    }

    /// Returns true if a node needs a key of this algorithm before it first serves.
    pub(crate) fn is_required_to_serve(view: &View, algorithm: JwsAlgorithm) -> bool {
        let is_used_by = |client: &Client| {
            let chosen = [
                &client.id_token_signed_response_alg,
                &client.userinfo_signed_response_alg,
                &client.introspection_signed_response_alg,
            ];
            chosen.into_iter().flatten().any(|name| name == algorithm.name())
        };
        view.config.waits_for_key(algorithm)
            || (view.config.tokens.signs_with(algorithm)
                && view.all::<Client>("").any(|(_, client)| is_used_by(client)))
    }

    /// Compares the keys with a record of another incarnation of this node. Such a record means that the disk may
    /// have been restored from a backup. Keys that the other incarnation had retired or forgotten are retired or
    /// forgotten again, even though their private halves are back. A key that has signed since then still verifies
    /// until `last`, when its last token has expired.
    pub(crate) fn reconcile(&self, record: &NodeRecord, last: Wall) -> Vec<KeyStep> {
        // The incarnation that wrote this disk came after the one of `record`, and may have signed with any of its
        // keys.
        let signed_before = record.version < self.loaded_version;
        let mut steps = Vec::new();
        let revived = self.own_keys.iter().map(|key| &key.published);
        let revived = revived.filter(|key| is_unretired(key) && is_retired_in(record, key));
        for kid in revived.map(|key| &key.kid).filter(|kid| self.loaded_kids.contains(*kid)) {
            let has_signed = signed_before || self.used_kids.contains(kid);
            match record.token_key(kid).map(|key| key.stage) {
                Some(KeyStage::Retiring(until)) if !has_signed => steps.push(KeyStep::Retire(kid.clone(), until)),
                Some(KeyStage::Retiring(until)) => steps.push(KeyStep::Retire(kid.clone(), until.max(last))),
                // No token depends on this key, so it can be dropped without a retirement period.
                None if !has_signed => steps.push(KeyStep::Forget(kid.clone())),
                None => steps.push(KeyStep::Retire(kid.clone(), last)),
                Some(KeyStage::Upcoming | KeyStage::Active) => {}
            }
        }
        steps
    }

    /// The steps that are due for the keys of one algorithm.
    pub(crate) fn due_steps(&self, algorithm: JwsAlgorithm, context: &ReplicaContext<'_>) -> Vec<KeyStep> {
        let view = context.head;
        let has_any = self.own_keys.iter().any(|key| key.published.algorithm() == algorithm);
        if !has_any && !context.durable.readiness.is_ready() && !Self::is_required_to_serve(view, algorithm) {
            return Vec::new(); // Generating this key now would slow down a node that is starting.
        }
        let rotation = RotationContext {
            algorithm,
            now: context.now,
            config: &view.config,
            peers_know: &|kid| self.is_key_acknowledged(kid, context),
            is_withdrawn: &|kid| view.key_is_withdrawn(kid),
        };
        signing::due_steps(&self.own_keys, &rotation)
    }

    /// Takes one step. `None` if there is nothing to do yet, because the new key is still being made.
    pub(crate) fn apply(&mut self, step: &KeyStep, crypto: &Crypto, now: Now) -> Option<KeyStepOutcome> {
        let forgotten = match step {
            KeyStep::Forget(kid) => self.own_keys.iter().find(|key| key.published.kid == *kid),
            KeyStep::Mint(_)
            | KeyStep::MintScheduled(_)
            | KeyStep::Expedite(_)
            | KeyStep::Acknowledge(..)
            | KeyStep::Retire(..)
            | KeyStep::Activate(_) => None,
        };
        let mut row = forgotten.map(|key| (private_key_row_id(&key.published), None));
        if !signing::apply(&mut self.own_keys, step, crypto, now) {
            return None;
        }
        let stage = match step {
            KeyStep::Acknowledge(..) => {
                return Some(KeyStepOutcome { stores_wait: !self.key_waits().is_empty(), ..Default::default() });
            }
            KeyStep::Expedite(_) => {
                return Some(KeyStepOutcome { is_awaited: true, stores_wait: true, ..Default::default() });
            }
            KeyStep::Mint(_) | KeyStep::MintScheduled(_) => {
                let Some(minted) = self.own_keys.last() else { return Some(KeyStepOutcome::default()) };
                row = Some((private_key_row_id(&minted.published), Some(minted.private.clone())));
                (minted.published.kid.clone(), "upcoming")
            }
            KeyStep::Activate(kid) => (kid.clone(), "active"),
            KeyStep::Retire(kid, _) => (kid.clone(), "retiring"),
            KeyStep::Forget(kid) => (kid.clone(), "retired"),
        };
        let is_awaited = matches!(step, KeyStep::Mint(_) | KeyStep::MintScheduled(_) | KeyStep::Retire(..));
        Some(KeyStepOutcome { row, stage: Some(stage), is_awaited, stores_wait: false })
    }

    /// The step that begins a manual rotation for this algorithm, unless one is in progress.
    pub(crate) fn rotation_step(&self, algorithm: JwsAlgorithm) -> Option<KeyStep> {
        signing::plan_rotation(&self.own_keys, algorithm)
    }

    /// Remembers whether a key that an administrator asked for is still being generated.
    pub(crate) fn set_rotating(&mut self, algorithm: JwsAlgorithm, is_under_way: bool) {
        if is_under_way {
            self.rotating.insert(algorithm)
        } else {
            self.rotating.remove(&algorithm)
        };
    }

    /// Returns true while a new key that an administrator asked for is still being made.
    pub(crate) fn is_rotating(&self, algorithm: JwsAlgorithm) -> bool {
        self.rotating.contains(&algorithm)
    }

    /// Returns true if a key is published that does not sign yet.
    pub(crate) fn has_upcoming_key(&self) -> bool {
        self.own_keys.iter().any(|key| key.published.stage == KeyStage::Upcoming)
    }

    /// Returns true if every reachable peer has acknowledged a durable record that contains this key. A peer counts
    /// as reachable until an attempt to contact it fails.
    ///
    /// At least one peer must have acknowledged the key, since it would otherwise be lost with this disk. Only a node
    /// without peers, or the first key of its algorithm on a node that is alone, does not wait for that.
    fn is_key_acknowledged(&self, kid: &str, context: &ReplicaContext<'_>) -> bool {
        let durable = context.durable_record().filter(|own| own.token_key(kid).is_some());
        let (Some(durable), Some(since)) = (durable, self.first_record_versions.get(kid)) else {
            return false;
        };
        let versions = *since..=durable.version;
        let knows = |peer: &Peer| versions.contains(&peer.our_record());
        let is_first =
            durable.token_key(kid).is_some_and(|key| signing::active_key(&self.own_keys, key.algorithm()).is_none());
        let peers = || context.gossip.peers.values();
        // A peer behind a one-way link keeps sending, but never receives the key.
        let overdue = context.now.wall.before(context.head.config.gossip.heartbeat * 3);
        let is_overdue =
            durable.token_key(kid).is_some_and(|key| key.published < overdue) && context.do_all_rounds_fail();
        peers().filter(|peer| peer.is_reachable()).all(knows)
            && (peers().any(knows) || peers().len() == 0 || (is_first && (is_overdue || context.is_isolated())))
    }

    /// The version of our record with this node's first key of an algorithm, while the node waits for its peers to know that
    /// key. In a large cluster the normal schedule takes too long to reach all of them.
    pub(crate) fn version_awaiting_acks(&self, algorithm: JwsAlgorithm, context: &ReplicaContext<'_>) -> Option<u64> {
        if context.head.jws_signer(algorithm).is_some() || !context.gossip.must_relay() {
            return None;
        }
        let is_upcoming =
            |key: &&OwnKey| key.published.stage == KeyStage::Upcoming && key.published.algorithm() == algorithm;
        let upcoming = self.own_keys.iter().find(is_upcoming)?;
        let since = self.first_record_versions.get(&upcoming.published.kid).copied()?;
        Some(since).filter(|since| *since <= context.durable_record().map_or(0, |own| own.version))
    }

    /// Stops publishing lost keys whose last token has expired; false if there is none.
    pub(crate) fn prune_orphaned_keys(&mut self, now: Wall) -> bool {
        let published = self.orphaned_keys.len();
        self.orphaned_keys.retain(|key| !matches!(key.stage, KeyStage::Retiring(until) if until <= now));
        self.orphaned_keys.len() < published
    }

    /// Publishes the keys of this node's former incarnations again, as retiring, until their last token has expired; false if
    /// there is none.
    pub(crate) fn publish_orphaned_keys(&mut self, view: &View, now: Wall) -> bool {
        let own = view.nodes.get(&view.identity.node);
        let mut lost: Vec<PublishedKey> = Vec::new();
        for record in former_records_of(view, view.identity.node) {
            for key in &record.token_keys {
                let known = own.is_some_and(|own| own.token_key(&key.kid).is_some())
                    || lost.iter().chain(&self.orphaned_keys).any(|known| known.kid == key.kid);
                let until = last_token_expiry_of(view, record, key);
                if !known && until > now && !view.key_is_withdrawn(&key.kid) {
                    lost.push(PublishedKey { stage: KeyStage::Retiring(until), ..key.clone() });
                }
            }
        }
        lost.truncate((MAX_TOKEN_KEYS / 2).saturating_sub(self.orphaned_keys.len()));
        let has_any = !lost.is_empty();
        self.orphaned_keys.extend(lost);
        has_any
    }

    /// Returns the keys for a version of this node's record: as many of each algorithm as fit, preferring those with
    /// a private key here. With `resets_acks`, earlier acknowledgements belong to another incarnation and are
    /// discarded.
    pub(crate) fn publish_keys(&mut self, version: u64, resets_acks: bool) -> Vec<PublishedKey> {
        let own = self.own_keys.iter().map(|key| &key.published);
        let own = own.filter(|key| mutate!(SignerUnlisted, true, { key.stage != KeyStage::Active }));
        let all: Vec<&PublishedKey> = own.chain(&self.orphaned_keys).collect();
        let of = |algorithm| {
            let keys = all.iter().filter(move |key| key.algorithm() == algorithm);
            keys.take(max_keys(algorithm)).map(|key| (*key).clone())
        };
        let published: Vec<PublishedKey> = JwsAlgorithm::ALL.into_iter().flat_map(of).collect();
        let known = if resets_acks { BTreeMap::new() } else { std::mem::take(&mut self.first_record_versions) };
        let since = |kid: &Arc<str>| known.get(kid).copied().unwrap_or(version);
        self.first_record_versions = published.iter().map(|key| (key.kid.clone(), since(&key.kid))).collect_tree();
        published
    }

    /// Returns true if recovered keys may sign.
    pub(crate) fn may_sign(&self) -> bool {
        self.may_sign
    }

    /// Allows recovered keys to sign.
    pub(crate) fn enable_recovered_keys(&mut self) {
        self.may_sign = true;
    }

    /// Remembers the published signing keys, because they may sign tokens from now on.
    pub(crate) fn record_signers(&mut self, durable: &View) {
        if !durable.readiness.is_ready() {
            return;
        }
        let further = durable.further_signers.iter().map(|signer| &signer.kid);
        for kid in durable.signer.iter().map(|signer| &signer.kid).chain(further) {
            if !self.used_kids.contains(kid) {
                self.used_kids.insert(kid.clone());
            }
        }
    }

    /// Returns true if a key may have signed in this incarnation.
    pub(crate) fn has_signed(&self) -> bool {
        !self.used_kids.is_empty()
    }

    /// The keys that sign on this view: of each algorithm the active one.
    pub(crate) fn signers(&self, view: &View) -> (Option<Signer>, Arc<[JwsSigner]>) {
        let signing = |algorithm| {
            let signer = signing::active_key(&self.own_keys, algorithm).filter(|_| self.may_sign);
            signer.filter(|key| !view.key_is_withdrawn(&key.published.kid))
        };
        let signer = signing(JwsAlgorithm::Es256);
        let is_known = signer.map(|key| &key.published.kid) == view.signer.as_ref().map(|known| &known.kid);
        let signer = if is_known { view.signer.clone() } else { signer.and_then(OwnKey::signer) };
        let further: Vec<&OwnKey> = JwsAlgorithm::OPTIONAL.into_iter().filter_map(signing).collect();
        let known = view.further_signers.iter().map(|known| &known.kid);
        let further = match further.iter().map(|key| &key.published.kid).eq(known) {
            true => view.further_signers.clone(),
            false => further.into_iter().map(OwnKey::jws_signer).collect(),
        };
        (signer, further)
    }
}

/// The row of a private key.
fn private_key_row_id(key: &PublishedKey) -> Vec<u8> {
    match key.algorithm() {
        JwsAlgorithm::Es256 => row::token_secret_key(&key.kid),
        JwsAlgorithm::Rs256 | JwsAlgorithm::EdDsa | JwsAlgorithm::MlDsa44 => row::jws_secret_key(&key.kid),
    }
}

/// The stage of a key that no longer signs. A key that is already retiring keeps its end.
fn retiring_stage(stage: KeyStage, until: Wall) -> KeyStage {
    match stage {
        KeyStage::Retiring(until) => KeyStage::Retiring(until),
        KeyStage::Upcoming | KeyStage::Active => KeyStage::Retiring(until),
    }
}
