//! Plans the life cycle of this node's signing keys, which are published before they sign and removed after their
//! last token expires. The replica persists and executes the planned steps.
//!
//! A key only moves forward, from upcoming to active to retiring to deleted, so a clock that jumps back cannot
//! reactivate it.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use zeroize::Zeroizing;

use super::{MAX_ACCESS_TTL, thumbprint};
use crate::compact::CompactSort;
use crate::config::{Config, MAX_FURTHER_KEYS, MAX_TOKEN_KEYS};
use crate::crypto::{Crypto, JwsAlgorithm, JwsPrivateKey};
use crate::mutants::mutate;
use crate::state::{JwsSigner, KeyStage, KeyWait, PublishedKey, Signer};
use crate::time::{Now, Tick, Wall};

/// The bounds on how often the progress of a key's wait is written to disk.
const MIN_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(5);
const MAX_CHECKPOINT_INTERVAL: Duration = Duration::from_secs(10 * 60);

/// A signing key of this node.
#[derive(Clone)]
pub struct OwnKey {
    /// The public key and its stage, as other nodes see them.
    pub published: PublishedKey,
    /// The private key, as it is stored.
    pub private: Zeroizing<Vec<u8>>,
    /// The parsed private key, ready to sign.
    pub key: JwsPrivateKey,
    /// When this process last updated `wait`; `None` until every responding peer has acknowledged the key to it.
    pub acknowledged: Option<Tick>,
    /// How long an upcoming key has waited for JWKS caches.
    pub wait: KeyWait,
}

/// One step of key rotation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyStep {
    /// Generate an upcoming key of this algorithm and publish it.
    Mint(JwsAlgorithm),
    /// Every responding peer has the key at this time: begin its wait, or record its progress. `None` suspends it.
    Acknowledge(Arc<str>, Option<Tick>),
    /// The key stops signing, and still verifies tokens until this instant.
    Retire(Arc<str>, Wall),
    /// Start signing with the key.
    Activate(Arc<str>),
    /// The key's last token has expired, or the key was withdrawn: drop it, including its private half.
    Forget(Arc<str>),
    /// Like `Mint`, for a scheduled rotation: the key also waits for the lead time.
    MintScheduled(JwsAlgorithm),
    /// Release a scheduled successor from its lead time, because an administrator requested a rotation.
    Expedite(Arc<str>),
}

/// The inputs for planning key rotation, besides the keys themselves.
pub struct RotationContext<'a> {
    /// The algorithm whose keys are planned. Keys of different algorithms are planned independently.
    pub algorithm: JwsAlgorithm,
    /// The current wall-clock and monotonic times.
    pub now: Now,
    /// The settings.
    pub config: &'a Config,
    /// Whether this node's record with the key of this kid is durable here, and every peer that answers has acknowledged it.
    pub peers_know: &'a dyn Fn(&str) -> bool,
    /// Whether an administrator withdrew the key of this kid.
    pub is_withdrawn: &'a dyn Fn(&str) -> bool,
}

/// Returns the steps that are due, in order. They must be applied in one write.
///
/// * Without an active key the oldest upcoming one that every answering peer knows becomes active at once.
/// * With one, an upcoming key takes over when all have known it for `jwks_max_age`, and the old one verifies on until every
///   token that it may have signed has expired by every clock within the allowed drift.
/// * A key that is older than `key_lifetime`, or published in the future, gets a successor, which also waits for the
///   [lead time](crate::config::TokenConfig::key_lead_time).
/// * A wait never restarts, but no key takes over while a responding peer lacks it.
/// * Keys of an algorithm that the configuration no longer names sign no more.
pub fn due_steps(keys: &[OwnKey], context: &RotationContext<'_>) -> Vec<KeyStep> {
    let algorithm = context.algorithm;
    let (obsolete, remaining): (Vec<_>, Vec<_>) =
        keys_with_algorithm(keys, algorithm).partition(|key| is_obsolete(key, context));
    let mut steps = obsolete.into_iter().map(|key| KeyStep::Forget(key.kid())).collect::<Vec<_>>();
    if !context.config.tokens.signs_with(algorithm) {
        steps.extend(remaining.into_iter().filter_map(|key| plan_phase_out(key, context)));
        return steps;
    }
    let active = newest_active_key(&remaining);
    let upcoming = remaining.iter().copied().filter(|key| key.published.stage == KeyStage::Upcoming);
    let upcoming = oldest_first(upcoming);

    steps.extend(upcoming.iter().filter_map(|key| plan_acknowledgement(key, context)));
    let surplus = remaining.iter().copied().filter(|key| {
        key.published.stage == KeyStage::Active && active.is_some_and(|active| active.kid() != key.kid())
    });
    steps.extend(surplus.map(|key| plan_retirement(key, context)));

    match (active, upcoming.iter().find(|key| may_activate(key, active.is_some(), context))) {
        (Some(active), Some(successor)) => {
            steps.extend([plan_retirement(active, context), KeyStep::Activate(successor.kid())])
        }
        // Without an active key the node cannot issue tokens, so the first key does not wait for JWKS caches to
        // expire.
        (None, Some(first)) => steps.push(KeyStep::Activate(first.kid())),
        (_, None) => {}
    }
    let is_overdue = active.is_none_or(|active| needs_successor(active, context));
    if is_overdue && upcoming.is_empty() && remaining.len() < max_keys(algorithm) {
        steps.push(if active.is_some() { KeyStep::MintScheduled(algorithm) } else { KeyStep::Mint(algorithm) });
    }
    steps
}

/// The most keys of one algorithm that are published.
pub fn max_keys(algorithm: JwsAlgorithm) -> usize {
    match algorithm {
        JwsAlgorithm::Es256 => MAX_TOKEN_KEYS,
        JwsAlgorithm::Rs256 | JwsAlgorithm::EdDsa => MAX_FURTHER_KEYS,
        // One key signs, and another one is upcoming or retiring. ML-DSA keys are long, and a record has a limit.
        JwsAlgorithm::MlDsa44 => 2,
    }
}

/// Plans a manual rotation: expedites a scheduled successor, or generates a key. Returns `None` if a manual rotation
/// is in progress, or the key limit is reached.
pub fn plan_rotation(keys: &[OwnKey], algorithm: JwsAlgorithm) -> Option<KeyStep> {
    let upcoming = keys_with_algorithm(keys, algorithm).find(|key| key.published.stage == KeyStage::Upcoming);
    if let Some(upcoming) = upcoming {
        return upcoming.wait.is_scheduled.then(|| KeyStep::Expedite(upcoming.kid()));
    }

    let is_below_limit = keys_with_algorithm(keys, algorithm).count() < max_keys(algorithm);
    is_below_limit.then_some(KeyStep::Mint(algorithm))
}

/// Applies one step. Returns false if it must be retried, because the new key is still being generated.
pub fn apply(keys: &mut Vec<OwnKey>, step: &KeyStep, crypto: &Crypto, now: Now) -> bool {
    let set = |keys: &mut Vec<OwnKey>, kid: &str, change: &dyn Fn(&mut OwnKey)| {
        keys.iter_mut().filter(|key| *key.published.kid == *kid).for_each(change);
    };
    match step {
        KeyStep::Mint(algorithm) | KeyStep::MintScheduled(algorithm) => {
            let Some(mut key) = OwnKey::generate(*algorithm, crypto, now.wall) else { return false };
            key.wait.is_scheduled = matches!(step, KeyStep::MintScheduled(_));
            keys.push(key);
        }
        KeyStep::Acknowledge(kid, at) => set(keys, kid, &|key| {
            key.wait = key.wait_at(now);
            key.acknowledged = *at;
        }),
        KeyStep::Expedite(kid) => set(keys, kid, &|key| key.wait.is_scheduled = false),
        KeyStep::Retire(kid, until) => set(keys, kid, &|key| key.published.stage = KeyStage::Retiring(*until)),
        KeyStep::Activate(kid) => set(keys, kid, &|key| key.published.stage = KeyStage::Active),
        KeyStep::Forget(kid) => keys.retain(|key| key.published.kid != *kid),
    }
    true
}

/// The key that signs with an algorithm: the active key, if there is one.
pub fn active_key(keys: &[OwnKey], algorithm: JwsAlgorithm) -> Option<&OwnKey> {
    let remaining = keys_with_algorithm(keys, algorithm).collect::<Vec<_>>();
    newest_active_key(&remaining)
}

impl OwnKey {
    /// A fresh upcoming key that can sign access tokens.
    pub fn mint(crypto: &Crypto, now: Wall) -> OwnKey {
        OwnKey::generate(JwsAlgorithm::Es256, crypto, now).expect("ES256 keys are made at once")
    }

    /// A fresh upcoming key; `None` while it is being made.
    pub fn generate(algorithm: JwsAlgorithm, crypto: &Crypto, now: Wall) -> Option<OwnKey> {
        let (private, key) = crypto.generate_jws_key(algorithm)?;
        let public = key.public();
        let kid = thumbprint(&public).into();
        let published = PublishedKey { kid, public, published: now, stage: KeyStage::Upcoming };
        Some(OwnKey { published, private, key, acknowledged: None, wait: KeyWait::default() })
    }

    /// A key from its durable parts; `None` if they do not belong together.
    pub fn restore(crypto: &Crypto, private: Zeroizing<Vec<u8>>, published: PublishedKey) -> Option<OwnKey> {
        let key = crypto.jws_key(published.algorithm(), &private)?;
        let is_consistent = key.public() == published.public && thumbprint(&published.public) == *published.kid;
        is_consistent.then_some(OwnKey { published, private, key, acknowledged: None, wait: KeyWait::default() })
    }

    /// The signer of access tokens for this key; `None` unless it is an ES256 key.
    pub fn signer(&self) -> Option<Signer> {
        let JwsPrivateKey::Es256(key) = &self.key else { return None };
        let kid = self.kid();
        Some(Signer { access_header: access_header(&kid).into(), kid, key: key.clone() })
    }

    /// The signer that uses this key for tokens that clients verify.
    pub fn jws_signer(&self) -> JwsSigner {
        JwsSigner { kid: self.kid(), algorithm: self.published.algorithm(), key: self.key.clone() }
    }

    /// The key's wait, including the time since its last update.
    fn wait_at(&self, now: Now) -> KeyWait {
        let mut wait = KeyWait { updated_at: Some(now.wall), ..self.wait };
        match (self.acknowledged, self.wait.updated_at) {
            (Some(tick), _) => wait.uptime += now.tick.since(tick),
            (None, Some(before_restart)) => wait.downtime += now.wall.since(before_restart),
            (None, None) => {}
        }
        wait
    }

    fn kid(&self) -> Arc<str> {
        self.published.kid.clone()
    }
}

/// The encoded JWS header of the access tokens of one key (RFC 9068, section 2.1).
fn access_header(kid: &str) -> String {
    URL_SAFE_NO_PAD.encode(format!(r#"{{"typ":"at+jwt","alg":"ES256","kid":"{kid}"}}"#))
}

fn keys_with_algorithm(keys: &[OwnKey], algorithm: JwsAlgorithm) -> impl Iterator<Item = &OwnKey> {
    keys.iter().filter(move |key| key.published.algorithm() == algorithm)
}

/// The key that signs. If several are active, it is the newest, and the others are surplus.
fn newest_active_key<'a>(remaining: &[&'a OwnKey]) -> Option<&'a OwnKey> {
    let active = remaining.iter().copied().filter(|key| key.published.stage == KeyStage::Active);
    active.max_by_key(|key| (key.published.published, key.kid()))
}

fn oldest_first<'a>(keys: impl Iterator<Item = &'a OwnKey>) -> Vec<&'a OwnKey> {
    let mut keys = keys.collect::<Vec<_>>();
    keys.compact_sort_by_key(|key| (key.published.published, key.kid()));
    keys
}

fn is_obsolete(key: &OwnKey, context: &RotationContext<'_>) -> bool {
    let is_retired = matches!(key.published.stage, KeyStage::Retiring(until) if until <= context.now.wall);
    is_retired || (context.is_withdrawn)(&key.published.kid)
}

/// Begins a key's wait, resumes it after a restart, or checkpoints it. Peers acknowledge nothing to a node whose clock
/// they reject, so a wrong clock at boot does not count as downtime.
fn plan_acknowledgement(key: &OwnKey, context: &RotationContext<'_>) -> Option<KeyStep> {
    // A restart loses the uptime since the last checkpoint, which matters only until `jwks_max_age` is reached.
    let max_age = context.config.tokens.jwks_max_age;
    let interval = match key.wait.uptime < max_age {
        true => (max_age / 10).clamp(MIN_CHECKPOINT_INTERVAL, MAX_CHECKPOINT_INTERVAL),
        false => MAX_CHECKPOINT_INTERVAL,
    };

    let is_due = match key.acknowledged {
        Some(last) => context.now.tick.since(last) >= interval,
        None => (context.peers_know)(&key.published.kid),
    };
    is_due.then(|| KeyStep::Acknowledge(key.kid(), Some(context.now.tick)))
}

fn may_activate(key: &OwnKey, is_successor: bool, context: &RotationContext<'_>) -> bool {
    let tokens = &context.config.tokens;
    let wait = key.wait_at(context.now);

    // The JWKS advertises `jwks_max_age`, so that part of the wait never depends on the wall clock.
    let has_waited = wait.uptime >= tokens.jwks_max_age
        && (!wait.is_scheduled || wait.uptime + wait.downtime >= tokens.key_lead_time());

    (context.peers_know)(&key.published.kid) && (!is_successor || has_waited)
}

fn plan_retirement(key: &OwnKey, context: &RotationContext<'_>) -> KeyStep {
    mutate!(KeyForgottenEarly, { return KeyStep::Retire(key.kid(), context.now.wall) });
    let last = context.now.wall.after(MAX_ACCESS_TTL);
    // The last token must have expired on every clock within the allowed drift.
    KeyStep::Retire(key.kid(), last.after(context.config.gossip.max_clock_drift * 2))
}

/// Returns the next step for a key whose algorithm is no longer configured.
fn plan_phase_out(key: &OwnKey, context: &RotationContext<'_>) -> Option<KeyStep> {
    match key.published.stage {
        // An upcoming key has signed nothing, so no token depends on it.
        KeyStage::Upcoming => Some(KeyStep::Forget(key.kid())),
        KeyStage::Active => Some(plan_retirement(key, context)),
        KeyStage::Retiring(_) => None,
    }
}

/// Whether a key needs a successor. A key with a future date was made by a clock that has jumped back since, so its age is unknown, and it needs
/// one, too.
fn needs_successor(key: &OwnKey, context: &RotationContext<'_>) -> bool {
    let (now, published) = (context.now.wall, key.published.published);
    let is_from_future = published > now.after(context.config.gossip.max_clock_drift);
    is_from_future || published.after(context.config.tokens.key_lifetime) <= now
}

impl fmt::Debug for OwnKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OwnKey").field("published", &self.published).finish_non_exhaustive()
    }
}
