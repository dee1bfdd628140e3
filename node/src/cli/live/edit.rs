//! Read-modify-write updates through the admin API. HTTP preconditions make them atomic.

use serde_json::Value;

use super::connection::RemoteNode;
use super::fields::FieldArguments;
use super::{AppliedChange, UNCHANGED_MESSAGE, WaitArgs, read_receipt, submit_change};
use crate::cli::Failure;

/// An attempt fails only if another change to the object succeeded, so this many commands can run at once.
const MAX_ATTEMPTS: usize = 64;
const CREATE_ONLY_HEADER: (&str, &str) = ("if-none-match", "*");

/// The list of this object that allows more when it is empty, and the effect.
fn permissive_when_empty(stored: &Value) -> Option<(&'static str, &'static str)> {
    if stored["mcp_resource"].is_string() {
        Some(("scope", "registered apps can use all of their scopes at this MCP server"))
    } else if stored["client_id"].is_string() {
        Some(("audience", "the app's tokens are valid at every API that accepts the default audience"))
    } else {
        None
    }
}

/// Refuses a change that empties a list of [`permissive_when_empty`] as a side effect of removing values.
fn check_not_emptied(stored: &Value, body: &Value) -> Result<(), Failure> {
    let Some((field, effect)) = permissive_when_empty(stored) else { return Ok(()) };
    // Such an app has no default audience.
    if stored["keycloak_realm"].is_string()
        && *body.get("mapped_claims_only").unwrap_or(&stored["mapped_claims_only"]) == true
    {
        return Ok(());
    }

    let is_empty = |object: &Value| {
        let list = &object[field];
        list.as_array().map(Vec::is_empty).or(list.as_str().map(str::is_empty))
    };
    if is_empty(stored) == Some(false) && is_empty(body) == Some(true) {
        return Err(Failure::Failed(format!(
            "nothing was saved, because this would empty {field}, so that {effect}. If you intend that, set only \
             `{field}=`"
        )));
    }
    Ok(())
}

/// Whether the body of a change depends on the stored object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ReadMode {
    Nothing,
    Existing,
    /// A missing object is read as `null`.
    Optional,
}

/// Sends the change that `derive` computes from the stored object, and starts over if another change intervenes.
pub(super) async fn read_modify_write(
    node: &RemoteNode,
    (method, path): (&str, &str),
    reads: ReadMode,
    wait: &WaitArgs,
    mut derive: impl AsyncFnMut(&Value) -> Result<Value, Failure>,
) -> Result<AppliedChange, Failure> {
    if reads == ReadMode::Nothing {
        return submit_change(node, (method, path), Some(&derive(&Value::Null).await?), wait).await;
    }
    let target = format!("{path}{}", wait.query()?);
    for _ in 0..MAX_ATTEMPTS {
        let mut current = node.raw_response(("GET", path), None).await?;
        let etag = current.etag.take();
        let (stored, condition) = match current.status {
            404 if reads == ReadMode::Optional => (Value::Null, Some(CREATE_ONLY_HEADER)),
            _ => (node.check_response(("GET", path), current)?.json, etag.as_deref().map(|etag| ("if-match", etag))),
        };
        let body = derive(&stored).await?;
        check_not_emptied(&stored, &body)?;
        let answer = node.conditional_response(condition, (method, &target), Some(&body)).await?;
        if answer.status != 412 {
            return read_receipt(node.check_response((method, &target), answer)?, wait);
        }
    }
    Err(Failure::Failed("nothing was saved, because other requests keep changing the object: try again".into()))
}

/// Changes the fields of a group or of an entry of a plain collection. `what` names it in the output.
pub(super) async fn update_object(
    node: &RemoteNode,
    path: &str,
    fields: &FieldArguments,
    wait: &WaitArgs,
    what: &str,
) -> Result<(), Failure> {
    let derive = async |stored: &Value| fields.applied_to(node, stored).await.map(Value::from);
    let applied = read_modify_write(node, ("PUT", path), fields.read_mode(), wait, derive).await?;
    applied.report(node, &format!("saved {what}"), UNCHANGED_MESSAGE).await.map(drop)
}

/// Creates an object through a route that would also change an existing one.
pub(super) async fn create_object(
    node: &RemoteNode,
    path: &str,
    body: impl Fn() -> Result<Value, Failure>,
    wait: &WaitArgs,
    what: &str,
) -> Result<(), Failure> {
    let derive = async |stored: &Value| match stored {
        Value::Null => body(),
        _ => Err(Failure::Failed(format!("{what} already exists (unchanged)"))),
    };
    let applied = read_modify_write(node, ("PUT", path), ReadMode::Optional, wait, derive).await?;
    applied.report(node, &format!("added {what}"), UNCHANGED_MESSAGE).await.map(drop)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::check_not_emptied;

    #[test]
    fn removing_the_last_audience_is_refused() {
        let [both, one, none] =
            [&["x", "y"][..], &["x"], &[]].map(|list| json!({ "client_id": "a", "audience": list }));
        assert!(check_not_emptied(&both, &one).is_ok());
        assert!(check_not_emptied(&one, &none).is_err());
    }
}
