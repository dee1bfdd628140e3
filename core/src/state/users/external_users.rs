//! Finds the external users who need an administrator's decision: new ones who could be a restricted person under
//! another account, and those who no longer depend on the account that created them.

use crate::state::{CollectionValue, Credential, Namespace, ScimMark, Sub, UpstreamIdentity, View, status};

pub(in crate::state) const AWAITING_APPROVAL_PREFIX: &str = "/awaiting-approval/";

impl ScimMark {
    /// The ID of the mark of a user who was created disabled. It stays until they are enabled or deleted.
    pub(crate) fn awaiting_approval_id(user: &str, sub: Sub) -> String {
        format!("{AWAITING_APPROVAL_PREFIX}{sub}/{user}")
    }

    /// The ID of the mark that such a user was also disabled, so that they need no further decision.
    pub(crate) fn refused_approval_id(sub: Sub) -> String {
        format!("/refused-approval/{sub}")
    }
}

impl View {
    /// Whether a user was created disabled, and no administrator has enabled or disabled them since.
    pub(crate) fn is_awaiting_approval(&self, user: &str) -> bool {
        let is_refused = |sub: &Sub| self.has_scim_mark(&ScimMark::refused_approval_id(*sub));
        self.is_unapproved(user) && !self.get::<Sub>(user).is_some_and(is_refused)
    }

    /// Whether a user was created disabled, and has never been enabled.
    pub(crate) fn is_unapproved(&self, user: &str) -> bool {
        let mark = self.get::<Sub>(user).map(|sub| ScimMark::awaiting_approval_id(user, *sub));
        mark.is_some_and(|mark| self.has_scim_mark(&mark)) && self.is_denied(status::USERS, user)
    }

    /// The keys of the users who were created disabled, and wait for an administrator.
    pub fn users_awaiting_approval(&self) -> impl Iterator<Item = &str> {
        let marks = self.ids(ScimMark::COLLECTION, AWAITING_APPROVAL_PREFIX);
        let suffixes = marks.map_while(|id| id.strip_prefix(AWAITING_APPROVAL_PREFIX));
        suffixes.filter_map(|it| Some(it.split_once('/')?.1)).filter(|user| self.is_awaiting_approval(user))
    }

    /// Whether the user who last owned an external account has been deleted.
    pub(crate) fn has_deleted_owner(&self, account: &str) -> bool {
        let is_deleted = |last: &UpstreamIdentity| self.get::<Sub>(&last.user) != Some(&last.sub);
        self.last_upstream_identity(account).is_some_and(is_deleted)
    }

    /// The active users whom a provider or the directory created, but can no longer end, unless an administrator has
    /// accepted that. This reads the subjects of all users.
    pub fn detached_users(&self) -> impl Iterator<Item = &str> {
        let detached = self.all::<Sub>("").filter(|(user, sub)| {
            sub.is_external()
                && !self.credential(user).is_some_and(Credential::is_in_directory)
                && self.scim_record(Namespace::Users, user).is_none()
                && !self.depends_on_provider(user)
                && !self.has_scim_mark(&ScimMark::unmanaged_id(**sub))
                && self.is_active_user(user)
        });
        detached.map(|(user, _)| &**user)
    }
}
