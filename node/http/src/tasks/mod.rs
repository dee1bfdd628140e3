//! Background tasks that call other systems: deliveries to apps and webhooks, and rechecks of directory users.

pub mod delivery;
pub mod recheck;
