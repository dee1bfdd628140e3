//! Code that uses the released names of renamed items still compiles, and has the same meaning.

use symbolon_core::ask::{Change, Stop};
use symbolon_core::crdt::Hlc;
use symbolon_core::oauth::{AccessDenied, Authorization, Turned};
use symbolon_core::state::{
    Barred, DataKey, DenialReason, MissingData, ReplayCache, Seen, StatementKind, Thing, Wanted, Word,
};
use symbolon_core::time::Wall;

#[test]
fn released_type_names_refer_to_the_renamed_types() {
    use symbolon_core::state::Barred::Disabled;
    use symbolon_core::state::Thing::Client;

    let key: Thing = Client("app".into());
    let missing: MissingData = Wanted {
        thing: key,
        seen: Hlc::default(),
        of_all: false,
        quorum: symbolon_core::state::LookupQuorum::Reachable,
    };
    assert_eq!(missing.thing, DataKey::Client("app".into()));
    assert_eq!(Disabled, DenialReason::Disabled);
    let _: fn(AccessDenied) -> Barred = |Turned { why, .. }| why;
}

#[test]
fn released_statement_kinds_match_exhaustively_and_keep_their_cbor_indices() {
    let kinds = [
        StatementKind::Admit,
        StatementKind::Remove,
        StatementKind::TakeOver,
        StatementKind::Reset,
        StatementKind::Invites,
    ];
    for kind in kinds {
        let index = match kind {
            Word::In => 0,
            Word::Out => 1,
            Word::TakeOver => 2,
            Word::Anew => 3,
            Word::Invites => 4,
        };
        // An array of two items: the variant's index, and an empty array of fields.
        assert_eq!(minicbor::to_vec(kind).expect("it encodes"), [0x82, index, 0x80], "{kind:?}");
    }
}

#[test]
fn variants_with_fields_keep_their_released_names() {
    let _: fn(Change) -> bool = |change| matches!(change, Change::Say(..) | Change::Tell(_) | Change::Enter { .. });
    let _: fn((), Vec<Change>) -> Stop<()> = Stop::Punished;
    let _: fn(Box<Turned>) -> Authorization = Authorization::Barred;
}

#[test]
fn replay_cache_show_forwards_to_check_and_insert() {
    let cache = ReplayCache::default();
    assert_eq!(cache.show([1; 16], Wall(100), Wall(0)), Seen::First);
    assert_eq!(cache.check_and_insert([1; 16], Wall(100), Wall(0)), Seen::Again);
}
