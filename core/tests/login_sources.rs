//! What a provider or the directory changes at each sign-in: groups, display names and the email address.

use std::sync::Arc;

use serde_json::{Value as Json, json};
use symbolon_core::admin::{DeleteUser, EditUser};
use symbolon_core::config::{Upstream, UpstreamProtocol};
use symbolon_core::login::{ExternalIdentity, LinkUpstream, LogInFromUpstream, Session, UpstreamFault};
use symbolon_core::request::{Change, DirectoryResponse, Question, Work, WorkResult};
use symbolon_core::state::{Profile, RevocationMark, Sub, UpstreamIdentity};

use crate::common::requests::{login, work_identity};
use crate::oauth_fixture::World;

/// A server with the provider `work` and a directory.
struct Server {
    world: World,
    /// The directory's claims about its only user.
    directory_entry: Json,
    /// The changes of the last request.
    changes: Vec<Change>,
}

#[derive(Clone, Copy, Debug)]
enum Source {
    Provider,
    Directory,
}

const SOURCES: [Source; 2] = [Source::Provider, Source::Directory];

fn ada_claims(email: &str) -> Json {
    json!({ "preferred_username": "ada", "name": "Ada", "email": email, "email_verified": true })
}

impl Server {
    fn new() -> Server {
        let source = |name: &str| Upstream {
            name: name.into(),
            issuer: name.into(),
            adds_users: true,
            trusts_email: true,
            groups_claim: "groups".into(),
            ..Upstream::default()
        };
        let mut world = World::new();
        let config = Arc::make_mut(&mut world.view.config);
        (config.upstreams, config.directory) = (vec![source("work")], Some(source("directory")));
        Server { world, directory_entry: json!({}), changes: Vec::new() }
    }

    fn configure(&mut self, change: impl Fn(&mut Upstream)) {
        let config = Arc::make_mut(&mut self.world.view.config);
        config.upstreams.iter_mut().chain(&mut config.directory).for_each(change);
    }

    fn ask<Q: Question>(&mut self, question: Q) -> Q::Answer {
        let (answer, changes) = self.world.run(&question, |work| {
            assert!(matches!(work, Work::QueryDirectory(_)), "{work:?}");
            let ExternalIdentity { subject, claims, .. } = work_identity("1", &self.directory_entry);
            WorkResult::DirectoryResponse(DirectoryResponse::Person { subject, claims })
        });
        self.world.apply_cell_changes(changes.clone());
        self.changes = changes;
        answer
    }

    fn sign_in(&mut self, source: Source, claims: &Json) -> Session {
        let passed = match source {
            Source::Provider => self.ask(LogInFromUpstream(work_identity("1", claims))).expect("a valid account"),
            Source::Directory => {
                self.directory_entry = claims.clone();
                self.ask(login("ada", "hers")).expect("a valid entry")
            }
        };
        passed.signed_in().expect("no second factor").session
    }

    fn edit_profile(&mut self, profile: Json) {
        self.ask(EditUser { name: "ada".into(), profile, password: None }).expect("a valid edit");
    }

    fn profile(&self, user: &str) -> &Profile {
        self.world.view.user(user).expect("the user exists").profile
    }

    fn address(&self) -> (Option<&str>, Option<bool>) {
        (self.profile("ada").email.as_deref(), self.profile("ada").email_verified)
    }

    /// Whether the last request invalidated the links that were mailed to ada.
    fn revoked_mailed_links(&self) -> bool {
        self.changes.iter().any(|change| change.cell() == Some(&RevocationMark::Mailbox("ada").cell()))
    }
}

#[test]
fn names_and_address_follow_the_source_but_username_and_sub_do_not() {
    for source in SOURCES {
        let mut server = Server::new();
        let first = server.sign_in(source, &ada_claims("old@x"));
        server.edit_profile(json!({ "phone_number": "+15550100" }));
        server.sign_in(source, &ada_claims("old@x"));
        assert!(server.changes.is_empty(), "{source:?}: {:?}", server.changes);

        let mut claims = ada_claims("old@x");
        (claims["name"], claims["preferred_username"]) = (json!("Ada King"), json!("king"));
        server.sign_in(source, &claims);
        assert_eq!((server.profile("ada").name.as_deref(), server.revoked_mailed_links()), (Some("Ada King"), false));

        let claims = json!({ "email": "new@x", "email_verified": true });
        let again = server.sign_in(source, &claims);
        assert_eq!((again.user, again.sub), (first.user, first.sub));
        assert_eq!(
            (server.address(), server.revoked_mailed_links()),
            ((Some("new@x"), Some(true)), true),
            "{source:?}"
        );
        let Profile { name, phone_number, .. } = server.profile("ada");
        assert_eq!((name.as_deref(), phone_number.as_deref()), (Some("Ada King"), Some("+15550100")));
        server.sign_in(source, &claims);
        assert!(server.changes.is_empty(), "{source:?}: {:?}", server.changes);
    }
}

#[test]
fn address_is_verified_only_if_trusted_confirmed_and_free() {
    // trust_email, the source's flag, the flag of another user with that address, and the result.
    let cases = [
        (true, true, None, true),
        (false, true, None, false),
        (true, false, None, false),
        (true, true, Some(true), false),
        (true, true, Some(false), true),
    ];
    for (trusts_email, is_confirmed, of_other, is_verified) in cases {
        for (source, is_new) in SOURCES.into_iter().flat_map(|source| [(source, true), (source, false)]) {
            let mut server = Server::new();
            server.configure(|upstream| upstream.trusts_email = trusts_email);
            let email = of_other.map(|_| "Wanted@x".to_owned());
            server.world.put("eva", &Profile { email, email_verified: of_other, ..Profile::default() });
            server.world.put("eva", &Sub([7; 16]));
            if !is_new {
                server.sign_in(source, &ada_claims("old@x"));
            }
            let mut claims = ada_claims("wanted@x");
            claims["email_verified"] = json!(is_confirmed);
            server.sign_in(source, &claims);
            assert_eq!(server.address(), (Some("wanted@x"), Some(is_verified)), "{source:?} {is_new} {of_other:?}");
        }
    }
}

#[test]
fn source_withdraws_what_it_gave_and_leaves_what_an_administrator_added() {
    for source in SOURCES {
        let mut server = Server::new();
        server.sign_in(source, &ada_claims("a@x"));
        server.configure(|upstream| upstream.trusts_email = false);
        server.sign_in(source, &ada_claims("a@x"));
        assert_eq!(
            (server.address(), server.revoked_mailed_links()),
            ((Some("a@x"), Some(false)), true),
            "{source:?}"
        );

        server.edit_profile(json!({ "email_verified": true }));
        server.sign_in(source, &ada_claims("a@x"));
        assert_eq!((server.address(), server.changes.len()), ((Some("a@x"), Some(true)), 0), "{source:?}");

        server.sign_in(source, &json!({}));
        assert_eq!((server.address(), server.revoked_mailed_links()), ((None, None), true), "{source:?}");

        server.edit_profile(json!({ "email": "a@x", "email_verified": true }));
        server.sign_in(source, &json!({}));
        assert_eq!((server.address(), server.changes.len()), ((Some("a@x"), Some(true)), 0), "{source:?}");

        server.sign_in(source, &ada_claims("b@x"));
        assert_eq!(server.address(), (Some("b@x"), Some(false)), "{source:?}: verification is not inherited");
    }
}

#[test]
fn linked_account_changes_no_profile_but_the_directory_does_on_that_sign_in() {
    for (source, expected) in [(Source::Provider, "a@x"), (Source::Directory, "moved@x")] {
        let mut server = Server::new();
        let session = server.sign_in(source, &ada_claims("a@x"));
        let linked = work_identity("2", &json!({ "name": "Other", "email": "other@x", "email_verified": true }));
        server.ask(LinkUpstream { who: linked.clone(), session }).expect("the account is free");
        server.directory_entry = ada_claims("moved@x");
        server.ask(LogInFromUpstream(linked)).expect("the account is linked");
        assert_eq!((server.profile("ada").name.as_deref(), server.address().0), (Some("Ada"), Some(expected)));
    }
}

#[test]
fn users_without_a_source_record_follow_their_source_too() {
    for (source, issuer) in [(Source::Provider, "work"), (Source::Directory, "directory")] {
        let later = [(ada_claims("b@x"), (Some("b@x"), Some(true))), (json!({}), (None, None))];
        for (claims, expected) in later {
            let mut server = Server::new();
            server.sign_in(source, &ada_claims("a@x"));
            server.world.remove::<UpstreamIdentity>(&UpstreamIdentity::profile_source_cell_id(
                &UpstreamIdentity::id(issuer, "1"),
            ));
            server.sign_in(source, &ada_claims("a@x"));
            assert!(server.changes.is_empty(), "{source:?}: {:?}", server.changes);
            server.sign_in(source, &claims);
            assert_eq!(server.address(), expected, "{source:?}");
        }
    }
}

#[test]
fn user_who_is_created_again_follows_the_source() {
    let mut server = Server::new();
    let first = server.sign_in(Source::Provider, &ada_claims("a@x"));
    server.ask(DeleteUser { name: first.user.clone() }).expect("the user exists");
    server
        .ask(LogInFromUpstream(crate::common::requests::work_identity("1", &ada_claims("a@x"))))
        .expect_err("it awaits approval");
    server.ask(symbolon_core::admin::SetDisabled { name: first.user, disabled: false }).expect("the user exists");
    let second = server.sign_in(Source::Provider, &ada_claims("a@x"));
    assert_ne!(second.sub, first.sub);
    server.sign_in(Source::Provider, &ada_claims("b@x"));
    assert_eq!(server.profile(&second.user).verified_address(), Some("b@x"));
}

#[test]
fn groups_are_found_in_every_shape_of_claim() {
    let zitadel = "urn:zitadel:iam:org:project:roles";
    let cases = [
        ("groups", json!({ "groups": "it" }), true),
        ("realm_access.roles", json!({ "realm_access": { "roles": ["x", "it"] } }), true),
        ("resource_access.my.app.roles", json!({ "resource_access": { "my.app": { "roles": ["it"] } } }), true),
        ("https://example.com/groups", json!({ "https://example.com/groups": ["it"] }), true),
        ("https://example.com/claims.roles", json!({ "https://example.com/claims": { "roles": "it" } }), true),
        (zitadel, json!({ zitadel: { "it": { "1": "acme.example" } } }), true),
        ("a.b", json!({ "a.b": [], "a": { "b": ["it"] } }), false),
        ("groups", json!({ "groups": { "it": false } }), false),
        ("groups", json!({ "groups": { "x": { "it": true } } }), false),
        ("groups", json!({ "groups": ["IT", "it all", ["it"]] }), false),
        ("realm_access.roles", json!({ "realm_access": "it", "roles": ["it"] }), false),
    ];
    for (claim, claims, is_member) in cases {
        let mut server = Server::new();
        server.configure(|upstream| {
            (upstream.groups_claim, upstream.groups) = (claim.into(), vec![("it".into(), "staff".into())]);
        });
        let user = server.sign_in(Source::Provider, &claims).user;
        assert_eq!(server.world.view.is_member(&user, "staff"), is_member, "{claim}: {claims}");
        server.sign_in(Source::Provider, &json!({}));
        assert!(!server.world.view.is_member(&user, "staff"), "{claim}");
    }
}

#[test]
fn allowed_groups_apply_to_new_users_known_users_and_linking() {
    let mut server = Server::new();
    server.configure(|upstream| upstream.allowed_groups = vec!["Acme".into(), "other/team".into()]);
    let session = server.sign_in(Source::Provider, &json!({ "groups": ["other/team"] }));
    let outsiders = [json!({}), json!({ "groups": ["other", "acme"] }), json!({ "hasgroups": true })];
    for (claims, subject) in outsiders.iter().flat_map(|claims| [(claims, "1"), (claims, "2")]) {
        let who = work_identity(subject, claims);
        assert_eq!(server.ask(LogInFromUpstream(who.clone())).map(drop), Err(UpstreamFault::NotAllowed), "{claims}");
        assert_eq!(server.ask(LinkUpstream { who, session: session.clone() }), Err(UpstreamFault::NotAllowed));
    }
    server.configure(|upstream| upstream.protocol = UpstreamProtocol::GitHub);
    assert_eq!(server.sign_in(Source::Provider, &json!({ "groups": ["acme"] })).sub, session.sub);
}
