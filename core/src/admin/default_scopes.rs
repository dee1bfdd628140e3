//! Validates changes to an app's `default_scopes`, and keeps them within its allowed scopes.

use crate::fault::{Invalid, Message};
use crate::state::Client;

const FIELD: &str = "default_scopes";

/// Validates the default scopes of a new or edited app. Stored ones that the app may no longer request are removed, so
/// that they neither block a restriction of `scope` nor return when it is extended again.
pub(super) fn prepare(mut client: Client, stored: &Client) -> Result<Client, Invalid> {
    let Some(defaults) = &mut client.default_scopes else { return Ok(client) };
    // Such an app can replace its own profile, which would drop the restriction.
    if client.is_self_registered == Some(true) {
        return Err(Invalid::new(FIELD, "this setting is not available to self-registered apps"));
    }
    let was_stored = |name: &String| stored.default_scopes.iter().flatten().any(|it| it == name);
    defaults.retain(|name| client.scopes.contains(name) || !was_stored(name));
    check_allowed(&client)?;
    Ok(client)
}

/// Checks that the app's `scope` lists all of its default scopes.
pub(super) fn check_allowed(client: &Client) -> Result<(), Invalid> {
    let Some(name) = client.default_scopes.iter().flatten().find(|name| !client.scopes.contains(*name)) else {
        return Ok(());
    };
    let problem = Message::new(
        "default_scope_not_allowed",
        "{name:?} is not one of the app's scopes: add it to them, or remove it from the default scopes",
        &[name],
    );
    Err(Invalid::with_message(FIELD, problem))
}
