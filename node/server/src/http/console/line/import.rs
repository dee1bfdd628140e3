//! Audit entries about imports.

use super::{Deed, Teller};
use crate::i18n::Words;

impl Teller<'_> {
    pub(super) fn of_import(&self, deed: &Deed<'_>) -> Option<[Words<'_>; 2]> {
        if deed.action != "import" {
            return None;
        }
        let count = |key: &str| deed.details[key].as_array().map_or(0, Vec::len).to_string();
        let done = self.text.actions.imported(deed.subject, count("users"), count("groups"), count("apps"));
        Some([done, self.text.refusals.imported(deed.subject)])
    }
}
