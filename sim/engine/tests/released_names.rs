//! Code that uses the released names of the engine's renamed items still compiles, and has the same meaning.

use symbolon_engine::{Chance, How, KeyedRng, Reseed, RunMode};

const MODES: [RunMode; 4] =
    [RunMode::Plain, RunMode::WithHistory, RunMode::Stepwise, RunMode::Reseeded(Reseed { at_ms: 0, salt: 0 })];

#[test]
fn run_modes_match_exhaustively_under_both_names() {
    let released = |how: How| match how {
        How::Plain => 0,
        How::Told => 1,
        How::Stepwise => 2,
        How::Reseeded(_) => 3,
    };
    let current = |mode: RunMode| match mode {
        RunMode::Plain => 0,
        RunMode::WithHistory => 1,
        RunMode::Stepwise => 2,
        RunMode::Reseeded(_) => 3,
    };
    assert_eq!(MODES.map(released), [0, 1, 2, 3]);
    assert_eq!(MODES.map(current), [0, 1, 2, 3]);
}

#[test]
fn released_variants_can_be_imported_by_name() {
    use symbolon_engine::How::{Plain, Reseeded, Stepwise, Told};

    assert_eq!(MODES, [Plain, Told, Stepwise, Reseeded(Reseed { at_ms: 0, salt: 0 })]);
}

#[test]
fn released_variants_can_be_imported_by_glob() {
    use symbolon_engine::How::*;

    assert_eq!(MODES, [Plain, Told, Stepwise, Reseeded(Reseed { at_ms: 0, salt: 0 })]);
}

#[test]
fn keyed_rng_keeps_its_released_name_and_debug_output() {
    let rng: KeyedRng = Chance::of(1, 2);
    assert!(format!("{rng:?}").starts_with("Chance("), "traces hash this output: {rng:?}");
}
