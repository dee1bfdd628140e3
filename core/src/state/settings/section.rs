//! Stores the cluster's replicated settings in sections such as `mail` and `directory`. A stored secret is only used
//! with the server and account for which it was entered.
//!
//! A section is one value, so concurrent edits never combine one server's address with another's password.

use std::collections::BTreeMap;
use std::fmt;

use minicbor::{Decode, Encode};

use crate::compact::CollectTree;
use crate::fault::Invalid;
use crate::state::text::check_scope_token;
use crate::state::{Collection, CollectionValue, GeneralSection, PreviousSigningSecret, WebhookOptions};
use crate::time::Wall;

/// The maximum number of upstream providers in the replicated settings.
pub const MAX_PROVIDERS: usize = 32;
/// The largest image of the site, in bytes. It leaves room for the encoding within the limit on values.
pub const MAX_SITE_LOGO_BYTES: usize = 63 << 10;
/// The longest name of an upstream provider, a webhook or a SCIM source, in bytes.
const MAX_PROVIDER_NAME_BYTES: usize = 32;

/// The keys to which the secrets of mail OAuth are bound. The access token is sent to the mail server.
const MAIL_OAUTH_BINDING_KEYS: &[&str] =
    &["server", "plain", "ca", "user", "oauth_token_url", "oauth_client_id", "oauth_scope"];

/// The name of a section, which is also the ID of its cell.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SectionName {
    /// `mail`: the SMTP server.
    Mail,
    /// `directory`: the LDAP directory of users.
    Directory,
    /// `pages`: the branding.
    Pages,
    /// `upstream.NAME`: one upstream provider.
    Upstream(String),
    /// `keycloak`: the Keycloak realms whose URLs the cluster serves.
    Keycloak,
    /// `accounts`, `lifetimes`, `backups` or `audit`.
    General(GeneralSection),
    /// `provisioning.APP`: the SCIM endpoint of the app with this client ID.
    Provisioning(String),
    /// `webhook.NAME`: one webhook.
    Webhook(String),
    /// `scim.NAME`: one identity provider that manages users with SCIM.
    ScimSource(String),
    /// `notifications`: the addresses that receive alarms.
    Notifications,
}

/// The value of one key.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub enum SettingValue {
    /// A string.
    #[n(0)]
    Text(#[n(0)] String),
    /// A Boolean.
    #[n(1)]
    Flag(#[n(0)] bool),
    /// An integer.
    #[n(2)]
    Number(#[n(0)] u64),
    /// An array of strings.
    #[n(3)]
    List(#[n(0)] Vec<String>),
}

/// The keys of a section that differ from their defaults. The node validates and normalizes them before they are stored.
#[derive(Clone, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct SectionSettings {
    /// The values that administrators can read.
    #[n(0)]
    pub values: BTreeMap<String, SettingValue>,
    /// The write-only values.
    #[n(1)]
    pub secrets: BTreeMap<String, String>,
}

/// The value of a section's cell.
#[derive(Clone, Debug, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct StoredSection {
    /// The settings. A removal keeps only the keys that identify the source of users.
    #[n(0)]
    pub settings: SectionSettings,
    /// Whether this value records a removal. An empty cell would lose against a concurrent edit.
    #[n(1)]
    pub is_removed: bool,
    /// How often the section has been removed. An edit from before a removal loses against a later value, too.
    #[n(2)]
    pub removals: u32,
    /// The issuer under which a provider's accounts are stored, if its issuer has changed since they were linked.
    #[n(3)]
    pub original_issuer: Option<String>,
    /// When a webhook was created.
    #[n(4)]
    pub created: Option<Wall>,
    /// A webhook's secret before its latest rotation.
    #[n(5)]
    pub previous_secret: Option<PreviousSigningSecret>,
}

/// An image of the section `pages`: a logo or the background. Each has a cell of its own.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct SiteLogo {
    /// The image file.
    #[n(0)]
    #[cbor(with = "minicbor::bytes")]
    pub bytes: Vec<u8>,
}

impl SectionName {
    /// The prefixes of the sections that administrators add and name, such as `upstream.work`.
    pub const PREFIXES: &[&str] = &["upstream", "provisioning", "webhook", "scim"];

    /// Parses a name such as `mail` or `upstream.work`.
    pub fn parse(name: &str) -> Option<SectionName> {
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        let is_valid = |name: &str| (1..=MAX_PROVIDER_NAME_BYTES).contains(&name.len()) && name.bytes().all(is_plain);
        if let Some(section) = GeneralSection::ALL.into_iter().find(|section| section.name() == name) {
            return Some(SectionName::General(section));
        }
        match name {
            "mail" => Some(SectionName::Mail),
            "directory" => Some(SectionName::Directory),
            "pages" => Some(SectionName::Pages),
            "notifications" => Some(SectionName::Notifications),
            "keycloak" => Some(SectionName::Keycloak),
            _ => match name.split_once('.')? {
                ("upstream", own) if is_valid(own) => Some(SectionName::Upstream(own.to_owned())),
                ("webhook", own) if is_valid(own) => Some(SectionName::Webhook(own.to_owned())),
                ("scim", own) if is_valid(own) => Some(SectionName::ScimSource(own.to_owned())),
                ("provisioning", app) if !app.is_empty() && check_scope_token("section", name).is_ok() => {
                    Some(SectionName::Provisioning(app.to_owned()))
                }
                _ => None,
            },
        }
    }

    /// Whether the section is a provisioned app, a webhook or a SCIM source.
    pub fn is_integration(&self) -> bool {
        matches!(self, SectionName::Provisioning(_) | SectionName::Webhook(_) | SectionName::ScimSource(_))
    }

    /// Whether the section has default values while the cluster does not set it. Other sections then do not exist.
    pub fn always_exists(&self) -> bool {
        !self.is_integration() && !matches!(self, SectionName::Upstream(_))
    }

    /// The keys that determine whose accounts a source of users reports. Empty for sections that are no such source.
    pub(crate) fn identity_keys(&self) -> &'static [&'static str] {
        match self {
            SectionName::Mail
            | SectionName::Pages
            | SectionName::Keycloak
            | SectionName::Notifications
            | SectionName::General(_)
            | SectionName::Provisioning(_)
            | SectionName::Webhook(_) => &[],
            SectionName::ScimSource(_) => &["provider", "link_claim"],
            SectionName::Directory => &["urls", "id"],
            SectionName::Upstream(_) => &["type", "issuer", "base_url"],
        }
    }

    /// The keys that identify the server and account to which a secret belongs.
    pub fn secret_binding(&self, secret: &str) -> &'static [&'static str] {
        match (self, secret) {
            (SectionName::Mail, "password") => &["server", "plain", "ca", "user"],
            (SectionName::Mail, _) => MAIL_OAUTH_BINDING_KEYS,
            (SectionName::Directory, _) => &["urls", "plain", "ca", "bind_dn"],
            (SectionName::Upstream(_), _) => &["type", "issuer", "base_url", "token_endpoint", "client_id"],
            (SectionName::Provisioning(_), _) => &["url", "ca"],
            (SectionName::Webhook(_), WebhookOptions::HEADERS_KEY) => &["url", "ca"],
            // A webhook's secret only signs, and is never sent.
            (
                SectionName::Pages
                | SectionName::Keycloak
                | SectionName::Notifications
                | SectionName::General(_)
                | SectionName::Webhook(_)
                | SectionName::ScimSource(_),
                _,
            ) => &[],
        }
    }

    /// Whether users sign in through this section's server.
    pub fn is_user_source(&self) -> bool {
        !self.identity_keys().is_empty()
    }
}

impl fmt::Display for SectionName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SectionName::Mail => f.write_str("mail"),
            SectionName::Directory => f.write_str("directory"),
            SectionName::Pages => f.write_str("pages"),
            SectionName::Notifications => f.write_str("notifications"),
            SectionName::Keycloak => f.write_str("keycloak"),
            SectionName::General(section) => f.write_str(section.name()),
            SectionName::Upstream(name) => write!(f, "upstream.{name}"),
            SectionName::Provisioning(app) => write!(f, "provisioning.{app}"),
            SectionName::Webhook(name) => write!(f, "webhook.{name}"),
            SectionName::ScimSource(name) => write!(f, "scim.{name}"),
        }
    }
}

impl SectionSettings {
    /// A string; empty if the key is not set.
    pub fn text(&self, key: &str) -> &str {
        match self.values.get(key) {
            Some(SettingValue::Text(text)) => text,
            _ => "",
        }
    }

    /// A Boolean, if the key is set.
    pub fn flag(&self, key: &str) -> Option<bool> {
        match self.values.get(key) {
            Some(SettingValue::Flag(flag)) => Some(*flag),
            _ => None,
        }
    }

    /// An array; empty if the key is not set.
    pub fn list(&self, key: &str) -> &[String] {
        match self.values.get(key) {
            Some(SettingValue::List(items)) => items,
            _ => &[],
        }
    }

    /// The first of `keys` whose value differs from that in `other`.
    pub fn first_difference<'k>(&self, other: &SectionSettings, keys: &[&'k str]) -> Option<&'k str> {
        keys.iter().copied().find(|key| self.values.get(*key) != other.values.get(*key))
    }

    /// The values that determine which user ID a provider reports under its issuer.
    pub(crate) fn subject_determining_values(&self) -> BTreeMap<String, SettingValue> {
        let mut values = self.values.clone();
        values.retain(|key, _| ["token_endpoint", "userinfo_endpoint"].contains(&key.as_str()));
        let mut mappings = self.list("claims").to_vec();
        mappings.retain(|mapping| matches!(mapping.split_once(" = "), Some(("sub", source)) if source != "sub"));
        if !mappings.is_empty() {
            values.insert("claims".to_owned(), SettingValue::List(mappings));
        }
        values
    }

    /// Copies the secrets of `stored` that a request omitted, unless these settings have no use for them.
    ///
    /// # Errors
    /// A secret would be sent to another server or account than the one for which it was entered.
    pub fn keep_secrets(
        &mut self,
        section: &SectionName,
        stored: &SectionSettings,
        is_omitted: impl Fn(&str) -> bool,
    ) -> Result<(), Invalid> {
        let has = |key: &str| self.values.contains_key(key);
        let mut kept = Vec::new();
        for (key, secret) in stored.secrets.iter().filter(|(key, _)| is_omitted(key)) {
            let is_used = match (section, key.as_str()) {
                (SectionName::Mail, "password") => has("user") && !has("oauth_token_url"),
                (SectionName::Mail, _) => has("oauth_token_url"),
                (SectionName::Directory, _) => has("bind_dn"),
                (SectionName::Upstream(_) | SectionName::Provisioning(_) | SectionName::Webhook(_), _) => true,
                (
                    SectionName::Pages
                    | SectionName::Keycloak
                    | SectionName::Notifications
                    | SectionName::General(_)
                    | SectionName::ScimSource(_),
                    _,
                ) => false,
            };
            let binding = section.secret_binding(key);
            match self.first_difference(stored, binding) {
                _ if !is_used => {}
                None => kept.push((key.clone(), secret.clone())),
                // Otherwise, pointing the settings at another server would disclose the write-only secret to it.
                Some(changed) => {
                    let problem = format!(
                        "enter this secret again, because {changed} has changed and a stored secret is only used \
                         for its original server and account"
                    );
                    return Err(Invalid::new(key.clone(), problem));
                }
            }
        }
        self.secrets.extend(kept);
        Ok(())
    }

    /// A short hash by which nodes compare their settings. It omits the secrets, and the CA because a node's own
    /// configuration only names its file.
    pub fn fingerprint(&self) -> u32 {
        let values: BTreeMap<&String, &SettingValue> =
            self.values.iter().filter(|(key, _)| *key != "ca").collect_tree();
        let hash = blake3::hash(&crate::codec::to_cbor(&values));
        u32::from_be_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
    }
}

/// Prints the names of secrets, but not their values.
impl fmt::Debug for SectionSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SectionSettings")
            .field("values", &self.values)
            .field("secrets", &self.secrets.keys())
            .finish()
    }
}

impl CollectionValue for StoredSection {
    const COLLECTION: Collection = Collection(30);
    const NAME: &'static str = "settings";
    const IS_SECRET: bool = true;

    fn check(&self) -> Result<(), Invalid> {
        Ok(())
    }
}

impl SiteLogo {
    /// The ID of the main logo's cell.
    pub const ID: &str = "pages";
    /// The ID of the cell with the logo for dark mode.
    pub(crate) const DARK_ID: &str = "pages.dark";
    /// The key of each image, and the ID of its cell. Builds that do not know an ID replicate its cell, but neither
    /// show nor remove it.
    pub(crate) const CELLS: [(&str, &str); 3] =
        [("logo", SiteLogo::ID), ("dark_logo", SiteLogo::DARK_ID), ("background", "pages.background")];
}

impl CollectionValue for SiteLogo {
    const COLLECTION: Collection = Collection(31);
    const NAME: &'static str = "site_logos";

    fn check(&self) -> Result<(), Invalid> {
        match self.bytes.len() <= MAX_SITE_LOGO_BYTES {
            true => Ok(()),
            false => Err(Invalid::new("logo", format!("is larger than {} KiB", MAX_SITE_LOGO_BYTES >> 10))),
        }
    }
}
