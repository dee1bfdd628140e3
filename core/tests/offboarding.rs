//! Scheduled offboardings under partitions, outages and wrong clocks.

use std::time::Duration;

use serde_json::json;
use symbolon_core::admin::*;
use symbolon_core::login::session;
use symbolon_core::replica::Table;
use symbolon_core::request::{Actor, Change, Context, Decision, Refusal, WorkResults};
use symbolon_core::state::{OffboardingSchedule, Sub, TokenRole};
use symbolon_core::testkit::{ADMINS, USER};
use symbolon_core::time::Wall;
use symbolon_core::wire::audit::AuditEntry;

use crate::common::cluster::{Cluster, Write};

fn add_admin(cluster: &mut Cluster, name: &str) -> Sub {
    let user = AddUser { name: name.into(), profile: json!({}), groups: [ADMINS.into()].into(), password: None };
    cluster.ask(0, user).expect("a new user")
}

fn offboard_in_s(cluster: &Cluster, seconds: u64) -> ScheduleOffboarding {
    let at = cluster.now(0).wall.after(Duration::from_secs(seconds));
    ScheduleOffboarding { name: "eva".into(), at, by: Actor::User("ada".into()) }
}

fn cancel() -> CancelOffboarding {
    CancelOffboarding { name: "eva".into() }
}

/// All nodes know that ada has scheduled the offboarding of eva, which is less than a minute away.
fn cluster_with_schedule(nodes: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    cluster.run_ms(20_000);
    add_admin(&mut cluster, "ada");
    add_admin(&mut cluster, "eva");
    cluster.ask(0, offboard_in_s(&cluster, 60)).expect("a future time");
    cluster.run_ms(5_000);
    cluster
}

fn disabled_per_node(cluster: &Cluster) -> Vec<bool> {
    cluster.nodes.iter().map(|node| node.view.user("eva").expect("a user").is_disabled).collect()
}

#[test]
fn schedule_runs_once_without_its_node_and_names_its_deleted_author() {
    let mut cluster = cluster_with_schedule(3);
    let author = cluster.nodes[0].view.user("ada").unwrap().sub.to_string();
    cluster.kill(0);
    cluster.ask(1, DeleteUser { name: "ada".into() }).unwrap();
    cluster.run_ms(45_000);
    assert_eq!(disabled_per_node(&cluster), [false; 3]);
    cluster.run_ms(25_000);
    assert_eq!(disabled_per_node(&cluster), [false, true, true]);
    let rows = cluster.nodes[1].disk.iter().filter(|((table, _), _)| *table == Table::Audit);
    let entries = rows.filter_map(|(_, row)| serde_json::from_slice::<AuditEntry>(row).ok());
    let entries = Vec::from_iter(entries.filter(|entry| entry.action == "offboard_user"));
    assert_eq!(entries.len(), 1, "{entries:?}");
    assert!(entries[0].actor == "user ada" && entries[0].subs.contains(&author), "{entries:?}");

    assert!(cluster.ask(1, cancel()).is_err());
    cluster.ask(1, SetDisabled { name: "eva".into(), disabled: false }).unwrap();
    cluster.boot(0).unwrap();
    cluster.run_ms(60_000);
    assert_eq!(disabled_per_node(&cluster), [false; 3], "the returning node catches up first");
}

#[test]
fn cancellation_counts_only_if_it_arrives_in_time() {
    for (partition_ms, expected) in [(5_000, false), (70_000, true)] {
        let mut cluster = cluster_with_schedule(2);
        cluster.set_partitioned(0, 1, true);
        cluster.ask(0, cancel()).unwrap();
        cluster.run_ms(partition_ms);
        assert_eq!(disabled_per_node(&cluster), [false, expected]);
        cluster.set_partitioned(0, 1, false);
        cluster.run_ms(90_000);
        assert_eq!(disabled_per_node(&cluster), [expected; 2]);
    }
}

#[test]
fn earlier_of_two_concurrent_dates_applies() {
    let mut cluster = cluster_with_schedule(2);
    cluster.set_partitioned(0, 1, true);
    cluster.ask(0, offboard_in_s(&cluster, 100)).unwrap();
    cluster.ask(1, offboard_in_s(&cluster, 9000)).unwrap();
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(120_000);
    assert_eq!(disabled_per_node(&cluster), [true; 2]);
}

#[test]
fn concurrent_schedule_spares_a_new_user_with_the_name() {
    let mut cluster = cluster_with_schedule(2);
    cluster.set_partitioned(0, 1, true);
    cluster.ask(1, offboard_in_s(&cluster, 100)).unwrap();
    cluster.ask(0, DeleteUser { name: "eva".into() }).unwrap();
    add_admin(&mut cluster, "eva");
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(120_000);
    assert_eq!(disabled_per_node(&cluster), [false; 2]);
}

#[test]
fn outvoted_clock_offboards_no_user() {
    let mut cluster = cluster_with_schedule(3);
    cluster.ask(2, offboard_in_s(&cluster, 1800)).unwrap();
    cluster.run_ms(5_000);
    cluster.nodes[2].skew_ms = 3_600_000;
    cluster.run_ms(120_000);
    cluster.reboot(2);
    cluster.run_ms(120_000);
    assert!(!disabled_per_node(&cluster)[2]);
}

#[test]
fn session_is_rejected_from_the_scheduled_time_without_a_write() {
    let cluster = cluster_with_schedule(1);
    let node = &cluster.nodes[0];
    let on = Context::new(&node.view, WorkResults::none(), cluster.now(0), &node.crypto);
    let schedule = node.view.offboarding_schedule("eva").unwrap();
    let eva = Principal::Session(session::issue_session(&on, "eva", schedule.sub, &["pwd"]).unwrap().1.into());
    let accepted = [schedule.at.0 - 1, schedule.at.0].map(|ms| eva.require(&node.view, Wall(ms), &[]).is_ok());
    assert_eq!(accepted, [true, false]);
}

#[test]
fn token_without_a_grant_can_only_shorten_an_administrators_access() {
    let mut cluster = cluster_with_schedule(1);
    let (role, lifetime, owner) = (TokenRole::Admin, DEFAULT_TOKEN_LIFETIME, Some(USER.into()));
    let token =
        CreateApiToken { name: "hr".into(), role, grants: [].into(), lifetime, owner, creator: Actor::Operator };
    let id = cluster.ask(0, token).unwrap().id;
    let token = Actor::ApiToken(cluster.nodes[0].view.token_access(&id).unwrap().into());
    assert!(matches!(cluster.ask(0, OnBehalfOf(token.clone(), cancel())), Err(Refusal::Forbidden(_))));
    assert!(cluster.ask(0, OnBehalfOf(token.clone(), offboard_in_s(&cluster, 90))).is_err());
    cluster.ask(0, OnBehalfOf(token.clone(), offboard_in_s(&cluster, 30))).unwrap();
    cluster.ask(0, OnBehalfOf(token.clone(), OffboardUser { name: "eva".into(), by: token.to_string() })).unwrap();
    assert!(cluster.nodes[0].view.offboarding_schedule("eva").is_none());
}

#[test]
fn full_schedule_accepts_only_changes_of_dates() {
    let mut cluster = cluster_with_schedule(1);
    let other = OffboardingSchedule::clone(cluster.nodes[0].view.offboarding_schedule("eva").unwrap());
    let others = (1..MAX_OFFBOARDINGS).map(|number| Change::put(format!("user{number}"), &other).unwrap());
    cluster.ask(0, Write(others.collect()));
    assert!(cluster.ask(0, ScheduleOffboarding { name: "ada".into(), ..offboard_in_s(&cluster, 90) }).is_err());
    cluster.ask(0, offboard_in_s(&cluster, 90)).unwrap();
}

#[test]
fn file_that_disables_a_disabled_user_wins_over_a_concurrent_enabling() {
    let mut cluster = cluster_with_schedule(2);
    cluster.run_ms(70_000);
    cluster.set_partitioned(0, 1, true);
    cluster.ask(0, SetDisabled { name: "eva".into(), disabled: false }).unwrap();
    let edit = BulkEdit::plan(&cluster.nodes[1].view, "eva", Default::default(), None, true).unwrap();
    let Some(BulkStep::Status(disable)) = edit.steps("eva").pop() else { panic!("{edit:?}") };
    cluster.ask(1, disable).unwrap();
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    assert_eq!(disabled_per_node(&cluster), [true; 2]);
}

#[test]
fn due_or_completed_offboarding_cannot_be_canceled_or_postponed() {
    let mut cluster = cluster_with_schedule(1);
    let (node, postpone) = (&cluster.nodes[0], offboard_in_s(&cluster, 600));
    let due = node.view.offboarding_schedule("eva").unwrap().at;
    for (wall, is_accepted) in [(Wall(due.0 - 1), true), (due, false)] {
        let mut now = cluster.now(0);
        now.wall = wall;
        let on = Context::new(&node.view, WorkResults::none(), now, &node.crypto);
        assert_eq!([cancel().evaluate(&on).is_ok(), postpone.evaluate(&on).is_ok()], [is_accepted; 2]);
    }
    cluster.run_ms(70_000);
    assert!(cluster.ask(0, postpone).is_err());
    cluster.ask(0, SetDisabled { name: "eva".into(), disabled: false }).unwrap();
    cluster.ask(0, offboard_in_s(&cluster, 600)).unwrap();
}

#[test]
fn revoked_token_lists_only_its_own_pending_offboardings() {
    let mut cluster = cluster_with_schedule(1);
    let (name, lifetime, owner) = ("hr".into(), Duration::from_secs(3600), Some(USER.into()));
    let token =
        CreateApiToken { name, role: TokenRole::Admin, grants: [].into(), lifetime, owner, creator: Actor::Operator };
    let id = cluster.ask(0, token).expect("a new token").id;
    let listed =
        |cluster: &Cluster| leftovers::token_offboardings(&cluster.nodes[0].view, &id).map(|it| it.args[0].1.clone());
    assert_eq!(listed(&cluster), None);
    let by = Actor::ApiToken(cluster.nodes[0].view.token_access(&id).expect("it exists").into());
    cluster.ask(0, ScheduleOffboarding { by, ..offboard_in_s(&cluster, 600) }).expect("a future time");
    cluster.ask(0, RevokeApiToken { id: id.clone() }).expect("it exists");
    assert_eq!(listed(&cluster).as_deref(), Some("eva"));
    cluster.ask(0, cancel()).expect("it is pending");
    assert_eq!(listed(&cluster), None);
}

#[test]
fn protected_user_cannot_be_deleted() {
    let mut cluster = Cluster::with_nodes(1);
    add_admin(&mut cluster, "eva");

    for protected in [true, false] {
        let profile = json!({ "protected": protected });
        cluster.expect_ok(0, EditUser { name: "eva".into(), profile, password: None });

        let refusal = protected.then(|| Refusal::Protected { what: "user", name: "eva".into() });
        assert_eq!(cluster.ask(0, DeleteUser { name: "eva".into() }).err(), refusal);
    }
}
