//! Chooses the login name of an external account's new user, and recognizes an account that may replace another.

use super::{ExternalIdentity, is_directory};
use crate::config::Upstream;
use crate::state::name::{is_same_name, new_login_name, normalize_name};
use crate::state::{Credential, NameClaimant, Namespace, UpstreamIdentity, View};

/// The maximum length of a generated login name, not counting its numeric suffix.
const MAX_BASE_NAME_BYTES: usize = 100;
/// The highest numeric suffix that is tried when a login name is taken.
const MAX_NAME_SUFFIX: u32 = 99;

impl ExternalIdentity {
    /// Chooses a free login name, with a numeric suffix if needed. It is lowercased to prevent impersonation.
    pub(super) fn choose_login_name(&self, state: &View, upstream: &Upstream, account: &str) -> String {
        let former = state.last_upstream_identity(account).map(|last| last.user.clone());
        let claim = |name: String| {
            // The directory may reuse a deleted user's name, because that user then needs an administrator's approval.
            let own = if is_directory(state, upstream) { Some(normalize_name(&name)) } else { former.clone() };
            state.claim_name(Namespace::Users, &name, NameClaimant::Provider(own.as_deref())).ok()
        };
        // The ID of the account is unique, so that name is always free.
        let fallback = || UpstreamIdentity::id(&self.upstream, &self.subject);
        self.candidate_names(upstream).find_map(claim).unwrap_or_else(fallback)
    }

    /// Whether the person behind an account without a user may have had one before. A new ID at the provider or in the
    /// directory must not lift their restrictions, and neither must unlinking or the deletion of that user.
    pub(super) fn needs_approval(&self, state: &View, upstream: &Upstream, account: &str) -> bool {
        if state.has_deleted_owner(account) {
            return true;
        }
        // The account was unlinked from a user who exists, and whom another node may have restricted meanwhile.
        if state.last_upstream_identity(account).is_some() && !is_directory(state, upstream) {
            return true;
        }

        let is_free = |name: &String| state.claim_name(Namespace::Users, name, NameClaimant::Provider(None)).is_ok();
        let mut taken = self.candidate_names(upstream).take_while(|name| !is_free(name));
        taken.any(|name| match state.find_by_username(&name) {
            Some(user) => self.may_replace_account_of(state, upstream, &user),
            // A directory assigns login names, whereas unrelated people at a provider can derive the same one.
            None => is_directory(state, upstream) && state.is_former_name(&normalize_name(&name)),
        })
    }

    /// Whether a user has an account with this one's name at the same provider or directory.
    fn may_replace_account_of(&self, state: &View, upstream: &Upstream, user: &str) -> bool {
        if is_directory(state, upstream) {
            return state.credential(user).is_some_and(Credential::is_in_directory);
        }

        let (username, email) = (self.string_claim("preferred_username"), self.string_claim("email"));
        let has_name = |name: &str| username.iter().chain(&email).any(|own| is_same_name(own, name));
        let mut accounts = state.upstream_identities(user).into_iter();
        accounts
            .any(|(_, other)| other.issuer == upstream.account_issuer() && (has_name(user) || has_name(&other.name)))
    }

    /// The login names to try, from the username or the email address. A full address is used only if it is verified;
    /// otherwise its local part is used.
    fn candidate_names(&self, upstream: &Upstream) -> impl Iterator<Item = String> {
        let (username, email) = (self.string_claim("preferred_username"), self.string_claim("email"));
        let verified = email.clone().filter(|_| self.has_verified_email(upstream));
        let is_claimable =
            |name: &String| !name.contains('@') || verified.as_ref().is_some_and(|email| is_same_name(email, name));
        let local_part = |name: &Option<String>| Some(name.as_ref()?.split('@').next()?.to_owned());
        let parts = [local_part(&username), local_part(&email)];
        let mut names = [username.filter(is_claimable), verified.clone()].into_iter().chain(parts).flatten();

        let candidate = names.find_map(|typed| Some((new_login_name(&typed).ok()?, typed)));
        let (preferred, typed) = candidate.unwrap_or_else(|| (self.upstream.clone(), self.upstream.clone()));
        let stem = preferred[..preferred.floor_char_boundary(MAX_BASE_NAME_BYTES)].trim_end().to_owned();
        std::iter::once(typed).chain((2..=MAX_NAME_SUFFIX).map(move |number| format!("{stem}-{number}")))
    }
}

impl View {
    /// Whether this account last belonged to another user, who is disabled or otherwise restricted. It would then give
    /// the same person access without these restrictions.
    pub(super) fn has_other_restricted_owner(&self, account: &str, new_owner: &str) -> bool {
        let Some(UpstreamIdentity { user, sub, .. }) = self.last_upstream_identity(account) else { return false };
        let owner = self.user(user).filter(|owner| owner.sub == *sub && user != new_owner);
        owner.is_some_and(|owner| owner.is_disabled || self.has_restrictions(user))
    }
}
