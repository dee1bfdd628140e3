//! The bounded table of the forms that this node is handling, and of its recent responses.
//!
//! Signed-in users and anonymous visitors have separate capacity, and no entry is ever evicted for another owner. A form
//! that finds no room is still handled, but its response is not kept.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use hyper::http::response::Parts;
use symbolon_core::time::Tick;
use tokio::sync::watch;
use zeroize::Zeroizing;

/// How long a response is kept.
const RESPONSE_TTL: Duration = Duration::from_secs(60);
/// The maximum size of a response's body.
pub(super) const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// The capacity for one user, or one network of visitors.
const OWNER_LIMIT: Usage = Usage { entries: 64, bytes: 4 << 20 };
/// The capacity for all signed-in users.
const USERS_LIMIT: Usage = Usage { entries: 8192, bytes: 32 << 20 };
/// The capacity for all anonymous visitors.
const ANONYMOUS_LIMIT: Usage = Usage { entries: 2048, bytes: 8 << 20 };
/// How many of the latest forms that issued a session are remembered beyond [`RESPONSE_TTL`].
const MAX_SIGN_INS: usize = 16_384;

pub(super) type SubmissionId = [u8; 16];

/// The caller whose capacity an entry uses.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Owner {
    User(String),
    /// A visitor's network, if it is known.
    Anonymous(Option<IpAddr>),
}

/// A response, and what a repeat needs in order to get it.
pub(super) struct KeptResponse {
    pub(super) head: Parts,
    pub(super) body: Zeroizing<Vec<u8>>,
    /// The digests of the browser's cookies before and after the response.
    pub(super) browser: [[u8; 32]; 2],
    /// The cookie of the session that was valid after the response, and must still be.
    pub(super) session: Option<Zeroizing<String>>,
}

/// What the table has for a form.
pub(super) enum Admission {
    /// The form is new, and has an entry until [`ResponseTable::release`].
    Reserved,
    /// The form is new, and there is no room for it.
    Full,
    /// Its first request is still running. The channel closes when that ends.
    Running(watch::Receiver<()>),
    Kept(Arc<KeptResponse>),
    /// The form issued a session, and its response is gone.
    SignedIn,
}

#[derive(Clone, Copy, Default)]
struct Usage {
    entries: usize,
    bytes: usize,
}

impl Usage {
    fn has_room(self, bytes: usize, limit: Usage) -> bool {
        self.entries < limit.entries && self.bytes + bytes <= limit.bytes
    }

    fn add(&mut self, bytes: usize) {
        self.entries += 1;
        self.bytes += bytes;
    }

    fn subtract(&mut self, bytes: usize) {
        self.entries -= 1;
        self.bytes -= bytes;
    }
}

#[derive(Default)]
struct OwnerEntries {
    usage: Usage,
    /// The owner's responses, oldest first.
    kept: VecDeque<SubmissionId>,
}

struct KeptEntry {
    owner: Owner,
    expires: Tick,
    response: Arc<KeptResponse>,
}

#[derive(Default)]
pub(super) struct ResponseTable {
    running: BTreeMap<SubmissionId, (Owner, watch::Sender<()>)>,
    kept: BTreeMap<SubmissionId, KeptEntry>,
    expiries: BTreeSet<(Tick, SubmissionId)>,
    owners: BTreeMap<Owner, OwnerEntries>,
    users: Usage,
    anonymous: Usage,
    sign_ins: BTreeSet<SubmissionId>,
    sign_in_order: VecDeque<SubmissionId>,
    is_purging: bool,
}

impl ResponseTable {
    /// Looks up a form, and reserves an entry if it is new.
    pub(super) fn admit(&mut self, id: SubmissionId, owner: Owner, now: Tick) -> Admission {
        self.purge(now);
        if let Some(entry) = self.kept.get(&id) {
            return Admission::Kept(entry.response.clone());
        }
        if let Some((_, first)) = self.running.get(&id) {
            return Admission::Running(first.subscribe());
        }
        if self.sign_ins.contains(&id) {
            return Admission::SignedIn;
        }

        if !self.allocate(&owner, 0) {
            return Admission::Full;
        }
        self.running.insert(id, (owner, watch::Sender::new(())));
        Admission::Reserved
    }

    /// Ends a reservation, if it still exists.
    pub(super) fn release(&mut self, id: SubmissionId) {
        if let Some((owner, _)) = self.running.remove(&id) {
            self.free(&owner, 0);
        }
    }

    /// Replaces a reservation with its response, if there is room. A sign-in changes the owner.
    pub(super) fn keep(&mut self, id: SubmissionId, owner: Owner, response: KeptResponse, now: Tick) {
        self.release(id);
        if !self.allocate(&owner, response.body.len()) {
            return;
        }

        let expires = now.after(RESPONSE_TTL);
        self.owners.entry(owner.clone()).or_default().kept.push_back(id);
        self.expiries.insert((expires, id));
        self.kept.insert(id, KeptEntry { owner, expires, response: Arc::new(response) });
    }

    /// Remembers that a form issued a session, so that resending it after a sign-out does not issue another.
    pub(super) fn record_sign_in(&mut self, id: SubmissionId) {
        if self.sign_ins.insert(id) {
            self.sign_in_order.push_back(id);
        }
        if self.sign_in_order.len() > MAX_SIGN_INS
            && let Some(oldest) = self.sign_in_order.pop_front()
        {
            self.sign_ins.remove(&oldest);
        }
    }

    /// Whether the caller must start the task that calls [`ResponseTable::continue_purging`].
    pub(super) fn start_purging(&mut self) -> bool {
        !std::mem::replace(&mut self.is_purging, true)
    }

    /// Erases expired responses. Returns false if none remain, and the task must end.
    pub(super) fn continue_purging(&mut self, now: Tick) -> bool {
        self.purge(now);
        self.is_purging = !self.kept.is_empty();
        self.is_purging
    }

    fn purge(&mut self, now: Tick) {
        while let Some(&(expires, id)) = self.expiries.first()
            && expires <= now
        {
            self.remove(id);
        }
    }

    fn remove(&mut self, id: SubmissionId) {
        let Some(KeptEntry { owner, expires, response }) = self.kept.remove(&id) else { return };
        self.expiries.remove(&(expires, id));
        if let Some(entries) = self.owners.get_mut(&owner) {
            entries.kept.retain(|other| *other != id);
        }
        self.free(&owner, response.body.len());
    }

    /// Takes capacity for an entry. A user's oldest responses make room, but a network's do not, since it may have many
    /// visitors.
    fn allocate(&mut self, owner: &Owner, bytes: usize) -> bool {
        while !self.has_room(owner, bytes) {
            let oldest = self.owners.get(owner).and_then(|entries| entries.kept.front().copied());
            match (owner, oldest) {
                (Owner::User(_), Some(oldest)) => self.remove(oldest),
                _ => return false,
            }
        }
        self.owners.entry(owner.clone()).or_default().usage.add(bytes);
        self.pool(owner).0.add(bytes);
        true
    }

    fn has_room(&mut self, owner: &Owner, bytes: usize) -> bool {
        let own = self.owners.get(owner).map(|entries| entries.usage).unwrap_or_default();
        let (pool, limit) = self.pool(owner);
        // Visitors from an unknown network share no limit other than that of all visitors.
        pool.has_room(bytes, limit) && (*owner == Owner::Anonymous(None) || own.has_room(bytes, OWNER_LIMIT))
    }

    fn free(&mut self, owner: &Owner, bytes: usize) {
        self.pool(owner).0.subtract(bytes);
        if let Some(entries) = self.owners.get_mut(owner) {
            entries.usage.subtract(bytes);
            if entries.usage.entries == 0 {
                self.owners.remove(owner);
            }
        }
    }

    /// The usage and the limit of all owners of this kind.
    fn pool(&mut self, owner: &Owner) -> (&mut Usage, Usage) {
        match owner {
            Owner::User(_) => (&mut self.users, USERS_LIMIT),
            Owner::Anonymous(_) => (&mut self.anonymous, ANONYMOUS_LIMIT),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const NOW: Tick = Tick(0);

    fn id(number: usize) -> SubmissionId {
        (number as u128).to_be_bytes()
    }

    fn user(number: usize) -> Owner {
        Owner::User(number.to_string())
    }

    fn network(number: usize) -> Owner {
        Owner::Anonymous(Some(Ipv4Addr::from_bits(number as u32).into()))
    }

    /// Handles a new form, and returns whether its response is kept.
    fn submit(table: &mut ResponseTable, number: usize, owner: Owner, bytes: usize) -> bool {
        if matches!(table.admit(id(number), owner.clone(), NOW), Admission::Reserved) {
            let head = hyper::Response::new(()).into_parts().0;
            let response = KeptResponse { head, body: vec![0; bytes].into(), browser: [[0; 32]; 2], session: None };
            table.keep(id(number), owner, response, NOW);
        }
        table.kept.contains_key(&id(number))
    }

    #[test]
    fn visitors_who_fill_their_capacity_evict_nothing_and_leave_room_for_users() {
        let mut table = ResponseTable::default();
        assert!((0..OWNER_LIMIT.entries).all(|number| submit(&mut table, number, network(0), 1)));
        assert!(!submit(&mut table, 100_000, network(0), 1));

        let mut others = OWNER_LIMIT.entries..ANONYMOUS_LIMIT.entries;
        assert!(others.all(|number| submit(&mut table, number, network(number), 1)));
        assert!(matches!(table.admit(id(100_001), network(100_001), NOW), Admission::Full));
        assert!(submit(&mut table, 100_002, user(0), 1));
        assert_eq!(table.kept.len(), ANONYMOUS_LIMIT.entries + 1);
    }

    #[test]
    fn user_at_a_limit_replaces_only_their_own_oldest_response() {
        for (bytes, fitting) in
            [(1, OWNER_LIMIT.entries), (MAX_RESPONSE_BYTES, OWNER_LIMIT.bytes / MAX_RESPONSE_BYTES)]
        {
            let mut table = ResponseTable::default();
            assert!(submit(&mut table, 0, user(0), bytes));
            assert!((1..=fitting + 1).all(|number| submit(&mut table, number, user(1), bytes)));
            assert_eq!([0, 1, 2].map(|number| table.kept.contains_key(&id(number))), [true, false, true]);
        }
    }

    #[test]
    fn full_table_refuses_new_users_until_its_responses_expire() {
        for (bytes, fitting) in
            [(1, USERS_LIMIT.entries), (MAX_RESPONSE_BYTES, USERS_LIMIT.bytes / MAX_RESPONSE_BYTES)]
        {
            let mut table = ResponseTable::default();
            assert!((0..fitting).all(|number| submit(&mut table, number, user(number), bytes)));
            assert!(!submit(&mut table, fitting, user(fitting), bytes));

            assert!(table.continue_purging(Tick(NOW.after(RESPONSE_TTL).0 - 1)));
            assert!(!table.continue_purging(NOW.after(RESPONSE_TTL)));
            assert!(table.owners.is_empty() && table.users.entries == 0 && table.users.bytes == 0);
        }
    }

    #[test]
    fn only_the_latest_sign_ins_are_remembered() {
        let mut table = ResponseTable::default();
        (0..=MAX_SIGN_INS).for_each(|number| table.record_sign_in(id(number)));
        assert!(matches!(table.admit(id(0), network(0), NOW), Admission::Reserved));
        assert!(matches!(table.admit(id(1), network(0), NOW), Admission::SignedIn));
    }
}
