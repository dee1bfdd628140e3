//! The released names of renamed methods. Each forwards to the current method; new code does not use them.

use crate::health::Health;
use crate::readiness::Readiness;

#[doc(hidden)]
#[rustfmt::skip]
impl Health {
    pub fn of_reachable(readiness: Option<&Readiness>, is_behind: bool) -> Health { Self::for_reachable_member(readiness, is_behind) }
}
