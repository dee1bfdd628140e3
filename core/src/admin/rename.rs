//! Renames users and groups. A rename adds an alias and leaves the key alone, so everything that refers to the user or
//! the group continues to apply.

use serde_json::json;

use crate::compact::CollectTree;
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, Refusal};
use crate::state::name::normalize_name;
use crate::state::{Alias, AliasOwner, Group, MAX_ALIASES, NameClaimError, NameClaimant, Namespace, Sub, View};

/// Changes the name under which a user is shown and signs in. Former names keep working.
#[derive(Debug)]
pub struct RenameUser {
    /// The user's key.
    pub user: String,
    /// The new name, as it was typed.
    pub name: String,
}

/// Changes the name under which a group is shown. Former names keep working.
#[derive(Debug)]
pub struct RenameGroup {
    /// The group's key.
    pub group: String,
    /// The new name.
    pub name: String,
}

impl Decision for RenameUser {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "rename_user";

    fn subject(&self) -> String {
        self.user.clone()
    }

    fn details(&self, before: &View) -> AuditDetails {
        let claimed = before.claim_name(Namespace::Users, &self.name, NameClaimant::Rename(&self.user));
        let name = match claimed {
            Ok(name) | Err(NameClaimError::Taken(_, name) | NameClaimError::Reused(name, _)) => name,
            Err(NameClaimError::Collision(_)) => normalize_name(&self.name),
            Err(NameClaimError::Invalid(_)) => String::new(),
        };
        rename_details(before.user_name(&self.user), &name)
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (state, key) = (on.state, self.user.as_str());
        let user = state.user(key).ok_or_else(|| Refusal::not_found("user", key))?;
        rename(on, Namespace::Users, key, Some(user.sub), &self.name)
    }
}

impl Decision for RenameGroup {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "rename_group";

    fn subject(&self) -> String {
        self.group.clone()
    }

    fn details(&self, before: &View) -> AuditDetails {
        rename_details(before.group_name(&self.group), &self.name)
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (state, key, name) = (on.state, self.group.as_str(), self.name.as_str());
        state.get::<Group>(key).ok_or_else(|| Refusal::not_found("group", key))?;
        rename(on, Namespace::Groups, key, None, name)
    }
}

/// Makes a free name the current one, and releases the owner's aliases that are in conflict with other names.
fn rename(on: &Context<'_>, namespace: Namespace, key: &str, sub: Option<Sub>, raw_name: &str) -> DecisionResult {
    let name = on.claim_name(namespace, raw_name, NameClaimant::Rename(key)).map_err(Refusal::from)?;
    let aliases = on.state.aliases_of(namespace, key);
    let number = aliases.iter().map(|alias| alias.number).max().unwrap_or_default().saturating_add(1);
    let (kept, released): (Vec<&Alias>, Vec<&Alias>) =
        aliases.into_iter().partition(|alias| on.state.alias_resolves(namespace, alias, key));
    let released = released.into_iter().flat_map(|alias| namespace.alias_cell_ids(key, &alias.name));
    let mut changes: Vec<Change> = released.map(Change::Remove).collect();
    if on.state.current_name(namespace, key) == name {
        return Ok(((), changes));
    }
    let others =
        kept.iter().filter(|alias| alias.name != key && normalize_name(&alias.name) != normalize_name(&name));
    if name != key && others.count() >= MAX_ALIASES {
        let problem = format!("a user or group can have at most {MAX_ALIASES} new names: reuse a former name");
        return Err(Refusal::invalid("name", problem).into());
    }
    let [alias_cell, owner_cell] = namespace.alias_cell_ids(key, &name);
    // The new name may be one of the released aliases, whose cells must not also be removed.
    changes.retain(|change| change.cell().is_none_or(|cell| *cell != alias_cell && *cell != owner_cell));
    changes.push(Change::put(alias_cell.id, &Alias { name, sub, number, renamed: on.now.wall })?);
    changes.push(Change::put(owner_cell.id, &AliasOwner {})?);
    Ok(((), changes))
}

/// Replaces a group's alias by its key. A name that is stored already stays, so that saving a list
/// again never changes its meaning.
pub(super) fn group_name_to_store<'a>(
    state: &View,
    raw_name: &str,
    mut stored: impl Iterator<Item = &'a String>,
) -> String {
    if stored.any(|name| name == raw_name) { raw_name } else { state.group_key(raw_name) }.to_owned()
}

fn rename_details(previous: &str, name: &str) -> AuditDetails {
    [("former_name".to_owned(), json!(previous)), ("name".to_owned(), json!(name))].into_iter().collect_tree()
}
