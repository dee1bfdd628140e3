//! The conversion of the cutoffs of store version 2. `node/tests/released/` opens whole databases of that version.

use std::time::Duration;

use symbolon_core::crdt::{Hlc, Incarnation, NodeId, ReplicaId, VersionVector};
use symbolon_core::replica::Table;
use symbolon_core::request::Actor;
use symbolon_core::state::{CellId, EntryKind, EntryValue, RevocationMark, RevocationStamp, WriteVector, status};
use symbolon_core::time::Wall;
use symbolon_core::wire::row;

use super::credentials::Response::*;
use super::credentials::*;
use super::events::Event;
use super::fixture::*;

const EVA: RevocationMark<'_> = RevocationMark::User("eva");

fn replica(node: u8, run: u64) -> ReplicaId {
    ReplicaId { node: NodeId([node; 16]), incarnation: Incarnation(run) }
}

/// The names of cutoffs that each of these runs of a node wrote at the given time.
fn names(node: u8, runs: u64, written: Wall) -> VersionVector {
    (1..=runs).map(|run| (replica(node, run), Hlc::at(written).0)).collect()
}

/// Restarts a node with a cutoff on its disk.
fn upgrade(f: &mut Fixture, index: usize, mark: RevocationMark<'_>, names: &VersionVector) {
    let cluster = f.cluster();
    let key = row::entry_key(mark.cutoff_entry().expect("version 2 has this mark"));
    let expiry = cluster.now(index).wall.after(Duration::from_secs(3600));
    let value = EntryValue::new(&WriteVector(names.clone()).to_bytes());

    cluster.kill(index);
    cluster.nodes[index].disk.insert((Table::Expiring, key), row::encode_entry(expiry, &value));
    cluster.boot(index).expect("the store opens");
    cluster.run_ms(10_000);
}

fn is_revoked(f: &Fixture, mark: RevocationMark<'_>, known: &VersionVector) -> bool {
    f.probe(0).view.has_revocation_since(&[mark], &RevocationStamp(vec![WriteVector(known.clone())]))
}

#[test]
fn converted_cutoff_permanently_revokes_what_does_not_list_it() {
    let f = &mut Fixture::new(2);
    let older = [session(f), consent(f), app_password(f), api_token(f, "eva")];
    let cutoff = names(7, 1, f.probe(0).now.wall);

    upgrade(f, 1, RevocationMark::Cluster, &cutoff);
    assert_eq!(f.responses(&older), [Rejected; 4]);
    assert!(!is_revoked(f, RevocationMark::Cluster, &cutoff));
    assert!(
        !f.cluster().nodes[1]
            .disk
            .keys()
            .any(|(table, key)| *table == Table::Expiring && key[0] == EntryKind::CUTOFF.0)
    );

    f.advance_days(35);
    assert_eq!(f.responses(&older), [Rejected; 4]);
}

#[test]
fn later_conversion_of_the_same_cutoff_revokes_nothing() {
    let f = &mut Fixture::new(2);
    let cutoff = names(7, 2, f.probe(0).now.wall);
    f.cluster().set_partitioned(0, 1, true);
    upgrade(f, 0, EVA, &cutoff);
    f.cluster().run_ms(120_000);
    Event::SignOutEverywhere.apply(f);
    let issued = [session(f), app_password(f), link(f, "eva", Actor::Operator)];

    upgrade(f, 1, EVA, &cutoff);
    f.cluster().set_partitioned(0, 1, false);
    f.cluster().run_ms(120_000);
    f.cluster().assert_converged();
    assert_eq!(f.responses(&issued), [Accepted; 3]);
}

#[test]
fn expired_cutoff_from_an_old_disk_spares_stored_credentials() {
    let f = &mut Fixture::new(2);
    let stored = [consent(f), app_password(f), api_token(f, "eva")];
    let written = f.probe(0).now.wall.before(Duration::from_millis(31 * DAY_MS));

    upgrade(f, 1, RevocationMark::Cluster, &names(7, 1, written));
    assert_eq!(f.responses(&stored), [Accepted; 3]);
}

#[test]
fn any_number_of_cutoffs_revokes_and_leaves_the_user_able_to_sign_in() {
    for runs in [[130, 200], [600, 600], [1100, 2000]] {
        let f = &mut Fixture::new(2);
        let older = [session(f)];
        for (index, runs) in runs.into_iter().enumerate() {
            upgrade(f, index, EVA, &names(7 + index as u8, runs, f.probe(0).now.wall));
        }

        let newer = [session(f)];
        assert_eq!((f.responses(&older), f.responses(&newer)), ([Rejected], [Accepted]), "{runs:?}");
        Event::SignOutEverywhere.apply(f);
        assert_eq!(f.responses(&newer), [Rejected], "{runs:?}");
    }
}

#[test]
fn cutoff_of_a_first_factor_spares_the_links_that_the_user_created() {
    for (author, expected) in [(0, Accepted), (7, Rejected)] {
        let f = &mut Fixture::new(1);
        let issued = [session(f), link(f, "jan", eva())];
        upgrade(f, 0, EVA, &names(author, 1, f.probe(0).now.wall));
        assert_eq!(f.responses(&issued), [Rejected, expected]);
    }
}

#[test]
fn credential_from_between_a_cutoff_and_its_change_is_revoked_by_that_change() {
    let f = &mut Fixture::new(1);
    let written = f.probe(0).now.wall;
    let mut unconverted = f.probe(0).view;
    upgrade(f, 0, EVA, &names(7, 1, written));
    let mut converted = f.probe(0).view;
    let stamp = converted.stamp(&[EVA]);
    assert!(!converted.has_revocation_since(&[EVA], &stamp), "a cutoff for an exceeded quota has no change");

    // The cutoff may also have expired before the upgrade.
    for view in [&mut converted, &mut unconverted] {
        let change = CellId::new(status::APP_PASSWORDS, "eva");
        view.cells.write(replica(7, 1), change, status::denied_value(), Hlc::at(written));
        assert!(view.has_revocation_since(&[EVA], &stamp));
        assert!(!view.has_revocation_since(&[EVA], &view.stamp(&[EVA])));
    }
}
