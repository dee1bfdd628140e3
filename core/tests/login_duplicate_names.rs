//! Tests two users created with the same login name during a partition: one keeps the name and inherits nothing from
//! the other.

use serde_json::json;
use symbolon_core::admin::{AddUser, EditUser, Password, SetMembership};
use symbolon_core::login::LogIn;
use symbolon_core::state::{Profile, Sub};

use crate::common::cluster::*;

fn add_user(cluster: &mut Cluster, index: usize, typed: &str, surname: &str, groups: &[&str]) -> Sub {
    let profile = json!({ "name": surname, "email": format!("{surname}@example.org"), "email_verified": true });
    let groups = groups.iter().map(|&group| group.to_owned()).collect();
    let password = Some(Password::Plain(format!("quiet maple harbor of {surname}").into()));
    cluster.ask(index, AddUser { name: typed.into(), profile, groups, password }).expect("nobody has the name here")
}

fn signs_in(cluster: &mut Cluster, index: usize, typed: &str, surname: &str) -> Option<String> {
    let question = LogIn { username: typed.into(), password: format!("quiet maple harbor of {surname}").into() };
    cluster.ask(index, question).ok()?.signed_in().map(|logged_in| logged_in.session.user)
}

#[test]
fn concurrent_users_with_one_name_share_no_data() {
    let mut cluster = Cluster::with_nodes(2);
    for group in ["berlin", "vienna"] {
        cluster.add_group(0, group);
    }
    cluster.run_ms(5_000);
    cluster.set_partitioned(0, 1, true);
    let schmidt = add_user(&mut cluster, 0, "eva", "schmidt", &["berlin"]);
    cluster.run_ms(1_000);
    add_user(&mut cluster, 1, "Eva", "müller", &["vienna"]);
    let joins = SetMembership { user: "eva".into(), group: "berlin".into(), belongs: true };
    cluster.ask(1, joins).expect("she and the group are there");
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(10_000);
    for index in [0, 1] {
        let view = cluster.nodes[index].view.clone();
        let eva = view.user("eva").expect("she is there");
        assert_eq!((eva.sub, eva.profile.name.as_deref()), (schmidt, Some("schmidt")));
        assert_eq!(view.find_user("müller@example.org"), None, "that address is nobody's now");
        assert_eq!(view.find_user("schmidt@example.org").as_deref(), Some("eva"));
        assert_eq!(signs_in(&mut cluster, index, "eva", "schmidt").as_deref(), Some("eva"));
        assert_eq!(signs_in(&mut cluster, index, "eva", "müller"), None);
    }
    let groups = |cluster: &Cluster| cluster.nodes[0].view.groups_of("eva").collect::<Vec<_>>().join(" ");
    assert!(!groups(&cluster).contains("vienna"), "that was meant for the other one");
    let edit = EditUser { name: "eva".into(), profile: json!({ "nickname": "Evi" }), password: None };
    cluster.ask(1, edit).expect("she is there");
    cluster.run_ms(5_000);
    let view = cluster.nodes[0].view.clone();
    let profile = view.user("eva").expect("she is there").profile;
    assert_eq!((profile.name.as_deref(), profile.nickname.as_deref()), (Some("schmidt"), Some("Evi")));
    cluster.assert_converged();
}

#[test]
fn user_without_a_surviving_profile_still_exists() {
    let mut cluster = Cluster::with_nodes(1);
    add_user(&mut cluster, 0, "eva", "schmidt", &[]);
    let mut view = (*cluster.nodes[0].view).clone();
    let theirs = Profile { sub: Some(Sub([9; 16])), ..view.user("eva").expect("she is there").profile.clone() };
    let writer = cluster.replica_id(0);
    let cell = symbolon_core::state::CellId::of::<Profile>("eva");
    let value = symbolon_core::state::Value::of(&theirs).expect("within its bounds");
    let stamp = symbolon_core::crdt::Hlc::at(cluster.now(0).wall);
    view.cells.write(writer, cell, value, stamp);
    assert_eq!(view.user("eva").expect("she is there").profile, &Profile::default());
}

#[test]
fn user_just_added_on_a_peer_signs_in_with_unnormalized_name() {
    let mut cluster = Cluster::with_nodes(2);
    add_user(&mut cluster, 0, "Eva ", "schmidt", &[]);
    assert!(cluster.nodes[1].view.user("eva").is_none(), "nobody told the other node yet");
    assert_eq!(signs_in(&mut cluster, 1, "EVA", "schmidt").as_deref(), Some("eva"));
}
