//! Rotates and withdraws signing keys, and adds wrapping keys.

use crate::crypto::Secret32;
use crate::request::{Change, Context, Decision, DecisionResult, Refusal};
use crate::state::{WrappingKeyId, WriteKind, status};

/// Publishes a new signing key of this node. The key starts to sign once peers and JWKS caches have it; then the
/// current one retires.
#[derive(Debug)]
pub struct RotateSigningKey;

/// Immediately withdraws a signing key of any node, which invalidates all tokens that it signed.
#[derive(Debug)]
pub struct WithdrawSigningKey {
    /// The key ID.
    pub kid: String,
}

/// Adds a wrapping key to those of the cluster.
pub struct SetWrappingKey {
    /// 32 secret bytes.
    pub key: Secret32,
}

impl Decision for RotateSigningKey {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "rotate_signing_key";

    fn evaluate(&self, _: &Context<'_>) -> DecisionResult {
        Ok(((), vec![Change::RotateSigningKey]))
    }
}

impl Decision for WithdrawSigningKey {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "withdraw_signing_key";

    fn write_kind(&self) -> WriteKind {
        WriteKind::Restriction
    }

    fn subject(&self) -> String {
        self.kid.clone()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let is_retired =
            on.state.retired_key(&self.kid, on.now.wall).is_some() && !on.state.key_is_withdrawn(&self.kid);
        match is_retired || on.state.token_keys.contains_key(self.kid.as_str()) {
            true => Ok(((), vec![Change::deny(status::KEYS, &self.kid)])),
            false => Err(Refusal::not_found("signing key", self.kid.as_str()).into()),
        }
    }
}

impl Decision for SetWrappingKey {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "set_wrapping_key";

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let max = on.state.config.gossip.thresholds.wrapping_keys;
        let ids = Vec::from_iter(on.state.wrapping_keys().map(|(id, _)| id));
        if ids.len() >= max && !ids.contains(&WrappingKeyId::of(&self.key)) {
            let problem = format!(
                "at most {max} wrapping keys can be in use: wait until the oldest is dropped, 30 days after it was \
                 replaced"
            );
            return Err(Refusal::invalid("key", problem).into());
        }
        Ok(((), vec![Change::AddWrappingKey(self.key.clone())]))
    }
}
