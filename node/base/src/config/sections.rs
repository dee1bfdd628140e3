//! Applies the option tables to the sections of the replicated settings, so that they are validated exactly as the
//! configuration file is.

use std::collections::BTreeMap;
use std::path::PathBuf;

use symbolon_core::config::{Upstream, UpstreamAuthMethod, UpstreamProtocol};
use symbolon_core::fault::Invalid;
use symbolon_core::state::{SectionName, SectionSettings, SettingValue};

use super::fields::{SectionField, fields};
use super::options::{self, OptionValue};
use super::suspect_characters::{self, CharSeverity};
use super::upstreams::{self, GITHUB_URL, UpstreamDraft};
use super::{ProblemLocation, Settings, directory, integrations, notifications};

impl From<SettingValue> for OptionValue {
    fn from(value: SettingValue) -> OptionValue {
        match value {
            SettingValue::Text(text) => OptionValue::Text(text),
            SettingValue::Flag(flag) => OptionValue::Flag(flag),
            SettingValue::Number(number) => OptionValue::Number(number),
            SettingValue::List(items) => OptionValue::List(items),
        }
    }
}

impl From<OptionValue> for SettingValue {
    fn from(given: OptionValue) -> SettingValue {
        match given {
            OptionValue::Text(text) => SettingValue::Text(text),
            OptionValue::Flag(flag) => SettingValue::Flag(flag),
            OptionValue::Number(number) => SettingValue::Number(number),
            OptionValue::List(items) => SettingValue::List(items),
        }
    }
}

/// Gives equivalent settings one form, because the core compares and merges them key by key. Defaults are removed.
///
/// # Errors
/// The first key whose value is invalid by itself.
pub fn normalize(section: &SectionName, settings: &mut SectionSettings) -> Result<(), Invalid> {
    for (key, value) in &mut settings.values {
        match value {
            SettingValue::Text(text) if key == "ca" && !text.trim().is_empty() => {
                *text = text.trim().replace("\r\n", "\n") + "\n";
            }
            SettingValue::Text(text) => *text = text.trim().to_owned(),
            SettingValue::List(items) => items.iter_mut().for_each(|item| *item = item.trim().to_owned()),
            SettingValue::Flag(_) | SettingValue::Number(_) => {}
        }
    }
    let is_empty = |value: &SettingValue| match value {
        SettingValue::Text(text) => text.is_empty(),
        SettingValue::List(items) => items.is_empty(),
        SettingValue::Flag(_) | SettingValue::Number(_) => false,
    };
    settings.values.retain(|key, value| key == "allowed_groups" || !is_empty(value));
    match section {
        SectionName::Upstream(_) => normalize_upstream(section, settings)?,
        SectionName::Directory => {
            if let Some(SettingValue::List(items)) = settings.values.get_mut("groups") {
                let normalized: Result<_, String> =
                    items.iter().map(|item| directory::normalize_group(item)).collect();
                *items = normalized.map_err(|problem| Invalid::new("groups", problem))?;
            }
        }
        SectionName::Keycloak => {
            if let Some(SettingValue::Text(base)) = settings.values.get_mut("base_url") {
                base.truncate(base.trim_end_matches('/').len().max(1));
            }
        }
        SectionName::Provisioning(_) | SectionName::Webhook(_) | SectionName::ScimSource(_) => {
            integrations::normalize(section, settings)?
        }
        SectionName::Notifications => {
            if let Some(SettingValue::List(emails)) = settings.values.get_mut("emails") {
                emails.sort();
                emails.dedup();
            }
        }
        SectionName::Mail | SectionName::Pages | SectionName::General(_) => {}
    }
    remove_defaults(section, settings);
    Ok(())
}

fn normalize_upstream(section: &SectionName, settings: &mut SectionSettings) -> Result<(), Invalid> {
    let mut upstream = Upstream::default();
    for (field, given) in configured_values(section, settings)? {
        let set = upstreams::find_field(field.key).and_then(|known| (known.set)(&mut upstream, given));
        set.map_err(|problem| Invalid::new(field.key, problem))?;
    }
    for (key, value) in upstream_values(&upstream) {
        settings.values.entry(key).and_modify(|given| *given = value);
    }
    settings.secrets.entry("client_secret".to_owned()).and_modify(|given| given.clone_from(&upstream.client_secret));
    Ok(())
}

fn remove_defaults(section: &SectionName, settings: &mut SectionSettings) {
    // This key states who may join through a provider, even if it has its default value.
    let admission_key = if settings.allowed_groups().is_some() { "allowed_groups" } else { "new_users" };
    for field in fields(section).into_iter().filter(|field| field.key != admission_key) {
        let is_github_url = field.key == "base_url" && matches!(section, SectionName::Upstream(_));
        let default = is_github_url.then(|| OptionValue::Text(GITHUB_URL.to_owned()));
        let is_default =
            |value: &SettingValue| [default, field.default_option_value()].contains(&Some(value.clone().into()));
        if settings.values.get(field.key).is_some_and(is_default) {
            settings.values.remove(field.key);
        }
    }
}

/// The keys that are set, except uploads, each checked against its type. Keys of a newer release are ignored.
fn configured_values(
    section: &SectionName,
    settings: &SectionSettings,
) -> Result<Vec<(SectionField, OptionValue)>, Invalid> {
    let mut all = Vec::new();
    for field in fields(section).into_iter().filter(|field| field.upload.is_none()) {
        let given = match field.is_secret {
            true => settings.secrets.get(field.key).cloned().map(OptionValue::Text),
            false => settings.values.get(field.key).cloned().map(OptionValue::from),
        };
        let Some(given) = given else { continue };
        let given = field.kind.check(given).map_err(|problem| Invalid::new(field.key, problem))?;
        let strings: Vec<&str> = match &given {
            OptionValue::Text(text) => vec![text],
            OptionValue::List(items) => items.iter().map(String::as_str).collect(),
            OptionValue::Flag(_) | OptionValue::Number(_) => Vec::new(),
        };
        let key = format!("{}.{}", table_name(section), field.key);
        if let Some((suspect, CharSeverity::Error)) =
            suspect_characters::find_in_value(&key, field.kind, &strings, &strings.concat())
        {
            return Err(Invalid::new(field.key, format!("the value contains {suspect}")));
        }
        all.push((field, given));
    }
    Ok(all)
}

/// The name of the section's table in the configuration file.
pub(super) fn table_name(section: &SectionName) -> &'static str {
    match section {
        SectionName::Mail => "mail",
        SectionName::Directory => "directory",
        SectionName::Pages => "pages",
        SectionName::Keycloak => "keycloak",
        SectionName::Notifications => "notifications",
        SectionName::General(section) => section.name(),
        SectionName::Upstream(_) => upstreams::SECTION,
        SectionName::Provisioning(_) => "provisioning",
        SectionName::Webhook(_) => "webhook",
        SectionName::ScimSource(_) => "scim",
    }
}

/// The configuration that a file with only this section would give. Its other sections are blank.
///
/// # Errors
/// The first key whose value is invalid or contradicts another.
pub fn parse(section: &SectionName, settings: &SectionSettings) -> Result<Settings, Invalid> {
    let (mut parsed, given) = (Settings::blank(), configured_values(section, settings)?);
    if let SectionName::Upstream(name) = section {
        return parse_upstream(name, given, &mut parsed).map(|()| parsed);
    }
    if *section == SectionName::Keycloak {
        return settings.check_keycloak().map(|()| parsed);
    }
    if *section == SectionName::Notifications {
        return notifications::check(settings).map(|()| parsed);
    }
    if section.is_integration() {
        return integrations::check(section, settings).map(|()| parsed);
    }
    if let SectionName::General(_) = section {
        return Ok(parsed);
    }
    let prefix = format!("{}.", table_name(section));
    for option in options::all() {
        let Some(key) = option.key.strip_prefix(&prefix) else { continue };
        let given = given.iter().find(|(field, _)| field.key == key).map(|(_, given)| Ok(given.clone()));
        let given = given.unwrap_or_else(|| option.kind.parse(option.default.unwrap_or_default()));
        given.and_then(|given| (option.set)(&mut parsed, given)).map_err(|problem| reword_error(key, &problem))?;
    }
    let ca = Some(settings.text("ca").to_owned()).filter(|ca| !ca.is_empty());
    (parsed.mail.ca_pem, parsed.directory.ca_pem) = (ca.clone(), ca);
    let required = ["urls", "people"].into_iter().find(|key| !settings.values.contains_key(*key));
    if let Some(key) = required.filter(|_| *section == SectionName::Directory) {
        return Err(Invalid::new(key, "is required"));
    }
    match parsed.directory.find_conflicts().into_iter().chain(parsed.mail.find_conflicts()).next() {
        Some((key, problem)) => Err(reword_error(key.strip_prefix(&prefix).unwrap_or(key), &problem)),
        None => Ok(parsed),
    }
}

fn parse_upstream(name: &str, given: Vec<(SectionField, OptionValue)>, parsed: &mut Settings) -> Result<(), Invalid> {
    let mut draft = UpstreamDraft::new(ProblemLocation::File { path: PathBuf::new(), line: None });
    let given = given.into_iter().map(|(field, given)| (field.key, given));
    for (key, given) in given.chain([("name", OptionValue::Text(name.to_owned()))]) {
        let set = upstreams::find_field(key).and_then(|field| draft.set_field(field, given));
        set.map_err(|problem| Invalid::new(key, problem))?;
    }
    if let Some(invalid) = draft.find_invalid_field() {
        return Err(invalid);
    }
    // Only a duplicate name remains to be found.
    draft.add_to_settings(parsed).pop().map_or(Ok(()), |problem| Err(Invalid::new("name", problem.message)))
}

/// Rewords an error of the configuration file's parser for the replicated settings, in which a key contains the
/// secret itself.
fn reword_error(key: &str, problem: &str) -> Invalid {
    let problem = problem.replace(" and mail.password_file", "").replace(".password_file", ".password");
    Invalid::new(key.trim_end_matches("_file").to_owned(), problem)
}

/// The keys that describe a provider, including those with default values.
fn upstream_values(upstream: &Upstream) -> BTreeMap<String, SettingValue> {
    use SettingValue::{Flag, List};
    let text = |text: &str| SettingValue::Text(text.to_owned());
    let pairs = |pairs: &[(String, String)]| List(pairs.iter().map(|(from, to)| format!("{from} = {to}")).collect());
    let protocol = match upstream.protocol {
        UpstreamProtocol::OpenId => "oidc",
        UpstreamProtocol::OAuth2 => "oauth2",
        UpstreamProtocol::GitHub => "github",
    };
    let auth_method = match upstream.auth_method {
        None => "auto",
        Some(UpstreamAuthMethod::SecretBasic) => "client_secret_basic",
        Some(UpstreamAuthMethod::SecretPost) => "client_secret_post",
    };
    let values = [
        ("title", text(&upstream.title)),
        ("issuer", text(&upstream.issuer)),
        ("type", text(protocol)),
        ("client_id", text(&upstream.client_id)),
        ("token_endpoint_auth_method", text(auth_method)),
        ("scopes", List(upstream.scopes.clone())),
        ("new_users", Flag(upstream.adds_users)),
        ("trust_email", Flag(upstream.trusts_email)),
        ("groups_claim", text(&upstream.groups_claim)),
        ("groups", pairs(&upstream.groups)),
        ("allowed_groups", List(upstream.allowed_groups.clone())),
        ("claims", pairs(&upstream.claims)),
        ("response_mode", text(if upstream.uses_form_post { "form_post" } else { "query" })),
        ("userinfo", Flag(!upstream.skips_userinfo)),
        ("require_nonce", Flag(!upstream.allows_missing_nonce)),
        ("pkce", Flag(!upstream.skips_pkce)),
        ("authorization_endpoint", text(&upstream.authorization_endpoint)),
        ("token_endpoint", text(&upstream.token_endpoint)),
        ("userinfo_endpoint", text(&upstream.userinfo_endpoint)),
        ("base_url", text(&upstream.base_url)),
    ];
    values.into_iter().map(|(key, value)| (key.to_owned(), value)).collect()
}

/// A section as this node's file and environment set it.
#[derive(Debug, Default)]
pub struct LocalSection {
    /// The normalized values, and the secrets that are given directly.
    pub settings: SectionSettings,
    /// The files with the contents of the remaining keys.
    pub files: BTreeMap<&'static str, PathBuf>,
}

impl Settings {
    /// The sections of the replicated settings that this configuration overrides.
    pub fn local_sections(&self) -> BTreeMap<SectionName, LocalSection> {
        // A connection that only lists the hosts of nodes leaves the choice of the users' directory to the cluster.
        let tables = [SectionName::Mail, SectionName::Directory, SectionName::Pages].into_iter();
        let tables = tables.filter(|name| *name != SectionName::Directory || !self.directory.people.is_empty());
        let mut sections: BTreeMap<_, _> = tables.map(|name| (name.clone(), self.local_section(&name))).collect();
        sections.retain(|_, local| local.settings != SectionSettings::default() || !local.files.is_empty());
        for upstream in &self.upstreams {
            let name = SectionName::Upstream(upstream.name.clone());
            let mut local = LocalSection::default();
            local.settings.values = upstream_values(upstream);
            local.settings.values.retain(|key, _| key != "issuer" || upstream.protocol != UpstreamProtocol::GitHub);
            if upstream.allowed_groups.is_empty() && !upstream.admits_no_one {
                local.settings.values.remove("allowed_groups");
            }
            remove_defaults(&name, &mut local.settings);
            match self.upstream_secret_files.get(&upstream.name).filter(|_| upstream.client_secret.is_empty()) {
                Some(path) => drop(local.files.insert("client_secret", path.clone())),
                None => {
                    drop(local.settings.secrets.insert("client_secret".into(), upstream.client_secret.to_string()))
                }
            }
            sections.insert(name, local);
        }
        sections
    }

    fn local_section(&self, section: &SectionName) -> LocalSection {
        let mut local = LocalSection::default();
        let base = self.file.with_file_name("");
        let given = |key: &str| self.given.get(format!("{}.{key}", table_name(section)).as_str());
        let text = |key: &str| given(key).map(|given| given.clone().into_text()).filter(|text| !text.is_empty());
        for field in fields(section) {
            if !field.is_secret && field.upload.is_none() {
                let value = given(field.key).map(|given| (field.key.to_owned(), given.clone().into()));
                local.settings.values.extend(value);
            } else if let Some(secret) = text(field.key).filter(|_| field.is_secret) {
                local.settings.secrets.insert(field.key.to_owned(), secret);
            } else if let Some(path) = text(field.key).or_else(|| text(&format!("{}_file", field.key))) {
                local.files.insert(field.key, base.join(path));
            }
        }
        // The file's parser has accepted these values.
        normalize(section, &mut local.settings).ok();
        local
    }
}
