//! Reports this node's issuer, and where it is configured, to another member. Administrators need that to change the
//! issuer on all nodes.

use serde::{Deserialize, Serialize};
use symbolon_server_base::config::IssuerLocation;

use crate::http::App;

/// The name of this query kind.
pub(crate) const KIND: &str = "issuer";

/// The issuer of one node. Paths are those of its machine.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(in crate::http) struct IssuerResponse {
    pub(in crate::http) issuer: String,
    #[serde(flatten)]
    pub(in crate::http) place: IssuerLocation,
}

impl IssuerResponse {
    pub(in crate::http) fn for_this_node(app: &App) -> IssuerResponse {
        IssuerResponse { issuer: app.handle.view().config.issuer.clone(), place: app.issuer_place.clone() }
    }
}

pub(super) fn handle_query(app: &App) -> Result<Vec<u8>, String> {
    serde_json::to_vec(&IssuerResponse::for_this_node(app)).map_err(|problem| problem.to_string())
}
