//! Saves and removes sections of the replicated settings. The node has validated the values; the rules here are those
//! that depend on the cluster's state.

use std::collections::BTreeSet;
use std::mem::discriminant;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::app_deletion::{check_predecessor_is_done, stop_final_provisioning};
use super::detachment::settle_provider_users;
use super::roles::check_administrator_remains;
use crate::compact::CollectTree;
use crate::fault::{Invalid, Message};
use crate::login::mapped_changes::derive_mapped_changes;
use crate::request::{AuditDetails, Change, Context, Decision, DecisionResult, EarlyExit, Refusal, Revocation};
use crate::state::{
    Client, CollectionValue, MAX_INTEGRATIONS, MAX_PROVIDERS, Namespace, PreviousSigningSecret, SectionName,
    SectionSettings, SettingValue, SiteLogo, StoredSection, View, Webhook,
};

/// Saves sections, either all of them or none.
#[derive(Debug)]
pub struct SaveSettings {
    /// The sections.
    pub updates: Vec<SectionUpdate>,
    /// Confirms that a source of users whose identity changes still has the same users.
    pub same_users: bool,
}

/// The new value of one section.
#[derive(Clone, Debug)]
pub struct SectionUpdate {
    /// The section.
    pub section: SectionName,
    /// Its complete settings, including in base64 the images that have no field below.
    pub settings: SectionSettings,
    /// The logo. Only the section `pages` has one.
    pub logo: Option<SiteLogo>,
    /// The logo for dark mode.
    pub dark_logo: Option<SiteLogo>,
    /// The settings from which the new ones were derived. The update is refused if they are no longer current.
    pub based_on: Option<SectionSettings>,
}

/// Removes a section. Users who have an account at a removed provider or directory are signed out everywhere.
#[derive(Debug)]
pub struct RemoveSettings {
    /// The section.
    pub section: SectionName,
}

impl SaveSettings {
    /// The field of the refusal for a change that requires [`SaveSettings::same_users`].
    pub const UNCONFIRMED: &str = "same_users";
    /// The field of the refusal for an update whose basis is outdated.
    pub const OUTDATED: &str = "values";

    /// Replaces the value that a section has in this state.
    pub fn section(state: &View, section: SectionName, settings: SectionSettings) -> SaveSettings {
        let based_on = state.section(&section).map(|current| current.settings.clone());
        let update = SectionUpdate { section, settings, logo: None, dark_logo: None, based_on };
        SaveSettings { updates: vec![update], same_users: false }
    }
}

impl Decision for SaveSettings {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "save_settings";

    fn subject(&self) -> String {
        self.updates.iter().map(|update| update.section.to_string()).collect::<Vec<_>>().join(", ")
    }

    fn details(&self, before: &View) -> AuditDetails {
        let qualified = |update: &SectionUpdate| -> Vec<String> {
            update.changed_keys(before).into_iter().map(|key| format!("{}.{key}", update.section)).collect()
        };
        let keys: Vec<String> = self.updates.iter().flat_map(qualified).collect();
        let mut details = [("keys".to_owned(), json!(keys))].collect_tree::<AuditDetails>();
        if self.same_users {
            details.insert("same_users".to_owned(), json!(true));
        }
        details
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let stored = on.state.sections().map(|(name, _)| name);
        let names: BTreeSet<&SectionName> =
            stored.chain(self.updates.iter().map(|update| &update.section)).collect_tree();
        let is_provider = |name: &SectionName| matches!(name, SectionName::Upstream(_));
        let is_new = |update: &SectionUpdate| is_provider(&update.section) && update.based_on.is_none();
        if self.updates.iter().any(is_new) && names.iter().filter(|name| is_provider(name)).count() > MAX_PROVIDERS {
            let problem = format!("the cluster can have at most {MAX_PROVIDERS} providers: remove one first");
            return Err(Refusal::invalid("section", problem).into());
        }
        let mut changes = Vec::new();
        for update in &self.updates {
            changes.extend(update.to_change(on, self.same_users)?);
            for (key, id) in update.image_cells() {
                match update.image(key)? {
                    image if image.as_ref() == on.state.get(id) => {}
                    Some(image) => changes.push(Change::put(id, &image)?),
                    None => changes.push(Change::remove::<SiteLogo>(id)),
                }
            }
        }
        let mut after = on.state.clone();
        changes.iter().chain(&derive_mapped_changes(on.state, &changes)).for_each(|it| it.preview(&mut after));
        check_administrator_remains("groups", on.state, &after)?;
        Ok(((), changes))
    }
}

impl SectionUpdate {
    /// Sets or removes the image with this key.
    pub fn set_image(&mut self, key: &str, image: Option<SiteLogo>) {
        let values = &mut self.settings.values;
        match (key, image) {
            ("logo", image) => self.logo = image,
            ("dark_logo", image) => self.dark_logo = image,
            (_, Some(image)) => _ = values.insert(key.to_owned(), SettingValue::Text(STANDARD.encode(image.bytes))),
            (_, None) => _ = values.remove(key),
        }
    }

    /// The settings that the section's own cell stores. Each image needs a whole cell.
    pub fn settings_without_images(&self) -> SectionSettings {
        let mut settings = self.settings.clone();
        settings.values.retain(|name, _| self.image_cells().all(|(key, _)| key != name));
        settings
    }

    fn image_cells(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        SiteLogo::CELLS.into_iter().filter(|_| self.section == SectionName::Pages)
    }

    fn image(&self, key: &'static str) -> Result<Option<SiteLogo>, Refusal> {
        match (key, self.settings.text(key)) {
            ("logo", _) => Ok(self.logo.clone()),
            ("dark_logo", _) => Ok(self.dark_logo.clone()),
            (_, "") => Ok(None),
            (_, text) => match STANDARD.decode(text) {
                Ok(bytes) => Ok(Some(SiteLogo { bytes })),
                Err(_) => Err(Refusal::invalid(key, "must be an image file in base64")),
            },
        }
    }

    /// The change to the section's cell; `None` if it has this value already.
    fn to_change(&self, on: &Context<'_>, same_users: bool) -> Result<Option<Change>, Refusal> {
        let (state, current) = (on.state, on.state.section(&self.section));
        if current.map(|current| &current.settings) != self.based_on.as_ref() {
            let problem = "the section was changed by another request: review it and try again";
            return Err(Refusal::invalid(SaveSettings::OUTDATED, problem));
        }
        let settings = self.settings_without_images();
        let is_unchanged = match current {
            Some(current) => current.settings == settings && !current.is_contested,
            // A SCIM source needs no keys.
            None if !self.section.always_exists() => false,
            None => self.settings == SectionSettings::default() && self.logo.is_none() && self.dark_logo.is_none(),
        };
        if is_unchanged {
            return Ok(None);
        }
        self.check_integration(state)?;
        self.check_hbac_group(state)?;
        self.check_admission_rule()?;
        if !same_users && (self.may_change_users(state) || self.changes_subject_source(state)) {
            let problem = "this change could give existing accounts to other people: confirm that the new server \
                           has the same users with the same IDs";
            return Err(Refusal::invalid(SaveSettings::UNCONFIRMED, problem));
        }
        let mut value = StoredSection {
            settings,
            is_removed: false,
            removals: removal_count(state, &self.section),
            original_issuer: self.original_issuer(state),
            ..StoredSection::default()
        };
        if let SectionName::Webhook(_) = self.section {
            self.complete_webhook(on, &mut value)?;
        }
        Ok(Some(Change::put(self.section.to_string(), &value)?))
    }

    /// Gives a new webhook its creation time and a secret, and keeps a replaced secret for the rotation.
    fn complete_webhook(&self, on: &Context<'_>, value: &mut StoredSection) -> Result<(), Refusal> {
        let (key, secrets) = (Webhook::SECRET_KEY, &mut value.settings.secrets);
        let Some(current) = on.state.section(&self.section) else {
            secrets.entry(key.to_owned()).or_insert_with(|| Webhook::generate_secret(on.crypto).to_string());
            value.created = Some(on.now.wall);
            return Ok(());
        };
        let new = secrets.get(key).ok_or_else(|| Refusal::invalid(key, "is required"))?;
        value.created = current.created;
        value.previous_secret = match current.settings.secrets.get(key) {
            Some(old) if old != new => Some(PreviousSigningSecret::new(old, on.now.wall)),
            _ => current.previous_secret.clone(),
        };
        Ok(())
    }

    /// Checks an integration's references, and whether the cluster can have another one.
    fn check_integration(&self, state: &View) -> Result<(), Refusal> {
        let provider = self.settings.text("provider");
        // A source whose provider was removed can still be edited.
        let is_changed = self.based_on.as_ref().is_none_or(|current| current.text("provider") != provider);
        if is_changed && !provider.is_empty() && state.upstreams().all(|upstream| upstream.name != provider) {
            let problem = Message::new(
                "scim_provider_unknown",
                "no identity provider is named {name:?}: add it first",
                &[&provider],
            );
            return Err(Invalid::with_message("provider", problem).into());
        }
        if !self.section.is_integration() || self.based_on.is_some() {
            return Ok(());
        }
        if state.sections().filter(|(name, _)| discriminant(*name) == discriminant(&self.section)).count()
            >= MAX_INTEGRATIONS
        {
            let problem = Message::new(
                "too_many_integrations",
                "the limit of {count} sections of this kind is reached: remove one first",
                &[&MAX_INTEGRATIONS],
            );
            return Err(Invalid::with_message("section", problem).into());
        }
        match &self.section {
            SectionName::Provisioning(app) if state.get::<Client>(app).is_none() => {
                Err(Refusal::not_found("client", app.as_str()))
            }
            SectionName::Provisioning(app) => check_predecessor_is_done(state, app),
            _ => Ok(()),
        }
    }

    /// Refuses a provider whose settings do not state who may join.
    fn check_admission_rule(&self) -> Result<(), Refusal> {
        if !matches!(self.section, SectionName::Upstream(_)) || self.settings.has_admission_rule() {
            return Ok(());
        }

        // A provider that was stored without a rule stays editable, so that its secret can be replaced.
        let is_same_server =
            |current| self.settings.first_difference(current, self.section.identity_keys()).is_none();
        if self.based_on.as_ref().is_some_and(|current| !current.has_admission_rule() && is_same_server(current)) {
            return Ok(());
        }

        let problem = Message::new(
            "provider_rule_required",
            "list the provider's groups that may sign in, or set new_users: true creates a user for every account at \
             the provider, and false admits only linked accounts",
            &[],
        );
        Err(Invalid::with_message("allowed_groups", problem).into())
    }

    /// Refuses an HBAC group that grants a role.
    fn check_hbac_group(&self, state: &View) -> Result<(), Refusal> {
        let group = state.group_key(self.settings.text("hbac_group"));
        if !group.is_empty() && (group == state.admin_group() || group == state.helper_group()) {
            return Err(Refusal::invalid("hbac_group", "must not be the administrator or help desk group"));
        }
        Ok(())
    }

    /// Whether existing accounts would be looked up at another server, or by another attribute.
    fn may_change_users(&self, state: &View) -> bool {
        let differs = |other| self.settings.first_difference(other, self.section.identity_keys()).is_some();
        if let Some(current) = &self.based_on {
            return differs(current);
        }
        if let SectionName::ScimSource(name) = &self.section {
            // A new source manages the users and groups of a removed one with its name.
            return [Namespace::Users, Namespace::Groups]
                .iter()
                .any(|kind| !state.scim_entries(name, *kind).is_empty());
        }
        // All directories share one issuer, so a new one inherits the accounts of a removed or local one.
        let Some(directory) =
            self.settings.provider(&self.section).filter(|_| self.section == SectionName::Directory)
        else {
            return false;
        };
        let is_local = state.config.local_sections.get("directory") == Some(&self.settings.fingerprint());
        let is_restored = state.stored_sections(&self.section).iter().any(|former| !differs(&former.settings));
        !is_local && !is_restored && !state.users_with_account(&[directory.issuer].into()).is_empty()
    }

    /// Whether the IDs of a provider's existing accounts would come from another endpoint or claim.
    fn changes_subject_source(&self, state: &View) -> bool {
        let Some(provider) = self.settings.provider(&self.section) else { return false };
        let issuer = self.original_issuer(state).unwrap_or(provider.issuer);
        let mut sources = Vec::from_iter(self.based_on.as_ref().map(SectionSettings::subject_determining_values));
        if sources.is_empty() {
            // A new provider inherits the accounts of all current and removed providers with its issuer.
            for name in state.ids(StoredSection::COLLECTION, "").filter_map(|id| SectionName::parse(id)) {
                let mut stored = state.stored_sections(&name);
                stored.retain(|other| other.account_issuer(&name).as_ref() == Some(&issuer));
                sources.extend(stored.iter().map(|other| other.settings.subject_determining_values()));
            }
        }
        sources.iter().any(|source| *source != self.settings.subject_determining_values())
            && !state.users_with_account(&[issuer].into()).is_empty()
    }

    /// The issuer under which the provider's accounts stay, if that is not its new issuer.
    fn original_issuer(&self, state: &View) -> Option<String> {
        let issuer = self.settings.provider(&self.section)?.issuer;
        let former = match state.section(&self.section) {
            Some(current) => current.provider.as_ref()?.account_issuer().to_owned(),
            None => {
                let is_same = |former: &&StoredSection| {
                    self.settings.first_difference(&former.settings, self.section.identity_keys()).is_none()
                };
                state.stored_sections(&self.section).into_iter().find(is_same)?.original_issuer.clone()?
            }
        };
        (former != issuer && !state.users_with_account(&[former.clone()].into()).is_empty()).then_some(former)
    }

    /// The keys whose values change, including secrets.
    fn changed_keys(&self, before: &View) -> BTreeSet<String> {
        let (old, new) = (self.based_on.clone().unwrap_or_default(), self.settings_without_images());
        let values = old.values.keys().chain(new.values.keys());
        let values = values.filter(|key| old.values.get(*key) != new.values.get(*key));
        let secrets = old.secrets.keys().chain(new.secrets.keys());
        let secrets = secrets.filter(|key| old.secrets.get(*key) != new.secrets.get(*key));
        let images = self
            .image_cells()
            .filter(|(key, id)| self.image(key).is_ok_and(|new| new.as_ref() != before.site_image(id)));
        values.chain(secrets).cloned().chain(images.map(|(key, _)| key.to_owned())).collect_tree()
    }
}

impl Decision for RemoveSettings {
    type Value = ();
    type Fault = Refusal;

    const NAME: &'static str = "remove_settings";

    fn subject(&self) -> String {
        self.section.to_string()
    }

    fn evaluate(&self, on: &Context<'_>) -> DecisionResult {
        let (state, section) = (on.state, &self.section);
        let Some(current) = state.section(section) else {
            if let Some(change) = stop_final_provisioning(state, section) {
                return Ok(((), vec![change]));
            }
            return match section {
                SectionName::Upstream(name) => Err(Refusal::not_found("provider", name.as_str()).into()),
                SectionName::Provisioning(_) | SectionName::Webhook(_) | SectionName::ScimSource(_) => {
                    Err(Refusal::not_found("section", section.to_string()).into())
                }
                SectionName::Mail
                | SectionName::Directory
                | SectionName::Pages
                | SectionName::Keycloak
                | SectionName::Notifications
                | SectionName::General(_) => Ok(((), Vec::new())),
            };
        };
        if let SectionName::General(_) = section {
            // A removal would win over a stricter concurrent edit, so this is an edit that restores the defaults.
            return Ok(((), vec![Change::put(section.to_string(), &StoredSection::default())?]));
        }
        let mut values = current.settings.values.clone();
        // The tombstone keeps the values that identify the server, so that a later section can be compared with them
        // before it inherits the accounts.
        values.retain(|key, _| section.identity_keys().contains(&key.as_str()));
        values.extend(current.settings.subject_determining_values());
        let removal = StoredSection {
            settings: SectionSettings { values, ..SectionSettings::default() },
            is_removed: true,
            removals: removal_count(state, section).saturating_add(1),
            original_issuer: current.provider.as_ref().and_then(|provider| provider.original_issuer.clone()),
            ..StoredSection::default()
        };
        let removal = Change::put(section.to_string(), &removal)?;
        let mut changes = Vec::new();
        if *section == SectionName::Pages {
            changes.extend(SiteLogo::CELLS.map(|(_, id)| Change::remove::<SiteLogo>(id)));
        }
        if section.is_user_source() {
            let stored = state.stored_sections(section);
            let issuers = stored.iter().filter_map(|value| value.account_issuer(section)).collect_tree();
            let users = state.users_with_account(&issuers);
            changes.extend(settle_provider_users(on, &removal, users.iter().copied())?);
            changes.extend(users.into_iter().flat_map(|user| Change::revoke(Revocation::User(user), state)));
        }
        changes.insert(0, removal);

        let mut after = state.clone();
        changes.iter().for_each(|change| change.preview(&mut after));
        check_administrator_remains("section", state, &after)?;
        Ok(((), changes))
    }
}

/// The changes that remove a deleted app's provisioning section.
pub(super) fn provisioning_removal(on: &Context<'_>, app: &str) -> Result<Vec<Change>, EarlyExit<Refusal>> {
    let section = SectionName::Provisioning(app.to_owned());
    if on.state.section(&section).is_none() {
        return Ok(Vec::new());
    }
    Ok(RemoveSettings { section }.evaluate(on)?.1)
}

/// How often a section has been removed.
fn removal_count(state: &View, section: &SectionName) -> u32 {
    state.stored_sections(section).iter().map(|value| value.removals).max().unwrap_or_default()
}
