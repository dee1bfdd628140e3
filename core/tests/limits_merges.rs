//! Any merge of valid values can be sent to a peer and stored, for every kind of entry and every collection.

use imbl::OrdMap;
use rand_chacha::ChaCha8Rng;
use rand_core::{Rng, SeedableRng};
use symbolon_core::config::{
    MAX_ADDRESS_BYTES, MAX_CELL_ID_BYTES, MAX_ID_BYTES, MAX_LOCAL_SECTIONS, MAX_SESSION_CLIENTS, MAX_VALUE_BYTES,
    MAX_WRAPPING_KEYS,
};
use symbolon_core::crdt::{Digest, DottedStore, Entry, Hlc, Incarnation, NodeId, ReplicaId, VersionVector};
use symbolon_core::crypto::{JwsAlgorithm, JwsPublicKey};
use symbolon_core::envelope::MAX_BODY_BYTES;
use symbolon_core::gossip::{IncomingMessage, LocalState, Peer};
use symbolon_core::keys::signing::max_keys;
use symbolon_core::state::*;
use symbolon_core::time::{Tick, Wall};
use symbolon_core::wire::mark::Mark;
use symbolon_core::wire::message::{self, Body, Message, WireEntry};
use symbolon_core::wire::{record, row};

use crate::common::cluster::Cluster;
use crate::common::sample::sample_or_full;

/// Generates values, half of which are at their limits.
struct Generator(ChaCha8Rng);

impl Generator {
    fn below(&mut self, bound: usize) -> usize {
        self.0.next_u32() as usize % bound
    }

    /// A number from 1 to `max`.
    fn size(&mut self, max: usize) -> usize {
        if self.below(2) == 0 { max } else { 1 + self.below(max) }
    }

    /// One of few IDs, so that values overlap.
    fn id(&mut self) -> [u8; 16] {
        [self.below(200) as u8; 16]
    }

    fn text(&mut self, max_bytes: usize) -> String {
        let mut text = format!("{:03}", self.below(200));
        text.push_str(&"x".repeat(self.size(max_bytes - text.len())));
        text
    }

    fn bytes(&mut self, max: usize) -> Vec<u8> {
        vec![self.below(3) as u8; self.size(max)]
    }

    fn session_clients(&mut self) -> EntryValue {
        let count = self.size(MAX_SESSION_CLIENTS);
        let apps = (0..count).map(|_| (self.text(MAX_ID_BYTES), self.below(2) == 0)).collect();
        let clients =
            SessionClients { user: self.text(MAX_ID_BYTES), sub: self.id(), known: self.text(12 << 10), apps };
        assert!(SessionClients::read(&clients.write()).is_some());
        clients.write()
    }

    fn app_sessions(&mut self) -> EntryValue {
        let sessions = Vec::from_iter((0..self.size(MAX_APP_SESSIONS)).map(|_| {
            (self.0.next_u64(), Sub(self.id()), self.below(2) == 0, Some(self.0.next_u64()), self.0.next_u32())
        }));
        let basis = minicbor::bytes::ByteVec::from(self.bytes(1024));
        let fields =
            (self.0.next_u64(), basis, self.text(MAX_ID_BYTES), Sub([1; 16]), self.text(MAX_ID_BYTES), sessions);
        let value = EntryValue::new(&minicbor::to_vec(fields).expect("it encodes"));
        assert!(AppSessions::read(&value).is_some());
        value
    }

    fn listed_session(&mut self) -> EntryValue {
        let (since, expires) = (Wall(1_000 * self.below(9) as u64), Wall(1_000 * self.below(900) as u64));
        let address = Some("2001:db8::1".parse().expect("an address"));
        match self.below(2) {
            0 => ListedSession { sid: self.id(), since, expires, browser: 1, address }
                .write(&RevocationStamp::default()),
            _ => AppListing {
                client: &self.text(9),
                sid: self.id(),
                is_device: true,
                stays_connected: false,
                token_expires: Some(Wall(1)),
            }
            .write(since, expires, &RevocationStamp::default()),
        }
    }

    /// A value that a node could write.
    fn entry(&mut self, kind: EntryKind) -> EntryValue {
        match kind {
            EntryKind::TOKEN
            | EntryKind::SESSION
            | EntryKind::PUSHED
            | EntryKind::USED_FACTOR
            | EntryKind::SUBMISSION
            | EntryKind::DELIVERED_LOGOUT => EntryValue::default(),
            EntryKind::REVOCATION_NOTICE => EntryValue::new(&[self.below(9) as u8; 40]),
            EntryKind::REDEMPTION => EntryValue::new(&[self.below(2) as u8; REDEMPTION_BYTES]),
            EntryKind::USER_CODE => {
                let (request, answer) = (vec![self.below(2) as u8; 2048], self.bytes(2046));
                let states = [DeviceRequest::Pending(&request), DeviceRequest::Allowed(&request, &answer)];
                states[self.below(2)].write().expect("it is within the limit")
            }
            EntryKind::ROTATION => {
                let (index, tag) = (self.below(3) as u32, [self.below(2) as u8; TAG_BYTES]);
                RefreshRotation { index, tag, when: Wall(self.0.next_u64()) }.write()
            }
            EntryKind::SESSION_CLIENTS => self.session_clients(),
            EntryKind::APP_SESSIONS => self.app_sessions(),
            EntryKind::LISTED => self.listed_session(),
            // Their joins select one of the two values, whatever it contains.
            EntryKind::STATEMENT | EntryKind::INVITATION | EntryKind::RETIRED_KEY => {
                EntryValue::new(&self.bytes(MAX_ENTRY_BYTES))
            }
            _ => panic!("add a generator for the largest values of {kind:?}"),
        }
    }
}

fn replica(number: usize) -> ReplicaId {
    ReplicaId { node: NodeId((1 + number as u128).to_be_bytes()), incarnation: Incarnation(u64::MAX) }
}

/// Returns the message as its receiver reads it.
#[track_caller]
fn transmit(message: &Message) -> Message {
    let body = message::encode_message(message);
    assert!(body.len() <= MAX_BODY_BYTES, "a message of {} bytes does not fit into a frame", body.len());
    let Ok(Body::Message(received)) = message::decode(&body) else { panic!("the receiver refuses the message") };
    *received
}

#[track_caller]
fn assert_entry_is_readable(id: EntryId, value: &EntryValue) {
    let entry = WireEntry { kind: id.kind, id: id.id, expiry: Wall(9), value: value.clone() };
    let message = Message { arrivals: vec![entry], ..Message::default() };
    assert!(transmit(&message) == message, "{id:?}");
    let stored = row::read_entry(&row::entry_key(id), &row::encode_entry(Wall(9), value));
    assert!(stored == Ok((id.kind, id.id, Wall(9), value.clone())), "{id:?}");
}

#[test]
fn every_named_kind_of_entry_is_listed() {
    for kind in (0..=u8::MAX).map(EntryKind) {
        let is_named = !format!("{:?}", EntryId::new(kind, [0; 16])).starts_with("kind ");
        assert_eq!(EntryKind::ALL.contains(&kind), is_named, "{kind:?}");
    }
}

#[test]
fn joins_of_every_kind_are_readable_and_independent_of_order() {
    for (kind, seed) in
        EntryKind::ALL.iter().flat_map(|kind| (0..sample_or_full(2, 50)).map(move |seed| (*kind, seed)))
    {
        let mut generator = Generator(ChaCha8Rng::seed_from_u64(seed));
        let id = EntryId::new(kind, [1; 16]);
        let rounds = if kind == EntryKind::LISTED { 100 } else { 8 };

        let mut joined = generator.entry(kind);
        for _ in 0..rounds {
            let (one, other) = (generator.entry(kind), generator.entry(kind));
            let pair = id.join(&one, &other);
            let next = id.join(&joined, &pair);
            assert!(pair == id.join(&other, &one), "{id:?} is not commutative with seed {seed}");
            assert!(next == id.join(&id.join(&joined, &one), &other), "{id:?} is not associative with seed {seed}");
            assert!(next == id.join(&next, &next) && next == id.join(&next, &one), "{id:?} with seed {seed}");
            assert_entry_is_readable(id, &pair);
            assert_entry_is_readable(id, &next);
            joined = next;
        }
    }
}

#[test]
fn joins_with_unusual_values_of_the_greatest_size_are_readable() {
    let mut generator = Generator(ChaCha8Rng::seed_from_u64(1));
    let long = "x".repeat(MAX_ENTRY_BYTES - 100);
    let unusual = [
        EntryValue::new(&[0xff; MAX_ENTRY_BYTES]),
        SessionClients { known: long.clone(), ..SessionClients::default() }.write(),
        SessionClients { apps: [(long.clone(), false)].into(), ..SessionClients::default() }.write(),
        EntryValue::new(
            &minicbor::to_vec((u64::MAX, Sub([1; 16]), long, Sub([1; 16]), "", [0; 0])).expect("it encodes"),
        ),
    ];
    for kind in EntryKind::ALL {
        let id = EntryId::new(*kind, [1; 16]);
        unusual.iter().for_each(|value| assert_entry_is_readable(id, &id.join(value, &generator.entry(*kind))));
    }
}

/// Sends all cells to a peer that has none, and returns the peer's store.
fn transfer(cells: DottedStore<CellId, Value>) -> DottedStore<CellId, Value> {
    let view = View { cells, ..View::clone(Cluster::unpinned(1).view(0)) };
    let mark = |(replica, seq)| (replica, Mark { replica, seq, signature: [1; 64] });
    let marks: OrdMap<ReplicaId, Mark> = view.cells.vector().iter().map(mark).collect();
    let local = LocalState {
        view: &view,
        number: 1,
        record_digest: Digest::default(),
        kinds: 0,
        expiring: Digest::default(),
        marks: &marks,
        alarmed: false,
        awaits_confirmation: false,
        now: Tick(0),
    };
    let incarnation = view.identity.incarnation;
    let incoming = |message| IncomingMessage { incarnation, own: incarnation, message, now: Tick(0) };
    let [mut sender, mut receiver] = [1, 2].map(|node| Peer::new(NodeId([node; 16]), "https://n".into(), Tick(0)));
    sender
        .receive(incoming(Message { number: 1, your_incarnation: incarnation, ..Message::default() }))
        .expect("valid");

    loop {
        let message = transmit(&sender.compose(&local).0);
        assert!(message.part.is_some(), "the sender has ended before its last part");
        if let Some(complete) = receiver.receive(incoming(message)).expect("an honest part").complete {
            assert!(complete.marks.iter().eq(marks.values()), "every vector entry has its mark");
            let mut store = DottedStore::new();
            store.merge(complete.delta).expect("an honest delta");
            return store;
        }
    }
}

/// Merges one write of each of the first replicas, none of which has seen another.
fn concurrent_writes(writes: impl Iterator<Item = (CellId, Value)>) -> DottedStore<CellId, Value> {
    let mut merged = DottedStore::new();
    for (number, (key, value)) in writes.enumerate() {
        let mut store = DottedStore::new();
        store.write(replica(number), key, value, Hlc(u64::MAX));
        merged.merge(store.cut_delta(&VersionVector::new()).delta()).expect("an honest delta");
    }
    merged
}

#[track_caller]
fn assert_cells_are_readable(store: DottedStore<CellId, Value>) {
    for (key, cell) in store.iter() {
        assert!(row::read_cell_key(&row::cell_key(key)).as_ref() == Ok(key));
        assert!(row::read_cell_row(&row::encode_cell(cell)).as_ref() == Ok(cell), "{key:?}");
    }
    assert!(transfer(store.clone()).iter().eq(store.iter()));
}

/// A merge never reads a cell's values, so any bytes stand for a valid value of any collection.
#[test]
fn concurrent_writes_to_every_collection_are_readable() {
    let mut generator = Generator(ChaCha8Rng::seed_from_u64(1));
    let mut writes = Vec::new();
    for info in COLLECTIONS {
        let key = CellId::new(info.collection, generator.text(MAX_CELL_ID_BYTES));
        let count = generator.size(sample_or_full(3, 20));
        writes.extend((0..count).map(|_| (key.clone(), Value::from_bytes(&generator.bytes(MAX_VALUE_BYTES)))));
    }
    assert_cells_are_readable(concurrent_writes(writes.into_iter()));
}

#[test]
fn cells_with_more_siblings_than_fit_into_a_frame_are_readable() {
    let sibling = |id: &str, bytes| (CellId::of::<Scope>(id), Value::from_bytes(&vec![1; bytes]));
    let large = std::iter::repeat_n(sibling("large", MAX_VALUE_BYTES), 20);
    let many = std::iter::repeat_n(sibling("many", 1), 1100);
    assert_cells_are_readable(concurrent_writes(large.chain(many).chain([sibling("other", 1)])));
}

#[test]
fn vector_with_more_marks_than_fit_into_a_frame_is_readable() {
    let mut store = DottedStore::new();
    (0..10_000).for_each(|number| store.close(replica(number)));
    assert_eq!(transfer(store.clone()).vector(), store.vector());
}

#[test]
fn record_with_every_field_at_its_limit_is_readable() {
    let cluster = Cluster::with_nodes(1);
    let own = &cluster.view(0).nodes[&cluster.nodes[0].keys.node()];
    let text = |bytes| "x".repeat(bytes);
    let keys = |algorithm| {
        // The sizes of a 4,096-bit modulus and of an ML-DSA-44 key are the greatest.
        let sizes = [1312, 512, 384, 256, 32].into_iter();
        let public = sizes.filter_map(|size| JwsPublicKey::from_bytes(algorithm, &vec![0xff; size])).next();
        let public =
            public.filter(|_| algorithm != JwsAlgorithm::Es256).unwrap_or(JwsPublicKey::Es256(own.gossip_key));
        assert_eq!(public.algorithm(), algorithm);
        let stage = KeyStage::Retiring(Wall(u64::MAX));
        vec![PublishedKey { kid: text(64).into(), public, published: Wall(u64::MAX), stage }; max_keys(algorithm)]
    };
    let groups = RoleGroups {
        admin_group: text(MAX_ID_BYTES),
        helper_group: text(MAX_ID_BYTES),
        revisions: None,
        is_helper_from_option: true,
    };
    let largest = NodeRecord {
        name: text(MAX_ID_BYTES).into(),
        address: text(MAX_ADDRESS_BYTES).into(),
        link: text(MAX_ADDRESS_BYTES).into(),
        ldap_url: text(MAX_ID_BYTES).into(),
        token_keys: JwsAlgorithm::ALL.into_iter().flat_map(keys).collect(),
        wrapping: vec![WrappingKeyId([1; 16]); MAX_WRAPPING_KEYS],
        local_sections: (0..MAX_LOCAL_SECTIONS)
            .map(|number| (format!("{number:0MAX_ID_BYTES$}"), u32::MAX))
            .collect(),
        role_groups: Some(groups),
        ..NodeRecord::clone(own)
    };

    let signed = record::sign(largest, cluster.nodes[0].keys.signer(), &[0; 16]);
    let read = row::read_record(&row::encode_record(&signed)).expect("it is within the limits");
    assert_eq!(read.token_keys, signed.token_keys);
}
