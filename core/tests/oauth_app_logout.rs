//! An app receives a logout token for each recorded session when its user loses access, however old the session is.

use std::collections::BTreeSet;

use serde_json::Value;
use symbolon_core::admin::{DeleteUser, EndSessions, OffboardUser, SetDenial, SetDisabled, SetMembership};
use symbolon_core::config::MAX_SESSION_CLIENTS;
use symbolon_core::crdt::Entry;
use symbolon_core::oauth::{AppLogoutSchedule, Authorize, RevokeConsent, SendAppLogout, SendLogoutTokens};
use symbolon_core::request::{Change, Question, Work, WorkResult};
use symbolon_core::state::LogoutState::{Confirmed, Failed, Open, Retrying};
use symbolon_core::state::{
    AppRule, AppSessions, Client, EntryId, Group, LogoutState, MAX_APP_SESSIONS, MAX_ENTRY_BYTES,
};

use crate::oauth_fixture::claims;
use crate::oauth_fixture::flow::Flow;

const DAY_S: u64 = 24 * 3600;

/// A node on which Eva may use the app `web` as a member of `staff`.
struct Node {
    flow: Flow,
    schedule: AppLogoutSchedule,
}

impl Node {
    fn new() -> Node {
        let mut node = Node { flow: Flow::new(), schedule: AppLogoutSchedule::default() };
        node.flow.world.edit_client("web", |web| web.backchannel_logout_uri = Some("https://app.example/out".into()));
        node.flow.world.put("staff", &Group::default());
        node.restrict(&["staff"]);
        node.set_member(true);
        node
    }

    fn change(&mut self, request: &impl Question) {
        let (_, changes) = self.flow.world.run(request, |work| panic!("{work:?}"));
        assert!(!changes.is_empty(), "the request is accepted");
        self.flow.world.apply_cell_changes(changes);
    }

    fn restrict(&mut self, groups: &[&str]) {
        let groups = Some(groups.iter().map(|group| (*group).to_owned()).collect());
        self.flow.world.put("web", &AppRule { groups, ..AppRule::default() });
    }

    fn set_member(&mut self, belongs: bool) {
        self.change(&SetMembership { user: "eva".into(), group: "staff".into(), belongs });
    }

    fn set_denial(&mut self, client: &str, denied: bool) {
        self.change(&SetDenial { user: "eva".into(), client: client.into(), denied, by: "operator".into() });
    }

    fn authorization(&self) -> Vec<Change> {
        self.authorization_for("web")
    }

    fn authorization_for(&self, app: &str) -> Vec<Change> {
        let query = self.flow.query("").replace("client_id=web", &format!("client_id={app}"));
        let request = Authorize::new(&query, Some(self.flow.cookie.clone().into()));
        self.flow.world.run(&request, |work| panic!("{work:?}")).1
    }

    /// Signs in to the app, and returns the `sid` of its ID token.
    fn open_app(&mut self) -> Value {
        self.flow.apply(self.authorization());
        claims(&self.flow.tokens().id_token.expect("an ID token"))["sid"].clone()
    }

    fn new_session(&mut self) -> Value {
        self.flow.cookie = Flow::sign_in(&self.flow.world);
        self.open_app()
    }

    fn wait_s(&mut self, seconds: u64) {
        let world = &mut self.flow.world;
        world.now.0 += seconds * 1000;
        world.view.entries.purge(world.now);
    }

    /// Runs a request, and returns the `sid` of each token that it sends.
    fn send(&mut self, request: &impl Question, heard: bool) -> Vec<Value> {
        let mut sent = Vec::new();
        let (_, changes) = self.flow.world.run(request, |work| {
            let Work::Tell { app, text, signer, .. } = work else { panic!("only tokens are sent") };
            sent.push(claims(&signer.sign(text))["sid"].clone());
            WorkResult::Told { app, heard }
        });
        self.flow.apply(changes);
        sent
    }

    fn scan(&mut self, app_confirms: bool) -> Vec<Value> {
        let view = self.flow.world.view.clone();
        let now = self.flow.world.clock_reading();
        self.schedule.begin_scan(&view);
        while self.schedule.scan_batch(&view, now) {}

        let records = self.schedule.finish_scan(&view, now, usize::MAX);
        let requests = records.into_iter().flat_map(|record| SendAppLogout::all_due(&view, record, now.wall));
        requests.flat_map(|request| self.send(&request, app_confirms)).collect()
    }

    fn states(&self) -> Vec<LogoutState> {
        self.flow.world.view.app_logout_states("eva", "web", self.flow.world.now)
    }
}

#[test]
fn every_loss_of_access_ends_each_session_once_after_a_year() {
    let losses: [fn(&mut Node); 10] = [
        |node| node.change(&OffboardUser { name: "eva".into(), by: "operator".into() }),
        |node| node.change(&DeleteUser { name: "eva".into() }),
        |node| node.change(&EndSessions { user: "eva".into() }),
        |node| node.change(&RevokeConsent { user: "eva".into(), client: "web".into() }),
        |node| node.set_member(false),
        |node| node.flow.world.remove::<Group>("staff"),
        |node| node.restrict(&[]),
        |node| node.set_denial("web", true),
        // A revocation is permanent, even if it is lifted before the next scan.
        |node| {
            node.set_denial("web", true);
            node.set_denial("web", false);
        },
        |node| {
            node.change(&SetDisabled { name: "eva".into(), disabled: true });
            node.change(&SetDisabled { name: "eva".into(), disabled: false });
        },
    ];
    for (case, lose_access) in losses.into_iter().enumerate() {
        let mut node = Node::new();
        let first = node.new_session();
        let second = node.new_session();
        node.wait_s(364 * DAY_S);
        assert!(node.scan(true).is_empty(), "an expiry is not a loss of access");

        lose_access(&mut node);
        assert_eq!(node.scan(true), [second, first], "case {case}");
        node.wait_s(3600);
        assert!(node.scan(true).is_empty(), "case {case}");
    }
}

#[test]
fn unrelated_changes_send_nothing_and_an_idle_node_reads_no_records() {
    let mut node = Node::new();
    node.change(&EndSessions { user: "eva".into() });
    node.new_session();
    node.set_denial("phone", true);
    node.restrict(&["staff", "guests"]);
    let app_passwords = Change::end_app_passwords("eva", None, &node.flow.world.view);
    node.flow.world.apply_puts(vec![app_passwords]);
    assert!(node.scan(true).is_empty());

    node.schedule.begin_scan(&node.flow.world.view);
    assert!(!node.schedule.scan_batch(&node.flow.world.view, node.flow.world.clock_reading()));
}

#[test]
fn session_that_signs_in_again_after_its_logout_is_ended_again() {
    let mut node = Node::new();
    for _ in 0..2 {
        let sid = node.open_app();
        assert!(node.scan(true).is_empty());
        assert_eq!(node.states(), [Open]);

        node.set_member(false);
        assert_eq!(node.scan(true), [sid]);
        assert_eq!(node.states(), [Confirmed]);
        node.set_member(true);
    }
}

#[test]
fn sign_in_that_replicates_after_the_loss_is_ended() {
    let mut node = Node::new();
    let on_another_node = node.authorization();
    node.set_member(false);
    assert!(node.scan(true).is_empty());

    node.flow.apply(on_another_node);
    assert_eq!(node.scan(true).len(), 1);
}

#[test]
fn sign_in_that_replicates_before_its_membership_is_ended_only_if_that_never_arrives() {
    let mut node = Node::new();
    node.set_member(false);
    let stale = node.flow.world.view.cells.clone();
    node.set_member(true);
    let sid = node.open_app();

    node.flow.world.view.cells = stale;
    assert!(node.scan(true).is_empty());
    node.wait_s(DAY_S + 1);
    assert_eq!(node.scan(true), [sid]);
}

#[test]
fn rejected_token_is_retried_for_a_week_and_again_after_a_new_revocation() {
    let mut node = Node::new();
    node.open_app();
    node.set_member(false);
    assert_eq!(node.scan(false).len(), 1);
    assert!(node.scan(false).is_empty(), "the node backs off");
    assert!(node.schedule.failures().is_empty(), "a brief outage raises no alarm");

    node.wait_s(6 * DAY_S);
    assert_eq!(node.scan(false).len(), 1);
    assert_eq!(node.states(), [Retrying]);
    assert!(matches!(&node.schedule.failures()[..], [failure] if failure.app == "web" && failure.user == "eva"));
    node.wait_s(DAY_S);
    assert!(node.scan(true).is_empty());
    assert_eq!(node.states(), [Failed]);
    assert!(node.schedule.failures().is_empty());

    node.change(&EndSessions { user: "eva".into() });
    assert_eq!(node.scan(true).len(), 1);
    assert_eq!(node.states(), [Confirmed]);
}

#[test]
fn sign_out_and_loss_of_access_send_one_token() {
    let mut node = Node::new();
    node.open_app();
    let session = node.flow.session();
    node.flow.world.view.entries.insert(session.expires, EntryId::session(session.sid), Default::default());
    node.set_member(false);

    assert!(node.scan(true).is_empty());
    node.send(&SendLogoutTokens { sid: session.sid }, false);
    assert_eq!(node.states(), [Retrying]);
    assert_eq!(node.send(&SendLogoutTokens { sid: session.sid }, true).len(), 1);
    assert!(node.scan(true).is_empty());
    assert_eq!(node.states(), [Confirmed]);
}

#[test]
fn record_keeps_the_latest_sessions_in_any_order_of_merges_and_expires() {
    let mut node = Node::new();
    let mut sids = Vec::new();
    let mut versions = Vec::new();
    for _ in 0..MAX_APP_SESSIONS + 2 {
        sids.insert(0, node.new_session());
        let view = &node.flow.world.view;
        versions.extend(view.entries.get(&view.app_session_records("eva")[0]).cloned());
    }
    node.set_member(false);
    assert_eq!(node.scan(true), sids[..MAX_APP_SESSIONS]);

    let id = node.flow.world.view.app_session_records("eva")[0];
    let last = node.flow.world.view.entries.get(&id).expect("a record").clone();
    assert_eq!(AppSessions::read(&last).expect("a record").sessions.len(), MAX_APP_SESSIONS);
    assert!(last.bytes().len() < MAX_ENTRY_BYTES / 2);
    assert!(versions.iter().all(|older| id.join(older, &last) == last && id.join(&last, older) == last));

    node.wait_s(373 * DAY_S);
    assert!(node.states().is_empty());
}

#[test]
fn sign_out_reaches_every_app_of_a_session_with_more_than_its_entry_lists() {
    for is_concurrent in [false, true] {
        let mut node = Node::new();
        let template = node.flow.world.view.get::<Client>("web").expect("registered").clone();
        let apps = Vec::from_iter((0..MAX_SESSION_CLIENTS + 3).map(|number| format!("{number:0120}")));
        apps.iter().for_each(|app| node.flow.world.register(app, template.clone()));
        // Another session uses an app that must get no token.
        node.open_app();
        node.flow.cookie = Flow::sign_in(&node.flow.world);
        let session = node.flow.session();

        let mut on_other_nodes = Vec::new();
        for app in &apps {
            let changes = node.authorization_for(app);
            if is_concurrent { on_other_nodes.extend(changes) } else { node.flow.apply(changes) }
        }
        node.flow.apply(on_other_nodes);
        // Later sessions displace this one from the record of the last app.
        for _ in 0..MAX_APP_SESSIONS {
            node.flow.cookie = Flow::sign_in(&node.flow.world);
            node.flow.apply(node.authorization_for(apps.last().expect("an app")));
        }
        assert!(node.flow.world.view.pending_logouts().is_empty());

        node.flow.world.view.entries.insert(session.expires, EntryId::session(session.sid), Default::default());
        let failing = &apps[MAX_SESSION_CLIENTS];
        let mut send = |confirms: &dyn Fn(&String) -> bool| {
            let mut sent = BTreeSet::new();
            let (is_done, changes) = node.flow.world.run(&SendLogoutTokens { sid: session.sid }, |work| {
                let Work::Tell { app, .. } = work else { panic!("only tokens are sent") };
                sent.insert(app.clone());
                WorkResult::Told { heard: confirms(&app), app }
            });
            node.flow.apply(changes);
            assert_eq!(node.flow.world.view.pending_logouts().is_empty(), is_done);
            Vec::from_iter(sent)
        };
        assert_eq!(send(&|app| app != failing), apps);
        assert_eq!(send(&|_| true), [failing.as_str()]);
        assert!(send(&|_| true).is_empty());
    }
}
