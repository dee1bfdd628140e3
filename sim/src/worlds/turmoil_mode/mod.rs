//! Turmoil mode: the production node (driver, router, gossip client, envelopes) on hosts of a simulated network. The
//! disk, the clock, entropy, password checks and the sessions between members are simulated. Only the live world has
//! TLS and concurrent threads.

mod answers;
mod caller;
mod capture;
mod clock;
mod config_file;
mod crypto;
mod desk;
mod disk;
mod drawn;
mod gateway;
mod host;
mod join;
mod keyring;
mod ldap;
mod lies;
mod liveness;
mod messages;
mod network;
mod outside;
mod place;
mod record;
mod requests;
mod run;
mod sessions;
mod signing;
mod smtp;
mod socket;
mod sqlite;
mod stage;
mod weather;
mod world;

pub(crate) use self::smtp::MailFault;
pub use crypto::crypto;
pub use gateway::{Gateway, PeerLinks};
pub use join::join;
pub use ldap::LdapConnection;
pub use run::{Outcome, inspect, play, run, run_planted, run_with_check};
pub(crate) use symbolon_server::cluster::join::read as read_invitation;
pub(crate) use symbolon_server::http::route_list;
pub(crate) use symbolon_server::mail::message::Message;

use super::Cannot;
use crate::plan::{Plan, Verb};

/// The first thing in a plan that this world cannot do, if there is any.
pub fn cannot(plan: &Plan) -> Option<Cannot> {
    super::undone(plan, "turmoil", |verb| !matches!(verb, Verb::Traffic(_)))
}
