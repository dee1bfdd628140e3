//! Tests that all nodes agree on the administrator and help desk groups, including after a node joins and after
//! concurrent changes.

use std::sync::Arc;

use serde_json::json;
use symbolon_core::admin::{AddUser, DeleteGroup, SetMembership, SetRoleGroups};
use symbolon_core::config::Config;
use symbolon_core::state::{NodeRecord, RoleGroups, View};
use symbolon_core::testkit::USER;

use crate::common::cluster::Cluster;

fn configure(cluster: &mut Cluster, index: usize, edit: impl FnOnce(&mut Config)) {
    cluster.restart_with(index, edit);
    cluster.run_ms(20_000);
}

fn help_desk_groups(cluster: &Cluster) -> Vec<&str> {
    cluster.nodes.iter().map(|node| node.view.helper_group()).collect()
}

fn set_help_desk_group(cluster: &mut Cluster, index: usize, group: &str) -> bool {
    cluster.add_group(index, group);
    let answer = cluster.ask(index, SetRoleGroups { admin_group: None, helper_group: Some(group.into()) });
    cluster.run_ms(20_000);
    answer.is_ok()
}

fn two_node_cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    cluster.run_ms(20_000);
    cluster
}

#[test]
fn option_that_differs_from_the_agreed_groups_is_ignored_with_an_alarm() {
    let mut cluster = two_node_cluster();
    assert!(cluster.nodes[0].view.get::<RoleGroups>(RoleGroups::ID).is_none());
    configure(&mut cluster, 1, |config| config.helper_group = "staff".into());
    assert_eq!(help_desk_groups(&cluster), ["helpdesk"; 2]);
    assert_eq!((cluster.alarms(0), cluster.alarms(1)), (vec![], vec!["role_groups"]));
    assert!(cluster.nodes[0].view.get::<RoleGroups>(RoleGroups::ID).is_some());
}

#[test]
fn members_that_never_agreed_keep_their_own_groups_until_options_or_a_command_align_them() {
    for by_command in [false, true] {
        let mut cluster = Cluster::unpinned(2);
        configure(&mut cluster, 1, |config| config.helper_group.clear());
        cluster.pin_all();
        cluster.run_ms(20_000);
        assert_eq!((help_desk_groups(&cluster), cluster.alarms(0)), (vec!["helpdesk", ""], vec!["role_groups"]));
        match by_command {
            true => assert!(set_help_desk_group(&mut cluster, 0, "helpdesk")),
            false => configure(&mut cluster, 1, |config| config.helper_group = "helpdesk".into()),
        }
        assert_eq!(
            (help_desk_groups(&cluster), cluster.alarms(0), cluster.alarms(1)),
            (vec!["helpdesk"; 2], vec![], vec![])
        );
    }
}

#[test]
fn concurrent_changes_disable_the_help_desk_until_the_next_change() {
    let mut cluster = two_node_cluster();
    cluster.set_partitioned(0, 1, true);
    assert!(set_help_desk_group(&mut cluster, 0, "one") && set_help_desk_group(&mut cluster, 1, "two"));
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    assert_eq!((help_desk_groups(&cluster), cluster.alarms(0)), (vec![""; 2], vec!["role_groups"]));
    assert!(set_help_desk_group(&mut cluster, 0, "helpdesk"));
    assert_eq!((help_desk_groups(&cluster), cluster.alarms(1)), (vec!["helpdesk"; 2], vec![]));
}

#[test]
fn change_requires_an_administrator() {
    let mut cluster = two_node_cluster();
    let change = || SetRoleGroups { admin_group: Some("owners".into()), helper_group: None };
    cluster.add_group(0, "owners");
    assert!(cluster.ask(0, change()).is_err() && !set_help_desk_group(&mut cluster, 0, "admins"));
    cluster.ask(0, SetMembership { user: USER.into(), group: "owners".into(), belongs: true }).expect("a user");
    cluster.ask(0, change()).expect("the group has a member");
    cluster.run_ms(2_000);
    assert_eq!(cluster.nodes[1].view.admin_group(), "owners");
    assert!(cluster.ask(1, DeleteGroup { name: "owners".into() }).is_err());
}

#[test]
fn new_node_copies_the_groups_and_keeps_them_without_its_peer() {
    let mut cluster = Cluster::unpinned(2);
    cluster.kill(1);
    cluster.lose_disk(1);
    configure(&mut cluster, 1, |config| (config.users, config.helper_group) = Default::default());
    cluster.pin_all();
    cluster.run_ms(20_000);
    assert_eq!(
        (help_desk_groups(&cluster), cluster.alarms(0), cluster.alarms(1)),
        (vec!["helpdesk"; 2], vec![], vec![])
    );
    cluster.kill(0);
    configure(&mut cluster, 1, |_| {});
    assert_eq!(cluster.nodes[1].view.helper_group(), "helpdesk");
}

#[test]
fn change_of_the_administrator_group_survives_concurrent_changes_of_the_help_desk_group() {
    let mut cluster = two_node_cluster();
    cluster.set_partitioned(0, 1, true);
    cluster.add_group(0, "owners");
    cluster.ask(0, SetMembership { user: USER.into(), group: "owners".into(), belongs: true }).expect("a user");
    cluster
        .ask(0, SetRoleGroups { admin_group: Some("owners".into()), helper_group: None })
        .expect("it has a member");
    assert!(set_help_desk_group(&mut cluster, 1, "one") && set_help_desk_group(&mut cluster, 1, "two"));
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    assert!(cluster.nodes.iter().all(|node| node.view.admin_group() == "owners"));
    assert_eq!((help_desk_groups(&cluster), cluster.alarms(0)), (vec!["two"; 2], vec!["role_groups"]));
}

#[test]
fn emptied_option_raises_an_alarm_until_the_help_desk_is_disabled_or_confirmed() {
    for group in ["", "helpdesk"] {
        let mut cluster = two_node_cluster();
        for _restart in 0..2 {
            configure(&mut cluster, 1, |config| config.helper_group.clear());
            assert_eq!((help_desk_groups(&cluster), cluster.alarms(1)), (vec!["helpdesk"; 2], vec!["role_groups"]));
        }
        cluster.ask(0, SetRoleGroups { admin_group: None, helper_group: Some(group.into()) }).expect("it is valid");
        cluster.run_ms(20_000);
        assert_eq!((help_desk_groups(&cluster), cluster.alarms(1)), (vec![group; 2], vec![]));
    }
}

#[test]
fn administrator_group_that_is_deleted_or_emptied_concurrently_is_reported() {
    for is_deleted in [false, true] {
        let mut cluster = two_node_cluster();
        let choose = |group: &str| SetRoleGroups { admin_group: Some(group.into()), helper_group: None };
        let membership = |belongs| SetMembership { user: USER.into(), group: "owners".into(), belongs };
        let reports = |cluster: &Cluster| {
            (cluster.alarms(0).contains(&"role_groups"), cluster.nodes[0].view.is_chosen_admin_group_vacant())
        };
        cluster.add_group(0, "owners");
        cluster.ask(0, membership(true)).expect("a user");
        cluster.run_ms(2_000);
        cluster.set_partitioned(0, 1, true);
        cluster.ask(0, choose("owners")).expect("it has a member");
        match is_deleted {
            true => cluster.ask(1, DeleteGroup { name: "owners".into() }).expect("an ordinary group"),
            false => cluster.ask(1, membership(false)).expect("a user"),
        }
        cluster.set_partitioned(0, 1, false);
        cluster.run_ms(60_000);
        assert_eq!(reports(&cluster), (is_deleted, !is_deleted));
        assert!(cluster.alarms(0).contains(&"no_administrator"));
        cluster.ask(0, choose("admins")).expect("it has a member");
        cluster.run_ms(2_000);
        assert_eq!(reports(&cluster), (false, false));
    }
}

#[test]
fn missing_administrator_is_reported_only_after_the_group_has_existed() {
    let mut cluster = Cluster::with_nodes(1);
    let add = |name: &str, groups: &[&str]| {
        let groups = groups.iter().map(|group| (*group).to_owned()).collect();
        AddUser { name: name.into(), profile: json!({}), groups, password: None }
    };
    let is_raised = |cluster: &Cluster| cluster.alarms(0).contains(&"no_administrator");
    configure(&mut cluster, 0, |config| config.admin_group = "owners".into());
    assert!(is_raised(&cluster), "the option names another group than that of the users file");

    cluster.kill(0);
    cluster.nodes[0].disk.clear();
    cluster.nodes[0].config = Config { users: Vec::new(), ..Config::clone(&cluster.nodes[0].config) }.into();
    cluster.boot(0).expect("an empty disk");
    cluster.run_ms(20_000);
    cluster.ask(0, add("eva", &[])).expect("a new user");
    assert!(!is_raised(&cluster));
    for name in ["ada", "ben"] {
        cluster.add_group(0, "owners");
        cluster.ask(0, add(name, &["owners"])).expect("a new user");
        assert!(!is_raised(&cluster));
        cluster.ask(0, DeleteGroup { name: "owners".into() }).expect("an unprotected group");
        assert!(is_raised(&cluster));
    }
}

#[test]
fn node_whose_stored_record_announces_no_groups_keeps_its_own_options() {
    let cluster = two_node_cluster();
    let mut view = View::clone(&cluster.nodes[0].view);
    Arc::make_mut(&mut view.config).helper_group = "staff".into();
    let own = NodeRecord { role_groups: None, ..NodeRecord::clone(&view.nodes[&view.identity.node]) };

    // Only the records of earlier releases lack the issuer. A new node copies the groups of its peers.
    for (issuer_fingerprint, expected) in [(None, "staff"), (own.issuer_fingerprint, "helpdesk")] {
        view.nodes.insert(own.node, Arc::new(NodeRecord { issuer_fingerprint, ..own.clone() }));
        assert_eq!(view.helper_group(), expected);
    }
}
