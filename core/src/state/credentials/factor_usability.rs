//! Determines which of a user's passkeys work under the current issuer URL, and whether the user is locked out as a
//! result. Browsers use a passkey only on the host for which it was registered, so a new host name makes all existing
//! passkeys unusable.

use crate::state::{Passkey, View, parent_domains};
use crate::uri;

/// What a user lacks because none of their passkeys is usable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PasskeyLockout {
    /// The user has no other sign-in method, and needs an invitation or reset link.
    SignInMethod,
    /// Two-factor authentication is on, and only recovery codes remain. It stays on until the user turns it off or an
    /// administrator resets it.
    SecondFactor,
    /// The user needs a link, and has to enter a recovery code to use it.
    Both,
}

impl View {
    /// Whether browsers can use this passkey at the issuer URL. A passkey from an older build records no host name,
    /// and is presumed to work: otherwise an emailed link could replace a working passkey.
    pub fn is_usable_passkey(&self, passkey: &Passkey) -> bool {
        let host = uri::domain_and_origin(&self.config.issuer).map(|(host, _)| host);
        host.is_some_and(|host| passkey.rp_id.as_ref().is_none_or(|rp_id| *rp_id == host))
            || self.parent_rp_id(passkey).is_some()
    }

    /// The relying party ID of an imported passkey that is registered for a parent domain of the issuer's host.
    pub(crate) fn parent_rp_id<'a>(&self, passkey: &'a Passkey) -> Option<&'a str> {
        let (host, _) = uri::domain_and_origin(&self.config.issuer)?;
        let rp_id = passkey.rp_id.as_deref().filter(|rp_id| parent_domains(&host).any(|parent| parent == *rp_id))?;
        self.passkey_handle(passkey).map(|_| rp_id)
    }

    /// The passkeys of a user that browsers can use at the issuer URL.
    pub fn usable_passkeys(&self, user: &str) -> Vec<&Passkey> {
        self.passkeys(user).into_iter().filter(|passkey| self.is_usable_passkey(passkey)).collect()
    }

    /// Whether passkeys are the user's only sign-in method.
    pub fn is_passkey_only(&self, user: &str) -> bool {
        let has_other = self.has_password_or_linked_account(user);
        !has_other && !self.usable_passkeys(user).is_empty()
    }

    /// Whether the user meets an app's two-factor requirement. A passkey signs a user in by itself only with user
    /// verification, so it counts as two factors, provided that the user has no weaker way to sign in.
    pub(crate) fn is_protected_by_two_factors(&self, user: &str) -> bool {
        self.has_second_factor(user) || self.is_passkey_only(user)
    }

    /// Whether the user has a password, a linked account or a usable passkey.
    pub fn has_sign_in_method(&self, user: &str) -> bool {
        self.has_password_or_linked_account(user) || !self.usable_passkeys(user).is_empty()
    }

    /// What the user lacks because none of their passkeys is usable. `None` if that is no obstacle.
    pub fn passkey_lockout(&self, user: &str) -> Option<PasskeyLockout> {
        let lacks_method = !self.has_sign_in_method(user) && !self.passkeys(user).is_empty();
        let lacks_factor = self.has_second_factor(user)
            && self.authenticator(user).is_none()
            && self.usable_passkeys(user).is_empty();
        match (lacks_method, lacks_factor) {
            (true, true) => Some(PasskeyLockout::Both),
            (true, false) => Some(PasskeyLockout::SignInMethod),
            (false, true) => Some(PasskeyLockout::SecondFactor),
            (false, false) => None,
        }
    }

    /// Whether the user has two-factor authentication, or signs in only with passkeys, which verify their user.
    pub fn signs_in_with_two_factors(&self, user: &str) -> bool {
        self.has_second_factor(user)
            || !self.has_password_or_linked_account(user) && !self.usable_passkeys(user).is_empty()
    }

    fn has_password_or_linked_account(&self, user: &str) -> bool {
        // A provisioned user's account is linked at their first sign-in.
        self.credential(user).is_some()
            || !self.upstream_identities(user).is_empty()
            || self.scim_provider_of(user).is_some()
    }
}
