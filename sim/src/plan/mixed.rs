//! Generates plans in which operations of all features overlap each other and every fault.

use super::Plan;
use super::fault_schedule::draw_faults;

/// The mixed plan of a seed.
pub fn draw_mixed(seed: u64, is_turmoil: bool) -> Plan {
    draw_faults(seed, is_turmoil).0
}
