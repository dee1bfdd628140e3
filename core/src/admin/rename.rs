//! Renames users and groups. A rename adds an alias and leaves the key alone, so everything that refers to the user or
//! the group continues to apply.

use serde_json::json;

use crate::ask::{Change, Context, Decided, Decision, Details, Refusal};
use crate::fault::Invalid;
use crate::state::name::{form, is_invisible, new_login_name};
use crate::state::text::check_name;
use crate::state::{Alias, AliasOwner, AppRule, Capability, Group, MAX_ALIASES, Member, Namespace, Sub, View};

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

    fn details(&self, before: &View) -> Details {
        details(before.user_name(&self.user), &self.new_name().unwrap_or_default())
    }

    fn judge(&self, on: &Context<'_>) -> Decided {
        let (state, key) = (on.state, self.user.as_str());
        let user = state.user(key).ok_or_else(|| Refusal::not_found("user", key))?;
        let name = self.new_name().map_err(|invalid| Invalid::new("name", invalid.problem))?;
        let is_taken = state.key_namesake(&name).is_some_and(|other| *other != *key)
            || state.is_address_of_another(&name, key)
            || is_alias_of_another(state, Namespace::Users, &name, key);
        if is_taken && name != key {
            return Err(Refusal::Exists { what: "user", name }.into());
        }
        rename(on, Namespace::Users, key, Some(user.sub), name)
    }
}

impl RenameUser {
    /// The normalized name. A key from the users file may not be normalized, and is restored as it is.
    fn new_name(&self) -> Result<String, Invalid> {
        if form(&self.name) == form(&self.user) { Ok(self.user.clone()) } else { new_login_name(&self.name) }
    }
}

impl Decision for RenameGroup {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "rename_group";

    fn subject(&self) -> String {
        self.group.clone()
    }

    fn details(&self, before: &View) -> Details {
        details(before.group_name(&self.group), &self.name)
    }

    fn judge(&self, on: &Context<'_>) -> Decided {
        let (state, key, name) = (on.state, self.group.as_str(), self.name.as_str());
        state.get::<Group>(key).ok_or_else(|| Refusal::not_found("group", key))?;
        if name != key {
            check_group_name(state, key, name)?;
        }
        rename(on, Namespace::Groups, key, None, name.to_owned())
    }
}

/// Checks that a name is free for this group.
fn check_group_name(state: &View, key: &str, name: &str) -> Result<(), Refusal> {
    check_name("name", name)?;
    if let Some(hidden) = name.chars().find(|char| is_invisible(*char)) {
        let problem = format!("contains the invisible character U+{:04X}: type the name again", u32::from(hidden));
        return Err(Refusal::invalid("name", problem));
    }
    if state.is_name_of_role(name, key) {
        let problem = "this name is reserved for the administrator or help desk group: choose a different name";
        return Err(Refusal::invalid("name", problem));
    }
    let wanted = form(name);
    let is_namesake = |other: &str| other != key && form(other) == wanted;
    if state.all::<Group>("").any(|(other, _)| is_namesake(other))
        || is_alias_of_another(state, Namespace::Groups, name, key)
    {
        return Err(Refusal::Exists { what: "group", name: name.to_owned() });
    }
    // Rules and mappings may name a group that does not exist yet. They were not written for this one.
    let rules = state.ids(AppRule::COLLECTION, "").flat_map(|client| state.app_rules(client)).flatten();
    let in_rules = rules.flat_map(|rule| rule.groups.iter().flatten());
    let sources = state.upstreams().chain(state.directory());
    let in_mappings = sources.flat_map(|source| source.groups.iter().map(|(_, group)| group));
    if state.group_key(name) != key && in_rules.chain(in_mappings).any(|other| is_namesake(other)) {
        let problem =
            "an access rule or a group mapping already uses this name: remove it there, or choose a different name";
        return Err(Refusal::invalid("name", problem));
    }
    Ok(())
}

fn is_alias_of_another(state: &View, namespace: Namespace, name: &str, key: &str) -> bool {
    state.alias_owners(namespace, name).iter().any(|(owner, _)| *owner != key)
}

/// Makes a free name the current one, and releases the owner's aliases that are in conflict with other names.
fn rename(on: &Context<'_>, namespace: Namespace, key: &str, sub: Option<Sub>, name: String) -> Decided {
    let known = on.state.aliases_of(namespace, key);
    let number = known.iter().map(|alias| alias.number).max().unwrap_or_default().saturating_add(1);
    let (kept, released): (Vec<&Alias>, Vec<&Alias>) =
        known.into_iter().partition(|alias| on.state.finds(namespace, alias, key));
    let released = released.into_iter().flat_map(|alias| namespace.cells(key, &alias.name));
    let mut changes: Vec<Change> = released.map(Change::Remove).collect();
    if on.state.current_name(namespace, key) == name {
        return Ok(((), changes));
    }
    check_supported(on.state)?;
    let others = kept.iter().filter(|alias| alias.name != key && form(&alias.name) != form(&name));
    if name != key && others.count() >= MAX_ALIASES {
        let problem = format!("a user or group can have at most {MAX_ALIASES} new names: reuse a former name");
        return Err(Refusal::invalid("name", problem).into());
    }
    let [of_alias, of_owner] = namespace.cells(key, &name);
    changes.retain(|change| change.cell().is_none_or(|cell| *cell != of_alias && *cell != of_owner));
    changes.push(Change::put(of_alias.id, &Alias { name, sub, number, renamed: on.now.wall })?);
    changes.push(Change::put(of_owner.id, &AliasOwner {})?);
    Ok(((), changes))
}

/// Refuses a change while a member runs a build that would give aliases away, or send an app other names.
pub(super) fn check_supported(state: &View) -> Result<(), Refusal> {
    let older: Vec<&str> = state.members_without(Capability::RENAMES).into_iter().collect();
    if older.is_empty() {
        return Ok(());
    }
    let problem = format!(
        "these nodes run a version that does not support renaming: {}. Upgrade them first, or expel those that no \
         longer exist",
        older.join(", ")
    );
    Err(Refusal::invalid("nodes", problem))
}

/// Replaces a group's alias by its key. A name that is stored already stays, so that saving a list again never changes
/// its meaning.
pub(super) fn stored_group<'a>(state: &View, typed: &str, mut stored: impl Iterator<Item = &'a String>) -> String {
    if stored.any(|name| name == typed) { typed } else { state.group_key(typed) }.to_owned()
}

fn details(former: &str, name: &str) -> Details {
    [("former_name".to_owned(), json!(former)), ("name".to_owned(), json!(name))].into_iter().collect()
}
