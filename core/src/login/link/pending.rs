//! Tracks invitations, so that administrators can list them, and a repeated bulk invitation sends no second email.

use serde_json::json;

use super::{Letter, Link, LinkFault, LinkPurpose, MakeLink};
use crate::ask::{Actor, Change, Context, Decided, Decision, Details, Refusal, Stop};
use crate::codec;
use crate::mutants::{self, Mutant};
use crate::state::{InvitationDelivery, Member, SentInvitation, View};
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
    pub fn of(view: &'a View, user: &str, now: Wall) -> Option<PendingInvitation<'a>> {
        let (record, letter) = stored(view, user).filter(|_| !view.has_sign_in_method(user))?;
        let validity = letter.validate(view, now);
        let status = match &validity {
            Ok(()) => record.delivery.code(),
            Err(Stop::Refused(LinkFault::Ended)) => "expired",
            Err(_) => "invalid",
        };
        Some(PendingInvitation { created: letter.made, record, status, is_valid: validity.is_ok() })
    }
}

fn stored<'a>(view: &'a View, user: &str) -> Option<(&'a SentInvitation, Letter)> {
    let record = view.of_user::<SentInvitation>(user, user).filter(|_| view.knows(SentInvitation::COLLECTION))?;
    Some((record, codec::value_of(&record.content).ok()?))
}

fn record(view: &View, letter: &Letter, delivery: InvitationDelivery) -> Result<Vec<Change>, Refusal> {
    let content = codec::bytes_of(letter).into();
    let record = SentInvitation { sub: letter.sub, content, delivery, problem: String::new() };
    let change = Change::put(letter.user.as_str(), &record)?;
    Ok(Vec::from_iter(view.knows(SentInvitation::COLLECTION).then_some(change)))
}

fn audit_details(user: &str, delivery: InvitationDelivery) -> Details {
    Details::from_iter([("user".to_owned(), json!(user)), ("delivery".to_owned(), json!(delivery.code()))])
}

/// Records an invitation that [`MakeLink`] has just created.
#[derive(Debug)]
pub struct RecordInvitation {
    /// The request that created the link.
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

    fn details(&self, _: &View) -> Details {
        audit_details(&self.like.user, self.delivery)
    }

    fn judge(&self, on: &Context<'_>) -> Decided {
        Ok(((), record(on.state, &self.like.letter(on, self.address.as_deref())?, self.delivery)?))
    }
}

/// Creates an invitation under the rules of [`MakeLink`], unless the user needs none. It is recorded before the email is
/// sent, so that a repeated request finds it. Writing that record requires the permission to create the link.
#[derive(Debug)]
pub struct InviteOnce {
    /// The user's original name.
    pub user: String,
    /// Who creates the link.
    pub maker: Actor,
    /// The address to which the link will be emailed. Without one, it is shown to its creator.
    pub address: Option<String>,
    /// The creation time of an invitation that is sent again even if it is valid.
    pub replaces: Option<Wall>,
}

/// The result of [`InviteOnce`].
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

impl InviteOnce {
    fn request(&self) -> MakeLink {
        MakeLink { user: self.user.clone(), purpose: LinkPurpose::Invitation, maker: self.maker.clone() }
    }
}

impl Decision for InviteOnce {
    type Value = InvitationOutcome;
    type Fault = Refusal;

    const NAME: &'static str = MakeLink::NAME;

    fn subject(&self) -> String {
        self.request().subject()
    }

    fn judge(&self, on: &Context<'_>) -> Decided<InvitationOutcome> {
        if on.state.has_sign_in_method(&self.user) {
            return Ok((InvitationOutcome::AlreadySetUp, Vec::new()));
        }
        if on.state.user(&self.user).is_some_and(|user| user.is_disabled) {
            return Ok((InvitationOutcome::Disabled, Vec::new()));
        }
        let letter = self.request().letter(on, self.address.as_deref())?;
        // A link that was only shown may have been lost with the response.
        if let Some(pending) = PendingInvitation::of(on.state, &self.user, on.now.wall)
            && pending.is_valid
            && self.replaces != Some(pending.created)
            && !matches!(pending.record.delivery, InvitationDelivery::Link | InvitationDelivery::Failed)
            && !mutants::on(Mutant::BulkInvitesTwice)
        {
            return Ok((InvitationOutcome::AlreadyInvited(pending.record.delivery), Vec::new()));
        }
        let link = letter.seal(on).ok_or(Refusal::Unavailable)?;
        let delivery =
            if self.address.is_some() { InvitationDelivery::Unconfirmed } else { InvitationDelivery::Link };
        Ok((InvitationOutcome::Created(link, letter.made), record(on.state, &letter, delivery)?))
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
    fn delivery(&self) -> InvitationDelivery {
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

    fn details(&self, _: &View) -> Details {
        audit_details(&self.user, self.delivery())
    }

    fn judge(&self, on: &Context<'_>) -> Decided {
        let Some((record, _)) = stored(on.state, &self.user).filter(|(_, letter)| letter.made == self.created) else {
            return Ok(((), Vec::new()));
        };
        let delivery = self.delivery();
        let printable = |char: char| if char.is_ascii_graphic() || char.is_alphanumeric() { char } else { ' ' };
        let mut problem: String = self.problem.as_deref().unwrap_or_default().chars().map(printable).collect();
        problem.truncate(problem.floor_char_boundary(SentInvitation::MAX_PROBLEM_BYTES));
        Ok(((), vec![Change::put(self.user.as_str(), &SentInvitation { delivery, problem, ..record.clone() })?]))
    }
}
