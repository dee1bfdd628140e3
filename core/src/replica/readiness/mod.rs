//! Decides whether this node may serve: whether its data is current, and its clock and database can be trusted.

mod absence;
pub(super) mod alarm;
mod announced;
mod catch_up;
mod clock_repair;
pub(super) mod conditions;
mod one_way_links;
mod overdue_commit;
pub(super) mod parts;
mod reachability;
mod recovery;
