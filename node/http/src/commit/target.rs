//! Resolves the name in a request's path to the object that the request changes.

use symbolon_core::admin::EditTarget;
use symbolon_core::state::SectionName;

use crate::app::App;
use crate::middleware::error::ApiError;

/// The name of the settings section with the policies.
pub(crate) const POLICIES_SECTION: &str = "policies";

/// Resolves the name in a path to a username, as sign-in does: by any spelling, or by a verified email address. An
/// unknown name is returned unchanged.
pub(crate) fn resolve_user(app: &App, typed: String) -> String {
    app.handle.view().find_user(&typed).map_or(typed, |name| name.to_string())
}

/// The key of the group that a request names.
pub(crate) fn group_key(app: &App, typed: &str) -> String {
    app.handle.view().group_key(typed).to_owned()
}

/// The object that a section's name refers to.
pub(crate) fn edit_target(name: &str) -> Result<EditTarget, ApiError> {
    if name == POLICIES_SECTION { Ok(EditTarget::Policies) } else { section_name(name).map(EditTarget::Section) }
}

pub(crate) fn section_name(name: &str) -> Result<SectionName, ApiError> {
    let problem = "unknown section; use mail, directory, pages, policies, accounts, lifetimes, backups, audit, \
                   keycloak, provisioning.APP, webhook.NAME, scim.NAME or upstream.NAME, where NAME has 1 to 32 \
                   lowercase letters, digits or hyphens";
    SectionName::parse(name).ok_or_else(|| ApiError::new(404, "not_found", problem))
}
