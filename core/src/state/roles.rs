//! The groups that confer roles.

use super::View;

impl View {
    /// The key of the group whose members are administrators.
    pub fn admin_group(&self) -> &str {
        &self.config.admin_group
    }

    /// The key of the group whose members form the help desk. Empty if there is none.
    pub fn helper_group(&self) -> &str {
        &self.config.helper_group
    }
}
