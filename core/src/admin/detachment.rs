//! Refuses a change after which the directory or a provider could no longer end a user's access, unless its caller
//! confirms that.

use super::SetDisabled;
use crate::fault::{Message, list_names};
use crate::request::{Change, Context, Decision, EarlyExit, Refusal, SideEffect};
use crate::state::{Credential, Namespace, ScimMark, Sub};

/// Checks that a user may get a local password, which replaces the link to their directory account.
pub(super) fn detach_from_directory(on: &Context<'_>, user: &str, sub: Sub) -> Result<Option<Change>, Refusal> {
    if !on.state.credential(user).is_some_and(Credential::is_in_directory) {
        return Ok(None);
    }

    let consequence = Message::new(
        "password_detaches_user",
        "with a local password, {name:?} would keep their sign-in, groups and roles after leaving the directory. To keep \
         the link, change the password in the directory instead",
        &[&on.state.user_name(user)],
    );
    on.require_confirmation(SideEffect::DetachedUsers, consequence)?;
    Ok(Some(Change::scim_mark(ScimMark::unmanaged_id(sub))))
}

/// Disables or detaches the users who depend on a provider that `removal` removes, as the caller has chosen.
pub(super) fn settle_provider_users<'a>(
    on: &Context<'_>,
    removal: &Change,
    users: impl Iterator<Item = &'a str>,
) -> Result<Vec<Change>, EarlyExit<Refusal>> {
    let state = on.state;
    let mut after = state.clone();
    removal.preview(&mut after);
    let is_detached = |user: &&str| {
        state.depends_on_provider(user)
            && !after.depends_on_provider(user)
            && state.scim_source_of(Namespace::Users, user).is_none()
    };
    let users = Vec::from_iter(users.filter(is_detached).filter_map(|key| Some((key, state.user(key)?))));
    let enabled = users.iter().filter(|(_, user)| !user.is_disabled);
    let Some(names) = list_names(enabled.clone().map(|(key, _)| state.user_name(key))) else { return Ok(Vec::new()) };

    if on.confirmed.contains(SideEffect::DisabledUsers) {
        let mut changes = Vec::new();
        for (key, _) in enabled {
            changes.extend(SetDisabled { name: (*key).to_owned(), disabled: true }.evaluate(on)?.1);
        }
        return Ok(changes);
    }

    let consequence = Message::new(
        "removal_detaches_users",
        "the provider created these users, and could no longer end their access: {users}. Confirm `disabled-users` \
         to disable them, or keep them as local users",
        &[&names],
    );
    on.require_confirmation(SideEffect::DetachedUsers, consequence)?;
    Ok(enabled.map(|(_, user)| Change::scim_mark(ScimMark::unmanaged_id(user.sub))).collect())
}
