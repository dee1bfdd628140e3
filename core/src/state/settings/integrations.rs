//! Reads the settings of integrations: apps that are provisioned with SCIM, webhooks, and SCIM sources.
//!
//! Each has a *generation*, under which its progress records and tokens are stored. It is a hash, so that the same
//! integration created on two nodes has one generation, and it changes when the integration is created again.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use minicbor::{Decode, Encode};
use zeroize::Zeroizing;

use crate::codec;
use crate::crypto::Crypto;
use crate::state::{AccountDisposal, Client, MergedSection, SectionName, SectionSettings, View, WebhookOptions};
use crate::time::Wall;

/// The maximum number of integrations of each kind.
pub const MAX_INTEGRATIONS: usize = 64;
/// How long a webhook's previous secret also signs after a rotation.
const ROTATION_OVERLAP: Duration = Duration::from_secs(24 * 3600);
const SECRET_PREFIX: &str = "whsec_";
/// The key sizes that Standard Webhooks allows.
const KEY_BYTES: RangeInclusive<usize> = 24..=64;

/// An app whose accounts are managed with SCIM: the section `provisioning.APP`.
#[derive(Clone, PartialEq, Eq)]
pub struct ProvisioningTarget {
    /// The app's client ID.
    pub app: String,
    /// Differs for each URL, and after the section or its app was created again.
    pub generation: u64,
    /// The base URL, without a trailing slash.
    pub url: String,
    /// The bearer token.
    pub token: Zeroizing<String>,
    /// The trusted certificates in PEM format, if they differ from those of other outgoing requests.
    pub ca: Option<String>,
    /// What is sent as `userName`.
    pub user_name: UserNameSource,
    /// The name of the preset for the app's deviations from SCIM. Empty for none.
    pub preset: String,
    /// Which groups are sent.
    pub groups: ProvisionedGroups,
    /// Whether an administrator has stopped all requests.
    pub is_paused: bool,
    /// Set if the app was deleted, after which it receives only removals.
    pub deletion: Option<AccountDisposal>,
}

/// The attribute that an app receives as `userName`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UserNameSource {
    /// The current username.
    Username,
    /// The email address.
    Email,
}

/// The groups that an app receives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProvisionedGroups {
    /// Those that its access rule names.
    AccessRule,
    /// These names, which [`View::group_key`] resolves. The list may be empty.
    Listed(Vec<String>),
}

/// A receiver of audit entries: the section `webhook.NAME`.
#[derive(Clone, PartialEq, Eq)]
pub struct Webhook {
    /// The name in its section.
    pub name: String,
    /// Differs after the webhook was removed and created again.
    pub generation: u64,
    /// When it was created. It receives no earlier events.
    pub created: Wall,
    /// The receiver's URL.
    pub url: String,
    /// The trusted certificates in PEM format, if they differ from those of other outgoing requests.
    pub ca: Option<String>,
    /// The patterns of event types. An empty list selects all events.
    pub events: Vec<String>,
    /// Whether an administrator has stopped all deliveries.
    pub is_paused: bool,
    /// The signing secret, with its prefix.
    pub secret: Zeroizing<String>,
    /// The secret before the latest rotation.
    pub previous_secret: Option<PreviousSigningSecret>,
    /// What it receives, in which format, and with which headers.
    pub options: WebhookOptions,
}

/// A webhook's secret before its latest rotation.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct PreviousSigningSecret {
    #[n(0)]
    secret: String,
    #[n(1)]
    until: Wall,
}

/// An identity provider that manages users with SCIM: the section `scim.NAME`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScimSource {
    /// The name in its section.
    pub name: String,
    /// Differs after the source was removed and created again.
    pub generation: u64,
    /// The upstream provider through which its users sign in; empty if there is none.
    pub provider: String,
    /// The provider's claim that equals a user's `externalId`.
    pub link_claim: String,
    /// Mappings from the source's groups to local ones.
    pub groups: Vec<(String, String)>,
    /// Whether the source may change the email address of a user with a role.
    pub change_privileged_email: bool,
    /// Whether an administrator has suspended the source.
    pub is_paused: bool,
}

impl SectionSettings {
    fn secret(&self, key: &str) -> Zeroizing<String> {
        Zeroizing::new(self.secrets.get(key).cloned().unwrap_or_default())
    }

    fn ca(&self) -> Option<String> {
        Some(self.text("ca").to_owned()).filter(|ca| !ca.is_empty())
    }
}

impl ProvisioningTarget {
    /// The target that unsaved settings describe. Its generation is 0.
    pub fn from_settings(app: &str, settings: &SectionSettings) -> ProvisioningTarget {
        ProvisioningTarget {
            app: app.to_owned(),
            generation: 0,
            url: settings.text("url").to_owned(),
            token: settings.secret("token"),
            ca: settings.ca(),
            user_name: if settings.text("user_name") == "email" {
                UserNameSource::Email
            } else {
                UserNameSource::Username
            },
            preset: settings.text("preset").to_owned(),
            groups: match (settings.flag("send_groups"), settings.list("groups")) {
                (Some(false), _) => ProvisionedGroups::Listed(Vec::new()),
                (_, []) => ProvisionedGroups::AccessRule,
                (_, groups) => ProvisionedGroups::Listed(groups.to_vec()),
            },
            is_paused: settings.flag("paused") == Some(true),
            deletion: None,
        }
    }
}

impl Webhook {
    /// The key of the signing secret in the section.
    pub const SECRET_KEY: &str = "secret";

    /// The webhook that unsaved settings describe. Its generation is 0, and its secret may be empty.
    pub fn from_settings(name: &str, settings: &SectionSettings) -> Webhook {
        Webhook {
            name: name.to_owned(),
            generation: 0,
            created: Wall::default(),
            url: settings.text("url").to_owned(),
            ca: settings.ca(),
            events: settings.list("events").to_vec(),
            is_paused: settings.flag("paused") == Some(true),
            secret: settings.secret(Webhook::SECRET_KEY),
            previous_secret: None,
            options: WebhookOptions::from_settings(settings),
        }
    }

    /// A random signing secret.
    pub fn generate_secret(crypto: &Crypto) -> Zeroizing<String> {
        Webhook::encode_secret(&crypto.bytes())
    }

    /// The signing secret with this key.
    pub fn encode_secret(key: &[u8; 32]) -> Zeroizing<String> {
        Zeroizing::new(format!("{SECRET_PREFIX}{}", STANDARD.encode(key)))
    }

    /// The key in a secret; `None` unless the secret has the format of Standard Webhooks.
    pub fn decode_secret(secret: &str) -> Option<Zeroizing<Vec<u8>>> {
        let key = Zeroizing::new(STANDARD.decode(secret.strip_prefix(SECRET_PREFIX)?).ok()?);
        KEY_BYTES.contains(&key.len()).then_some(key)
    }

    /// The keys that sign a delivery: the current one and, during a rotation, the previous one.
    pub fn signing_keys(&self, now: Wall) -> Vec<Zeroizing<Vec<u8>>> {
        let previous = self.previous_secret.iter().filter(|it| now < it.until).map(|it| it.secret.as_str());
        [self.secret.as_str()].into_iter().chain(previous).filter_map(Webhook::decode_secret).collect()
    }

    /// When the previous secret stops signing, if it still does.
    pub fn previous_secret_until(&self, now: Wall) -> Option<Wall> {
        Some(self.previous_secret.as_ref()?.until).filter(|until| now < *until)
    }

    /// Whether the filter selects this type of event. A trailing `*` matches any suffix.
    pub fn selects(&self, event_type: &str) -> bool {
        let matches = |pattern: &String| {
            pattern.strip_suffix('*').map_or(pattern == event_type, |prefix| event_type.starts_with(prefix))
        };
        self.events.is_empty() || self.events.iter().any(matches)
    }
}

impl PreviousSigningSecret {
    /// A secret that is replaced at this time.
    pub(crate) fn new(secret: &str, now: Wall) -> PreviousSigningSecret {
        PreviousSigningSecret { secret: secret.to_owned(), until: now.after(ROTATION_OVERLAP) }
    }
}

fn generation(section: &MergedSection, identity: &[u8]) -> u64 {
    let hash = blake3::Hasher::new().update(&section.removals.to_be_bytes()).update(identity).finalize();
    u64::from_be_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
}

impl View {
    fn integration(&self, name: &SectionName) -> Option<&MergedSection> {
        self.section(name).map(|section| &**section)
    }

    /// All provisioned apps, including paused ones.
    pub fn provisioning_targets(&self) -> impl Iterator<Item = ProvisioningTarget> {
        self.sections().filter_map(|(name, _)| match name {
            SectionName::Provisioning(app) => self.provisioning_target(app),
            _ => None,
        })
    }

    /// An app's target; `None` if the app is not provisioned, or no longer exists.
    pub fn provisioning_target(&self, app: &str) -> Option<ProvisioningTarget> {
        let section = self.integration(&SectionName::Provisioning(app.to_owned()))?;
        // A section can outlive its app after concurrent changes. A new app with that ID must not inherit the approval.
        let identity = (self.get::<Client>(app)?.creation, section.settings.text("url"));
        let generation = generation(section, &codec::to_cbor(&identity));
        Some(ProvisioningTarget { generation, ..ProvisioningTarget::from_settings(app, &section.settings) })
    }

    /// All webhooks, including paused ones.
    pub fn webhooks(&self) -> impl Iterator<Item = Webhook> {
        self.sections().filter_map(|(name, _)| match name {
            SectionName::Webhook(name) => self.webhook(name),
            _ => None,
        })
    }

    /// The webhook with this name.
    pub fn webhook(&self, name: &str) -> Option<Webhook> {
        let section = self.integration(&SectionName::Webhook(name.to_owned()))?;
        Some(Webhook {
            generation: generation(section, name.as_bytes()),
            created: section.created.unwrap_or_default(),
            previous_secret: section.previous_secret.clone(),
            ..Webhook::from_settings(name, &section.settings)
        })
    }

    /// All SCIM sources, including paused ones.
    pub fn scim_sources(&self) -> impl Iterator<Item = ScimSource> {
        self.sections().filter_map(|(name, _)| match name {
            SectionName::ScimSource(name) => self.scim_source(name),
            _ => None,
        })
    }

    /// The SCIM source with this name.
    pub fn scim_source(&self, name: &str) -> Option<ScimSource> {
        let section = self.integration(&SectionName::ScimSource(name.to_owned()))?;
        let settings = &section.settings;
        Some(ScimSource {
            name: name.to_owned(),
            generation: generation(section, name.as_bytes()),
            provider: settings.text("provider").to_owned(),
            link_claim: settings.text_or("link_claim", "sub"),
            groups: settings.group_mappings(),
            change_privileged_email: settings.flag("change_privileged_email") == Some(true),
            is_paused: settings.flag("paused") == Some(true),
        })
    }
}

impl fmt::Debug for ProvisioningTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProvisioningTarget").field("app", &self.app).finish_non_exhaustive()
    }
}

impl fmt::Debug for Webhook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Webhook").field("name", &self.name).finish_non_exhaustive()
    }
}

impl fmt::Debug for PreviousSigningSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PreviousSigningSecret").field("until", &self.until).finish_non_exhaustive()
    }
}
