//! Tests that the index of app users and signed-in users finds and counts the same users as a full scan.

use std::time::Duration;

use symbolon_core::crdt::MAX_ARRIVALS;
use symbolon_core::state::{
    AppIndex, AppListing, ClientAuthMethod, Consent, EntryId, ListedSession, Profile, RevocationMark, Sub,
    list_entry_expiry, list_entry_id,
};
use symbolon_core::time::Wall;

use crate::oauth_fixture::*;

const APPS: [&str; 4] = ["mail", "wiki", "chat", "desk"];

struct Fixture {
    world: World,
    rng_state: u64,
    /// Users by number, with the sessions that they have had.
    sessions: Vec<(u64, [u8; 16])>,
}

impl Fixture {
    fn new() -> Fixture {
        let mut world = World::new();
        for app in APPS {
            world.register(app, client(ClientAuthMethod::None, &[]));
        }
        Fixture { world, rng_state: 1, sessions: Vec::new() }
    }

    fn random_below(&mut self, below: u64) -> u64 {
        self.rng_state =
            self.rng_state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.rng_state >> 33) % below
    }

    fn add_user(&mut self, number: u64) {
        self.world.put(&name(number), &Profile::default());
        self.world.put(&name(number), &sub(number));
    }

    /// Signs a user in to an app that receives a refresh token.
    fn sign_in(&mut self, number: u64, client: &str, stays_connected: bool) {
        let sid = std::array::from_fn(|_| self.random_below(256) as u8);
        self.sessions.push((number, sid));
        let (now, ends) = (self.world.now, self.world.now.after(Duration::from_secs(3600)));
        let known = self.world.view.stamp(&RevocationMark::of_access(&name(number), client));
        let line = AppListing { client, sid, stays_connected, ..AppListing::default() }.write(now, ends, &known);
        self.world.view.entries.insert(list_entry_expiry(ends), list_entry_id(sub(number)), line);
    }

    /// Opens a browser session that lasts a few minutes.
    fn open_browser(&mut self, number: u64) {
        let sid = std::array::from_fn(|_| self.random_below(256) as u8);
        self.sessions.push((number, sid));
        let (since, expires) = (self.world.now, self.world.now.after(Duration::from_secs(600)));
        let known = self.world.view.stamp(&[RevocationMark::Cluster, RevocationMark::User(&name(number))]);
        let list = ListedSession { sid, since, expires, browser: 0, address: None }.write(&known);
        self.world.view.entries.insert(list_entry_expiry(expires), list_entry_id(sub(number)), list);
    }

    /// Applies a random operation to a random user.
    fn random_step(&mut self) {
        let (number, app) = (self.random_below(100), APPS[self.random_below(3) as usize]);
        match self.random_below(14) {
            0 | 1 => self.add_user(number),
            2 => {
                let known = self.world.view.stamp(&RevocationMark::of_access(&name(number), app)).to_text();
                let consent = Consent { known, given: self.world.now, sub: Some(sub(number)), ..Consent::default() };
                self.world.put(&Consent::id(&name(number), app), &consent);
            }
            3 => self.world.write_mark(RevocationMark::Access { user: &name(number), client: app }),
            4 => self.world.write_mark(RevocationMark::User(&name(number))),
            5 if !self.sessions.is_empty() => {
                let at = self.random_below(self.sessions.len() as u64) as usize;
                let (expiry, (_, sid)) = (self.world.now.after(Duration::from_secs(99_999)), self.sessions[at]);
                self.world.view.entries.insert(expiry, EntryId::session(sid), Default::default());
            }
            6 => self.world.now = self.world.now.after(Duration::from_secs(60)),
            7 | 8 => self.open_browser(number),
            draw => self.sign_in(number, app, draw % 3 == 0),
        }
    }

    /// The users of these apps, according to each user's own list.
    fn users_of(&self, apps: &[&str]) -> Vec<String> {
        let uses =
            |user: &String| apps.iter().any(|app| self.world.view.access_of(user, app, self.world.now).is_some());
        (0..100).map(name).filter(uses).collect()
    }

    #[track_caller]
    fn assert_matches(&self, index: &mut AppIndex) {
        let (view, now) = (&self.world.view, self.world.now);
        index.update(view, now);
        for apps in [&APPS[..1], &APPS[1..2], &APPS[2..3], &APPS[3..], &APPS[..2]] {
            let (mut found, mut after) = (Vec::new(), String::new());
            loop {
                let page = index.users_of((view, now), apps, &after, 7);
                let Some(last) = page.last() else { break };
                after = last.to_string();
                found.extend(page.iter().map(ToString::to_string));
            }
            assert_eq!(index.count_users(apps), found.len(), "{apps:?}");
            found.sort_unstable();
            assert_eq!(found, self.users_of(apps), "{apps:?}");
        }
        for ending in ["", "3"] {
            let (mut found, mut after) = (Vec::new(), String::new());
            loop {
                let page = index.signed_in_users((view, now), |user| user.ends_with(ending), &after, 3);
                let Some(last) = page.last() else { break };
                after = last.to_string();
                found.extend(page.iter().map(ToString::to_string));
            }
            found.sort_unstable();
            let is_signed_in = |user: &String| user.ends_with(ending) && !view.sessions_of(user, now).is_empty();
            assert_eq!(found, (0..100).map(name).filter(is_signed_in).collect::<Vec<_>>(), "{ending:?}");
        }
    }
}

fn name(number: u64) -> String {
    format!("person-{number:03}")
}

fn sub(number: u64) -> Sub {
    Sub::random([number as u8; 16])
}

#[test]
fn index_matches_full_scan_after_random_operations() {
    let mut fixture = Fixture::new();
    let mut index = AppIndex::from_view(&fixture.world.view, fixture.world.now);
    fixture.assert_matches(&mut index);
    for _ in 0..60 {
        (0..25).for_each(|_| fixture.random_step());
        fixture.assert_matches(&mut index);
        fixture.assert_matches(&mut AppIndex::from_view(&fixture.world.view, fixture.world.now));
    }
    assert!(fixture.users_of(&APPS[..1]).len() > 10, "somebody uses it");
    (0..100).for_each(|number| fixture.open_browser(number));
    fixture.assert_matches(&mut index);
}

#[test]
fn sign_in_replicated_before_its_user_is_indexed() {
    let mut fixture = Fixture::new();
    let mut index = AppIndex::from_view(&fixture.world.view, fixture.world.now);
    fixture.sign_in(7, "wiki", false);
    fixture.assert_matches(&mut index);
    assert_eq!(index.count_users(&["wiki"]), 0);
    fixture.add_user(7);
    fixture.assert_matches(&mut index);
    assert_eq!(index.count_users(&["wiki"]), 1);
    let at = fixture.world.now.seconds();
    assert_eq!(index.latest_sign_in(&["wiki"]), Some(Wall::from_seconds(at)));
    assert_eq!(fixture.world.view.last_sign_in(&name(7)), Some(Wall::from_seconds(at)));
    assert_eq!((index.latest_sign_in(&["mail"]), fixture.world.view.last_sign_in("nobody")), (None, None));
}

#[test]
fn index_stays_complete_when_arrival_log_overflows() {
    let mut fixture = Fixture::new();
    fixture.add_user(7);
    let mut index = AppIndex::from_view(&fixture.world.view, fixture.world.now);
    fixture.sign_in(7, "wiki", false);
    let expiry = fixture.world.now.after(Duration::from_secs(99_999));
    for number in 0..=MAX_ARRIVALS as u128 {
        fixture.world.view.entries.insert(expiry, EntryId::token(number.to_be_bytes()), Default::default());
    }
    fixture.assert_matches(&mut index);
    assert_eq!(index.count_users(&["wiki"]), 1);
}
