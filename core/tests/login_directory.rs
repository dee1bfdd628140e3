//! Tests sign-ins of users whose passwords are in a directory. The tests supply the directory's responses.

use std::sync::Arc;

use serde_json::json;
use symbolon_core::admin::ExplainAccess;
use symbolon_core::config::Upstream;
use symbolon_core::login::*;
use symbolon_core::request::{Actor, Change, DirectoryQuery, DirectoryResponse, Question, Work, WorkResult};
use symbolon_core::state::{
    AppRule, CellId, CollectionValue, Credential, DenialReason, Group, Membership, Profile, ScimMark, status,
};

use crate::common::requests::{invalid_field, login};
use crate::oauth_fixture::flow::EVA;
use crate::oauth_fixture::*;
use crate::software_key::SoftwareKey;

struct Fixture {
    world: World,
    directory_response: DirectoryResponse,
    /// Names that the directory was asked about.
    directory_queries: Vec<String>,
}

fn ada(groups: &[&str]) -> DirectoryResponse {
    let claims = json!({ "preferred_username": "ada", "name": "Ada", "groups": groups });
    DirectoryResponse::Person { subject: "id of ada".into(), claims: claims.as_object().expect("an object").clone() }
}

impl Fixture {
    /// eva has a password here, and ada has one in the directory.
    fn new() -> Fixture {
        let mut world = World::new();
        let directory = Upstream {
            name: "directory".into(),
            issuer: "directory".into(),
            adds_users: true,
            groups_claim: "groups".into(),
            groups: vec![("it".into(), "admins".into())],
            ..Upstream::default()
        };
        Arc::make_mut(&mut world.view.config).directory = Some(directory);
        world.put("admins", &Group::default());
        world.put("eva", &Profile::default());
        world.put("eva", &EVA);
        world.put("eva", &Credential { password: "eva's".into(), changed: NOW, sub: None, by_link: None });
        Fixture { world, directory_response: ada(&["it"]), directory_queries: Vec::new() }
    }

    fn decide<Q: Question>(&mut self, question: &Q) -> Q::Answer {
        let (answer, changes) = self.world.run(question, |work| match work {
            Work::QueryDirectory(inquiry) => {
                self.directory_queries.push(match inquiry {
                    DirectoryQuery::Password { username, .. } | DirectoryQuery::Named { username } => username,
                    DirectoryQuery::Person { subject: name } | DirectoryQuery::Principal { principal: name } => name,
                });
                WorkResult::DirectoryResponse(self.directory_response.clone())
            }
            Work::VerifyPassword { password, hash } => WorkResult::Verified { matches: *password == hash, hash },
            work => panic!("{work:?}"),
        });
        self.apply(changes);
        answer
    }

    fn apply(&mut self, changes: Vec<Change>) {
        for change in changes {
            match change {
                Change::Put(CellId { collection, id }, value) => self.world.put_value(collection, &id, value),
                Change::Remove(CellId { collection: Membership::COLLECTION, id }) => {
                    self.world.remove::<Membership>(&id);
                }
                Change::Remove(CellId { collection: ScimMark::COLLECTION, id }) => self.world.remove::<ScimMark>(&id),
                Change::Invalidate { .. } => {}
                other => panic!("{other:?}"),
            }
        }
    }

    fn log_in(&mut self, username: &str, password: &str) -> Result<Session, LoginFault> {
        let question = login(username, password);
        self.decide(&question).map(|passed| match passed {
            FirstFactorResult::In(logged_in) => logged_in.session,
            FirstFactorResult::Half(ticket) => panic!("{ticket:?}"),
        })
    }
}

#[test]
fn directory_sign_in_creates_an_ordinary_user() {
    let mut fixture = Fixture::new();
    let first = fixture.log_in("ada", "hers").expect("the directory knows her");
    assert_eq!((first.user.as_str(), first.amr.as_slice()), ("ada", &["pwd".to_owned()][..]));
    assert!(fixture.world.view.is_admin("ada"));
    assert_eq!(fixture.world.view.get::<Profile>("ada").expect("a profile").name.as_deref(), Some("Ada"));
    // In the directory, ada leaves the group and gets another name.
    fixture.directory_response = ada(&[]);
    let again = fixture.log_in("ada@example.org", "hers").expect("it is still she");
    assert_eq!((again.user, again.sub), (first.user, first.sub));
    assert!(!fixture.world.view.is_admin("ada"));
    fixture.world.put_value(status::USERS, "ada", status::denied_value());
    assert_eq!(fixture.log_in("ada", "hers").expect_err("she is disabled"), LoginFault::BadCredentials);
}

#[test]
fn directory_is_not_queried_for_local_users() {
    let mut fixture = Fixture::new();
    fixture.log_in("eva", "eva's").expect("she has a password here");
    fixture.log_in("eva", "hers").expect_err("it is wrong");
    fixture.world.put_value(status::USERS, "eva", status::denied_value());
    fixture.log_in("eva", "hers").expect_err("she is disabled");
    fixture.log_in("ada", "").expect_err("no password is none");
    fixture.log_in("", "hers").expect_err("no name is none");
    assert_eq!(fixture.directory_queries, [""; 0]);

    fixture.directory_response = DirectoryResponse::Nobody;
    assert_eq!(fixture.log_in("ada", "wrong").expect_err("it is wrong"), LoginFault::BadCredentials);
    fixture.directory_response = DirectoryResponse::Silent;
    assert_eq!(fixture.log_in("ada", "hers").expect_err("nobody can tell"), LoginFault::DirectorySilent);
    assert_eq!(fixture.directory_queries, ["ada"; 2]);
}

#[test]
fn directory_account_cannot_take_over_user_with_same_name() {
    let mut fixture = Fixture::new();
    fixture.world.put("ada", &Profile::default());
    fixture.world.put("ada", &EVA);
    assert_eq!(fixture.log_in("ada", "hers").expect_err("the name is a local user's"), LoginFault::BadCredentials);
    assert_eq!(fixture.log_in("ada@example.org", "hers").expect("a separate user").user, "ada-2");
}

#[test]
fn directory_manages_password_until_administrator_sets_a_local_one() {
    let mut fixture = Fixture::new();
    let session = fixture.log_in("ada", "hers").expect("the directory knows her");
    let ada = session.sub;
    let change = ChangePassword { session, password: "a long password".to_owned().into() };
    let refused = fixture.decide(&change).expect_err("she would leave the directory");
    assert!(
        matches!(refused, AccountFault::Invalid(_)) && refused.to_string().contains("change it there"),
        "{refused}"
    );

    fixture.world.put("ada", &Credential { password: "new".into(), changed: NOW, sub: None, by_link: None });
    fixture.log_in("ada", "new").expect("it counts from now on");
    fixture.log_in("ada", "hers").expect_err("and the other one does not");
    fixture.log_in("ada@example.org", "hers").expect_err("nor under another name");

    // A node without a directory does not accept the directory marker as a password.
    fixture.world.put("ada", &Credential::in_directory("id of ada", ada, NOW));
    Arc::make_mut(&mut fixture.world.view.config).directory = None;
    fixture.log_in("ada", "directory").expect_err("that is no password");
}

#[test]
fn reset_link_cannot_replace_a_directory_password() {
    let mut fixture = Fixture::new();
    fixture.log_in("ada", "hers").expect("the directory knows her");

    let mut create_link = |user: &str| {
        fixture.decide(&MakeLink { user: user.into(), purpose: LinkPurpose::Reset, maker: Actor::Operator })
    };
    assert!(create_link("eva").is_ok());
    assert_eq!(invalid_field(create_link("ada")).as_deref(), Some("link"));
}

#[test]
fn removed_directory_user_is_denied_by_every_sign_in_method() {
    let mut fixture = Fixture::new();
    let work = Upstream { name: "work".into(), issuer: "https://work.example".into(), ..Upstream::default() };
    Arc::make_mut(&mut fixture.world.view.config).upstreams = vec![work];
    let session = fixture.log_in("ada", "hers").expect("the directory knows her");
    let mut key = SoftwareKey::new(7, "id.example");
    let options =
        fixture.decide(&BeginPasskeyRegistration { session: session.clone() }).expect("she has just signed in");
    let new = AddPasskey { session: session.clone(), name: "Laptop".into(), answer: key.create(&options) };
    fixture.decide(&new).expect("it is hers");
    let at_work = ExternalIdentity {
        upstream: "work".into(),
        subject: "1".into(),
        claims: json!({}).as_object().expect("an object").clone(),
        authenticated: None,
    };
    fixture.decide(&LinkUpstream { who: at_work.clone(), session }).expect("it is hers");

    let mut come = |says: &DirectoryResponse| {
        fixture.directory_response = says.clone();
        let browser = || "a browser".to_owned().into();
        let options = fixture.decide(&BeginPasskeyLogin { browser: browser() }).expect("the issuer has a name");
        let by_key = fixture.decide(&LogInWithPasskey { browser: browser(), answer: key.get(&options) });
        let from_work = fixture.decide(&LogInFromUpstream(at_work.clone()));
        (by_key.map(|_| fixture.world.view.is_admin("ada")), from_work.map(|_| fixture.world.view.is_admin("ada")))
    };
    assert_eq!(come(&ada(&["it"])), (Ok(true), Ok(true)));
    assert_eq!(come(&ada(&[])), (Ok(false), Ok(false)), "the directory says the groups, however she comes");
    let gone = (
        Err(LoginFault::Passkey("its owner's directory account is disabled or no longer exists")),
        Err(UpstreamFault::Gone),
    );
    assert_eq!(come(&DirectoryResponse::Nobody), gone);
    let other = DirectoryResponse::Person { subject: "somebody else".into(), claims: serde_json::Map::new() };
    assert_eq!(come(&other), gone);
    let silent = (Err(LoginFault::DirectorySilent), Err(UpstreamFault::NotReady));
    assert_eq!(come(&DirectoryResponse::Silent), silent);
    assert_eq!(fixture.directory_queries[1..], ["id of ada"; 10]);
}

#[test]
fn email_address_may_match_both_local_and_directory_user() {
    let mut fixture = Fixture::new();
    let profile = Profile { email: Some("Eva@example.org".into()), email_verified: Some(true), ..Profile::default() };
    fixture.world.put("eva", &profile);
    assert_eq!(fixture.log_in("eva@example.org ", "eva's").expect("it is her password here").user, "eva");
    assert_eq!(fixture.log_in("Eva ", "eva's").expect("it is her name").user, "eva");
    assert_eq!(fixture.directory_queries, [""; 0]);
    assert_eq!(fixture.log_in("eva@example.org", "hers there").expect("the directory knows her").user, "ada");
    fixture.log_in("EVA", "hers there").expect_err("her name leads to the password here alone");
    assert_eq!(fixture.directory_queries, ["eva@example.org"]);
}

/// The directory's answer for ada, with groups that keep their directory names on this server.
fn ada_in(groups: &[&str]) -> DirectoryResponse {
    let claims = json!({ "preferred_username": "ada", ExternalIdentity::OWN_GROUPS: groups });
    DirectoryResponse::Person { subject: "id of ada".into(), claims: claims.as_object().expect("an object").clone() }
}

#[test]
fn directory_groups_keep_their_names_and_preserve_manual_memberships() {
    let mut fixture = Fixture::new();
    let come = |fixture: &mut Fixture, groups: &[&str]| {
        fixture.directory_response = ada_in(groups);
        fixture.log_in("ada", "hers").expect("the directory knows her");
        fixture.world.view.groups_of("ada").map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!(
        come(&mut fixture, &["Wiki", "Domain Users"]),
        ["Domain Users", "Wiki"],
        "groups that are missing are made"
    );
    assert_eq!(come(&mut fixture, &["Wiki"]), ["Wiki"]);
    // An administrator adds ada to two groups by hand, and one of them is in the directory, too.
    for group in ["chess", "choir"] {
        fixture.world.put(group, &Group::default());
        fixture.world.put(&Membership::id("ada", group), &Membership::default());
    }
    assert_eq!(
        come(&mut fixture, &["Choir"]),
        ["chess", "choir"],
        "a group that is here in small letters is the same"
    );
    assert_eq!(come(&mut fixture, &[]), ["chess", "choir"]);
    // A group's name alone makes nobody an administrator, and invalid group names are ignored.
    assert_eq!(come(&mut fixture, &["admins", "Admins", "", "a\nb"]), ["chess", "choir"]);
    assert!(!fixture.world.view.is_admin("ada"));
}

#[test]
fn directory_groups_apply_only_to_directory_accounts() {
    let mut fixture = Fixture::new();
    fixture.directory_response = ada_in(&["Wiki"]);
    fixture.log_in("ada", "hers").expect("the directory knows her");
    // The directory's claims have no effect when another provider sends them.
    let work = Upstream {
        name: "work".into(),
        issuer: "https://work.example".into(),
        adds_users: true,
        ..Upstream::default()
    };
    Arc::make_mut(&mut fixture.world.view.config).upstreams = vec![work];
    let claims = json!({ ExternalIdentity::OWN_GROUPS: ["Wiki"], ExternalIdentity::DENIAL_CLAIM: "has_ended", "preferred_username": "mallory" });
    let claims = claims.as_object().expect("an object").clone();
    let who = ExternalIdentity { upstream: "work".into(), subject: "1".into(), claims, authenticated: None };
    let passed = fixture.decide(&LogInFromUpstream(who)).expect("the provider vouches for him");
    let user = passed.signed_in().expect("no second factor").session.user;
    assert_eq!(fixture.world.view.groups_of(&user).count(), 0);
}

#[test]
fn denied_sign_in_with_correct_password_creates_no_user() {
    for why in [ExternalIdentity::MUST_CHANGE, ExternalIdentity::HAS_ENDED, "something newer"] {
        let mut fixture = Fixture::new();
        let claims = json!({ ExternalIdentity::DENIAL_CLAIM: why, "preferred_username": "ada" });
        let claims = claims.as_object().expect("an object").clone();
        fixture.directory_response = DirectoryResponse::Person { subject: "id of ada".into(), claims };
        fixture.log_in("ada", "hers").expect_err(why);
        assert!(fixture.world.view.user("ada").is_none(), "{why}");
    }
}

#[test]
fn why_predicts_the_next_sign_in_of_a_directory_user() {
    let mut fixture = Fixture::new();
    fixture.world.put("app", &AppRule { groups: Some(["admins".to_owned()].into()), ..AppRule::default() });
    let member = fixture.directory_response.clone();
    for (entry, reason) in [
        (member.clone(), None),
        (ada(&["cooks"]), Some("in_no_group")),
        (member, None),
        (DirectoryResponse::Silent, Some("directory_silent")),
        (DirectoryResponse::Nobody, Some("ended_in_directory")),
    ] {
        fixture.directory_response = entry;
        let verdict =
            fixture.decide(&ExplainAccess { user: "ada".into(), client: "app".into() }).expect("the app exists");
        let is_admitted =
            fixture.log_in("ada", "lovelace").is_ok_and(|it| it.may_use(&fixture.world.view, "app").is_ok());
        assert_eq!((verdict.reason(), is_admitted), (reason, reason.is_none()));
    }
}

#[test]
fn access_explanation_queries_directory_for_unknown_users() {
    let mut fixture = Fixture::new();
    let only = |group: &str| AppRule { groups: Some([group.to_owned()].into()), ..AppRule::default() };
    let why = |fixture: &mut Fixture, user: &str| {
        fixture
            .decide(&ExplainAccess { user: user.into(), client: "app".into() })
            .expect("there is such an app")
            .barred
    };
    assert_eq!(why(&mut fixture, "ada"), None);
    fixture.world.put("app", &only("admins"));
    assert_eq!(why(&mut fixture, "ada"), None, "the directory has her in a group that means this one");
    fixture.directory_response = ada(&["cooks"]);
    let barred = why(&mut fixture, "ada").expect("she would be in no such group");
    assert_eq!(barred, DenialReason::InNoGroup(["admins".to_owned()].into()));
    let ended = json!({ ExternalIdentity::DENIAL_CLAIM: ExternalIdentity::HAS_ENDED });
    let ended =
        DirectoryResponse::Person { subject: "id of ada".into(), claims: ended.as_object().expect("it is").clone() };
    for (says, barred) in [
        (ended, DenialReason::Ended),
        (DirectoryResponse::Nobody, DenialReason::Unknown),
        (DirectoryResponse::Silent, DenialReason::DirectorySilent),
    ] {
        fixture.directory_response = says;
        assert_eq!(why(&mut fixture, "ada"), Some(barred));
    }
    assert_eq!(fixture.directory_queries, ["ada"; 6]);
    assert!(matches!(why(&mut fixture, "eva"), Some(DenialReason::InNoGroup(_))));
    assert_eq!(fixture.directory_queries.len(), 6, "whoever is known here is judged by what is known here");
}

#[test]
fn directory_reports_whether_an_account_is_inactive() {
    let mut fixture = Fixture::new();
    fixture.log_in("ada", "hers").expect("the directory knows her");
    let ended = json!({ ExternalIdentity::DENIAL_CLAIM: ExternalIdentity::HAS_ENDED });
    let ended =
        DirectoryResponse::Person { subject: "id of ada".into(), claims: ended.as_object().expect("it is").clone() };
    for (says, has_ended) in
        [(ada(&[]), false), (ended, true), (DirectoryResponse::Nobody, true), (DirectoryResponse::Silent, false)]
    {
        fixture.directory_response = says;
        assert_eq!(
            fixture.decide(&IsDirectoryAccountInactive { user: "ada".into() }),
            has_ended,
            "{:?}",
            fixture.directory_response
        );
    }
    let asked = fixture.directory_queries.len();
    assert!(!fixture.decide(&IsDirectoryAccountInactive { user: "eva".into() }));
    assert_eq!(fixture.directory_queries.len(), asked, "her password is here");
}

#[test]
fn directory_group_that_becomes_a_role_group_keeps_its_members_but_gains_none() {
    let mut fixture = Fixture::new();
    fixture.directory_response = ada_in(&["ops"]);
    fixture.log_in("ada", "hers").expect("the directory knows her");
    Arc::make_mut(&mut fixture.world.view.config).admin_group = "ops".into();
    for (group, is_admin) in [("ops", true), ("ops", true), ("wiki", false), ("ops", false)] {
        fixture.directory_response = ada_in(&[group]);
        fixture.log_in("ada", "hers").expect("the directory knows her");
        assert_eq!(fixture.world.view.is_admin("ada"), is_admin);
    }
}
