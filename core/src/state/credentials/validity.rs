//! The validator: the only code that decides whether a credential has expired or was revoked.
//!
//! Each kind of credential implements [`Revocable`], which names its dependencies without access to the state, and
//! [`View::check`] evaluates them. Access rules and policies are separate, because they only suspend a credential.

use super::api_token::StoredToken;
use super::cutoff::FIRST_FACTOR_AUTHOR;
use crate::config::MAX_STAY_TTL;
use crate::crdt::Hlc;
use crate::state::{
    Activity, Client, CutoffSubject, CutoffVector, EntryId, GrantId, KnownCutoffs, KnownWrites, RevocationMark, Sub,
    TokenOwner, View, status,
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

impl CredentialKind {
    /// Whether a credential of this kind can be valid for longer than a cutoff is kept. It must then depend on marks.
    fn outlives_cutoffs(self) -> bool {
        use CredentialKind::*;
        match self {
            KnownBrowser | Consent | AppPassword | LdapBinding | ApiToken => true,
            Session | SignInTicket | TrustedBrowser | SiteCookie | Grant | AccessToken => false,
            Link | EmailLink | UserInvitation | NodeInvitation => false,
        }
    }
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
    const KIND: CredentialKind;

    /// Requires everything on which the credential depends. The first unmet requirement is the reason for a rejection.
    fn dependencies(&self, require: &mut Requirements<'_>) -> Validity;
}

/// The conditions on which a credential can depend. Only the validator creates this.
pub(crate) struct Requirements<'a> {
    view: &'a View,
    now: Wall,
    /// True while a credential that outlives cutoffs has not required a mark.
    needs_revocation_mark: bool,
    /// Whether the result grants access. A due offboarding then applies even before the node has written it.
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

    fn evaluate_dependencies<C: Revocable>(&self, credential: &C, now: Wall, grants_access: bool) -> Validity {
        let lacks_mark = C::KIND.outlives_cutoffs();
        credential.dependencies(&mut Requirements {
            view: self,
            now,
            needs_revocation_mark: lacks_mark,
            grants_access,
        })
    }

    /// Whether a cutoff revokes a stored credential that was created at this time. A much older cutoff does not count,
    /// because it may already have expired on the creating node.
    pub(in crate::state) fn is_revoked_by_recent_cutoff(
        &self,
        subjects: &[CutoffSubject<'_>],
        known: &str,
        created: Wall,
    ) -> bool {
        self.is_revoked_by_cutoff(subjects, &KnownCutoffs::from_text(known))
            && self.has_cutoff_after(subjects, created.before(MAX_STAY_TTL))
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

    /// The subjects have no bulk revocations (cutoffs) but those that were `known` at issuance.
    pub(crate) fn no_new_cutoffs(&self, subjects: &[CutoffSubject<'_>], known: &KnownCutoffs) -> Validity {
        // A credential that outlives cutoffs must require its marks first.
        debug_assert!(!self.needs_revocation_mark);
        require(!self.view.is_revoked_by_cutoff(subjects, known), CredentialRejection::Revoked)
    }

    /// Like [`Self::no_new_cutoffs`], but ignores cutoffs that may have expired before the credential was `created`.
    pub(crate) fn no_recent_cutoffs(&self, subjects: &[CutoffSubject<'_>], known: &str, created: Wall) -> Validity {
        require(!self.view.is_revoked_by_recent_cutoff(subjects, known, created), CredentialRejection::Revoked)
    }

    /// Compares timestamps, for a credential that does not record the cutoffs of these subjects.
    pub(crate) fn no_cutoff_since(&self, subjects: &[CutoffSubject<'_>], issued: Wall) -> Validity {
        require(!self.view.has_cutoff_after(subjects, issued), CredentialRejection::Revoked)
    }

    /// The mark has no writes but those that were `known` at issuance.
    pub(crate) fn unchanged_mark(&mut self, mark: RevocationMark<'_>, known: &KnownWrites) -> Validity {
        self.needs_revocation_mark = false;
        require(self.view.is_mark_unchanged(mark, known), CredentialRejection::Revoked)
    }

    /// Like [`Self::unchanged_mark`], for several. A mark without an entry in `known` must have no writes.
    pub(crate) fn unchanged_marks(&mut self, marks: &[RevocationMark<'_>], known: &[KnownWrites]) -> Validity {
        let none = KnownWrites::default();
        marks
            .iter()
            .enumerate()
            .try_for_each(|(index, mark)| self.unchanged_mark(*mark, known.get(index).unwrap_or(&none)))
    }

    /// Compares timestamps, for a credential from an older build, which does not record these marks.
    pub(crate) fn no_mark_since(&mut self, marks: &[RevocationMark<'_>], issued: Wall) -> Validity {
        self.needs_revocation_mark = false;
        require(!marks.iter().any(|mark| self.view.is_revoked_since(*mark, issued)), CredentialRejection::Revoked)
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
    pub(crate) fn owner_never_disabled(&mut self, owner: &TokenOwner) -> Validity {
        self.unchanged_mark(RevocationMark::UserStatus(&owner.user), &owner.status)?;
        self.enabled_user(&owner.user, owner.sub)
    }

    /// The account of the credential's creator has had no recoveries but those that were `known` at its creation.
    pub(crate) fn creator_not_recovered(&mut self, user: &str, known: Option<&KnownWrites>) -> Validity {
        self.unchanged_mark(RevocationMark::Recovery(user), known.unwrap_or(&KnownWrites::default()))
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

    /// The sessions of the credential's creator were not revoked, except by the setup of a first factor. `known` has
    /// the encoding of [`CutoffVector`]; without it, timestamps are compared.
    pub(crate) fn creator_sessions_not_revoked(&self, user: &str, known: Option<&[u8]>, created: Wall) -> Validity {
        let known = known.map(|known| CutoffVector::from_bytes(known).unwrap_or_default());
        let cutoffs = self.view.cutoff_names(CutoffSubject::User(user));
        let recorded = known.iter().flat_map(|known| known.0.iter());
        let mut counted = cutoffs.0.iter().chain(recorded).filter(|(author, _)| author.node != FIRST_FACTOR_AUTHOR);
        let is_known = |(author, number)| match &known {
            Some(known) => {
                known.0.get(author) >= number
                    && !self.view.awaited_mark_arrived(CutoffSubject::User(user), known, author)
            }
            None => Hlc(number).wall() <= created,
        };
        require(counted.all(is_known), CredentialRejection::Revoked)
    }

    /// One of the writes that gave the creator their role is still in effect. `known` has the encoding of [`CutoffVector`].
    pub(crate) fn creator_keeps_role(&self, user: &str, known: &[u8]) -> Validity {
        let known = CutoffVector::from_bytes(known).unwrap_or_default();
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
