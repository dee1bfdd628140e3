//! Dynamic client registration, and the metadata that apps may register.

use std::sync::Arc;

use serde_json::{Value as Json, json};
use symbolon_core::admin::{EditClient, ManageRegistration, Register, RegistrationAction};
use symbolon_core::config::{Config, Registration};
use symbolon_core::oauth::Authorization;
use symbolon_core::request::{Change, Outcome, Work};
use symbolon_core::state::{Client, RevocationMark, Scope};

use crate::oauth_fixture::flow::Flow;
use crate::oauth_fixture::*;

fn set_registration_mode(flow: &mut Flow, registration: Registration) {
    flow.world.view.config = Arc::new(Config { registration, ..config() });
}

fn apply(flow: &mut Flow, changes: Vec<Change>) {
    for change in changes {
        match change {
            Change::Put(cell, value) => flow.world.put_value(cell.collection, &cell.id, value),
            Change::Remove(_) => {}
            other => panic!("{other:?}"),
        }
    }
}

fn register(flow: &mut Flow, document: Json, token: Option<String>) -> Result<Json, (u16, &'static str)> {
    match flow.world.decide(&Register::new(document, token)) {
        Outcome::Done { answer, changes } => {
            apply(flow, changes);
            answer.map_err(|error| (error.status, error.error))
        }
        other => panic!("{other:?}"),
    }
}

fn manage_client(
    flow: &mut Flow,
    (id, token): (&str, &str),
    action: RegistrationAction,
) -> Result<Json, (u16, &'static str)> {
    let question = ManageRegistration { id: id.to_owned(), token: token.to_owned().into(), wish: action };
    let answer = match flow.world.decide(&question) {
        Outcome::Done { answer, changes } => {
            apply(flow, changes);
            answer
        }
        Outcome::Missing(_, answer) => answer,
        Outcome::Work(work) => panic!("{work:?}"),
    };
    answer.map_err(|error| (error.status, error.error))
}

const REDIRECT_URI: &str = "https://new.example/back";

#[test]
fn self_registered_app_requires_consent() {
    let mut flow = Flow::new();
    let document = json!({
        "client_name": "New", "redirect_uris": [REDIRECT_URI], "grant_types": ["client_credentials", "implicit"],
        "scope": "read", "id_token_signed_response_alg": "none", "introspects_all": true, "audience": ["https://api.example"],
        "initiate_login_uri": "https://new.example/login", "unheard_of": [1],
    });
    assert_eq!(register(&mut flow, document.clone(), None), Err((400, "access_denied")), "it is off");
    set_registration_mode(&mut flow, Registration::Open);
    let record = register(&mut flow, document, None).expect("anybody may");
    assert_eq!(record["grant_types"], json!(["authorization_code", "refresh_token"]), "whatever it asks");
    assert_eq!(record["initiate_login_uri"], "https://new.example/login");
    assert_eq!(record["client_secret_expires_at"], 0);
    let id = record["client_id"].as_str().expect("an id").to_owned();
    let client = flow.world.view.get::<Client>(&id).expect("it is there").clone();
    assert!(!client.introspects_all && client.audience.is_empty() && client.scopes.is_empty());
    let (secret, known) = (record["client_secret"].as_str().expect("a secret"), flow.world.view.get::<Scope>("read"));
    assert!(known.is_some());
    let verdict = flow.world.token(Some(&basic(&id, secret)), "grant_type=client_credentials");
    assert!(matches!(verdict, Verdict::Refused(error) if error.error == "unauthorized_client"));
    let query = format!("client_id={id}&response_type=code&scope=openid+read");
    let Authorization::Consent(asking) = flow.authorize(&query, true) else { panic!("nobody vouches for it") };
    assert_eq!(asking.scopes.iter().map(|(name, _, _)| name.as_str()).collect::<Vec<_>>(), ["openid"]);
}

#[test]
fn a_token_with_the_scope_opens_registration() {
    let mut flow = Flow::new();
    set_registration_mode(&mut flow, Registration::Token);
    let document = json!({ "redirect_uris": [REDIRECT_URI] });
    assert_eq!(register(&mut flow, document.clone(), None), Err((401, "invalid_token")));
    let plain = flow.world.issue_token("").access_token;
    assert_eq!(register(&mut flow, document.clone(), Some(plain)), Err((401, "invalid_token")));
    flow.world.put("register_clients", &Scope::default());
    let app = flow.world.view.get::<Client>("app").expect("it is there").clone();
    flow.world.register("app", Client { scopes: ["register_clients".to_owned()].into(), ..app });
    let token = flow.world.issue_token("").access_token;
    assert!(register(&mut flow, document, Some(token)).is_ok());
}

#[test]
fn invalid_client_metadata_is_rejected() {
    let mut flow = Flow::new();
    set_registration_mode(&mut flow, Registration::Open);
    for (document, error) in [
        (json!([]), "invalid_client_metadata"),
        (json!({}), "invalid_redirect_uri"),
        (json!({ "redirect_uris": ["https://new.example/#x"] }), "invalid_redirect_uri"),
        (json!({ "redirect_uris": ["javascript:alert(1)"] }), "invalid_redirect_uri"),
        (json!({ "redirect_uris": [REDIRECT_URI], "jwks": {}, "jwks_uri": REDIRECT_URI }), "invalid_client_metadata"),
        (
            json!({ "redirect_uris": [REDIRECT_URI], "initiate_login_uri": "http://new.example" }),
            "invalid_client_metadata",
        ),
        (
            json!({ "redirect_uris": [REDIRECT_URI], "backchannel_logout_uri": "http://nextcloud/" }),
            "invalid_client_metadata",
        ),
        (json!({ "redirect_uris": [REDIRECT_URI], "contacts": "one" }), "invalid_client_metadata"),
        (
            json!({ "redirect_uris": [REDIRECT_URI, "https://other.example/"], "subject_type": "pairwise" }),
            "invalid_client_metadata",
        ),
    ] {
        assert_eq!(register(&mut flow, document.clone(), None), Err((400, error)), "{document}");
    }
    let document = json!({ "redirect_uris": [REDIRECT_URI], "sector_identifier_uri": "https://new.example/all" });
    let question = Register::new(document, None);
    let source = symbolon_core::request::UrlSource::SelfRegistered;
    let outcome = flow.world.decide(&question);
    assert!(
        matches!(outcome, Outcome::Work(Work::Fetch { source: of, .. }) if of == source),
        "the list is read first"
    );
}

#[test]
fn native_apps_register_private_use_schemes_but_no_system_schemes() {
    let mut flow = Flow::new();
    set_registration_mode(&mut flow, Registration::Open);
    let document = |uri: &str| json!({ "token_endpoint_auth_method": "none", "redirect_uris": [uri] });
    for (uri, place) in [
        ("cursor://anysphere.cursor-mcp/oauth/callback", "cursor://anysphere.cursor-mcp"),
        ("vscode://accounts.example/callback", "vscode://accounts.example"),
        ("myapp:/callback", "myapp"),
        ("com.example.app:/callback", "com.example.app"),
        ("ms-app://s-1-15-2-1/", "ms-app://s-1-15-2-1"),
    ] {
        let record = register(&mut flow, document(uri), None).expect(uri);
        let id = record["client_id"].as_str().expect("an ID");
        let query = flow.query("").replace("web&redirect_uri=https%3A%2F%2Fapp.example%2Fback", id);
        let Authorization::Consent(asking) = flow.authorize(&query, true) else { panic!("{uri} needs no consent") };
        assert_eq!(asking.place, place);
    }
    let schemes = "javascript JavaScript data file blob vbscript about view-source filesystem jar intent ftp ws smb \
                   mailto chrome ms-msdt search-ms microsoft-edge x-safari-https c";
    for scheme in schemes.split(' ') {
        let refused = register(&mut flow, document(&format!("{scheme}://app.example/callback")), None);
        assert_eq!(refused, Err((400, "invalid_redirect_uri")), "{scheme}");
    }
}

#[test]
fn self_registered_apps_cannot_have_access_token_claims() {
    let mut flow = Flow::new();
    set_registration_mode(&mut flow, Registration::Open);
    let document = json!({ "redirect_uris": [REDIRECT_URI], "access_token_claims": true });
    let record = register(&mut flow, document, None).expect("unknown metadata is ignored");
    let id = record["client_id"].as_str().expect("an ID");
    assert_eq!(flow.world.view.get::<Client>(id).expect("it is registered").access_token_claims, None);
    for (id, is_allowed) in [(id, false), ("web", true)] {
        let edit = EditClient { id: id.into(), profile: json!({ "access_token_claims": true }) };
        let Outcome::Done { answer, .. } = flow.world.decide(&edit) else { panic!("nothing is missing") };
        assert_eq!(answer.is_ok(), is_allowed, "{id}");
    }
}

#[test]
fn an_app_manages_its_own_registration_and_no_other() {
    let mut flow = Flow::new();
    set_registration_mode(&mut flow, Registration::Open);
    let record = register(&mut flow, json!({ "redirect_uris": [REDIRECT_URI] }), None).expect("anybody may");
    let (id, token) = (&record["client_id"], &record["registration_access_token"]);
    let (id, token) = (id.as_str().expect("text").to_owned(), token.as_str().expect("text").to_owned());
    let own = (id.as_str(), token.as_str());
    let read = manage_client(&mut flow, own, RegistrationAction::Read).expect("it is its own");
    assert_eq!((&read["redirect_uris"], &read["client_secret"]), (&json!([REDIRECT_URI]), &Json::Null));
    assert_eq!(manage_client(&mut flow, (&id, "guessed"), RegistrationAction::Read), Err((401, "invalid_token")));
    assert_eq!(manage_client(&mut flow, (&id, ""), RegistrationAction::Read), Err((401, "invalid_token")));
    assert_eq!(manage_client(&mut flow, ("web", &token), RegistrationAction::Delete), Err((401, "invalid_token")));
    let another = json!({ "client_id": "web", "redirect_uris": [REDIRECT_URI] });
    assert_eq!(
        manage_client(&mut flow, own, RegistrationAction::Replace(another)),
        Err((400, "invalid_client_metadata"))
    );
    let next =
        json!({ "client_id": id, "client_name": "Newer", "redirect_uris": [REDIRECT_URI, "https://new.example/2"] });
    let changed = manage_client(&mut flow, own, RegistrationAction::Replace(next)).expect("it is its own");
    assert_eq!(changed["client_name"], "Newer");
    assert_eq!(manage_client(&mut flow, own, RegistrationAction::Delete), Ok(Json::Null));
    assert_eq!(manage_client(&mut flow, own, RegistrationAction::Read), Err((401, "invalid_token")), "it is gone");
}

#[test]
fn client_that_deletes_itself_writes_its_mark() {
    let mut flow = Flow::new();
    set_registration_mode(&mut flow, Registration::Open);
    let record = register(&mut flow, json!({ "redirect_uris": [REDIRECT_URI] }), None).expect("registration is open");
    let [id, token] = ["client_id", "registration_access_token"].map(|field| record[field].as_str().expect("text"));

    let request =
        ManageRegistration { id: id.into(), token: token.to_owned().into(), wish: RegistrationAction::Delete };
    let Outcome::Done { changes, .. } = flow.world.decide(&request) else { panic!("the deletion is not decided") };

    assert!(changes.iter().any(|change| change.cell() == Some(&RevocationMark::App(id).cell())));
}

#[test]
fn pairwise_subjects_differ_between_apps() {
    let mut flow = Flow::new();
    set_registration_mode(&mut flow, Registration::Open);
    let mut name_at = |host: &str| {
        let back = format!("https://{host}/back");
        let document = json!({ "redirect_uris": [back], "subject_type": "pairwise" });
        let record = register(&mut flow, document, None).expect("anybody may");
        let (id, secret) = (record["client_id"].as_str().expect("an id"), record["client_secret"].as_str());
        let who = basic(id, secret.expect("a secret"));
        let query = format!("client_id={id}&response_type=code&scope=openid");
        let code = flow.consented_code(&query);
        let tokens = flow.redeem_as(&who, &code, "").expect("the code is good");
        let sub = claims(tokens.id_token.as_deref().expect("an ID token"))["sub"].clone();
        assert_eq!(flow.userinfo(&tokens).expect("it is good")["sub"], sub);
        sub
    };
    let (one, same, other) = (name_at("one.example"), name_at("one.example"), name_at("other.example"));
    assert_eq!(one, same);
    assert_ne!(one, other);
    assert_ne!(one, crate::oauth_fixture::flow::EVA.to_string());
}

#[test]
fn replacing_a_registration_grants_no_privileges() {
    let mut flow = Flow::new();
    set_registration_mode(&mut flow, Registration::Open);
    let record = register(&mut flow, json!({ "redirect_uris": [REDIRECT_URI] }), None).expect("registration is open");
    let [id, token] = ["client_id", "registration_access_token"].map(|field| record[field].as_str().expect("text"));

    let document = json!({
        "client_id": id, "redirect_uris": [REDIRECT_URI], "grant_types": ["authorization_code", "client_credentials"],
        "scope": "openid groups read", "audience": [ISSUER], "introspects_all": true, "consent_required": false,
        "access_token_claims": true,
    });
    manage_client(&mut flow, (id, token), RegistrationAction::Replace(document)).expect("the token is valid");

    let client = flow.world.view.get::<Client>(id).expect("it is registered");
    assert!(!client.introspects_all && client.audience.is_empty() && !client.grants.contains("client_credentials"));
    assert_eq!(client.access_token_claims, None);

    let query = format!("client_id={id}&response_type=code&scope=openid+groups+read");
    let Authorization::Consent(prompt) = flow.authorize(&query, true) else { panic!("consent is not required") };
    assert_eq!(prompt.scopes.iter().map(|(name, ..)| name.as_str()).collect::<Vec<_>>(), ["openid"]);
}
