//! An index of each app's users, and of signed-in users. Sessions and connected apps are stored per user, so without
//! the index a query would read every user's list. Each match is checked against that list, so the index may have
//! false positives but no false negatives.
//!
//! The index is not stored, and no replica needs it. Its owner updates it with each new view.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::codec;
use crate::compact::CollectTree;
use crate::crdt::{ArrivalCursor, Cell, MAX_ARRIVALS, VersionVector};
use crate::state::credentials::session_list::{ClientIdHash, app_lines, hash_client_id};
use crate::state::{Client, CollectionValue, Consent, EntryKind, EntryValue, Sub, View, list_entry_id};
use crate::time::Wall;

/// The index of users by app. It needs about 60 bytes per user, plus about 6 for each app that they use.
pub struct AppIndex {
    /// The cell changes (`vector`) and expiring entries (`cursor`) that the index already includes.
    vector: VersionVector,
    cursor: ArrivalCursor,
    /// Login names. The other fields refer to users by their position in this list.
    users: Vec<Arc<str>>,
    positions: BTreeMap<Sub, u32>,
    clients: BTreeMap<ClientIdHash, Arc<str>>,
    apps: BTreeMap<ClientIdHash, AppUsage>,
    /// The users who have a browser session.
    signed_in: BTreeSet<u32>,
}

/// An app's users and its latest sign-in.
#[derive(Default)]
struct AppUsage {
    users: BTreeSet<u32>,
    /// The time of the latest sign-in to the app.
    latest_sign_in: Wall,
}

impl AppIndex {
    /// Indexes all users in a view.
    pub fn from_view(view: &View, now: Wall) -> AppIndex {
        let mut index = AppIndex {
            vector: view.cells.vector().clone(),
            cursor: view.entries.arrivals_end(),
            users: Vec::new(),
            positions: BTreeMap::new(),
            clients: view.all::<Client>("").map(|(id, _)| (hash_client_id(id), id.clone())).collect_tree(),
            apps: BTreeMap::new(),
            signed_in: BTreeSet::new(),
        };
        view.ids(Sub::COLLECTION, "").for_each(|user| index.index_user(view, now, user));
        index
    }

    /// Updates the index to a newer view. The cost depends on the number of changes.
    pub fn update(&mut self, view: &View, now: Wall) {
        let (vector, cursor) = (view.cells.vector(), view.entries.arrivals_end());
        let is_older = self.vector.covers(vector) && self.cursor >= cursor;
        if is_older {
            return;
        }
        // Rebuilds the index if a disk was lost since the last update, or if more entries arrived than the log of
        // arrivals keeps.
        if !vector.covers(&self.vector) || cursor.0 > self.cursor.0 + MAX_ARRIVALS as u64 {
            *self = AppIndex::from_view(view, now);
            return;
        }
        for changed in view.cells.uncovered_keys(&self.vector) {
            match changed.collection {
                Client::COLLECTION => drop(self.clients.insert(hash_client_id(&changed.id), changed.id)),
                Sub::COLLECTION => self.index_user(view, now, &changed.id),
                Consent::COLLECTION => self.index_consent(view, &changed.id),
                _ => {}
            }
        }
        self.vector = vector.clone();
        while self.cursor < cursor {
            let (arrived, next) = view.entries.arrivals_since(self.cursor);
            let lists = arrived.iter().filter(|(_, entry, _)| entry.kind == EntryKind::LISTED);
            lists.for_each(|(_, entry, list)| self.index_session_list(view, now, Sub(entry.id), list));
            self.cursor = next;
        }
    }

    /// Returns up to `limit` login names, starting after the user `after`, for which one of these clients has a
    /// refresh token or a consent. The clients must exist.
    pub fn users_of(
        &mut self,
        (view, now): (&View, Wall),
        clients: &[&str],
        after: &str,
        limit: usize,
    ) -> Vec<Arc<str>> {
        let apps: Vec<ClientIdHash> = clients.iter().map(|client| hash_client_id(client)).collect();
        let (mut next, mut found) = (self.position_after(view, after), Vec::new());
        let is_current = self.is_current(view);
        while found.len() < limit {
            let first = apps.iter().filter_map(|app| self.apps.get(app)?.users.range(next..).next());
            let Some(position) = first.min().copied() else { break };
            next = position + 1;
            let user = &self.users[position as usize];
            if clients.iter().any(|client| view.app_has_access(client, user, now)) {
                found.push(user.clone());
            } else if is_current {
                // Updates only add users, so queries remove the ones that no longer match.
                for app in &apps {
                    self.apps.get_mut(app).map(|usage| usage.users.remove(&position));
                }
            }
        }
        found
    }

    /// Returns up to `limit` login names, starting after the user `after`, that have a browser session and satisfy
    /// `is_wanted`.
    pub fn signed_in_users(
        &mut self,
        (view, now): (&View, Wall),
        is_wanted: impl Fn(&str) -> bool,
        after: &str,
        limit: usize,
    ) -> Vec<Arc<str>> {
        let (mut next, mut found) = (self.position_after(view, after), Vec::new());
        let is_current = self.is_current(view);
        while found.len() < limit {
            let Some(position) = self.signed_in.range(next..).next().copied() else { break };
            next = position + 1;
            let user = &self.users[position as usize];
            if !is_wanted(user) {
                continue;
            }
            if view.is_signed_in(user, now) {
                found.push(user.clone());
            } else if is_current {
                self.signed_in.remove(&position);
            }
        }
        found
    }

    /// The position in the index that follows this user, or 0 if the user is not in the index.
    fn position_after(&self, view: &View, user: &str) -> u32 {
        subject_ids(view, user).find_map(|sub| self.positions.get(&sub)).map_or(0, |position| position + 1)
    }

    /// Whether the index is at exactly this view. An older view may lack a session or a grant that has not ended, so it
    /// must not be used to prune the index.
    fn is_current(&self, view: &View) -> bool {
        self.vector == *view.cells.vector() && self.cursor == view.entries.arrivals_end()
    }

    /// Counts the users of these clients. A user is counted until a query finds that they no longer use the app.
    pub fn count_users(&self, clients: &[&str]) -> usize {
        let mut users = clients.iter().filter_map(|client| Some(&self.apps.get(&hash_client_id(client))?.users));
        match (users.next(), users.next()) {
            (None, _) => 0,
            (Some(one), None) => one.len(),
            (Some(one), Some(other)) => {
                let all: BTreeSet<&u32> = one.iter().chain(other).chain(users.flatten()).collect();
                all.len()
            }
        }
    }

    /// The latest sign-in to one of these clients, according to the users' lists of connected apps.
    pub fn latest_sign_in(&self, clients: &[&str]) -> Option<Wall> {
        let known = clients.iter().filter_map(|client| Some(self.apps.get(&hash_client_id(client))?.latest_sign_in));
        known.max().filter(|latest| *latest > Wall(0))
    }

    fn index_user(&mut self, view: &View, now: Wall, user: &Arc<str>) {
        for sub in subject_ids(view, user) {
            if !self.positions.contains_key(&sub) {
                self.positions.insert(sub, u32::try_from(self.users.len()).expect("a person takes more than a byte"));
                self.users.push(user.clone());
            }
            // A user's session list and consents may have been replicated before the user.
            if let Some(list) = view.entries.get(&list_entry_id(sub)) {
                self.index_session_list(view, now, sub, list);
            }
        }
        let prefix = Consent::id_prefix(user);
        let allowed = view.ids(Consent::COLLECTION, &prefix).take_while(|id| id.starts_with(&prefix));
        allowed.for_each(|id| self.index_consent(view, id));
    }

    /// Indexes one user's sessions and apps. It decodes no profile, because decoded profiles stay in memory.
    fn index_session_list(&mut self, view: &View, now: Wall, sub: Sub, list: &EntryValue) {
        let Some(position) = self.positions.get(&sub) else { return };
        let user = &self.users[*position as usize];
        if view.has_active_session(list, user, now) {
            self.signed_in.insert(*position);
        }
        for (app, line) in app_lines(list) {
            let usage = self.apps.entry(app).or_default();
            usage.latest_sign_in = usage.latest_sign_in.max(line.since);
            // A client may be replicated to this node after its users.
            if self.clients.get(&app).is_none_or(|client| view.is_listed_token_valid(&line, user, client, now)) {
                usage.users.insert(*position);
            }
        }
    }

    fn index_consent(&mut self, view: &View, id: &str) {
        let Some((user, client)) = Consent::parse(id) else { return };
        for position in subject_ids(view, user).filter_map(|sub| self.positions.get(&sub)) {
            self.apps.entry(hash_client_id(client)).or_default().users.insert(*position);
        }
    }
}

/// The subject identifiers under a login name. All concurrent values are returned, because which of them counts depends
/// on the clock at the time of a read.
fn subject_ids<'a>(view: &'a View, user: &str) -> impl Iterator<Item = Sub> + use<'a> {
    let siblings = view.cell(Sub::COLLECTION, user).into_iter().flat_map(Cell::siblings);
    siblings.filter_map(|sibling| codec::from_cbor(sibling.value.raw()).ok())
}
