//! Merges the concurrent values of a settings section, and builds the upstream provider or directory that it
//! configures.

use std::collections::BTreeSet;

use zeroize::Zeroizing;

use crate::compact::CollectTree;
use crate::config::{Upstream, UpstreamAuthMethod, UpstreamProtocol};
use crate::crdt::{Cell, Sibling, latest};
use crate::state::merge::merge_section;
use crate::state::{PreviousSigningSecret, SectionName, SectionSettings, SettingValue, StoredSection, Value};
use crate::time::Wall;

/// Flags that restrict sign-in or an integration, each with its default and its stricter value.
pub(in crate::state) const TRUST_FLAGS: [(&str, bool, bool); 7] = [
    ("trust_email", false, false),
    ("new_users", true, false),
    ("pkce", true, true),
    ("require_nonce", true, true),
    ("paused", false, true),
    ("send_groups", true, false),
    ("change_privileged_email", false, false),
];
/// Keys that grant access, each with the keys on which all concurrent values must agree for it to stay set.
pub(in crate::state) const KEYS_REQUIRING_AGREEMENT: [(&str, &[&str]); 2] =
    [("kerberos_realm", &["kerberos_realm", "kerberos_attribute"]), ("hbac_group", &["hbac_group"])];
/// The name and the issuer of the directory.
pub(in crate::state) const DIRECTORY_SOURCE_NAME: &str = "directory";
const GITHUB_URL: &str = "https://github.com";

/// A section that is in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergedSection {
    /// The merged value. Without histories, it is the latest one, restricted by the concurrent ones.
    pub settings: SectionSettings,
    /// Whether concurrent edits conflict. The next write resolves the conflict.
    pub is_contested: bool,
    /// Whether concurrent values of `allowed_groups` have no group in common. The provider is then not offered.
    pub is_suspended: bool,
    /// The source of users that the section describes, if any.
    pub provider: Option<Upstream>,
    /// The group mappings of a provider, the directory or a SCIM source.
    pub(crate) group_mappings: Vec<GroupMapping>,
    /// How often the section has been removed.
    pub removals: u32,
    /// When a webhook was first created.
    pub created: Option<Wall>,
    /// A webhook's secret before its latest rotation.
    pub previous_secret: Option<PreviousSigningSecret>,
}

/// A rule that gives the members of an upstream group a local one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct GroupMapping {
    /// The [`GroupMapping::id`] of the upstream group.
    pub id: u64,
    pub upstream: String,
    /// The key or an alias of the local group.
    pub group: String,
}

impl GroupMapping {
    /// The hash by which grants name an upstream group. It bounds their size, and keeps personal data out of them.
    pub fn id(upstream: &str) -> u64 {
        let hash = blake3::hash(upstream.as_bytes());
        u64::from_be_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
    }
}

impl MergedSection {
    /// Merges a section's cell. `None` if the section was removed, or has a value that this build cannot read.
    pub(super) fn from_cell(name: &SectionName, cell: &Cell<Value>) -> Option<MergedSection> {
        let read =
            |Sibling { dot, hlc, value }| Some(Sibling { dot, hlc, value: Value::read::<StoredSection>(value)? });
        let mut all: Vec<Sibling<&StoredSection>> = cell.siblings().map(read).collect::<Option<_>>()?;
        // A removal wins over concurrent edits, so that an edit cannot revive a removed provider.
        if all.iter().any(|sibling| sibling.value.is_removed) {
            return None;
        }
        let removals = all.iter().map(|sibling| sibling.value.removals).max()?;
        all.retain(|sibling| sibling.value.removals == removals);
        // The result is kept until the cell changes, so it must not depend on this node's clock.
        let versions = Vec::from_iter(all.iter().map(|sibling| sibling.value));
        let merge = merge_section(cell, removals);
        let merged = merge.as_ref().and_then(|merge| Some((merge, merge.value.as_ref()?.read::<StoredSection>()?)));
        let winner = merged.map_or(latest(all.iter().copied(), Wall(u64::MAX))?.value, |(_, value)| value);
        let (mut settings, mut is_suspended) =
            (winner.settings.clone(), merged.is_some_and(|(merge, _)| merge.is_suspended));
        // Without edit histories the fields cannot be merged, so only what every version permits remains.
        if merged.is_none() && name.is_user_source() {
            for other in &versions {
                is_suspended |= !settings.intersect_permissions(&other.settings);
            }
        }
        if let (None, SectionName::General(section)) = (merged, name) {
            for key in section.keys() {
                let strictest = versions.iter().map(|it| &it.settings).max_by_key(|it| key.strictness(it))?;
                settings.values.remove(key.name);
                settings.values.extend(strictest.values.get(key.name).map(|it| (key.name.to_owned(), it.clone())));
            }
        }
        // One side may have lifted `allowed_groups` while the other enabled `new_users`, and neither chose both.
        let is_opened_by_merge = matches!(name, SectionName::Upstream(_))
            && settings.is_open_to_all()
            && !versions.iter().any(|version| version.settings.is_open_to_all());
        settings.values.extend(is_opened_by_merge.then(|| ("new_users".to_owned(), SettingValue::Flag(false))));
        // If every version manages a group, the provider must still remove its members when no mapping is left.
        let mapped = |version: &&StoredSection| {
            version.settings.group_mappings().into_iter().map(|(_, group)| group).collect_tree::<BTreeSet<_>>()
        };
        let managed_groups = versions
            .iter()
            .map(mapped)
            .reduce(|one, other| &one & &other)
            .filter(|_| versions.len() > 1)
            .unwrap_or_default();
        let provider = settings.provider(name).map(|provider| Upstream {
            original_issuer: winner.original_issuer.clone(),
            managed_groups,
            ..provider
        });
        let pairs = match name {
            SectionName::ScimSource(_) => settings.group_mappings(),
            _ => provider.iter().flat_map(|provider| provider.groups.clone()).collect(),
        };
        let group_mappings = pairs.into_iter().map(|(upstream, group)| GroupMapping {
            id: GroupMapping::id(&upstream),
            upstream,
            group,
        });
        let is_contested =
            merged.map_or(versions.iter().any(|other| *other != winner), |(merge, _)| !merge.conflicts.is_empty());
        let is_reset = matches!(name, SectionName::General(_)) && settings.values.is_empty() && !is_contested;
        (!is_reset).then_some(MergedSection {
            settings,
            is_contested: is_contested || is_opened_by_merge,
            is_suspended,
            provider,
            group_mappings: group_mappings.collect(),
            removals,
            created: winner.created,
            previous_secret: winner.previous_secret.clone(),
        })
    }
}

impl SectionSettings {
    /// Removes every permission that `other` does not grant. Returns false if both allow some groups, but none in
    /// common.
    fn intersect_permissions(&mut self, other: &SectionSettings) -> bool {
        for (key, default, stricter) in TRUST_FLAGS {
            if other.flag(key).unwrap_or(default) != stricter {
                continue;
            }
            match stricter == default {
                // A key with its default value is not stored.
                true => self.values.remove(key),
                false => self.values.insert(key.to_owned(), SettingValue::Flag(stricter)),
            };
        }
        for (key, compared) in KEYS_REQUIRING_AGREEMENT {
            if self.first_difference(other, compared).is_some() {
                self.values.remove(key);
            }
        }
        let common = |key: &str| -> Vec<String> {
            self.list(key).iter().filter(|item| other.list(key).contains(item)).cloned().collect()
        };
        let (groups, allowed) = (common("groups"), common("allowed_groups"));
        self.set_list("groups", groups);
        match (self.allowed_groups(), other.allowed_groups()) {
            (_, None) => {}
            (None, Some(theirs)) => self.set_allowed_groups(theirs.to_vec()),
            (Some([_, ..]), Some([_, ..])) if allowed.is_empty() => return false,
            _ => self.set_allowed_groups(allowed),
        }
        true
    }

    /// The provider's groups that may sign in; `None` if sign-in is not restricted. An empty list admits no one.
    pub fn allowed_groups(&self) -> Option<&[String]> {
        self.values.contains_key("allowed_groups").then(|| self.list("allowed_groups"))
    }

    pub(in crate::state) fn set_allowed_groups(&mut self, groups: Vec<String>) {
        self.values.insert("allowed_groups".to_owned(), SettingValue::List(groups));
    }

    /// Whether a provider's settings state who may join. Only a provider that was stored before 0.2.0 can lack such a
    /// rule, and it creates a user for every account.
    pub fn has_admission_rule(&self) -> bool {
        self.allowed_groups().is_some() || self.flag("new_users").is_some()
    }

    /// Whether a provider creates a user for every account.
    fn is_open_to_all(&self) -> bool {
        self.allowed_groups().is_none() && self.flag("new_users") != Some(false)
    }

    pub(in crate::state) fn set_list(&mut self, key: &str, items: Vec<String>) {
        match items.is_empty() {
            true => self.values.remove(key),
            false => self.values.insert(key.to_owned(), SettingValue::List(items)),
        };
    }

    /// The source of users that these settings describe; `None` unless they are for a provider or the directory.
    pub fn provider(&self, section: &SectionName) -> Option<Upstream> {
        let common = Upstream {
            adds_users: self.flag("new_users").unwrap_or(true),
            trusts_email: self.flag("trust_email").unwrap_or(false),
            groups_claim: self.text_or("groups_claim", "groups"),
            groups: self.group_mappings(),
            ..Upstream::default()
        };
        match section {
            SectionName::Mail
            | SectionName::Pages
            | SectionName::Keycloak
            | SectionName::Notifications
            | SectionName::General(_)
            | SectionName::Provisioning(_)
            | SectionName::Webhook(_)
            | SectionName::ScimSource(_) => None,
            SectionName::Directory => Some(Upstream {
                name: DIRECTORY_SOURCE_NAME.into(),
                issuer: DIRECTORY_SOURCE_NAME.into(),
                kerberos_realm: self.text("kerberos_realm").to_owned(),
                is_kerberos_manual: self.flag("kerberos_manual") == Some(true),
                ..common.with_hbac_group(self.text("hbac_group"))
            }),
            SectionName::Upstream(name) => Some(self.build_upstream(name, common)),
        }
    }

    fn build_upstream(&self, name: &str, common: Upstream) -> Upstream {
        let text = |key: &str| self.text(key).to_owned();
        let (protocol, base_url, issuer) = match self.text("type") {
            "github" => {
                let base_url = self.text_or("base_url", GITHUB_URL);
                let issuer = format!("{base_url}/login/oauth");
                (UpstreamProtocol::GitHub, base_url, issuer)
            }
            "oauth2" => (UpstreamProtocol::OAuth2, String::new(), text("issuer")),
            _ => (UpstreamProtocol::OpenId, String::new(), text("issuer")),
        };
        Upstream {
            name: name.to_owned(),
            title: text("title"),
            issuer,
            client_id: text("client_id"),
            client_secret: Zeroizing::new(self.secrets.get("client_secret").cloned().unwrap_or_default()),
            allowed_groups: self.list("allowed_groups").to_vec(),
            admits_no_one: self.allowed_groups().is_some_and(<[String]>::is_empty),
            protocol,
            authorization_endpoint: text("authorization_endpoint"),
            token_endpoint: text("token_endpoint"),
            userinfo_endpoint: text("userinfo_endpoint"),
            base_url,
            scopes: self.list("scopes").to_vec(),
            claims: self.parse_pairs("claims", |text| text.split_once(" = ")),
            auth_method: match self.text("token_endpoint_auth_method") {
                "client_secret_basic" => Some(UpstreamAuthMethod::SecretBasic),
                "client_secret_post" => Some(UpstreamAuthMethod::SecretPost),
                _ => None,
            },
            uses_form_post: self.text("response_mode") == "form_post",
            skips_userinfo: self.flag("userinfo") == Some(false),
            allows_missing_nonce: self.flag("require_nonce") == Some(false),
            skips_pkce: self.flag("pkce") == Some(false),
            ..common
        }
    }

    pub(super) fn group_mappings(&self) -> Vec<(String, String)> {
        self.parse_pairs("groups", |text| text.rsplit_once(" = "))
    }

    pub(super) fn text_or(&self, key: &str, default: &str) -> String {
        Some(self.text(key)).filter(|text| !text.is_empty()).unwrap_or(default).to_owned()
    }

    /// The mappings in a list, which are stored as `left = right`. Other items, such as LDAP subtrees, are skipped.
    fn parse_pairs(&self, key: &str, split: fn(&str) -> Option<(&str, &str)>) -> Vec<(String, String)> {
        let pairs = self.list(key).iter().filter_map(|item| split(item));
        pairs.map(|(left, right)| (left.to_owned(), right.to_owned())).collect()
    }
}

impl StoredSection {
    /// The issuer under which the accounts of this source of users are stored.
    pub fn account_issuer(&self, section: &SectionName) -> Option<String> {
        self.original_issuer.clone().or_else(|| Some(self.settings.provider(section)?.issuer))
    }
}
