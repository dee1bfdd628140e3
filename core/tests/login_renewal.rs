//! Signing in again: when the former session continues, and that a sign-out outlives all its cookies.

use symbolon_core::admin::{EndListedSession, EndSession};
use symbolon_core::config::{MAX_EARLIER_SIGN_INS, MAX_SESSION_AGE, MAX_STAY_TTL};
use symbolon_core::login::{
    AddToSessionList, IssueBrowserSession, OpenSession, RenewSession, RenewedSession, Session,
};
use symbolon_core::oauth::{Authorization, Authorize, ConfirmSignIn, LogoutOutcome, SignOut};
use symbolon_core::request::{Change, Outcome, Question};
use symbolon_core::state::{EntryId, Profile, SessionClients, Sub};

use crate::oauth_fixture::flow::{EVA, Flow, now_plus_s};
use crate::oauth_fixture::{NOW, claims};

const HOUR_S: u64 = 3600;
const DAY_S: u64 = 24 * HOUR_S;
const ADAM: Sub = Sub([8; 16]);

/// Decides a question, and applies its changes.
fn execute<Q: Question>(flow: &mut Flow, question: Q) -> Q::Answer {
    let Outcome::Done { answer, changes } = flow.world.decide(&question) else { panic!("{} is undecided", Q::NAME) };
    for change in changes {
        match change {
            Change::Invalidate { entry, expiry, .. } => {
                flow.world.view.entries.insert(expiry, entry, Default::default());
            }
            change => flow.apply(vec![change]),
        }
    }
    answer
}

/// Signs in with a passkey in the browser of the flow, which keeps the new cookie.
fn sign_in_as(flow: &mut Flow, (user, sub): (&str, Sub), stays: bool) -> RenewedSession {
    let (_, session) = flow.world.issue_session(user, sub, &["hwk", "mfa"]);
    let session = execute(flow, IssueBrowserSession { session, stays }).expect("the node is ready").session;
    let former = flow.cookie.clone().into();
    let renewed = execute(flow, RenewSession { session, former }).expect("the node is ready");
    flow.cookie = renewed.logged_in.cookie.to_string();
    renewed
}

fn sign_in(flow: &mut Flow, stays: bool) -> Session {
    sign_in_as(flow, ("eva", EVA), stays).logged_in.session
}

fn open_session(flow: &mut Flow, cookie: &str) -> Option<Session> {
    execute(flow, OpenSession { cookie: cookie.to_owned().into() }).ok()
}

#[test]
fn same_user_continues_the_session_and_the_former_cookie_gains_nothing() {
    let mut flow = Flow::new();
    let (first, first_cookie) = (flow.session(), flow.cookie.clone());
    flow.world.now = now_plus_s(HOUR_S);
    let RenewedSession { logged_in, replaced } = sign_in_as(&mut flow, ("eva", EVA), true);
    let second = flow.session();
    assert_eq!((&logged_in.session, replaced), (&second, None));
    assert_eq!((second.sid, second.began, second.authenticated), (first.sid, NOW, now_plus_s(HOUR_S)));
    assert_eq!((second.expires, second.stays), (now_plus_s(HOUR_S).after(MAX_STAY_TTL), true));
    assert_eq!(second.amr, ["hwk", "mfa"]);
    assert_eq!(open_session(&mut flow, &first_cookie), Some(first));

    let third = sign_in(&mut flow, false);
    assert_eq!((third.sid, third.expires, third.stays), (second.sid, now_plus_s(9 * HOUR_S), false));
    (0..MAX_EARLIER_SIGN_INS).for_each(|_| drop(sign_in(&mut flow, false)));
    assert_eq!(flow.session().earlier_sign_ins.len(), MAX_EARLIER_SIGN_INS);
}

#[test]
fn other_sign_ins_start_a_new_session_and_replace_only_an_open_one() {
    type SetupFn = fn(&mut Flow);
    let sign_out: SetupFn = |flow| {
        let sid = flow.session().sid;
        execute(flow, EndSession { sid, expires: None }).expect("any id can be ended");
    };
    let cases: [(&str, SetupFn, (&str, Sub), bool); 5] = [
        ("another user", |_| {}, ("adam", ADAM), true),
        ("another user with the same name", |_| {}, ("eva", ADAM), true),
        ("signed out", sign_out, ("eva", EVA), false),
        ("expired", |flow| flow.world.now = now_plus_s(9 * HOUR_S), ("eva", EVA), false),
        ("malformed", |flow| flow.cookie = "planted".into(), ("eva", EVA), false),
    ];
    for (case, prepare, user, is_replaced) in cases {
        let mut flow = Flow::new();
        flow.world.put("adam", &Profile::default());
        flow.world.put("adam", &ADAM);
        let former = flow.session();
        prepare(&mut flow);
        let RenewedSession { logged_in, replaced } = sign_in_as(&mut flow, user, false);
        assert_ne!(logged_in.session.sid, former.sid, "{case}");
        assert_eq!(replaced, is_replaced.then_some(former), "{case}");
    }
}

#[test]
fn a_session_is_replaced_instead_of_extended_beyond_its_maximum_age() {
    let mut flow = Flow::new();
    let first = sign_in(&mut flow, true);
    for (day, is_continued) in [(20, true), (31, true), (32, false)] {
        flow.world.now = now_plus_s(day * DAY_S);
        let RenewedSession { logged_in, replaced } = sign_in_as(&mut flow, ("eva", EVA), true);
        assert_eq!(
            (logged_in.session.sid == first.sid, replaced.is_none()),
            (is_continued, is_continued),
            "day {day}"
        );
        assert_eq!(logged_in.session.expires, flow.world.now.after(MAX_STAY_TTL));
    }
}

#[test]
fn every_kind_of_sign_out_lasts_for_the_maximum_age_of_a_session() {
    for kind in ["cookie", "id", "list"] {
        let mut flow = Flow::new();
        let session = flow.session();
        let (sid, expires) = (session.sid, session.expires);
        execute(&mut flow, AddToSessionList { session, browser: 0, address: None });
        let ended = match kind {
            "list" => execute(&mut flow, EndListedSession { user: "eva".into(), sid }),
            _ => execute(&mut flow, EndSession { sid, expires: (kind == "cookie").then_some(expires) }),
        };
        ended.expect("the session can be ended");
        let kept = flow.world.view.entries.expiry(&EntryId::session(sid)).expect("it is recorded");
        assert!(kept >= NOW.after(MAX_SESSION_AGE), "{kind}");
    }
}

#[test]
fn an_expired_cookie_still_signs_out_while_an_earlier_one_is_valid() {
    let mut flow = Flow::new();
    for stays in [true, false] {
        let session = sign_in(&mut flow, stays);
        execute(&mut flow, AddToSessionList { session, browser: 0, address: None });
    }
    let (sid, cookie) = (flow.session().sid, flow.cookie.clone());
    flow.world.now = now_plus_s(9 * HOUR_S);
    assert_eq!(open_session(&mut flow, &cookie), None);
    let leaving = execute(&mut flow, SignOut { query: String::new(), cookie: Some(cookie.into()) });
    assert!(matches!(leaving, LogoutOutcome::Ask(session) if session.sid == sid));
    let RenewedSession { logged_in, replaced } = sign_in_as(&mut flow, ("eva", EVA), false);
    assert_ne!(logged_in.session.sid, sid);
    assert_eq!(replaced.map(|session| session.sid), Some(sid));
}

#[test]
fn the_record_of_clients_is_extended_even_where_it_has_not_arrived() {
    for has_arrived in [true, false] {
        let mut flow = Flow::new();
        flow.world.edit_client("web", |web| web.backchannel_logout_uri = Some("https://app.example/out".into()));
        let visit = Authorize::new(&flow.query(""), Some(flow.cookie.clone().into()));
        let Outcome::Done { changes, .. } = flow.world.decide(&visit) else { panic!("it is decided") };
        flow.apply(if has_arrived { changes.clone() } else { Vec::new() });
        let session = sign_in(&mut flow, true);
        flow.apply(changes);
        let view = &flow.world.view;
        assert_eq!(view.entries.expiry(&SessionClients::entry_id(session.sid)), Some(session.expires));
        assert!(view.session_clients(session.sid).is_some_and(|clients| clients.apps.contains_key("web")));
    }
}

#[test]
fn the_proof_of_a_fresh_sign_in_is_valid_only_with_the_new_cookie() {
    let mut flow = Flow::new();
    let (former, query) = (flow.cookie.clone(), flow.query("&prompt=login"));
    flow.world.now = now_plus_s(60);
    let session = sign_in(&mut flow, false);
    let proven = execute(&mut flow, ConfirmSignIn { query, session }).expect("the node can sign");
    assert_eq!(flow.redirect_params(&proven, true)[0].0, "code");
    flow.cookie = former;
    assert!(matches!(flow.authorize(&proven, true), Authorization::SignIn { .. }));
}

#[test]
fn an_id_token_without_sid_is_a_hint_for_the_continued_session_only() {
    let mut flow = Flow::new();
    let code = flow.code();
    let id_token = flow.redeem(&code, "").expect("the code is valid").id_token.expect("an ID token");
    assert!(claims(&id_token)["sid"].is_null());
    let leave = |flow: &mut Flow| {
        let cookie = Some(flow.cookie.clone().into());
        execute(flow, SignOut { query: format!("id_token_hint={id_token}"), cookie })
    };
    flow.world.now = now_plus_s(60);
    sign_in(&mut flow, false);
    assert!(matches!(leave(&mut flow), LogoutOutcome::AtOnce(Some(_), None)));
    flow.cookie = Flow::sign_in(&flow.world);
    assert!(matches!(leave(&mut flow), LogoutOutcome::Ask(_)));
}
