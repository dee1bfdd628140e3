//! Looks after certificates: warns about this node's own, renews it, and signs those of other members. A certificate
//! that another authority signed is never replaced.

mod issuing;
mod renewal;
mod telling;

pub use issuing::{Issued, LIFE, Office, Owner, Wanted, Wish, wishing};
pub use renewal::{QUERY_KIND, Renewal};
pub use telling::keep_telling;
