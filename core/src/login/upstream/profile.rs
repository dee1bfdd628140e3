//! Synchronizes a user's display names and email address, at each sign-in, with the provider or directory that
//! created the user. Accounts that the user linked later change neither.
//!
//! The email address that this source last sent is recorded, so that it can remove only data that it provided. An
//! address or verification that an administrator added stays while the source has none of its own.

use super::{ExternalIdentity, is_directory};
use crate::config::Upstream;
use crate::fault::Invalid;
use crate::request::{Change, Revocation};
use crate::state::{Profile, Sub, UpstreamIdentity, User, View};

/// An email address as a source provides it.
#[derive(PartialEq, Eq)]
struct UpstreamEmail {
    email: Option<String>,
    is_verified: bool,
}

impl ExternalIdentity {
    /// The changes that write a new user's profile, and record this account as its source.
    pub(super) fn create_profile(
        &self,
        state: &View,
        upstream: &Upstream,
        user: &str,
        sub: Sub,
    ) -> Result<Vec<Change>, Invalid> {
        let address = self.upstream_email(state, upstream, user);
        let profile = Profile {
            sub: Some(sub),
            picture: self.string_claim("picture").filter(|picture| picture.starts_with("https://")),
            zoneinfo: self.string_claim("zoneinfo"),
            locale: self.string_claim("locale"),
            email: address.email.clone(),
            email_verified: address.email.as_ref().map(|_| address.is_verified),
            ..self.with_names(Profile::default())
        };
        Ok(vec![Change::put(user, &profile)?, self.record_profile_source(upstream, user, sub, &address)?])
    }

    /// The changes that update a user's profile. There are none unless this account created the user.
    pub(super) fn update_profile(&self, state: &View, upstream: &Upstream, name: &str) -> Vec<Change> {
        let Some(user) = state.user(name) else { return Vec::new() };
        let Some(last) = self.last_upstream_emails(state, upstream, name, &user) else { return Vec::new() };
        let (former, address) = (user.profile, self.upstream_email(state, upstream, name));
        let mut profile = self.with_names(former.clone());
        let mut provided = last.iter().filter(|last| last.email.is_some() && last.email == former.email);
        match &address.email {
            Some(_) if address.email != former.email || address.is_verified => {
                (profile.email, profile.email_verified) = (address.email.clone(), Some(address.is_verified));
            }
            // The source may withdraw only a verification or an address that it provided, not an administrator's.
            Some(_) if provided.clone().any(|provided| provided.is_verified) => profile.email_verified = Some(false),
            None if provided.next().is_some() => (profile.email, profile.email_verified) = (None, None),
            Some(_) | None => {}
        }
        let is_demoted = profile.email_verified != former.email_verified && profile.email_verified != Some(true);
        let withdraws_address = former.email.is_some() && (profile.email != former.email || is_demoted);

        let mut changes = Vec::new();
        if profile != *former {
            let profile = Profile { sub: Some(user.sub), ..profile };
            let Ok(edit) = Change::edit_profile(state, name, &profile) else { return Vec::new() };
            changes.extend(edit);
        }
        // Links that were mailed to the old address must stop working, because the user may no longer control it.
        if withdraws_address {
            changes.extend(Change::revoke(Revocation::Mailbox(name), state));
        }
        if last.iter().any(|last| *last != address) {
            changes.extend(self.record_profile_source(upstream, name, user.sub, &address).ok());
        }
        changes
    }

    /// Replaces the display names that the source sends. The others stay, because Apple sends names only once.
    fn with_names(&self, profile: Profile) -> Profile {
        Profile {
            name: self.string_claim("name").or(profile.name),
            given_name: self.string_claim("given_name").or(profile.given_name),
            family_name: self.string_claim("family_name").or(profile.family_name),
            middle_name: self.string_claim("middle_name").or(profile.middle_name),
            nickname: self.string_claim("nickname").or(profile.nickname),
            ..profile
        }
    }

    /// The address in these claims. It is unverified if it is another user's verified address.
    fn upstream_email(&self, state: &View, upstream: &Upstream, user: &str) -> UpstreamEmail {
        let email = self.string_claim("email").filter(|email| email.contains('@'));
        let is_free = |email: &str| !state.is_other_users_email(email, user);
        let is_verified = self.has_verified_email(upstream) && email.as_deref().is_some_and(is_free);
        UpstreamEmail { email, is_verified }
    }

    /// The address that this account last provided, or several after concurrent sign-ins. `None` if this account did
    /// not create the user.
    fn last_upstream_emails(
        &self,
        state: &View,
        upstream: &Upstream,
        name: &str,
        user: &User<'_>,
    ) -> Option<Vec<UpstreamEmail>> {
        let account = UpstreamIdentity::id(upstream.account_issuer(), &self.subject);
        let read = |record: &UpstreamIdentity| UpstreamEmail {
            email: Some(record.name.clone()).filter(|email| !email.is_empty()),
            is_verified: record.is_email_verified == Some(true),
        };
        let recorded: Vec<_> = state.profile_source_records(&account, name, user.sub).into_iter().map(read).collect();
        if !recorded.is_empty() {
            return Some(recorded);
        }
        // Older builds wrote no record. A subject identifier derives from the account that created its user, and the
        // account's display name is the address that it had then, unless that is its user name or subject.
        let identity = state.upstream_identity(&account).filter(|identity| identity.user == name)?;
        let is_source = is_directory(state, upstream)
            || user.sub == Sub::for_upstream_user(&state.config.cluster, &account, None);
        let display_name = Some(identity.name.clone());
        let is_other_name = display_name == self.string_claim("preferred_username") || identity.name == self.subject;
        let is_address =
            identity.name.contains('@') && (display_name == self.string_claim("email") || !is_other_name);
        let email = display_name.filter(|_| is_address);
        let is_verified = email.is_some()
            && upstream.trusts_email
            && self.claims.contains_key("email_verified")
            && user.profile.verified_address() == email.as_deref();
        is_source.then(|| vec![UpstreamEmail { email, is_verified }])
    }

    /// The change that records this account as a user's source, with the address that it provided.
    fn record_profile_source(
        &self,
        upstream: &Upstream,
        user: &str,
        sub: Sub,
        address: &UpstreamEmail,
    ) -> Result<Change, Invalid> {
        let record = UpstreamIdentity {
            name: address.email.clone().unwrap_or_default(),
            is_email_verified: Some(address.is_verified),
            ..UpstreamIdentity::new(user, sub, upstream.account_issuer())
        };
        Change::put(
            UpstreamIdentity::profile_source_cell_id(&UpstreamIdentity::id(upstream.account_issuer(), &self.subject)),
            &record,
        )
    }
}
