//! Tests of the index of who uses which app and who is signed in. It finds the same people as a full scan, and counts
//! them.

use std::time::Duration;

use symbolon_core::crdt::{Incarnation, MAX_ARRIVALS, NodeId, ReplicaId};
use symbolon_core::state::{
    AppIndex, AppLine, ClientAuthMethod, Consent, EntryId, ListedSession, Names, Profile, Sub, Subject, list_of,
    listed_until,
};
use symbolon_core::time::Wall;

use crate::oauth_fixture::*;

const APPS: [&str; 4] = ["mail", "wiki", "chat", "desk"];

struct People {
    world: World,
    drawn: u64,
    /// People by number, and the sessions that they had.
    sessions: Vec<(u64, [u8; 16])>,
}

impl People {
    fn new() -> People {
        let mut world = World::new();
        for app in APPS {
            world.register(app, client(ClientAuthMethod::None, &[]));
        }
        People { world, drawn: 1, sessions: Vec::new() }
    }

    fn draw(&mut self, below: u64) -> u64 {
        self.drawn = self.drawn.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.drawn >> 33) % below
    }

    fn add(&mut self, number: u64) {
        self.world.put(&name(number), &Profile::default());
        self.world.put(&name(number), &sub(number));
    }

    /// Somebody signs in at an app that gets a refresh token.
    fn sign_in(&mut self, number: u64, client: &str, stays_connected: bool) {
        let sid = std::array::from_fn(|_| self.draw(256) as u8);
        self.sessions.push((number, sid));
        let (now, ends) = (self.world.now, self.world.now.after(Duration::from_secs(3600)));
        let known = self.world.view.cutoffs(&Consent::subjects(&name(number), client));
        let line = AppLine { client, sid, is_device: false, stays_connected }.write(now, ends, &known);
        self.world.view.entries.insert(listed_until(ends), list_of(sub(number)), line);
    }

    /// Somebody signs in in a browser, for some minutes.
    fn open_browser(&mut self, number: u64) {
        let sid = std::array::from_fn(|_| self.draw(256) as u8);
        self.sessions.push((number, sid));
        let (since, expires) = (self.world.now, self.world.now.after(Duration::from_secs(600)));
        let known = self.world.view.cutoffs(&[Subject::Everybody, Subject::User(&name(number))]);
        let list = ListedSession { sid, since, expires, browser: 0, address: None }.write(&known);
        self.world.view.entries.insert(listed_until(expires), list_of(sub(number)), list);
    }

    fn cut_off(&mut self, subject: Subject<'_>) {
        let writer = ReplicaId { node: NodeId([1; 16]), incarnation: Incarnation(1) };
        let (expiry, number) = (self.world.now.after(Duration::from_secs(99_999)), self.drawn);
        self.world.view.entries.insert(expiry, subject.entry(), Names::one(writer, number).write());
    }

    /// Something happens to somebody.
    fn act(&mut self) {
        let (number, app) = (self.draw(100), APPS[self.draw(3) as usize]);
        match self.draw(14) {
            0 | 1 => self.add(number),
            2 => {
                let known = self.world.view.cutoffs(&Consent::subjects(&name(number), app)).to_text();
                let consent = Consent { known, given: self.world.now, sub: Some(sub(number)), ..Consent::default() };
                self.world.put(&Consent::id(&name(number), app), &consent);
            }
            3 => self.cut_off(Subject::Access { user: &name(number), client: app }),
            4 => self.cut_off(Subject::User(&name(number))),
            5 if !self.sessions.is_empty() => {
                let at = self.draw(self.sessions.len() as u64) as usize;
                let (expiry, (_, sid)) = (self.world.now.after(Duration::from_secs(99_999)), self.sessions[at]);
                self.world.view.entries.insert(expiry, EntryId::session(sid), Default::default());
            }
            6 => self.world.now = self.world.now.after(Duration::from_secs(60)),
            7 | 8 => self.open_browser(number),
            draw => self.sign_in(number, app, draw % 3 == 0),
        }
    }

    /// The users of these apps, according to each user's own list.
    fn using(&self, apps: &[&str]) -> Vec<String> {
        let uses =
            |user: &String| apps.iter().any(|app| self.world.view.access_of(user, app, self.world.now).is_some());
        (0..100).map(name).filter(uses).collect()
    }

    #[track_caller]
    fn agrees(&self, index: &mut AppIndex) {
        let (view, now) = (&self.world.view, self.world.now);
        index.keep_up(view, now);
        for apps in [&APPS[..1], &APPS[1..2], &APPS[2..3], &APPS[3..], &APPS[..2]] {
            let (mut found, mut after) = (Vec::new(), String::new());
            loop {
                let page = index.people_of((view, now), apps, &after, 7);
                let Some(last) = page.last() else { break };
                after = last.to_string();
                found.extend(page.iter().map(ToString::to_string));
            }
            assert_eq!(index.count(apps), found.len(), "{apps:?}");
            found.sort_unstable();
            assert_eq!(found, self.using(apps), "{apps:?}");
        }
        for ending in ["", "3"] {
            let (mut found, mut after) = (Vec::new(), String::new());
            loop {
                let page = index.signed_in((view, now), |user| user.ends_with(ending), &after, 3);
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
fn the_index_finds_everybody_who_uses_an_app_whatever_happens() {
    let mut people = People::new();
    let mut index = AppIndex::of(&people.world.view, people.world.now);
    people.agrees(&mut index);
    for _ in 0..60 {
        (0..25).for_each(|_| people.act());
        people.agrees(&mut index);
        people.agrees(&mut AppIndex::of(&people.world.view, people.world.now));
    }
    assert!(people.using(&APPS[..1]).len() > 10, "somebody uses it");
    (0..100).for_each(|number| people.open_browser(number));
    people.agrees(&mut index);
}

#[test]
fn whoever_signed_in_before_their_name_was_heard_is_found() {
    let mut people = People::new();
    let mut index = AppIndex::of(&people.world.view, people.world.now);
    people.sign_in(7, "wiki", false);
    people.agrees(&mut index);
    assert_eq!(index.count(&["wiki"]), 0);
    people.add(7);
    people.agrees(&mut index);
    assert_eq!(index.count(&["wiki"]), 1);
    let at = people.world.now.seconds();
    assert_eq!(index.latest(&["wiki"]), Some(Wall::from_seconds(at)));
    assert_eq!(people.world.view.last_sign_in(&name(7)), Some(Wall::from_seconds(at)));
    assert_eq!((index.latest(&["mail"]), people.world.view.last_sign_in("nobody")), (None, None));
}

#[test]
fn more_news_than_are_remembered_hide_nobody() {
    let mut people = People::new();
    people.add(7);
    let mut index = AppIndex::of(&people.world.view, people.world.now);
    people.sign_in(7, "wiki", false);
    let expiry = people.world.now.after(Duration::from_secs(99_999));
    for number in 0..=MAX_ARRIVALS as u128 {
        people.world.view.entries.insert(expiry, EntryId::token(number.to_be_bytes()), Default::default());
    }
    people.agrees(&mut index);
    assert_eq!(index.count(&["wiki"]), 1);
}
