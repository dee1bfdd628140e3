//! A node stores and relays collections, entry kinds and fields that it does not know, even across its own edits and
//! restarts.

use symbolon_core::admin::EditClient;
use symbolon_core::request::Change;
use symbolon_core::state::{
    CellId, Client, ClientAuthMethod, Collection, CollectionInfo, CollectionValue, EntryId, EntryKind, EntryValue,
    Value, View,
};
use symbolon_core::time::Wall;

use crate::common::cluster::{Cluster, Write, shop_client};

const UNASSIGNED_COLLECTION: Collection = Collection(250);
const UNASSIGNED_KIND: EntryKind = EntryKind(60);
/// The CBOR text "new".
const CONTENT: &[u8] = b"\x63new";
const HOUR_MS: u64 = 3_600_000;

fn unknown_cell() -> CellId {
    CellId::new(UNASSIGNED_COLLECTION, "item")
}

fn unknown_entry() -> EntryId {
    EntryId::for_received(UNASSIGNED_KIND, [7; 16], &EntryValue::new(CONTENT), false)
}

/// Writes a cell and an entry at the first node, as a build that knows them would.
fn write_unknown_data(cluster: &mut Cluster) {
    assert!(CollectionInfo::lookup(UNASSIGNED_COLLECTION).is_none() && !EntryKind::ALL.contains(&UNASSIGNED_KIND));

    let expiry = Wall(cluster.now(0).wall.0 + HOUR_MS);
    let cell = Change::Put(unknown_cell(), Value::from_bytes(CONTENT));
    let entry = Change::InsertEntry { entry: unknown_entry(), value: EntryValue::new(CONTENT), expiry, owner: None };
    cluster.ask(0, Write(vec![cell, entry]));
    cluster.run_ms(30_000);
}

fn assert_has_unknown_data(view: &View) {
    assert_eq!(view.value(UNASSIGNED_COLLECTION, "item").map(Value::raw), Some(CONTENT));
    assert_eq!(view.entries.get(&unknown_entry()).map(EntryValue::bytes), Some(CONTENT));
}

#[test]
fn unknown_collection_passes_through_a_relaying_node() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.set_partitioned(0, 2, true);

    write_unknown_data(&mut cluster);

    assert_has_unknown_data(&cluster.nodes[1].view);
    assert_eq!(cluster.nodes[2].view.value(UNASSIGNED_COLLECTION, "item").map(Value::raw), Some(CONTENT));
}

#[test]
fn unknown_collection_and_entry_kind_survive_a_restart_and_own_writes() {
    let mut cluster = Cluster::with_nodes(2);
    write_unknown_data(&mut cluster);

    // The partition leaves the node's own disk as the only source.
    cluster.set_partitioned(0, 1, true);
    cluster.create_client(1);
    cluster.reboot(1);
    assert_has_unknown_data(&cluster.nodes[1].view);

    cluster.heal(0, 1, 60_000);
}

#[test]
fn an_edit_keeps_the_fields_that_it_does_not_know() {
    let mut cluster = Cluster::with_nodes(2);
    let client = Client { auth_method: ClientAuthMethod::None, grants: Default::default(), ..shop_client() };
    let mut bytes = Value::of(&client).expect("within its bounds").raw().to_vec();
    let unknown = [0x18, 99, 0x63, b'n', b'e', b'w']; // The field 99 with the text "new".
    bytes[0] += 1; // The map has one more field.
    bytes.extend(unknown);
    // A newer build might have written this client.
    cluster.ask(0, Write(vec![Change::Put(CellId::of::<Client>("newer"), Value::from_bytes(&bytes))]));
    cluster.run_ms(1_000);
    let profile = serde_json::json!({ "client_name": "renamed" });
    cluster.ask(1, EditClient { id: "newer".into(), profile }).expect("it can be read");
    cluster.run_ms(1_000);
    let view = &cluster.nodes[0].view;
    assert_eq!(view.get::<Client>("newer").expect("it is there").name, "renamed");
    let raw = view.value(Client::COLLECTION, "newer").expect("it is there").raw();
    assert!(raw.windows(unknown.len()).any(|part| part == unknown), "{raw:02x?}");
}
