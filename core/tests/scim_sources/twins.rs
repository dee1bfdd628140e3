//! Tests the users and groups that separated nodes created for one resource.

use symbolon_core::request::Change;
use symbolon_core::state::ScimMark;

use super::*;
use crate::common::cluster::Write;

/// Creates one person as eva on the first node and as eve on the second, which then makes another change.
fn twins(then: &dyn Fn(&mut Fixture, &str)) -> (Fixture, String) {
    let mut f = Fixture::new(2);
    let retry = |f: &mut Fixture| {
        let id = f.create(Users, json!({ "userName": "eve", "externalId": "e1" })).expect("a new user").id;
        then(f, &id);
    };
    f.concurrently([&|f| _ = f.hire(), &retry]);
    let [id] = f.view().scim_ids(SOURCE, Users)[..] else { panic!("the twins have one ID") };
    let id = id.to_owned();
    (f, id)
}

fn merge_twins(f: &mut Fixture) {
    f.ask(MergeUsers { user: "eva".into(), duplicate: "eve".into() }).expect("they are twins");
}

#[test]
fn twins_are_suspended_and_receive_every_request_until_they_are_merged() {
    let (mut f, id) = twins(&|_, _| {});
    assert_eq!(Vec::from_iter(f.view().user_conflicts("eva")), [UserConflict::Twin("eve".into())]);
    f.set_active(&id, true).unwrap();
    assert_eq!(f.sign_in("s1", "e1"), Err(UpstreamFault::Disabled));
    assert!(enable(&mut f, "eva").is_err());

    f.create(Groups, json!({ "displayName": "IT", "members": [id] })).unwrap();
    f.patch(Users, &id, json!({ "nickName": "Evi" })).unwrap();
    assert!(["eva", "eve"].iter().all(|name| f.view().user(name).unwrap().profile.nickname.is_some()));
    assert_eq!(f.view().scim_members(SOURCE, "IT").len(), 1);

    merge_twins(&mut f);
    assert_eq!(f.sign_in("s1", "e1").as_deref(), Ok("eva"));
    assert!(f.view().is_admin("eva") && !f.view().is_admin("eve"));
    assert!(enable(&mut f, "eve").is_err(), "the two have one subject identifier");

    f.ask(DeleteUser { name: "eve".into() }).unwrap();
    assert!(f.view().is_active_user("eva"));
    assert_eq!(f.view().subject_ownership(&id), Some(SubjectOwnership::User("eva".into())));
}

#[test]
fn merged_twin_passes_on_its_disabling_and_offboarding() {
    for by_source in [true, false] {
        let (mut f, id) = twins(&|f, id| {
            let at = f.view().read.wall.after(Duration::from_secs(3_600));
            f.ask(ScheduleOffboarding { name: "eve".into(), at, by: Actor::Operator }).unwrap();
            f.set_active(id, false).unwrap();
            if !by_source {
                f.ask(SetDisabled { name: "eve".into(), disabled: true }).unwrap();
            }
        });
        merge_twins(&mut f);
        assert!(!f.view().is_active_user("eva") && f.view().offboarding_schedule("eva").is_some());
        assert_eq!(f.set_active(&id, true).is_ok(), by_source);
    }
}

#[test]
fn source_deletes_both_twins() {
    let (mut f, id) = twins(&|_, _| {});
    f.delete(Users, &id);
    assert!(f.view().user("eva").is_none() && f.view().user("eve").is_none());
}

#[test]
fn deleted_twin_suspends_the_other_until_an_administrator_decides() {
    let (mut f, id) = twins(&|f, id| f.delete(Users, id));
    f.set_active(&id, true).unwrap();
    assert_eq!(Vec::from_iter(f.view().user_conflicts("eva")), [UserConflict::DeletedTwin]);

    enable(&mut f, "eva").unwrap();
    assert_eq!(f.sign_in("s1", "e1").as_deref(), Ok("eva"));
}

#[test]
fn twin_groups_both_receive_a_removal() {
    let mut f = Fixture::new(2);
    f.save_source(&["g1 = admins"]);
    let eva = f.hire().id;
    let create = |f: &mut Fixture, name: &str, members: &[&str]| {
        f.create(Groups, json!({ "displayName": name, "externalId": "g1", "members": members })).unwrap();
    };
    f.concurrently([&|f| create(f, "first", &[]), &|f| create(f, "second", &[&eva])]);
    assert!(f.view().is_admin("eva"));
    assert_eq!(f.view().scim_members(SOURCE, "first").len(), 1);

    let id = f.view().scim_ids(SOURCE, Groups)[0].to_owned();
    f.patch(Groups, &id, json!({ "members": [] })).unwrap();
    assert_eq!(f.view().groups_of("eva").count(), 0);
}

#[test]
fn merged_twin_that_was_removed_from_a_mapped_group_suspends_no_user() {
    let (mut f, _) = twins(&|_, _| ());
    let sub = f.view().user("eve").unwrap().sub;
    let marks = [format!("/removed/{sub}/admins"), format!("/withdrawn/{sub}")];
    f.ask(Write(marks.map(|id| Change::put(id, &ScimMark {}).unwrap()).into()));

    merge_twins(&mut f);
    assert!(f.view().is_active_user("eva"));
    assert!(f.view().overridden_mapped_groups("eva").contains(ADMINS));
}
