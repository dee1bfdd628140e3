//! Audit entries about imports.

use super::{Deed, Teller};
use crate::i18n::Words;

impl Teller<'_> {
    pub(super) fn of_import(&self, deed: &Deed<'_>) -> Option<[Words<'_>; 2]> {
        if deed.action != "import" {
            return None;
        }
        let count = |key: &str| deed.details[key].as_array().map_or(0, Vec::len).to_string();
        let text = &self.text.audit_changes;
        let source = &if deed.subject == "csv" { text.csv_file() } else { Words::of(deed.subject) };
        let done = match ["users", "groups", "apps"].iter().any(|key| deed.details[*key].is_array()) {
            true => self.text.actions.imported(source, count("users"), count("groups"), count("apps")),
            false => text.imported(source),
        };
        Some([done, self.text.refusals.imported(source)])
    }
}
