//! Tests that a user who may not use an app sees a denial instead of a code, and that the app's existing tokens
//! reveal nothing about them.

use serde_json::json;
use symbolon_core::admin::EditClient;
use symbolon_core::oauth::{Authorization, GrantedTokens, Introspection, IssueToken, TokenReply};
use symbolon_core::state::{
    AppDenial, AppRule, Authenticator, Client, ClientAuthMethod, DenialReason, ExchangeRule, SecondFactor,
};

use crate::oauth_fixture::flow::EVA;
use crate::oauth_fixture::flow::{Flow, client_request};
use crate::oauth_fixture::*;

const EXCHANGE_GRANT: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
const ACCESS_TOKEN_TYPE: &str = "urn:ietf:params:oauth:token-type:access_token";
const PAYROLL: &str = "https://payroll.example";

fn deny_all() -> AppRule {
    AppRule { groups: Some(Default::default()), ..AppRule::default() }
}

fn denial() -> AppDenial {
    AppDenial { user: "eva".into(), by: "user ada".into() }
}

#[test]
fn denied_user_sees_the_reason_and_returns_without_a_code() {
    let mut flow = Flow::new();
    flow.world.put("web", &deny_all());
    let Authorization::Barred(turned) = flow.authorize(&flow.query(""), true) else { panic!("she may not use it") };
    assert_eq!((turned.user.as_str(), &turned.why), ("eva", &DenialReason::InNoGroup(Default::default())));
    let back = flow.redirect_params(&turned.back, true);
    let (error, state) = (("error".to_owned(), "access_denied".to_owned()), ("state".to_owned(), "s 1".to_owned()));
    assert!(back.contains(&error) && back.contains(&state), "{back:?}");
    let silent = flow.redirect_params(&flow.query("&prompt=none"), true);
    assert!(silent.contains(&error) && silent.contains(&state), "{silent:?}");
    assert!(matches!(flow.authorize(&flow.query(""), false), Authorization::SignIn { .. }), "it may be another one");
}

#[test]
fn existing_tokens_stop_working_when_user_is_denied() {
    for shut_out in [&(|flow: &mut Flow| flow.world.put("web", &deny_all())) as &dyn Fn(&mut Flow), &|flow| {
        flow.world.put(&AppDenial::id(EVA, "web"), &denial())
    }] {
        let mut flow = Flow::new();
        let code = flow.code();
        let tokens = flow.redeem(&code, "").expect("she may use it");
        let (refresh, late) = (tokens.refresh_token.clone().expect("it may refresh"), flow.code());
        flow.userinfo(&tokens).expect("she may use it");
        shut_out(&mut flow);
        assert_eq!(flow.redeem(&late, "").expect_err("she may not"), "missing", "peers are asked first");
        assert_eq!(flow.refresh(&basic("web", SECRET), &refresh, "").expect_err("she may not"), "missing");
        assert!(flow.userinfo(&tokens).is_err());
        assert_eq!(flow.world.introspect_json(&tokens.access_token)["active"], false);
    }
}

#[test]
fn app_requiring_second_factor_admits_users_who_have_one() {
    let mut flow = Flow::new();
    flow.world.put("web", &AppRule { second_factor: Some(SecondFactor::Required), ..AppRule::default() });
    let Authorization::Barred(turned) = flow.authorize(&flow.query(""), true) else { panic!("she has none") };
    assert_eq!(turned.why, DenialReason::NoSecondFactor);
    assert_eq!(flow.redirect_params(&flow.query("&prompt=none"), true)[0].1, "interaction_required");
    flow.world.put("eva", &Authenticator { sub: EVA, secret: [1; 20], added: NOW, resets: None });
    assert!(matches!(flow.authorize(&turned.request, true), Authorization::Back(_)), "she goes on");
}

/// The app `web` exchanges its token for one for the payroll.
fn exchange(flow: &Flow, token: &str) -> Result<TokenReply, &'static str> {
    let form = format!("grant_type={EXCHANGE_GRANT}&subject_token={token}&subject_token_type={ACCESS_TOKEN_TYPE}");
    flow.world
        .answer(&IssueToken(client_request(&basic("web", SECRET), &form)))
        .map(GrantedTokens::sign)
        .map_err(|error| error.error)
}

#[test]
fn token_exchange_cannot_bypass_an_access_rule() {
    let mut flow = Flow::new();
    let web = flow.world.view.get::<Client>("web").expect("it is registered").clone();
    let grants = web.grants.iter().cloned().chain([EXCHANGE_GRANT.to_owned()]).collect();
    flow.world.register("web", Client { grants, ..web });
    let payroll = client(ClientAuthMethod::SecretBasic, &["read"]);
    flow.world.register("payroll", Client { audience: vec![PAYROLL.into()], ..payroll });
    let rule = ExchangeRule { audience: [PAYROLL.to_owned()].into(), scopes: ["read".to_owned()].into() };
    flow.world.put("web", &rule);
    let code = flow.code();
    let first = flow.redeem(&code, "").expect("she may use it").access_token;
    let second = exchange(&flow, &first).expect("the rule says so").access_token;
    assert_eq!(flow.world.introspect_json(&second)["active"], true);

    flow.world.put(&AppDenial::id(EVA, "payroll"), &denial());
    assert_eq!(exchange(&flow, &first).expect_err("she may not use the payroll"), "invalid_target");
    assert_eq!(flow.world.introspect_json(&second)["active"], false);
    assert_eq!(flow.world.introspect_json(&first)["active"], true, "the app itself is open to her");
}

#[test]
fn token_omits_the_url_of_a_service_that_refuses_its_user() {
    for (method, expected) in [(ClientAuthMethod::SecretBasic, "web"), (ClientAuthMethod::None, PAYROLL)] {
        let mut flow = Flow::new();
        flow.world.edit_client("web", |web| web.audience = vec![PAYROLL.into()]);
        flow.world.register("payroll", Client { audience: vec![PAYROLL.into()], ..client(method, &["read"]) });
        assert_eq!(claims(&flow.tokens().access_token)["aud"], PAYROLL);

        // A public client only calls the service, so its rule says nothing about it.
        flow.world.put("payroll", &deny_all());
        assert_eq!(claims(&flow.tokens().access_token)["aud"], expected);
    }
}

#[test]
fn token_of_another_app_does_not_pass_the_rule_of_its_audience() {
    let mut flow = Flow::new();
    flow.world.edit_client("web", |web| web.audience = vec!["payroll".into()]);
    flow.world.register("payroll", client(ClientAuthMethod::SecretBasic, &["read"]));
    let is_active = |flow: &Flow, token: &str| match flow
        .world
        .introspect(Some(&basic("payroll", SECRET)), &format!("token={token}"))
    {
        Verdict::Done(answer) | Verdict::Missing(_, Ok(answer)) => answer != Introspection::Inactive,
        refused => panic!("{refused:?}"),
    };
    let code = flow.code();
    let before = flow.redeem(&code, "").expect("she may use both apps");
    assert_eq!(claims(&before.access_token)["aud"], "payroll");
    assert!(is_active(&flow, &before.access_token));

    flow.world.put(&AppDenial::id(EVA, "payroll"), &denial());
    assert!(!is_active(&flow, &before.access_token));
    flow.userinfo(&before).expect("she may still use the first app");
    let code = flow.code();
    let after = flow.redeem(&code, "").expect("she may still use the first app");
    assert_eq!(claims(&after.access_token)["aud"], "web");
    let code = flow.code();
    assert_eq!(flow.redeem(&code, "&resource=payroll").err(), Some("invalid_target"));
}

#[test]
fn editing_other_fields_keeps_the_second_factor_requirement() {
    let mut flow = Flow::new();
    for profile in [json!({ "second_factor": "required" }), json!({ "for": null }), json!({ "client_name": "New" })] {
        let edit = EditClient { id: "web".into(), profile };
        let (answer, changes) = flow.world.run(&edit, |work| panic!("{work:?}"));
        answer.expect("the edit is valid");
        flow.world.apply_cell_changes(changes);

        let Authorization::Barred(page) = flow.authorize(&flow.query(""), true) else { panic!("{}", edit.profile) };
        assert_eq!(page.why, DenialReason::NoSecondFactor);
    }
}
