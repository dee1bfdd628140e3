//! The [parts](crate::replica::Replica#parts) that store what this node knows about members beyond the replicated
//! list.

mod members;
mod presentations;
mod rejected_invitees;

pub(crate) use members::LocalMembership;
pub(crate) use presentations::{Presentations, Presenter, SentRequest};
