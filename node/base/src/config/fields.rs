//! The keys of each section of the replicated settings, derived from the option tables. Paths, and options that decide
//! which nodes may join, come only from a node's own configuration.

use serde_json::{Value, json};
use symbolon_core::state::{GeneralSettingKey, SectionName, SettingValue};

use super::options::{self, OptionKind, OptionValue};
use super::sections::table_name;
use super::{integrations, notifications, upstreams};

/// The write-only keys, each with a description that mentions no file.
const SECRET_FIELDS: [(&str, &str); 5] = [
    ("mail.password", "Password for `mail.user`."),
    ("mail.oauth_client_secret", "Client secret for `mail.oauth_token_url`."),
    (
        "mail.oauth_refresh_token",
        "Refresh token for `mail.oauth_token_url`. Without one, nodes use the client credentials grant.",
    ),
    ("directory.password", "Password for `directory.bind_dn`."),
    ("upstream.client_secret", "Client secret that the provider assigned to this server."),
];

/// The options that name a file, and whose key contains that file's content.
const UPLOAD_FIELDS: [(&str, UploadKind, &str); 5] = [
    (
        "mail.ca",
        UploadKind::Pem,
        "CA certificates used to verify the mail server, or the server's own certificate, in PEM format. Defaults to \
         the system trust store.",
    ),
    (
        "directory.ca",
        UploadKind::Pem,
        "CA certificates used to verify the LDAP servers, or the servers' own certificates, in PEM format. Defaults \
         to the system trust store.",
    ),
    (
        "pages.logo",
        UploadKind::Image,
        "Logo shown next to the site name: a PNG, JPEG, WebP or SVG image of at most 63 KiB, in base64.",
    ),
    ("pages.dark_logo", UploadKind::Image, "Logo for dark mode, with the same limits as `pages.logo`."),
    (
        "pages.background",
        UploadKind::Image,
        "Background image of the sign-in pages: a PNG, JPEG, WebP or SVG image of at most 63 KiB, in base64.",
    ),
];

/// The keys of the section `keycloak`, which a node's configuration cannot set: all nodes must use the same issuers.
const KEYCLOAK_FIELDS: [(&str, OptionKind, &str); 2] = [
    ("realms", OptionKind::List, "Names of the Keycloak realms whose URLs the nodes serve."),
    (
        "base_url",
        OptionKind::Text,
        "The part of Keycloak's issuer URL before `/realms`, such as `https://sso.example.org/auth`. Defaults to the \
         origin of the cluster's issuer URL.",
    ),
];

/// One key of a section.
#[derive(Clone, Copy, Debug)]
pub struct SectionField {
    /// The key, without the name of its section.
    pub key: &'static str,
    /// The type of the value. It is never [`OptionKind::Path`].
    pub kind: OptionKind,
    /// The default, as it would be written in an environment variable.
    pub default: &'static str,
    /// Whether the value is write-only.
    pub is_secret: bool,
    /// Set if the value is the content of a file.
    pub upload: Option<UploadKind>,
    /// The types of provider to which the key applies; empty if it is not restricted.
    pub types: &'static [&'static str],
    /// A description for administrators.
    pub description: &'static str,
}

/// The kind of file whose content a key contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UploadKind {
    /// Certificates, as text.
    Pem,
    /// An image, in base64.
    Image,
}

/// The keys of a section, in the order of the documentation.
pub fn fields(section: &SectionName) -> Vec<SectionField> {
    if let Some(fields) = integrations::fields(section) {
        return fields.to_vec();
    }
    if *section == SectionName::Notifications {
        return notifications::FIELDS.to_vec();
    }
    let table = table_name(section);
    if let SectionName::Upstream(_) = section {
        // A provider's name is part of its section's name.
        let known = upstreams::FIELDS.iter().filter(|field| field.key != "name");
        return known
            .filter_map(|it| SectionField::from_option(table, it.key, it.kind, it.default, it.meaning))
            .collect();
    }
    if *section == SectionName::Keycloak {
        return KEYCLOAK_FIELDS
            .into_iter()
            .filter_map(|(key, kind, about)| SectionField::from_option(table, key, kind, None, about))
            .collect();
    }
    if let SectionName::General(section) = section {
        let field = |key: &GeneralSettingKey| {
            let number = key.number.as_ref().map(|(unit, range)| options::number(unit, *range.start(), *range.end()));
            let default = (!key.is_explicit).then_some(key.default);
            SectionField::from_option(table, key.name, number.unwrap_or(OptionKind::Flag), default, key.about)
        };
        return section.keys().filter_map(field).collect();
    }
    let to_field = |option: &'static options::ConfigOption| {
        let key = option.key.strip_prefix(table)?.strip_prefix('.')?;
        let is_local = key == "texts" || key.starts_with("nodes");
        SectionField::from_option(table, key, option.kind, option.default, option.meaning).filter(|_| !is_local)
    };
    options::all().filter_map(to_field).collect()
}

impl SectionField {
    /// `None` for a path that has no counterpart in the replicated settings.
    fn from_option(
        table: &str,
        key: &'static str,
        kind: OptionKind,
        default: Option<&'static str>,
        meaning: &'static str,
    ) -> Option<SectionField> {
        let matches_key = |option: &str| option.split_once('.') == Some((table, key));
        let secret = SECRET_FIELDS.iter().find(|(option, _)| matches_key(option));
        let upload = UPLOAD_FIELDS.iter().find(|(option, ..)| matches_key(option));
        let field = SectionField {
            key,
            kind: if upload.is_some() { OptionKind::Text } else { kind },
            default: default.unwrap_or_default(),
            is_secret: secret.is_some(),
            upload: upload.map(|(_, upload, _)| *upload),
            types: if table == upstreams::SECTION { upstreams::applicable_types(key) } else { &[] },
            description: secret.map(|(_, text)| *text).or(upload.map(|(.., text)| *text)).unwrap_or(meaning),
        };
        (field.kind != OptionKind::Path).then_some(field)
    }

    /// The default, as the admin API would represent it; null for a number without one.
    pub fn default_value(&self) -> Value {
        self.default_option_value().map_or(Value::Null, |parsed| to_json(&parsed.into()))
    }

    pub(super) fn default_option_value(&self) -> Option<OptionValue> {
        self.kind.parse(self.default).ok()
    }

    /// Reads a value of the admin API; `None` for one that restores the default.
    ///
    /// # Errors
    /// The value has another type. The message never repeats a secret.
    pub fn read(&self, value: &Value) -> Result<Option<SettingValue>, String> {
        let parsed = match value {
            Value::Null => return Ok(None),
            Value::String(text) if text.is_empty() => return Ok(None),
            Value::String(text) => OptionValue::Text(text.clone()),
            // The type errors below can quote the value, which would reveal a secret.
            _ if self.is_secret => return Err("must be a string".to_owned()),
            Value::Bool(flag) => OptionValue::Flag(*flag),
            Value::Number(number) => {
                OptionValue::Number(number.as_u64().ok_or_else(|| self.kind.mismatch_message(number))?)
            }
            Value::Array(items) => {
                let texts: Option<Vec<String>> = items.iter().map(|item| item.as_str().map(str::to_owned)).collect();
                OptionValue::List(texts.ok_or_else(|| self.kind.mismatch_message("an array with non-string values"))?)
            }
            Value::Object(_) => return Err(self.kind.mismatch_message("an object")),
        };
        self.kind.check(parsed).map(|parsed| Some(parsed.into())).map_err(|problem| match self.kind {
            // Forms can translate this message, unlike that of the configuration file.
            OptionKind::Number { min, max, .. } => format!("must be a whole number from {min} to {max}"),
            _ => problem,
        })
    }
}

/// A value as the admin API represents it.
pub fn to_json(value: &SettingValue) -> Value {
    match value {
        SettingValue::Text(text) => json!(text),
        SettingValue::Flag(flag) => json!(flag),
        SettingValue::Number(number) => json!(number),
        SettingValue::List(items) => json!(items),
    }
}
