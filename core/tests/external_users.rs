//! A user whom a provider or the directory created cannot escape a restriction through a deletion, a new ID, a local
//! credential or the removal of their provider.

#![allow(clippy::unwrap_used, reason = "a failure in a helper fails the test")]

use serde_json::json;
use symbolon_core::admin::*;
use symbolon_core::login::*;
use symbolon_core::request::{Confirmations, DirectoryResponse, SideEffect};
use symbolon_core::state::TokenRole;

use crate::common::cluster::Cluster;
use crate::common::requests::{WithDirectoryResponse, login, plain, work_identity};
use crate::settings_general::{removal, save_section};
use crate::side_effects::assert_needs;

const PASSWORD: &str = "quiet maple harbor lantern";
const DAY_MS: i64 = 24 * 3600 * 1000;

#[derive(Clone, Copy, Debug)]
enum Source {
    Provider,
    Directory,
}

fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(1);
    cluster.confirmed = Confirmations::NONE;
    let provider = json!({ "issuer": "https://work.example", "client_id": "c", "allowed_groups": ["all"] });
    save_section(&mut cluster, 0, "upstream.work", provider);
    save_section(&mut cluster, 0, "directory", json!({ "url": "ldaps://ldap.example" }));
    cluster
}

fn entry(id: &str) -> DirectoryResponse {
    DirectoryResponse::Person {
        subject: id.into(),
        claims: [("preferred_username".into(), json!("eva"))].into_iter().collect(),
    }
}

/// Signs in the account that has this ID and the name eva.
fn sign_in(cluster: &mut Cluster, source: Source, id: &str) -> Option<IssuedSession> {
    let result = match source {
        Source::Provider => {
            let identity = work_identity(id, &json!({ "preferred_username": "eva", "groups": ["all"] }));
            cluster.ask(0, LogInFromUpstream(identity)).ok()
        }
        Source::Directory => cluster.ask(0, WithDirectoryResponse(login("eva", "hers"), entry(id))).ok(),
    };
    result?.signed_in()
}

fn waiting(cluster: &Cluster) -> Vec<&str> {
    cluster.view(0).users_awaiting_approval().collect()
}

#[test]
fn deleted_user_returns_only_with_approval() {
    for source in [Source::Provider, Source::Directory] {
        let mut cluster = cluster();
        let first = sign_in(&mut cluster, source, "1").unwrap().session;
        cluster.expect_ok(0, OffboardUser { name: "eva".into(), by: "root".into() });

        let mut name = "eva".to_owned();
        for _ in 0..2 {
            cluster.expect_ok(0, DeleteUser { name });
            assert!((0..2).all(|_| sign_in(&mut cluster, source, "1").is_none()), "{source:?}");
            let [only] = waiting(&cluster)[..] else { panic!("{source:?}") };
            name = only.to_owned();
        }

        // A mapping may give the user a role, so neither a bulk action nor a restricted token approves them.
        let token = cluster.api_token_actor("script", TokenRole::Admin, &[]);
        let set_disabled = |disabled| OnBehalfOf(token.clone(), SetDisabled { name: name.clone(), disabled });
        for _ in 0..2 {
            let (view, enable) = (cluster.view(0), BulkEdit { disabled: Some(false), ..BulkEdit::default() });
            assert!(enable.check(view, &name, &view.user(&name).unwrap().sub.to_string()).is_err());
            assert!(cluster.ask(0, set_disabled(false)).is_err());

            cluster.expect_ok(0, set_disabled(true));
            assert!(waiting(&cluster).is_empty());
        }

        cluster.expect_ok(0, SetDisabled { name, disabled: false });
        assert_ne!(sign_in(&mut cluster, source, "1").unwrap().session.sub, first.sub);
        assert!(waiting(&cluster).is_empty());
    }
}

#[test]
fn deleted_users_account_cannot_be_linked_to_another_user() {
    let mut cluster = cluster();
    sign_in(&mut cluster, Source::Provider, "1").unwrap();
    cluster.expect_ok(0, DeleteUser { name: "eva".into() });

    let private = work_identity("2", &json!({ "preferred_username": "private", "groups": ["all"] }));
    let session = cluster.expect_ok(0, LogInFromUpstream(private)).signed_in().unwrap().session;
    let who = work_identity("1", &json!({ "groups": ["all"] }));
    assert_eq!(cluster.ask(0, LinkUpstream { who, session }), Err(UpstreamFault::Disabled));
}

#[test]
fn recreated_account_waits_until_it_is_merged_into_its_former_user() {
    for source in [Source::Provider, Source::Directory] {
        let mut cluster = cluster();
        let first = sign_in(&mut cluster, source, "1").unwrap().session;
        assert!(sign_in(&mut cluster, source, "2").is_none(), "{source:?}");
        assert_eq!(waiting(&cluster), ["eva-2"], "{source:?}");

        let merge = |old_entry| {
            WithDirectoryResponse(MergeUsers { user: "eva".into(), duplicate: "eva-2".into() }, old_entry)
        };
        if let Source::Directory = source {
            assert!(cluster.ask(0, merge(entry("1"))).is_err(), "both entries exist");
        }
        cluster.expect_ok(0, merge(DirectoryResponse::Nobody));

        assert_eq!(sign_in(&mut cluster, source, "2").unwrap().session.sub, first.sub, "{source:?}");
        assert!(sign_in(&mut cluster, source, "1").is_none_or(|it| it.session.sub != first.sub), "{source:?}");
        assert_eq!(cluster.view(0).detached_users().count(), 0, "{source:?}");
    }
}

#[test]
fn local_password_for_a_directory_user_needs_confirmation() {
    let mut cluster = cluster();
    sign_in(&mut cluster, Source::Directory, "1").unwrap();
    let set_password = || EditUser { name: "eva".into(), profile: json!({}), password: plain(PASSWORD) };
    assert_needs(&mut cluster, SideEffect::DetachedUsers, set_password);
    assert_eq!(cluster.view(0).detached_users().count(), 0);
}

fn provider_user_with_password() -> Cluster {
    let mut cluster = cluster();
    let session = sign_in(&mut cluster, Source::Provider, "1").unwrap().session;
    cluster.expect_ok(0, ChangePassword { session, password: PASSWORD.to_owned().into() });
    cluster
}

fn password_result(cluster: &mut Cluster) -> Result<(), LoginFault> {
    cluster.ask(0, login("eva", PASSWORD)).map(drop)
}

#[test]
fn providers_refusal_ends_the_session_and_the_password_until_it_admits_the_account() {
    let mut cluster = provider_user_with_password();
    let by_password = cluster.sign_in(0, "eva", PASSWORD);

    let refused = LogInFromUpstream(work_identity("1", &json!({ "groups": [] })));
    assert_eq!(cluster.ask(0, refused).map(drop), Err(UpstreamFault::NotAllowed));
    assert!(!cluster.is_session_valid(0, &by_password.cookie));
    assert!(password_result(&mut cluster).is_err());

    sign_in(&mut cluster, Source::Provider, "1").unwrap();
    assert_eq!(password_result(&mut cluster), Ok(()));
}

#[test]
fn password_works_for_30_days_after_a_sign_in_at_the_provider() {
    let mut cluster = provider_user_with_password();
    cluster.run_ms(60_000);
    for (day, expected) in [(29, Ok(())), (31, Err(LoginFault::ProviderSignInRequired))] {
        cluster.nodes[0].skew_ms = day * DAY_MS;
        cluster.reboot(0);
        cluster.run_ms(5_000);
        assert_eq!(password_result(&mut cluster), expected, "day {day}");
    }
    sign_in(&mut cluster, Source::Provider, "1").unwrap();
    assert_eq!(password_result(&mut cluster), Ok(()));
}

#[test]
fn user_cannot_unlink_the_account_that_created_them() {
    let mut cluster = provider_user_with_password();
    let session = cluster.sign_in(0, "eva", PASSWORD).session;
    let account = cluster.view(0).upstream_identities("eva")[0].0.clone();
    assert!(matches!(cluster.ask(0, UnlinkUpstream { session, account }), Err(AccountFault::Invalid(_))));
}

#[test]
fn removing_a_provider_disables_or_detaches_its_users_as_confirmed() {
    for (choice, signs_in) in [(SideEffect::DisabledUsers, false), (SideEffect::DetachedUsers, true)] {
        let mut cluster = provider_user_with_password();
        assert!(cluster.ask(0, removal("upstream.work")).is_err());

        cluster.confirmed = choice.into();
        cluster.expect_ok(0, removal("upstream.work"));
        assert_eq!(password_result(&mut cluster).is_ok(), signs_in, "{choice:?}");
        assert_eq!(cluster.view(0).detached_users().count(), 0, "{choice:?}");
    }
}

#[test]
fn user_whose_provider_left_a_nodes_file_is_listed_until_accepted() {
    let mut cluster = Cluster::with_nodes(1);
    let work = symbolon_core::config::Upstream {
        name: "work".into(),
        issuer: "https://work.example".into(),
        adds_users: true,
        ..Default::default()
    };
    cluster.edit_configs(|config| config.upstreams = vec![work.clone()]);
    sign_in(&mut cluster, Source::Provider, "1").unwrap();
    assert_eq!(cluster.view(0).detached_users().count(), 0);

    cluster.edit_configs(|config| config.upstreams.clear());
    assert_eq!(Vec::from_iter(cluster.view(0).detached_users()), ["eva"]);
    cluster.expect_ok(0, SeparateUser { user: "eva".into(), other: None });
    assert_eq!(cluster.view(0).detached_users().count(), 0);
}
