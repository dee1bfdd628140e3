//! The validator: the only code that decides whether a credential has expired or was revoked.
//!
//! Each kind of credential implements [`Revocable`], which names its dependencies without access to the state, and
//! [`View::check`] evaluates them. Access rules and policies are separate, because they only suspend a credential.

use super::api_token::StoredToken;
use super::stamp::StampOrigin;
use crate::crdt::{Hlc, VersionVector};
use crate::state::{
    Activity, Client, Collection, EntryId, GrantId, KnownWrites, RevocationMark, RevocationStamp, StatusMark, Sub,
    TokenOwner, View, WriteVector, status,
};
use crate::time::Wall;

/// Defines the enum together with the list of its variants, so that the list cannot be incomplete.
macro_rules! credential_kinds {
    ($($(#[$doc:meta])* $kind:ident,)*) => {
        /// A kind of credential that nodes issue and can revoke.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum CredentialKind {
            $($(#[$doc])* $kind,)*
        }

        impl CredentialKind {
            /// All kinds.
            pub const ALL: &[CredentialKind] = &[$(CredentialKind::$kind,)*];
        }
    };
}

credential_kinds! {
    /// A browser session, from which SAML assertions are also issued.
    Session,
    /// The proof of a first factor, while the second is presented or set up.
    SignInTicket,
    /// The cookie that replaces the second factor.
    TrustedBrowser,
    /// The cookie that gives a browser its own allowance of sign-in attempts.
    KnownBrowser,
    /// The code or cookie of a forward auth site.
    SiteCookie,
    /// An authorization code, a device approval or a refresh token.
    Grant,
    /// An OAuth access token.
    AccessToken,
    /// A user's consent for an app.
    Consent,
    /// An app password.
    AppPassword,
    /// The identity of an open LDAP connection.
    LdapBinding,
    /// A token for the admin API.
    ApiToken,
    /// A personal invitation, reset or enrollment link.
    Link,
    /// A link that confirms a new email address.
    EmailLink,
    /// A reusable invitation.
    UserInvitation,
    /// An invitation to join the cluster.
    NodeInvitation,
}

/// Why a credential is not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CredentialRejection {
    /// This node may lack revocations. The credential may be valid, so the response is 503 or its equivalent.
    Unavailable,
    Expired,
    /// It is dated further ahead than clocks may differ.
    NotYetValid,
    Revoked,
    DeletedApp,
    /// Its user was deleted, or has not replicated to this node yet.
    UnknownUser,
    /// Its user's name now belongs to another user.
    ReplacedUser,
    DisabledUser,
    /// The API token that created it was removed, or has not replicated to this node yet.
    UnknownApiToken,
    /// Its creator has lost their account or role, or these have not replicated to this node yet.
    CreatorChanged,
}

/// The result of a validation.
pub(crate) type Validity = Result<(), CredentialRejection>;

/// A credential whose authenticity is established.
pub(crate) trait Revocable {
    /// Requires everything on which the credential depends. The first unmet requirement is the reason for a rejection.
    fn dependencies(&self, require: &Requirements<'_>) -> Validity;
}

/// The conditions on which a credential can depend. Only the validator creates this.
pub(crate) struct Requirements<'a> {
    view: &'a View,
    now: Wall,
    /// Whether the result grants access. A due offboarding and an announced revocation then apply before they are
    /// written or received.
    grants_access: bool,
}

impl View {
    /// Decides whether this node accepts a credential now.
    pub(crate) fn check(&self, credential: &impl Revocable, now: Wall) -> Validity {
        require(self.may(Activity::Validate), CredentialRejection::Unavailable)?;
        self.evaluate_dependencies(credential, now, true)
    }

    /// A credential's validity according to this node's data, even if that is stale. This is for listings and
    /// revocations, and never sufficient to grant access.
    pub(crate) fn recorded_validity<C: Revocable>(&self, credential: &C, now: Wall) -> Validity {
        self.evaluate_dependencies(credential, now, false)
    }

    /// Whether this session was ended individually. Like [`View::recorded_validity`], this never grants access.
    pub(crate) fn was_signed_out(&self, sid: [u8; 16]) -> bool {
        self.entries.contains(&EntryId::session(sid))
    }

    fn evaluate_dependencies(&self, credential: &impl Revocable, now: Wall, grants_access: bool) -> Validity {
        credential.dependencies(&Requirements { view: self, now, grants_access })
    }

    /// Whether one of the marks has a revocation that the stamp lacks. This never grants access.
    pub fn has_revocation_since(&self, marks: &[RevocationMark<'_>], stamp: &RevocationStamp) -> bool {
        Requirements { view: self, now: self.read.wall, grants_access: false }.unrevoked(marks, stamp).is_err()
    }
}

fn require(is_met: bool, otherwise: CredentialRejection) -> Validity {
    if is_met { Ok(()) } else { Err(otherwise) }
}

impl Requirements<'_> {
    /// If the user had an [exposed](crate::state::Exposure) credential at sign-in, this node has the record of that.
    pub(crate) fn exposure_recorded(&self, user: &str, is_exposed: bool) -> Validity {
        require(!self.view.lacks_exposure_record(user, is_exposed), CredentialRejection::UnknownUser)
    }

    /// Like [`Requirements::exposure_recorded`], but only for a user with a role.
    pub(crate) fn exposure_recorded_if_privileged(&self, user: &str, is_exposed: bool) -> Validity {
        self.exposure_recorded(user, is_exposed && self.view.has_role(user))
    }

    pub(crate) fn unexpired(&self, expires: Wall) -> Validity {
        require(!self.view.has_expired(expires, self.now), CredentialRejection::Expired)
    }

    /// The time of issue is plausible.
    pub(crate) fn plausible_issue_time(&self, issued: Wall) -> Validity {
        require(issued <= self.now.after(self.view.config.gossip.max_clock_drift), CredentialRejection::NotYetValid)
    }

    /// The session or access token with this ID was not revoked individually.
    pub fn not_revoked(&self, id: EntryId) -> Validity {
        require(!self.view.entries.contains(&id), CredentialRejection::Revoked)
    }

    /// The grant was not revoked, and none of its single-use values was reused.
    pub(crate) fn unrevoked_grant(&self, grant: GrantId) -> Validity {
        require(!self.view.is_grant_revoked(grant), CredentialRejection::Revoked)
    }

    /// The marks have no revocations but those in the stamp of a cookie, token or link.
    pub(crate) fn unrevoked(&self, marks: &[RevocationMark<'_>], stamp: &RevocationStamp) -> Validity {
        self.compare_stamp(marks, stamp, StampOrigin::Presented)
    }

    /// Like [`Self::unrevoked`], for a credential that is stored in a cell.
    pub(crate) fn unrevoked_since_stored(
        &self,
        marks: &[RevocationMark<'_>],
        stamp: &RevocationStamp,
        created: Wall,
    ) -> Validity {
        self.compare_stamp(marks, stamp, StampOrigin::Stored { created })
    }

    fn compare_stamp(&self, marks: &[RevocationMark<'_>], stamp: &RevocationStamp, origin: StampOrigin) -> Validity {
        // A credential that records nothing for a mark knew none of its writes.
        let none = VersionVector::new();
        let parts = || marks.iter().enumerate().map(|(at, mark)| (*mark, stamp.0.get(at).map_or(&none, |it| &it.0)));

        let is_revoked = parts().any(|(mark, known)| self.view.is_revoked_by(mark, known, origin));
        require(!is_revoked, CredentialRejection::Revoked)?;
        let is_awaiting = |(mark, known)| self.view.awaits_revocation(mark, known, self.now);
        require(!(self.grants_access && parts().any(is_awaiting)), CredentialRejection::Unavailable)
    }

    /// Compares timestamps, for a credential whose stamp does not cover these marks.
    pub(crate) fn no_revocation_since(&self, marks: &[RevocationMark<'_>], issued: Wall) -> Validity {
        let earlier = |mark: &RevocationMark<'_>| {
            let all = self.view.revocations(*mark).0;
            WriteVector(all.iter().filter(|(_, timestamp)| Hlc(*timestamp).wall() <= issued).collect())
        };
        self.unrevoked(marks, &RevocationStamp(marks.iter().map(earlier).collect()))
    }

    /// The member of a collection of denials was not revoked individually.
    pub(crate) fn not_denied(&self, denials: Collection, id: &str) -> Validity {
        require(!self.view.is_denied(denials, id), CredentialRejection::Revoked)
    }

    /// The status has no writes but those that were `known` at issuance.
    pub(crate) fn unchanged_status(&self, mark: StatusMark<'_>, known: &KnownWrites) -> Validity {
        require(self.view.is_status_unchanged(mark, known), CredentialRejection::Revoked)
    }

    /// Like [`Self::unchanged_status`], for several. A status without an entry in `known` must have no writes.
    pub(crate) fn unchanged_statuses(&self, marks: &[StatusMark<'_>], known: &[KnownWrites]) -> Validity {
        let none = KnownWrites::default();
        marks
            .iter()
            .enumerate()
            .try_for_each(|(at, mark)| self.unchanged_status(*mark, known.get(at).unwrap_or(&none)))
    }

    /// Compares timestamps, for a credential from an older build, which does not record these statuses.
    pub(crate) fn no_status_change_since(&self, marks: &[StatusMark<'_>], issued: Wall) -> Validity {
        let has_changed = marks.iter().any(|mark| self.view.has_status_changed_since(*mark, issued));
        require(!has_changed, CredentialRejection::Revoked)
    }

    /// The user exists and is enabled.
    pub(crate) fn enabled_user(&self, name: &str, sub: Sub) -> Validity {
        let user = self.view.user(name).ok_or(CredentialRejection::UnknownUser)?;
        require(user.sub == sub, CredentialRejection::ReplacedUser)?;
        let is_offboarded =
            self.grants_access && self.view.offboarding_schedule(name).is_some_and(|it| it.at <= self.now);
        require(!user.is_disabled && !is_offboarded, CredentialRejection::DisabledUser)
    }

    /// The user has existed and been enabled without interruption since this record was made.
    pub(crate) fn owner_never_disabled(&self, owner: &TokenOwner) -> Validity {
        self.unchanged_status(StatusMark::UserStatus(&owner.user), &owner.status)?;
        self.enabled_user(&owner.user, owner.sub)
    }

    /// The SCIM source exists, and was not removed and added again.
    pub(crate) fn scim_source_not_removed(&self, name: &str, generation: u64) -> Validity {
        let source = self.view.scim_source(name);
        require(source.is_some_and(|source| source.generation == generation), CredentialRejection::Revoked)
    }

    /// The app was not deleted.
    pub(crate) fn app_not_deleted(&self, id: &str) -> Validity {
        require(!self.view.is_denied(status::CLIENTS, id), CredentialRejection::DeletedApp)
    }

    /// The app with this ID was not created after the credential.
    pub(crate) fn app_older_than(&self, id: &str, issued: Wall) -> Validity {
        let is_newer = |app: &Client| app.creation.is_some() && issued < app.created;
        require(!self.view.get::<Client>(id).is_some_and(is_newer), CredentialRejection::DeletedApp)
    }

    /// The API token that created the credential was not revoked. It may have expired.
    pub(crate) fn creator_token_not_revoked(&self, id: &str) -> Validity {
        let token = StoredToken::find(self.view, id).ok_or(CredentialRejection::UnknownApiToken)?;
        let validity = self.view.recorded_validity(&token, self.now);
        require(matches!(validity, Ok(()) | Err(CredentialRejection::Expired)), CredentialRejection::Revoked)
    }

    /// One of the writes that gave the creator their role is still in effect. `known` has the encoding of [`WriteVector`].
    pub(crate) fn creator_keeps_role(&self, user: &str, known: &[u8]) -> Validity {
        let known = WriteVector::from_bytes(known).unwrap_or_default();
        let groups = [self.view.admin_group(), self.view.helper_group()];
        let mut writes = groups.into_iter().flat_map(|group| self.view.membership_writes(user, group));
        // Comparing writes, instead of the current membership, keeps a role that was removed and granted again from
        // reviving the credential.
        require(writes.any(|dot| known.0.get(dot.replica) == dot.seq), CredentialRejection::CreatorChanged)
    }

    /// The creator is an enabled administrator.
    pub(crate) fn enabled_administrator(&self, user: &str, sub: Sub) -> Validity {
        require(self.enabled_user(user, sub).is_ok() && self.view.is_admin(user), CredentialRejection::CreatorChanged)
    }
}
