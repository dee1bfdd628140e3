//! Recovery: a lost or restored database and the users file never bring back what was revoked.

use symbolon_core::admin::{
    AcceptDatabase, DeleteUser, DuringBootstrap, EditUser, Password, RecoveryReview, SetDisabled, WithdrawSigningKey,
};
use symbolon_core::config::{Config, StaticUser};
use symbolon_core::delivery::CommitProgress;
use symbolon_core::login::{FirstFactorResult, LoginFault, OpenSession};
use symbolon_core::oauth::jwks_is_complete;
use symbolon_core::provisioning::{ApproveProvisioning, Comparison, Lane, Planner};
use symbolon_core::replica::{Row, Table};
use symbolon_core::request::{Actor, Unavailable};
use symbolon_core::state::{CollectionValue, Profile, RecoveryMark};
use symbolon_core::testkit::{self, ADMINS, PASSWORD, USER};
use symbolon_core::wire::imports::{self, ImportRecord};

use crate::common::cluster::{Cluster, Disk, config, scope};
use crate::common::requests::login;
use crate::members_common::World;
use crate::settings_general::{save_section, start};

/// Longer than a node waits for unreachable peers.
const PAST_PEER_TIMEOUT_MS: u64 = 40_000;

/// A configuration whose users file also contains the administrator `root`, who can be deleted.
fn config_with_root() -> Config {
    let groups = [ADMINS.to_owned()].into();
    let mut config = config("");
    config.users.push(StaticUser { name: "root".into(), password_hash: "first".into(), groups, protected: false });
    config
}

/// A cluster that has imported `root`, with a backup of each node from before `root` was deleted.
fn after_deleting_root(count: usize) -> (Cluster, Vec<Disk>) {
    let mut cluster = Cluster::with_nodes(count);
    (0..count).for_each(|index| cluster.reconfigure(index, config_with_root()));
    cluster.run_ms(3_000);
    let backups = cluster.nodes.iter().map(|node| node.disk.clone()).collect();
    cluster.ask(0, DeleteUser { name: "root".into() }).expect("root was imported");
    cluster.run_ms(3_000);
    (cluster, backups)
}

fn lose_database(cluster: &mut Cluster, index: usize) {
    cluster.lose_disk(index);
    cluster.reboot(index);
}

fn restore(cluster: &mut Cluster, index: usize, backup: &Disk) {
    let mut disk = backup.clone();
    disk.extend(testkit::disk_after_loss(&cluster.nodes[index].disk));
    let meta: Row = testkit::disk_rows(&disk).find(|row| row.table == Table::Meta).expect("the node has booted");
    testkit::write(&mut disk, vec![meta.mark_restored(cluster.now(index).wall).expect("a meta row")]);
    cluster.nodes[index].disk = disk;
    cluster.reboot(index);
}

#[track_caller]
fn assert_unconfirmed(cluster: &Cluster, index: usize, cause: RecoveryMark) {
    let view = &cluster.nodes[index].view;
    assert_eq!(view.own_recovery_mark(), Some(cause));
    for list in [&view.readiness.reasons, &view.readiness.alarms] {
        assert!(list.iter().any(|(name, _)| *name == "unconfirmed"), "{list:?}");
    }
    assert!(!view.is_caught_up && !jwks_is_complete(view));
}

#[track_caller]
fn assert_all_serve(cluster: &Cluster) {
    for node in &cluster.nodes {
        assert!(node.view.readiness.is_ready() && node.view.readiness.alarms.is_empty(), "{:?}", node.view.readiness);
        assert_eq!(node.view.own_recovery_mark(), None);
    }
    cluster.assert_converged();
}

fn has_root(cluster: &Cluster) -> bool {
    cluster.nodes.iter().any(|node| node.view.user("root").is_some())
}

fn session(passed: Result<FirstFactorResult, LoginFault>) -> impl Fn() -> OpenSession {
    let Ok(FirstFactorResult::In(logged_in)) = passed else { panic!("the login failed") };
    move || OpenSession { cookie: logged_in.cookie.clone() }
}

/// Adds a node as `init --like` does.
fn add_joining(cluster: &mut Cluster, name: &str) -> usize {
    let index = cluster.add(name);
    cluster.reconfigure(index, config_with_root());
    let record = ImportRecord { node: cluster.nodes[index].keys.node(), is_joining: true, users: [].into() };
    cluster.nodes[index].disk = [((Table::Imports, imports::KEY.to_vec()), record.to_bytes())].into();
    cluster.reboot(index);
    cluster.run_ms(100);
    index
}

#[test]
fn member_with_lost_database_waits_for_its_peer_and_does_not_reimport() {
    let (mut cluster, _) = after_deleting_root(2);
    cluster.kill(1);
    lose_database(&mut cluster, 0);
    cluster.run_ms(PAST_PEER_TIMEOUT_MS);
    assert_unconfirmed(&cluster, 0, RecoveryMark::Lost);
    cluster.reboot(0);
    cluster.run_ms(PAST_PEER_TIMEOUT_MS);
    assert_unconfirmed(&cluster, 0, RecoveryMark::Lost);
    cluster.reboot(1);
    cluster.run_ms(5_000);
    assert_all_serve(&cluster);
    assert!(!has_root(&cluster));
}

#[test]
fn intact_member_serves_without_peers_but_defers_new_imports() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.set_partitioned(0, 1, true);
    cluster.reconfigure(0, config_with_root());
    cluster.reboot(0);
    // A node that restarts without peers signs nothing for two heartbeats.
    cluster.run_ms(2 * PAST_PEER_TIMEOUT_MS);
    assert!(cluster.nodes[0].view.readiness.is_ready(), "{:?}", cluster.nodes[0].view.readiness);
    assert!(!has_root(&cluster));
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(PAST_PEER_TIMEOUT_MS);
    assert!(cluster.nodes[1].view.is_admin("root"));
}

#[test]
fn lone_node_with_lost_database_serves_only_after_acceptance_and_without_the_users_file() {
    let (mut cluster, _) = after_deleting_root(1);
    assert!(cluster.ask(0, AcceptDatabase).is_err(), "a confirmed database cannot be accepted");
    lose_database(&mut cluster, 0);
    cluster.run_ms(PAST_PEER_TIMEOUT_MS);
    assert_unconfirmed(&cluster, 0, RecoveryMark::Lost);
    let call = cluster.begin_as(0, Actor::Anonymous("192.0.2.1".into()), scope("read"), None);
    assert!(matches!(cluster.answers.remove(&call), Some((Err(Unavailable::Down(_)), _))));
    assert_eq!(cluster.ask(0, AcceptDatabase), Ok(RecoveryReview { administrators: vec![], providers: vec![] }));
    cluster.reboot(0);
    cluster.run_ms(3_000);
    assert_all_serve(&cluster);
    assert!(!has_root(&cluster) && cluster.nodes[0].view.user(USER).is_none());
}

#[test]
fn upgraded_node_writes_the_import_record_at_its_first_start() {
    let (mut cluster, _) = after_deleting_root(1);
    let key = (Table::Imports, imports::KEY.to_vec());
    let record = cluster.nodes[0].disk.remove(&key).expect("the record was written");
    cluster.reboot(0);
    cluster.run_ms(100);
    assert_all_serve(&cluster);
    assert_eq!(cluster.nodes[0].disk[&key], record);
    assert_eq!(ImportRecord::from_bytes(&record).expect("a record").users, [USER.into(), "root".into()].into());
    for length in [0, 10, record.len() - 1] {
        assert!(ImportRecord::from_bytes(&record[..length]).is_err(), "truncated to {length} bytes");
    }
}

#[test]
fn restored_member_is_confirmed_by_an_intact_peer_without_ending_sessions() {
    let (mut cluster, backups) = after_deleting_root(2);
    let alice = session(cluster.ask(0, login(USER, PASSWORD)));
    cluster.kill(1);
    restore(&mut cluster, 0, &backups[0]);
    cluster.run_ms(PAST_PEER_TIMEOUT_MS);
    assert_unconfirmed(&cluster, 0, RecoveryMark::Restored);
    assert!(cluster.ask(0, login("root", "first")).is_err() && cluster.ask(0, alice()).is_err());
    cluster.reboot(1);
    // The peer rejects a request from the millisecond of its start as stale, so the confirmation requires a retry.
    cluster.run_ms(5_000);
    assert_all_serve(&cluster);
    assert!(!has_root(&cluster) && cluster.ask(0, alice()).is_ok());
}

#[test]
fn restored_members_do_not_confirm_each_other_and_acceptance_revokes_sessions_and_keys() {
    let (mut cluster, backups) = after_deleting_root(2);
    let (alice, keys) = (session(cluster.ask(0, login(USER, PASSWORD))), [0, 1].map(|at| cluster.signing_kid(at)));
    (0..2).for_each(|index| cluster.kill(index));
    (0..2).for_each(|index| restore(&mut cluster, index, &backups[index]));
    cluster.run_ms(PAST_PEER_TIMEOUT_MS);
    (0..2).for_each(|index| assert_unconfirmed(&cluster, index, RecoveryMark::Restored));
    assert_eq!(cluster.nodes[0].view.recovery_mark_of(cluster.nodes[1].keys.node()), Some(RecoveryMark::Restored));
    assert_eq!(cluster.ask(0, AcceptDatabase).expect("it is unconfirmed").administrators, [USER, "root"]);
    cluster.run_ms(10_000);
    assert_all_serve(&cluster);
    for index in 0..2 {
        assert!(keys.iter().all(|kid| !cluster.nodes[index].view.token_keys.contains_key(kid)));
        assert!(cluster.ask(index, alice()).is_err() && cluster.ask(index, login(USER, PASSWORD)).is_ok());
    }
}

#[test]
fn accepted_database_holds_activations_until_an_approval_follows_the_comparison() {
    let cluster = &mut start();
    let app = cluster.create_client(0);
    save_section(cluster, 0, &format!("provisioning.{app}"), serde_json::json!({ "url": "https://a.example" }));
    let approve = |cluster: &mut Cluster| {
        cluster
            .ask(0, ApproveProvisioning { app: app.clone(), removals: 0, adoptions: Vec::new() })
            .expect("it is provisioned");
        let view = &cluster.nodes[0].view;
        let mut planner = Planner::new(view, view.provisioning_target(&app).expect("a target"));
        while planner.advance(view, cluster.now(0).tick) {}
        (planner.held_lanes(view), planner)
    };
    assert!(approve(cluster).0.is_empty());
    let backup = cluster.nodes[0].disk.clone();
    (0..cluster.nodes.len()).for_each(|index| cluster.kill(index));
    restore(cluster, 0, &backup);
    cluster.run_ms(PAST_PEER_TIMEOUT_MS);
    cluster.ask(0, AcceptDatabase).expect("it is unconfirmed");
    cluster.run_ms(PAST_PEER_TIMEOUT_MS);
    let (held, planner) = approve(cluster);
    assert_eq!(held, [Lane::Add]);

    let view = &cluster.nodes[0].view;
    let completion = Comparison::new(view, planner.target(), cluster.now(0).wall).completion(&planner, view);
    assert!(cluster.ask(0, CommitProgress(Box::new(move |_| completion.clone()))));
    assert!(approve(cluster).0.is_empty());
}

#[test]
fn restored_member_revokes_keys_that_the_accepting_node_never_saw() {
    let (mut cluster, backups) = after_deleting_root(2);
    let (kid, wrapping) = (cluster.signing_kid(1), cluster.nodes[1].view.wrapping.keys[0].id);
    cluster.kill(1);
    lose_database(&mut cluster, 0);
    cluster.run_ms(PAST_PEER_TIMEOUT_MS);
    cluster.ask(0, AcceptDatabase).expect("it is unconfirmed");
    restore(&mut cluster, 1, &backups[1]);
    cluster.run_ms(10_000);
    assert_all_serve(&cluster);
    let is_revoked = |node: &crate::common::cluster::Node| {
        !node.view.token_keys.contains_key(&kid) && node.view.wrapping.get(wrapping).is_none()
    };
    assert!(cluster.nodes.iter().all(is_revoked));
}

#[test]
fn restoring_a_lone_node_does_not_revive_a_withdrawn_key() {
    let mut cluster = Cluster::with_nodes(1);
    let (backup, kid) = (cluster.nodes[0].disk.clone(), cluster.signing_kid(0));
    let wrapping = cluster.nodes[0].view.wrapping.keys[0].id;
    cluster.ask(0, WithdrawSigningKey { kid: kid.to_string() }).expect("the key exists");
    restore(&mut cluster, 0, &backup);
    cluster.run_ms(100);
    assert_all_serve(&cluster);
    let view = &cluster.nodes[0].view;
    assert!(!view.token_keys.contains_key(&kid) && view.wrapping.get(wrapping).is_none());
}

#[test]
fn acceptance_ends_open_node_invitations_but_not_later_ones() {
    let mut world = World::of(1);
    let invitation = world.invite(0).expect("it is a member");
    let backup = world.cluster.nodes[0].disk.clone();
    restore(&mut world.cluster, 0, &backup);
    world.cluster.run_ms(100);
    let newcomer = world.add_unjoined();
    assert!(world.request_join(0, newcomer, &invitation).is_err());
    let later = world.invite(0).expect("it is a member");
    assert_eq!(world.request_join(0, newcomer, &later), Ok(()));
}

#[test]
fn joining_node_uses_its_users_file_only_for_bootstrap() {
    let (mut cluster, _) = after_deleting_root(1);
    let [one, two] = ["n2", "n3"].map(|name| add_joining(&mut cluster, name));
    assert!(cluster.ask(one, login("root", "first")).is_err());
    assert!(cluster.ask(one, DuringBootstrap(login("root", "wrong"))).is_err());
    let root = session(cluster.ask(one, DuringBootstrap(login("root", "first"))));
    assert!(cluster.ask(one, DuringBootstrap(root())).is_ok() && cluster.ask(one, root()).is_err());

    [one, two].into_iter().for_each(|index| cluster.set_partitioned(0, index, true));
    cluster.pin_all();
    cluster.run_ms(PAST_PEER_TIMEOUT_MS);
    assert_eq!(cluster.nodes[one].view.own_recovery_mark(), Some(RecoveryMark::Joining), "n3 cannot confirm n2");
    [one, two].into_iter().for_each(|index| cluster.set_partitioned(0, index, false));
    cluster.run_ms(PAST_PEER_TIMEOUT_MS);
    assert_all_serve(&cluster);
    assert!(!has_root(&cluster) && cluster.ask(one, DuringBootstrap(root())).is_err());
}

#[test]
fn later_import_loses_against_an_earlier_change() {
    let mut cluster = Cluster::with_nodes(1);
    let password = Some(Password::Hash("changed".into()));
    let edit = EditUser { name: USER.into(), profile: serde_json::json!({ "name": "Alice" }), password };
    cluster.ask(0, edit).expect("she was imported");
    cluster.run_ms(1_000);
    let late = cluster.add("n2");
    let imported = cluster.nodes[late].view.written(Profile::COLLECTION, USER);
    assert_eq!(imported, Some(cluster.now(late).wall), "an import is dated all the same");
    cluster.pin_all();
    cluster.run_ms(5_000);
    assert!(cluster.ask(late, login(USER, PASSWORD)).is_err() && cluster.ask(late, login(USER, "changed")).is_ok());
    assert_eq!(cluster.nodes[late].view.user(USER).expect("she exists").profile.name.as_deref(), Some("Alice"));
}

#[test]
fn review_omits_disabled_administrators() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.reconfigure(0, config_with_root());
    cluster.ask(0, SetDisabled { name: "root".into(), disabled: true }).expect("root was imported");
    assert_eq!(RecoveryReview::from_view(&cluster.nodes[0].view).administrators, [USER]);
}
