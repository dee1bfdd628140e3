//! Changes that depend on an object's current value. Preconditions make them atomic, except on older nodes, which
//! ignore preconditions.

use serde_json::Value;

use super::fields::FieldArguments;
use super::reach::RemoteNode;
use super::{Applied, UNCHANGED, WaitArgs, applied, made};
use crate::cli::Failure;

/// An attempt fails only if another change to the object succeeded, so this many commands can run at once.
const MAX_ATTEMPTS: usize = 64;
const IF_MISSING: (&str, &str) = ("if-none-match", "*");

/// Whether the body of a change depends on the stored object.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reads {
    Nothing,
    Existing,
    /// A missing object is read as `null`.
    Optional,
}

/// Sends the change that `derive` computes from the stored object, and starts over if another change intervenes.
pub(super) async fn update(
    node: &RemoteNode,
    (method, path): (&str, &str),
    reads: Reads,
    wait: &WaitArgs,
    mut derive: impl AsyncFnMut(&Value) -> Result<Value, Failure>,
) -> Result<Applied, Failure> {
    if reads == Reads::Nothing {
        return made(node, (method, path), Some(&derive(&Value::Null).await?), wait).await;
    }
    let target = format!("{path}{}", wait.query()?);
    for _ in 0..MAX_ATTEMPTS {
        let mut current = node.answer(("GET", path), None).await?;
        let etag = current.etag.take();
        let (stored, condition) = match current.status {
            404 if reads == Reads::Optional => (Value::Null, Some(IF_MISSING)),
            _ => (node.reply(("GET", path), current)?.json, etag.as_deref().map(|etag| ("if-match", etag))),
        };
        let answer = node.answer_if(condition, (method, &target), Some(&derive(&stored).await?)).await?;
        if answer.status != 412 {
            return applied(node.reply((method, &target), answer)?, wait);
        }
    }
    Err(Failure::Failed("nothing was saved, because other requests keep changing the object: try again".into()))
}

/// Changes the fields of a group or of an entry of a plain collection. `what` names it in the output.
pub(super) async fn set(
    node: &RemoteNode,
    path: &str,
    fields: &FieldArguments,
    wait: &WaitArgs,
    what: &str,
) -> Result<(), Failure> {
    let derive = async |stored: &Value| fields.applied_to(node, stored).await.map(Value::from);
    let applied = update(node, ("PUT", path), fields.reads(), wait, derive).await?;
    applied.report(node, &format!("saved {what}"), UNCHANGED).await.map(drop)
}

/// Creates an object through a route that would also change an existing one.
pub(super) async fn add(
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
    let applied = update(node, ("PUT", path), Reads::Optional, wait, derive).await?;
    applied.report(node, &format!("added {what}"), UNCHANGED).await.map(drop)
}
