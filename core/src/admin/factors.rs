//! Resets the second factors of a user who has lost both their device and their recovery codes.

use crate::login::exposure::remove_factors;
use crate::request::{Change, Context, Decision, DecisionResult, Refusal, Revocation};
use crate::state::FactorResets;

/// Removes a user's authenticator app, passkeys and recovery codes, including those that another node writes
/// concurrently. It revokes their sessions and tokens, and the API tokens and node invitations that they created. A user
/// who had two-factor authentication then needs an enrollment link, because their password may be stolen too.
#[derive(Debug)]
pub struct ResetFactors {
    /// The login name.
    pub name: String,
}

impl Decision for ResetFactors {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "reset_factors";

    fn subject(&self) -> String {
        self.name.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let user = on.state.user(&self.name).ok_or_else(|| Refusal::not_found("user", self.name.as_str()))?;
        let mut changes = Change::revoke(Revocation::User(&self.name), on.state);
        changes.extend(Change::revoke(Revocation::Recovery(&self.name, on.now.wall), on.state));
        remove_factors(on.state, &self.name, user.sub, &mut changes)?;
        if on.state.asks_second_factor(&self.name) {
            let resets = on.state.incremented_resets(&self.name, user.sub);
            let reset = Change::put(self.name.as_str(), &FactorResets { requires_enrolment: Some(true), ..resets })?;
            changes.retain(|change| change.cell() != reset.cell());
            changes.push(reset);
        }
        Ok(((), changes))
    }
}
