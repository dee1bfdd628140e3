//! Renamed users and groups: which names find them, which names are reserved, and what apps receive.

use std::sync::Arc;

use serde_json::json;
use symbolon_core::admin::*;
use symbolon_core::config::Upstream;
use symbolon_core::request::{DirectoryQuery, DirectoryResponse, Outcome, Question, Refusal, Work, WorkResult};
use symbolon_core::state::{
    Client, Group, MAX_ALIASES, Membership, NameCollision, Namespace, Profile, ProfileSource, UserIndex, UserRange,
    View,
};

use crate::common::cluster::Cluster;
use crate::common::requests::{login, new_user, plain};
use crate::oauth_fixture::flow::Flow;
use crate::oauth_fixture::{SECRET, Verdict, basic, claims};

fn add_user(cluster: &mut Cluster, index: usize, name: &str) -> Result<(), Refusal> {
    cluster.ask(index, new_user(name, &[], plain(&format!("quiet maple harbor of {name}")))).map(drop)
}

fn add_group(cluster: &mut Cluster, index: usize, name: &str) -> Result<(), Refusal> {
    cluster.ask(index, AddGroup(EditGroup { name: name.into(), fields: json!({}) })).map(drop)
}

fn rename_user(user: &str, name: &str) -> RenameUser {
    RenameUser { user: user.into(), name: name.into() }
}

fn rename_group(group: &str, name: &str) -> RenameGroup {
    RenameGroup { group: group.into(), name: name.into() }
}

fn view(cluster: &Cluster) -> Arc<View> {
    cluster.nodes[0].view.clone()
}

/// Two nodes with the users eva and tom, and the groups staff and guests.
fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    for (user, group) in [("eva", "staff"), ("tom", "guests")] {
        add_user(&mut cluster, 0, user).expect("a new user");
        add_group(&mut cluster, 0, group).expect("a new group");
    }
    cluster.run_ms(5_000);
    cluster
}

fn during_partition(cluster: &mut Cluster, changes: impl FnOnce(&mut Cluster)) {
    cluster.set_partitioned(0, 1, true);
    changes(cluster);
    cluster.heal(0, 1, 20_000);
}

#[test]
fn every_name_finds_its_user_and_stays_reserved_until_deletion() {
    let mut cluster = cluster();
    let mut index = UserIndex::from_view(&view(&cluster));
    for name in ["Anna ", "berta"] {
        cluster.ask(0, rename_user("eva", name)).expect("a free name");
    }
    let renamed = view(&cluster);
    index.update(&renamed);
    assert_eq!(renamed.user_name("eva"), "berta");
    for name in ["eva", "ANNA", "berta"] {
        assert_eq!(&*renamed.resolve_login_name(name), "eva", "{name} shares the rate limit");
        let passed = cluster.ask(0, login(name, "quiet maple harbor of eva"));
        assert_eq!(passed.expect("her password").signed_in().expect("one factor").session.user, "eva");
        assert!(matches!(add_user(&mut cluster, 0, name), Err(Refusal::Exists { .. })), "{name}");
        assert!(matches!(cluster.ask(0, rename_user("tom", name)), Err(Refusal::Exists { .. })), "{name}");
        assert!(!renamed.is_name_unused(name), "a provider could assign {name}");
    }
    for index in [index, UserIndex::from_view(&renamed)] {
        assert_eq!(index.candidate_ranges("ber", "", ""), [UserRange::after("")]);
    }
    assert_eq!(renamed.users_matching("ber", &UserRange::after("")).collect::<Vec<_>>(), ["eva"]);

    cluster.ask(0, rename_user("eva", "eva")).expect("her original name");
    assert_eq!(view(&cluster).user_name("eva"), "eva");
    cluster.ask(0, DeleteUser { name: "eva".into() }).expect("she exists");
    assert!(!view(&cluster).has_aliases());
    add_user(&mut cluster, 0, "anna").expect("the name is free again");
}

#[test]
fn invalid_names_and_names_beyond_the_limit_are_refused() {
    let mut cluster = cluster();
    for name in ["", " ", "an\u{200b}na", "an\u{1f}na", &"x".repeat(121)] {
        assert!(matches!(cluster.ask(0, rename_user("eva", name)), Err(Refusal::Invalid(_))), "{name:?}");
        assert!(matches!(cluster.ask(0, rename_group("staff", name)), Err(Refusal::Invalid(_))), "{name:?}");
    }
    for number in 0..=MAX_ALIASES {
        assert_eq!(cluster.ask(0, rename_user("eva", &format!("eva{number}"))).is_ok(), number < MAX_ALIASES);
    }
    for name in ["eva0", "eva"] {
        cluster.ask(0, rename_user("eva", name)).expect("a former name");
    }
}

#[test]
fn group_cannot_take_a_name_that_grants_or_names_something_else() {
    let mut cluster = cluster();
    let id = cluster.create_client(0);
    let restrict = |groups: &[&str]| EditClient { id: id.clone(), profile: json!({ "for": groups }) };
    cluster.ask(0, restrict(&["future"])).expect("a rule may name a missing group");
    cluster.ask(0, rename_group("staff", "Employees")).expect("a free name");
    let admins = view(&cluster).config.admin_group.clone();
    for name in [&*admins, &admins.to_uppercase(), "future", "Staff", "employees"] {
        assert!(cluster.ask(0, rename_group("guests", name)).is_err(), "{name}");
    }
    assert!(matches!(add_group(&mut cluster, 0, "employees"), Err(Refusal::Exists { .. })));
    assert!(cluster.ask(0, EditGroup { name: "Employees".into(), fields: json!({}) }).is_err());

    cluster.ask(0, SetMembership { user: "eva".into(), group: "staff".into(), belongs: true }).expect("both exist");
    cluster.ask(0, restrict(&["Employees"])).expect("a rule may use the new name");
    cluster.ask(0, rename_group("staff", "crew")).expect("a free name");
    assert!(view(&cluster).may_use("eva", &id).is_ok() && view(&cluster).may_use("tom", &id).is_err());
}

#[test]
fn conflicting_names_find_the_key_or_no_one_until_they_are_released() {
    let mut cluster = cluster();
    during_partition(&mut cluster, |cluster| {
        cluster.ask(0, rename_user("eva", "kim")).expect("free on this side");
        cluster.ask(1, rename_user("tom", "kim")).expect("free on this side");
        cluster.ask(0, rename_group("staff", "crew")).expect("free on this side");
        add_group(cluster, 1, "crew").expect("free on this side");
    });
    let merged = view(&cluster);
    assert_eq!((merged.find_user("kim"), merged.group_key("crew")), (None, "crew"));
    assert_eq!(
        [merged.user_name("eva"), merged.user_name("tom"), merged.group_name("staff")],
        ["eva", "tom", "staff"]
    );
    let conflicts =
        [(Namespace::Groups, "staff", "crew"), (Namespace::Users, "eva", "kim"), (Namespace::Users, "tom", "kim")];
    assert_eq!(merged.name_conflicts().collect::<Vec<_>>(), conflicts);
    assert!(add_user(&mut cluster, 0, "kim").is_err(), "a contested name stays reserved");

    cluster.ask(0, rename_user("tom", "tom")).expect("his original name");
    cluster.ask(0, rename_group("staff", "team")).expect("a free name");
    assert_eq!(view(&cluster).name_conflicts().count(), 0);
    assert_eq!(view(&cluster).user_name("eva"), "kim");
}

#[test]
fn recreated_user_or_group_inherits_no_concurrent_rename() {
    let mut cluster = cluster();
    during_partition(&mut cluster, |cluster| {
        cluster.ask(0, DeleteUser { name: "eva".into() }).expect("she exists");
        cluster.ask(0, DeleteGroup { name: "staff".into() }).expect("it exists");
        cluster.ask(1, rename_user("eva", "anna")).expect("she exists on this side");
        cluster.ask(1, rename_group("staff", "crew")).expect("it exists on this side");
    });
    add_user(&mut cluster, 0, "eva").expect("the name is free");
    add_group(&mut cluster, 0, "staff").expect("the name is free");
    let view = view(&cluster);
    assert_eq!((view.find_user("anna"), view.user_name("eva"), view.group_name("staff")), (None, "eva", "staff"));
}

#[test]
fn password_must_not_be_based_on_a_new_name() {
    let mut cluster = cluster();
    cluster.ask(0, rename_user("eva", "kjartansdottir")).expect("a free name");
    let (renamed, profile) = (view(&cluster), Profile::default());
    assert!(renamed.check_new_password("eva", &profile, "kjartansdottir").is_err());
    assert!(renamed.check_new_password("tom", &profile, "kjartansdottir").is_ok());
}

fn apply(flow: &mut Flow, question: &impl Question) {
    let Outcome::Done { changes, .. } = flow.world.decide(question) else { panic!("it needs no work") };
    flow.world.apply_puts(changes);
}

#[test]
fn apps_receive_original_names_unless_they_are_switched() {
    let mut flow = Flow::new();
    flow.world.put("staff", &Group::default());
    flow.world.put(&Membership::id("eva", "staff"), &Membership::default());
    apply(&mut flow, &rename_user("eva", "anna"));
    apply(&mut flow, &rename_group("staff", "crew"));
    for (current_names, name, group) in
        [(None, "eva", "staff"), (Some(true), "anna", "crew"), (Some(false), "eva", "staff")]
    {
        let web = flow.world.view.get::<Client>("web").expect("it is registered").clone();
        let (is_on, token_groups) = (Some(true), Some(vec!["staff".to_owned()]));
        let web = Client { current_names, access_token_claims: is_on, id_token_claims: is_on, token_groups, ..web };
        flow.world.register("web", web);
        let query = flow.query("").replace("openid+email+read", "openid+profile+groups");
        let code = flow.redirect_params(&query, true)[0].1.clone();
        let tokens = flow.redeem(&code, "").expect("her session continues");
        let form = format!("token={}", tokens.access_token);
        let Verdict::Done(active) = flow.world.introspect(Some(&basic("web", SECRET)), &form) else { panic!() };
        let (active, id_token) = (json!(active), tokens.id_token.as_deref().expect("the scope openid"));
        assert_eq!(active["username"], name);
        for all in [claims(&tokens.access_token), claims(id_token), flow.userinfo(&tokens).expect("valid"), active] {
            assert_eq!(json!([all["preferred_username"], all["groups"]]), json!([name, [group]]), "{all}");
        }
    }
}

/// Signs in while the directory has one person, with this name and ID, in the group crew. Returns the user's key.
fn directory_sign_in(flow: &mut Flow, typed: &str, (name, id): (&str, &str)) -> Option<String> {
    let claims = json!({ "preferred_username": name, "symbolon:groups": ["crew"], "teams": ["fin"] });
    let person =
        DirectoryResponse::Person { subject: id.into(), claims: claims.as_object().expect("an object").clone() };
    let (answer, changes) = flow.world.run(&login(typed, "hers"), |work| {
        let Work::QueryDirectory(DirectoryQuery::Password { username, .. }) = &work else { panic!("{work:?}") };
        WorkResult::DirectoryResponse(if username == name { person.clone() } else { DirectoryResponse::Nobody })
    });
    flow.world.apply_puts(changes);
    Some(answer.ok()?.signed_in()?.session.user)
}

#[test]
fn directory_user_signs_in_with_the_new_name_and_the_directory_takes_no_alias() {
    let mut flow = Flow::new();
    let directory =
        Upstream { name: "directory".into(), issuer: "directory".into(), adds_users: true, ..Upstream::default() };
    Arc::make_mut(&mut flow.world.view.config).directory = Some(directory);
    flow.world.put("staff", &Group::default());
    apply(&mut flow, &rename_group("staff", "crew"));
    directory_sign_in(&mut flow, "ada", ("ada", "1")).expect("her first sign-in");
    apply(&mut flow, &rename_user("ada", "grace"));
    for (in_directory, expected) in
        [(("ada", "1"), Some("ada")), (("grace", "1"), Some("ada")), (("ada", "2"), None), (("grace", "3"), None)]
    {
        assert_eq!(directory_sign_in(&mut flow, "grace", in_directory).as_deref(), expected, "{in_directory:?}");
    }
    let view = &flow.world.view;
    assert!(view.groups_of("ada").next().is_none() && view.get::<Group>("crew").is_none());
    assert!(
        matches!(view.profile_source("ada"), Some(ProfileSource::Directory)) && view.profile_source("eva").is_none()
    );
}

#[test]
fn groups_that_already_collide_keep_working_but_get_no_further_namesake() {
    let mut cluster = cluster();
    assert_eq!(add_group(&mut cluster, 0, "Staff"), Err(Refusal::Collision(NameCollision::Group("staff".into()))));
    during_partition(&mut cluster, |cluster| {
        add_group(cluster, 0, "Ops").expect("free on this side");
        add_group(cluster, 1, "ops").expect("free on this side");
    });
    for (key, alias) in [("Ops", "first"), ("ops", "second")] {
        cluster.ask(0, EditGroup { name: key.into(), fields: json!({ "description": key }) }).expect("it exists");
        cluster.ask(0, rename_group(key, alias)).expect("a free name");
        cluster.ask(0, rename_group(key, key)).expect("its original name");
        assert_eq!(view(&cluster).resolve_group(key), key);
    }
    assert_eq!(view(&cluster).resolve_group("OPS"), "OPS");
    assert!(add_group(&mut cluster, 0, "OPS").is_err());
}

#[test]
fn verified_addresses_and_former_names_are_withheld_by_claimant() {
    use symbolon_core::state::NameClaimant::*;

    let mut cluster = cluster();
    let profile = json!({ "email": "ada@example.org", "email_verified": true });
    cluster.ask(0, AddUser { name: "ada".into(), profile, groups: [].into(), password: None }).expect("a new user");
    cluster.ask(0, DeleteUser { name: "tom".into() }).expect("the user exists");
    for (by, gets_former_name) in [
        (Administrator, false),
        (Automation, false),
        (UsersFile, true),
        (Rename("eva"), false),
        (Provider(Some("tom")), true),
        (Provider(None), false),
        (Visitor, false),
    ] {
        let is_free = |name| view(&cluster).claim_name(symbolon_core::state::Namespace::Users, name, by).is_ok();
        assert_eq!(["new", "Ada@example.org", "Tom"].map(is_free), [true, false, gets_former_name], "{by:?}");
    }
    cluster.ask(0, rename_user("ada", "ada@example.org")).expect("her own address");
}

#[test]
fn mapping_and_directory_create_their_own_spelling_of_a_group() {
    let mut flow = Flow::new();
    Arc::make_mut(&mut flow.world.view.config).directory = Some(Upstream {
        name: "directory".into(),
        issuer: "directory".into(),
        adds_users: true,
        groups_claim: "teams".into(),
        groups: vec![("fin".into(), "finance".into())],
        ..Upstream::default()
    });
    for name in ["Crew", "Finance"] {
        flow.world.put(name, &Group::default());
    }
    directory_sign_in(&mut flow, "ada", ("ada", "1")).expect("her first sign-in");
    assert_eq!(Vec::from_iter(flow.world.view.groups_of("ada")), ["crew", "finance"]);
    assert_eq!(Vec::from_iter(flow.world.view.similar_groups()), [["Crew", "crew"], ["Finance", "finance"]]);
}
