//! The availability guarantee: a node that knows that it is missing changes validates nothing, and every other node
//! serves.

use symbolon_core::admin::{
    AcceptDatabase, Leave, LeaveOutcome, OnBehalfOf, PutItem, ResumeWithoutPeers, SetDisabled, SetMembership,
};
use symbolon_core::config::{Config, MAX_SHORT_STOP};
use symbolon_core::fault::Reject;
use symbolon_core::login::{FirstFactorResult, LoginFault, OpenSession, SessionFault};
use symbolon_core::replica::{Event, Row, Table};
use symbolon_core::request::{Actor, Unavailable};
use symbolon_core::state::{Activity, DataKey, EntryId, EntryValue, Scope, StatementKind};
use symbolon_core::testkit::{self, PASSWORD, USER};
use symbolon_core::wire::message::WireEntry;
use symbolon_core::wire::row::{self, MetaRow};

use crate::common::cluster::{Cluster, Disk, FaultProfile, ForceLookup, RevokeAll, config, scope};
use crate::common::requests::login;
use crate::members_common::{PublishStatements, World};

const DAY_MS: u64 = 86_400_000;

#[track_caller]
fn assert_serves(cluster: &mut Cluster, index: usize) {
    assert_eq!(cluster.unready_reasons(index), [""; 0]);
    assert!(cluster.ask(index, login(USER, PASSWORD)).is_ok());
}

/// No password is checked, so none counts as a wrong guess.
#[track_caller]
fn assert_not_ready(cluster: &mut Cluster, index: usize, reason: &str) {
    assert!(cluster.unready_reasons(index).contains(&reason), "{:?}", cluster.unready_reasons(index));
    for password in [PASSWORD, "wrong"] {
        assert_eq!(cluster.ask(index, login(USER, password)).err(), Some(LoginFault::NotReady));
    }
}

fn three_members() -> World {
    let mut world = World::of(3);
    world.cluster.run_ms(10_000);
    world
}

fn switch_all_off(cluster: &mut Cluster, duration_ms: u64) {
    (0..cluster.nodes.len()).for_each(|index| cluster.kill(index));
    cluster.elapsed_ms += duration_ms;
}

fn start_node(cluster: &mut Cluster, index: usize) {
    cluster.reboot(index);
    cluster.run_ms(70_000);
}

fn expel(world: &mut World, index: usize) {
    let statement = world.key_statement(StatementKind::Remove, world.id(index));
    world.cluster.ask(0, PublishStatements(vec![statement]));
    world.settle();
}

fn edit_meta(disk: &mut Disk, edit: impl FnOnce(MetaRow) -> MetaRow) {
    let value = disk.get_mut(&(Table::Meta, row::META_KEY.to_vec())).expect("the node has booted");
    *value = row::encode_meta(&edit(row::read_meta(value).expect("a meta row")));
}

fn restore_on_new_machine(cluster: &mut Cluster, index: usize, mut backup: Disk) {
    let meta = testkit::disk_rows(&backup).find(|row| row.table == Table::Meta).expect("the node has booted");
    let meta = meta.mark_restored(cluster.now(index).wall).and_then(Row::with_restored_members);
    testkit::write(&mut backup, vec![meta.expect("a meta row")]);
    cluster.nodes[index].disk = backup;
    cluster.reboot(index);
}

#[test]
fn restored_node_learns_of_a_departure_only_with_the_changes_before_it() {
    let mut world = three_members();
    let backup = world.cluster.nodes[0].disk.clone();
    (0..2).for_each(|index| world.cluster.kill(index));
    world.cluster.define_scope(2, "late");
    assert_eq!(world.cluster.ask(2, Leave), Ok(LeaveOutcome::Left));

    restore_on_new_machine(&mut world.cluster, 0, backup);
    world.cluster.run_ms(30_000);
    assert!(!world.cluster.view(0).roster.has_left(world.id(2)));

    world.cluster.boot(1).expect("its disk is intact");
    world.cluster.run_ms(30_000);
    let view = world.cluster.view(0);
    assert!(view.roster.has_left(world.id(2)) && view.get::<Scope>("late").is_some());
}

#[test]
fn expelled_outvoted_or_unwritable_member_validates_no_session() {
    let faults: [fn(&mut World); 3] = [
        |world| expel(world, 2),
        |world| world.cluster.nodes[2].skew_ms = -20_000,
        |world| world.cluster.handle(2, Event::WriteFailed { reason: "the disk is full".into() }),
    ];
    for fault in faults {
        let mut world = three_members();
        let Ok(FirstFactorResult::In(signed)) = world.cluster.ask(2, login(USER, PASSWORD)) else {
            panic!("no session")
        };
        fault(&mut world);
        world.settle();
        let session = world.cluster.ask(2, OpenSession { cookie: signed.cookie });
        assert!(matches!(session, Err(SessionFault::NotYet)), "{:?}", world.cluster.unready_reasons(2));
        assert_serves(&mut world.cluster, 0);
    }
}

#[test]
fn lone_node_with_a_full_disk_keeps_validating() {
    let mut cluster = Cluster::with_nodes(1);
    let Ok(FirstFactorResult::In(signed)) = cluster.ask(0, login(USER, PASSWORD)) else { panic!("no session") };
    cluster.handle(0, Event::WriteFailed { reason: "the disk is full".into() });
    assert!(cluster.ask(0, OpenSession { cookie: signed.cookie }).is_ok());
}

#[test]
fn wrong_password_is_refused_from_the_moment_that_a_peer_freezes() {
    for (count, user) in [(2, USER), (3, USER), (3, "unknown")] {
        let mut cluster = Cluster::with_nodes(count);
        cluster.drop_traffic(1);
        assert_eq!(cluster.ask(0, login(user, "wrong")).err(), Some(LoginFault::BadCredentials));
    }
}

#[test]
fn lookup_does_not_wait_for_a_dead_peer() {
    for (count, stop) in
        [(2, Cluster::drop_traffic as fn(&mut Cluster, usize)), (2, Cluster::kill), (3, Cluster::drop_traffic)]
    {
        let mut cluster = Cluster::with_nodes(count);
        stop(&mut cluster, 1);
        cluster.run_ms(65_000);
        let asked_ms = cluster.elapsed_ms;
        assert_eq!(cluster.try_ask(0, ForceLookup(DataKey::Client("unknown".into()))), Ok(()));
        assert!(cluster.elapsed_ms - asked_ms < 10);
        let key = cluster.try_ask(0, ForceLookup(DataKey::TokenKey("unknown".into())));
        assert_eq!(key.is_ok(), count == 3, "a token's key requires one answer");
    }
}

#[test]
fn lookup_needs_no_answer_from_a_peer_that_refused_connections_and_is_now_silent() {
    for count in [2, 3] {
        let mut cluster = Cluster::with_nodes(count);
        cluster.kill(1);
        cluster.run_ms(65_000);
        cluster.drop_traffic(1);
        assert_eq!(cluster.try_ask(0, ForceLookup(DataKey::Client("unknown".into()))), Ok(()));
        let key = cluster.try_ask(0, ForceLookup(DataKey::TokenKey("unknown".into())));
        assert_eq!(key.is_ok(), count == 3, "a token's key requires one answer");
    }
}

#[test]
fn changes_that_a_dead_peer_announced_turn_from_503_into_an_alarm() {
    let mut cluster = Cluster::with_nodes(2);
    let mut small_parts: Config = config("");
    small_parts.gossip.part_cells = 1;
    cluster.reconfigure(1, small_parts);
    cluster.bandwidth = Some(50);
    (0..40).for_each(|number| cluster.define_scope(1, &format!("s{number}")));
    cluster.run_ms(300);
    cluster.drop_traffic(1);
    cluster.run_ms(20_000);
    let lookup = || ForceLookup(DataKey::User("unknown".into()));
    assert_eq!(cluster.try_ask(0, lookup()), Err(Unavailable::Unheard));
    assert_eq!(cluster.ask(0, login(USER, "wrong")).err(), Some(LoginFault::BadCredentials));
    cluster.run_ms(45_000);
    assert_eq!((cluster.try_ask(0, lookup()), cluster.alarms(0)), (Ok(()), vec!["changes_missing"]));
    cluster.silent.clear();
    cluster.run_ms(60_000);
    assert!(cluster.converged() && cluster.alarms(0).is_empty());
}

#[test]
fn node_behind_a_slow_link_validates_only_when_it_has_all_changes() {
    for has_cells in [true, false] {
        let mut cluster = Cluster::with_nodes(2);
        cluster.kill(1);
        for number in (0..900).filter(|_| has_cells) {
            let fields = serde_json::json!({ "description": "x".repeat(150) });
            cluster.ask(0, PutItem { fields, ..scope(&format!("s{number}")) }).expect("a valid scope");
        }
        let expiry = cluster.now(0).wall.after(std::time::Duration::from_secs(3600));
        cluster.ask(0, RevokeAll((0..4000_u128).map(|id| (EntryId::token(id.to_be_bytes()), expiry)).collect()));
        cluster.bandwidth = Some(16);
        cluster.reboot(1);
        while !cluster.nodes[1].view.may(Activity::Validate) {
            cluster.run_ms(100);
            assert!(cluster.elapsed_ms < 120_000, "the transfer does not finish");
        }
        assert!(cluster.converged());
    }
}

#[test]
fn invited_node_waits_for_its_first_transfer() {
    let mut world = World::of(1);
    let (invitation, newcomer) = (world.invite(0).expect("it is a member"), world.add_unjoined());
    world.request_join(0, newcomer, &invitation).expect("the invitation is valid");
    world.cluster.set_partitioned(0, newcomer, true);
    world.start_joined(0, newcomer);
    start_node(&mut world.cluster, newcomer);
    assert_not_ready(&mut world.cluster, newcomer, "catching_up");
    world.cluster.set_partitioned(0, newcomer, false);
    world.cluster.run_ms(40_000);
    assert_serves(&mut world.cluster, newcomer);
}

#[test]
fn restart_without_peers_waits_for_them_only_after_a_longer_stop() {
    let mut cluster = Cluster::with_nodes(2);
    switch_all_off(&mut cluster, 60_000);
    cluster.reboot(0);
    cluster.run_ms(2_000);
    assert_serves(&mut cluster, 0);
    switch_all_off(&mut cluster, MAX_SHORT_STOP.as_millis() as u64 + 1);
    cluster.reboot(0);
    cluster.run_ms(50_000);
    assert_eq!(cluster.unready_reasons(0), ["no_signing_key"]);
    cluster.run_ms(15_000);
    assert_serves(&mut cluster, 0);
}

#[test]
fn long_absence_survives_restarts_and_ends_with_a_majority() {
    let mut cluster = Cluster::with_nodes(4);
    switch_all_off(&mut cluster, 8 * DAY_MS);
    for index in [0, 0, 1] {
        start_node(&mut cluster, index);
        assert_not_ready(&mut cluster, 0, "long_absence");
    }
    cluster.lose_disk(2);
    start_node(&mut cluster, 2);
    assert_not_ready(&mut cluster, 0, "long_absence");
    assert_not_ready(&mut cluster, 2, "unconfirmed");
    start_node(&mut cluster, 3);
    (0..4).for_each(|index| assert_serves(&mut cluster, index));
}

#[test]
fn long_absence_ends_by_command_or_with_one_peer_that_was_not_absent() {
    let mut cluster = Cluster::with_nodes(4);
    assert!(cluster.ask(0, ResumeWithoutPeers { peer: None }).is_err(), "the node is not waiting");
    switch_all_off(&mut cluster, 62 * DAY_MS);
    start_node(&mut cluster, 0);
    assert!(cluster.try_ask(0, scope("stale")).is_err());
    let entries = cluster.nodes[0].view.entries.len();
    cluster.ask(0, ResumeWithoutPeers { peer: None }).expect("the node is waiting");
    assert_eq!(cluster.nodes[0].view.entries.len(), entries, "nothing is revoked");
    for index in [0, 1] {
        start_node(&mut cluster, index);
        assert_serves(&mut cluster, index);
    }
}

#[test]
fn absence_is_measured_again_after_a_clock_correction() {
    let mut cluster = Cluster::with_nodes(2);
    switch_all_off(&mut cluster, 62 * DAY_MS);
    cluster.nodes[0].skew_ms = -62 * DAY_MS as i64;
    start_node(&mut cluster, 0);
    assert_serves(&mut cluster, 0);
    cluster.nodes[0].skew_ms = 0;
    cluster.run_ms(70_000);
    assert_not_ready(&mut cluster, 0, "long_absence");
    start_node(&mut cluster, 0);
    assert_not_ready(&mut cluster, 0, "long_absence");
}

#[test]
fn brief_start_does_not_interrupt_an_absence() {
    let mut cluster = Cluster::with_nodes(2);
    for _ in 0..2 {
        switch_all_off(&mut cluster, 6 * DAY_MS);
        cluster.reboot(0);
        cluster.run_ms(3_000);
    }
    assert_not_ready(&mut cluster, 0, "long_absence");
}

#[test]
fn resuming_after_a_suspension_survives_a_restart() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.kill(1);
    cluster.nodes[0].skew_ms = 9 * DAY_MS as i64;
    cluster.run_ms(3_000);
    assert_not_ready(&mut cluster, 0, "long_absence");
    cluster.ask(0, ResumeWithoutPeers { peer: None }).expect("the node is waiting");
    start_node(&mut cluster, 0);
    assert_serves(&mut cluster, 0);
}

#[test]
fn survivor_lone_node_and_older_database_are_not_absent() {
    let mut survivor = Cluster::with_nodes(2);
    survivor.kill(1);
    survivor.elapsed_ms += 62 * DAY_MS;
    survivor.run_ms(5_000);
    let (mut lone, mut older) = (Cluster::with_nodes(1), Cluster::with_nodes(2));
    switch_all_off(&mut lone, 62 * DAY_MS);
    switch_all_off(&mut older, 62 * DAY_MS);
    edit_meta(&mut older.nodes[0].disk, |meta| MetaRow { active_at: None, ..meta });
    for mut cluster in [survivor, lone, older] {
        start_node(&mut cluster, 0);
        assert_serves(&mut cluster, 0);
    }
}

#[test]
fn expelled_node_exchanges_no_data_with_a_node_that_was_restored_from_before_the_expulsion() {
    let mut world = three_members();
    let backup = world.cluster.nodes[0].disk.clone();
    world.cluster.kill(2);
    expel(&mut world, 2);
    let cluster = &mut world.cluster;
    switch_all_off(cluster, 1_000);
    start_node(cluster, 2);
    cluster.define_scope(2, "planted");
    restore_on_new_machine(cluster, 0, backup);
    cluster.run_ms(10_000);
    start_node(cluster, 0);
    assert_not_ready(cluster, 0, "unconfirmed");
    start_node(cluster, 1);
    for index in [0, 1] {
        assert_serves(cluster, index);
        assert!(cluster.nodes[index].view.get::<Scope>("planted").is_none());
    }
}

#[test]
fn restored_members_are_verified_by_a_named_peer_or_by_marked_peers() {
    let mut world = three_members();
    let cluster = &mut world.cluster;
    let backups: Vec<Disk> = cluster.nodes.iter().map(|node| node.disk.clone()).collect();
    cluster.kill(2);
    restore_on_new_machine(cluster, 0, backups[0].clone());
    cluster.run_ms(10_000);
    assert_not_ready(cluster, 0, "unconfirmed");
    for peer in [None, Some("n1".to_owned()), Some("unknown".to_owned())] {
        assert!(cluster.ask(0, ResumeWithoutPeers { peer }).is_err());
    }
    cluster.ask(0, ResumeWithoutPeers { peer: Some("n2".into()) }).expect("n2 is a peer");
    cluster.run_ms(10_000);
    assert_serves(cluster, 0);

    switch_all_off(cluster, 1_000);
    backups.into_iter().enumerate().for_each(|(index, backup)| restore_on_new_machine(cluster, index, backup));
    cluster.run_ms(10_000);
    assert_not_ready(cluster, 1, "unconfirmed");
    cluster.ask(0, AcceptDatabase).expect("it is unconfirmed");
    cluster.run_ms(20_000);
    (0..3).for_each(|index| assert_serves(cluster, index));
}

#[test]
fn unconfirmed_node_accepts_only_restrictions() {
    let mut cluster = Cluster::with_nodes(2);
    let mut with_eva = config("");
    with_eva.users.push(with_eva.users[0].clone());
    (with_eva.users[1].name, with_eva.users[1].protected) = ("eva".into(), false);
    cluster.reconfigure(0, with_eva);
    cluster.run_ms(3_000);
    let backup = cluster.nodes[0].disk.clone();
    switch_all_off(&mut cluster, 1_000);
    restore_on_new_machine(&mut cluster, 0, backup);
    let disable = |disabled| OnBehalfOf(Actor::Operator, SetDisabled { name: "eva".into(), disabled });
    let membership = |belongs| {
        OnBehalfOf(Actor::Operator, SetMembership { user: "eva".into(), group: testkit::ADMINS.into(), belongs })
    };
    assert!(cluster.ask(0, disable(true)).is_ok() && cluster.ask(0, membership(false)).is_ok());
    assert!(cluster.ask(0, membership(false)).is_ok(), "the removal of a non-member is recorded too");
    assert!(cluster.try_ask(0, disable(false)).is_err() && cluster.try_ask(0, membership(true)).is_err());
    assert!(cluster.try_ask(0, scope("lost")).is_err());
    start_node(&mut cluster, 1);
    assert!(cluster.nodes[1].view.user("eva").expect("she exists").is_disabled);
    assert!(cluster.ask(0, disable(false)).is_ok());
}

#[test]
fn restored_member_merges_no_revocation_before_it_has_verified_its_members() {
    let cluster = &mut three_members().cluster;
    let backup = cluster.nodes[0].disk.clone();
    cluster.drop_traffic(0);
    restore_on_new_machine(cluster, 0, backup);
    cluster.run_ms(1_000);
    let id = EntryId::session([1; 16]);
    let expiry = cluster.now(1).wall.after(std::time::Duration::from_secs(600));
    for (receiver, expected) in [(0, Err(Reject::Unavailable)), (2, Ok(()))] {
        let mut message = cluster.message(1, receiver);
        message.arrivals = vec![WireEntry { kind: id.kind, id: id.id, expiry, value: EntryValue::default() }];
        assert_eq!(cluster.send_as(1, receiver, message), expected);
        cluster.run_ms(10);
        assert_eq!(cluster.nodes[receiver].view.entries.get(&id).is_some(), expected.is_ok());
    }
}

#[test]
fn restart_beside_healthy_peers_waits_for_no_timer() {
    for seed in 0..8 {
        let mut cluster = Cluster::with_nodes(3);
        cluster.faults = Some(FaultProfile::new(seed, 0, 0, 10));
        cluster.reboot(1);

        cluster.run_ms(200);
        assert_eq!(cluster.unready_reasons(1), [""; 0], "seed {seed}");
    }
}
