//! Property test: the explanation of a user's access (`why`) matches their actual access, for random rules, groups,
//! factors and denials.

use std::collections::BTreeSet;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use symbolon_core::admin::{AccessExplanation as Told, ExplainAccess};
use symbolon_core::oauth::{Authorization, TokenReply};
use symbolon_core::request::Outcome;
use symbolon_core::state::{
    AppDenial, AppRule, Authenticator, Collection, CollectionValue, Group, Membership, RecoveryCodes, SecondFactor,
    Sub, status,
};

use crate::common::sample::sample_or_full;
use crate::oauth_fixture::flow::{EVA, Flow};
use crate::oauth_fixture::*;

const GROUPS: [&str; 3] = ["staff", "family", "guests"];
const RANDOM_STATE_COUNT: usize = 2_000;

struct RandomState {
    rng: ChaCha8Rng,
    flow: Flow,
}

impl RandomState {
    fn once_in(&mut self, times: u32) -> bool {
        self.rng.next_u32().is_multiple_of(times)
    }

    /// Stores a value, or removes it if `value` is `None`.
    fn set<T: CollectionValue>(&mut self, id: &str, value: Option<&T>) {
        let is_there = self.flow.world.view.get::<T>(id).is_some();
        match value {
            Some(value) => self.flow.world.put(id, value),
            None if is_there => self.flow.world.remove::<T>(id),
            None => {}
        }
    }

    fn random_groups(&mut self) -> Option<BTreeSet<String>> {
        let named = GROUPS.into_iter().filter(|_| self.once_in(2)).map(str::to_owned).collect();
        (!self.once_in(4)).then_some(named)
    }

    /// Generates new group memberships and access rules for the app `web`.
    fn randomize(&mut self) {
        for group in GROUPS {
            let (exists, belongs, was_another) = (!self.once_in(5), self.once_in(2), self.once_in(8));
            self.set(group, exists.then_some(&Group::default()));
            let sub = Some(if was_another { Sub([8; 16]) } else { EVA });
            self.set(
                &Membership::id("eva", group),
                belongs.then_some(&sub.map(Membership::manual).unwrap_or_default()),
            );
        }
        let second_factor = self.once_in(3).then_some(SecondFactor::Required);
        let rule = AppRule { groups: self.random_groups(), second_factor, ..AppRule::default() };
        self.set("web", (!rule.is_open()).then_some(&rule));
        for sub in [EVA, Sub([8; 16])] {
            let denial = AppDenial { user: "eva".into(), by: "user ada".into() };
            let is_denied = self.once_in(6);
            self.set(&AppDenial::id(sub, "web"), is_denied.then_some(&denial));
        }
        let (app, codes) = (self.once_in(3), self.once_in(4));
        self.set("eva", app.then_some(&Authenticator { sub: EVA, secret: [1; 20], added: NOW, resets: None }));
        self.set("eva", codes.then_some(&RecoveryCodes { sub: EVA, hashes: Vec::new(), resets: None }));
        let disabled = if self.once_in(8) { status::denied_value() } else { status::reinstated_value() };
        let users: Collection = status::USERS;
        self.flow.world.put_value(users, "eva", disabled);
    }

    /// Tries each way of accessing the app, and returns which ones succeed.
    fn try_access_paths(&self, tokens: &TokenReply) -> [(&'static str, bool); 4] {
        let flow = &self.flow;
        let refresh = tokens.refresh_token.as_deref().expect("it may refresh");
        [
            ("a code", matches!(flow.authorize(&flow.query(""), true), Authorization::Back(_))),
            ("a refresh", flow.refresh(&basic("web", SECRET), refresh, "").is_ok()),
            ("userinfo", flow.userinfo(tokens).is_ok()),
            ("introspection", flow.world.introspect_json(&tokens.access_token)["active"] == true),
        ]
    }
}

#[test]
fn access_explanation_matches_actual_access() {
    let mut flow = Flow::new();
    let code = flow.code();
    let tokens = flow.redeem(&code, "").expect("everybody may use it");
    let mut drawn = RandomState { rng: ChaCha8Rng::seed_from_u64(1), flow };
    let mut seen = BTreeSet::new();
    for number in 0..sample_or_full(300, RANDOM_STATE_COUNT) {
        drawn.randomize();
        let why = ExplainAccess { user: "eva".into(), client: "web".into() };
        let Outcome::Done { answer: Ok(Told { barred, .. }), .. } = drawn.flow.world.decide(&why) else {
            panic!("both are there")
        };
        for (way, is_open) in drawn.try_access_paths(&tokens) {
            assert_eq!(barred.is_none(), is_open, "state {number}: {way}, and why says {barred:?}");
        }
        seen.insert(barred.map_or("", |barred| barred.name()));
    }
    assert_eq!(
        seen,
        ["", "denied", "disabled", "in_no_group", "no_second_factor", "out_of_use"].into(),
        "each came up"
    );
}
