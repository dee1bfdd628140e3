//! The invariants that decide which nodes take part in a cluster, and what a hostile one can do.

pub(crate) mod expelled_nodes;
pub(crate) mod forgeries;
pub(crate) mod invitees;
pub(crate) mod links;
pub(crate) mod members;
pub(crate) mod revoked_invitations;
pub(crate) mod uninvited_nodes;
