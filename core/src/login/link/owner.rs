//! Identifies the user of a link that is no longer valid, for the audit log.

use zeroize::Zeroizing;

use super::{ENCRYPTION_LABEL, LinkFault, LinkPayload, encrypted, enrolment};
use crate::request::{Context, Decision, DecisionResult};

/// Returns the login name for which an invitation, reset or enrollment link was created. It does not validate the
/// link, so the result must neither grant access nor be shown to the visitor.
pub struct ReadLinkOwner {
    /// The link's encrypted value.
    pub link: Zeroizing<String>,
}

impl Decision for ReadLinkOwner {
    type Value = String;
    type Fault = LinkFault;

    const NAME: &'static str = "read_link_owner";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult<String, LinkFault> {
        let decrypt = |label| encrypted::decrypt_value::<LinkPayload>(on, label, &self.link).ok();
        let payload = [ENCRYPTION_LABEL, enrolment::ENCRYPTION_LABEL]
            .into_iter()
            .find_map(decrypt)
            .ok_or(LinkFault::Damaged)?;
        // The attempt must not be attributed to a later user with the same name.
        if on.state.user(&payload.user).is_some_and(|user| user.sub != payload.sub) {
            return Err(LinkFault::Void.into());
        }
        Ok((payload.user, Vec::new()))
    }
}
