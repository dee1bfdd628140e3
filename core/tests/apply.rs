//! Declarative configuration: the life cycles of objects, and the changes of administrators that a run preserves.

use serde_json::{Value as Json, json};
use symbolon_core::admin::apply::{
    self, Action, ApplyRun, ApplySteps, DesiredObject, MAX_BATCH_STEPS, MAX_OBJECTS, Plan,
};
use symbolon_core::admin::*;
use symbolon_core::crypto::JwsAlgorithm;
use symbolon_core::request::{Actor, Context, Outcome, Question, Refusal, WorkResults};
use symbolon_core::state::{
    Client, CollectionValue, Exposure, Group, ObjectKind, Ownership, SectionName, SectionSettings, SettingValue,
    Value,
};

use crate::common::cluster::Cluster;
use crate::common::requests::new_user;
use crate::oauth_fixture::{NOW, World};

const SECRET: &str = "a-secret-of-sufficient-length";

/// Makes a change that must be accepted.
#[track_caller]
pub fn apply_request<T, Q: Question<Answer = Result<T, Refusal>>>(world: &mut World, question: &Q) {
    let changes = match world.decide(question) {
        Outcome::Done { answer: Ok(_), changes } => changes,
        Outcome::Done { answer: Err(refusal), .. } => panic!("{refusal}"),
        _ => panic!("{} is not decided", Q::NAME),
    };
    world.apply_cell_changes(changes);
}

fn run_with_flags(flags: &str) -> ApplyRun {
    let [adopt, delete, overwrite] = ["adopt", "delete", "overwrite"].map(|flag| flags.contains(flag));
    let configuration = if flags.contains("other") { "other" } else { "main" }.to_owned();
    let actor = if flags.contains("ada") { Actor::User("ada".into()) } else { Actor::Operator };
    ApplyRun { configuration, actor, adopt, delete, overwrite, same_users: false }
}

/// `files` maps `KIND/NAME` to the fields of each object.
fn objects(files: &Json) -> Vec<DesiredObject> {
    let object = |(id, fields): (&String, &Json)| {
        let (kind, name) = id.split_once('/').expect("KIND/NAME");
        let mut fields = fields.as_object().expect("fields").clone();
        let secret = fields.remove_entry("client_secret");
        let secrets = secret.map(|(key, secret)| (key, secret.as_str().map(|text| text.to_owned().into())));
        let object = DesiredObject::new(ObjectKind::parse(kind).expect("a kind"), name, Some(fields));
        DesiredObject { secrets: secrets.into_iter().collect(), ..object }
    };
    files.as_object().expect("objects").iter().map(object).collect()
}

fn try_plan(world: &World, run: &ApplyRun, objects: &[DesiredObject]) -> Result<Plan, Refusal> {
    apply::plan(&world.context(&WorkResults::default()), run, objects)
}

fn plan(world: &World, files: &Json, flags: &str) -> Plan {
    try_plan(world, &run_with_flags(flags), &objects(files)).expect("a plan")
}

fn steps(plan: &Plan, files: &Json, flags: &str) -> ApplySteps {
    let mut listed: Vec<Option<DesiredObject>> = objects(files).into_iter().map(Some).collect();
    let steps = plan.steps.iter().map(|(index, step)| {
        let object = index.and_then(|index| listed[index].take());
        (object.unwrap_or_else(|| DesiredObject::new(step.kind, &step.name, None)), step.digest.clone())
    });
    ApplySteps { run: run_with_flags(flags), steps: steps.collect() }
}

/// Applies the files, checks that a second run would write nothing, and returns the codes of the notes.
#[track_caller]
pub fn apply(world: &mut World, files: &Json, flags: &str) -> Vec<&'static str> {
    let planned = plan(world, files, flags);
    assert!(planned.problems.is_empty(), "{:?}", planned.problems);
    apply_request(world, &steps(&planned, files, flags));
    let again = plan(world, files, flags);
    assert!(again.problems.is_empty() && again.steps.iter().all(|(_, it)| it.action == Action::None), "{again:?}");
    planned.steps.iter().flat_map(|(_, step)| &step.notes).map(|(code, _)| *code).collect()
}

/// The field of the only problem, or the kind of the missing object.
#[track_caller]
fn problem(world: &World, files: &Json, flags: &str) -> String {
    match plan(world, files, flags).problems.as_slice() {
        [apply::ApplyProblem { refusal: Refusal::Invalid(invalid), .. }] => invalid.field.to_string(),
        [apply::ApplyProblem { refusal: Refusal::NotFound { what, .. }, .. }] => (*what).to_owned(),
        other => panic!("{other:?}"),
    }
}

pub fn export(world: &World) -> Json {
    apply::export_objects(&world.view)
        .map(|(kind, key, fields)| (format!("{}/{key}", kind.name()), json!(fields)))
        .collect()
}

fn files() -> Json {
    json!({
        "scope/pages": { "description": "Edit pages" },
        "group/staff": { "claims": { "quota": 5, "teams": ["a"] } },
        "group/guests": {},
        "user/ada": { "name": "Ada", "email": "ada@example.org", "groups": ["staff"] },
        "user/bob": { "groups": ["guests"] },
        "app/wiki": {
            "redirect_uris": ["https://wiki.example/back"], "scope": "openid pages",
            "client_secret": SECRET, "for": ["guests", "staff"],
        },
    })
}

/// The files with other objects. Null removes an object.
fn files_with(changes: Json) -> Json {
    let mut all = files().as_object().expect("objects").clone();
    all.extend(changes.as_object().expect("objects").clone());
    all.retain(|_, fields| !fields.is_null());
    all.into()
}

fn with_wiki(field: &str, value: Json) -> Json {
    let mut all = files();
    all["app/wiki"][field] = value;
    all
}

fn applied_world() -> World {
    let mut world = World::new();
    apply(&mut world, &files(), "");
    assert_eq!(world.view.may_use("ada", "wiki"), Ok(()));
    world
}

fn secret(world: &World) -> Option<[u8; 32]> {
    world.view.client_secret("wiki").map(|secret| secret.current)
}

#[test]
fn reverting_a_removal_restores_the_objects() {
    let removals = [
        json!({ "app/wiki": null }),
        json!({ "user/ada": null }),
        json!({ "user/ada": { "name": "Ada" } }),
        json!({ "app/wiki": null, "user/ada": null, "group/staff": null, "scope/pages": null }),
    ];
    for (removal, flags) in removals.iter().flat_map(|removal| [(removal, ""), (removal, "delete")]) {
        let mut world = applied_world();
        let before = (export(&world), secret(&world));
        apply(&mut world, &files_with(removal.clone()), flags);
        let exists = world.view.get::<Client>("wiki").is_some();
        assert!(!exists || world.view.may_use("ada", "wiki").is_err(), "{removal} {flags}");
        assert_eq!(exists, flags.is_empty() || removal.get("app/wiki").is_none());
        assert!(apply(&mut world, &files(), "").is_empty(), "{removal} {flags}");
        assert_eq!((export(&world), secret(&world)), before, "{removal} {flags}");
    }
}

#[test]
fn app_is_restored_without_its_deleted_group() {
    for flags in ["", "delete"] {
        let mut world = applied_world();
        apply_request(&mut world, &DeleteGroup { name: "guests".into() });
        let mut files = files_with(json!({ "group/guests": null, "user/bob": {} }));
        let wiki = files.as_object_mut().expect("objects").remove("app/wiki").expect("the app");
        apply(&mut world, &files, flags);
        files["app/wiki"] = wiki;
        files["app/wiki"]["for"] = json!(["staff"]);
        apply(&mut world, &files, "");
        assert_eq!(world.view.may_use("ada", "wiki"), Ok(()), "{flags}");
    }
}

#[test]
fn apps_get_the_defaults_of_app_add_and_an_export_keeps_other_values() {
    let mut world = World::new();
    let mut config = (*world.view.config).clone();
    config.tokens.id_token_algorithms.insert(JwsAlgorithm::Rs256);
    world.view.config = config.into();
    let values = |world: &World, id: &str| {
        let app = world.view.get::<Client>(id).expect("the app");
        json!([app.id_token_claims, app.id_token_signed_response_alg, app.pkce_optional])
    };
    let redirect_uris = json!(["https://app.example/back"]);
    let profile = new_client(&json!({ "client_name": "Strict", "redirect_uris": redirect_uris })).expect("valid");
    world.register("strict", profile);
    let files = json!({
        "app/web": { "redirect_uris": redirect_uris, "for": [] },
        "app/spa": { "redirect_uris": redirect_uris, "for": [], "token_endpoint_auth_method": "none" },
        "app/nas": { "ldap": true, "for": [] },
        "app/strict": export(&world)["app/strict"],
        "app/copy": export(&world)["app/strict"],
    });
    apply(&mut world, &files, "adopt");
    for (id, expected) in [
        ("web", json!([true, "RS256", true])),
        ("spa", json!([true, "RS256", null])),
        ("nas", json!([null, null, null])),
        ("strict", json!([null, null, null])),
        ("copy", json!([false, "ES256", false])),
    ] {
        assert_eq!(values(&world, id), expected, "{id}");
    }
}

#[test]
fn app_whose_secret_is_not_in_the_files_is_restored_after_a_rotation() {
    let (mut world, files) = (World::new(), json!({ "app/job": { "for": "everyone" } }));
    apply(&mut world, &files, "");
    apply_request(&mut world, &RotateSecret { id: "job".into() });
    apply(&mut world, &json!({}), "delete");
    assert_eq!(apply(&mut world, &files, ""), ["secret_generated"]);
}

#[test]
fn removed_service_loses_its_grant_until_it_returns() {
    let (mut world, files) = (World::new(), json!({ "app/job": { "for": [], "client_secret": SECRET } }));
    for (files, has_grant) in [(&files, true), (&json!({}), false), (&files, true)] {
        apply(&mut world, files, "");
        assert_eq!(
            world.view.get::<Client>("job").expect("the app").grants.contains("client_credentials"),
            has_grant
        );
    }
}

#[test]
fn changes_of_administrators_stay_unless_overwritten() {
    fn edit(world: &mut World, profile: Json) {
        apply_request(world, &EditClient { id: "wiki".into(), profile });
    }
    fn deny(world: &mut World) {
        apply_request(
            world,
            &SetDenial { user: "ada".into(), client: "wiki".into(), denied: true, by: "operator".into() },
        );
    }
    fn set_membership(world: &mut World, group: &str, belongs: bool) {
        apply_request(world, &SetMembership { user: "ada".into(), group: group.into(), belongs });
    }
    let cases: [(&str, fn(&mut World)); 11] = [
        ("disabled", |world| apply_request(world, &SetDisabled { name: "ada".into(), disabled: true })),
        ("disabled", |world| edit(world, json!({ "for": [] }))),
        ("deleted", |world| apply_request(world, &DeleteUser { name: "ada".into() })),
        ("deleted", |world| apply_request(world, &DeleteClient { id: "wiki".into() })),
        ("deleted", |world| apply_request(world, &DeleteGroup { name: "staff".into() })),
        ("membership_removed", |world| set_membership(world, "staff", false)),
        ("membership_added", |world| set_membership(world, "guests", true)),
        ("access_removed", |world| edit(world, json!({ "for": ["guests"] }))),
        ("second_factor_required", |world| edit(world, json!({ "second_factor": "required" }))),
        ("denied", deny),
        ("secret_rotated", |world| apply_request(world, &RotateSecret { id: "wiki".into() })),
    ];
    for (code, change) in cases {
        let mut world = applied_world();
        let original = (export(&world), secret(&world));
        change(&mut world);
        let changed = (export(&world), secret(&world));
        assert!(apply(&mut world, &files(), "").contains(&code), "{code}");
        assert_eq!((export(&world), secret(&world)), changed, "{code}");
        apply(&mut world, &files_with(json!({ "app/wiki": null, "user/ada": null })), "");
        assert!(apply(&mut world, &files(), "").contains(&code), "{code} after a revert");
        assert_eq!((export(&world), secret(&world)), changed, "{code} after a revert");
        apply(&mut world, &files(), "overwrite");
        assert_eq!((export(&world), secret(&world)), original, "{code}");
        change(&mut world);
        apply(&mut world, &files_with(json!({ "app/wiki": null, "user/ada": null })), "delete");
        let is_kept_deleted = apply(&mut world, &files(), "").contains(&"deleted");
        assert_eq!(is_kept_deleted, code != "membership_added", "{code} after reverting a deletion");
        apply(&mut world, &files(), "overwrite");
        assert_eq!((export(&world), secret(&world)), original, "{code} after overwriting a deletion");
    }
}

#[test]
fn renamed_objects_stay_deleted_unless_the_files_deleted_them() {
    let listing = |user: &str, group: &str| json!({ format!("user/{user}"): {}, format!("group/{group}"): {} });
    for by_administrator in [true, false] {
        let (mut world, renamed) = (World::new(), listing("lovelace", "crew"));
        apply(&mut world, &listing("ada", "staff"), "");
        apply_request(&mut world, &RenameUser { user: "ada".into(), name: "lovelace".into() });
        apply_request(&mut world, &RenameGroup { group: "staff".into(), name: "crew".into() });
        apply(&mut world, &renamed, "");
        if by_administrator {
            apply_request(&mut world, &DeleteUser { name: "ada".into() });
            apply_request(&mut world, &DeleteGroup { name: "staff".into() });
            assert_eq!(apply(&mut world, &renamed, ""), ["deleted", "deleted"]);
            assert!(world.view.user("lovelace").is_none() && world.view.get::<Group>("crew").is_none());
        } else {
            apply(&mut world, &json!({}), "delete");
        }
        assert!(apply(&mut world, &renamed, if by_administrator { "overwrite" } else { "" }).is_empty());
        assert!(world.view.user("lovelace").is_some() && world.view.get::<Group>("crew").is_some());
    }
}

#[test]
fn administrator_can_take_over_a_disabling() {
    let mut world = applied_world();
    apply(&mut world, &files_with(json!({ "app/wiki": null, "user/ada": null })), "");
    apply_request(&mut world, &SetDisabled { name: "ada".into(), disabled: true });
    apply_request(&mut world, &EditClient { id: "wiki".into(), profile: json!({ "for": [] }) });
    assert_eq!(apply(&mut world, &files(), ""), ["disabled", "disabled"]);
    apply(&mut world, &files_with(json!({ "app/wiki": null, "user/ada": null })), "delete");
    assert_eq!(apply(&mut world, &files(), ""), ["deleted", "deleted"]);
}

#[test]
fn update_from_a_file_takes_over_a_disabling() {
    let mut world = applied_world();
    apply(&mut world, &files_with(json!({ "user/ada": null })), "");
    let update =
        |world: &World| BulkEdit::plan(&world.view, "ada", Default::default(), None, true).unwrap().steps("ada");
    let planned = update(&world);
    let [BulkStep::Status(disable)] = planned.as_slice() else { panic!("{planned:?}") };
    apply_request(&mut world, disable);
    assert!(update(&world).is_empty());
    assert_eq!(apply(&mut world, &files(), ""), ["disabled"]);
    assert!(world.view.user("ada").unwrap().is_disabled);
}

#[test]
fn deleted_user_with_a_scheduled_offboarding_is_not_created_again() {
    let mut world = applied_world();
    let at = NOW.after(std::time::Duration::from_secs(3600));
    apply_request(&mut world, &ScheduleOffboarding { name: "ada".into(), at, by: Actor::Operator });
    apply(&mut world, &files_with(json!({ "user/ada": null, "user/bob": null })), "delete");
    assert_eq!(apply(&mut world, &files(), ""), ["deleted"]);
    assert!(world.view.user("ada").is_none() && world.view.user("bob").is_some());
}

#[test]
fn files_change_their_own_denials_and_secret() {
    let mut world = applied_world();
    let first = secret(&world);
    apply(&mut world, &with_wiki("denied", json!(["Ada"])), "");
    assert!(world.view.may_use("ada", "wiki").is_err());
    assert!(apply(&mut world, &with_wiki("client_secret", json!(SECRET.repeat(2))), "").is_empty());
    assert!(world.view.may_use("ada", "wiki").is_ok() && secret(&world) != first);
}

#[test]
fn denial_is_written_with_the_user_who_gains_access() {
    let user = json!({ "groups": ["staff"], apply::DENIED_APPS_FIELD: ["wiki"] });
    for name in ["eve", "bob"] {
        let (mut world, mut files) = (applied_world(), with_wiki("denied", json!([name])));
        files["app/wiki"]["client_name"] = json!("Wiki");
        files[format!("user/{name}")] = user.clone();
        let mut interrupted = steps(&plan(&world, &files, ""), &files, "");
        interrupted.steps.retain(|(object, _)| object.kind == ObjectKind::User);
        apply_request(&mut world, &interrupted);
        assert!(world.view.is_member(name, "staff") && world.view.may_use(name, "wiki").is_err(), "{name}");
        apply(&mut world, &files, "");
        files["app/wiki"]["denied"] = json!([]);
        files[format!("user/{name}")] = json!({ "groups": ["staff"] });
        apply(&mut world, &files, "");
        assert_eq!(world.view.may_use(name, "wiki"), Ok(()), "{name}");
    }
    let mut world = applied_world();
    apply(&mut world, &json!({ "user/eve": user }), "other");
    assert_eq!(world.view.may_use("eve", "wiki"), Ok(()), "another configuration owns the app");
}

#[test]
fn export_matches_for_any_configuration_and_differences_need_adoption() {
    let mut world = applied_world();
    apply_request(&mut world, &RenameUser { user: "ada".into(), name: "lovelace".into() });
    apply_request(&mut world, &SetDisabled { name: "bob".into(), disabled: true });
    world.put("registered", &Client { name: "R".into(), is_self_registered: Some(true), ..Client::default() });
    let exported = export(&world);
    assert!(exported.get("app/registered").is_none() && exported["group/staff"]["claims"]["quota"] == 5);
    for flags in ["", "other"] {
        let plan = plan(&world, &exported, flags);
        let is_same = plan.steps.iter().all(|(_, step)| matches!(step.action, Action::None | Action::Record));
        assert!(is_same && plan.problems.is_empty(), "{plan:?}");
    }
    let unowned = json!({ "scope/read": { "description": "Read" } });
    let owned = json!({ "user/lovelace": { "name": "Lady", "groups": ["staff"] } });
    assert_eq!(problem(&world, &unowned, "other"), "description");
    assert_eq!(problem(&world, &owned, "other adopt"), "name");
    apply(&mut world, &unowned, "other adopt");
    apply(&mut world, &owned, "other adopt overwrite");
    apply(&mut world, &json!({}), "delete");
    let left = export(&world);
    assert!(left["user/ada"]["name"] == "Lady" && left["group/staff"].is_object() && left.get("user/bob").is_none());
}

#[test]
fn user_that_an_administrator_created_again_is_not_owned() {
    let mut world = applied_world();
    apply_request(&mut world, &DeleteUser { name: "bob".into() });
    apply_request(&mut world, &new_user("bob", &[], None));
    apply(&mut world, &json!({}), "delete");
    assert!(world.view.user("bob").is_some());
    assert!(world.view.user("ada").is_none());
}

#[test]
fn invalid_configurations_are_reported() {
    let world = applied_world();
    for (files, expected) in [
        (files_with(json!({ "app/new": { "redirect_uris": ["https://new.example/"] } })), "for"),
        (with_wiki("for", json!(["staf"])), "group"),
        (with_wiki("denied", json!(["eve"])), "user"),
        (files_with(json!({ "scope/pages": null })), "scope"),
        (files_with(json!({ "group/guests": null, "user/bob": {} })), "for"),
        (files_with(json!({ "settings/policies": { "two_factor_groups": ["staf"] } })), "group"),
        (files_with(json!({ "user/Bob": { "groups": ["guests"] } })), "name"),
        (files_with(json!({ "user/eve": { "disabled": "yes" } })), "disabled"),
        (files_with(json!({ format!("scope/{}", "s".repeat(250)): {} })), "name"),
    ] {
        assert_eq!(problem(&world, &files, ""), expected, "{files}");
    }
    let many: Vec<DesiredObject> =
        (0..=MAX_OBJECTS).map(|_| DesiredObject::new(ObjectKind::Group, "g", None)).collect();
    assert!(try_plan(&world, &run_with_flags(""), &many).is_err());
    let groups: Json = (0..=MAX_BATCH_STEPS).map(|number| (format!("group/{number}"), json!({}))).collect();
    let batch = steps(&plan(&world, &groups, "other"), &groups, "other");
    assert!(matches!(world.decide(&batch), Outcome::Done { answer: Err(_), .. }));
}

#[test]
fn removing_more_than_a_tenth_needs_confirmation() {
    let users = |count: usize| -> Json { (0..count).map(|number| (format!("user/u{number}"), json!({}))).collect() };
    for (owned, kept, stops) in [(1, 0, false), (2, 1, false), (3, 1, true), (30, 27, false), (30, 26, true)] {
        let mut world = World::new();
        apply(&mut world, &users(owned), "");
        assert_eq!(!plan(&world, &users(kept), "").mass_removals.is_empty(), stops, "{kept} of {owned}");
    }
    let mut world = World::new();
    apply(&mut world, &json!({ "user/ada": {}, "app/job": { "for": "everyone" } }), "");
    assert!(!plan(&world, &json!({ "group/unrelated": {} }), "").mass_removals.is_empty());
}

#[test]
fn caller_and_last_administrator_keep_their_role() {
    let mut world = World::new();
    let admins = world.view.config.admin_group.clone();
    let files = |ada: &[&str], zoe: &[&str]| json!({ format!("group/{admins}"): {}, "user/ada": { "groups": ada }, "user/zoe": { "groups": zoe } });
    apply(&mut world, &files(&[&admins], &[]), "");
    assert_eq!(problem(&world, &files(&[], &[]), ""), "lockout");
    assert_eq!(problem(&world, &files(&[], &[&admins]), "ada"), "lockout");
    apply(&mut world, &files(&[], &[&admins]), "");
}

#[test]
fn step_that_differs_from_the_plan_writes_nothing() {
    let mut world = applied_world();
    let files = files_with(json!({ "group/new": {}, "user/bob": { "name": "Bob", "groups": ["guests"] } }));
    let planned = steps(&plan(&world, &files, ""), &files, "");
    apply_request(&mut world, &EditUser { name: "bob".into(), profile: json!({ "name": "Robert" }), password: None });
    let Outcome::Done { answer: Err(Refusal::Invalid(invalid)), changes } = world.decide(&planned) else { panic!() };
    assert!(invalid.field == ApplySteps::OUTDATED && changes.is_empty());
}

#[test]
fn protective_changes_stay_until_the_files_edit_the_same_field() {
    let files = |email: &str, length: u32, uris: &[&str]| {
        json!({ "user/eva": { "email": email, "email_verified": true },
"settings/policies": { "min_password_length": length },
"app/shop": { "for": "everyone", "redirect_uris": uris } })
    };
    let state = |World { view, .. }: &World| {
        json!([
            view.user("eva").unwrap().profile.email,
            view.policies().min_password_length,
            view.get::<Client>("shop").unwrap().redirect_uris
        ])
    };
    let ([a, b, c], mut world) =
        (["https://a.example/", "https://b.example/", "https://c.example/"], applied_world());
    apply(&mut world, &files("old@example.org", 13, &[a, b]), "other");
    apply_request(
        &mut world,
        &EditUser { name: "eva".into(), profile: json!({ "email": "new@example.org" }), password: None },
    );
    apply_request(
        &mut world,
        &SetPolicies { values: json!({ "min_password_length": 20 }), replaces: false, author: None },
    );
    apply_request(&mut world, &EditClient { id: "shop".into(), profile: json!({ "redirect_uris": [b, c] }) });
    assert!(apply(&mut world, &files("old@example.org", 13, &[a, b]), "other").contains(&"replacement_kept"));
    assert_eq!(state(&world), json!(["new@example.org", 20, [b, c]]));
    for (flags, uris) in [("other", &[b, c][..]), ("other overwrite", &[a, b, c])] {
        apply(&mut world, &files("third@example.org", 14, &[a, b, c]), flags);
        assert_eq!(state(&world), json!(["third@example.org", 14, uris]));
    }
}

#[test]
fn first_audience_outside_the_files_stays() {
    let files = json!({ "app/shop": { "for": "everyone", "redirect_uris": ["https://a.example/"] } });
    let mut world = applied_world();
    apply(&mut world, &files, "other");
    apply_request(&mut world, &EditClient { id: "shop".into(), profile: json!({ "audience": ["y"] }) });
    assert_eq!(apply(&mut world, &files, "other"), ["replacement_kept"]);
    assert_eq!(world.view.get::<Client>("shop").unwrap().audience, ["y"]);
}

#[test]
fn cleared_audience_is_a_replacement_and_a_narrowed_one_is_a_restriction() {
    let files = with_wiki("audience", json!(["x", "y"]));
    let mut world = applied_world();
    apply(&mut world, &files, "");
    for (audience, note) in [(json!(["x"]), "field_changed"), (json!([]), "replacement_kept")] {
        apply_request(&mut world, &EditClient { id: "wiki".into(), profile: json!({ "audience": audience }) });
        assert_eq!(apply(&mut world, &files, ""), [note]);
        assert_eq!(json!(world.view.get::<Client>("wiki").unwrap().audience), audience);
    }
}

#[test]
fn outside_relaxations_are_reversed_and_do_not_block_edits_to_the_files() {
    let files = |uri: &str| json!({ "app/shop": { "for": "everyone", "redirect_uris": [uri], "audience": ["x"] } });
    let mut world = applied_world();
    apply(&mut world, &files("https://a.example/"), "other");
    let profile = json!({ "audience": ["y"], "token_endpoint_auth_method": "none", "access_token_ttl_s": 3600 });
    apply_request(&mut world, &EditClient { id: "shop".into(), profile });
    assert_eq!(apply(&mut world, &files("https://b.example/"), "other"), ["replacement_kept"]);
    let app = world.view.get::<Client>("shop").unwrap();
    assert!(app.is_confidential() && app.access_token_ttl_s.is_none());
    assert_eq!(json!([app.audience, app.redirect_uris]), json!([["y"], ["https://b.example/"]]));
}

#[test]
fn first_run_after_an_upgrade_applies_edits_unless_the_object_has_changed() {
    let files = |email: &str| json!({ "user/eva": { "email": email } });
    for (outside, expected) in [("a@example.org", "b@example.org"), ("c@example.org", "c@example.org")] {
        let (mut world, id) = (applied_world(), Ownership::id(ObjectKind::User, "eva", "other"));
        apply(&mut world, &files("a@example.org"), "other");
        let older = Ownership { applied: None, ..world.view.get::<Ownership>(&id).unwrap().clone() };
        world.put_value(Ownership::COLLECTION, &id, Value::of(&older).unwrap());
        apply_request(
            &mut world,
            &EditUser { name: "eva".into(), profile: json!({ "email": outside }), password: None },
        );
        if outside == expected {
            for _ in 0..2 {
                assert_eq!(apply(&mut world, &files("b@example.org"), "other"), ["current_kept"]);
            }
        } else {
            apply(&mut world, &files("b@example.org"), "other");
        }
        assert_eq!(world.view.user("eva").unwrap().profile.email.as_deref(), Some(expected));
    }
}

#[test]
fn lifetime_set_outside_the_files_stays_only_below_the_default_of_the_node() {
    for (default_s, outside_s, stays) in [(60, 300, false), (3600, 900, true)] {
        let mut world = applied_world();
        let mut config = (*world.view.config).clone();
        config.tokens.access_ttl = std::time::Duration::from_secs(default_s);
        world.view.config = config.into();
        apply_request(
            &mut world,
            &EditClient { id: "wiki".into(), profile: json!({ "access_token_ttl_s": outside_s }) },
        );
        assert_eq!(apply(&mut world, &files(), "") == ["field_changed"], stays);
        assert_eq!(world.view.get::<Client>("wiki").unwrap().access_token_ttl_s, stays.then_some(outside_s));
    }
}

#[test]
fn withheld_role_is_noted_until_the_credentials_are_accepted() {
    let mut world = applied_world();
    let (admins, sub) = (world.view.admin_group().to_owned(), world.view.user("bob").map(|user| user.sub));
    world.put(&Exposure::id("bob", sub.unwrap()), &Exposure { password: true, ..Exposure::default() });
    assert!(apply(&mut world, &files(), "").is_empty());
    let files = files_with(json!({ format!("group/{admins}"): {}, "user/bob": { "groups": [admins] } }));
    for _ in 0..2 {
        assert_eq!(apply(&mut world, &files, ""), ["role_withheld"]);
    }
    let Outcome::Done { answer: Ok(to_reset), .. } = world.decide(&RevokeEverything) else {
        panic!("it cannot fail")
    };
    assert!(to_reset.contains(&"bob".to_owned()), "a compromise also affects a withheld role");
    apply_request(&mut world, &SetMembership { user: "bob".into(), group: admins, belongs: true });
    assert!(apply(&mut world, &files, "").is_empty());
}

#[test]
fn groups_that_differ_in_case_are_both_created() {
    let mut world = applied_world();
    apply(&mut world, &files_with(json!({ "group/Qa": {}, "group/qa": {} })), "");
    assert_eq!(Vec::from_iter(world.view.similar_groups()), [["Qa", "qa"]]);
}

#[test]
fn released_objects_are_unchanged_and_deleted_ones_stay_deleted() {
    let mut world = applied_world();
    let release = |object| apply::ReleaseObjects { configuration: "main".into(), object };
    apply_request(&mut world, &RenameUser { user: "ada".into(), name: "lovelace".into() });
    apply(&mut world, &files_with(json!({ "user/ada": null, "user/lovelace": {} })), "");
    apply(&mut world, &json!({ "user/eva": {} }), "other");
    apply_request(&mut world, &DeleteUser { name: "bob".into() });
    let before = export(&world);
    apply_request(&mut world, &release(Some((ObjectKind::User, "Lovelace".into()))));
    assert!(["ada", "lovelace"].iter().all(|name| world.view.ownership_ids(ObjectKind::User, name).is_empty()));
    assert_eq!(apply::managed_by(&world.view, ObjectKind::App, "wiki"), ["main"]);
    apply_request(&mut world, &release(None));
    assert_eq!(apply::managed_by(&world.view, ObjectKind::User, "eva"), ["other"]);
    assert_eq!(apply(&mut world, &json!({ "user/bob": {} }), "delete"), ["deleted"]);
    assert_eq!(export(&world), before);
}

#[test]
fn related_edit_restores_neither_a_claim_value_nor_an_address() {
    let files = |roles: &[&str], is_verified: bool| {
        let eva = json!({ "email": "old@example.org", "email_verified": is_verified });
        json!({ "group/ops": { "claims": { "roles": roles } }, "user/eva": eva })
    };
    let mut world = applied_world();
    apply(&mut world, &files(&["read", "admin"], false), "other");
    apply_request(&mut world, &EditGroup { name: "ops".into(), fields: json!({ "claims": { "roles": ["read"] } }) });
    apply_request(
        &mut world,
        &EditUser { name: "eva".into(), profile: json!({ "email": "new@example.org" }), password: None },
    );
    let notes = apply(&mut world, &files(&["read", "admin", "print"], true), "other");
    assert_eq!(notes[..2], ["field_changed", "replacement_kept"]);
    let result = export(&world);
    assert_eq!(result["group/ops"]["claims"]["roles"], json!(["read", "print"]));
    assert!(result["user/eva"]["email"] == "new@example.org" && result["user/eva"]["email_verified"] != true);
}

#[test]
fn provider_admits_no_one_while_it_is_missing_from_the_files() {
    let mut world = World::new();
    let (section, staff) = (SectionName::Upstream("work".into()), SettingValue::List(vec!["staff".into()]));
    let mut settings = SectionSettings::default();
    for (key, value) in [("issuer", "https://work.example"), ("client_id", "id")] {
        settings.values.insert(key.into(), SettingValue::Text(value.into()));
    }
    settings.values.insert("allowed_groups".into(), staff.clone());

    for (is_listed, allowed) in [(true, &staff), (false, &SettingValue::List(Vec::new())), (true, &staff)] {
        let object = || {
            let mut object =
                DesiredObject::new(ObjectKind::Settings, "upstream.work", is_listed.then(Default::default));
            let based_on = world.view.section(&section).map(|current| current.settings.clone());
            let (section, settings) = (section.clone(), settings.clone());
            object.checked =
                Ok(is_listed.then_some(SectionUpdate { section, settings, logo: None, dark_logo: None, based_on }));
            object
        };
        let planned = try_plan(&world, &run_with_flags(""), &Vec::from_iter(is_listed.then(object))).unwrap();
        let steps = planned.steps.iter().map(|(_, step)| (object(), step.digest.clone())).collect();
        apply_request(&mut world, &ApplySteps { run: run_with_flags(""), steps });
        assert_eq!(&world.view.section(&section).unwrap().settings.values["allowed_groups"], allowed);
    }
}

#[test]
fn suspended_provider_is_skipped() {
    let (mut cluster, section) = (Cluster::with_nodes(2), SectionName::Upstream("work".into()));
    let update = |group: &str| {
        let mut settings = SectionSettings::default();
        for (key, value) in [("issuer", "https://work.example"), ("client_id", "id")] {
            settings.values.insert(key.into(), SettingValue::Text(value.into()));
        }
        settings.values.insert("allowed_groups".into(), SettingValue::List(vec![group.into()]));
        SectionUpdate { section: section.clone(), settings, logo: None, dark_logo: None, based_on: None }
    };
    cluster.run_ms(5_000);
    cluster.set_partitioned(0, 1, true);
    for (place, group) in ["x", "y"].into_iter().enumerate() {
        cluster.ask(place, SaveSettings { updates: vec![update(group)], same_users: false }).unwrap();
    }
    cluster.set_partitioned(0, 1, false);
    cluster.run_ms(60_000);
    let node = &cluster.nodes[0];
    let on = Context::new(&node.view, WorkResults::none(), cluster.now(0), &node.crypto);
    let files = objects(&json!({ "settings/upstream.work": { "title": "New" } }));
    let step = &apply::plan(&on, &run_with_flags("adopt"), &files).unwrap().steps[0].1;
    assert_eq!((step.action, step.notes[0].0), (Action::None, "suspended"));
}

#[test]
fn bypass_entries_are_normalized_and_a_manual_removal_stays() {
    let mut world = World::new();
    let bypass = ["post, get /api/", "10.0.0.1/32"];
    let files =
        json!({ "app/nas": { "protect": true, "origins": ["nas.example"], "for": "everyone", "bypass": bypass } });
    apply(&mut world, &files, "");
    assert_eq!(export(&world)["app/nas"]["bypass"], json!(["GET,POST /api/", "10.0.0.1"]));

    apply_request(&mut world, &EditClient { id: "nas".into(), profile: json!({ "bypass": ["10.0.0.1"] }) });
    apply(&mut world, &files, "");
    assert_eq!(export(&world)["app/nas"]["bypass"], json!(["10.0.0.1"]));
}

#[test]
fn default_scopes_are_applied_and_exported() {
    let (mut world, mut files) = (World::new(), files());
    files["app/wiki"]["default_scopes"] = json!(["pages"]);
    apply(&mut world, &files, "");
    assert_eq!(export(&world)["app/wiki"]["default_scopes"], json!(["pages"]));
    files["app/wiki"]["scope"] = json!("openid");
    assert_eq!(problem(&world, &files, ""), "default_scopes");
    files["app/wiki"].as_object_mut().unwrap().remove("default_scopes");
    apply(&mut world, &files, "");
    assert_eq!(export(&world)["app/wiki"].get("default_scopes"), None);
}
