//! The list of apps with access to a person's account has every app with a refresh token, with or without consent.

use symbolon_core::ask::{Change, Context, Known, Outcome, Question};
use symbolon_core::crdt::{Incarnation, NodeId, ReplicaId};
use symbolon_core::oauth::TakeBack;
use symbolon_core::state::{Client, ClientAuthMethod, EntryId, ListedApp, Names, Subject};

use crate::oauth_fixture::flow::{Flow, later};
use crate::oauth_fixture::*;

fn listed(flow: &Flow) -> Vec<ListedApp> {
    flow.world.view.apps_of("eva", flow.world.now)
}

fn connect(flow: &mut Flow, scope: &str) -> String {
    let query = flow.query("").replace("openid+email", scope);
    let code = flow.back(&query, true)[0].1.clone();
    flow.redeem(&code, "").expect("the code is good").refresh_token.expect("it may have one")
}

fn end_session(flow: &mut Flow) {
    let sid = flow.session().sid;
    flow.world.view.entries.insert(later(99_999), EntryId::session(sid), Default::default());
}

#[test]
fn an_app_that_need_not_ask_is_listed_until_the_session_ends() {
    let mut flow = Flow::new();
    assert!(listed(&flow).is_empty());
    connect(&mut flow, "openid");
    let [app] = &listed(&flow)[..] else { panic!("one app") };
    assert_eq!((&*app.client, &*app.name, app.stays_connected), ("web", "An application", false));
    connect(&mut flow, "openid");
    assert_eq!(listed(&flow).len(), 1, "however often it comes");
    end_session(&mut flow);
    assert!(listed(&flow).is_empty(), "its refresh token is no good any more");
}

#[test]
fn an_app_that_stays_connected_is_listed_while_the_person_is_away() {
    let mut flow = Flow::new();
    let token = connect(&mut flow, "openid+offline_access");
    end_session(&mut flow);
    let [app] = &listed(&flow)[..] else { panic!("one app") };
    assert!(app.stays_connected);

    // She removes it.
    let question = TakeBack { user: "eva".into(), client: "web".into() };
    let Outcome::Missing(wanted, ()) = flow.world.decide(&question) else {
        panic!("peers may know what she allowed")
    };
    let mut known = Known::default();
    known.learn_nowhere(wanted);
    let world = &flow.world;
    let on = Context { state: &world.view, known: &known, now: world.reading(), crypto: &world.crypto };
    let Outcome::Done { changes, .. } = question.decide(&on) else { panic!("it ends") };
    let cutoff = Subject::Access { user: "eva", client: "web" }.entry();
    assert!(changes.iter().any(|change| matches!(change, Change::CutOff(entry) if *entry == cutoff)));
    let writer = ReplicaId { node: NodeId([1; 16]), incarnation: Incarnation(1) };
    flow.world.view.entries.insert(later(99_999), cutoff, Names::one(writer, 1).write());
    assert!(listed(&flow).is_empty());
    assert_eq!(flow.refresh(&basic("web", SECRET), &token, "").map(drop), Err("invalid_grant"));
}

#[test]
fn an_app_without_refresh_tokens_is_not_listed() {
    let mut flow = Flow::new();
    let grants = ["authorization_code".to_owned()].into();
    let redirect_uris = vec![flow::APP.to_owned()];
    let app = Client { grants, redirect_uris, ..client(ClientAuthMethod::SecretBasic, &["read"]) };
    flow.world.register("web", app);
    let code = flow.code();
    assert_eq!(flow.redeem(&code, "").expect("the code is good").refresh_token, None);
    assert!(listed(&flow).is_empty());
}
