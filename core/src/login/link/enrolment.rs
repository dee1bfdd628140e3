//! Enrolment links, with which an administrator or the operator lets a user set up a required second factor. Such a
//! link replaces no credential: the user still signs in first. So it also works for users of a directory or a provider.

use zeroize::Zeroizing;

use super::{Link, LinkCreator, LinkFault, LinkPayload, LinkPurpose};
use crate::login::password::LoginFault;
use crate::login::{AccountFault, encrypted};
use crate::request::{Actor, Context, Decision, DecisionResult, EarlyExit, LinkKind, Refusal, SubjectParts};
use crate::state::{DataKey, Enrolment, Permission, Sub, View};

/// A separate label keeps these links from setting a password.
pub(super) const ENCRYPTION_LABEL: &[u8] = b"symbolon enrolment link v1";

/// Makes an enrolment link. It is valid for as long as a reset link, and changes nothing.
#[derive(Debug)]
pub struct MakeEnrolmentLink {
    /// The login name.
    pub user: String,
    /// The operator or an administrator.
    pub maker: Actor,
}

/// Asks which user an enrolment link is for. The link stays valid.
pub struct ReadEnrolmentLink {
    /// The encrypted value.
    pub link: Zeroizing<String>,
}

impl LinkPayload {
    /// Whether the link comes from an administrator or the operator.
    pub(super) fn permits_enrolment(&self, view: &View) -> bool {
        match &self.creator {
            LinkCreator::Operator => true,
            LinkCreator::User { user, .. } => view.is_admin(user) && !self.is_from_help_desk_token(view),
            LinkCreator::SelfService => false,
        }
    }
}

/// Refuses a passkey by invitation if it would be an enrolment that the invitation does not permit.
pub(super) fn check_invitation_may_enrol(on: &Context<'_>, link: &str) -> Result<(), EarlyExit<LinkFault>> {
    let payload = LinkPayload::decrypt_and_validate(on, link)?;
    let needs_link = on.state.enrolment(&payload.user, on.now.wall).is_some_and(Enrolment::needs_link);
    match needs_link && !payload.permits_enrolment(on.state) {
        true => Err(LinkFault::Account(AccountFault::LinkRequired).into()),
        false => Ok(()),
    }
}

/// Whether this is a valid enrolment link for the user.
pub(in crate::login) fn link_permits_enrolment(
    on: &Context<'_>,
    link: &str,
    sub: Sub,
) -> Result<bool, EarlyExit<LoginFault>> {
    match LinkPayload::decrypt_and_validate_as(on, ENCRYPTION_LABEL, link) {
        Ok(payload) => Ok(payload.sub == sub && payload.permits_enrolment(on.state)),
        Err(EarlyExit::Refused(LinkFault::NotReady)) => Err(LoginFault::NotReady.into()),
        // The link may depend on data that only a peer has, so it is not rejected until that lookup has failed.
        Err(EarlyExit::Missing(wanted, _)) if !on.known.is_not_found(&wanted) => {
            Err(EarlyExit::Missing(wanted, LoginFault::NotReady))
        }
        Err(_) => Ok(false),
    }
}

impl Decision for MakeEnrolmentLink {
    /// The link; `None` while this node has no wrapping key to encrypt it with.
    type Value = Option<Link>;
    type Fault = Refusal;

    const NAME: &'static str = "make_link";

    fn subject_parts(&self) -> Option<SubjectParts> {
        Some(SubjectParts::Link { user: self.user.clone(), purpose: LinkKind::Enroll })
    }

    fn answer_permission(&self, state: &View) -> Option<Permission> {
        Some(state.link_permission(&self.user))
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<Option<Link>, Refusal> {
        let (view, name) = (on.state, self.user.as_str());
        let Some(user) = view.user(name) else {
            return Err(EarlyExit::Missing(
                view.newer_lookup(DataKey::User(name.to_owned())),
                Refusal::not_found("user", name),
            ));
        };
        let refused = |why: String| Err(Refusal::invalid("link", why).into());
        let token = if let Actor::ApiToken(token) = &self.maker { Some(token) } else { None };
        token.map_or(Ok(()), |token| token.check_may_create_link(view, name)).map_err(Refusal::Forbidden)?;
        let maker = match self.maker.user() {
            Some(maker) => view
                .user(maker)
                .filter(|known| !known.is_disabled && view.is_admin(maker))
                .map(|known| LinkCreator::User { user: maker.to_owned(), sub: known.sub }),
            None => (self.maker == Actor::Operator).then_some(LinkCreator::Operator),
        };
        let Some(maker) = maker else {
            return refused(format!("only an administrator can create a link for {name}"));
        };
        if user.is_disabled {
            return refused(format!("{name} is disabled: enable the user first"));
        }
        if view.is_enrolled(name) {
            return refused(format!(
                "{name} already has a second factor; if it was lost, first run: symbolon user reset-factors {name}"
            ));
        }
        if !view.has_sign_in_method(name) {
            return refused(format!("{name} has no sign-in method yet; run: symbolon user invite {name}"));
        }
        let payload = LinkPayload::new(on, name, user.sub, LinkPurpose::Reset, maker, None);
        let payload = payload.with_api_token(token.map(|token| &*token.id));
        let link = encrypted::encrypt_value(on, ENCRYPTION_LABEL, &payload).map(|value| Link {
            address: format!("{}/ui/enroll/{}", view.config.issuer.trim_end_matches('/'), *value).into(),
            expires: payload.expires_at(),
            needs_trusted_mail: true,
        });
        Ok((link, Vec::new()))
    }
}

impl Decision for ReadEnrolmentLink {
    /// The login name.
    type Value = String;
    type Fault = LinkFault;

    const NAME: &'static str = "read_enrolment_link";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<String, LinkFault> {
        Ok((LinkPayload::decrypt_and_validate_as(on, ENCRYPTION_LABEL, &self.link)?.user, Vec::new()))
    }
}
