//! Nodes of two versions side by side: the older node stores and relays data that it does not understand, even across
//! its own edits and restarts.

use serde_json::json;
use symbolon_core::admin::{AddUser, EditClient, SetDisabled};
use symbolon_core::config::Without;
use symbolon_core::request::Change;
use symbolon_core::state::{
    COLLECTIONS, CellId, Client, ClientAuthMethod, CollectionValue, EntryKind, Profile, Value,
};

use crate::common::cluster::{Cluster, Write, shop_client};
use crate::common::requests::{login, plain};

/// An older build, which lacks everything that was added after clients and scopes.
fn older_build() -> Without {
    let collections =
        COLLECTIONS.iter().map(|kind| kind.collection.0).filter(|number| *number >= Profile::COLLECTION.0);
    Without { collections: collections.collect(), entries: [EntryKind::CUTOFF.0].into(), ..Without::default() }
}

/// Restarts a node as a different build.
fn restart_with_build(cluster: &mut Cluster, index: usize, without: Without) {
    cluster.restart_with_build(index, without);
    cluster.run_ms(5_000);
}

/// A chain of three nodes, of which the one in the middle is older.
fn mixed_version_chain() -> Cluster {
    let mut cluster = Cluster::with_nodes(3);
    cluster.set_partitioned(0, 2, true);
    restart_with_build(&mut cluster, 1, older_build());
    cluster
}

fn add_eva(cluster: &mut Cluster) {
    let password = plain("secret");
    let eva = AddUser { name: "eva".into(), profile: json!({ "name": "Eva" }), groups: Default::default(), password };
    cluster.ask(0, eva).expect("she is new");
    cluster.run_ms(5_000);
}

fn sign_in(cluster: &mut Cluster, index: usize) -> Option<String> {
    let question = login("eva", "secret");
    cluster.ask(index, question).ok()?.signed_in().map(|logged_in| logged_in.cookie.to_string())
}

#[test]
fn users_and_the_end_of_their_sessions_pass_through_a_node_that_knows_neither() {
    let mut cluster = mixed_version_chain();
    add_eva(&mut cluster);
    assert!(cluster.nodes[1].view.user("eva").is_none(), "it cannot read her");
    let cookie = sign_in(&mut cluster, 2).expect("she came through");
    assert!(cluster.is_session_valid(0, &cookie) && cluster.is_session_valid(2, &cookie));
    cluster.ask(0, SetDisabled { name: "eva".into(), disabled: true }).expect("she is there");
    cluster.run_ms(10_000);
    assert!(!cluster.is_session_valid(2, &cookie) && sign_in(&mut cluster, 2).is_none());
    let root = |index: usize| cluster.nodes[index].view.cells.root();
    assert!(root(0) == root(1) && root(1) == root(2), "all hold the same, known or not");
}

#[test]
fn a_disk_that_an_older_build_had_for_a_while_has_lost_nothing() {
    let mut cluster = Cluster::with_nodes(2);
    add_eva(&mut cluster);
    restart_with_build(&mut cluster, 0, older_build());
    assert!(cluster.nodes[0].view.user("eva").is_none());
    let id = cluster.create_client(0);
    restart_with_build(&mut cluster, 0, Without::default());
    assert_eq!(cluster.nodes[0].view.user("eva").expect("she is still there").profile.name.as_deref(), Some("Eva"));
    assert!(sign_in(&mut cluster, 0).is_some() && cluster.nodes[0].view.get::<Client>(&id).is_some());
    cluster.assert_converged();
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
