//! Generates, publishes and retires this node's signing keys, and collects the verification keys from all nodes'
//! records.
//!
//! A node's first key signs once the record that lists it is durable, and every responding peer has acknowledged it.
//! The node also waits for a peer that it has not contacted yet, until one attempt fails. At least one pinned peer must
//! acknowledge, or the key would be lost with this disk. A node without peers, or one that has reached none for two
//! heartbeats, does not wait.
//!
//! A key loaded from disk may have been retired since, so it signs only after a peer agrees on all records, or after
//! two heartbeats if no peer responds. After a stop of at most `MAX_SHORT_STOP`, the node does not wait for unreachable
//! peers.

use std::collections::BTreeMap;

use super::parts::{KeyStepOutcome, ReplicaContext, SigningState};
use super::token_keys;
use crate::crypto::JwsAlgorithm;
use crate::gossip::Peer;
use crate::keys::MAX_ACCESS_TTL;
use crate::keys::signing::{KeyStep, OwnKey};
use crate::replica::replication::parts::DeferredEffect;
use crate::replica::{Fact, Replica};
use crate::state::{NodeRecord, WrappingKeyId};
use crate::time::Wall;

const TOKEN_PREFIX: &[u8] = b"token/";
const JWS_PREFIX: &[u8] = b"jws/";
const WRAPPING_PREFIX: &[u8] = b"ring/";

impl Replica {
    /// Restores the private keys that were found on disk.
    pub(in crate::replica) fn recover_secrets(&mut self, secrets: &BTreeMap<Vec<u8>, Vec<u8>>) {
        let record = self.journal.own_record().cloned();
        let mut own = Vec::new();
        for (key, sealed) in secrets {
            let Some(secret) = self.keys.decrypt_row(&self.crypto, key, sealed) else {
                continue; // Encrypted by another identity, and useless here.
            };
            if let Some(kid) = key.strip_prefix(TOKEN_PREFIX).or_else(|| key.strip_prefix(JWS_PREFIX)) {
                let published = record.iter().flat_map(|record| &record.token_keys);
                let known = published.into_iter().find(|key| key.kid.as_bytes() == kid);
                own.extend(known.and_then(|known| OwnKey::restore(&self.crypto, secret, known.clone())));
            } else if let Some(id) = key.strip_prefix(WRAPPING_PREFIX).and_then(|id| <[u8; 16]>::try_from(id).ok())
                && let Ok(secret) = <[u8; 32]>::try_from(&secret[..])
            {
                self.wrapping.insert(WrappingKeyId(id), secret.into());
            }
        }
        self.signing = SigningState::restore(own, record.as_deref(), self.last_token_expiry());
        self.refresh_keys();
        self.refresh_wrapping_keys();
    }

    /// Retires and forgets the keys that another incarnation of this node had retired or forgotten.
    pub(in crate::replica) fn reconcile_retired_keys(&mut self, record: &NodeRecord) {
        let steps = self.signing.reconcile(record, self.last_token_expiry());
        self.apply_key_steps(steps);
    }

    /// Publishes the keys of this node's former incarnations again, as retiring, until their last token has expired.
    pub(in crate::replica) fn adopt_orphaned_keys(&mut self) {
        if self.signing.publish_orphaned_keys(self.journal.head(), self.clock.wall()) {
            self.journal.rewrite_record(0);
        }
    }

    /// Takes the steps that are due in the life cycle of the signing keys.
    pub(in crate::replica) fn advance_key_lifecycle(&mut self) {
        self.confirm_recovered_keys();
        // This comes first, because the steps below drop keys.
        for (expiry, entry, key) in self.journal.head().unrecorded_retired_keys(self.clock.wall()) {
            self.journal.add_entry(expiry, entry, key, true);
        }
        for algorithm in JwsAlgorithm::ALL {
            if self.signing.is_rotating(algorithm) {
                self.rotate_key(algorithm);
            }
            // One step can make the next one due. The longest chain has four: forget, mint, acknowledge, activate.
            for _ in 0..4 {
                let steps = self.signing.due_steps(algorithm, &self.context());
                if steps.is_empty() || !self.apply_key_steps(steps) {
                    break;
                }
            }
            self.distribute_first_key(algorithm);
        }
        if self.signing.prune_orphaned_keys(self.clock.wall()) {
            self.journal.rewrite_record_lazily();
        }
    }

    /// Contacts the peers that have not yet acknowledged this node's first key of an algorithm, because the node cannot sign
    /// with it until every reachable peer has.
    fn distribute_first_key(&mut self, algorithm: JwsAlgorithm) {
        if let Some(since) = self.signing.version_awaiting_acks(algorithm, &self.context()) {
            let interval = self.journal.head().config.gossip.interval;
            self.gossip.contact_lagging(|peer| peer.our_record() < since, interval, self.clock.tick());
        }
    }

    /// Takes these steps. Returns false if there was none, or only a new key that is still being made.
    fn apply_key_steps(&mut self, steps: Vec<KeyStep>) -> bool {
        let (mut taken, mut published, mut awaited) = (false, false, false);
        for step in steps {
            let Some(KeyStepOutcome { row, stage, is_awaited, stores_wait }) =
                self.signing.apply(&step, &self.crypto, self.clock.now())
            else {
                continue;
            };
            taken = true;
            awaited |= is_awaited;
            if stores_wait {
                self.journal.mark_meta_dirty();
            }
            if let Some((row, private)) = row {
                self.journal.put_secret(row, private.as_ref().map(|private| &private[..]));
            }
            let Some((kid, stage)) = stage else { continue };
            published = true;
            self.journal.defer(DeferredEffect::LogEvent(Fact::KeyStage { kid, stage }));
        }
        match (published, awaited) {
            (_, true) => self.journal.rewrite_record(0),
            (true, false) => self.journal.rewrite_record_lazily(),
            (false, false) => {}
        }
        taken
    }

    /// Publishes a new key of each algorithm, or expedites a scheduled one. Returns whether a rotation was started.
    pub(in crate::replica) fn rotate_signing_keys(&mut self) -> bool {
        let config = self.journal.head().config.clone();
        let wanted = JwsAlgorithm::ALL.into_iter().filter(|algorithm| config.tokens.signs_with(*algorithm));
        // Unlike `any`, `count` does not stop at the first success, so every algorithm is rotated.
        wanted.filter(|algorithm| self.rotate_key(*algorithm)).count() > 0
    }

    /// Rotates the signing key of one algorithm. A key that takes long to make follows later.
    fn rotate_key(&mut self, algorithm: JwsAlgorithm) -> bool {
        let step = self.signing.rotation_step(algorithm);
        let is_due = step.is_some();
        let changed = self.apply_key_steps(step.into_iter().collect());
        self.signing.set_rotating(algorithm, is_due && !changed);
        changed
    }

    /// Allows recovered keys to sign once a peer has the same records, or if no peer responds. If the disk was
    /// restored from a backup, only the peers know which of its keys were retired since.
    fn confirm_recovered_keys(&mut self) {
        let agrees = |peer: &Peer| peer.agrees_on_records(self.journal.record_digest());
        let may_settle = || {
            self.gossip.peers.values().any(agrees)
                || self.context().is_isolated()
                || self.had_only_short_downtime()
                || self.is_key_confirmation_overdue()
        };
        if !self.signing.may_sign() && self.journal.view_number() > 0 && may_settle() {
            self.signing.enable_recovered_keys();
            self.journal.mark_keys_dirty();
        }
    }

    /// Whether no peer responds to rounds two heartbeats after the start. A peer behind a one-way link keeps
    /// sending, so this node never counts as isolated, but that peer cannot receive the records to confirm. A peer
    /// with a different clock cannot confirm them either, so its rejections do not count as responses.
    fn is_key_confirmation_overdue(&self) -> bool {
        let view = self.journal.head();
        view.is_caught_up
            && self.clock.tick().since(self.clock.started_at()) >= view.config.gossip.heartbeat * 2
            && self.context().do_all_rounds_fail()
            && !self.gossip.peers.values().any(|peer| peer.did_respond() && !peer.refuses_clock())
    }

    /// The latest expiry of any token issued by now, by every clock within `max_clock_drift`.
    fn last_token_expiry(&self) -> Wall {
        self.clock.wall().after(MAX_ACCESS_TTL).after(self.journal.head().config.gossip.max_clock_drift * 2)
    }

    /// Updates the keys that verify tokens, and the keys that sign here.
    pub(in crate::replica) fn refresh_keys(&mut self) {
        if let Some(token_keys) = token_keys::rebuild_token_keys(self.journal.head(), &self.crypto) {
            self.journal.set_token_keys(token_keys);
        }
        let (signer, further) = self.signing.signers(self.journal.head());
        self.journal.set_signers(signer, further);
    }

    /// The state that the parts of the replica may read from each other.
    pub(in crate::replica) fn context(&self) -> ReplicaContext<'_> {
        let (head, durable, gossip) = (self.journal.head(), self.journal.durable(), &self.gossip);
        ReplicaContext { now: self.clock.now(), started_at: self.clock.started_at(), head, durable, gossip }
    }
}
