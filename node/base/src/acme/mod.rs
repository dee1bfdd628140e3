//! Obtains and renews this node's certificate from an ACME CA (RFC 8555). Each node has its own account, key and
//! certificate. `pki::tls` serves the certificate, and answers the challenges of all members.

mod account_file;
mod announce;
mod ca;
mod hook;
mod http01;
mod order;
mod peers;
mod renewer;
mod schedule;
mod section;

pub use announce::{ChallengeAnnouncement, QUERY_KIND};
pub use ca::AcmeCa;
pub use http01::{HTTP01_CONNECTIONS, Http01Responder};
pub use peers::{READINESS_QUERY, watch_peers};
pub use renewer::Renewer;
pub use section::AcmeSection;
