//! Tests of client profiles: which are accepted, and which are refused with a hint at the right value.

use std::borrow::Cow;

use serde_json::{Value as Json, json};
use sha2::{Digest, Sha256};
use symbolon_core::admin::{
    ClientOptions, CreateClient, CreateClientWithOptions, DeleteClient, EditClient, RotateSecret, new_client,
};
use symbolon_core::fault::Invalid;
use symbolon_core::oauth::{ClientRequest, Form, IssueToken};
use symbolon_core::request::{Change, Refusal};
use symbolon_core::state::{Client, RevocationMark};

use crate::common::cluster::{Cluster, Write, shop_client};

fn creation_error(cluster: &mut Cluster, client: Client) -> Option<(Cow<'static, str>, String)> {
    match cluster.ask(0, CreateClient(client)) {
        Ok(_) => None,
        Err(Refusal::Invalid(Invalid { field, problem, .. })) => Some((field, problem)),
        Err(other) => panic!("{other:?}"),
    }
}

fn client_with_redirect(uri: &str) -> Client {
    Client { redirect_uris: vec![uri.into()], ..shop_client() }
}

#[test]
fn redirect_uris_are_web_addresses_or_schemes_of_apps() {
    let mut cluster = Cluster::unpinned(1);
    let good = [
        "https://app.example/callback",
        "HTTPS://app.example",
        "http://127.0.0.1:8080/cb?a=b",
        "http://[::1]/cb",
        "com.example.app:/oauth2redirect",
        "com.example.app:oauth",
        "https://[2001:db8::1]:8443/cb",
        "myapp:/callback",
        "oc://android.opencloud.eu",
        "audiobookshelf://oauth",
        "x-cyberduck-action:oauth",
    ];
    for uri in good {
        assert_eq!(creation_error(&mut cluster, client_with_redirect(uri)), None, "{uri}");
    }
    let bad = [
        ("javascript:alert(1)", "is not allowed: use https"),
        ("JaVaScRiPt:alert(document.cookie)", "is not allowed: use https"),
        ("data:text/html,x", "is not allowed: use https"),
        ("file:///etc/passwd", "is not allowed: use https"),
        ("blob:https://app.example/x", "is not allowed: use https"),
        ("about:blank", "is not allowed: use https"),
        ("vbscript:x", "is not allowed: use https"),
        ("https://*.app.example/callback", "wildcards"),
        ("https://app.example/*", "wildcards"),
        ("localhost:3000/callback", "has no scheme"),
        ("app.example:8443/callback", "has no scheme"),
        ("https://app.example:port/", "the port must be"),
        ("https://app.example/cb#token", "fragment"),
        ("com.example.app:/cb#", "fragment"),
        ("/callback", "absolute"),
        ("app.example/callback", "absolute"),
        (":x", "absolute"),
        ("", "absolute"),
        ("https:app.example", "host"),
        ("https:///callback", "host"),
        ("https://?x", "host"),
        ("https://:443/", "host"),
        ("https://app.example@evil.example/", "username"),
        ("https://app.example/a b", "percent-encode"),
        ("https://app.example\\@evil.example/", "percent-encode"),
        ("java\tscript:alert(1)", "percent-encode"),
        (" javascript:alert(1)", "percent-encode"),
        ("https://äpp.example/", "percent-encode"),
        ("com.example.app:", "after the scheme"),
    ];
    for (uri, expected) in bad {
        let (field, problem) =
            creation_error(&mut cluster, client_with_redirect(uri)).unwrap_or_else(|| panic!("{uri} was taken"));
        assert_eq!(field, "redirect_uris", "{uri}");
        assert!(problem.contains(expected), "{uri}: {problem}");
    }
    assert!(
        creation_error(&mut cluster, client_with_redirect(&format!("https://app.example/{}", "a".repeat(1024))))
            .is_some()
    );
}

#[test]
fn hosts_are_lowercased_and_paths_are_preserved() {
    let mut cluster = Cluster::unpinned(1);
    let id = cluster.create_client(0);
    for (typed, kept) in [
        ("https://W.Example.org/Cb?To=A", "https://w.example.org/Cb?To=A"),
        ("HTTPS://Wiki.Example.org", "https://wiki.example.org"),
        ("http://LocalHost:3000/CB", "http://localhost:3000/CB"),
        ("https://W.Example?To=A", "https://w.example?To=A"),
        ("org.Example.App:/Back", "org.Example.App:/Back"),
        ("https://w.example.org/cb", "https://w.example.org/cb"),
    ] {
        let profile =
            json!({ "client_name": "Wiki", "redirect_uris": [typed], "post_logout_redirect_uris": [typed] });
        let created = new_client(&profile).expect("a good address");
        let changed = cluster.ask(0, EditClient { id: id.clone(), profile }).expect("a good address");
        for client in [created, changed] {
            assert_eq!(client.redirect_uris, [kept], "{typed}");
            assert_eq!(client.post_logout_redirect_uris, [kept], "{typed}");
        }
    }
}

#[test]
fn names_and_audiences_are_not_empty() {
    let mut cluster = Cluster::unpinned(1);
    for name in ["", "  "] {
        let (field, _) =
            creation_error(&mut cluster, Client { name: name.into(), ..shop_client() }).expect("no name");
        assert_eq!(field, "client_name");
    }
    let (field, _) =
        creation_error(&mut cluster, Client { audience: vec![String::new()], ..shop_client() }).expect("no audience");
    assert_eq!(field, "audience");
    let id = cluster.create_client(0);
    let profile = serde_json::json!({ "redirect_uris": ["javascript:alert(1)"] });
    let refusal = cluster.ask(0, EditClient { id, profile }).expect_err("it runs as script");
    assert!(matches!(&refusal, Refusal::Invalid(Invalid { field, .. }) if field == "redirect_uris"), "{refusal:?}");
}

#[test]
fn unavailable_signing_algorithms_are_rejected() {
    let mut cluster = Cluster::unpinned(1);
    let wanting = |name: &str| Client { id_token_signed_response_alg: Some(name.into()), ..shop_client() };
    assert_eq!(creation_error(&mut cluster, wanting("ES256")), None);
    for name in ["RS256", "none", "HS256"] {
        let (field, problem) = creation_error(&mut cluster, wanting(name)).expect("the app would get no ID token");
        assert_eq!(field, "id_token_signed_response_alg");
        assert!(problem.contains("tokens.id_token_algorithms"), "{problem}");
    }
    let id = cluster.create_client(0);
    for (profile, is_taken) in [
        (serde_json::json!({ "userinfo_signed_response_alg": "RS256" }), false),
        (serde_json::json!({ "userinfo_signed_response_alg": "ES256" }), true),
    ] {
        assert_eq!(cluster.ask(0, EditClient { id: id.clone(), profile }).is_ok(), is_taken);
    }
}

#[test]
fn addresses_that_are_linked_or_called_are_https() {
    let mut cluster = Cluster::unpinned(1);
    let id = cluster.create_client(0);
    let cases = [
        ("backchannel_logout_uri", "https://app.example/signed-out", true),
        ("backchannel_logout_uri", "http://127.0.0.1:8080/signed-out", true),
        ("backchannel_logout_uri", "http://localhost:8080/signed-out", true),
        ("backchannel_logout_uri", "http://nextcloud/signed-out", true),
        ("backchannel_logout_uri", "http://user@nextcloud/", false),
        ("backchannel_logout_uri", "http://nextcloud/#x", false),
        ("jwks_uri", "http://localhost.evil.example/", false),
        ("backchannel_logout_uri", "https://app.example/#x", false),
        ("backchannel_logout_uri", "foo", false),
        ("jwks_uri", "bank.example/keys", false),
        ("sector_identifier_uri", "foo", false),
        ("initiate_login_uri", "foo", false),
        ("logo_uri", "javascript:alert(1)", false),
        ("policy_uri", "https://app.example/legal#privacy", true),
        ("tos_uri", "search-ms:x", false),
    ];
    for (field, address, is_taken) in cases {
        let answer = cluster.ask(0, EditClient { id: id.clone(), profile: json!({ field: address }) });
        assert_eq!(answer.is_ok(), is_taken, "{field}={address}: {answer:?}");
    }
}

#[test]
fn existing_invalid_field_does_not_block_client_edits() {
    let mut cluster = Cluster::unpinned(1);
    let id = cluster.create_client(0);
    let known = cluster.nodes[0].view.get::<Client>(&id).expect("it is there").clone();
    let flawed = ["https://*.app.example/cb".to_owned()].into();
    let flawed = Client { redirect_uris: flawed, logo_uri: Some("http://app.example/logo".into()), ..known };
    // An older build would have accepted this profile.
    cluster.ask(0, Write(vec![Change::put(id.as_str(), &flawed).expect("within its bounds")]));
    let rename = |profile| EditClient { id: id.clone(), profile };
    assert!(cluster.ask(0, rename(json!({ "client_name": "Newer" }))).is_ok());
    assert!(cluster.ask(0, rename(json!({ "redirect_uris": ["https://*.other.example/cb"] }))).is_err());
}

#[test]
fn public_keys_are_accepted_in_every_format_and_private_keys_rejected() {
    const P256_PEM: &str = "-----BEGIN PUBLIC KEY-----\n\
        MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE9taxaE8awH0lC5km0fa4ssPQ6SU+\n\
        ScmxYHz5/RYeKzthf/IHF3C9fTUQCbggOXlHj8rpp4Wf/I5g3cYRWpDVuA==\n-----END PUBLIC KEY-----\n";
    let mut cluster = Cluster::unpinned(1);
    let id = cluster.create_client(0);
    let key = json!({ "kty": "OKP", "crv": "Ed25519", "x": "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo" });
    let set = json!({ "keys": [key] });
    let of_pem = json!({ "keys": [{
        "kty": "EC", "crv": "P-256", "x": "9taxaE8awH0lC5km0fa4ssPQ6SU-ScmxYHz5_RYeKzs", "y": "YX_yBxdwvX01EAm4IDl5R4_K6aeFn_yOYN3GEVqQ1bg",
    }] });
    let good = [
        (set.clone(), &set),
        (key.clone(), &set),
        (json!([key]), &set),
        (json!(set.to_string()), &set),
        (json!(format!("\u{feff}{set}\r\n")), &set),
        (json!(P256_PEM), &of_pem),
    ];
    for (given, expected) in good {
        let answer = cluster.ask(0, EditClient { id: id.clone(), profile: json!({ "jwks": given }) });
        let kept = answer.expect("it is a public key").jwks.expect("it is kept");
        assert_eq!(serde_json::from_str::<Json>(&kept).expect("JSON"), *expected, "{given}");
    }
    let mut private = key.clone();
    private["d"] = json!("nWGxne_9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A");
    let bad = [
        (json!({ "keys": [private] }), "generate a new key pair"),
        (private.clone(), "generate a new key pair"),
        (json!({ "kty": "oct", "k": "AAAA" }), "generate a new key pair"),
        (json!("-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----"), "generate a new key pair"),
        (json!("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----"), "openssl x509"),
        (json!("/path/keys.json"), "must contain public keys"),
        (json!({ "keys": "AAAA" }), "must contain public keys"),
        (json!({}), "must contain public keys"),
        (json!(42), "must contain public keys"),
    ];
    for (given, expected) in bad {
        let answer = cluster.ask(0, EditClient { id: id.clone(), profile: json!({ "jwks": given }) });
        let Err(Refusal::Invalid(Invalid { field, problem, .. })) = answer else { panic!("{given} was taken") };
        assert!(field == "jwks" && problem.contains(expected), "{given}: {problem}");
    }
}

const SUPPLIED_SECRET: &str = "the-secret-from-the-former-server+/=";

fn create_with_credentials(id: &str, secret: &str) -> CreateClientWithOptions {
    let text = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    CreateClientWithOptions(
        shop_client(),
        ClientOptions { id: text(id), secret: text(secret).map(Into::into), ..ClientOptions::default() },
    )
}

#[test]
fn ids_and_secrets_can_be_given() {
    let mut cluster = Cluster::unpinned(1);
    let created = cluster.ask(0, create_with_credentials("gitea", SUPPLIED_SECRET)).expect("it is free");
    assert_eq!(
        (created.id.as_str(), created.secret.as_deref().map(String::as_str)),
        ("gitea", Some(SUPPLIED_SECRET))
    );
    let view = &cluster.nodes[0].view;
    assert_eq!(view.client_secret("gitea").expect("it has one").current, *Sha256::digest(SUPPLIED_SECRET));
    let cases = [
        ("gitea", "", "already exists"),
        ("two words", "", "client_id: must be 1 to"),
        (&"a".repeat(121), "", "at most 120"),
        ("..", "", "is reserved"),
        ("x", "grafana", "openssl rand"),
        ("x", "nineteen-characters", "openssl rand"),
        ("x", "twenty characters  and blanks", "openssl rand"),
        ("x", &"a".repeat(129), "openssl rand"),
    ];
    for (id, secret, expected) in cases {
        let refusal = cluster.ask(0, create_with_credentials(id, secret)).expect_err("it is wrong").to_string();
        assert!(refusal.contains(expected), "{id} {secret}: {refusal}");
    }
    assert!(
        cluster
            .ask(0, create_with_credentials("only-the-id", ""))
            .expect("a secret is drawn")
            .secret
            .expect("one")
            .len()
            >= 43
    );
}

#[test]
fn a_secret_that_may_be_built_into_an_app_proves_nothing() {
    let built_in = |uri: &str, has_given_secret| Client {
        redirect_uris: vec!["https://app.example/cb".into(), uri.into()],
        has_given_secret,
        pkce_optional: Some(true),
        ..shop_client()
    };
    let cases = [
        ("https://other.example/cb", Some(true), true),
        ("http://app.lan/cb", Some(true), true),
        ("http://127.0.0.1/cb", Some(true), false),
        ("http://[::1]:80/cb", Some(true), false),
        ("http://localhost:3000/", Some(true), false),
        ("oc://android.opencloud.eu", Some(true), false),
        ("http://127.0.0.1/cb", None, true),
    ];
    for (uri, given, is_provable) in cases {
        let client = built_in(uri, given);
        assert_eq!(
            (client.has_private_credentials(), client.needs_pkce()),
            (is_provable, !is_provable),
            "{uri} {given:?}"
        );
    }
    let mut cluster = Cluster::unpinned(1);
    cluster.ask(0, create_with_credentials("notes", SUPPLIED_SECRET)).expect("it is free");
    let is_given = |cluster: &Cluster| cluster.nodes[0].view.get::<Client>("notes").expect("it").has_given_secret;
    assert!(cluster.ask(0, EditClient { id: "notes".into(), profile: json!({ "client_name": "Newer" }) }).is_ok());
    assert_eq!(is_given(&cluster), Some(true));
    assert!(cluster.ask(0, RotateSecret { id: "notes".into() }).is_ok());
    assert_eq!(is_given(&cluster), None, "a secret that is drawn here is in no app yet");
}

#[test]
fn reused_client_id_inherits_nothing_from_deleted_client() {
    let mut cluster = Cluster::unpinned(1);
    cluster.ask(0, create_with_credentials("wiki", SUPPLIED_SECRET)).expect("it is free");
    cluster.ask(0, DeleteClient { id: "wiki".into() }).expect("it is there");
    // The creation needs its own revocation, because earlier releases write none when they delete an app.
    let subjects = [RevocationMark::App("wiki")];
    let known = cluster.nodes[0].view.stamp(&subjects);
    assert!(cluster.nodes[0].view.get::<Client>("wiki").is_none());
    cluster.ask(0, create_with_credentials("wiki", "")).expect("it is free again");
    let view = &cluster.nodes[0].view;
    assert!(view.get::<Client>("wiki").is_some() && view.has_revocation_since(&subjects, &known));
    assert_ne!(view.client_secret("wiki").expect("another one").current, *Sha256::digest(SUPPLIED_SECRET));
}

#[test]
fn deletion_revokes_tokens_before_the_id_is_reused() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.ask(0, create_with_credentials("wiki", SUPPLIED_SECRET)).expect("the ID is free");
    let subjects = [RevocationMark::App("wiki")];
    let known = cluster.nodes[0].view.stamp(&subjects);

    cluster.ask(0, DeleteClient { id: "wiki".into() }).expect("the app exists");
    cluster.run_ms(1000);

    for node in &cluster.nodes {
        assert!(node.view.has_revocation_since(&subjects, &known));
    }
}

#[test]
fn concurrent_clients_with_one_id_do_not_share_secrets() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.set_partitioned(0, 1, true);
    let first = cluster.ask(0, create_with_credentials("wiki", "")).expect("it is free here").secret.expect("one");
    cluster.run_ms(1000);
    let second = cluster.ask(1, create_with_credentials("wiki", "")).expect("it is free there").secret.expect("one");
    // The first client gets a new secret after the second client was created.
    cluster.run_ms(1000);
    let rotated = cluster.ask(0, RotateSecret { id: "wiki".into() }).expect("it is there").secret.expect("one");
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    for node in &cluster.nodes {
        let current = node.view.client_secret("wiki").expect("one counts").current;
        assert_eq!(current, *Sha256::digest(second.as_bytes()), "that of the profile that counts");
        assert!([&first, &rotated].iter().all(|other| current != *Sha256::digest(other.as_bytes())));
    }
}

#[test]
fn rotation_of_a_deleted_clients_secret_does_not_apply_to_the_next_client_with_its_generated_id() {
    let mut cluster = Cluster::with_nodes(2);
    let id = cluster.expect_ok(0, CreateClient(shop_client())).id;
    cluster.run_ms(5_000);

    cluster.set_partitioned(0, 1, true);
    cluster.expect_ok(0, DeleteClient { id: id.clone() });
    let secret = cluster.expect_ok(0, create_with_credentials(&id, "")).secret.expect("a secret");
    cluster.run_ms(1_000);
    cluster.expect_ok(1, RotateSecret { id: id.clone() });
    cluster.heal(0, 1, 30_000);

    for node in &cluster.nodes {
        let valid = node.view.client_secret(&id).expect("the client has a secret");
        assert!(valid.current == *Sha256::digest(secret.as_bytes()) && valid.former.is_none());
    }
}

#[test]
fn registration_token_of_a_deleted_client_does_not_manage_the_next_client_with_its_id() {
    use symbolon_core::admin::{ManageRegistration, Register, RegistrationAction};

    let mut cluster = Cluster::with_nodes(2);
    cluster.edit_configs(|config| config.registration = symbolon_core::config::Registration::Open);
    cluster.run_ms(5_000);
    let document = serde_json::json!({ "redirect_uris": ["https://new.example/back"] });
    let record = cluster.ask(0, Register::new(document, None)).expect("registration is open");
    let [id, token] = ["client_id", "registration_access_token"].map(|field| record[field].as_str().expect("text"));
    let read =
        || ManageRegistration { id: id.into(), token: token.to_owned().into(), wish: RegistrationAction::Read };
    cluster.run_ms(5_000);
    assert!(cluster.ask(1, read()).is_ok());

    cluster.set_partitioned(0, 1, true);
    cluster.expect_ok(0, DeleteClient { id: id.into() });
    cluster.expect_ok(0, create_with_credentials(id, ""));
    cluster.run_ms(1_000);
    cluster.expect_ok(1, RotateSecret { id: id.into() });
    cluster.heal(0, 1, 30_000);
    assert!(cluster.ask(0, read()).is_err());
}

#[test]
fn concurrent_rotation_keeps_the_former_secret_only_if_both_sides_do() {
    for (rotations, is_accepted) in [(1, true), (2, false)] {
        let mut cluster = Cluster::with_nodes(2);
        let created = cluster.expect_ok(0, CreateClient(shop_client()));
        let (id, leaked) = (created.id, created.secret.expect("a secret"));
        cluster.run_ms(5_000);

        cluster.set_partitioned(0, 1, true);
        for node in std::iter::repeat_n(0, rotations).chain([1]) {
            cluster.expect_ok(node, RotateSecret { id: id.clone() });
            cluster.run_ms(1_000);
        }
        cluster.heal(0, 1, 30_000);

        let body = format!("grant_type=client_credentials&client_id={id}&client_secret={}", *leaked);
        for node in 0..2 {
            let request = ClientRequest::new(None, Form::parse(body.as_bytes()).expect("a form"));
            assert_eq!(cluster.ask(node, IssueToken(request)).is_ok(), is_accepted);
        }
    }
}
