//! Finds invisible characters and typographic quotes in configuration values, and decides whether each is an error, a
//! warning, or harmless.

use std::path::{Path, PathBuf};

use symbolon_core::characters::SuspiciousChar;

use super::Settings;
use super::options::OptionKind;
use crate::crypto::secret_text;

/// Options of the directory that are always ASCII. The others contain names from the directory.
const ASCII_DIRECTORY_OPTIONS: [&str; 4] = ["urls", "login", "id", "nodes_attributes"];
/// Options with names that only have to equal a name elsewhere, which may contain the same character.
const NAME_OPTIONS: [&str; 11] = [
    "cluster.name",
    "node.name",
    "gossip.allowed_nodes",
    "users.admin_group",
    "users.helper_group",
    "pages.help",
    "mail.user",
    "upstream.groups",
    "upstream.allowed_groups",
    "provisioning.groups",
    "scim.groups",
];
/// Larger secret files are not examined.
const MAX_SECRET_FILE_BYTES: u64 = 4096;

/// How a suspicious character is treated in a value that is otherwise valid.
pub(super) enum CharSeverity {
    Error,
    /// The value may work as it is, because it only has to equal a value elsewhere.
    Warning,
    /// The value is a path, which is accepted if this part of it exists.
    ErrorUnlessExists(PathBuf),
}

/// The first suspicious character in the strings of an option's value. `source` is the value as it was written.
pub(super) fn find_in_value(
    key: &str,
    kind: OptionKind,
    strings: &[&str],
    source: &str,
) -> Option<(SuspiciousChar, CharSeverity)> {
    strings.iter().find_map(|string| {
        let string = part_to_check(key, string)?;
        Some((SuspiciousChar::in_identifier(string, source)?, severity_for(key, kind, string)))
    })
}

/// Like [`find_in_value`], for an environment variable. Docker's `--env-file` also leaves straight quotes in the
/// value.
pub(super) fn find_in_variable(
    key: &str,
    kind: OptionKind,
    strings: &[&str],
    source: &str,
) -> Option<(SuspiciousChar, CharSeverity)> {
    let quoted = |string: &&str| {
        Some((SuspiciousChar::unremoved_quote(part_to_check(key, string)?)?, severity_for(key, kind, string)))
    };
    find_in_value(key, kind, strings, source).or_else(|| strings.iter().chain([&source]).find_map(quoted))
}

/// The part of a value that must not contain suspicious characters; `None` for text that is only displayed.
fn part_to_check<'a>(key: &str, value: &'a str) -> Option<&'a str> {
    match key {
        "pages.name" | "upstream.title" => None,
        "pages.help" => Some(value.trim()).filter(|help| !help.contains(' ') && help.contains(['/', '@'])),
        "mail.from" => value.rsplit('<').next().map(str::trim),
        // The setters of these options remove the same characters.
        "mail.server" | "mail.user" | "upstream.issuer" => Some(value.trim()),
        "upstream.client_id" | "upstream.client_secret" => Some(super::upstreams::trim_pasted(value)),
        _ if is_secret(key) => Some(secret_text::trim_value(value)),
        _ => Some(value),
    }
}

fn is_secret(key: &str) -> bool {
    key.ends_with("password") || key.ends_with("secret") || key.ends_with("refresh_token")
}

fn severity_for(key: &str, kind: OptionKind, value: &str) -> CharSeverity {
    let is_from_directory =
        key.strip_prefix("directory.").is_some_and(|name| !ASCII_DIRECTORY_OPTIONS.contains(&name));
    if kind == OptionKind::Path || key == "pages.texts" {
        let is_suspect = |path: &&Path| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            SuspiciousChar::in_identifier(&name, &name).is_some()
        };
        let full_path = Path::new(value);
        CharSeverity::ErrorUnlessExists(full_path.ancestors().find(is_suspect).unwrap_or(full_path).to_owned())
    } else if NAME_OPTIONS.contains(&key) || is_from_directory || is_secret(key) {
        CharSeverity::Warning
    } else {
        CharSeverity::Error
    }
}

/// A warning for each password or secret file with a suspicious character. The secret is used unchanged, since it may
/// be correct.
pub(super) fn find_in_secret_files(settings: &Settings) -> Vec<String> {
    let files = [
        ("mail.password_file", &settings.mail.password_file),
        ("mail.oauth_client_secret_file", &settings.mail.oauth.client_secret_file),
        ("mail.oauth_refresh_token_file", &settings.mail.oauth.refresh_token_file),
        ("directory.password_file", &settings.directory.password_file),
        ("link.secret_file", &settings.link.secret_file),
        ("link.previous_secret_file", &settings.link.previous_secret_file),
    ];
    let warning = |(key, path): (&str, &Option<PathBuf>)| {
        // A pipe can be read only once.
        let path = path.as_ref().filter(|path| path.is_file())?;
        let secret = secret_text::read(path, MAX_SECRET_FILE_BYTES).ok()?;
        let secret = secret.trim_ascii();
        // Generated link secrets may be wrapped over several lines.
        let is_link = key.starts_with("link.");
        let suspect = if is_link {
            SuspiciousChar::find_invisible(secret, secret)
        } else {
            SuspiciousChar::in_identifier(secret, secret)
        }?;
        Some(format!("{key}: {}: the secret contains {suspect}", path.display()))
    };
    files.into_iter().filter_map(warning).collect()
}
