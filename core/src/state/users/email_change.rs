//! Stores users' pending email address changes, and determines whether a profile is managed by its user or by another
//! source.

use minicbor::{Decode, Encode};

use crate::config::Upstream;
use crate::fault::Invalid;
use crate::state::name::email_address;
use crate::state::text::check_text;
use crate::state::{
    Collection, CollectionValue, Credential, CredentialRejection, Namespace, Requirements, Revocable, RevocationMark,
    RevocationStamp, Sub, UpstreamIdentity, Validity, View,
};
use crate::time::Wall;

/// An address that awaits confirmation, stored under the user's key. Only the latest request is stored, so it
/// invalidates the links of earlier ones.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct EmailChange {
    /// The user who made the request.
    #[n(0)]
    pub sub: Sub,
    /// The address to confirm.
    #[n(1)]
    pub address: String,
    /// The address in the profile at the time of the request.
    #[n(2)]
    pub former: Option<String>,
    /// A random ID, which the link repeats.
    #[n(3)]
    #[cbor(with = "minicbor::bytes")]
    pub id: [u8; 16],
    /// When the link expires.
    #[n(4)]
    pub expires: Wall,
    /// The stamp for [`EmailChange::revocation_marks`], as text.
    #[n(5)]
    pub known: String,
}

/// What overwrites a user's display name and email address at each sign-in.
#[derive(Clone, Copy, Debug)]
pub enum ProfileSource<'a> {
    /// The LDAP directory.
    Directory,
    /// The upstream provider that created the user.
    Provider(&'a Upstream),
    /// The SCIM source with this name, which has no provider.
    Scim(&'a str),
}

impl EmailChange {
    /// The marks that revoke a user's request.
    pub fn revocation_marks(user: &str) -> [RevocationMark<'_>; 3] {
        [RevocationMark::Cluster, RevocationMark::User(user), RevocationMark::Mailbox(user)]
    }
}

impl CollectionValue for EmailChange {
    const COLLECTION: Collection = Collection(43);
    const NAME: &'static str = "email_changes";

    fn check(&self) -> Result<(), Invalid> {
        check_text("email", &self.address, 256)
    }

    fn person(&self) -> Option<Sub> {
        Some(self.sub)
    }
}

/// A request with its user's key.
impl Revocable for (&str, &EmailChange) {
    fn dependencies(&self, require: &Requirements<'_>) -> Validity {
        let (user, change) = *self;
        require.unexpired(change.expires)?;
        require.unrevoked(&EmailChange::revocation_marks(user), &RevocationStamp::from_text(&change.known))?;
        require.enabled_user(user, change.sub)
    }
}

impl View {
    /// The user's pending email change, if it can still be confirmed.
    pub fn pending_email(&self, name: &str, now: Wall) -> Option<&EmailChange> {
        let user = self.user(name)?;
        let pending = self.of_user::<EmailChange>(name, name)?;
        // A first address is set without a revocation, and older builds never write one.
        let is_superseded = user.profile.email != pending.former;
        let is_allowed = self.may_choose_address(name, &pending.address);
        (is_allowed && !is_superseded && self.recorded_validity(&(name, pending), now).is_ok()).then_some(pending)
    }

    /// The user's email change that would still be pending, had their sessions not been revoked since. Changing a
    /// password or a second factor revokes them.
    pub fn revoked_email_change(&self, name: &str, now: Wall) -> Option<&EmailChange> {
        let change = self.of_user::<EmailChange>(name, name)?;
        let is_revoked = self.recorded_validity(&(name, change), now) == Err(CredentialRejection::Revoked);
        (is_revoked && self.user(name)?.profile.email == change.former).then_some(change)
    }

    /// Whether the settings let a user confirm this normalized address. Users can always verify their current one.
    pub(crate) fn may_choose_address(&self, name: &str, address: &str) -> bool {
        let current = || email_address(self.user(name)?.profile.email.as_deref()?).ok();
        self.allows_email_change() || current().as_deref() == Some(address)
    }

    /// The source that manages a user's profile; `None` if the user may edit it.
    pub fn profile_source(&self, name: &str) -> Option<ProfileSource<'_>> {
        if self.credential(name).is_some_and(Credential::is_in_directory) {
            return Some(ProfileSource::Directory);
        }
        if let Some(record) = self.scim_record(Namespace::Users, name)
            && let Some(source) = self.scim_source(&record.source)
        {
            return Some(
                self.scim_provider(&source).map_or(ProfileSource::Scim(&record.source), ProfileSource::Provider),
            );
        }
        let (_, identity) = self.creating_account(name)?;
        self.upstreams().find(|upstream| upstream.issuer == identity.issuer).map(ProfileSource::Provider)
    }

    /// The linked account whose first sign-in created a user, with its ID.
    pub(crate) fn creating_account(&self, name: &str) -> Option<(String, &UpstreamIdentity)> {
        let sub = self.user(name)?.sub;
        // Older builds wrote no source record, but the subject derives from the account that created the user.
        let is_source = |account: &str| {
            !self.profile_source_records(account, name, sub).is_empty()
                || sub == Sub::for_upstream_user(&self.config.cluster, account, None)
        };
        self.upstream_identities(name).into_iter().find(|(account, _)| is_source(account))
    }
}
