//! `symbolon node accept-database` and `symbolon node resume`: let a node serve requests again when the peers that it
//! waits for will not return.

use serde_json::json;
use symbolon_api::recovery::{DatabaseReview, ResumeRequest};

use super::connection::RemoteNode;
use super::{WaitArgs, apply_change, show};
use crate::cli::Failure;

/// Accepts the database, and prints what the operator must review.
pub(super) async fn accept_database(node: &RemoteNode, wait: &WaitArgs) -> Result<(), Failure> {
    let done = "accepted the database, and revoked all sessions, grants, links, invitations and keys";
    let review: DatabaseReview =
        apply_change(node, ("POST", "/api/admin/database/accept"), None, wait, done).await?.decode()?;
    if node.json {
        return Ok(());
    }
    let list = |names: &[String]| (!names.is_empty()).then(|| names.join(", "));
    let no_administrator =
        "none; check `symbolon user list`, and add one with `symbolon user add NAME --group GROUP`";
    show::line(&format!(
        "Changes that are missing from this database are lost. Users and apps that were deleted or disabled may be \
         active again, and old passwords and client secrets may work again. Start by reviewing the following \
         administrators and upstream providers.\n\
         Administrators: {}\n\
         Providers: {}",
        list(&review.administrators).as_deref().unwrap_or(no_administrator),
        list(&review.providers).as_deref().unwrap_or("none"),
    ))
}

/// Ends the wait for unreachable peers.
pub(super) async fn resume(node: &RemoteNode, peer: Option<String>) -> Result<(), Failure> {
    let request = ResumeRequest { peer };
    node.call_optional_route(("POST", "/api/admin/database/resume"), Some(&json!(request))).await?;
    match request.peer {
        peer if node.json => show::json(&json!({ "resumed": true, "peer": peer })),
        Some(peer) => show::line(&format!("The node will serve requests once it has synchronized with {peer}.")),
        None => show::line(
            "The node no longer waits for its peers. Users and credentials that were revoked while it was off remain \
             valid here until a peer returns.",
        ),
    }
}
