//! Tracks invitations, so that administrators can list them, and a repeated bulk invitation sends no second email.
//! Earlier releases recorded no invitations, so theirs are not listed.

use serde_json::json;

use super::{Link, LinkFault, LinkPayload, LinkPurpose, MakeLink};
use crate::codec;
use crate::compact::CollectTree;
use crate::request::{
    Actor, AuditDetails, Change, Context, Decision, DecisionResult, EarlyExit, Refusal, SubjectParts,
};
use crate::state::{InvitationDelivery, SentInvitation, View};
use crate::time::Wall;

/// The latest invitation of a user who has no sign-in method.
#[derive(Debug)]
pub struct PendingInvitation<'a> {
    /// When it was created, which also identifies it.
    pub created: Wall,
    /// The stored record.
    pub record: &'a SentInvitation,
    /// `expired`, `invalid`, or the [code](InvitationDelivery::code) of the delivery.
    pub status: &'static str,
    is_valid: bool,
}

impl<'a> PendingInvitation<'a> {
    /// The user's pending invitation, validated as its link would be.
    pub fn for_user(view: &'a View, user: &str, now: Wall) -> Option<PendingInvitation<'a>> {
        let (record, payload) = stored_invitation(view, user).filter(|_| !view.has_sign_in_method(user))?;
        let validity = payload.validate(view, now);
        let status = match &validity {
            Ok(()) => record.delivery.code(),
            Err(EarlyExit::Refused(LinkFault::Ended)) => "expired",
            Err(_) => "invalid",
        };
        Some(PendingInvitation { created: payload.created, record, status, is_valid: validity.is_ok() })
    }
}

fn stored_invitation<'a>(view: &'a View, user: &str) -> Option<(&'a SentInvitation, LinkPayload)> {
    let record = view.of_user::<SentInvitation>(user, user)?;
    Some((record, codec::from_cbor(&record.content).ok()?))
}

fn invitation_changes(payload: &LinkPayload, delivery: InvitationDelivery) -> Result<Vec<Change>, Refusal> {
    let content = codec::to_cbor(payload).into();
    let record = SentInvitation { sub: payload.sub, content, delivery, problem: String::new() };
    Ok(vec![Change::put(payload.user.as_str(), &record)?])
}

fn audit_details(user: &str, delivery: InvitationDelivery) -> AuditDetails {
    [("user".to_owned(), json!(user)), ("delivery".to_owned(), json!(delivery.code()))].collect_tree()
}

/// Records an invitation that [`MakeLink`] has just created.
#[derive(Debug)]
pub struct RecordInvitation {
    /// The original request that created the link.
    pub like: MakeLink,
    /// The address to which it is being emailed.
    pub address: Option<String>,
    /// How it was passed on.
    pub delivery: InvitationDelivery,
}

impl Decision for RecordInvitation {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = RecordDelivery::NAME;

    fn subject(&self) -> String {
        self.like.user.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        audit_details(&self.like.user, self.delivery)
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        Ok(((), invitation_changes(&self.like.build_payload(on, self.address.as_deref())?, self.delivery)?))
    }
}

/// Creates an invitation under the rules of [`MakeLink`], unless the user needs none. It is recorded before the email is
/// sent, so that a repeated request finds it. Writing that record requires the permission to create the link.
#[derive(Debug)]
pub struct InviteIfNeeded {
    /// The user's original name.
    pub user: String,
    /// Who creates the link.
    pub maker: Actor,
    /// The address to which the link will be emailed. Without one, it is shown to its creator.
    pub address: Option<String>,
    /// The creation time of an invitation that is sent again even if it is valid.
    pub replaces: Option<Wall>,
}

/// The result of [`InviteIfNeeded`].
#[derive(Debug)]
pub enum InvitationOutcome {
    /// The user has a sign-in method.
    AlreadySetUp,
    /// The user is disabled.
    Disabled,
    /// A valid invitation was or may have been emailed.
    AlreadyInvited(InvitationDelivery),
    /// The new link, and its creation time.
    Created(Link, Wall),
}

impl InviteIfNeeded {
    fn link_request(&self) -> MakeLink {
        MakeLink { user: self.user.clone(), purpose: LinkPurpose::Invitation, maker: self.maker.clone() }
    }
}

impl Decision for InviteIfNeeded {
    type Value = InvitationOutcome;
    type Fault = Refusal;

    const NAME: &'static str = MakeLink::NAME;

    fn subject_parts(&self) -> Option<SubjectParts> {
        self.link_request().subject_parts()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<InvitationOutcome> {
        if on.state.has_sign_in_method(&self.user) {
            return Ok((InvitationOutcome::AlreadySetUp, Vec::new()));
        }
        if on.state.user(&self.user).is_some_and(|user| user.is_disabled) {
            return Ok((InvitationOutcome::Disabled, Vec::new()));
        }
        let payload = self.link_request().build_payload(on, self.address.as_deref())?;
        // A link that was only shown may have been lost with the response.
        if let Some(pending) = PendingInvitation::for_user(on.state, &self.user, on.now.wall)
            && pending.is_valid
            && self.replaces != Some(pending.created)
            && !matches!(pending.record.delivery, InvitationDelivery::Link | InvitationDelivery::Failed)
        {
            return Ok((InvitationOutcome::AlreadyInvited(pending.record.delivery), Vec::new()));
        }
        let link = payload.encrypt(on).ok_or(Refusal::Unavailable)?;
        let delivery =
            if self.address.is_some() { InvitationDelivery::Unconfirmed } else { InvitationDelivery::Link };
        Ok((InvitationOutcome::Created(link, payload.created), invitation_changes(&payload, delivery)?))
    }
}

/// Records the mail server's response to an invitation, unless a later invitation has replaced it.
#[derive(Debug)]
pub struct RecordDelivery {
    /// The user's original name.
    pub user: String,
    /// The invitation's creation time.
    pub created: Wall,
    /// Why the email was not sent. `None` if the mail server accepted it.
    pub problem: Option<String>,
}

impl RecordDelivery {
    fn delivery_status(&self) -> InvitationDelivery {
        if self.problem.is_some() { InvitationDelivery::Failed } else { InvitationDelivery::Emailed }
    }
}

impl Decision for RecordDelivery {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "deliver_invitation";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn details(&self, _: &View) -> AuditDetails {
        audit_details(&self.user, self.delivery_status())
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let Some((record, _)) =
            stored_invitation(on.state, &self.user).filter(|(_, payload)| payload.created == self.created)
        else {
            return Ok(((), Vec::new()));
        };
        let delivery = self.delivery_status();
        let printable = |char: char| if char.is_ascii_graphic() || char.is_alphanumeric() { char } else { ' ' };
        // The text may come from the mail server, so it is sanitized and bounded before it is replicated.
        let mut problem: String = self.problem.as_deref().unwrap_or_default().chars().map(printable).collect();
        problem.truncate(problem.floor_char_boundary(SentInvitation::MAX_PROBLEM_BYTES));
        Ok(((), vec![Change::put(self.user.as_str(), &SentInvitation { delivery, problem, ..record.clone() })?]))
    }
}
