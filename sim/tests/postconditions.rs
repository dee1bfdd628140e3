//! Tests the oracle for repeated and concurrent requests: the order of entries, delivery, postconditions, receipts and
//! the `repeat` step.

use std::sync::Arc;
use std::time::Duration;

use symbolon_core::crdt::{ArrivalCursor, Entry, NodeId};
use symbolon_core::request::{Change, Receipt, RequiredAcks, WriteConcern};
use symbolon_core::state::{
    DeviceRequest, EntryId, EntryKind, EntryValue, GrantId, ListedSession, RefreshRotation, RevocationMark,
    RevocationStamp, SessionClients, View,
};
use symbolon_core::testkit::Disk;
use symbolon_core::time::Wall;
use symbolon_engine::World;
use symbolon_sim::active_mutant::ActiveMutant;
use symbolon_sim::checks::Check;
use symbolon_sim::checks::replication::receipts::check_receipt;
use symbolon_sim::model::delivery::AcknowledgedEntries;
use symbolon_sim::model::entries::{includes, may_include_change};
use symbolon_sim::model::postcondition::Postcondition;
use symbolon_sim::modes::{core_mode, turmoil_mode};
use symbolon_sim::observation::{Moment, Observation};
use symbolon_sim::plan::{Plan, StepAction};
use symbolon_sim::report::CoverageReport;
use symbolon_sim::runner::Verdict;
use symbolon_sim::simulation::SimulationMode;

fn plan(settings: &str, steps: &str) -> Plan {
    let text = format!("story = 's'\nnodes = 2\nstart = 'converged'\n{settings}\nstep = [{steps}]");
    Plan::parse("plan.toml", &text).unwrap_or_else(|error| panic!("{error}"))
}

fn passing_report(verdict: &Verdict) -> CoverageReport {
    assert_eq!(verdict.failure, None);
    let mut report = CoverageReport::new(false);
    report.add(verdict);
    report
}

/// For each kind with a merge rule, two values of which neither includes the other.
fn concurrent_values() -> [(EntryKind, [EntryValue; 2]); 5] {
    let approval = |user| DeviceRequest::Allowed(b"request", &[user]).write().expect("a short value");
    let rotation = |tag| RefreshRotation { index: 1, tag: [tag; 8], when: Wall(5) }.write();
    let clients = |app: &str| SessionClients { apps: [(app.to_owned(), false)].into(), ..Default::default() }.write();
    let session =
        |id| ListedSession { sid: [id; 16], since: Wall(0), expires: Wall(9000), browser: 0, address: None };
    [
        (EntryKind::REDEMPTION, [1, 2].map(|id| EntryValue::new(&[id; 8]))),
        (EntryKind::USER_CODE, [1, 2].map(approval)),
        (EntryKind::ROTATION, [1, 2].map(rotation)),
        (EntryKind::SESSION_CLIENTS, ["shop", "wiki"].map(clients)),
        (EntryKind::LISTED, [1, 2].map(|id| session(id).write(&RevocationStamp::default()))),
    ]
}

#[test]
fn order_of_entries_accepts_the_merge_and_rejects_keeping_one_side() {
    for (kind, [one, other]) in concurrent_values() {
        let merged = EntryId::new(kind, [0; 16]).join(&one, &other);
        assert!(includes(kind, &merged, &one) && includes(kind, &merged, &other), "{kind:?}");
        assert!(!includes(kind, &one, &other) && !includes(kind, &other, &one), "{kind:?}");
        assert!(!includes(kind, &one, &merged), "{kind:?}");
    }
}

#[test]
fn concurrent_change_of_an_entry_is_not_mistaken_for_its_delivery() {
    for (kind, [one, other]) in &concurrent_values()[..1] {
        assert!(!may_include_change(*kind, other, None, one));
        assert!(may_include_change(*kind, &EntryId::new(*kind, [0; 16]).join(one, other), None, one));
    }

    // A node with an intermediate value has a part of the change.
    assert!(may_include_change(EntryKind::REDEMPTION, &EntryValue::new(&[1; 8]), None, &GrantId::revoked_value()));
}

/// The final disks and views of two nodes.
#[derive(Default)]
struct FinalStates {
    disks: [Disk; 2],
    views: [Option<Arc<View>>; 2],
}

impl Check for FinalStates {
    fn observe(&mut self, moment: Moment<'_>, observation: &Observation<'_>) -> anyhow::Result<()> {
        match observation {
            Observation::Published { after, .. } => self.views[moment.node] = Some(Arc::clone(after)),
            Observation::Durable(rows) => self.disks[moment.node]
                .extend(rows.iter().filter_map(|row| Some(((row.table, row.key.clone()), row.value.clone()?)))),
            _ => {}
        }
        Ok(())
    }
}

/// Runs a request on n1 that never reaches n2.
fn unreplicated(request: &str) -> ([Disk; 2], [Arc<View>; 2]) {
    let steps = format!("{{ do = {{ partition = [['n1'], ['n2']] }} }}, {{ on = 'n1', do = {{ {request} }} }}");
    let mut states = FinalStates::default();
    assert_eq!(core_mode::run_with_observer(&plan("heals = ['n1']", &steps), &mut states).failure, None);
    (states.disks, states.views.map(|view| view.expect("both nodes have started")))
}

#[test]
fn postcondition_of_an_unchanged_state_fails_on_a_disk_without_the_earlier_change() {
    for request in ["define-scope = 'read'", "end-sessions = 'alice'"] {
        let ([stored, stale], [state, _]) = unreplicated(request);
        let required = Postcondition::of_state(&state, ArrivalCursor(0));

        required.check(&stored, Some(state.read.wall)).unwrap();
        assert!(required.check(&stale, Some(state.read.wall)).is_err(), "{request}");
    }
}

#[test]
fn postcondition_of_a_change_requires_its_entry_until_it_expires() {
    let ([stored, stale], [state, _]) = unreplicated("end-sessions = 'alice'");
    let (expiry, entry, value) =
        state.entries.iter().find(|(_, id, _)| id.kind == EntryKind::REVOCATION_NOTICE).unwrap();
    let now = Some(state.read.wall);

    let redundant = Change::InsertEntry { entry: *entry, value: value.clone(), expiry, owner: None };
    let required = Postcondition::of_changes(&state, &[redundant]);
    required.check(&stored, now).unwrap();
    required.check(&stale, Some(expiry)).unwrap();
    assert!(required.check(&stale, now).is_err());

    // An earlier write of the mark does not revoke what was issued since.
    assert!(
        Postcondition::of_changes(&state, &[Change::mark(RevocationMark::User("alice"))])
            .check(&stored, now)
            .is_err()
    );
}

#[test]
fn acknowledged_entry_counts_as_received_although_the_node_dropped_it() {
    let (_, [view, _]) = unreplicated("define-scope = 'read'");
    let id = EntryId::new(EntryKind::REVOCATION_NOTICE, [1; 16]);
    let notice = |write| EntryValue::new(&[write; 40]);
    let mut acknowledged = AcknowledgedEntries::default();
    assert!(!acknowledged.has_received(&view, &id, &notice(5)));

    acknowledged.record(id, notice(5));
    assert!(acknowledged.has_received(&view, &id, &notice(5)));
    assert!(!acknowledged.has_received(&view, &id, &notice(6)));
}

#[test]
fn miscounted_or_premature_receipt_is_rejected() {
    let is_valid = |holders, held_by: &[u8], concern_met, elapsed_ms| {
        let held_by = held_by.iter().map(|id| NodeId([*id; 16])).collect();
        let receipt = Receipt { held_by, peers: 3, concern_met, ..Receipt::default() };
        let concern = WriteConcern { holders, within: Duration::from_millis(200) };
        check_receipt(concern, &receipt, Some(Duration::from_millis(elapsed_ms))).is_ok()
    };

    assert!(is_valid(RequiredAcks::Majority, &[1, 2], true, 5));
    assert!(is_valid(RequiredAcks::All, &[1, 2], false, 200));
    assert!(!is_valid(RequiredAcks::Majority, &[1], true, 5));
    assert!(!is_valid(RequiredAcks::Majority, &[1, 1], true, 5));
    assert!(!is_valid(RequiredAcks::All, &[1, 2], true, 5));
    assert!(!is_valid(RequiredAcks::All, &[1, 2], false, 199));
    assert!(!is_valid(RequiredAcks::AtLeast(1), &[1], false, 200));
}

#[test]
fn receipt_without_peers_meets_a_quorum_only_on_a_member() {
    for holders in [RequiredAcks::All, RequiredAcks::Majority] {
        for is_former_member in [false, true] {
            let receipt = Receipt { concern_met: true, is_former_member, ..Receipt::default() };
            let concern = WriteConcern { holders, within: Duration::ZERO };
            assert_eq!(check_receipt(concern, &receipt, None).is_err(), is_former_member);
        }
    }
}

#[test]
fn repeated_request_gets_a_checked_receipt_before_its_node_crashes() {
    let plan = plan(
        "callers = { wait-permille = 1000 }",
        "{ on = 'n1', do = { disable-user = 'eva' }, refused = true },
        { on = 'n2', do = { repeat = true }, refused = true, because = 'eva' },
        { on = 'n1', do = { add-user = 'eva', password = 'password 0' } },
        { on = 'n1', do = { disable-user = 'eva' } },
        { on = 'n1', do = { enable-user = 'eva' } },
        { on = 'n1', do = { repeat = true, crash = '1s' } },
        { do = { wait = '200ms' } },
        { on = 'n1', do = { repeat = true }, refused = true, because = 'down' },
        { do = { wait = '3s' } },
        { on = 'n1', do = { repeat = true } }",
    );

    let outcomes = passing_report(&core_mode::run(&plan)).outcomes;
    assert_eq!([outcomes["write-concern changed"], outcomes["write-concern unchanged"]], [3, 4]);
    assert_eq!(turmoil_mode::run(&plan).verdict.failure, None);
}

#[test]
fn receipt_that_names_a_peer_which_lost_the_write_fails_the_run() {
    let repeats = "{ do = { repeat = true } },".repeat(4);
    let steps = format!("{{ do = {{ end-sessions = 'alice' }} }}, {repeats}");
    let plan = plan("callers = { wait-permille = 1000 }", &steps);
    assert_eq!(core_mode::run(&plan).failure, None);

    // Other checks report the writes that their own authors lose.
    let run = |seed| core_mode::run_with_mutant(&Plan { seed, ..plan.clone() }, Some(ActiveMutant::LoseWrites));
    assert!((0..20).filter_map(|seed| run(seed).failure).any(|failure| failure.check == "receipts"));
}

#[test]
fn repeat_without_an_earlier_request_is_invalid() {
    let error = Plan::parse("plan.toml", "story = 's'\nnodes = 1\nstep = [{ do = { repeat = true } }]").unwrap_err();
    assert!(error.problem.contains("earlier step"), "{error}");
}

#[test]
fn seeds_draw_write_concerns_and_repeats_with_and_without_a_crash() {
    let plans = Vec::from_iter((0..20).map(|seed| SimulationMode::Core.with_mutant(None).draw(seed)));
    assert!(plans.iter().all(|plan| plan.callers.wait_permille > 0));

    for crashes in [false, true] {
        let mut steps = plans.iter().flat_map(Plan::steps);
        assert!(steps.any(|step| matches!(&step.verb, StepAction::Repeat(it) if it.crash.is_some() == crashes)));
    }
}

#[test]
fn concurrent_revocations_of_one_user_keep_definite_verdicts() {
    let steps = |second_node| {
        format!(
            "{{ on = 'n1', do = {{ perform = 'populate' }} }},
            {{ do = {{ wait = '1s' }} }},
            {{ do = {{ partition = [['n1'], ['n2']] }} }},
            {{ on = 'n1', do = {{ perform = 'end-sessions', user = 'jan' }} }},
            {{ on = '{second_node}', do = {{ repeat = true }} }},
            {{ on = 'n1', do = {{ perform = 'authorize', user = 'jan', app = 'wiki' }} }}"
        )
    };

    let concurrent = plan("", &steps("n2"));
    for verdict in [core_mode::run(&concurrent), turmoil_mode::run(&concurrent).verdict] {
        let report = passing_report(&verdict);
        // The session and the code depend on both revocations, and the password on neither.
        assert_eq!(report.concurrent_verdicts, [("must-accept".to_owned(), 2)].into());
        assert!(report.outcomes.contains_key("acknowledge-entries stored"));
        assert!(!report.outcomes.contains_key("acknowledge-entries dropped"));
    }
    assert!(passing_report(&core_mode::run(&plan("", &steps("n1")))).concurrent_verdicts.is_empty());
}
