//! Reports conflicting edits. Alarms are public, so only the warnings for administrators name the objects.

use symbolon_api::readiness::Condition;
use symbolon_core::state::{EditConflict, View};

const MAX_WARNINGS: usize = 20;

/// Versions without a history raise no alarm, because an upgrade can find some that are years old.
pub(super) fn conflict_alarm(view: &View) -> Option<(&'static str, String)> {
    let detail =
        "concurrent edits conflict, so one was discarded or an object is suspended: review them in the console";
    view.conflicts().any(|conflict| conflict.is_merged).then(|| ("edit_conflict", detail.to_owned()))
}

pub(crate) fn conflict_warnings(view: &View) -> Vec<Condition> {
    let describe = |conflict: EditConflict<'_>| {
        let (object, issuer) = (format!("{:?}", conflict.cell), view.config.issuer.trim_end_matches('/'));
        let fields = Vec::from_iter(conflict.fields.iter().map(String::as_str)).join(", ");
        let detail = match conflict.is_suspended {
            true => format!(
                "{object} is suspended by conflicting edits of {fields}: choose a version at {issuer}/ui/conflicts"
            ),
            false => format!("{object} has conflicting edits of {fields}: review them at {issuer}/ui/conflicts"),
        };
        Condition { name: "edit_conflict".into(), detail }
    };
    let by_suspension = |is_suspended| view.conflicts().filter(move |conflict| conflict.is_suspended == is_suspended);
    // Suspended objects come first, so that the limit drops the less urgent warnings.
    by_suspension(true).chain(by_suspension(false)).take(MAX_WARNINGS).map(describe).collect()
}
