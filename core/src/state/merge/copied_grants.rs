//! Corrects stored values in which an earlier release restored a grant in a field that it did not know, such as a
//! bypass entry.
//!
//! Such a release merged the histories of concurrent versions, but copied unknown fields from the latest version alone.
//! Values with such grants therefore recorded which writes they reflect. That record was copied too, so a change that
//! the history lists and the record lacks is one that the copy has missed.

use super::history::{EditHistory, GRANT_BASIS_CBOR_KEY};
use super::rules::{ChangedSide, ConflictPolicy};
use super::{Editable, merge_values};
use crate::codec;
use crate::crdt::{Cell, Sibling};
use crate::state::{Client, Collection, CollectionValue, Scope, Value};

/// The collections that implement [`Editable::without_copied_grants`].
pub(in crate::state) const COLLECTIONS_WITH_COPIED_GRANTS: [Collection; 2] = [Client::COLLECTION, Scope::COLLECTION];

/// Whether a cell may require a correction even without concurrent values.
pub(super) fn may_have_copied_grants(collection: Collection, cell: &Cell<Value>) -> bool {
    COLLECTIONS_WITH_COPIED_GRANTS.contains(&collection)
        && cell.siblings().any(|sibling| EditHistory::grant_basis(sibling.value).is_some())
}

/// The decoded `value` of a version, without the grants that have missed a change. `None` if there are none.
pub(super) fn without_stale_grants<T: Editable>(version: Sibling<&Value>, value: &T) -> Option<T> {
    let restricted = value.without_copied_grants()?;
    let missed = EditHistory::from_sibling(version)?.changes_unseen_by(&EditHistory::grant_basis(version.value)?);

    let corrected = merge_values(value, &restricted, ConflictPolicy::Ours, &mut |_, unit| {
        if missed.overlaps(unit) { ChangedSide::Theirs } else { ChangedSide::Ours }
    });
    Some(corrected.value).filter(|corrected| corrected != value)
}

/// The value without the record. An edit preserves unknown fields, and would otherwise look like a stale copy.
pub(super) fn without_grant_basis(value: &Value) -> Value {
    codec::without_field(value.raw(), GRANT_BASIS_CBOR_KEY)
        .map_or_else(|| value.clone(), |raw| Value::from_bytes(&raw))
}

#[cfg(test)]
mod tests {
    use super::super::history::{MergeUnit, MergeUnitSet};
    use super::super::siblings::EDITABLE_KINDS;
    use super::*;
    use crate::crdt::{Dot, Hlc, Incarnation, NodeId, ReplicaId};

    fn dot(seq: u64) -> Dot {
        ReplicaId { node: NodeId([1; 16]), incarnation: Incarnation(1) }.dot(seq)
    }

    fn app() -> Client {
        let bypass = vec!["/a".into(), "/b".into()];
        Client { name: "Wiki".into(), bypass, trust_own_origins: Some(true), ..Client::default() }
    }

    /// The app as earlier releases stored it with the first write, and its history.
    fn stored_with_basis() -> (Value, EditHistory) {
        let history = EditHistory::new(&[], MergeUnit::ALL, &[dot(1)]);
        let stored = history.attach_to(&Value::from_bytes(&codec::to_cbor(&app())), dot(1));
        let basis = EditHistory::new(&[dot(1)], MergeUnit::ALL, &[]).encode(dot(1));
        (Value::from_bytes(&codec::with_field(stored.raw(), GRANT_BASIS_CBOR_KEY, &basis).unwrap()), history)
    }

    #[test]
    fn stored_copy_loses_only_the_grant_whose_change_it_missed() {
        let (stored, history) = stored_with_basis();

        let after_missing = |field, element| {
            let changed = MergeUnitSet([MergeUnit::for_field(field, element)].into());
            let copy = history.clone().record_write(&changed, dot(2)).attach_to(&stored, dot(2));
            without_stale_grants(Sibling { dot: dot(2), hlc: Hlc::LOWEST, value: &copy }, &app())
        };
        assert_eq!(after_missing("client_name", None), None);
        assert_eq!(after_missing("bypass", Some("/a")), Some(Client { bypass: vec!["/b".into()], ..app() }));
        assert_eq!(after_missing("trust_own_origins", None), Some(Client { trust_own_origins: None, ..app() }));
    }

    #[test]
    fn edit_of_a_value_with_a_basis_keeps_its_new_grant() {
        let (stored, _) = stored_with_basis();
        let wanted = Client { bypass: vec!["/a".into(), "/b".into(), "/c".into()], ..app() };
        let versions = [Sibling { dot: dot(1), hlc: Hlc::LOWEST, value: &stored }];
        let kind = EDITABLE_KINDS.iter().find(|kind| kind.collection == Client::COLLECTION).unwrap();

        let edited = Value::edit(&wanted, &stored).unwrap();
        let written = (kind.attach_history)(&versions, &[dot(1)], &edited, dot(2)).unwrap();

        assert!(EditHistory::grant_basis(&edited).is_some());
        assert!(EditHistory::grant_basis(&written).is_none());
        assert_eq!(without_stale_grants(Sibling { dot: dot(2), hlc: Hlc::LOWEST, value: &written }, &wanted), None);
    }
}
