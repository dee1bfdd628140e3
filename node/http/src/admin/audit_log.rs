//! The audit log's admin route.

use serde_json::json;
use symbolon_api::audit::AuditLog;

use super::audit;
use super::routing::Routes;
use crate::api_schema::integer_in;
use crate::commit::requirement::Requirement;

pub(super) fn routes() -> Routes {
    let integer = || integer_in(i64::MIN, i64::MAX as u64);
    Routes::new().at("/api/admin/audit").get(audit::list, Requirement::VIEW, move |op| {
        op.summary("Returns the audit log of this node, another node or all nodes, newest entry first.")
            .query_parameters(&[
                ("before?", "Returns only entries before the one with this ID.", integer()),
                ("since?", "Returns only entries since this Unix time, in seconds.", integer()),
                ("until?", "Returns only entries before this Unix time, in seconds.", integer()),
                ("cursor?", "The position at which a page begins, from the previous page's `next` URL.", json!("")),
                ("actor?", "Returns only entries with this actor, such as `user ada`.", json!("")),
                (
                    "subject?",
                    "Returns only entries about this user, group, app or request ID, or whose subject contains this \
                     text.",
                    json!(""),
                ),
                ("user?", "Returns only entries by or about the user with this name or `sub`.", json!("")),
                ("failures?", "Set to `true` to return only rejected requests.", json!(true)),
                (
                    "limit?",
                    "Maximum number of entries. The default is 100 and the limit is 1000.",
                    integer_in(0, u64::MAX),
                ),
                ("nodes?", "A node's name or ID, or `all` for every node. Defaults to this node.", json!("")),
            ])
            .errors(&[404])
            .returns::<AuditLog>(200)
    })
}
