//! Tests the parameters of authorization requests, and user consent.

use serde_json::{Value as Json, json};
use symbolon_core::admin::EndSessions;
use symbolon_core::oauth::{
    Authorization, Authorize, ConsentPrompt, GrantConsent, PushRequest, RevokeConsent, pkce_challenge,
};
use symbolon_core::request::{Change, Outcome, Question, WorkResults};
use symbolon_core::state::{Client, Consent, DataKey, Profile, RevocationMark, Sub};

use crate::oauth_fixture::flow::{APP_REDIRECT_URI, EVA, Flow, VERIFIER, client_request, now_plus_s};
use crate::oauth_fixture::*;

/// Eva consents, and the authorization request continues.
fn give_consent(flow: &mut Flow, prompt: &ConsentPrompt) -> Option<String> {
    let question = GrantConsent { request: prompt.request.clone(), cookie: flow.cookie.clone().into() };
    let Outcome::Done { answer, changes } = flow.world.decide(&question) else { panic!("nothing is missing") };
    flow.world.apply_puts(changes);
    answer
}

#[track_caller]
fn consent_prompt(flow: &Flow, query: &str) -> ConsentPrompt {
    match flow.authorize(query, true) {
        Authorization::Consent(prompt) => *prompt,
        other => panic!("{other:?}"),
    }
}

fn push_request(flow: &Flow, who: &str, form: &str) -> Result<String, &'static str> {
    flow.world
        .answer(&PushRequest(client_request(who, form)))
        .map(|pushed| pushed.request_uri)
        .map_err(|error| error.error)
}

#[test]
fn consent_is_requested_once_for_the_same_access() {
    let mut flow = Flow::new();
    flow.world.edit_client("web", |web| web.consent_required = Some(true));
    let query = flow.query("");
    assert_eq!(flow.redirect_params(&flow.query("&prompt=none"), true)[0].1, "consent_required");
    let prompt = consent_prompt(&flow, &query);
    let scopes: Vec<_> = prompt.scopes.iter().map(|(name, _, is_new)| (name.as_str(), *is_new)).collect();
    assert_eq!(scopes, [("email", false), ("openid", false), ("read", false)]);
    assert_eq!((prompt.place.as_str(), prompt.user.as_str()), ("app.example", "eva"));

    let next = give_consent(&mut flow, &prompt).expect("she saw the page");
    assert_eq!(flow.redirect_params(&next, true)[0].0, "code");
    assert_eq!(flow.redirect_params(&query, true)[0].0, "code", "she is not asked again");
    assert_eq!(flow.redirect_params(&flow.query("&prompt=none"), true)[0].0, "code");
    // The app wants more than eva allowed, so eva is asked again and sees what is new.
    let more = query.replace("email+read", "email+read+phone");
    let prompt = consent_prompt(&flow, &more);
    assert!(prompt.scopes.iter().all(|(name, _, is_new)| *is_new == (name == "phone")), "{prompt:?}");
    let claims = flow.query("&claims=%7B%22userinfo%22%3A%7B%22phone_number%22%3Anull%7D%7D");
    assert_eq!(consent_prompt(&flow, &claims).claims, ["phone_number".to_owned()].into());
    assert!(matches!(flow.authorize(&flow.query("&prompt=consent"), true), Authorization::Consent(_)));
}

#[test]
fn consent_is_revoked_by_a_mark_and_bound_to_its_session() {
    let mut flow = Flow::new();
    flow.world.edit_client("web", |web| web.consent_required = Some(true));
    let query = flow.query("");
    let prompt = consent_prompt(&flow, &query);
    // Consent cannot be given without having seen the page, or from another session.
    let unseen = ConsentPrompt { request: query.clone(), ..prompt.clone() };
    assert_eq!(give_consent(&mut flow, &unseen), None);
    let eva = std::mem::replace(&mut flow.cookie, Flow::sign_in(&flow.world));
    assert_eq!(give_consent(&mut flow, &prompt), None, "this is another session");
    flow.cookie = eva;
    let other = ConsentPrompt { request: prompt.request.replace("state=s+1", "state=s+2"), ..prompt.clone() };
    assert_eq!(give_consent(&mut flow, &other), None, "this is another request");
    give_consent(&mut flow, &prompt).expect("she saw the page");
    assert!(flow.world.view.get::<Consent>(&Consent::id("eva", "web")).is_some());

    let access = RevocationMark::Access { user: "eva", client: "web" };
    let code = flow.code();
    let tokens = flow.redeem(&code, "").expect("the code is good");
    assert!(flow.userinfo(&tokens).is_ok());
    flow.world.write_mark(access);
    assert!(matches!(flow.authorize(&query, true), Authorization::Consent(_)), "she took it back");
    assert!(flow.userinfo(&tokens).is_err(), "and what the app had is void");
}

#[test]
fn user_can_revoke_an_apps_access() {
    let mut flow = Flow::new();
    flow.world.edit_client("web", |web| web.consent_required = Some(true));
    let prompt = consent_prompt(&flow, &flow.query(""));
    give_consent(&mut flow, &prompt).expect("she saw the page");
    let clients = |flow: &Flow, user| flow.world.view.consents(user).map(|(id, _)| id.to_owned()).collect::<Vec<_>>();
    assert_eq!((clients(&flow, "eva"), clients(&flow, "ev")), (vec!["web".to_owned()], Vec::new()));

    let take_back = |user: &str, client: &str| RevokeConsent { user: user.into(), client: client.into() };
    for nothing in [take_back("adam", "web"), take_back("eva", "phone")] {
        assert!(matches!(flow.world.decide(&nothing), Outcome::Missing(..)), "peers may know of it");
    }
    // An app may hold tokens without having asked for consent.
    let mut known = WorkResults::default();
    known.record_not_found(flow.world.view.newer_lookup(DataKey::Consent(Consent::id("eva", "phone"))));
    let on = flow.world.context(&known);
    let Outcome::Done { changes, .. } = take_back("eva", "phone").decide(&on) else { panic!("it is an app") };
    assert!(matches!(changes[..], [Change::Remove(_), Change::Put(..)]), "{changes:?}");

    let Outcome::Done { changes, .. } = flow.world.decide(&take_back("eva", "web")) else { panic!("she allowed it") };
    let access = RevocationMark::Access { user: "eva", client: "web" }.cell();
    let [Change::Remove(cell), Change::Put(mark, _)] = &changes[..] else { panic!("{changes:?}") };
    assert_eq!((&*cell.id, mark), (Consent::id("eva", "web").as_str(), &access));
    // Ending all sessions also removes the consent.
    let Outcome::Done { changes, .. } = flow.world.decide(&EndSessions { user: "eva".into() }) else {
        panic!("done")
    };
    let [Change::Put(..), Change::Remove(gone), ..] = &changes[..] else { panic!("{changes:?}") };
    assert_eq!(gone, cell);
}

#[test]
fn impersonable_client_requires_consent_each_time() {
    let mut flow = Flow::new();
    let query =
        flow.query("").replace("client_id=web&redirect_uri=https%3A%2F%2Fapp.example%2Fback", "client_id=phone");
    let prompt = consent_prompt(&flow, &query);
    let next = give_consent(&mut flow, &prompt).expect("she saw the page");
    assert!(matches!(flow.authorize(&next, true), Authorization::Back(_)));
    assert!(matches!(flow.authorize(&query, true), Authorization::Consent(_)), "nothing is remembered");
}

#[test]
fn authorization_response_can_be_signed() {
    let flow = Flow::new();
    let back = flow.redirect_params(&flow.query("&response_mode=jwt"), true);
    assert_eq!((back.len(), back[0].0.as_str()), (1, "response"));
    let payload =
        flow.world.view.verify_jws("JWT", &back[0].1, flow.world.now).expect("it is signed by a key of ours");
    assert_eq!((&payload["aud"], &payload["iss"], &payload["state"]), (&json!("web"), &json!(ISSUER), &json!("s 1")));
    assert!(payload["code"].is_string());
    let refused = flow.redirect_params(&flow.query("&response_mode=query.jwt&prompt=none+login"), true);
    assert_eq!(claims(&refused[0].1)["error"], "invalid_request");
}

#[test]
fn a_pushed_request_gives_one_code_to_its_own_client() {
    let mut flow = Flow::new();
    let web = basic("web", SECRET);
    let form = flow.query("").replace("client_id=web&", "");
    let uri = push_request(&flow, &web, &form).expect("the request is good");
    let query = format!("client_id=web&{}", serde_urlencoded::to_string([("request_uri", &uri)]).expect("a pair"));
    // A pushed request may be read twice, and the sign-in may outlast it.
    let Authorization::SignIn { request, .. } = flow.authorize(&query, false) else { panic!("nobody is signed in") };
    assert!(matches!(flow.authorize(&query, false), Authorization::SignIn { .. }));
    let stranger = query.replace("client_id=web", "client_id=phone");
    assert!(matches!(flow.authorize(&stranger, true), Authorization::Broken { .. }));
    flow.world.now = now_plus_s(81);
    assert!(matches!(flow.authorize(&query, true), Authorization::Broken { .. }), "it is late");
    let question = Authorize::new(&request, Some(flow.cookie.clone().into()));
    let Outcome::Done { answer: Authorization::Back(address), changes } = flow.world.decide(&question) else {
        panic!("it goes on")
    };
    assert!(address.starts_with(&format!("{APP_REDIRECT_URI}?code=")));
    let [Change::Invalidate { entry, expiry, .. }] = &changes[..] else { panic!("{changes:?}") };
    flow.world.view.entries.insert(*expiry, *entry, Default::default());
    assert!(matches!(flow.authorize(&request, true), Authorization::Broken { .. }), "it gave its code");

    // Pages take the language that the app asks for from the URL.
    let uri = push_request(&flow, &web, &format!("{form}&ui_locales=de+fr")).expect("the request is good");
    let query = format!("client_id=web&{}", serde_urlencoded::to_string([("request_uri", &uri)]).expect("a pair"));
    let Authorization::SignIn { request, .. } = flow.authorize(&query, false) else { panic!("nobody is signed in") };
    assert!(request.starts_with(&format!("{query}&ui_locales=de+fr&progress=")), "{request}");
    let Authorization::SignIn { request, .. } = flow.authorize(&request, false) else { panic!("it goes on") };
    assert_eq!(request.matches("ui_locales").count(), 1);

    assert_eq!(push_request(&flow, &basic("web", "wrong"), &form), Err("invalid_client"));
    assert_eq!(push_request(&flow, &web, &format!("{form}&request_uri=x")), Err("invalid_request"));
    assert_eq!(push_request(&flow, &web, &form.replace("app.example", "evil.example")), Err("invalid_request"));
    assert_eq!(push_request(&flow, &web, &form.replace("S256", "plain")), Err("invalid_request"));
    flow.world.edit_client("web", |web| web.require_pushed_authorization_requests = Some(true));
    assert_eq!(flow.redirect_params(&flow.query(""), true)[0].1, "invalid_request", "it has to push");
}

#[test]
fn an_app_gets_the_claims_that_it_names_and_no_others() {
    let mut flow = Flow::new();
    let claims =
        json!({ "userinfo": { "email": { "essential": true } }, "id_token": { "email": null, "name": null } });
    let claims = serde_urlencoded::to_string([("claims", claims.to_string())]).expect("a pair");
    let query = flow.query(&format!("&{claims}")).replace("openid+email+read", "openid");
    let code = flow.redirect_params(&query, true)[0].1.clone();
    let tokens = flow.redeem(&code, "").expect("the code is good");
    let id = id_token_claims(&tokens);
    assert_eq!((&id["email"], id.get("name")), (&"eva@example.org".into(), None), "she has no name here");
    let payload = flow.userinfo(&tokens).expect("the token is good");
    assert_eq!(payload, json!({ "sub": EVA.to_string(), "email": "eva@example.org" }));
    for wrong in ["x", "[]", "{\"userinfo\":1}"] {
        let wrong = serde_urlencoded::to_string([("claims", wrong)]).expect("a pair");
        assert_eq!(flow.redirect_params(&flow.query(&format!("&{wrong}")), true)[0].1, "invalid_request");
    }
    let sub = |sub: &str| {
        let claims = json!({ "id_token": { "sub": { "value": sub } } }).to_string();
        let claims = serde_urlencoded::to_string([("claims", claims)]).expect("a pair");
        flow.redirect_params(&flow.query(&format!("&prompt=none&{claims}")), true)[0].0.clone()
    };
    assert_eq!([sub(&EVA.to_string()), sub("somebody")], ["code", "error"]);
}

fn id_token_claims(tokens: &symbolon_core::oauth::TokenReply) -> serde_json::Value {
    claims(tokens.id_token.as_deref().expect("openid was asked for"))
}

#[test]
fn authorization_response_supports_form_post() {
    let flow = Flow::new();
    let fields = |query: &str| match flow.authorize(query, true) {
        Authorization::Post { address, fields, .. } if address == APP_REDIRECT_URI => fields,
        other => panic!("{other:?}"),
    };
    let good = fields(&flow.query("&response_mode=form_post"));
    assert_eq!(good.iter().map(|(name, _)| *name).collect::<Vec<_>>(), ["code", "state", "iss"]);
    let refused = Authorize::denial_query(&flow.query("&response_mode=form_post"));
    assert_eq!(fields(&refused)[0], ("error", "access_denied".to_owned()));
    assert_eq!(flow.redirect_params(&Authorize::denial_query(&flow.query("")), true)[0].1, "access_denied");
}

#[test]
fn only_authenticated_client_may_omit_pkce() {
    let mut flow = Flow::new();
    let challenge = format!("&code_challenge={}&code_challenge_method=S256", pkce_challenge(VERIFIER));
    let query = flow.query("").replace(&challenge, "");
    assert_eq!(flow.redirect_params(&query, true)[0].1, "invalid_request");
    flow.world.edit_client("web", |web| web.pkce_optional = Some(true));
    let code = flow.redirect_params(&query, true)[0].1.clone();
    let web = basic("web", SECRET);
    let stolen = format!("redirect_uri={APP_REDIRECT_URI}&code_verifier={VERIFIER}");
    assert_eq!(flow.redeem_as(&web, &code, &stolen).map(|_| ()), Err("invalid_grant"), "there was no challenge");
    assert!(flow.redeem_as(&web, &code, &format!("redirect_uri={APP_REDIRECT_URI}")).is_ok());
    let mut phone = flow.world.view.get::<Client>("phone").expect("it is registered").clone();
    phone.pkce_optional = Some(true);
    flow.world.register("phone", phone);
    let public = query.replace("client_id=web&redirect_uri=https%3A%2F%2Fapp.example%2Fback", "client_id=phone");
    let Authorization::Back(address) = flow.authorize(&public, true) else { panic!("it is refused") };
    assert!(address.contains("error=invalid_request"));
}

/// Examples of `authorization_details`, with which an app asks for single actions.
const BIDI_OVERRIDE: &str = "[{\"type\":\"payment\",\"amount\":\"\u{202e}001\"}]";
const PAYMENT: &str = r#"{"type":"payment","amount":"12.50 EUR","to":"The shop"}"#;

#[test]
fn authorization_details_are_granted_as_requested() {
    let mut flow = Flow::new();
    let with = |details: &str| {
        let details = serde_urlencoded::to_string([("authorization_details", details)]).expect("a pair");
        format!("&{details}")
    };
    let query = flow.query(&with(&format!("[{PAYMENT}]")));
    let refused = flow.redirect_params(&query, true);
    assert_eq!(refused[0].1, "invalid_authorization_details", "its profile does not allow the type");

    flow.world.edit_client("web", |web| web.authorization_details_types = vec!["payment".to_owned()]);
    for wrong in ["{}", "[1]", r#"[{"type":"other"}]"#, r#"[{"to":"x"}]"#, BIDI_OVERRIDE, "no JSON"] {
        let refused = flow.redirect_params(&flow.query(&with(wrong)), true);
        assert_eq!(refused[0].1, "invalid_authorization_details", "{wrong}");
    }
    let prompt = consent_prompt(&flow, &query);
    assert_eq!(prompt.details, [("payment".to_owned(), r#"amount: "12.50 EUR", to: "The shop""#.to_owned())]);
    for _ in 0..2 {
        let code = flow.consented_code(&query);
        let tokens = flow.redeem(&code, "").expect("she allowed it");
        let payment: Json = serde_json::from_str(PAYMENT).expect("JSON");
        assert_eq!(tokens.authorization_details, std::slice::from_ref(&payment));
        assert_eq!(claims(&tokens.access_token)["authorization_details"][0], payment);
        assert_eq!(flow.world.introspect_json(&tokens.access_token)["authorization_details"][0], payment);
        let refresh = tokens.refresh_token.expect("the app may have one");
        let again = flow.refresh(&basic("web", SECRET), &refresh, &with(&format!("[{PAYMENT}]")));
        assert_eq!(again.expect("the same").authorization_details, [payment]);
        let other = with(r#"[{"type":"payment","amount":"1000 EUR","to":"The shop"}]"#);
        assert_eq!(
            flow.refresh(&basic("web", SECRET), &refresh, &other).map(drop),
            Err("invalid_authorization_details")
        );
        let twice = flow.refresh(&basic("web", SECRET), &refresh, &with(&format!("[{PAYMENT},{PAYMENT}]")));
        assert_eq!(twice.expect("a part of it").authorization_details.len(), 1, "one payment stays one");
        let none = flow.refresh(&basic("web", SECRET), &refresh, &with("[]"));
        assert!(none.expect("the same without").authorization_details.is_empty());
    }
    let code = flow.consented_code(&query);
    flow.world.edit_client("web", |web| web.authorization_details_types.clear());
    let late = flow.redeem(&code, "").expect("the code is good");
    assert!(late.authorization_details.is_empty(), "its profile does not allow that any more");
}

#[test]
fn logo_is_shown_only_for_trusted_apps() {
    let mut flow = Flow::new();
    flow.world.edit_client("web", |web| {
        web.logo_uri = Some("https://app.example/logo.png".to_owned());
        web.consent_required = Some(true);
    });
    let query = flow.query("");
    assert_eq!(consent_prompt(&flow, &query).app.logo_uri.as_deref(), Some("https://app.example/logo.png"));
    flow.world.edit_client("web", |web| web.is_self_registered = Some(true));
    assert_eq!(consent_prompt(&flow, &query).app.logo_uri, None, "anybody may have registered it");
}

#[test]
fn approved_request_yields_no_code_for_another_user_or_more_scopes() {
    let mut flow = Flow::new();
    flow.world.edit_client("web", |web| web.consent_required = Some(true));
    let prompt = consent_prompt(&flow, &flow.query(""));
    let approved = give_consent(&mut flow, &prompt).expect("the page was shown");
    assert_eq!(flow.redirect_params(&approved, true)[0].0, "code");

    let wider = approved.replace("email+read", "email+read+phone");
    assert!(matches!(flow.authorize(&wider, true), Authorization::Consent(_)));

    let adam = Sub([8; 16]);
    flow.world.put("adam", &Profile::default());
    flow.world.put("adam", &adam);
    flow.cookie = flow.world.issue_session("adam", adam, &["pwd"]).0;
    assert_eq!(consent_prompt(&flow, &approved).user, "adam");
}

#[test]
fn code_cannot_be_redeemed_for_other_authorization_details() {
    let mut flow = Flow::new();
    flow.world.edit_client("web", |web| web.authorization_details_types = vec!["payment".to_owned()]);
    let payment = |amount: u64| format!(r#"&authorization_details=[{{"type":"payment","amount":{amount}}}]"#);
    let code = flow.consented_code(&flow.query(&payment(5)));

    assert_eq!(flow.redeem(&code, &payment(500)).err(), Some("invalid_authorization_details"));
    assert!(flow.redeem(&code, &payment(5)).is_ok());
}
