//! Validates a proposed value for a settings section, so that it can be tested or saved.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Read;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use symbolon_base::config::fields::{UploadKind, fields, to_json};
use symbolon_base::config::sections::{self, LocalSection};
use symbolon_base::config::{DirectorySettings, MailSettings, Settings};
use symbolon_base::crypto::secret_text;
use symbolon_base::formats::urls;
use symbolon_base::net::fetch;
use symbolon_base::pki::tls;
use symbolon_core::admin::SectionUpdate;
use symbolon_core::config::{MAX_VALUE_BYTES, Upstream};
use symbolon_core::fault::Invalid;
use symbolon_core::state::{
    self, CollectionValue, ProvisioningTarget, SectionName, SectionSettings, SettingValue, SiteLogo, StoredSection,
    View, Webhook,
};
use symbolon_core::uri;
use zeroize::Zeroizing;

use crate::setup::branding::Logo;

/// The keys with addresses to which nodes connect.
const ADDRESS_KEYS: [&str; 8] =
    ["server", "oauth_token_url", "url", "urls", "issuer", "base_url", "token_endpoint", "userinfo_endpoint"];

/// What happens to the keys that a request omits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UpdateMode {
    /// They return to their defaults, except for secrets.
    Replace,
    /// They keep their stored values.
    Patch,
}

/// The complete settings of a section, which the parsers of the configuration file accept.
#[derive(Clone)]
pub struct SectionCandidate {
    update: SectionUpdate,
    parsed: Box<Settings>,
}

/// A candidate in a query between members.
#[derive(Serialize, Deserialize)]
struct EncodedCandidate {
    section: String,
    values: BTreeMap<String, Value>,
}

impl SectionCandidate {
    /// Combines submitted values with the cluster's value of the section. An omitted secret keeps its stored value if
    /// the server and account that it belongs to are unchanged.
    ///
    /// # Errors
    /// The first key that is unknown, invalid, or must be entered again.
    pub fn resolve(
        view: &View,
        section: &SectionName,
        values: &BTreeMap<String, Value>,
        mode: UpdateMode,
    ) -> Result<SectionCandidate, Invalid> {
        let mut update = empty_update(section);
        let stored = view.section(section);
        if let Some(stored) = stored.filter(|_| mode == UpdateMode::Patch) {
            if stored.is_suspended && !values.contains_key("allowed_groups") {
                let problem = "must be set, because concurrent changes have no allowed group in common";
                return Err(Invalid::new("allowed_groups", problem));
            }
            update.settings.values.clone_from(&stored.settings.values);
            for (key, image) in view.section_images(section) {
                update.set_image(key, Some(SiteLogo { bytes: image.to_vec() }));
            }
        }
        apply_values(&mut update, values)?;
        if let Some(stored) = stored {
            update.settings.keep_secrets(section, &stored.settings, |key| !values.contains_key(key))?;
        }
        Ok(SectionCandidate::validate(update)?.replacing_current(view))
    }

    /// A section of this node's own configuration, with the contents of the files that it names.
    pub(super) fn from_local(section: &SectionName, local: LocalSection) -> Result<SectionCandidate, Invalid> {
        let mut update = SectionUpdate { settings: local.settings, ..empty_update(section) };
        let mut contents = BTreeMap::new();
        for (key, path) in &local.files {
            let invalid = |problem| Invalid::new(*key, format!("{}: {problem}", path.display()));
            contents.insert((*key).to_owned(), Value::String(read_file(section, key, path).map_err(invalid)?));
        }
        apply_values(&mut update, &contents)?;
        SectionCandidate::validate(update)
    }

    /// Marks the candidate as the successor of the section's current value.
    pub(super) fn replacing_current(mut self, view: &View) -> SectionCandidate {
        self.update.based_on = view.section(&self.update.section).map(|stored| stored.settings.clone());
        self
    }

    fn validate(update: SectionUpdate) -> Result<SectionCandidate, Invalid> {
        let settings = &update.settings_without_images();
        state::Value::of(&StoredSection { settings: settings.clone(), ..StoredSection::default() })?;
        let parsed = Box::new(sections::parse(&update.section, settings)?);
        for key in ADDRESS_KEYS {
            let mut addresses = settings.list(key).iter().map(String::as_str).chain([settings.text(key)]);
            if addresses.any(is_link_local) {
                return Err(Invalid::new(key, "must not be a link-local address"));
            }
        }
        match settings.text("ca") {
            "" => {}
            // The value can be read by administrators, and by API tokens.
            ca if ca.contains("PRIVATE KEY") => {
                return Err(Invalid::new("ca", "contains a private key: include only certificates"));
            }
            ca => drop(tls::client_config_from_pem("ca", ca).map_err(|problem| Invalid::new("ca", problem))?),
        }
        Ok(SectionCandidate { update, parsed })
    }

    /// The name of the section.
    pub fn section(&self) -> &SectionName {
        &self.update.section
    }

    /// The mail settings; `None` for other sections, and if no server is set.
    pub fn mail(&self) -> Option<&MailSettings> {
        Some(&self.parsed.mail).filter(|mail| mail.server.is_some())
    }

    /// The settings of the directory; `None` for other sections.
    pub fn directory(&self) -> Option<&DirectorySettings> {
        Some(&self.parsed.directory).filter(|directory| !directory.urls.is_empty())
    }

    /// The provider, with its client secret; `None` for other sections.
    pub fn upstream(&self) -> Option<Upstream> {
        let SectionUpdate { section, settings, .. } = &self.update;
        settings.provider(section).filter(|_| matches!(section, SectionName::Upstream(_)))
    }

    /// The provisioned app, with its token; `None` for other sections.
    pub fn provisioning_target(&self) -> Option<ProvisioningTarget> {
        let SectionName::Provisioning(app) = self.section() else { return None };
        Some(ProvisioningTarget::from_settings(app, &self.update.settings))
    }

    /// The webhook, with its secret if it has one yet; `None` for other sections.
    pub fn webhook(&self) -> Option<Webhook> {
        let SectionName::Webhook(name) = self.section() else { return None };
        Some(Webhook::from_settings(name, &self.update.settings))
    }

    /// The addresses that receive alarms; `None` for other sections.
    pub(crate) fn alarm_emails(&self) -> Option<&[String]> {
        (*self.section() == SectionName::Notifications).then(|| self.update.settings.list("emails"))
    }

    /// The update that saves the candidate.
    pub fn into_update(self) -> SectionUpdate {
        self.update
    }

    /// Encodes the candidate as JSON for a query to a member, with its secrets and without images.
    pub fn to_bytes(&self) -> Zeroizing<Vec<u8>> {
        let SectionSettings { values, secrets } = &self.update.settings_without_images();
        let values = values.iter().map(|(key, value)| (key.clone(), to_json(value)));
        let secrets = secrets.iter().map(|(key, secret)| (key.clone(), Value::String(secret.clone())));
        let encoded =
            EncodedCandidate { section: self.section().to_string(), values: values.chain(secrets).collect() };
        Zeroizing::new(serde_json::to_vec(&encoded).expect("JSON values can be encoded"))
    }

    /// Decodes [`SectionCandidate::to_bytes`], and validates the result by this build's rules.
    ///
    /// # Errors
    /// The bytes are malformed, or a key is unknown or invalid.
    pub fn from_bytes(bytes: &[u8]) -> Result<SectionCandidate, Invalid> {
        let malformed = || Invalid::new("section", "the query does not contain a known section");
        let EncodedCandidate { section, values } = serde_json::from_slice(bytes).map_err(|_| malformed())?;
        let mut update = empty_update(&SectionName::parse(&section).ok_or_else(malformed)?);
        apply_values(&mut update, &values)?;
        SectionCandidate::validate(update)
    }
}

impl fmt::Debug for SectionCandidate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Candidate").field(self.section()).field(&self.update.settings_without_images()).finish()
    }
}

fn empty_update(section: &SectionName) -> SectionUpdate {
    SectionUpdate {
        section: section.clone(),
        settings: SectionSettings::default(),
        logo: None,
        dark_logo: None,
        based_on: None,
    }
}

/// Sets or clears each key in `values`, and normalizes the result.
fn apply_values(update: &mut SectionUpdate, values: &BTreeMap<String, Value>) -> Result<(), Invalid> {
    let fields = fields(&update.section);
    for (key, value) in values {
        let Some(field) = fields.iter().find(|field| field.key == key) else {
            let keys = fields.iter().map(|field| field.key).collect::<Vec<_>>().join(", ");
            let key: String = key.chars().take(64).collect();
            return Err(Invalid::new(key, format!("unknown key; valid keys are {keys}")));
        };
        let settings = &mut update.settings;
        settings.values.remove(key);
        match field.read(value).map_err(|problem| Invalid::new(field.key, problem))? {
            Some(SettingValue::Text(text)) if field.upload == Some(UploadKind::Image) => {
                update.set_image(key, Some(decode_logo(field.key, &text)?))
            }
            None if field.upload == Some(UploadKind::Image) => update.set_image(key, None),
            Some(SettingValue::Text(text)) if field.is_secret => drop(settings.secrets.insert(key.clone(), text)),
            Some(value) => drop(settings.values.insert(key.clone(), value)),
            None => {}
        }
    }
    sections::normalize(&update.section, &mut update.settings)
}

fn decode_logo(key: &'static str, base64: &str) -> Result<SiteLogo, Invalid> {
    let bytes = STANDARD.decode(base64.split_ascii_whitespace().collect::<String>());
    let logo = SiteLogo { bytes: bytes.map_err(|_| Invalid::new(key, "must be an image file in base64"))? };
    logo.check().map_err(|invalid| Invalid { field: key.into(), ..invalid })?;
    Logo::parse(&logo.bytes, state::MAX_SITE_LOGO_BYTES).map_err(|problem| Invalid::new(key, problem))?;
    Ok(logo)
}

/// The content of a file, in the form that its key has in the admin API.
fn read_file(section: &SectionName, key: &str, path: &Path) -> Result<String, String> {
    let limit = MAX_VALUE_BYTES as u64;
    if !path.is_file() {
        // A pipe was consumed when the node started, and reading it again would block.
        return Err("is not a regular file".to_owned());
    }
    match fields(section).iter().find(|field| field.key == key).and_then(|field| field.upload) {
        Some(UploadKind::Image) => {
            Logo::read(path).map(|logo| STANDARD.encode(logo.bytes)).map_err(|problem| problem.to_string())
        }
        Some(UploadKind::Pem) => {
            let mut bytes = Vec::new();
            let read = std::fs::File::open(path).and_then(|file| file.take(limit + 1).read_to_end(&mut bytes));
            read.map_err(|problem| problem.to_string())?;
            symbolon_core::text::decode(&bytes).map(String::from).map_err(|problem| problem.to_string())
        }
        None => {
            secret_text::read(path, limit).map(|secret| secret.to_string()).map_err(|problem| problem.to_string())
        }
    }
}

fn is_link_local(url: &str) -> bool {
    urls::without_brackets(uri::host(url)).parse().is_ok_and(fetch::is_link_local)
}

#[cfg(test)]
mod tests {
    use super::is_link_local;

    #[test]
    fn link_local_hosts_are_recognized_in_urls() {
        for (url, expected) in [
            ("smtp://169.254.0.7:25", true),
            ("ldaps://[fe80::1]:636", true),
            ("https://[::ffff:169.254.0.7]/tenant", true),
            ("ldap://10.0.0.1", false),
            ("smtps://mail.example.org", false),
            ("", false),
        ] {
            assert_eq!(is_link_local(url), expected, "{url}");
        }
    }
}
