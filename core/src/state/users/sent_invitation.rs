//! Records each user's latest invitation. The record is only informative: links are validated without it.

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};

use crate::fault::Invalid;
use crate::state::text::check_text;
use crate::state::{Collection, CollectionValue, Sub};

/// The latest invitation of the user whose original name is the ID.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct SentInvitation {
    /// The invited user.
    #[n(0)]
    pub sub: Sub,
    /// The link's unencrypted content, which shows whether it is still valid. It cannot be used as a link.
    #[n(1)]
    pub content: ByteVec,
    /// The delivery status of the link.
    #[n(2)]
    pub delivery: InvitationDelivery,
    /// Why the email was not sent. It can be empty.
    #[n(3)]
    pub problem: String,
}

/// How an invitation was passed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum InvitationDelivery {
    /// The link was only shown to its creator.
    #[n(0)]
    Link,
    /// The email entered the node's queue, which does not report back.
    #[n(1)]
    Queued,
    /// The mail server has not confirmed the email.
    #[n(2)]
    Unconfirmed,
    /// The mail server accepted the email.
    #[n(3)]
    Emailed,
    /// The email was not sent.
    #[n(4)]
    Failed,
}

impl InvitationDelivery {
    /// The stable identifier in responses.
    pub fn code(self) -> &'static str {
        match self {
            InvitationDelivery::Link => "link",
            InvitationDelivery::Queued => "queued",
            InvitationDelivery::Unconfirmed => "unconfirmed",
            InvitationDelivery::Emailed => "emailed",
            InvitationDelivery::Failed => "failed",
        }
    }
}

impl SentInvitation {
    pub(crate) const MAX_PROBLEM_BYTES: usize = 400;
}

impl CollectionValue for SentInvitation {
    const COLLECTION: Collection = Collection(74);
    const NAME: &'static str = "sent_invitations";

    fn check(&self) -> Result<(), Invalid> {
        check_text("problem", &self.problem, SentInvitation::MAX_PROBLEM_BYTES)
    }

    fn person(&self) -> Option<Sub> {
        Some(self.sub)
    }
}
