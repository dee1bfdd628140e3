//! Tests the lifetime and revocation of sessions whose users choose to stay signed in.

use std::time::Duration;

use symbolon_core::admin::{EndSession, EndSessions};
use symbolon_core::config::TokenConfig;
use symbolon_core::login::{IssueBrowserSession, IssuedSession};
use symbolon_core::testkit::{PASSWORD, USER};

use crate::common::cluster::Cluster;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;

/// Two nodes whose sessions last a minute, or an hour if the user stays signed in.
fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    let (session_ttl, stay_ttl) = (Duration::from_millis(MINUTE_MS), Duration::from_millis(HOUR_MS));
    cluster.edit_configs(|config| config.tokens = TokenConfig { session_ttl, stay_ttl, ..TokenConfig::default() });
    cluster
}

fn sign_in(cluster: &mut Cluster, stays: bool) -> IssuedSession {
    let session = cluster.sign_in(0, USER, PASSWORD).session;
    cluster.ask(0, IssueBrowserSession { session, stays }).expect("the node is ready")
}

#[test]
fn stay_signed_in_extends_session_until_user_is_signed_out_everywhere() {
    let mut cluster = cluster();
    let (usual, staying) = (sign_in(&mut cluster, false), sign_in(&mut cluster, true));
    cluster.run_ms(HOUR_MS - MINUTE_MS);
    assert!(!cluster.is_session_valid(1, &usual.cookie) && cluster.is_session_valid(1, &staying.cookie));
    let later = sign_in(&mut cluster, true);
    cluster.run_ms(2 * MINUTE_MS);
    assert!(!cluster.is_session_valid(1, &staying.cookie) && cluster.is_session_valid(1, &later.cookie));
    cluster.ask(0, EndSessions { user: USER.into() }).expect("it is a name");
    cluster.run_ms(1_000);
    assert!(!cluster.is_session_valid(1, &later.cookie));
}

#[test]
fn a_session_that_was_ended_by_its_id_alone_stays_ended() {
    let mut cluster = cluster();
    let (ended, other) = (sign_in(&mut cluster, true), sign_in(&mut cluster, true));
    cluster.ask(1, EndSession { sid: ended.session.sid, expires: None }).expect("any id can be ended");
    cluster.run_ms(HOUR_MS - MINUTE_MS);
    assert!(!cluster.is_session_valid(1, &ended.cookie) && cluster.is_session_valid(1, &other.cookie));
}
