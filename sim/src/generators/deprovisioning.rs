//! Extends half of the plans with integrations: the app has its own dialect and existing accounts, develops quirks or
//! is paused, and users then lose access in various ways. In some of the other plans, the app is deleted while it
//! has an open removal.

use std::ops::Range;

use super::generate::step;
use super::sequences::pick;
use crate::plan::action::{Perform, StepAction};
use crate::plan::{KeyedRng, Plan, Step};
use crate::workload::Operation;

const RNG_KEY: u64 = 77;

/// Operations that can end a user's access or membership, each with its user.
const LOSSES: &[(&str, &str)] = &[
    ("disable-user", "jan"),
    ("offboard-now", "jan"),
    ("delete-user", "jana"),
    ("change-group", "jan"),
    ("deny-app", "jana"),
    ("restrict-app", ""),
    ("source-change", ""),
    ("recheck", "employee"),
    ("recheck", "employee"),
];

/// Adds steps within the periods of the workload. `steps` must include the connection of the app.
pub(super) fn add_obstructions(plan: &Plan, windows: &[Range<u64>], steps: &mut Vec<Step>) {
    let rng = KeyedRng::new(plan.seed, RNG_KEY);
    let connection = steps.iter_mut().find_map(|step| match &mut step.verb {
        StepAction::Perform(perform) if perform.name == "connect-scim" => Some((perform, step.at?.ms())),
        _ => None,
    });
    let Some((connection, connected_ms)) = connection else { return };
    let is_obstructed = rng.permille(500);
    if is_obstructed {
        connection.name = "connect-existing-scim".to_owned();
    }
    let app = connection.app.clone();
    let mut add = |rng: KeyedRng, at_ms: u64, (name, user): (&str, &str)| {
        let has_app = Operation::find_by_name(name).is_some_and(|it| !it.apps.is_empty());
        let (app, variant) = (if has_app { app.clone() } else { String::new() }, rng.at(0).below(10_000));
        let perform = Perform { name: name.to_owned(), user: user.to_owned(), app, variant, ..Perform::default() };
        steps.push(step(at_ms, pick(rng.at(1), &[0, rng.at(2).below(plan.nodes.len() as u64)]), perform.into()));
    };
    let time_in = |rng: KeyedRng, windows: &[Range<u64>]| {
        let window = &windows[rng.at(3).below(windows.len() as u64) as usize];
        rng.at(4).between(window.start, window.end)
    };
    if !is_obstructed {
        if rng.at(8).permille(500) {
            let at_ms = time_in(rng.at(9), &windows[windows.len() / 2..]).max(connected_ms + 1_000);
            add(rng.at(10), at_ms, ("cut-off-scim", ""));
            add(rng.at(11), at_ms + 100, pick(rng.at(12), &LOSSES[..2]));
            add(rng.at(13), at_ms + rng.at(14).between(200, 1_500), ("delete-scim-app", ""));
        }
        return;
    }

    // The first sign-in creates the directory's user.
    add(rng.at(0), connected_ms + 200, ("sign-in", "employee"));
    if rng.at(4).permille(400) {
        // This user leaves during the setup, so the app's existing account may never be adopted.
        add(rng.at(5), connected_ms, pick(rng.at(6), &LOSSES[..3]));
    }
    let (early, late) = (&windows[..windows.len().div_ceil(2)], &windows[windows.len() / 2..]);
    for rng in (0..rng.at(1).below(4)).map(|number| rng.at(2).at(number)) {
        let at_ms = if rng.at(5).permille(250) { connected_ms + rng.at(6).below(300) } else { time_in(rng, early) };
        add(rng, at_ms, (if rng.at(7).permille(150) { "pause-scim" } else { "break-scim" }, ""));
    }
    for rng in (0..3).map(|number| rng.at(3).at(number)) {
        add(rng, time_in(rng, late), pick(rng.at(5), LOSSES));
    }
}
