//! Tests that a user's connected apps include every app with a token, with or without consent.

use symbolon_core::oauth::RevokeConsent;
use symbolon_core::request::{Outcome, Question, WorkResults};
use symbolon_core::state::{Client, ClientAuthMethod, EntryId, ListedApp, RevocationMark};

use crate::oauth_fixture::flow::{Flow, now_plus_s};
use crate::oauth_fixture::*;

fn connected_apps(flow: &Flow) -> Vec<ListedApp> {
    flow.world.view.apps_of("eva", flow.world.now)
}

fn apps_after_token_expiry(flow: &Flow) -> Vec<ListedApp> {
    flow.world.view.apps_of("eva", flow.world.now.after(flow.world.view.access_ttl()))
}

fn connect_app(flow: &mut Flow, scope: &str) -> String {
    let query = flow.query("").replace("openid+email", scope);
    let code = flow.redirect_params(&query, true)[0].1.clone();
    flow.redeem(&code, "").expect("the code is good").refresh_token.expect("it may have one")
}

fn end_session(flow: &mut Flow) {
    let sid = flow.session().sid;
    flow.world.view.entries.insert(now_plus_s(99_999), EntryId::session(sid), Default::default());
}

#[test]
fn app_without_consent_is_listed_until_its_session_and_its_token_have_ended() {
    let mut flow = Flow::new();
    assert!(connected_apps(&flow).is_empty());
    connect_app(&mut flow, "openid");
    let [app] = &connected_apps(&flow)[..] else { panic!("one app") };
    assert_eq!((&*app.client, &*app.name, app.stays_connected), ("web", "An application", false));
    connect_app(&mut flow, "openid");
    assert_eq!(connected_apps(&flow).len(), 1, "however often it comes");
    assert_eq!(apps_after_token_expiry(&flow).len(), 1);
    end_session(&mut flow);
    assert_eq!(connected_apps(&flow).len(), 1, "its access token is still valid");
    assert!(apps_after_token_expiry(&flow).is_empty());
}

#[test]
fn app_with_offline_access_stays_listed_after_sign_out() {
    let mut flow = Flow::new();
    let token = connect_app(&mut flow, "openid+offline_access");
    end_session(&mut flow);
    let [app] = &apps_after_token_expiry(&flow)[..] else { panic!("one app") };
    assert!(app.stays_connected);

    // She removes it.
    let question = RevokeConsent { user: "eva".into(), client: "web".into() };
    let Outcome::Missing(wanted, ()) = flow.world.decide(&question) else {
        panic!("peers may know what she allowed")
    };
    let mut known = WorkResults::default();
    known.record_not_found(wanted);
    let on = flow.world.context(&known);
    let Outcome::Done { changes, .. } = question.decide(&on) else { panic!("it ends") };
    let mark = RevocationMark::Access { user: "eva", client: "web" };
    assert!(changes.iter().any(|change| change.cell() == Some(&mark.cell())));
    flow.world.write_mark(mark);
    assert!(connected_apps(&flow).is_empty());
    assert_eq!(flow.refresh(&basic("web", SECRET), &token, "").map(drop), Err("invalid_grant"));
}

#[test]
fn app_without_refresh_tokens_is_listed_while_it_has_a_session_or_a_token() {
    for scope in ["openid", "openid+offline_access"] {
        let mut flow = Flow::new();
        let grants = ["authorization_code".to_owned()].into();
        let redirect_uris = vec![flow::APP_REDIRECT_URI.to_owned()];
        let app = Client { grants, redirect_uris, ..client(ClientAuthMethod::SecretBasic, &["read"]) };
        flow.world.register("web", app);
        let code = flow.redirect_params(&flow.query("").replace("openid+email", scope), true)[0].1.clone();
        let tokens = flow.redeem(&code, "").expect("the code is good");
        assert_eq!(tokens.refresh_token, None);

        end_session(&mut flow);
        let [app] = &connected_apps(&flow)[..] else { panic!("one app") };
        assert!(flow.userinfo(&tokens).is_ok() && !app.stays_connected);
        assert!(apps_after_token_expiry(&flow).is_empty());
    }
}
