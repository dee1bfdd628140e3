//! The merge rules of the policies and of the other sections of the settings.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};

use super::Editable;
use super::rules::{Merger, merge_fields};
use crate::compact::CollectTree;
use crate::config::{Policies, TwoFactorScope};
use crate::state::settings::merged_section::{KEYS_REQUIRING_AGREEMENT, TRUST_FLAGS};
use crate::state::{ClusterPolicies, GeneralSettingKey, SectionSettings, SettingValue, StoredSection, Webhook};

/// The keys that neither grant access nor depend on the server.
const COSMETIC_KEYS: [&str; 13] = [
    "scopes",
    "title",
    "name",
    "accent",
    "texts",
    "help",
    "from",
    "timeout_ms",
    "connections",
    "recheck_interval_s",
    "nodes_interval_s",
    "kerberos_manual",
    "user_name",
];
/// The keys that select users and their groups.
const USER_SELECTION_KEYS: [&str; 7] =
    ["people", "filter", "login", "groups_claim", "groups_attribute", "groups_base", "hbac_service"];

type SettingValues = BTreeMap<String, SettingValue>;

/// Moves some keys out of both sides, merges them as one unit, and returns the result.
fn merge_keys(
    sides: &mut [SectionSettings; 2],
    keys: &[&str],
    rule: impl FnOnce(&mut SectionSettings, &SectionSettings),
) -> SettingValues {
    let [mut ours, theirs] = sides.each_mut().map(|side| {
        let values = keys.iter().filter_map(|key| side.values.remove_entry(*key)).collect_tree();
        SectionSettings { values, ..SectionSettings::default() }
    });
    rule(&mut ours, &theirs);
    ours.values
}

/// Merges a provider's allowed groups. An absent list admits all accounts, and an empty one none.
fn merge_allowed_groups(ours: &mut SectionSettings, theirs: &SectionSettings, merger: &mut Merger<'_>) {
    let [mut list, other] = [&*ours, theirs].map(|side| side.allowed_groups().map(<[String]>::to_vec));
    let was_emptied = list.iter().chain(&other).any(Vec::is_empty);

    merger.merge_allowlist("allowed_groups", &mut list, &other);
    match list {
        // Neither side meant to deny all accounts, so an administrator must review the provider.
        Some(list) if list.is_empty() && !was_emptied => {
            merger.has_unsafe_conflict = true;
            merger.conflicts.insert("allowed_groups".to_owned());
        }
        Some(list) => ours.set_allowed_groups(list),
        None => _ = ours.values.remove("allowed_groups"),
    }
}

/// Merges a webhook's event filter, in which an empty list selects all events.
fn merge_events(ours: &mut SectionSettings, theirs: &SectionSettings, merger: &mut Merger<'_>) {
    let [mut list, other] =
        [&*ours, theirs].map(|side| Some(side.list("events").to_vec()).filter(|it| !it.is_empty()));
    merger.merge_allowlist("events", &mut list, &other);
    match list {
        // No pattern remains, so the later filter stays until an administrator reviews it.
        Some(list) if list.is_empty() => _ = merger.conflicts.insert("events".to_owned()),
        list => ours.set_list("events", list.unwrap_or_default()),
    }
}

impl Editable for StoredSection {
    /// Cosmetic and general keys are independent. The first values of other sections may be for different servers.
    fn initial_value(&self) -> Option<StoredSection> {
        let is_general = |key: &str| GeneralSettingKey::ALL.iter().any(|general| general.name == key);
        let is_independent =
            self.settings.values.keys().all(|key| COSMETIC_KEYS.contains(&key.as_str()) || is_general(key));
        (is_independent && self.settings.secrets.is_empty() && self.removals == 0).then(StoredSection::default)
    }

    /// All keys without a rule of their own form one unit with the secrets, so that one server's address is never
    /// combined with another's password.
    fn merge(&mut self, theirs: &StoredSection, merger: &mut Merger<'_>) {
        let StoredSection { settings, original_issuer, created, previous_secret, is_removed: _, removals: _ } = self;
        let (mut sides, mut merged) = ([settings.clone(), theirs.settings.clone()], SettingValues::new());
        for key in COSMETIC_KEYS {
            merged.extend(merge_keys(&mut sides, &[key], |ours, theirs| merger.later_wins(key, ours, theirs)));
        }
        for key in GeneralSettingKey::ALL {
            merged.extend(merge_keys(&mut sides, &[key.name], |ours, theirs| {
                merger.merge_by_rank(key.name, ours, theirs, |side| key.strictness(side));
            }));
        }
        for key in USER_SELECTION_KEYS {
            merged.extend(merge_keys(&mut sides, &[key], |ours, theirs| {
                merger.apply_without_loosening(theirs.values.is_empty(), |merger| {
                    _ = merger.merge_sensitive(key, ours, theirs)
                });
            }));
        }
        for (key, default, stricter) in TRUST_FLAGS {
            let rank = |side: &SectionSettings| side.flag(key).unwrap_or(default) == stricter;
            merged
                .extend(merge_keys(&mut sides, &[key], |ours, theirs| merger.merge_by_rank(key, ours, theirs, rank)));
        }
        for (key, keys) in KEYS_REQUIRING_AGREEMENT {
            merged.extend(merge_keys(&mut sides, keys, |ours, theirs| {
                merger.apply_without_loosening(!ours.values.contains_key(key), |merger| {
                    if merger.merge_sensitive(key, ours, theirs) {
                        ours.values.remove(key);
                    }
                });
            }));
        }
        for key in ["groups", "realms"] {
            merged.extend(merge_keys(&mut sides, &[key], |ours, theirs| {
                let mut list = ours.list(key).to_vec();
                merger.merge_grants(key, &mut list, &theirs.list(key).to_vec());
                ours.set_list(key, list);
            }));
        }
        merged.extend(merge_keys(&mut sides, &["allowed_groups"], |ours, theirs| {
            merge_allowed_groups(ours, theirs, merger);
        }));
        merged.extend(merge_keys(&mut sides, &["events"], |ours, theirs| merge_events(ours, theirs, merger)));
        *created = created.iter().chain(&theirs.created).min().copied();
        // A webhook's secret belongs to no server, so a rotation survives a concurrent change of the URL.
        let [own, other] = sides.each_mut().map(|side| side.secrets.remove_entry(Webhook::SECRET_KEY));
        let mut signing = (own, previous_secret.take());
        merger.later_wins(Webhook::SECRET_KEY, &mut signing, &(other, theirs.previous_secret.clone()));
        *previous_secret = signing.1;
        let [own, other] = sides;
        let mut connection = (own, original_issuer.take());
        merger.later_wins("connection", &mut connection, &(other, theirs.original_issuer.clone()));
        (*settings, *original_issuer) = connection;
        settings.values.extend(merged);
        settings.secrets.extend(signing.0);
    }

    /// The settings stay as they are, and the provider is not offered.
    fn remove_grants(&mut self) {}

    fn creation_identity(&self) -> Option<(u64, [u8; 16])> {
        Some((self.removals.into(), [self.is_removed.into(); 16]))
    }

    fn clear_identity(&mut self) {
        self.created = None;
    }

    fn describe(&self) -> Json {
        let to_json = |value: &SettingValue| match value {
            SettingValue::Text(text) => json!(text),
            SettingValue::Flag(flag) => json!(flag),
            SettingValue::Number(number) => json!(number),
            SettingValue::List(items) => json!(items),
        };
        self.settings.values.iter().map(|(key, value)| (key.clone(), to_json(value))).collect()
    }
}

impl Editable for ClusterPolicies {
    fn initial_value(&self) -> Option<ClusterPolicies> {
        Some(ClusterPolicies { policies: Policies::default(), since: BTreeMap::new(), author: None })
    }

    fn merge(&mut self, theirs: &ClusterPolicies, merger: &mut Merger<'_>) {
        let ClusterPolicies { policies, since, author } = self;
        merge_fields! { Policies, policies, theirs.policies, merger;
            greater_wins: two_factor, min_password_length;
            lesser_wins: two_factor_grace_days;
            merge_restrictions: two_factor_groups;
        }
        let earliest = |audience: String| {
            let start = *since.get(&audience).into_iter().chain(theirs.since.get(&audience)).min()?;
            Some((audience, start))
        };
        *since = policies.audiences().filter_map(earliest).collect_tree();
        *author = author.iter().chain(&theirs.author).max_by_key(|author| author.until).cloned();
    }

    /// Only the number of groups can be invalid, and the requirement then applies to everyone.
    fn remove_grants(&mut self) {
        (self.policies.two_factor, self.policies.two_factor_groups) = (TwoFactorScope::Everyone, Default::default());
        let start = self.since.values().max().copied().unwrap_or_default();
        self.since = self.policies.audiences().map(|audience| (audience, start)).collect_tree();
    }

    fn describe(&self) -> Json {
        json!(self.policies)
    }
}
