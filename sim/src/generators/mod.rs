//! Generates plans from seeds, and variations of plans for guided search.

mod branch;
mod candidates;
mod client_load;
mod codes;
mod deprovisioning;
mod fault_schedule;
mod full_disk;
mod generate;
mod membership;
mod mixed;
mod oauth_flows;
mod outages;
mod password_links;
mod promises;
mod race_free;
mod recovery;
mod replacements;
mod replica_links;
mod scripted;
mod scripted_http;
mod workload;

pub use self::branch::branch_plan;
pub use self::candidates::generate_candidate;
pub use self::client_load::{generate_with_load, generate_with_load_for};
pub use self::codes::generate_code_redemptions;
pub use self::generate::{generate, generate_for};
pub(crate) use self::mixed::generate_admin_race;
pub use self::mixed::{generate_integrations, generate_mixed, generate_race};
pub(crate) use self::promises::{generate_promise, runs_promise, splice_promise};
pub use self::race_free::generate_race_free;
pub(crate) use self::recovery::generate_recoveries;
pub(crate) use self::replacements::generate_replacements;
pub use self::scripted::generate_scripted;
pub use self::scripted_http::generate_scripted_http;
