//! Tests that admin requests are idempotent: a repeat writes nothing, unless a write is needed to override another
//! node's concurrent change.

use serde_json::json;
use symbolon_core::admin::{EditUser, Password, SetDisabled};

use crate::common::cluster::Cluster;
use crate::common::requests::{login, new_user};

/// The test kit uses a password as its own hash.
const PASSWORD_FORMS: [fn(&str) -> Password; 2] =
    [|password| Password::Plain(password.to_owned().into()), |hash| Password::Hash(hash.to_owned())];

fn cluster(nodes: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    let password = Some(Password::Hash("first quiet maple harbor".into()));
    cluster.ask(0, new_user("eva", &[], password)).expect("she is new");
    cluster.run_ms(2_000);
    cluster
}

/// Sets the password on a node, and returns whether that wrote a value.
fn set_password(cluster: &mut Cluster, index: usize, password: Password) -> bool {
    let before = cluster.nodes[index].view.cells.root();
    let edit = EditUser { name: "eva".into(), profile: json!({}), password: Some(password) };
    cluster.ask(index, edit).expect("she exists");
    cluster.nodes[index].view.cells.root() != before
}

fn signs_in(cluster: &mut Cluster, password: &str) -> bool {
    cluster.ask(0, login("eva", password)).is_ok()
}

#[test]
fn current_password_is_written_only_to_resolve_a_conflict() {
    for (form, chosen) in PASSWORD_FORMS
        .into_iter()
        .flat_map(|form| [(form, "second quiet maple harbor"), (form, "third quiet maple harbor")])
    {
        let mut cluster = cluster(2);
        assert!(!set_password(&mut cluster, 0, form("first quiet maple harbor")));
        cluster.set_partitioned(0, 1, true);
        assert!(
            set_password(&mut cluster, 0, form("second quiet maple harbor"))
                && set_password(&mut cluster, 1, form("third quiet maple harbor"))
        );
        cluster.set_partitioned(0, 1, false);
        cluster.run_ms(20_000);
        assert!(!signs_in(&mut cluster, chosen));
        assert!(set_password(&mut cluster, 0, form(chosen)) && signs_in(&mut cluster, chosen), "{chosen}");
        assert!(!set_password(&mut cluster, 0, form(chosen)));
    }
}

#[test]
fn disabling_again_is_written_only_if_a_peer_could_have_enabled_the_user() {
    let set = |disabled| SetDisabled { name: "eva".into(), disabled };
    for nodes in [1, 2] {
        let mut cluster = cluster(nodes);
        cluster.ask(0, set(true)).expect("she exists");
        cluster.run_ms(2_000);
        let before = cluster.nodes[0].view.cells.root();
        cluster.ask(0, set(true)).expect("she exists");
        assert_eq!(cluster.nodes[0].view.cells.root() != before, nodes > 1);
    }
}
