//! Keeps an older build's edit from restoring a grant in a field that it does not know, such as a bypass entry.
//!
//! Such a build merges the histories of concurrent versions, but copies unknown fields from the latest version alone.
//! A value with such grants therefore records which writes they reflect. The older build copies that record too, so a
//! change that the history lists and the record lacks is one that the copy has missed.

use super::history::EditHistory;
use super::rules::{ChangedSide, ConflictPolicy};
use super::{Editable, merge_values};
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

#[cfg(test)]
mod tests {
    use super::super::history::{MergeUnit, MergeUnitSet};
    use super::*;
    use crate::codec;
    use crate::crdt::{Hlc, Incarnation, NodeId, ReplicaId};

    #[test]
    fn older_edit_loses_only_the_grant_whose_change_it_missed() {
        let dot = |seq| ReplicaId { node: NodeId([1; 16]), incarnation: Incarnation(1) }.dot(seq);
        let app =
            Client { bypass: vec!["/a".into(), "/b".into()], trust_own_origins: Some(true), ..Client::default() };
        let history = EditHistory::new(&[], MergeUnit::ALL, &[dot(1)]);
        let stored = history.attach_to(&Value::from_bytes(&codec::to_cbor(&app)), dot(1));
        let stored = EditHistory::with_grant_basis(&stored).unwrap();

        let after_missing = |field, element| {
            let changed = MergeUnitSet([MergeUnit::for_field(field, element)].into());
            let copy = history.clone().record_write(&changed, dot(2)).attach_to(&stored, dot(2));
            without_stale_grants(Sibling { dot: dot(2), hlc: Hlc::LOWEST, value: &copy }, &app)
        };
        assert_eq!(after_missing("client_name", None), None);
        assert_eq!(after_missing("bypass", Some("/a")), Some(Client { bypass: vec!["/b".into()], ..app.clone() }));
        assert_eq!(after_missing("trust_own_origins", None), Some(Client { trust_own_origins: None, ..app.clone() }));
    }
}
