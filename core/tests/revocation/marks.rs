//! Revocation marks: their permanence, their notices, and the size of the stamps that record them.

use symbolon_core::crdt::{Hlc, Incarnation, NodeId, ReplicaId};
use symbolon_core::login::ContinueSession;
use symbolon_core::request::Change;
use symbolon_core::state::{EntryKind, NOTICE_TTL, RevocationMark, View, mcp_client_key};

use super::credentials::Response::*;
use super::credentials::*;
use super::events::{Event, NodeCondition};
use super::fixture::*;
use crate::common::cluster::Write;

const EVA: RevocationMark<'_> = RevocationMark::User("eva");
/// Four writes of 32 bytes, in base64url.
const MAX_STAMP_CHARS: usize = 171;

/// Merges a write of eva's mark that another replica made on the state `base`.
fn merge_concurrent_write(view: &mut View, base: &View, number: u8) {
    let mut cells = base.cells.clone();
    let author = ReplicaId { node: NodeId([number; 16]), incarnation: Incarnation(1) };
    cells.write(author, EVA.cell(), RevocationMark::value(), Hlc::at(base.read.wall));
    view.cells.merge(cells.cut_delta(view.cells.vector()).delta()).expect("a valid delta");
}

#[test]
fn revocation_applies_although_its_only_node_was_off_for_42_days() {
    let f = &mut Fixture::new(3);
    NodeCondition::Partitioned.induce(f);
    f.cluster().kill(1);
    Event::SignOutEverywhere.apply(f);
    f.cluster().kill(0);

    f.cluster().elapsed_ms += 42 * DAY_MS;
    f.cluster().cut.clear();
    f.cluster().boot(1).expect("an intact disk");
    f.cluster().run_ms(120_000);
    f.node = NodeCondition::NODE;
    let issued = [session(f), trusted_browser(f), app_password(f)];
    assert_eq!(issued.each_ref().map(|present| present(&f.probe(NodeCondition::NODE))), [Accepted; 3]);

    f.cluster().boot(0).expect("an intact disk");
    f.cluster().run_ms(120_000);
    assert_eq!(issued.each_ref().map(|present| present(&f.probe(NodeCondition::NODE))), [Rejected; 3]);
}

#[test]
fn stamp_stays_small_after_200_restarts_with_revocations() {
    let f = &mut Fixture::new(1);
    for _ in 0..200 {
        f.cluster().reboot(0);
        f.ask(Write(vec![Change::mark(EVA)]));
    }
    f.cluster().run_ms(1_000);

    assert_eq!(f.probe(0).view.stamp(&[EVA]).to_text().len(), MAX_STAMP_CHARS);
    assert!(f.sign_in().cookie.len() < 450);
    let issued = [session(f), access_token(f, "web", "openid"), refresh_token(f, "web", "openid")];
    assert_eq!(f.responses(&issued), [Accepted; 3]);
    Event::SignOutEverywhere.apply(f);
    assert_eq!(f.responses(&issued), [Rejected; 3]);
}

#[test]
fn stamp_stays_small_after_concurrent_revocations_and_detects_the_next() {
    let base = Fixture::new(1).probe(0).view;
    let mut view = base.clone();
    for number in 1..=100 {
        let earlier = view.stamp(&[EVA]);
        merge_concurrent_write(&mut view, &base, number);

        let stamp = view.stamp(&[EVA]);
        assert!(stamp.to_text().len() <= MAX_STAMP_CHARS);
        assert!(view.has_revocation_since(&[EVA], &earlier), "{number} writes");
        assert!(!view.has_revocation_since(&[EVA], &stamp), "{number} writes");
    }
}

#[test]
fn session_is_valid_on_a_node_that_lacks_the_latest_revocation() {
    let f = &mut Fixture::new(2);
    Event::SignOutEverywhere.apply(f);
    f.world.settle();
    let behind = f.probe(0);

    f.node = 1;
    Event::SignOutEverywhere.apply(f);
    assert_eq!(session(f)(&behind), Accepted);
}

#[test]
fn continued_session_keeps_a_revocation_that_only_its_issuer_had() {
    let f = &mut Fixture::new(2);
    f.cluster().set_partitioned(0, 1, true);
    f.node = 1;
    Event::SignOutEverywhere.apply(f);
    let session = f.sign_in().session;

    f.node = 0;
    f.ask(Write(vec![Change::mark(EVA)]));
    let continued = f.expect_ok(ContinueSession { session });
    f.cluster().set_partitioned(0, 1, false);
    f.cluster().run_ms(61_000);
    f.cluster().assert_converged();
    assert!(f.cluster().is_session_valid(0, &continued.cookie));
}

#[test]
fn revocation_applies_after_the_clock_was_set_back() {
    let f = &mut Fixture::new(1);
    f.cluster().nodes[0].skew_ms = 3_600_000;
    f.cluster().run_ms(120_000);
    f.ask(Write(vec![Change::mark(EVA)]));
    let stamp = f.probe(0).view.stamp(&[EVA]);

    f.cluster().nodes[0].skew_ms = 0;
    f.cluster().run_ms(1_000);
    f.cluster().handle(0, symbolon_core::replica::Event::AcceptClock);
    f.cluster().run_ms(1_000);
    f.ask(Write(vec![Change::mark(EVA)]));
    assert!(f.probe(0).view.has_revocation_since(&[EVA], &stamp));
}

#[test]
fn notice_makes_older_credentials_unavailable_until_it_expires() {
    let f = &mut Fixture::new(3);
    let older = [session(f), refresh_token(f, "web", "openid"), access_token(f, "web", "openid"), app_password(f)];
    let unaffected = api_token(f, "eva");
    f.world.settle();
    NodeCondition::Partitioned.induce(f);
    Event::OwnSignOutEverywhere.apply(f);
    let newer = session(f);

    let mut notified = f.probe(NodeCondition::NODE);
    notified.view.entries = f.probe(0).view.entries;
    assert_eq!(older.each_ref().map(|present| present(&notified)), [Unavailable; 4]);
    assert_eq!([newer(&notified), unaffected(&notified)], [Accepted; 2]);
    assert!(notified.view.stamp(&[EVA]).is_empty(), "no credential records a notice");

    notified.now.wall = notified.now.wall.after(NOTICE_TTL * 2);
    assert_eq!(older[0](&notified), Accepted);
}

#[test]
fn repeating_a_revocation_whose_write_was_lost_withdraws_its_notice() {
    let f = &mut Fixture::new(2);
    let older = [session(f)];
    f.cluster().set_partitioned(0, 1, true);
    f.cluster().ask(1, Write(vec![Change::mark(EVA)]));
    let entries = f.probe(1).view.entries;
    let (expiry, entry, value) =
        entries.iter().find(|(_, id, _)| id.kind == EntryKind::REVOCATION_NOTICE).expect("a notice");
    f.ask(Write(vec![Change::InsertEntry { entry: *entry, value: value.clone(), expiry, owner: None }]));
    assert_eq!(f.responses(&older), [Unavailable]);

    f.ask(Write(vec![Change::mark(EVA)]));
    let newer = [session(f)];
    assert_eq!((f.responses(&older), f.responses(&newer)), ([Rejected], [Accepted]));
}

#[test]
fn too_many_marks_for_mcp_clients_are_replaced_by_one_for_all() {
    let f = &mut Fixture::new(1);
    let revoke = |f: &mut Fixture, numbers: std::ops::Range<u32>| {
        let keys = Vec::from_iter(numbers.map(|number| mcp_client_key(&format!("https://{number}.example"))));
        f.ask(Write(
            keys.iter().map(|client| Change::mark(RevocationMark::Access { user: "eva", client })).collect(),
        ));
        f.probe(0).view.ids(RevocationMark::COLLECTION, "").filter(|id| id.starts_with("access")).count()
    };
    let issued = [mcp_consent(f), session(f), app_password(f)];

    assert_eq!([revoke(f, 0..256), revoke(f, 0..1)], [256; 2]);
    assert_eq!(f.responses(&issued), [Accepted; 3]);
    assert_eq!(revoke(f, 256..257), 0);
    assert_eq!(f.responses(&issued), [Rejected, Accepted, Accepted]);

    let again = [mcp_consent(f)];
    assert_eq!(f.responses(&again), [Accepted]);
}
