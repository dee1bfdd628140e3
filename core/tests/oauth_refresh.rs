//! Tests refresh token rotation and offline access.

use serde_json::json;
use symbolon_core::oauth::TokenReply;
use symbolon_core::state::{EntryId, KeyStage, View};
use symbolon_core::time::Wall;

use crate::oauth_fixture::flow::{Flow, VERIFIER, now_plus_s};
use crate::oauth_fixture::foreign::ForeignSigner;
use crate::oauth_fixture::*;

/// The tokens of `phone`, an app without a secret, for which eva must consent each time.
fn public_client_tokens(flow: &mut Flow, proof: Option<String>) -> TokenReply {
    let query =
        flow.query("").replace("client_id=web&redirect_uri=https%3A%2F%2Fapp.example%2Fback", "client_id=phone");
    let code = flow.consented_code(&query);
    let form = format!("grant_type=authorization_code&client_id=phone&code={code}&code_verifier={VERIFIER}");
    flow.request_token("", &form, proof).expect("the code is good")
}

fn refresh(flow: &mut Flow, token: &str) -> Result<TokenReply, &'static str> {
    flow.request_token("", &format!("grant_type=refresh_token&client_id=phone&refresh_token={token}"), None)
}

fn refresh_token_of(reply: &TokenReply) -> String {
    reply.refresh_token.clone().expect("there is another one")
}

#[test]
fn public_client_refresh_token_is_rotated() {
    let mut flow = Flow::new();
    let first = refresh_token_of(&public_client_tokens(&mut flow, None));
    let second = refresh_token_of(&refresh(&mut flow, &first).expect("it is good"));
    assert_ne!(first, second);
    let lost = refresh_token_of(&refresh(&mut flow, &first).expect("its answer was lost"));
    assert_ne!(lost, second, "each successor is another one");
    let third = refresh(&mut flow, &lost).expect("it goes on");
    assert!(flow.userinfo(&third).is_ok());
    assert_eq!(refresh(&mut flow, &first).map(drop), Err("invalid_grant"), "it was followed up: somebody has a copy");
    assert_eq!(refresh(&mut flow, &refresh_token_of(&third)).map(drop), Err("invalid_grant"), "so both are out");
    assert!(flow.userinfo(&third).is_err());
}

#[test]
fn refresh_retry_is_accepted_only_within_grace_period() {
    let mut flow = Flow::new();
    let first = refresh_token_of(&public_client_tokens(&mut flow, None));
    refresh(&mut flow, &first).expect("it is good");
    flow.world.now = now_plus_s(299);
    refresh(&mut flow, &first).expect("the answer was lost");
    flow.world.now = now_plus_s(301);
    assert_eq!(refresh(&mut flow, &first).map(drop), Err("invalid_grant"));
}

#[test]
fn refresh_on_both_sides_of_a_partition_revokes_the_grant() {
    let mut flow = Flow::new();
    let first = refresh_token_of(&public_client_tokens(&mut flow, None));
    let ours = refresh_token_of(&refresh(&mut flow, &first).expect("it is good"));
    let stolen = refresh_token_of(&refresh(&mut flow, &first).expect("the thief looks like a retry"));
    let before: View = flow.world.view.clone();
    let here = refresh(&mut flow, &ours).expect("it is good here");
    let after = std::mem::replace(&mut flow.world.view, before);
    let there = refresh(&mut flow, &stolen).expect("it is good there");
    for (expiry, entry, value) in after.entries.iter() {
        flow.world.view.entries.insert(expiry, *entry, value.clone());
    }
    for reply in [here, there] {
        assert!(flow.userinfo(&reply).is_err());
        assert_eq!(refresh(&mut flow, &refresh_token_of(&reply)).map(drop), Err("invalid_grant"));
    }
}

#[test]
fn bound_refresh_token_requires_its_key() {
    let (mut flow, key, thief) = (Flow::new(), ForeignSigner::new(40), ForeignSigner::new(41));
    let proof =
        |flow: &Flow, key: &ForeignSigner| Some(key.dpop_proof(&flow.world, ("POST", "/token"), None, json!({})));
    let own = proof(&flow, &key);
    let token = refresh_token_of(&public_client_tokens(&mut flow, own));
    let form = format!("grant_type=refresh_token&client_id=phone&refresh_token={token}");
    let (own, stolen) = (proof(&flow, &key), proof(&flow, &thief));
    assert_eq!(flow.request_token("", &form, stolen).map(drop), Err("invalid_grant"));
    assert_eq!(flow.request_token("", &form, None).map(drop), Err("invalid_grant"));
    let reply = flow.request_token("", &form, own).expect("it is good");
    assert_eq!(reply.refresh_token, Some(token), "it may be used again");
}

#[test]
fn offline_access_outlives_the_session() {
    let mut flow = Flow::new();
    let query = |scope| flow.query("").replace("openid+email", scope);
    let (with, without) = (query("openid+offline_access"), query("openid"));
    let codes = [with, without].map(|query| flow.redirect_params(&query, true)[0].1.clone());
    let [with, without] = codes.map(|code| refresh_token_of(&flow.redeem(&code, "").expect("the code is good")));
    let web = basic("web", SECRET);
    let sid = flow.session().sid;
    flow.world.view.entries.insert(now_plus_s(99_999), EntryId::session(sid), Default::default());
    assert!(flow.refresh(&web, &with, "").is_ok(), "she signed out, and it stays connected");
    assert_eq!(flow.refresh(&web, &without, "").map(drop), Err("invalid_grant"));
    // The key that signed the token was retired long ago, and every node remembers the redemption.
    let kid = flow.world.view.signer.as_ref().expect("a key").kid.clone();
    flow.world.set_key_stage(&kid, KeyStage::Retiring(Wall(0)));
    flow.world.sign_with_new_key();
    flow.world.now = now_plus_s(8 * 24 * 3600);
    let renewed = flow.refresh(&web, &with, "").expect("it is good for 15 days");
    flow.world.now = now_plus_s(16 * 24 * 3600);
    assert_eq!(flow.refresh(&web, &with, "").map(drop), Err("invalid_grant"), "nobody used it for too long");
    let last = refresh_token_of(&renewed);
    assert!(flow.refresh(&web, &last, "").is_ok());
    flow.world.now = now_plus_s(29 * 24 * 3600 + 1);
    assert_eq!(flow.refresh(&web, &last, "").map(drop), Err("invalid_grant"), "it ends after 29 days");
}

#[test]
fn refresh_ignores_scopes_that_were_dropped_and_never_widens_the_grant() {
    let mut flow = Flow::new();
    let query = flow.query("").replace("openid+email+read", "openid+email+write+unknown");
    let code = flow.redirect_params(&query, true)[0].1.clone();
    let token = refresh_token_of(&flow.redeem(&code, "").expect("the code is valid"));
    for allows_write in [false, true] {
        flow.world.edit_client("web", |web| {
            web.scopes.extend(allows_write.then(|| "write".to_owned()));
        });
        for (scope, expected) in [
            ("", Ok("email openid")),
            ("openid+email+write+unknown", Ok("email openid")),
            ("openid++write", Ok("openid")),
            ("email+never-requested", Ok("email")),
            ("openid+read", Err("invalid_scope")),
            ("openid+profile", Err("invalid_scope")),
            ("openid+offline_access", Err("invalid_scope")),
            ("write", Err("invalid_scope")),
            ("unknown", Err("invalid_scope")),
        ] {
            let reply = flow.refresh(&basic("web", SECRET), &token, &format!("&scope={scope}"));
            let granted = reply.map(|reply| (claims(&reply.access_token)["scope"].clone(), refresh_token_of(&reply)));
            assert_eq!(granted, expected.map(|scope| (json!(scope), token.clone())), "{scope}, {allows_write}");
        }
    }
}

#[test]
fn altered_refresh_token_is_rejected_without_revoking_the_grant() {
    let mut flow = Flow::new();
    let token = refresh_token_of(&public_client_tokens(&mut flow, None));

    for at in [token.len() / 2, token.len() - 8] {
        let mut altered = token.clone();
        altered.replace_range(at..=at, if &token[at..=at] == "A" { "B" } else { "A" });
        assert_eq!(refresh(&mut flow, &altered).err(), Some("invalid_grant"), "character {at}");
    }
    assert!(refresh(&mut flow, &token).is_ok());
}

#[test]
fn refresh_is_rejected_after_the_client_loses_the_grant_type() {
    let mut flow = Flow::new();
    let token = refresh_token_of(&flow.tokens());
    let web = basic("web", SECRET);
    assert!(flow.refresh(&web, &token, "").is_ok());

    flow.world.edit_client("web", |client| client.grants = ["authorization_code".to_owned()].into());
    assert_eq!(flow.refresh(&web, &token, "").err(), Some("unauthorized_client"));
}
