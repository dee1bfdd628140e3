//! Resets the second factors of a user who has lost both their device and their recovery codes.

use crate::login::exposure::remove_factors;
use crate::request::{Change, Context, Decision, DecisionResult, Refusal, Revocation};

/// Removes a user's authenticator app, passkeys and recovery codes, and ends all their sessions and tokens. Their
/// password is enough then, unless a policy requires a second factor. Factors that another node writes concurrently are invalid too.
/// The API tokens and node invitations that the user created are revoked.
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

    fn judge(&self, on: &Context<'_>) -> DecisionResult {
        let user = on.state.user(&self.name).ok_or_else(|| Refusal::not_found("user", self.name.as_str()))?;
        let mut changes = Change::revoke(Revocation::User(&self.name), on.state);
        changes.extend(Change::revoke(Revocation::Recovery(&self.name, on.now.wall), on.state));
        remove_factors(on.state, &self.name, user.sub, &mut changes)?;
        Ok(((), changes))
    }
}
