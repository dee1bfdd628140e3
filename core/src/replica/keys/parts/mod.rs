//! The [parts](crate::replica::Replica#parts) that store the signing keys and the wrapping keys.

mod context;
mod signing;
mod wrapping;

pub(crate) use context::ReplicaContext;
pub(crate) use signing::{KeyStepOutcome, SigningState};
pub(crate) use wrapping::{KeyFetch, WrappingState, encryption_key_index};
