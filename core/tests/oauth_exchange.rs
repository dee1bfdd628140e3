//! Tests token exchange (RFC 8693): the claims of the new token, rejected requests, and revocation.

use serde_json::{Value as Json, json};
use symbolon_core::oauth::{GrantedTokens, IssueToken, MAX_TOKEN_BYTES, TokenReply};
use symbolon_core::request::Outcome;
use symbolon_core::state::{
    Client, ClientAuthMethod, DataKey, EntryId, EntryValue, ExchangeRule, RevocationMark, RevocationStamp, Scope,
    status,
};

use crate::oauth_fixture::flow::{Flow, client_request, now_plus_s};
use crate::oauth_fixture::*;

const EXCHANGE_GRANT: &str = "urn:ietf:params:oauth:grant-type:token-exchange";
const ACCESS_TOKEN_TYPE: &str = "urn:ietf:params:oauth:token-type:access_token";
const SHOP: &str = "https://shop.example";
const STOCK: &str = "https://stock.example";
const BANK: &str = "https://bank.example";

/// The app `web` calls the shop, which calls the stock, which calls the bank.
fn service_chain() -> Flow {
    let mut flow = Flow::new();
    let world = &mut flow.world;
    world.edit_client("web", |web| web.audience = vec![SHOP.into()]);
    for (id, own, next) in [("shop", SHOP, STOCK), ("stock", STOCK, BANK), ("bank", BANK, SHOP)] {
        let grants = ["client_credentials", EXCHANGE_GRANT].map(str::to_owned).into();
        let service = client(ClientAuthMethod::SecretBasic, &["read", "write"]);
        world.register(id, Client { grants, audience: vec![own.into()], ..service });
        world.put(id, &rule(&[next], &["read", "count", "email", "openid"]));
    }
    world.put("count", &Scope::default());
    flow
}

fn client_token(flow: &Flow, who: &str) -> String {
    let form = "grant_type=client_credentials";
    let Verdict::Done(reply) = flow.world.token(Some(&basic(who, SECRET)), form) else { panic!("{who}") };
    reply.access_token
}

fn request_exchange(flow: &Flow, who: &str, form: &str) -> Result<TokenReply, (&'static str, Option<DataKey>)> {
    let form = format!("grant_type={EXCHANGE_GRANT}{form}");
    match flow.world.decide(&IssueToken(client_request(&basic(who, SECRET), &form))) {
        Outcome::Done { answer, changes } => {
            assert!(changes.is_empty(), "an exchange leaves nothing behind");
            answer.map(GrantedTokens::sign).map_err(|error| (error.error, None))
        }
        Outcome::Missing(wanted, answer) => Err((answer.expect_err("it is refused").error, Some(wanted.thing))),
        Outcome::Work(work) => panic!("{work:?}"),
    }
}

fn exchange(flow: &Flow, who: &str, token: &str, more: &str) -> Result<TokenReply, (&'static str, Option<DataKey>)> {
    request_exchange(flow, who, &format!("&subject_token={token}&subject_token_type={ACCESS_TOKEN_TYPE}{more}"))
}

fn is_active(flow: &Flow, token: &str) -> bool {
    flow.world.introspect_json(token)["active"] == true
}

/// An action that ends the grant of the original token.
type RevokeAction = &'static dyn Fn(&mut Flow, &TokenReply);

fn rule(audience: &[&str], scopes: &[&str]) -> ExchangeRule {
    let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
    ExchangeRule { audience: texts(audience), scopes: texts(scopes) }
}

fn actor_params(token: &str) -> String {
    format!("&actor_token={token}&actor_token_type={ACCESS_TOKEN_TYPE}")
}

#[test]
fn exchanged_token_keeps_the_user() {
    let mut flow = service_chain();
    let first = flow.tokens();
    let reply = exchange(&flow, "shop", &first.access_token, "").expect("the rule says so");
    let json = serde_json::to_value(&reply).expect("JSON");
    assert_eq!((&json["issued_token_type"], &json["token_type"]), (&json!(ACCESS_TOKEN_TYPE), &json!("Bearer")));
    assert_eq!((&reply.refresh_token, &reply.id_token), (&None, &None));

    let (had, got) = (claims(&first.access_token), claims(&reply.access_token));
    assert_eq!((&had["aud"], &got["aud"], &got["client_id"]), (&json!(SHOP), &json!(STOCK), &json!("shop")));
    for same in ["sub", "grant", "iss", "exp"] {
        assert_eq!(had[same], got[same], "{same}");
    }
    assert_eq!((&got["scope"], &got["act"]), (&json!("email openid read"), &Json::Null));
    let info = flow.world.introspect_json(&reply.access_token);
    assert_eq!((&info["active"], &info["username"]), (&json!(true), &json!("eva")));
    assert_eq!(flow.userinfo(&reply).expect("openid")["email"], "eva@example.org");
}

#[test]
fn actor_claims_are_nested() {
    let mut flow = service_chain();
    let first = flow.tokens().access_token;
    let second = exchange(&flow, "shop", &first, &actor_params(&client_token(&flow, "shop")))
        .expect("it shows who it is")
        .access_token;
    assert_eq!(claims(&second)["act"], json!({ "sub": "shop" }));
    let kept = exchange(&flow, "stock", &second, "").expect("nobody new acts").access_token;
    assert_eq!(claims(&kept)["act"], json!({ "sub": "shop" }));
    let third =
        exchange(&flow, "stock", &second, &actor_params(&client_token(&flow, "stock"))).expect("it may").access_token;
    assert_eq!(claims(&third)["act"], json!({ "sub": "stock", "act": { "sub": "shop" } }));
    assert_eq!(flow.world.introspect_json(&third)["act"], claims(&third)["act"]);
    assert_eq!(claims(&third)["origin"], "web");

    let mut token = first;
    let hands = ["shop", "stock", "bank"].iter().cycle();
    for (passed, who) in hands.enumerate() {
        match exchange(&flow, who, &token, &actor_params(&client_token(&flow, who))) {
            Ok(reply) => token = reply.access_token,
            Err(error) => {
                assert_eq!((passed, error), (8, ("invalid_request", None)), "a token stays short");
                break;
            }
        }
        assert!(token.len() < MAX_TOKEN_BYTES / 2);
    }
}

#[test]
fn exchanged_token_expires_no_later_than_presented_tokens() {
    let mut flow = service_chain();
    let first = flow.tokens();
    flow.world.now = now_plus_s(first.expires_in - 10);
    let reply = exchange(&flow, "shop", &first.access_token, "").expect("it is still good");
    assert_eq!(reply.expires_in, 10);
    let fresh = flow.tokens();
    let old = exchange(&flow, "shop", &fresh.access_token, "").expect("it is fresh");
    assert!(old.expires_in > 10);
    flow.world.now = now_plus_s(first.expires_in);
    assert_eq!(exchange(&flow, "shop", &first.access_token, "").map(|_| ()), Err(("invalid_request", None)));
    assert!(!is_active(&flow, &reply.access_token));
}

#[test]
fn client_credentials_token_can_be_exchanged() {
    let flow = service_chain();
    let own = client_token(&flow, "shop");
    let reply = exchange(&flow, "shop", &own, "").expect("its own token is its own");
    let got = claims(&reply.access_token);
    assert_eq!((&got["sub"], &got["scope"], &got["person"]), (&json!("shop"), &json!("read"), &Json::Null));
    assert!(is_active(&flow, &reply.access_token));
    let next = exchange(&flow, "stock", &reply.access_token, "&scope=count").expect("it is meant for the stock");
    let got = claims(&next.access_token);
    assert_eq!((&got["sub"], &got["client_id"], &got["origin"]), (&json!("shop"), &json!("stock"), &json!("shop")));
}

#[test]
fn revoking_original_grant_revokes_exchanged_tokens() {
    let ends: [(&str, RevokeAction); 9] = [
        ("revoked", &|flow, first| {
            let refresh = first.refresh_token.as_deref().expect("web has a secret");
            assert_eq!(flow.revoke(&basic("web", SECRET), refresh), Ok(()));
        }),
        ("user disabled", &|flow, _| flow.world.put_value(status::USERS, "eva", status::denied_value())),
        ("signed out everywhere", &|flow, _| flow.world.write_mark(RevocationMark::User("eva"))),
        ("everybody", &|flow, _| flow.world.write_mark(RevocationMark::Cluster)),
        ("app removed by its user", &|flow, _| {
            flow.world.write_mark(RevocationMark::Access { user: "eva", client: "web" })
        }),
        ("first client revoked", &|flow, _| flow.world.write_mark(RevocationMark::App("web"))),
        ("first client deleted", &|flow, _| flow.world.delete_client("web")),
        ("own client revoked", &|flow, _| flow.world.write_mark(RevocationMark::App("stock"))),
        ("own client deleted", &|flow, _| flow.world.delete_client("stock")),
    ];
    for (what, end) in ends {
        let mut flow = service_chain();
        let first = flow.tokens();
        let second = exchange(&flow, "shop", &first.access_token, "").expect("the rule says so").access_token;
        let third = exchange(&flow, "stock", &second, "").expect("the rule says so").access_token;
        assert!(is_active(&flow, &third), "{what}");
        end(&mut flow, &first);
        assert!(!is_active(&flow, &third), "{what}");
        assert!(exchange(&flow, "bank", &third, "").is_err(), "{what}");
    }
}

#[test]
fn revocation_known_at_issuance_revokes_nothing() {
    let mut flow = service_chain();
    let subjects = [
        RevocationMark::Cluster,
        RevocationMark::User("eva"),
        RevocationMark::App("web"),
        RevocationMark::App("shop"),
    ];
    let accesses = ["web", "shop"].map(|client| RevocationMark::Access { user: "eva", client });
    subjects.into_iter().chain(accesses).for_each(|subject| flow.world.write_mark(subject));
    let view = &flow.world.view;
    assert!(view.has_revocation_since(&subjects, &RevocationStamp::default()));
    flow.cookie = Flow::sign_in(&flow.world);
    let first = flow.tokens().access_token;
    let second = exchange(&flow, "shop", &first, "").expect("she signed in after all that").access_token;
    let third = exchange(&flow, "stock", &second, "").expect("the rule says so").access_token;
    assert!(is_active(&flow, &second) && is_active(&flow, &third));
}

#[test]
fn exchange_is_limited_by_its_rule() {
    let mut flow = service_chain();
    let first = flow.tokens().access_token;
    let shop = |flow: &Flow, more: &str| {
        exchange(flow, "shop", &first, more).map(|reply| claims(&reply.access_token)).map_err(|(error, _)| error)
    };
    assert_eq!(shop(&flow, "&scope=count").expect("the next service has scopes of its own")["scope"], "count");
    for (more, error) in [
        ("&scope=write", "invalid_scope"),
        ("&scope=read+write", "invalid_scope"),
        ("&scope=profile", "invalid_scope"),
        ("&scope=offline_access", "invalid_scope"),
        (&*format!("&audience={BANK}"), "invalid_target"),
        (&*format!("&resource={STOCK}&resource={SHOP}"), "invalid_target"),
    ] {
        assert_eq!(shop(&flow, more).expect_err("it is not in the rule"), error, "{more}");
    }
    flow.world.put("shop", &rule(&[STOCK, BANK], &["read", "profile"]));
    assert_eq!(shop(&flow, "").expect("both are allowed")["aud"], json!([BANK, STOCK]));
    assert_eq!(shop(&flow, &format!("&audience={BANK}")).expect("one is, too")["aud"], BANK);
    assert_eq!(shop(&flow, "&scope=profile").expect_err("web was not told that"), "invalid_scope");

    flow.world.remove::<ExchangeRule>("shop");
    let lookup = Some(DataKey::Client("shop".into()));
    assert_eq!(
        exchange(&flow, "shop", &first, "").map(|_| ()),
        Err(("unauthorized_client", lookup)),
        "peers are asked"
    );
    let own = client_token(&flow, "app");
    assert_eq!(
        exchange(&flow, "app", &own, "").map(|_| ()),
        Err(("unauthorized_client", None)),
        "it lacks the grant"
    );
}

#[test]
fn presented_token_must_be_valid_and_intended_for_the_caller() {
    let mut flow = service_chain();
    let first = flow.tokens();
    let (token, own) = (first.access_token.clone(), client_token(&flow, "shop"));
    let typed = |token: &str, kind: &str| format!("&subject_token={token}&subject_token_type={kind}");
    let good = typed(&token, ACCESS_TOKEN_TYPE);
    let id_token = first.id_token.expect("openid was asked for");
    let mut altered = token.clone().into_bytes();
    let last = altered.len() - 10;
    altered[last] = if altered[last] == b'A' { b'B' } else { b'A' };
    let altered = String::from_utf8(altered).expect("ASCII");
    let refresh = first.refresh_token.expect("web has a secret");
    for (what, form) in [
        ("nothing", String::new()),
        ("no type", format!("&subject_token={token}")),
        ("no token", format!("&subject_token_type={ACCESS_TOKEN_TYPE}")),
        ("another type", typed(&token, "urn:ietf:params:oauth:token-type:jwt")),
        ("an ID token", typed(&id_token, ACCESS_TOKEN_TYPE)),
        ("a refresh token", typed(&refresh, ACCESS_TOKEN_TYPE)),
        ("an altered token", typed(&altered, ACCESS_TOKEN_TYPE)),
        ("a token for others", typed(&client_token(&flow, "stock"), ACCESS_TOKEN_TYPE)),
        ("an actor without a type", format!("{good}&actor_token={own}")),
        ("a type without an actor", format!("{good}&actor_token_type={ACCESS_TOKEN_TYPE}")),
        ("another one's actor", format!("{good}{}", actor_params(&client_token(&flow, "stock")))),
        ("an altered actor", format!("{good}{}", actor_params(&altered))),
        (
            "a wish for a refresh token",
            format!("{good}&requested_token_type=urn:ietf:params:oauth:token-type:refresh_token"),
        ),
    ] {
        assert_eq!(request_exchange(&flow, "shop", &form).map(|_| ()), Err(("invalid_request", None)), "{what}");
    }
    assert!(
        request_exchange(
            &flow,
            "shop",
            &format!("{good}&requested_token_type={ACCESS_TOKEN_TYPE}{}", actor_params(&own))
        )
        .is_ok()
    );

    let jti = EntryId::token(jti(&token));
    flow.world.view.entries.insert(now_plus_s(3600), jti, EntryValue::default());
    assert_eq!(request_exchange(&flow, "shop", &good).map(|_| ()), Err(("invalid_request", None)), "it was revoked");
}

#[test]
fn missing_key_or_user_triggers_peer_lookup() {
    let mut flow = service_chain();
    let first = flow.tokens().access_token;
    let kid = flow.world.sign_with_new_key();
    let newer = flow.tokens().access_token;
    let key = flow.world.view.token_keys.remove(&kid).expect("it was published");
    assert_eq!(
        exchange(&flow, "shop", &newer, "").map(|_| ()),
        Err(("invalid_request", Some(DataKey::TokenKey(kid.to_string()))))
    );
    flow.world.view.token_keys.insert(kid, key);
    flow.world.remove::<symbolon_core::state::Profile>("eva");
    let missing = exchange(&flow, "shop", &first, "").map(|_| ());
    assert_eq!(missing, Err(("invalid_request", Some(DataKey::User("eva".into())))));
}

fn jti(token: &str) -> [u8; 16] {
    use base64::Engine;
    let jti = claims(token)["jti"].as_str().expect("it has a name").to_owned();
    let bytes = base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(jti).expect("base64url");
    bytes.try_into().expect("16 bytes")
}
