//! An app receives a logout token for each recorded session when its user loses access, however old the session is.

use std::collections::BTreeSet;

use serde_json::Value;
use symbolon_core::admin::{
    DeleteClient, DeleteUser, EndSessions, OffboardUser, SetDenial, SetDisabled, SetMembership,
};
use symbolon_core::config::MAX_SESSION_CLIENTS;
use symbolon_core::crdt::Entry;
use symbolon_core::oauth::{AppLogoutSchedule, Authorize, RevokeConsent, SendAppLogout, SendLogoutTokens};
use symbolon_core::request::{Change, Outcome, Question, Work, WorkResult};
use symbolon_core::state::LogoutState::{Confirmed, Failed, Open, Rejected, Retrying, RetryingRejected};
use symbolon_core::state::{
    AppRule, AppSessions, Client, EntryId, Group, LogoutState, MAX_APP_SESSIONS, MAX_ENTRY_BYTES, status,
};

use crate::oauth_fixture::claims;
use crate::oauth_fixture::flow::Flow;

const DAY_S: u64 = 24 * 3600;
const CONFIRMS: Option<u16> = Some(200);
const REJECTS: Option<u16> = Some(400);
const IS_DOWN: Option<u16> = None;

/// A node on which Eva may use the app `web` as a member of `staff`.
struct Node {
    flow: Flow,
    schedule: AppLogoutSchedule,
}

impl Node {
    /// The app requires a `sid`.
    fn new() -> Node {
        let mut node = Node::with_subject_logout();
        node.flow.world.edit_client("web", |web| web.backchannel_logout_session_required = Some(true));
        node
    }

    fn with_subject_logout() -> Node {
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
    fn send(&mut self, request: &impl Question, status: Option<u16>) -> Vec<Value> {
        let mut sent = Vec::new();
        let (_, changes) = self.flow.world.run(request, |work| {
            let Work::SendLogoutToken { app, text, signer, .. } = work else { panic!("only tokens are sent") };
            sent.push(claims(&signer.sign(text))["sid"].clone());
            WorkResult::LogoutTokenSent { app, status }
        });
        self.flow.apply(changes);
        sent
    }

    fn scan(&mut self, status: Option<u16>) -> Vec<Value> {
        let view = self.flow.world.view.clone();
        let now = self.flow.world.clock_reading();
        self.schedule.begin_scan(&view);
        while self.schedule.scan_batch(&view, now) {}

        let records = self.schedule.finish_scan(&view, now, usize::MAX);
        let requests = records.into_iter().flat_map(|record| SendAppLogout::all_due(&view, record, now.wall));
        requests.flat_map(|request| self.send(&request, status)).collect()
    }

    fn states(&self) -> Vec<LogoutState> {
        let view = &self.flow.world.view;
        view.logout_status("eva", "web", view.get("web").expect("the app"), self.flow.world.now).sessions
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
        assert!(node.scan(CONFIRMS).is_empty(), "an expiry is not a loss of access");

        lose_access(&mut node);
        assert_eq!(node.scan(CONFIRMS), [second, first], "case {case}");
        node.wait_s(3600);
        assert!(node.scan(CONFIRMS).is_empty(), "case {case}");
    }
}

#[test]
fn unrelated_changes_send_nothing_and_an_idle_node_reads_no_records() {
    let mut node = Node::new();
    node.change(&EndSessions { user: "eva".into() });
    node.new_session();
    node.set_denial("phone", true);
    node.restrict(&["staff", "guests"]);
    let app_passwords = Change::mark(symbolon_core::state::RevocationMark::AppPasswords("eva"));
    node.flow.world.apply_puts(vec![app_passwords]);
    assert!(node.scan(CONFIRMS).is_empty());

    node.schedule.begin_scan(&node.flow.world.view);
    assert!(!node.schedule.scan_batch(&node.flow.world.view, node.flow.world.clock_reading()));
}

#[test]
fn session_that_signs_in_again_after_its_logout_is_ended_again() {
    let mut node = Node::new();
    for _ in 0..2 {
        let sid = node.open_app();
        assert!(node.scan(CONFIRMS).is_empty());
        assert_eq!(node.states(), [Open]);

        node.set_member(false);
        assert_eq!(node.scan(CONFIRMS), [sid]);
        assert_eq!(node.states(), [Confirmed]);
        node.set_member(true);
    }
}

#[test]
fn sign_in_that_replicates_after_the_loss_is_ended() {
    let mut node = Node::new();
    let on_another_node = node.authorization();
    node.set_member(false);
    assert!(node.scan(CONFIRMS).is_empty());

    node.flow.apply(on_another_node);
    assert_eq!(node.scan(CONFIRMS).len(), 1);
}

#[test]
fn sign_in_that_replicates_before_its_membership_is_ended_only_if_that_never_arrives() {
    let mut node = Node::new();
    node.set_member(false);
    let stale = node.flow.world.view.cells.clone();
    node.set_member(true);
    let sid = node.open_app();

    node.flow.world.view.cells = stale;
    assert!(node.scan(CONFIRMS).is_empty());
    node.wait_s(DAY_S + 1);
    assert_eq!(node.scan(CONFIRMS), [sid]);
}

#[test]
fn unanswered_token_is_retried_for_a_week_and_again_after_a_new_revocation() {
    let mut node = Node::new();
    node.open_app();
    node.set_member(false);
    assert_eq!(node.scan(IS_DOWN).len(), 1);
    assert!(node.scan(IS_DOWN).is_empty(), "the node backs off");
    assert!(node.schedule.failures().is_empty(), "a brief outage raises no alarm");

    node.wait_s(6 * DAY_S);
    assert_eq!(node.scan(IS_DOWN).len(), 1);
    assert_eq!(node.states(), [Retrying]);
    assert!(matches!(&node.schedule.failures()[..], [failure] if failure.app == "web" && failure.user == "eva"));
    node.wait_s(DAY_S);
    assert!(node.scan(CONFIRMS).is_empty());
    assert_eq!(node.states(), [Failed]);
    assert!(node.schedule.failures().is_empty());

    node.change(&EndSessions { user: "eva".into() });
    assert_eq!(node.scan(CONFIRMS).len(), 1);
    assert_eq!(node.states(), [Confirmed]);
}

#[test]
fn sign_out_and_loss_of_access_send_one_token() {
    let mut node = Node::new();
    node.open_app();
    let session = node.flow.session();
    node.flow.world.view.entries.insert(session.expires, EntryId::session(session.sid), Default::default());
    node.set_member(false);

    assert!(node.scan(CONFIRMS).is_empty());
    node.send(&SendLogoutTokens { sid: session.sid }, IS_DOWN);
    assert_eq!(node.states(), [Retrying]);
    assert_eq!(node.send(&SendLogoutTokens { sid: session.sid }, CONFIRMS).len(), 1);
    assert!(node.scan(CONFIRMS).is_empty());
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
    assert_eq!(node.scan(CONFIRMS), sids[..MAX_APP_SESSIONS]);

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
                let Work::SendLogoutToken { app, .. } = work else { panic!("only tokens are sent") };
                sent.insert(app.clone());
                WorkResult::LogoutTokenSent { status: confirms(&app).then_some(200), app }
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

#[test]
fn only_a_success_status_confirms_a_logout() {
    for (status, state) in
        [(204, Confirmed), (302, Retrying), (400, RetryingRejected), (401, Retrying), (500, Retrying)]
    {
        let mut node = Node::new();
        node.open_app();
        node.set_member(false);
        node.scan(Some(status));
        assert_eq!(node.states(), [state], "{status}");
    }
}

#[test]
fn rejected_token_is_retried_for_an_hour_and_reported_for_a_week() {
    for is_signed_out in [false, true] {
        let mut node = Node::new();
        node.open_app();
        node.set_member(false);
        if is_signed_out {
            let session = node.flow.session();
            node.flow.world.view.entries.insert(session.expires, EntryId::session(session.sid), Default::default());
            assert_eq!(node.send(&SendLogoutTokens { sid: session.sid }, REJECTS).len(), 1);
            assert!(node.flow.world.view.pending_logouts().is_empty());
        }
        for _ in 0..2 {
            assert_eq!(node.scan(REJECTS).len(), 1);
            node.wait_s(1800);
        }

        assert!(node.scan(CONFIRMS).is_empty());
        assert_eq!(node.states(), [Rejected]);
        assert!(matches!(&node.schedule.failures()[..], [failure] if failure.is_rejected));
        node.wait_s(7 * DAY_S);
        assert!(node.scan(CONFIRMS).is_empty() && node.schedule.failures().is_empty());

        node.change(&EndSessions { user: "eva".into() });
        assert_eq!(node.scan(CONFIRMS).len(), 1);
        assert_eq!(node.states(), [Confirmed]);
    }
}

#[test]
fn each_loss_of_access_after_a_sign_in_ends_with_one_token_without_a_sid() {
    let mut node = Node::with_subject_logout();
    let sid = node.open_app();
    node.change(&EndSessions { user: "eva".into() });
    node.wait_s(DAY_S);
    assert_eq!(node.scan(CONFIRMS), [sid], "the user may sign in again");

    for _ in 0..2 {
        let sid = node.new_session();
        node.set_member(false);
        assert_eq!(node.scan(CONFIRMS), [sid, Value::Null]);
        node.wait_s(3600);
        assert!(node.scan(CONFIRMS).is_empty());
        node.set_member(true);
    }
}

#[test]
fn confirmed_logout_does_not_cover_a_later_sign_in_while_the_app_had_no_uri() {
    let mut node = Node::with_subject_logout();
    node.new_session();
    node.set_member(false);
    assert_eq!(node.scan(CONFIRMS).len(), 2);
    node.set_member(true);
    node.wait_s(3600);

    node.flow.world.edit_client("web", |web| web.backchannel_logout_uri = None);
    node.new_session();
    node.flow.world.edit_client("web", |web| web.backchannel_logout_uri = Some("https://app.example/out".into()));

    node.set_member(false);
    assert!(matches!(node.scan(CONFIRMS)[..], [Value::String(_), Value::Null]));
}

#[test]
fn token_without_a_sid_is_withdrawn_when_the_user_regains_access() {
    let mut node = Node::with_subject_logout();
    let old = node.new_session();
    node.set_member(false);
    assert_eq!(node.scan(IS_DOWN).len(), 2);

    node.set_member(true);
    node.new_session();
    node.wait_s(3600);
    assert_eq!(node.scan(CONFIRMS), [old]);
}

#[test]
fn deleted_app_receives_its_logouts() {
    let mut node = Node::with_subject_logout();
    let sid = node.open_app();
    node.change(&DeleteClient { id: "web".into() });
    assert_eq!(node.scan(IS_DOWN), [sid.clone(), Value::Null]);

    node.wait_s(3600);
    assert_eq!(node.scan(IS_DOWN).len(), 2);
    assert!(matches!(&node.schedule.failures()[..], [failure] if failure.is_app_deleted));
    assert!(node.flow.world.view.apps_to_clean_up("eva").iter().any(|app| app.id == "web" && app.is_deleted));
    node.wait_s(DAY_S);
    assert_eq!(node.scan(CONFIRMS), [sid, Value::Null]);
    assert!(node.schedule.failures().is_empty(), "the user is no leaver");
}

#[test]
fn record_drops_confirmed_sessions_before_an_older_open_one() {
    let mut node = Node::new();
    let oldest = node.new_session();
    let mut versions = Vec::new();
    let id = node.flow.world.view.app_session_records("eva")[0];
    for _ in 0..2 * MAX_APP_SESSIONS {
        node.wait_s(1);
        node.new_session();
        let session = node.flow.session();
        node.flow.world.view.entries.insert(session.expires, EntryId::session(session.sid), Default::default());
        node.send(&SendLogoutTokens { sid: session.sid }, CONFIRMS);
        versions.extend(node.flow.world.view.entries.get(&id).cloned());
    }

    let last = versions.last().expect("a version");
    assert!(versions.iter().all(|older| id.join(older, last) == *last));
    node.set_member(false);
    assert_eq!(node.scan(CONFIRMS), [oldest]);
}

#[test]
fn app_that_is_added_again_receives_no_token_of_the_deleted_one() {
    for uri in ["https://app.example/out", "https://new.example/out"] {
        let mut node = Node::with_subject_logout();
        let profile = node.flow.world.view.get::<Client>("web").expect("the app").clone();
        let earlier = node.new_session();
        let continued = node.new_session();
        node.change(&DeleteClient { id: "web".into() });

        node.flow.world.apply_puts(vec![Change::reinstate(status::CLIENTS, "web")]);
        let uri = Some(uri.to_owned());
        let is_same_server = uri == profile.backchannel_logout_uri;
        let again =
            Client { creation: Some([7; 16]), is_id_reused: Some(true), backchannel_logout_uri: uri, ..profile };
        node.flow.world.put("web", &again);
        if is_same_server {
            node.flow.apply(node.authorization());
        }

        let view = node.flow.world.view.clone();
        let records = view.app_session_records("eva").into_iter();
        let mut sent = Vec::new();
        for request in records.flat_map(|record| SendAppLogout::all_due(&view, record, node.flow.world.now)) {
            let Outcome::Work(Work::SendLogoutToken { address, text, signer, .. }) = node.flow.world.decide(&request)
            else {
                panic!("a token is due")
            };
            assert_eq!(address, "https://app.example/out");
            sent.push(claims(&signer.sign(text))["sid"].clone());
        }
        assert_eq!(sent, if is_same_server { vec![earlier] } else { vec![continued, earlier, Value::Null] });
    }
}
