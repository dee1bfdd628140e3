//! Tests `default_scopes`: the scopes of a request that names none (RFC 6749, section 3.3).

use serde_json::{Value as Json, json};
use symbolon_core::admin::EditClient;
use symbolon_core::oauth::{Authorization, Authorize, AuthorizeDevice, FindDeviceRequest, PushRequest};
use symbolon_core::request::{Outcome, Refusal};
use symbolon_core::state::{Client, Scope};

use crate::common::cluster::Cluster;
use crate::oauth_fixture::flow::{Flow, client_request};
use crate::oauth_fixture::{SECRET, basic};

const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";

/// The app `web` may use every flow, and the scopes `read` and `write`.
fn start() -> Flow {
    let mut flow = Flow::new();
    let grants = ["authorization_code", "refresh_token", "client_credentials", DEVICE_GRANT];
    edit(&mut flow, json!({ "scope": "read write", "grant_types": grants })).expect("the edit is valid");
    flow
}

fn web(flow: &Flow) -> Client {
    flow.world.view.get::<Client>("web").expect("the app exists").clone()
}

/// Edits `web` as an administrator. The error is the refused field.
fn edit(flow: &mut Flow, profile: Json) -> Result<(), String> {
    let Outcome::Done { answer, changes } = flow.world.decide(&EditClient { id: "web".into(), profile }) else {
        panic!("the edit is not decided")
    };
    flow.world.apply_puts(changes);
    answer.map(drop).map_err(|refusal| match refusal {
        Refusal::Invalid(invalid) => invalid.field.into(),
        other => panic!("{other}"),
    })
}

fn query(flow: &Flow, parameter: &str) -> String {
    flow.query("").replace("&scope=openid+email+read", parameter)
}

fn authorized_scope(flow: &mut Flow, query: &str) -> String {
    let outcome = flow.world.decide(&Authorize::new(query, Some(flow.cookie.clone().into())));
    let Outcome::Done { answer: Authorization::Back(address), .. } = outcome else { panic!("no redirect") };
    let pairs = serde_urlencoded::from_str::<Vec<(String, String)>>(address.split_once('?').expect("a query").1);
    let (name, code) = pairs.expect("valid parameters").swap_remove(0);
    assert_eq!(name, "code", "{code}");
    flow.redeem(&code, "").expect("a valid code").scope.unwrap_or_default()
}

fn device_scope(flow: &mut Flow, parameter: &str) -> String {
    let presentation = client_request(&basic("web", SECRET), parameter);
    let outcome = flow.world.decide(&AuthorizeDevice { presentation, address: "198.51.100.24".into() });
    let Outcome::Done { answer: Ok(started), changes } = outcome else { panic!("the device is refused") };
    flow.apply(changes);
    let Outcome::Done { answer: Ok(pending), .. } =
        flow.world.decide(&FindDeviceRequest { typed: started.user_code })
    else {
        panic!("the user code is unknown")
    };
    Vec::from_iter(pending.scopes.into_iter().map(|(name, _)| name)).join(" ")
}

/// The scopes that the code, pushed, device and client credentials flows grant, which must be the same.
#[track_caller]
fn granted(flow: &mut Flow, parameter: &str) -> String {
    let (who, query) = (basic("web", SECRET), query(flow, parameter));
    let scope = authorized_scope(flow, &query);
    let Outcome::Done { answer: Ok(pushed), .. } = flow.world.decide(&PushRequest(client_request(&who, &query)))
    else {
        panic!("the pushed request is refused")
    };
    assert_eq!(authorized_scope(flow, &format!("client_id=web&request_uri={}", pushed.request_uri)), scope);
    assert_eq!(device_scope(flow, parameter), scope);
    let service =
        flow.request_token(&who, &format!("grant_type=client_credentials{parameter}"), None).expect("a token");
    assert_eq!(service.scope.unwrap_or_default(), scope);
    scope
}

#[test]
fn defaults_apply_in_every_flow_until_they_are_unset() {
    let flow = &mut start();
    assert_eq!(granted(flow, ""), "read write");
    edit(flow, json!({ "default_scopes": ["read", "read"] })).unwrap();
    assert_eq!(granted(flow, ""), "read");
    assert_eq!(granted(flow, "&scope="), "read", "an empty parameter counts as omitted");
    assert_eq!(granted(flow, "&scope=write"), "write", "defaults are not added to requested scopes");

    flow.world.remove::<Scope>("read");
    assert_eq!(granted(flow, ""), "", "a deleted scope does not fall back to the other allowed ones");
    flow.world.put("read", &Scope::default());

    edit(flow, json!({ "scope": "write" })).unwrap();
    assert_eq!((web(flow).default_scopes, granted(flow, "")), (Some(vec![]), String::new()));
    edit(flow, json!({ "scope": "read write" })).unwrap();
    assert_eq!(granted(flow, ""), "", "a removed default does not return");

    edit(flow, json!({ "default_scopes": null })).unwrap();
    assert_eq!(granted(flow, ""), "read write");
}

#[test]
fn defaults_never_exceed_the_allowed_scopes() {
    let flow = &mut start();
    for names in [json!(["admin"]), json!(["groups"]), json!([""]), json!(["read write"]), json!(vec!["read"; 129])] {
        assert_eq!(edit(flow, json!({ "default_scopes": names })), Err("default_scopes".into()), "{names}");
    }
    // A concurrent edit can narrow `scope` without changing the defaults.
    let default_scopes = Some(["groups", "read", "write"].map(str::to_owned).into());
    flow.world.put("web", &Client { default_scopes, scopes: ["read".to_owned()].into(), ..web(flow) });
    assert_eq!(granted(flow, ""), "read");
}

#[test]
fn defaults_require_consent_and_bound_a_refresh() {
    let flow = &mut start();
    edit(flow, json!({ "default_scopes": ["read"], "consent_required": true })).unwrap();
    let query = query(flow, "");
    let Authorization::Consent(prompt) = flow.authorize(&query, true) else { panic!("no consent page") };
    assert_eq!(Vec::from_iter(prompt.scopes.iter().map(|(name, ..)| name.as_str())), ["read"]);

    edit(flow, json!({ "consent_required": null })).unwrap();
    let code = flow.redirect_params(&query, true).swap_remove(0).1;
    let token = flow.redeem(&code, "").unwrap().refresh_token.unwrap();
    edit(flow, json!({ "default_scopes": ["write"] })).unwrap();
    assert_eq!(flow.refresh(&basic("web", SECRET), &token, "").unwrap().scope.as_deref(), Some("read"));
}

#[test]
fn keycloak_defaults_are_added_to_default_and_requested_scopes() {
    let flow = &mut start();
    edit(flow, json!({ "keycloak_realm": "main", "keycloak_default_scopes": ["write"] })).unwrap();
    assert_eq!(granted(flow, ""), "write");
    assert_eq!(granted(flow, "&scope=read"), "read write");
    edit(flow, json!({ "default_scopes": ["read"] })).unwrap();
    assert_eq!(granted(flow, ""), "read write");
    assert_eq!(granted(flow, "&scope=write"), "write");
}

#[test]
fn self_registered_apps_have_no_defaults() {
    let flow = &mut start();
    flow.world.put("web", &Client { is_self_registered: Some(true), ..web(flow) });
    assert_eq!(edit(flow, json!({ "default_scopes": ["read"] })), Err("default_scopes".into()));
}

#[test]
fn concurrent_edits_of_defaults_merge_by_element() {
    for (edits, expected) in [
        ([json!({ "default_scopes": ["a", "b", "c"] }), json!({ "default_scopes": ["b"] })], json!(["b", "c"])),
        ([json!({ "default_scopes": ["a"] }), json!({ "client_name": "Renamed" })], json!(["a"])),
        ([json!({ "default_scopes": ["a"] }), json!({ "default_scopes": null })], json!(["a"])),
    ] {
        let mut cluster = Cluster::with_nodes(2);
        let id = cluster.create_client(0);
        let edit = |profile| EditClient { id: id.clone(), profile };
        cluster.run_ms(5000);
        cluster.ask(0, edit(json!({ "scope": "a b c", "default_scopes": ["a", "b"] }))).unwrap();
        cluster.run_ms(5000);
        cluster.set_partitioned(0, 1, true);
        for (node, profile) in edits.into_iter().enumerate() {
            cluster.ask(node, edit(profile)).unwrap();
        }
        cluster.set_partitioned(0, 1, false);
        cluster.run_ms(120_000);
        for node in &cluster.nodes {
            assert_eq!(json!(node.view.get::<Client>(&id).unwrap().default_scopes), expected);
        }
    }
}
