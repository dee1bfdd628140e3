//! The [parts](crate::replica::Replica#parts) that store unanswered requests and the redemption of authorization
//! codes.

mod forwarded_claims;
mod open_codes;
mod pending_requests;

pub(crate) use forwarded_claims::ForwardedClaims;
pub(crate) use open_codes::OpenCodes;
pub(crate) use pending_requests::{PendingPull, PendingRequests, PullResult};
