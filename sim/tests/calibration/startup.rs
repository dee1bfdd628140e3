//! Waits for the writes that two new live nodes make after they first converge. During a partition, any of these
//! writes would make the nodes differ.

/// Scenario entries that end when both nodes have finished those writes and have converged again.
pub const AWAIT_STARTUP_WRITES: &str = r#"
# Each node has an ES256 key when it becomes ready, and generates its RS256 key in the background.
[[expect]]
within = "60s"
api.path = "/api/admin/keys"
api.fields."keys.0.stage" = "active"
api.fields."keys.1.stage" = "active"
api.fields."keys.2.stage" = "active"
api.fields."keys.3.stage" = "active"
api.absent = ["/keys/4"]

# Each node fetches the other's wrapping key.
[[expect]]
within = "60s"
api.path = "/api/admin/keys/wrapping"
api.fields."keys.0.held" = true
api.fields."keys.1.held" = true

# The node adds that key to its record within `ANNOUNCE_DELAY` plus `MAINTENANCE_INTERVAL`. The API does not show this.
[[step]]
do = { wait = "4s" }

[[expect]]
within = "60s"
converged = true
"#;
