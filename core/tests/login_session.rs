//! Tests that session cookies work across nodes, and the conditions that invalidate them.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use proptest::prelude::*;
use symbolon_core::config::Config;
use symbolon_core::crdt::{Incarnation, NodeId, ReplicaId};
use symbolon_core::login::session::{self, MAX_COOKIE_CHARS};
use symbolon_core::login::{OpenSession, Session, SessionFault};
use symbolon_core::request::{Outcome, WorkResults};
use symbolon_core::state::{
    DataKey, EntryId, EntryValue, Profile, RevocationMark, Sub, WrappingKeyId, WrappingKeyMeta, WrappingKeys, status,
};
use symbolon_core::time::Wall;

use crate::oauth_fixture::flow::EVA;
use crate::oauth_fixture::*;

/// A node that knows eva.
fn with_eva(mut world: World) -> World {
    world.put("eva", &Profile::default());
    world.put("eva", &EVA);
    world
}

fn try_log_in(world: &World) -> Option<(String, Session)> {
    session::issue_session(&world.context(&WorkResults::default()), "eva", EVA, &["pwd"])
        .map(|(cookie, session)| (cookie.to_string(), session))
}

fn log_in(world: &World) -> (String, Session) {
    try_log_in(world).expect("there is a wrapping key to seal with")
}

fn check_cookie(world: &World, cookie: &str) -> Outcome<Result<Session, SessionFault>> {
    world.decide(&OpenSession { cookie: cookie.to_owned().into() })
}

/// Opens a session cookie, assuming that no peer has newer data.
fn open_session(world: &World, cookie: &str) -> Result<Session, SessionFault> {
    world.answer(&OpenSession { cookie: cookie.to_owned().into() })
}

#[track_caller]
fn assert_refused(opened: Result<Session, SessionFault>, why: &str) {
    let fault = opened.expect_err("it is no good");
    assert!(fault.to_string().contains(why), "{fault}");
}

#[test]
fn session_is_valid_on_any_node_with_the_wrapping_key() {
    let (here, there) = (with_eva(World::new()), with_eva(World::with_crypto(soft_crypto(9))));
    let (cookie, session) = log_in(&here);
    assert_eq!(session.expires, NOW.after(config().tokens.session_ttl));
    assert_eq!(open_session(&there, &cookie), Ok(session));
    assert_ne!(log_in(&here).0, cookie);
}

/// Nodes of different builds share cookies, so the subkey is part of the format: HKDF-SHA256 (RFC 5869) of the wrapping key, without a
/// salt, under this label; the value was computed apart from this code.
#[test]
fn session_subkey_matches_known_answer() {
    let expected = "b3a343874f84f9522875e4f47902f4344db04a56bd24533575373bde91987b84";
    let found = data_encoding::HEXLOWER.encode(&wrapping_key(7).session()[..]);
    assert_eq!(found, expected);
}

#[test]
fn the_cookie_is_pinned_to_the_host_over_tls() {
    assert_eq!(session::cookie_name(false), "symbolon_session");
    assert_eq!(session::cookie_name(true), "__Host-symbolon_session");
}

#[test]
fn after_rotation_both_keys_decrypt_and_the_newer_encrypts() {
    let mut world = with_eva(World::new());
    let (old, session) = log_in(&world);
    Arc::make_mut(&mut world.view.wrapping.keys).insert(0, wrapping_key(2));
    let (new, _) = log_in(&world);
    assert_eq!(open_session(&world, &old), Ok(session));
    Arc::make_mut(&mut world.view.wrapping.keys).pop();
    assert!(open_session(&world, &new).is_ok());
    assert_refused(open_session(&world, &old), "wrapping key is unknown");
}

#[test]
fn only_wrapping_keys_known_to_the_cluster_are_fetched() {
    let (here, mut there) = (with_eva(World::new()), with_eva(World::new()));
    let (cookie, _) = log_in(&here);
    there.view.wrapping = WrappingKeys::default();
    assert_refused(open_session(&there, &cookie), "wrapping key is unknown");
    let id = WrappingKeyId([1; 16]);
    there.put(&id.to_string(), &WrappingKeyMeta { created: NOW });
    let Outcome::Missing(wanted, Err(_)) = check_cookie(&there, &cookie) else { panic!("not asked for") };
    assert_eq!(wanted.thing, DataKey::WrappingKey(id));
    assert!(try_log_in(&there).is_none(), "nothing to seal with");
}

#[test]
fn other_cluster_with_same_wrapping_key_rejects_the_cookie() {
    let (here, mut there) = (with_eva(World::new()), with_eva(World::new()));
    there.view.config = Config { cluster: "other".into(), ..config() }.into();
    assert_refused(open_session(&there, &log_in(&here).0), "failed verification");
}

#[test]
fn a_session_ends_at_its_expiry_and_below_the_purge_mark() {
    let mut world = with_eva(World::new());
    let (cookie, session) = log_in(&world);
    world.now = Wall(session.expires.0 - 1);
    assert!(open_session(&world, &cookie).is_ok());
    world.now = session.expires;
    assert_refused(open_session(&world, &cookie), "expired");
    world.view.entries.purge(session.expires);
    world.now = NOW;
    assert_refused(open_session(&world, &cookie), "expired");
}

#[test]
fn a_session_ends_alone_or_with_all_of_its_user() {
    let mut world = with_eva(World::new());
    let ((one, session), (other, _)) = (log_in(&world), log_in(&world));
    world.view.entries.insert(session.expires, EntryId::session(session.sid), EntryValue::default());
    assert_refused(open_session(&world, &one), "signed out or revoked");
    assert!(open_session(&world, &other).is_ok());

    let cut = |world: &mut World, mark: RevocationMark<'_>, node, timestamp| {
        let replica = ReplicaId { node: NodeId([node; 16]), incarnation: Incarnation(1) };
        world.view.cells.write(replica, mark.cell(), RevocationMark::value(), symbolon_core::crdt::Hlc(timestamp));
    };
    cut(&mut world, RevocationMark::User("adam"), 1, 1);
    assert!(open_session(&world, &other).is_ok());
    cut(&mut world, RevocationMark::User("eva"), 1, 1);
    assert_refused(open_session(&world, &other), "signed out or revoked");
    let (later, _) = log_in(&world);
    assert!(open_session(&world, &later).is_ok(), "a later log-in is none of it, whatever the clocks say");
    cut(&mut world, RevocationMark::User("eva"), 2, 1);
    assert_refused(open_session(&world, &later), "signed out or revoked");
}

#[test]
fn session_is_bound_to_subject_and_not_to_login_name() {
    let mut world = with_eva(World::new());
    let (cookie, _) = log_in(&world);
    world.put_value(status::USERS, "eva", status::denied_value());
    assert_refused(open_session(&world, &cookie), "disabled");
    world.put_value(status::USERS, "eva", status::reinstated_value());
    assert!(open_session(&world, &cookie).is_ok());

    world.remove::<Sub>("eva");
    assert_refused(open_session(&world, &cookie), "no longer exists");
    assert!(matches!(check_cookie(&world, &cookie), Outcome::Missing(..)), "a peer may know her");
    world.put("eva", &Sub([8; 16]));
    assert_refused(open_session(&world, &cookie), "another user");
}

#[test]
fn earliest_of_two_subject_identifiers_wins() {
    let mut world = World::new();
    let mut elsewhere = world.view.cells.clone();
    world = with_eva(world);
    let other = ReplicaId { node: NodeId([2; 16]), incarnation: Incarnation(1) };
    let later = symbolon_core::crdt::Hlc::at(Wall(NOW.0 + 1_000));
    let value = symbolon_core::state::Value::of(&Sub([8; 16])).expect("16 bytes");
    let key = symbolon_core::state::CellId::of::<Sub>("eva");
    elsewhere.write(other, key, value, later);
    let news = elsewhere.cut_delta(world.view.cells.vector()).delta();
    world.view.cells.merge(news).expect("an honest delta");
    assert_eq!(world.view.user("eva").expect("she is there").sub, EVA);
}

#[test]
fn a_session_from_the_future_waits() {
    let (mut here, there) = (with_eva(World::new()), with_eva(World::new()));
    here.now = Wall(NOW.0 + 10_000);
    assert!(open_session(&there, &log_in(&here).0).is_ok(), "within the drift budget");
    here.now = Wall(NOW.0 + 10_001);
    assert_refused(open_session(&there, &log_in(&here).0), "future");
}

#[test]
fn cookie_fits_browser_limits() {
    let world = with_eva(World::new());
    assert!(log_in(&world).0.len() < 400 && MAX_COOKIE_CHARS < 4096);
}

#[test]
fn each_flipped_bit_is_noticed() {
    let world = with_eva(World::new());
    let bytes = URL_SAFE_NO_PAD.decode(log_in(&world).0).expect("base64url");
    for bit in 0..bytes.len() * 8 {
        let mut flipped = bytes.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        assert!(
            matches!(open_session(&world, &URL_SAFE_NO_PAD.encode(flipped)), Err(SessionFault::Void(_))),
            "bit {bit}"
        );
    }
}

proptest! {
    #[test]
    fn hostile_cookies_are_refused(cookie in "\\PC*", bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
        let world = with_eva(World::new());
        prop_assert!(matches!(open_session(&world, &cookie), Err(SessionFault::Void(_))));
        let known = [vec![2], vec![1; 16], bytes].concat();
        prop_assert!(matches!(open_session(&world, &URL_SAFE_NO_PAD.encode(known)), Err(SessionFault::Void(_))));
    }
}
