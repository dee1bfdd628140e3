//! Applies a section of the cluster's settings from a declarative configuration.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::Fields;
use super::draft::{Draft, DraftResult};
use super::objects::to_fields;
use crate::admin::{RemoveSettings, SaveSettings, SetPolicies};
use crate::compact::CollectTree;
use crate::request::{Actor, Change, Refusal};
use crate::state::{
    ClusterPolicies, Editable, ObjectKind, SectionName, SectionSettings, SettingValue, StoredSection, View,
};

/// The one section that is not a [`SectionName`].
pub(super) const POLICIES_SECTION: &str = "policies";

/// The number of times that the section was removed; `None` if the cluster has no value for it.
pub(super) fn section_identity(state: &View, key: &str) -> Option<String> {
    if key == POLICIES_SECTION {
        return state.stored_policies().next().map(|_| String::new());
    }
    let name = SectionName::parse(key)
        .filter(|name| state.section(name).is_some() || is_managed_general_section(state, name))?;
    state.stored_sections(&name).iter().map(|value| value.removals).max().map(|count| count.to_string())
}

/// Whether a configuration manages this general section. Restoring its defaults is then an edit, and not a deletion.
fn is_managed_general_section(state: &View, name: &SectionName) -> bool {
    matches!(name, SectionName::General(_))
        && !state.ownership_ids(ObjectKind::Settings, &name.to_string()).is_empty()
}

pub(super) fn current_fields(state: &View, key: &str) -> Option<Fields> {
    if key == POLICIES_SECTION {
        return section_identity(state, key).map(|_| to_fields(&state.cluster_policies()));
    }
    let name = SectionName::parse(key)?;
    let values = to_fields(&without_secrets(&state.section(&name)?.settings).describe()).into_iter();
    let images = state.section_images(&name).into_iter();
    Some(values.chain(images.map(|(key, image)| (key.to_owned(), json!(STANDARD.encode(image))))).collect_tree())
}

fn without_secrets(settings: &SectionSettings) -> StoredSection {
    StoredSection {
        settings: SectionSettings { values: settings.values.clone(), ..SectionSettings::default() },
        ..StoredSection::default()
    }
}

pub(super) fn apply_section(draft: &mut Draft<'_>, fields: &Fields) -> DraftResult {
    let object = draft.object;
    let mut update = match object.checked.clone()? {
        Some(update) => update,
        None if draft.key == POLICIES_SECTION && object.secrets.is_empty() => return set_policies(draft, fields),
        None => return Err(Refusal::not_found("section", draft.key).into()),
    };
    let stored = update.based_on.clone().unwrap_or_default();
    let plain = update.settings_without_images();
    let (declared, current) = (without_secrets(&plain), update.based_on.as_ref().map(without_secrets));
    let current =
        current.or_else(|| is_managed_general_section(&draft.state, &update.section).then(StoredSection::default));
    let result = draft.reconcile(&declared, current.as_ref(), |it| to_fields(&it.describe()))?;
    // Images are not reconciled: the declared ones always apply.
    update.settings.values.retain(|key, _| !plain.values.contains_key(key));
    update.settings.values.extend(result.settings.values);
    for (key, secret) in &object.secrets {
        let (current, wanted) = (stored.secrets.get(key), update.settings.secrets.get(key).cloned());
        let Some(wanted) = wanted else { continue };
        match (secret, current) {
            (None, Some(current)) if draft.is_plan => {
                _ = update.settings.secrets.insert(key.clone(), current.clone())
            }
            (None, None) => {
                draft.required_secret(key)?;
                draft.new_secrets.push(key.clone());
            }
            (Some(_), _) if draft.should_apply_secret(key, current.map(String::as_bytes), wanted.as_bytes()) => {}
            // The stored secret stays, but never moves to another server.
            _ => {
                update.settings.secrets.remove(key);
                update.settings.keep_secrets(&update.section, &stored, |omitted| omitted == key)?;
            }
        }
    }
    // The node withholds the secrets from the plan of such a token, so a new value would be ignored silently.
    if let Actor::ApiToken(token) = &draft.run.actor
        && draft.run.can_write()
        && !object.secrets.is_empty()
        && draft.state.section_permissions(draft.key).iter().any(|permission| token.check(*permission).is_err())
    {
        draft.add_note("secrets_not_compared", "");
    }
    if draft.state.is_overridden(&update.section) {
        draft.add_note("overridden", "");
    }
    draft.decide(&SaveSettings { updates: vec![update], same_users: draft.run.same_users })
}

fn set_policies(draft: &mut Draft<'_>, fields: &Fields) -> DraftResult {
    let author = draft.run.actor.user().map(str::to_owned);
    let request = SetPolicies { values: json!(fields), replaces: true, author };
    let stored = |policies| ClusterPolicies { policies, since: Default::default(), author: None };
    let current = section_identity(&draft.state, POLICIES_SECTION).map(|_| stored(draft.state.cluster_policies()));
    let result = draft.reconcile(&stored(request.resulting_policies(&draft.state)?), current.as_ref(), |it| {
        to_fields(&it.policies)
    })?;
    draft.decide(&SetPolicies { values: json!(result.policies), ..request })
}

/// Closes a provider that has left the files. Other sections cannot be turned off, and stay in effect.
pub(super) fn disable_section(draft: &mut Draft<'_>) -> DraftResult {
    let section = SectionName::parse(draft.key);
    let Some(section @ SectionName::Upstream(_)) = section else {
        let admits_users = matches!(section, Some(SectionName::Directory | SectionName::ScimSource(_)));
        draft.add_note(if admits_users { "still_active" } else { "not_deleted" }, "");
        return Ok(());
    };

    let close = |settings: &mut SectionSettings| {
        settings.values.insert("allowed_groups".to_owned(), SettingValue::List(Vec::new()));
    };
    let mut settings = draft.state.section(&section).map(|it| it.settings.clone()).unwrap_or_default();
    close(&mut settings);
    draft.decide(&SaveSettings::section(&draft.state, section, settings))?;

    // Unlike an administrator's restriction, this one ends when the provider returns to the files.
    if let Some(mut applied) = draft.record.last_applied::<StoredSection>().filter(|_| !draft.changes.is_empty()) {
        close(&mut applied.settings);
        draft.record.set_applied(&applied);
        draft.store_ownership()?;
    }
    Ok(())
}

pub(super) fn remove_section(draft: &mut Draft<'_>) -> DraftResult {
    match SectionName::parse(draft.key) {
        Some(section @ SectionName::General(_)) => {
            draft.decide(&RemoveSettings { section })?;
            Change::disown(&draft.state, ObjectKind::Settings, draft.key)
                .into_iter()
                .try_for_each(|it| draft.write(it))
        }
        Some(section) => draft.decide(&RemoveSettings { section }),
        None => set_policies(draft, &Fields::new()),
    }
}
