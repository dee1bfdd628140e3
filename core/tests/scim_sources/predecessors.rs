//! Tests that a source cannot lift an administrator's restriction by replacing a user.

use symbolon_core::login::UnlinkUpstream;

use super::*;

fn recreate(f: &mut Fixture, name: &str) -> ScimResource {
    if let [id] = f.view().scim_ids(SOURCE, Users)[..] {
        let id = id.to_owned();
        f.delete(Users, &id);
    }
    f.create(Users, json!({ "userName": name, "externalId": "e1" })).expect("a new user")
}

fn disable(f: &mut Fixture, name: &str) {
    f.ask(SetDisabled { name: name.into(), disabled: true }).expect("the user exists");
}

fn remove_from_admins(f: &mut Fixture, name: &str) {
    f.ask(SetMembership { user: name.into(), group: ADMINS.into(), belongs: false }).expect("a member");
}

fn schedule_offboarding(f: &mut Fixture, name: &str) {
    let at = f.view().read.wall.after(Duration::from_secs(3_600));
    f.ask(ScheduleOffboarding { name: name.into(), at, by: Actor::Operator }).expect("the user exists");
}

#[test]
fn restriction_that_races_with_the_deletion_binds_the_next_user() {
    let restrictions = [disable, remove_from_admins, schedule_offboarding];
    for (index, restrict) in restrictions.into_iter().enumerate() {
        for recreations in [&[][..], &["eva"], &["eve"], &["eve", "evi"]] {
            let mut f = Fixture::new(2);
            let id = f.hire().id;
            let group = f.create(Groups, json!({ "displayName": "IT", "members": [id] })).unwrap().id;

            let replace = |f: &mut Fixture| {
                f.delete(Users, &id);
                recreations.iter().for_each(|name| assert!(recreate(f, name).active));
            };
            f.concurrently([&|f| restrict(f, "eva"), &replace]);
            let name = recreations.last().map_or_else(|| recreate(&mut f, "eve").key, |name| (*name).to_owned());
            let id = f.view().scim_ids(SOURCE, Users)[0].to_owned();
            f.patch(Groups, &group, json!({ "members": [id] })).unwrap();
            assert_eq!(
                f.view().is_active_user(&name),
                index > 0 && recreations.is_empty(),
                "{index} {recreations:?}"
            );

            // Enabling lifts only a disabling.
            enable(&mut f, &name).unwrap();
            let view = f.view();
            let kept =
                [!view.is_active_user(&name), !view.is_admin(&name), view.offboarding_schedule(&name).is_some()];
            assert_eq!(kept, [false, index == 1, index == 2], "{index} {recreations:?}");
        }
    }
}

#[test]
fn unrestricted_user_returns_active_and_stays_so_when_signed_out_on_both_nodes() {
    let mut f = Fixture::new(2);
    f.hire();
    for name in ["eva", "eva", "eve", "eva"] {
        recreate(&mut f, name);
        assert!(f.view().is_active_user(name));
    }

    let toggle = |f: &mut Fixture| {
        disable(f, "eva");
        enable(f, "eva").unwrap();
    };
    f.concurrently([&toggle, &toggle]);
    assert!(f.view().is_active_user("eva"));
}

#[test]
fn suspension_outlasts_the_deletion() {
    let mut f = Fixture::new(2);
    f.hire();
    f.ask(new_user("tom", &[], None)).unwrap();
    let merge = |f: &mut Fixture| f.ask(MergeUsers { user: "tom".into(), duplicate: "eva".into() }).unwrap();
    f.concurrently([&merge, &|f| disable(f, "eva")]);

    let key = recreate(&mut f, "new").key;
    assert_eq!(Vec::from_iter(f.view().user_conflicts(&key)), [UserConflict::RestrictedDuplicate("eva".into())]);
}

#[test]
fn provisioned_user_awaits_approval_if_a_restricted_user_has_unlinked_their_account() {
    for is_restricted in [true, false] {
        let mut f = Fixture::new(1);
        f.ask(new_user("tom", &[], Some(Password::Hash(PASSWORD.into())))).unwrap();
        let session = f.cluster.sign_in(0, "tom", PASSWORD).session;
        f.ask(LinkUpstream { who: work_identity("s1", &json!({})), session: session.clone() }).unwrap();
        let account = f.view().upstream_identities("tom").remove(0).0;
        f.ask(UnlinkUpstream { session, account }).unwrap();
        if is_restricted {
            schedule_offboarding(&mut f, "tom");
        }

        f.hire();
        assert_eq!(f.sign_in("s1", "e1").err(), is_restricted.then_some(UpstreamFault::Disabled));
        assert_eq!(f.view().users_awaiting_approval().count(), usize::from(is_restricted));

        enable(&mut f, "eva").unwrap();
        assert_eq!(f.sign_in("s1", "e1").as_deref(), Ok("eva"));
    }
}

#[test]
fn source_deactivates_a_user_who_awaits_approval_without_refusing_them() {
    for nodes in [1, 2] {
        let mut f = Fixture::new(nodes);
        f.sign_in("s1", "e1").unwrap();
        f.ask(DeleteUser { name: "eva".into() }).unwrap();
        assert_eq!(f.sign_in("s1", "e1"), Err(UpstreamFault::Disabled));

        let user = f.hire();
        assert_eq!(f.set_active(&user.id, false), Ok(false));
        assert_eq!(Vec::from_iter(f.view().users_awaiting_approval()), [user.key]);
    }
}
