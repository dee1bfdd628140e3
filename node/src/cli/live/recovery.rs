//! `symbolon node accept-database`: makes a node serve with a database that no peer can confirm.

use symbolon_api::recovery::DatabaseReview;

use super::reach::RemoteNode;
use super::{WaitArgs, change, show};
use crate::cli::Failure;

/// Accepts the database, and prints what the operator must review.
pub(super) async fn accept_database(node: &RemoteNode, wait: &WaitArgs) -> Result<(), Failure> {
    let done = "accepted the database, and revoked all sessions, grants, links, invitations and keys";
    let review: DatabaseReview =
        change(node, ("POST", "/api/admin/database/accept"), None, wait, done).await?.decode()?;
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
