//! Identifies the users whom an audit entry is by or about, so that searches find it after a rename or deletion.

use super::audit::AuditEntry;
use crate::mutants::mutate;
use crate::state::{Credential, Sub, UpstreamIdentity, View};

impl AuditEntry {
    /// Adds the user with this original name to `subs` and `users`.
    pub(crate) fn add_user(&mut self, view: &View, key: &str) {
        mutate!(AuditOmitsUsers, { return });
        let sub = view.get::<Sub>(key).map(Sub::to_string).filter(|sub| !self.subs.contains(sub));
        self.subs.extend(sub);
        for name in [key, view.user_name(key)] {
            if !self.users.iter().any(|known| known == name) {
                self.users.push(name.to_owned());
            }
        }
    }

    /// Adds the acting user, and the existing user whom the subject or the details name. The replica also adds the
    /// users of all changed cells.
    pub fn identify_users(&mut self, view: &View, actor: Option<&str>) {
        let named = self.details.get("user").and_then(|user| user.as_str()).or_else(|| self.subject_user(view));
        let named = named.filter(|user| view.get::<Sub>(user).is_some()).map(str::to_owned);
        actor.into_iter().chain(named.as_deref()).for_each(|user| self.add_user(view, user));
    }

    /// An app or a group can have the name of a user, so the action decides what the subject means.
    fn subject_user<'a>(&'a self, view: &'a View) -> Option<&'a str> {
        let subject = self.subject.as_str();
        Some(match &*self.action {
            _ if self.session.is_some() => subject,
            "login" | "passkey_login" | "second_factor" | "renew_session" | "enroll" | "forgot_password" => subject,
            "use_link" | "add_passkey_by_link" | "confirm_email_change" | "end_session" | "end_sessions" => subject,
            "edit_user" | "rename_user" | "delete_user" | "reset_factors" | "revoke_app_passwords" => subject,
            "merge_users" | "separate_user" => subject,
            "offboard_user" | "schedule_offboarding" | "cancel_offboarding" => subject,
            "make_link" | "set_disabled" | "recheck_user" => subject.split_once(' ')?.1,
            "set_membership" | "set_denial" => subject.split_once(" into ").or(subject.split_once(" out of "))?.0,
            "take_back_access" => subject.rsplit_once(" of ")?.1,
            "login_kerberos" => {
                let (name, _) = subject.rsplit_once('@')?;
                view.credential(name).is_some_and(Credential::is_in_directory).then_some(name)?
            }
            "login_upstream" => {
                let (account, provider) = subject.rsplit_once(" at ")?;
                let provider = view.upstreams().find(|upstream| upstream.name == provider)?;
                view.upstream_identity(&UpstreamIdentity::id(provider.account_issuer(), account))?.user.as_str()
            }
            _ => return None,
        })
    }
}
