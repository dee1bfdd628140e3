//! Describes what outlasts a revoked token or a deleted object, so that an administrator can review it. Denials and
//! linked accounts belong to a name, and therefore apply to a new object with that name.

use super::SectionUpdate;
use crate::compact::CollectTree;
use crate::fault::{Message, list_names};
use crate::state::{Client, Group, View};

/// The pending offboardings that an API token has scheduled. Revoking it does not cancel them, because rotating an
/// HR system's token would otherwise keep departing users active.
pub fn token_offboardings(view: &View, id: &str) -> Option<Message> {
    let suffix = format!(" ({id})");
    let is_by_token = |actor: &str| actor.starts_with("token ") && actor.ends_with(&suffix);
    let scheduled = view.offboarding_schedules("").filter(|(_, schedule)| is_by_token(&schedule.by));
    let users = list_names(scheduled.map(|(user, _)| view.user_name(user)))?;
    Some(Message::new(
        "token_offboardings_remain",
        "revoking this token does not cancel the offboardings that it scheduled: {users}. To cancel one, run \
         `symbolon user offboard NAME --cancel`",
        &[&users],
    ))
}

/// The denials that a new app has inherited, given the names of the denied users.
pub fn inherited_denials<'a>(users: impl Iterator<Item = &'a str>) -> Option<Message> {
    let users = list_names(users)?;
    Some(Message::new(
        "app_inherits_denials",
        "a deleted app had the same client ID, so these users are still denied access: {users}",
        &[&users],
    ))
}

/// The access that a group with this name would grant at once. `None` if the group exists.
pub fn inherited_by_group(view: &View, name: &str) -> Option<Message> {
    let apps = view.all::<Client>("").map(|(id, _)| &**id).filter(|id| view.rule_names_group(id, name));
    let apps = view.get::<Group>(name).is_none().then(|| list_names(apps))??;
    Some(Message::new(
        "group_inherits_rules",
        "the access rules of these apps already name this group, so its members can use them: {apps}",
        &[&apps],
    ))
}

/// The linked accounts that a provider or the directory would take over. `None` if the section exists.
pub fn inherited_by_provider(view: &View, update: &SectionUpdate) -> Option<Message> {
    let section = &update.section;
    let issuer = update.settings.provider(section).filter(|_| view.section(section).is_none())?.issuer;
    // A provider whose issuer has changed keeps its accounts under the original one.
    let removed = view.stored_sections(section).into_iter();
    let same = removed
        .filter(|former| update.settings.first_difference(&former.settings, section.identity_keys()).is_none());
    let issuers = same.filter_map(|former| former.original_issuer.clone()).chain([issuer]).collect_tree();
    let users = list_names(view.users_with_account(&issuers).into_iter().map(|user| view.user_name(user)))?;
    Some(Message::new(
        "provider_inherits_accounts",
        "these users still have accounts that were linked through the same issuer or an earlier directory, and can \
         sign in with them again: {users}",
        &[&users],
    ))
}
