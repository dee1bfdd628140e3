//! Reports this node's issuer, and where it is configured, to another member. Administrators need that to change the
//! issuer on all nodes.

use serde::{Deserialize, Serialize};
use symbolon_base::config::IssuerLocation;

use crate::app::App;

/// The name of this query kind.
pub const KIND: &str = "issuer";

/// The issuer of one node. Paths are those of its machine.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct IssuerResponse {
    pub issuer: String,
    #[serde(flatten)]
    pub place: IssuerLocation,
}

impl IssuerResponse {
    pub fn for_this_node(app: &App) -> IssuerResponse {
        IssuerResponse { issuer: app.handle.view().config.issuer.clone(), place: app.issuer_place.clone() }
    }
}

pub(super) fn handle_query(app: &App) -> Result<Vec<u8>, String> {
    serde_json::to_vec(&IssuerResponse::for_this_node(app)).map_err(|problem| problem.to_string())
}
