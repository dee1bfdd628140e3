//! The current names of users and groups, for templates. Links and form fields that identify one keep using its key.

use std::sync::Arc;

use symbolon_core::state::View;

use crate::app::App;

/// Looks up names in one view. The setup page has no view, and shows keys.
#[derive(Default)]
pub struct NameLookup(Option<Arc<View>>);

impl NameLookup {
    pub(crate) fn from_app(app: &App) -> NameLookup {
        NameLookup(Some(Arc::clone(&app.handle.view())))
    }

    pub fn user(&self, key: &str) -> String {
        self.0.as_ref().map_or(key, |view| view.user_name(key)).to_owned()
    }

    pub fn group(&self, key: &str) -> String {
        self.0.as_ref().map_or(key, |view| view.group_name(key)).to_owned()
    }

    /// The username to show below a display name, unless the two are the same.
    pub fn secondary_username(&self, key: &str, display_name: &str) -> Option<String> {
        Some(self.user(key)).filter(|name| name != display_name)
    }
}
