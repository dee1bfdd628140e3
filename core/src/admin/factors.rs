//! Resetting a user's factors: for somebody who lost their phone and their recovery codes.

use crate::ask::{Change, Context, Decided, Decision, Refusal};

/// Removes a user's authenticator app, passkeys and recovery codes, and ends all their sessions and tokens. Their
/// password is enough then.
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

    fn judge(&self, on: &Context<'_>) -> Decided {
        if on.state.user(&self.name).is_none() {
            return Err(Refusal::not_found("user", self.name.as_str()).into());
        }
        let mut changes: Vec<Change> = on.state.factor_cells(&self.name).into_iter().map(Change::Remove).collect();
        changes.extend(Change::end_all_of(&self.name, on.state));
        Ok(((), changes))
    }
}
