//! Renames users and groups, and resolves duplicate users. Responses identify users and groups by their original
//! names, and have the current names in separate fields.

use serde_json::{Value, json};
use symbolon_api::groups::GroupResponse;
use symbolon_api::names::{NameConflict, NewName, UserMerge, UserSeparation};
use symbolon_core::state::name::normalize_name;

use super::connection::{RemoteNode, path_segment};
use super::show::{TableColumn, printable};
use super::{WaitArgs, apply_change, fetch_all};
use crate::cli::Failure;

/// The fields with original names, each with the field that has the current ones after a rename.
const CURRENT_NAME_FIELDS: [(&str, &str); 3] =
    [("username", "current_username"), ("groups", "current_groups"), ("name", "current_name")];
/// The fields whose values are lists of groups.
const GROUP_LISTS: [&str; 3] = ["groups", "for", "token_groups"];

#[derive(clap::Args)]
pub(in crate::cli) struct MergeArgs {
    /// The user who remains.
    name: String,
    /// The user who is disabled.
    duplicate: String,
    #[command(flatten)]
    wait: WaitArgs,
}

impl MergeArgs {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let MergeArgs { name, duplicate, wait } = self;
        let path = format!("/api/admin/users/{}/merge", path_segment(&name));
        let done = format!("merged user {duplicate} into {name}");
        apply_change(node, ("POST", &path), Some(&json!(UserMerge { duplicate })), &wait, &done).await.map(drop)
    }
}

#[derive(clap::Args)]
pub(in crate::cli) struct SeparateArgs {
    /// The username.
    name: String,
    /// The other user. Without it, the current reports that a SCIM source should manage the user end.
    other: Option<String>,
    #[command(flatten)]
    wait: WaitArgs,
}

impl SeparateArgs {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let SeparateArgs { name, other, wait } = self;
        let path = format!("/api/admin/users/{}/separate", path_segment(&name));
        let done = format!("marked user {name} as separate from {}", other.as_deref().unwrap_or("SCIM sources"));
        apply_change(node, ("POST", &path), Some(&json!(UserSeparation { other })), &wait, &done).await.map(drop)
    }
}

/// Renames the user or the group at `path`, which the message calls `what`.
pub(super) async fn rename(
    node: &RemoteNode,
    path: &str,
    what: &str,
    name: String,
    wait: &WaitArgs,
) -> Result<(), Failure> {
    let done = format!("renamed {what} to {name}");
    apply_change(node, ("PUT", &format!("{path}/name")), Some(&json!(NewName { name })), wait, &done).await.map(drop)
}

/// Prints users or groups. A table shows their current names.
pub(super) fn show_list<T>(
    node: &RemoteNode,
    mut entries: Vec<(T, Value)>,
    columns: &[TableColumn],
) -> Result<(), Failure> {
    for (_, entry) in entries.iter_mut().filter(|_| !node.json) {
        for (original, current) in CURRENT_NAME_FIELDS {
            if let Some(current) = entry.get(current).cloned() {
                entry[original] = current;
            }
        }
    }
    super::show_list(node, entries, columns)
}

/// The original name of a group, if it exists.
pub(super) async fn group_key(node: &RemoteNode, typed: &str) -> Result<Option<String>, Failure> {
    let answer = node.raw_response(("GET", &format!("/api/admin/groups/{}", path_segment(typed))), None).await?;
    Ok(answer.body["name"].as_str().filter(|_| answer.status == 200).map(str::to_owned))
}

/// The original names of these groups. Those in `known` need no request.
pub(super) async fn group_keys(
    node: &RemoteNode,
    typed: &[String],
    known: &[String],
) -> Result<Vec<String>, Failure> {
    let mut keys = Vec::new();
    for group in typed {
        let key = if known.contains(group) { None } else { group_key(node, group).await? };
        keys.push(key.unwrap_or_else(|| group.clone()));
    }
    Ok(keys)
}

/// If a field lists groups, replaces the values by original names, so that `for-=NAME` finds a renamed group. A removal
/// that names no group applies to the list's entry that differs only in case.
pub(super) async fn resolve_groups(
    node: &RemoteNode,
    field: &str,
    is_removal: bool,
    values: &mut [Value],
    stored: &Value,
) -> Result<(), Failure> {
    let is_stored = |value: &Value| stored.as_array().is_some_and(|stored| stored.contains(value));
    for value in values.iter_mut() {
        if let Some(typed) = value.as_str().filter(|_| GROUP_LISTS.contains(&field) && !is_stored(value)) {
            let mut listed = stored.as_array().into_iter().flatten().filter_map(Value::as_str);
            let similar = listed.find(|name| is_removal && normalize_name(name) == normalize_name(typed));
            let key = group_key(node, typed).await?;
            *value = key.as_deref().or(similar).unwrap_or(typed).into();
        }
    }
    Ok(())
}

/// Warns about the groups in an access rule that do not exist.
pub(super) async fn warn_of_undefined_groups(node: &RemoteNode, undefined: &[String]) {
    if undefined.is_empty() {
        return;
    }
    // The change is already saved, so a failure here only makes the advice less specific.
    let groups = fetch_all::<GroupResponse>(node, "groups").await.unwrap_or_default();
    for group in undefined {
        let remedy = match groups.iter().find(|(other, _)| normalize_name(&other.name) == normalize_name(group)) {
            Some((other, _)) => format!("if you mean {0}, set `for+={0} for-={group}`", printable(&other.name)),
            None if ["everyone", "everybody", "all", "any"].contains(&normalize_name(group).as_str()) => {
                "to admit all users, set `'for=*'`".to_owned()
            }
            None => format!("create it with `symbolon group add {group}`"),
        };
        eprintln!("symbolon: warning: group {group} does not exist; {remedy}");
    }
}

/// Prints a warning for each name that is in conflict, with the command that releases it.
pub(super) fn warn_of_name_conflicts(conflicts: &[NameConflict]) {
    for NameConflict { kind, owner, name } in conflicts {
        let (kind, owner, name) = (printable(kind), printable(owner), printable(name));
        eprintln!(
            "symbolon: warning: {kind} {owner} was renamed to {name}, but another {kind} also has that name; to \
             release it, run: symbolon {kind} rename {owner} NEW_NAME"
        );
    }
}
