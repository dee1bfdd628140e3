//! What all protocols other than OpenID Connect share: the fields of their apps, their exclusion from OAuth endpoints,
//! and the identity that they receive.

use serde_json::{Value as Json, json};
use symbolon_core::admin::*;
use symbolon_core::apps::{AppIdentity, has_field};
use symbolon_core::config::{Config, Registration};
use symbolon_core::oauth::{Authorization, ClientRequest, Form, OAuthError, PushRequest};
use symbolon_core::request::Refusal;
use symbolon_core::state::{AppProtocol, Client, schema_of};

use crate::common::cluster::Cluster;
use crate::oauth_fixture::flow::Flow;
use crate::oauth_fixture::{SECRET, Verdict, basic};
use crate::saml::cluster;

const NON_OIDC_PROTOCOLS: [AppProtocol; 4] =
    [AppProtocol::ForwardAuth, AppProtocol::Ldap, AppProtocol::Saml, AppProtocol::Mcp];

/// The least profile of a protocol, with further fields.
fn profile(protocol: AppProtocol, more: &Json) -> Json {
    let mut profile = match protocol {
        AppProtocol::OpenId => json!({ "redirect_uris": ["https://app.example/back"] }),
        AppProtocol::ForwardAuth => json!({ "protect": true, "origins": ["https://wiki.example"] }),
        AppProtocol::Ldap => json!({ "ldap": true }),
        AppProtocol::Saml => json!({ "saml_entity_id": "urn:crm", "saml_acs_urls": ["https://crm.example/acs"] }),
        AppProtocol::Mcp => json!({ "mcp_resource": "https://tools.example/mcp", "scope": "tools" }),
    };
    profile["client_name"] = json!(protocol.name());
    profile["client_id"] = json!(protocol.name());
    for (name, value) in more.as_object().expect("an object") {
        profile[name] = value.clone();
    }
    profile
}

fn create(cluster: &mut Cluster, mut profile: Json) -> Result<NewClientCredentials, Refusal> {
    let given = ClientOptions::take(&mut profile)?;
    cluster.ask(0, CreateClientWithOptions(new_client(&profile)?, given))
}

/// An app as it is stored.
fn stored_app(protocol: AppProtocol) -> Client {
    let mut profile = profile(protocol, &json!({}));
    ClientOptions::take(&mut profile).expect("an ID");
    new_client(&profile).expect("a valid profile")
}

fn invalid_field<T>(result: Result<T, Refusal>) -> String {
    match result {
        Err(Refusal::Invalid(invalid)) => invalid.field.into_owned(),
        Err(other) => panic!("{other}"),
        Ok(_) => "none".to_owned(),
    }
}

#[test]
fn every_profile_field_belongs_to_a_protocol() {
    let schema = schema_of::<Client>();
    let fields = || schema["properties"].as_object().expect("properties").keys();
    for field in fields() {
        let is_listed = AppProtocol::ALL.into_iter().any(|protocol| has_field(protocol, field));
        assert!(is_listed, "the row of {field} in the table of app fields lists no protocol");
    }
    for field in AppProtocol::ALL.into_iter().flat_map(symbolon_core::apps::protocol_fields) {
        assert!(fields().any(|known| known == field), "{field} is not a profile field");
    }
}

#[test]
fn new_app_has_no_grant_types_and_a_secret_only_if_its_protocol_uses_one() {
    let mut cluster = cluster(1);
    cluster.define_scope(0, "tools");
    for (protocol, has_secret) in
        [(AppProtocol::ForwardAuth, false), (AppProtocol::Ldap, true), (AppProtocol::Mcp, true)]
    {
        let NewClientCredentials { id, secret } =
            create(&mut cluster, profile(protocol, &json!({}))).expect("a valid app");
        let view = cluster.nodes[0].view.clone();
        let client = view.app_using(protocol, &id).expect("the app has this protocol");
        assert_eq!((client.grants.len(), secret.is_some()), (0, has_secret), "{id}");
        assert_eq!(cluster.ask(0, RotateSecret { id: id.clone() }).is_ok(), has_secret, "{id}");
    }
}

#[test]
fn field_of_another_protocol_is_refused_by_name() {
    let mut cluster = cluster(1);
    let oauth = [
        ("redirect_uris", json!(["https://app.example/back"])),
        ("grant_types", json!(["client_credentials"])),
        ("backchannel_logout_uri", json!("https://app.example/logout")),
        ("introspects_all", json!(true)),
        ("pkce_optional", json!(false)),
        ("subject_type", json!("pairwise")),
        ("token_endpoint_auth_method", json!("client_secret_jwt")),
    ];
    let mut cases: Vec<_> =
        NON_OIDC_PROTOCOLS.into_iter().flat_map(|protocol| oauth.clone().map(|one| (protocol, one))).collect();
    cases.extend([
        (AppProtocol::OpenId, ("origins", json!(["https://wiki.example"]))),
        (AppProtocol::OpenId, ("saml_acs_urls", json!(["https://crm.example/acs"]))),
        (AppProtocol::ForwardAuth, ("ldap", json!(true))),
        (AppProtocol::ForwardAuth, ("client_secret", json!(SECRET))),
        (AppProtocol::ForwardAuth, ("token_endpoint_auth_method", json!("client_secret_basic"))),
        (AppProtocol::Ldap, ("token_endpoint_auth_method", json!("none"))),
        (AppProtocol::Ldap, ("scope", json!("openid"))),
        (AppProtocol::Ldap, ("origins", json!(["https://wiki.example"]))),
        (AppProtocol::Saml, ("mcp_resource", json!("https://tools.example/mcp"))),
    ]);
    for (protocol, (field, value)) in cases {
        let refused = create(&mut cluster, profile(protocol, &json!({ field: value })));
        assert_eq!(invalid_field(refused), field, "{protocol:?}");
    }
    assert_eq!(cluster.nodes[0].view.all::<Client>("").count(), 0);
}

#[test]
fn edit_keeps_the_protocol_and_its_fields() {
    let mut cluster = cluster(1);
    for protocol in [AppProtocol::OpenId, AppProtocol::ForwardAuth, AppProtocol::Ldap] {
        create(&mut cluster, profile(protocol, &json!({}))).expect("a valid app");
    }
    for (id, profile, refused) in [
        ("openid", json!({ "ldap": true }), "ldap"),
        ("openid", json!({ "saml_entity_id": "urn:crm" }), "saml_entity_id"),
        ("openid", json!({ "protect": false }), "none"),
        ("forward_auth", json!({ "protect": false }), "protect"),
        ("forward_auth", json!({ "protect": null, "origins": null }), "protect"),
        ("forward_auth", json!({ "token_endpoint_auth_method": null }), "token_endpoint_auth_method"),
        ("forward_auth", json!({ "origins": ["https://notes.example"], "token_groups": ["wiki-*"] }), "none"),
        ("ldap", json!({ "protect": true }), "protect"),
        ("ldap", json!({ "grant_types": ["client_credentials"] }), "grant_types"),
        ("ldap", json!({ "for": ["staff"], "client_name": "Mail", "grant_types": [] }), "none"),
    ] {
        let edited = cluster.ask(0, EditClient { id: id.into(), profile: profile.clone() });
        assert_eq!(invalid_field(edited), refused, "{id}: {profile}");
        assert_eq!(cluster.nodes[0].view.get::<Client>(id).expect("it exists").protocol().name(), id);
    }
}

fn error<T>(verdict: Verdict<T>) -> Option<&'static str> {
    match verdict {
        Verdict::Refused(error) | Verdict::Missing(_, Err(error)) => Some(error.error),
        Verdict::Done(_) | Verdict::Missing(_, Ok(_)) => None,
    }
}

#[test]
fn oauth_endpoints_refuse_other_protocols_except_introspection_by_an_mcp_server() {
    const REFUSED: Option<&str> = Some("unauthorized_client");
    let mut flow = Flow::new();
    let token = flow.world.issue_token("scope=read").access_token;
    for protocol in NON_OIDC_PROTOCOLS {
        // Even a record with grant types and a redirect URI must not be usable.
        let grants = ["client_credentials", "authorization_code"].map(str::to_owned).into();
        let client =
            Client { grants, redirect_uris: vec!["https://app.example/back".into()], ..stored_app(protocol) };
        let id = protocol.name();
        let header = client.is_confidential().then(|| basic(id, SECRET));
        flow.world.register(id, client);
        let (world, header, named) = (&flow.world, header.as_deref(), format!("client_id={id}"));
        assert_eq!(error(world.token(header, &format!("{named}&grant_type=client_credentials"))), REFUSED, "{id}");
        assert_eq!(error(world.revoke(header, &format!("{named}&token={token}"))), REFUSED, "{id}");
        let introspected = error(world.introspect(header, &format!("{named}&token={token}")));
        assert_eq!(introspected, REFUSED.filter(|_| protocol != AppProtocol::Mcp), "{id}");
        let request = format!("{named}&response_type=code");
        let pushed = PushRequest(ClientRequest::new(header, Form::parse(request.as_bytes()).expect("a form")));
        assert_eq!(world.answer(&pushed).err().map(|error: OAuthError| error.error), REFUSED, "{id}");
        let authorized = flow.authorize(&request, true);
        let is_refused = match &authorized {
            // SAML shares the sign-in pages, and continues at its own endpoint without a code.
            Authorization::Back(to) => protocol == AppProtocol::Saml && to.starts_with("/saml/saml/continue?"),
            other => matches!(other, Authorization::Broken { .. }),
        };
        assert!(is_refused, "{id}: {authorized:?}");
    }
}

#[test]
fn dynamic_registration_cannot_select_a_protocol() {
    let mut cluster = cluster(1);
    cluster.reconfigure(0, Config { registration: Registration::Open, ..(*cluster.nodes[0].config).clone() });
    for protocol in NON_OIDC_PROTOCOLS {
        let mut document = profile(protocol, &json!({ "redirect_uris": ["https://app.example/back"] }));
        document.as_object_mut().expect("an object").remove("scope");
        let record = cluster.ask(0, Register::new(document.clone(), None)).expect("unknown fields are ignored");
        let text = |name: &str| record[name].as_str().expect("a string").to_owned();
        document["client_id"] = record["client_id"].clone();
        let (id, token) = (text("client_id"), text("registration_access_token").into());
        let replace = ManageRegistration { id: id.clone(), token, wish: RegistrationAction::Replace(document) };
        let replaced = cluster.ask(0, replace).expect("its own registration");
        for record in [&record, &replaced] {
            assert!(record[protocol.selector().expect("a selector")].is_null(), "{record}");
        }
        assert!(cluster.nodes[0].view.app_using(AppProtocol::OpenId, &id).is_some());
    }
}

#[test]
fn identity_has_only_visible_groups_and_the_names_that_the_app_chose() {
    let mut cluster = cluster(1);
    for name in ["wiki-editors", "staff"] {
        cluster.add_group(0, name);
    }
    let groups = ["wiki-editors", "staff"].map(str::to_owned).into();
    cluster.ask(0, AddUser { name: "eva".into(), profile: json!({}), groups, password: None }).expect("a new user");
    cluster.ask(0, RenameUser { user: "eva".into(), name: "anna".into() }).expect("a free name");
    cluster.ask(0, RenameGroup { group: "staff".into(), name: "crew".into() }).expect("a free name");
    let view = cluster.nodes[0].view.clone();
    for (fields, name, groups) in [
        (json!({}), "eva", vec!["staff", "wiki-editors"]),
        (json!({ "current_names": true }), "anna", vec!["crew", "wiki-editors"]),
        (json!({ "token_groups": ["wiki-*"] }), "eva", vec!["wiki-editors"]),
        (json!({ "token_groups": ["staff"], "current_names": true }), "anna", vec!["crew"]),
        (json!({ "token_groups": [] }), "eva", vec![]),
    ] {
        let client = new_client(&fields).expect("valid fields");
        let identity = AppIdentity::for_user(&view, &client, "eva").expect("she exists");
        assert_eq!((identity.name, identity.display_name, Vec::from_iter(identity.groups)), (name, name, groups));
        assert_eq!(AppIdentity::for_user(&view, &client, "unknown"), None);
    }
}

#[test]
fn identity_omits_an_address_that_is_unverified_or_shared() {
    let mut cluster = cluster(2);
    let add = |cluster: &mut Cluster, node: usize, name: &str, profile: Json| {
        let user = AddUser { name: name.into(), profile, groups: Default::default(), password: None };
        cluster.ask(node, user).expect("a new user");
    };
    let verified = |address: &str| json!({ "email": address, "email_verified": true });
    add(&mut cluster, 0, "own", verified("own@example.org"));
    add(&mut cluster, 0, "unverified", json!({ "email": "unverified@example.org" }));
    cluster.set_partitioned(0, 1, true);
    add(&mut cluster, 0, "first", verified("shared@example.org"));
    add(&mut cluster, 1, "second", verified("shared@example.org"));
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(20_000);
    let (view, client) = (cluster.nodes[0].view.clone(), stored_app(AppProtocol::Ldap));
    for (user, email) in [("own", Some("own@example.org")), ("unverified", None), ("first", None), ("second", None)] {
        assert_eq!(AppIdentity::for_user(&view, &client, user).expect("the user exists").email, email, "{user}");
    }
}
