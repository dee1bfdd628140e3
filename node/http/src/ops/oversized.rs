//! Reports the replicated values that exceed the sizes that peers accept.

use symbolon_core::delivery::{Alarm, AlarmCause};
use symbolon_core::fault::Message;
use symbolon_core::state::{OversizedValue, View};

use crate::app::App;

const MAX_CAUSES: usize = 10;

const OVERSIZED_VALUE: Alarm = Alarm::per_node("oversized_value", || {
    Message::new("oversized_value", "a value exceeds the limits of replication: see `symbolon status`", &[])
});

pub(super) fn causes(_: &App, view: &View) -> Vec<AlarmCause> {
    view.oversized_values().take(MAX_CAUSES).map(|value| OVERSIZED_VALUE.cause(describe(&value))).collect()
}

fn describe(value: &OversizedValue) -> Message {
    match value {
        OversizedValue::Entry(name) => Message::new(
            "oversized_entry",
            "the entry {name:?} is too large to replicate, and applies only on this node until it expires: report \
             this as a bug",
            &[name],
        ),
        OversizedValue::Cell(name) => Message::new(
            "oversized_cell",
            "the record {name:?} was too large to replicate, and was discarded: report this as a bug, and restart \
             the node to clear the alarm",
            &[name],
        ),
    }
}
