//! An index of who uses each app, and who is signed in. Sessions and connected apps are listed by person, so without
//! the index a query would read every person's list. Each match is checked against that list, so the index may contain
//! too many people, but never too few.
//!
//! The index is not stored, and no replica needs it. Its owner updates it with each new view.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::listed::{ShortId, apps_in, short};
use super::{Client, Consent, EntryKind, EntryValue, Member, Sub, View, list_of};
use crate::codec;
use crate::crdt::{Cell, Cursor, MAX_ARRIVALS, VersionVector};
use crate::time::Wall;

/// The index of people by app. It takes some 60 bytes for each person, and some 6 for each app that one of them uses.
pub struct AppIndex {
    /// The cell changes (`seen`) and the expiring entries (`heard`) that the index already includes.
    seen: VersionVector,
    heard: Cursor,
    /// Login names. The other fields refer to people by their position in this list.
    people: Vec<Arc<str>>,
    places: BTreeMap<Sub, u32>,
    clients: BTreeMap<ShortId, Arc<str>>,
    apps: BTreeMap<ShortId, Uses>,
    /// People who are signed in in some browser.
    signed_in: BTreeSet<u32>,
}

/// The people who use one app, and the latest sign-in to it.
#[derive(Default)]
struct Uses {
    people: BTreeSet<u32>,
    /// When somebody last signed in to the app.
    latest: Wall,
}

impl AppIndex {
    /// The index of everybody in a view.
    pub fn of(view: &View, now: Wall) -> AppIndex {
        let mut index = AppIndex {
            seen: view.cells.vector().clone(),
            heard: view.entries.arrivals_end(),
            people: Vec::new(),
            places: BTreeMap::new(),
            clients: view.all::<Client>("").map(|(id, _)| (short(id), id.clone())).collect(),
            apps: BTreeMap::new(),
            signed_in: BTreeSet::new(),
        };
        view.ids(Sub::COLLECTION, "").for_each(|user| index.note_person(view, now, user));
        index
    }

    /// Updates the index to a newer view. The cost depends on the number of changes.
    pub fn keep_up(&mut self, view: &View, now: Wall) {
        let (seen, heard) = (view.cells.vector(), view.entries.arrivals_end());
        let is_older = self.seen.covers(seen) && self.heard >= heard;
        if is_older {
            return;
        }
        // Rebuilds the index if a disk was lost since the last update, or if more entries arrived than the log of
        // arrivals keeps.
        if !seen.covers(&self.seen) || heard.0 > self.heard.0 + MAX_ARRIVALS as u64 {
            *self = AppIndex::of(view, now);
            return;
        }
        for changed in view.cells.uncovered(&self.seen) {
            match changed.collection {
                Client::COLLECTION => drop(self.clients.insert(short(&changed.id), changed.id)),
                Sub::COLLECTION => self.note_person(view, now, &changed.id),
                Consent::COLLECTION => self.note_consent(view, &changed.id),
                _ => {}
            }
        }
        self.seen = seen.clone();
        while self.heard < heard {
            let (arrived, next) = view.entries.arrivals_since(self.heard);
            let lists = arrived.iter().filter(|(_, entry, _)| entry.kind == EntryKind::LISTED);
            lists.for_each(|(_, entry, list)| self.note_list(view, now, Sub(entry.id), list));
            self.heard = next;
        }
    }

    /// The login names of people for whom one of these clients has a refresh token or a consent: at most `most`,
    /// starting after the person `after`. The clients must exist.
    pub fn people_of(
        &mut self,
        (view, now): (&View, Wall),
        clients: &[&str],
        after: &str,
        most: usize,
    ) -> Vec<Arc<str>> {
        let apps: Vec<ShortId> = clients.iter().map(|client| short(client)).collect();
        let (mut next, mut found) = (self.place_after(view, after), Vec::new());
        let is_current = self.is_current(view);
        while found.len() < most {
            let first = apps.iter().filter_map(|app| self.apps.get(app)?.people.range(next..).next());
            let Some(place) = first.min().copied() else { break };
            next = place + 1;
            let user = &self.people[place as usize];
            if clients.iter().any(|client| view.is_used(client, user, now)) {
                found.push(user.clone());
            } else if is_current {
                for app in &apps {
                    self.apps.get_mut(app).map(|uses| uses.people.remove(&place));
                }
            }
        }
        found
    }

    /// The login names of people who have a browser session and satisfy `is_wanted`: at most `most`, starting after the
    /// person `after`.
    pub fn signed_in(
        &mut self,
        (view, now): (&View, Wall),
        is_wanted: impl Fn(&str) -> bool,
        after: &str,
        most: usize,
    ) -> Vec<Arc<str>> {
        let (mut next, mut found) = (self.place_after(view, after), Vec::new());
        let is_current = self.is_current(view);
        while found.len() < most {
            let Some(place) = self.signed_in.range(next..).next().copied() else { break };
            next = place + 1;
            let user = &self.people[place as usize];
            if !is_wanted(user) {
                continue;
            }
            if view.is_signed_in(user, now) {
                found.push(user.clone());
            } else if is_current {
                self.signed_in.remove(&place);
            }
        }
        found
    }

    /// The position in the index that follows this user, or 0 if the user is not in the index.
    fn place_after(&self, view: &View, user: &str) -> u32 {
        subs_of(view, user).find_map(|sub| self.places.get(&sub)).map_or(0, |place| place + 1)
    }

    /// Whether the index is at exactly this view. An older view may lack a session or a grant that has not ended, so it
    /// must not be used to prune the index.
    fn is_current(&self, view: &View) -> bool {
        self.seen == *view.cells.vector() && self.heard == view.entries.arrivals_end()
    }

    /// How many people use one of these clients. Somebody is counted until a query finds that their use of the app has
    /// ended.
    pub fn count(&self, clients: &[&str]) -> usize {
        let mut people = clients.iter().filter_map(|client| Some(&self.apps.get(&short(client))?.people));
        match (people.next(), people.next()) {
            (None, _) => 0,
            (Some(one), None) => one.len(),
            (Some(one), Some(other)) => {
                let all: BTreeSet<&u32> = one.iter().chain(other).chain(people.flatten()).collect();
                all.len()
            }
        }
    }

    /// When somebody signed in last at one of these clients, according to people's lists of connected apps.
    pub fn latest(&self, clients: &[&str]) -> Option<Wall> {
        let known = clients.iter().filter_map(|client| Some(self.apps.get(&short(client))?.latest));
        known.max().filter(|latest| *latest > Wall(0))
    }

    fn note_person(&mut self, view: &View, now: Wall, user: &Arc<str>) {
        for sub in subs_of(view, user) {
            if !self.places.contains_key(&sub) {
                self.places.insert(sub, u32::try_from(self.people.len()).expect("a person takes more than a byte"));
                self.people.push(user.clone());
            }
            // A person's list of sessions and apps, and their consents, may have arrived before the user did.
            if let Some(list) = view.entries.get(&list_of(sub)) {
                self.note_list(view, now, sub, list);
            }
        }
        let prefix = Consent::prefix(user);
        let allowed = view.ids(Consent::COLLECTION, &prefix).take_while(|id| id.starts_with(&prefix));
        allowed.for_each(|id| self.note_consent(view, id));
    }

    /// Indexes one person's sessions and apps. It decodes no profile, because decoded profiles stay in memory.
    fn note_list(&mut self, view: &View, now: Wall, sub: Sub, list: &EntryValue) {
        let Some(place) = self.places.get(&sub) else { return };
        let user = &self.people[*place as usize];
        if view.has_session(list, user, now) {
            self.signed_in.insert(*place);
        }
        for (app, line) in apps_in(list) {
            let uses = self.apps.entry(app).or_default();
            uses.latest = uses.latest.max(line.since);
            // A client may be replicated to this node after the people who use it.
            if self.clients.get(&app).is_none_or(|client| view.is_good(&line, user, client, now)) {
                uses.people.insert(*place);
            }
        }
    }

    fn note_consent(&mut self, view: &View, id: &str) {
        let Some((user, client)) = Consent::parse(id) else { return };
        for place in subs_of(view, user).filter_map(|sub| self.places.get(&sub)) {
            self.apps.entry(short(client)).or_default().people.insert(*place);
        }
    }
}

/// The subject identifiers under a login name. All concurrent values are returned, because which of them counts depends
/// on the clock at the time of a read.
fn subs_of<'a>(view: &'a View, user: &str) -> impl Iterator<Item = Sub> + use<'a> {
    let siblings = view.cell(Sub::COLLECTION, user).into_iter().flat_map(Cell::siblings);
    siblings.filter_map(|sibling| codec::value_of(sibling.value.raw()).ok())
}
