//! The recovery commands of `symbolon node`: `accept-database`, `resume`, `mark-rolled-back` and `clear-clone`.

use serde_json::json;
use symbolon_api::recovery::{DatabaseReview, ResumeRequest};
use symbolon_server::runtime::ports::StoreError;
use symbolon_server::storage::store::LockedDatabase;

use super::connection::{GlobalArgs, RemoteNode};
use super::{WaitArgs, apply_change, show};
use crate::cli::Failure;
use crate::cli::node_user::with_settings;
use symbolon_server::config::Settings;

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
    node.call(("POST", "/api/admin/database/resume"), Some(&json!(request))).await?;
    match request.peer {
        peer if node.json => show::json(&json!({ "resumed": true, "peer": peer })),
        Some(peer) => show::line(&format!("The node will serve requests once it has synchronized with {peer}.")),
        None => show::line(
            "The node no longer waits for its peers. Users and credentials that were revoked while it was off remain \
             valid here until a peer returns.",
        ),
    }
}

/// Marks the database of a stopped node, so that it never serves unmarked. Returns false if the node is running.
pub(super) fn mark_stopped_node(globals: &GlobalArgs) -> Result<bool, Failure> {
    with_settings(&globals.config_path()?, |settings| mark_database(&settings, globals))
}

fn mark_database(settings: &Settings, globals: &GlobalArgs) -> Result<bool, Failure> {
    let (database, peers) = (settings.database_file(), settings.peers_file());
    if !database.exists() {
        return Err(Failure::Failed(format!("{} does not exist, so there is nothing to mark", database.display())));
    }
    match LockedDatabase::acquire(&database).and_then(|stopped| stopped.mark_rolled_back(&peers)) {
        Ok(()) => report_rollback(globals.json()).map(|()| true),
        Err(StoreError::Locked(_)) => Ok(false),
        Err(problem) => Err(Failure::Failed(problem.to_string())),
    }
}

/// Marks the database of a running node.
pub(super) async fn mark_rolled_back(node: &RemoteNode) -> Result<(), Failure> {
    node.call(("POST", "/api/admin/database/mark-rolled-back"), None).await?;
    report_rollback(node.json)
}

fn report_rollback(is_json: bool) -> Result<(), Failure> {
    match is_json {
        true => show::json(&json!({ "marked": true })),
        false => show::line(
            "Marked the database as rolled back. The node serves once a peer has confirmed it. If it has no peers, \
             run `symbolon restore` with a newer backup, or `symbolon node accept-database`.",
        ),
    }
}

/// Ends the isolation of a node that detected its clone.
pub(super) async fn clear_clone(node: &RemoteNode) -> Result<(), Failure> {
    node.call(("POST", "/api/admin/database/clear-clone"), None).await?;
    match node.json {
        true => show::json(&json!({ "cleared": true })),
        false => show::line(
            "Cleared the conflict. The node serves once a peer has confirmed its database. If the other copy is \
             still running, one of the two will stop serving again.",
        ),
    }
}
