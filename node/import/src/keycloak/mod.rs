//! Reads a Keycloak realm, as `kc.sh export` or the admin console's partial export writes it.

mod attributes;
mod clients;
mod comparison;
mod credentials;
mod defaults;
mod files;
mod flows;
mod groups;
mod legacy;
mod mappers;
mod mapping;
mod model;
mod redirects;
mod rename;
mod repair;
mod roles;
mod scopes;
#[cfg(test)]
mod tests;
mod tokens;
mod users;
mod verdict;

use std::collections::BTreeSet;

use serde_json::Value;
use symbolon_api::import::{ImportOptions, Note, Records};

use self::files::Export;
use self::model::{NamedEntry, non_empty};
pub use self::rename::rename_client_references;
pub use self::repair::{RealmRepair, RecordIndex, RepairEdit};
pub use self::verdict::{AppComparison, ComparisonOutcome, Difference, RealmComparison};
use crate::{InputFile, MAX_ERRORS, ParseResult, ParsedExport, note_at};

/// How a realm is translated.
#[derive(Default)]
pub struct RealmOptions {
    /// The realm, if the files contain several.
    pub realm: Option<String>,
    /// Whether client secrets that a node would refuse are imported as hashes.
    pub allows_short_secrets: bool,
    /// Whether apps that cannot keep a secret may omit PKCE, if Keycloak allowed it.
    pub allows_no_pkce: bool,
    /// The records that the node will rename or skip.
    pub import: ImportOptions,
    /// The cluster's administrator group, which apps did not receive from Keycloak.
    pub admin_group: Option<String>,
    /// The cluster's groups, which keep their attributes if an imported group joins them.
    pub groups: BTreeSet<String>,
}

/// Reads the only realm in the files. The master realm is ignored if there is another one.
pub fn read(files: &[InputFile]) -> ParseResult {
    read_realm(files, None)
}

/// Reads the named realm, or without a name, the same one as [`read`].
pub(crate) fn read_realm(files: &[InputFile], realm: Option<&str>) -> ParseResult {
    translate_realm(files, &RealmOptions { realm: realm.map(str::to_owned), ..RealmOptions::default() })
        .map(|(source, _)| source)
}

/// Reads a realm, and predicts what changes for its apps. The notes repeat each app's differences.
///
/// # Errors
/// At most [`MAX_ERRORS`] errors in the files.
pub fn translate_realm(
    files: &[InputFile],
    options: &RealmOptions,
) -> Result<(ParsedExport, RealmComparison), Vec<Note>> {
    convert_export(files::load(files, options.realm.as_deref())?, options)
}

/// Prepares the repair of a cluster that imported these files without claim mappings. Also returns the realm's name.
///
/// # Errors
/// At most [`MAX_ERRORS`] errors in the files.
pub fn prepare_repair(
    files: &[InputFile],
    options: &RealmOptions,
) -> Result<(String, RealmRepair, RealmComparison), Vec<Note>> {
    let export = files::load(files, options.realm.as_deref())?;
    let (name, legacy) = (export.url_name(), legacy::LegacyImport::new(&export));
    let (source, comparison) = convert_export(export, options)?;
    Ok((name, RealmRepair::new(legacy, source.records, &options.import.map_apps), comparison))
}

fn convert_export(
    mut export: Export<'_>,
    options: &RealmOptions,
) -> Result<(ParsedExport, RealmComparison), Vec<Note>> {
    let mut report = Diagnostics::default();
    report_settings(&export, &mut report);
    defaults::apply_defaults(&mut export);
    let (export, flow) = (&export, &flows::browser_flow(&export.realm));
    let (scopes, roles) = (&scopes::RealmScopes::new(&export.realm), &roles::RoleGraph::new(export));
    let groups = &groups::GroupTree::new(export, scopes, &mut report);
    let mappings = &mappers::RealmMappings::new(export, scopes, roles, groups);
    let (role_sets, restricted_apps) = Default::default();
    let mut context =
        RealmContext { export, options, flow, scopes, mappings, roles, groups, role_sets, restricted_apps };
    for user in export.all_users().filter(|user| user.service_account_client_id.is_none()) {
        context.role_sets.insert(context.effective_roles(user));
    }
    context.restricted_apps = clients::restricted_app_ids(&context);
    let groups = groups.nodes.iter().map(|group| context.convert_group(group, &mut report)).collect();
    let users = context.convert_users(&mut report);
    let (apps, scopes, verdicts) = clients::convert(&context, &mut report);
    if !report.errors.is_empty() {
        return Err(report.errors);
    }
    if users.iter().flat_map(|user| &user.passkeys).any(|passkey| passkey.rp_id.is_none()) {
        let message =
            "passkeys work only if the issuer URL has Keycloak's host name, which the export does not contain";
        report.add_note(&format!("{}, passkeys", export.file), message);
    }
    let records = Records { scopes, groups, apps, users };
    let source =
        ParsedExport { records, notes: report.notes, realm: Some(export.url_name()), ..ParsedExport::default() };
    Ok((source, RealmComparison { verdicts, common_differences: verdict::server_differences() }))
}

/// The realm data that the conversions of users and of clients share.
struct RealmContext<'a> {
    export: &'a Export<'a>,
    flow: &'a flows::BrowserFlow,
    scopes: &'a scopes::RealmScopes<'a>,
    mappings: &'a mappers::RealmMappings<'a>,
    roles: &'a roles::RoleGraph<'a>,
    groups: &'a groups::GroupTree<'a>,
    options: &'a RealmOptions,
    /// The distinct sets of roles that users have.
    role_sets: BTreeSet<roles::RoleSet<'a>>,
    /// The apps that do not admit every user who has signed in.
    restricted_apps: BTreeSet<&'a str>,
}

/// The notes and errors of one import.
#[derive(Default)]
struct Diagnostics {
    notes: Vec<Note>,
    errors: Vec<Note>,
    facts: comparison::RealmObservations,
}

impl Diagnostics {
    fn add_note(&mut self, location: &str, message: impl Into<String>) {
        self.notes.push(note_at(location, message));
    }

    fn add_error(&mut self, location: &str, message: impl Into<String>) {
        if self.errors.len() < MAX_ERRORS {
            self.errors.push(note_at(location, message));
        }
    }
}

/// Reports the realm's settings that are not imported.
fn report_settings(export: &Export<'_>, report: &mut Diagnostics) {
    let (realm, file) = (&export.realm, export.file);
    for name in &export.others {
        report.add_note(&format!("realm {name}"), "this realm is not imported: select it with --realm");
    }
    if export.url_name() != export.name {
        let name = export.url_name();
        report.add_note(file, format!("the realm's name in URLs is now {name}: update the issuer URL in each app"));
    }
    if let Some(url) = realm.attributes.get("frontendUrl") {
        let message = "this URL is part of the realm's issuer: unless it is the cluster's issuer URL, set it with \
                       `symbolon settings set keycloak base_url=URL`";
        report.add_note(&format!("{file}, frontend URL {url}"), message);
    }
    let settings = [
        (
            true,
            "sessions, tokens, consents, signing keys, themes and realm settings are not imported: users must sign in \
             again",
        ),
        (
            export.all_users().all(|user| user.service_account_client_id.is_some()),
            "the export has no users. The admin console omits users and secrets: use `kc.sh export --dir DIRECTORY`, \
             and import the whole directory",
        ),
        (realm.repeats_key, "a JSON key is repeated: as in Keycloak, only its last value is used"),
        (true, "users added later get no default roles, such as offline_access: grant them through a group"),
        (realm.registration_allowed == Some(true), "self-registration is not imported: use invitation links"),
        (non_empty(realm.password_policy.as_ref()).is_some(), "the password policy is not imported: set it again"),
        (realm.smtp_server.get("host").is_some(), "the mail server is not imported: configure it again"),
        (!realm.default_groups.is_empty(), "default groups for new users are not imported: set them on invitations"),
    ];
    for (_, message) in settings.into_iter().filter(|(applies, _)| *applies) {
        report.add_note(file, message);
    }
    let stores = realm.components.as_ref().and_then(|all| all.get("org.keycloak.storage.UserStorageProvider"));
    let lists: [(&str, &[NamedEntry], &str); 5] = [
        ("OAuth client", &realm.oauth_clients, "move it to the list clients"),
        ("identity provider", &realm.identity_providers, "add it as an upstream provider"),
        ("user federation provider", stores.map_or(&[], |stores| stores), "connect the directory again"),
        ("organization", &realm.organizations, "use a group instead"),
        (
            "client policy",
            realm.client_policies.as_ref().map_or(&[], |all| &all.policies),
            "review each app's settings",
        ),
    ];
    for (kind, entries, remedy) in lists {
        for entry in entries.iter().filter(|entry| entry.enabled != Some(Value::Bool(false))) {
            let name = entry.alias.as_deref().or(entry.name.as_deref()).unwrap_or_default();
            report.add_note(&format!("{file}, {kind} {name}"), format!("the {kind} is not imported: {remedy}"));
        }
    }
}
