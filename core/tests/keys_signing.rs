//! Tests the life cycle of signing keys: a key is published before it signs and retired after its last token expires,
//! and at most one is active.

use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;
use symbolon_core::config::{Config, MAX_TOKEN_KEYS};
use symbolon_core::crypto::{Crypto, JwsAlgorithm};
use symbolon_core::keys::MAX_ACCESS_TTL;
use symbolon_core::keys::signing::*;
use symbolon_core::state::KeyStage;
use symbolon_core::time::{Now, Wall};

use crate::oauth_fixture::{NOW, clock_at, config, soft_crypto};

const HOUR_S: u64 = 3600;

/// A node that carries out the steps of the key life cycle as they come due.
struct KeyOwner {
    algorithm: JwsAlgorithm,
    keys: Vec<OwnKey>,
    config: Config,
    crypto: Crypto,
    peers_know: Box<dyn Fn(&str) -> bool>,
    withdrawn: Vec<Arc<str>>,
}

impl KeyOwner {
    fn new() -> KeyOwner {
        let peers_know = Box::new(|_: &str| true);
        KeyOwner {
            algorithm: JwsAlgorithm::Es256,
            keys: Vec::new(),
            config: config(),
            crypto: soft_crypto(3),
            peers_know,
            withdrawn: Vec::new(),
        }
    }

    fn plan(&self, now: Now) -> Vec<KeyStep> {
        let is_withdrawn = |kid: &str| self.withdrawn.iter().any(|other| **other == *kid);
        let around = RotationContext {
            algorithm: self.algorithm,
            now,
            config: &self.config,
            peers_know: &self.peers_know,
            is_withdrawn: &is_withdrawn,
        };
        due_steps(&self.keys, &around)
    }

    /// Takes all steps that are due, until none is.
    fn settle(&mut self, now: Now) {
        for _ in 0..8 {
            let steps = self.plan(now);
            if steps.is_empty() {
                return;
            }
            for step in &steps {
                apply(&mut self.keys, step, &self.crypto, now);
                assert!(self.active().len() <= 1, "after {step:?}");
            }
        }
        panic!("the steps do not end: {:?}", self.plan(now));
    }

    fn rotate(&mut self, now: Now) {
        if let Some(step) = plan_rotation(&self.keys, self.algorithm) {
            apply(&mut self.keys, &step, &self.crypto, now);
        }
    }

    fn active(&self) -> Vec<Arc<str>> {
        self.in_stage(|stage| stage == KeyStage::Active)
    }

    fn in_stage(&self, is: impl Fn(KeyStage) -> bool) -> Vec<Arc<str>> {
        self.keys.iter().filter(|key| is(key.published.stage)).map(|key| key.published.kid.clone()).collect()
    }
}

/// A clock reading whose wall time differs from its monotonic time.
fn skewed_now(tick_s: u64, wall_s: i64) -> Now {
    Now { wall: Wall(NOW.0.saturating_add_signed(wall_s * 1000)), ..clock_at(tick_s) }
}

#[test]
fn a_lone_node_signs_at_once() {
    let mut owner = KeyOwner::new();
    assert_eq!(owner.plan(clock_at(0)), [KeyStep::Mint(JwsAlgorithm::Es256)]);
    owner.settle(clock_at(0));
    assert_eq!(owner.active().len(), 1);
    let signer = active_key(&owner.keys, JwsAlgorithm::Es256).and_then(OwnKey::signer).expect("a signer");
    assert_eq!(signer.kid, owner.active()[0]);
    assert!(owner.plan(clock_at(1)).is_empty());
}

#[test]
fn first_key_waits_only_for_reachable_peers() {
    let mut owner = KeyOwner::new();
    owner.peers_know = Box::new(|_| false);
    owner.settle(clock_at(0));
    assert!(owner.active().is_empty() && active_key(&owner.keys, owner.algorithm).is_none());
    owner.settle(clock_at(3600));
    assert_eq!(owner.keys.len(), 1, "it mints no second one while it waits");
    owner.peers_know = Box::new(|_| true);
    owner.settle(clock_at(3601));
    assert_eq!(owner.active().len(), 1);
}

/// OIDCCServerRotateKeys
#[test]
fn a_rotated_key_waits_for_caches_and_the_old_one_retires_after_its_last_token() {
    let mut owner = KeyOwner::new();
    owner.settle(clock_at(0));
    let old = owner.active();
    owner.rotate(clock_at(10));
    owner.peers_know = Box::new(|_| false);
    owner.settle(clock_at(100));
    assert_eq!(owner.active(), old, "peers do not know the new one");
    owner.peers_know = Box::new(|_| true);
    owner.settle(clock_at(110));
    owner.settle(clock_at(169));
    assert_eq!(owner.active(), old, "caches do not");
    owner.settle(clock_at(170));
    assert_ne!(owner.active(), old);

    let drift = config().gossip.max_clock_drift;
    let until = clock_at(170).wall.after(MAX_ACCESS_TTL).after(drift * 2);
    assert_eq!(owner.in_stage(|stage| stage == KeyStage::Retiring(until)), old);
    owner.settle(Now { wall: Wall(until.0 - 1), ..clock_at(200) });
    assert_eq!(owner.keys.len(), 2);
    owner.settle(Now { wall: until, ..clock_at(201) });
    assert_eq!(owner.keys.len(), 1);
    owner.settle(skewed_now(202, -1000));
    assert!(
        owner.keys.iter().all(|key| key.published.kid != old[0]),
        "what is forgotten does not come back with the clock"
    );
}

#[test]
fn peer_appearing_without_the_key_blocks_activation_but_does_not_restart_the_wait() {
    let mut owner = KeyOwner::new();
    owner.settle(clock_at(0));
    let old = owner.active();
    owner.rotate(clock_at(0));
    owner.settle(clock_at(1));
    owner.peers_know = Box::new(|_| false);
    owner.settle(clock_at(50));
    owner.settle(clock_at(114));
    assert_eq!(owner.active(), old);
    owner.peers_know = Box::new(|_| true);
    owner.settle(clock_at(115));
    assert_ne!(owner.active(), old);
}

#[test]
fn a_wall_clock_that_jumps_does_not_cut_the_wait_short() {
    let mut owner = KeyOwner::new();
    owner.settle(clock_at(0));
    let old = owner.active();
    owner.rotate(clock_at(0));
    owner.settle(clock_at(0));
    owner.settle(skewed_now(59, 86_400));
    assert_eq!(owner.active(), old);
    owner.settle(skewed_now(60, -86_400));
    assert_ne!(owner.active(), old);
}

#[test]
fn scheduled_successor_waits_for_the_lead_time_whatever_the_wall_clock_shows() {
    for (lifetime, max_age, lead) in
        [(720 * HOUR_S, 60, 25 * HOUR_S), (10 * HOUR_S, 60, 5 * HOUR_S), (10 * HOUR_S, 6 * HOUR_S, 6 * HOUR_S)]
    {
        let mut owner = KeyOwner::new();
        owner.config.tokens.key_lifetime = Duration::from_secs(lifetime);
        owner.config.tokens.jwks_max_age = Duration::from_secs(max_age);
        owner.settle(clock_at(0));
        let old = owner.active();
        assert!(owner.plan(clock_at(lifetime - 1)).is_empty());

        owner.settle(clock_at(lifetime));
        owner.settle(skewed_now(lifetime + lead / 2, 10 * lifetime as i64));
        owner.settle(clock_at(lifetime + lead - 1));
        assert_eq!(owner.active(), old);

        owner.settle(clock_at(lifetime + lead));
        assert_ne!(owner.active(), old);
        assert_eq!(owner.active().len(), 1);
    }
}

#[test]
fn future_dated_key_is_rotated() {
    let mut owner = KeyOwner::new();
    owner.settle(skewed_now(0, 10 * 365 * 86_400));
    let old = owner.active();
    owner.settle(clock_at(1));
    owner.settle(clock_at(25 * HOUR_S + 1));
    assert_ne!(owner.active(), old);
    owner.settle(clock_at(25 * HOUR_S + 2));
    assert_eq!(owner.keys.len(), 2, "once");
}

#[test]
fn a_withdrawn_key_is_dropped_and_replaced_without_waiting_for_caches() {
    let mut owner = KeyOwner::new();
    owner.settle(clock_at(0));
    owner.withdrawn = owner.active();
    owner.settle(clock_at(1));
    assert_eq!((owner.keys.len(), owner.active().len()), (1, 1));
    assert_ne!(owner.active(), owner.withdrawn);
}

#[test]
fn a_rotation_under_way_is_not_begun_again_and_keys_are_bounded() {
    let mut owner = KeyOwner::new();
    owner.settle(clock_at(0));
    for i in 0..40 {
        owner.rotate(clock_at(i * 100));
        owner.rotate(clock_at(i * 100));
        owner.settle(clock_at(i * 100));
        owner.settle(clock_at(i * 100 + 60));
        assert_eq!(owner.active().len(), 1);
        assert!(owner.keys.len() <= MAX_TOKEN_KEYS);
    }
    assert_eq!(owner.keys.len(), MAX_TOKEN_KEYS, "full until the first one retires");
}

#[test]
fn key_is_restored_only_if_its_halves_match() {
    let crypto = soft_crypto(4);
    let (one, other) = (OwnKey::mint(&crypto, NOW), OwnKey::mint(&crypto, NOW));
    assert!(OwnKey::restore(&crypto, one.private.clone(), one.published.clone()).is_some());
    assert!(OwnKey::restore(&crypto, other.private.clone(), one.published.clone()).is_none());
    let mut renamed = one.published.clone();
    renamed.kid = other.published.kid.clone();
    assert!(OwnKey::restore(&crypto, one.private.clone(), renamed).is_none());
    assert!(!format!("{one:?}").contains("private"));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]
    /// Whatever clocks, peers and administrators do: at most one key signs, one does once peers have it, and stages
    /// only move forward.
    #[test]
    fn stages_only_move_forward(events in proptest::collection::vec((0u8..5, 0u64..200, -100_000i64..100_000), 1..60)) {
        let mut owner = KeyOwner::new();
        owner.config.tokens.key_lifetime = Duration::from_secs(1000);
        let mut tick_s = 0;
        for (what, ticks, wall_s) in events {
            tick_s += ticks;
            let now = skewed_now(tick_s, wall_s);
            match what {
                0 => owner.peers_know = Box::new(|_| false),
                1 => owner.peers_know = Box::new(|_| true),
                2 => owner.rotate(now),
                3 => owner.withdrawn = owner.active(),
                _ => {}
            }
            let before = owner.keys.clone();
            owner.settle(now);
            for key in &before {
                let after = owner.keys.iter().find(|other| other.published.kid == key.published.kid);
                let rank = |stage| match stage { KeyStage::Upcoming => 0, KeyStage::Active => 1, KeyStage::Retiring(_) => 2 };
                prop_assert!(after.is_none_or(|after| rank(after.published.stage) >= rank(key.published.stage)));
            }
            prop_assert!(owner.keys.len() <= MAX_TOKEN_KEYS);
            let has_room = owner.keys.len() < MAX_TOKEN_KEYS;
            prop_assert!(!(owner.peers_know)("") || !has_room || owner.active().len() == 1);
        }
    }
}
