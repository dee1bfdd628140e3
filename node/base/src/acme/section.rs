//! The section `acme` as text for a new node's configuration file, and the part of it that new members inherit.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use toml::Value;

use crate::config::acme::url_host;
use crate::config::options::{self, OptionValue};
use crate::config::{self, Settings};
use crate::crypto::identity::write_atomically;
use crate::pki::pem;

/// The options that a new member inherits. A member must not be able to name a command or a file on another node, and
/// the response to a join request is not confidential.
const INHERITED_OPTIONS: [&str; 10] = [
    "enabled",
    "accept_terms",
    "names",
    "directory",
    "contact",
    "profile",
    "challenge",
    "http_listen",
    "dns_hook_timeout_s",
    "dns_wait_s",
];
/// The file for an inherited `acme.ca`, beside the configuration file.
const CA_FILE: &str = "acme-ca.pem";

/// Values for the section `acme`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct AcmeSection {
    /// By key, without the section's name.
    options: BTreeMap<String, Value>,
    /// The certificates of `acme.ca`, as PEM.
    #[serde(default)]
    ca: Option<String>,
}

impl AcmeSection {
    /// The options of these settings that differ from their defaults.
    pub fn from_settings(settings: &Settings) -> AcmeSection {
        let options = options::all().filter_map(|option| {
            let (name, given) = (option.key.strip_prefix("acme.")?, settings.given.get(option.key)?);
            let value = match given {
                OptionValue::Text(text) => Value::from(text.clone()),
                OptionValue::Flag(flag) => Value::from(*flag),
                OptionValue::Number(number) => Value::from(i64::try_from(*number).ok()?),
                OptionValue::List(items) => Value::from(items.clone()),
            };
            (option.kind.parse(option.default?).as_ref() != Ok(given)).then(|| (name.to_owned(), value))
        });
        AcmeSection { options: options.collect(), ca: None }
    }

    /// What a new member inherits from the node with these settings; `None` if that node does not use ACME.
    pub fn to_inherit(settings: &Settings) -> Option<AcmeSection> {
        let acme = Some(&settings.acme).filter(|acme| acme.enabled)?;
        let mut section = AcmeSection::from_settings(settings);
        section.options.retain(|name, _| INHERITED_OPTIONS.contains(&name.as_str()));
        // The node's own host and IP address do not apply to other nodes.
        let (own, issuer) = (url_host(&settings.address), url_host(&settings.issuer));
        if let Some(Value::Array(names)) = section.options.get_mut("names") {
            names.retain(|name| own == issuer || !name.as_str().is_some_and(|name| name.eq_ignore_ascii_case(&own)));
        }
        if acme.http_listen.is_some_and(|address| !address.ip().is_unspecified()) {
            section.options.remove("http_listen");
        }
        // Only certificates are copied, because the file might also contain a key.
        let certificates = acme.ca.as_ref().and_then(|path| pem::read_certificates(path).ok());
        section.ca = certificates.map(|all| all.iter().map(|der| certificate_pem(der)).collect());
        Some(section)
    }

    /// Sets an option, such as `challenge`.
    pub fn set(&mut self, name: &str, value: impl Into<Value>) {
        self.options.insert(name.to_owned(), value.into());
    }

    pub fn has_option(&self, name: &str) -> bool {
        self.options.contains_key(name)
    }

    /// Writes the inherited CA certificates into a node's directory, if the section refers to them.
    ///
    /// # Errors
    /// A message that names the file.
    pub fn write_ca(&self, dir: &Path) -> Result<(), String> {
        let Some(text) = self.ca.as_ref().filter(|_| !self.has_option("ca")) else { return Ok(()) };
        let path = dir.join(CA_FILE);
        write_atomically(&path, text.as_bytes(), 0o644).map_err(|problem| format!("{}: {problem}", path.display()))
    }

    /// The section for the end of a configuration file; empty if no option is set.
    pub fn to_toml(&self) -> String {
        match self.missing_option_lines(&toml::Table::new()) {
            lines if lines.is_empty() => lines,
            lines => format!("\n[acme]\n{lines}"),
        }
    }

    /// The options that are not in `present`, in the order of the documentation.
    fn missing_option_lines(&self, present: &toml::Table) -> String {
        let names = options::all().filter_map(|option| option.key.strip_prefix("acme."));
        let ca = self.ca.as_ref().map(|_| Value::from(CA_FILE));
        let line = |name: &str| {
            let value = self.options.get(name).or(ca.as_ref().filter(|_| name == "ca"))?;
            Some(format!("{name} = {value}\n"))
        };
        names.filter(|name| !present.contains_key(*name)).filter_map(line).collect()
    }

    /// Adds a member's section to the configuration file of a node that has just joined. The node's own options take
    /// precedence. Returns false if nothing was added, because the node uses plain HTTP or sets `acme.enabled` itself.
    ///
    /// # Errors
    /// The section is invalid, or the file cannot be changed.
    pub fn merge_into_config(mut self, settings: &Settings) -> Result<bool, String> {
        let path = &settings.file;
        let failed = |problem: std::io::Error| format!("{}: {problem}", path.display());
        let text = config::read_text(path).map_err(failed)?;
        let file: toml::Table = text.parse().map_err(|_| format!("{} is not valid TOML", path.display()))?;
        let present = file.get("acme").and_then(Value::as_table).cloned().unwrap_or_default();
        if settings.plain || settings.acme.enabled || present.contains_key("enabled") {
            return Ok(false);
        }
        // Filter again on receipt: a member must not be able to set a command or a file path on this node.
        self.options.retain(|name, _| INHERITED_OPTIONS.contains(&name.as_str()));
        self.ca = self.ca.filter(|_| settings.acme.ca.is_none());
        self.ca.as_ref().map(|text| pem::parse_certificates(text.as_bytes())).transpose()?;
        // Validate the inherited options on their own first, so that invalid values never reach the configuration
        // file.
        let standalone = format!("[cluster]\nissuer = {}\n{}", Value::from(settings.issuer.clone()), self.to_toml());
        config::parse(path, &standalone, []).map_err(|problems| {
            let keys: Vec<String> = problems.into_iter().filter_map(|problem| problem.key).collect();
            format!("the member sent invalid values for {}", keys.join(", "))
        })?;
        // The file is edited as text, which preserves the operator's comments and layout.
        let mut lines: Vec<String> = text.lines().map(|line| format!("{line}\n")).collect();
        match lines.iter().position(|line| line.trim_start().starts_with("[acme]")) {
            Some(header) => lines.insert(header + 1, self.missing_option_lines(&present)),
            None => lines.push(self.to_toml()),
        }
        let text = lines.concat();
        text.parse::<toml::Table>().map_err(|_| format!("{}: cannot extend the section [acme]", path.display()))?;
        self.write_ca(path.parent().unwrap_or(Path::new("")))?;
        // An atomic write would replace a symbolic link, so write to its target instead.
        let target = std::fs::canonicalize(path).map_err(failed)?;
        let mode = std::fs::metadata(&target).map_err(failed)?.permissions().mode() & 0o777;
        write_atomically(&target, text.as_bytes(), mode).map_err(failed)?;
        Ok(true)
    }
}

fn certificate_pem(der: &[u8]) -> String {
    // 48 bytes encode to the 64 characters of a PEM line.
    let lines: String = der.chunks(48).map(|chunk| STANDARD.encode(chunk) + "\n").collect();
    format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n")
}
