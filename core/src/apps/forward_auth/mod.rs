//! Forward auth: a reverse proxy asks a node whether to admit each request.

use crate::ask::{Change, Context, Refusal};
use crate::state::Client;

/// The JSON names of this protocol's profile fields, including any OAuth fields that it also uses.
pub(super) const FIELDS: &[&str] = &["protect", "origins", "upstream_url", "public_paths"];

/// Normalizes and validates a new or edited app. See [`super::prepare`].
pub(super) fn prepare(
    _on: &Context<'_>,
    _id: &str,
    client: Client,
    _known: Option<&Client>,
) -> Result<(Client, Vec<Change>), Refusal> {
    Ok((client, Vec::new()))
}

/// The further changes when an app is deleted.
pub(super) fn removal(_on: &Context<'_>, _id: &str, _client: &Client) -> Vec<Change> {
    Vec::new()
}
