//! `symbolon config check`: reads every file that `serve` reads, and reports all problems at once. It starts nothing
//! and changes nothing.

use std::fmt::Display;
use std::path::Path;

use super::{Failure, identity, load_settings, print};
use symbolon_core::config::host_of;
use symbolon_server::config::{self, Settings};
use symbolon_server::crypto::provider as crypto;
use symbolon_server::date::date_time;
use symbolon_server::directory::kerberos::Keytab;
use symbolon_server::directory::{self, Ldap};
use symbolon_server::file_limit::ConnectionBudget;
use symbolon_server::i18n::Languages;
use symbolon_server::mail;
use symbolon_server::net::fetch::Fetcher;
use symbolon_server::pki::acme::AcmeCa;
use symbolon_server::pki::tls;
use symbolon_server::pki::tls::{AcmeCertificate, CertificateReport};
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::node;
use symbolon_server::runtime::ports::Clock as _;
use symbolon_server::setup::branding::Branding;
use symbolon_server::storage::backup::destination::scheduled_key;
use symbolon_server::storage::store::{EarlierVersion, STORE_VERSION};

/// The alarm about a certificate that lacks the node's or the issuer's host.
const NAME_MISMATCH_ALARM: &str = "certificate_name";

pub(super) fn run(path: &Path) -> Result<(), Failure> {
    let settings = load_settings(path).and_then(identity::with_identity_key)?;
    let problems = find_problems(&settings);
    if !problems.is_empty() {
        return Err(Failure::Usage(problems.join("\n")));
    }
    let notices: String = settings_warnings(&settings).iter().map(|notice| format!("note: {notice}\n")).collect();
    let notices = notices + &language_warnings(&settings) + &conversion_note(&settings).unwrap_or_default();
    let notices = settings.plaintext_warnings().fold(notices, |text, line| format!("{text}warning: {line}\n"));
    let (reissue_note, issues) = certificate_report(&settings);
    let warnings: String = issues.iter().map(|issue| format!("warning: tls.cert: {issue}\n")).collect();
    let (acme_note, acme_issues) = acme_report(&settings);
    let warnings = acme_note + &warnings + reissue_note.unwrap_or_default();
    let warnings = acme_issues.iter().fold(warnings, |text, issue| format!("{text}warning: acme: {issue}\n"));
    let verdict = match (issues.len(), acme_issues.len()) {
        (0, 0) => "no problems",
        (1, 0) if reissue_note.is_some() => "the node can start, and will request a new certificate",
        _ => "the node can start, but its certificate has problems",
    };
    print(&format!("{notices}{warnings}{}: {verdict}\n", path.display()))
}

/// The problems that keep a node with these settings from starting, or from using its keytab.
fn find_problems(settings: &Settings) -> Vec<String> {
    let Settings { tls_cert, tls_key, identity_file, identity_key, outgoing_ca, .. } = settings;
    let serving = || (!settings.plain).then(|| tls::load_server_tls(tls_cert, tls_key)).transpose();
    let for_clients = || tls::mtls_server_config((tls_cert, tls_key), settings.client_ca_files());
    let checks = [
        ConnectionBudget::reserve(settings).err(),
        error_message(node::load_users(settings)),
        error_message(node::load_upstreams(settings)),
        error_message(settings.link.load_secrets()),
        scheduled_key(settings).err(),
        error_message(Branding::read(settings)),
        error_message(serving()),
        settings.acme.enabled.then(|| error_message(AcmeCa::from_settings(settings))).flatten(),
        settings.mtls_listen.and_then(|_| error_message(for_clients())),
        error_message(tls::peer_client_config(settings.gossip_ca.as_deref())),
        error_message(Fetcher::new(outgoing_ca.as_deref(), settings.calls_private_addresses)),
        error_message(Ldap::from_settings(&settings.directory)),
        error_message(directory::kerberos::acceptor(settings)),
        describe_keytab(settings).and_then(Result::err),
        error_message(mail::SmtpRelay::from_settings(settings)),
        error_message(symbolon_server::crypto::identity::load(
            identity_file,
            identity_key.as_ref(),
            &crypto::production(),
        )),
        error_message(node::load_cluster_file(settings)),
        error_message(directory::load_saved(&settings.hosts_file()))
            .map(|problem| format!("{}: {problem}", settings.hosts_file().display())),
    ];
    let mut problems: Vec<String> = checks.into_iter().flatten().collect();
    // Two ports may use one file, and then the same problem is found twice.
    problems.dedup();
    problems
}

/// A note if the next start converts the database, which cannot be undone.
fn conversion_note(settings: &Settings) -> Option<String> {
    let path = settings.database_file();
    let version = EarlierVersion::of_file(&path)?;
    Some(format!(
        "note: the next start converts {path} from store version {from} to {STORE_VERSION}, and keeps a copy as \
         {path}.{suffix}, which needs as much free space. The previous release cannot open the converted database, \
         so a downgrade needs the backups: back up every node first\n",
        path = path.display(),
        from = version as u32,
        suffix = version.suffix(),
    ))
}

/// A description of the keys for Kerberos sign-in, or the problem with them. `None` if no keytab is configured.
fn describe_keytab(settings: &Settings) -> Option<Result<String, String>> {
    let (path, host) = (settings.kerberos_keytab.as_ref()?, host_of(&settings.issuer));
    let described = Keytab::read(path).and_then(|keytab| keytab.describe_service(&host));
    let located = |text: String| format!("kerberos.keytab: {}: {text}", path.display());
    Some(described.map(located).map_err(located))
}

/// A note if the node will replace a certificate that lacks a host, and the reasons why clients reject the certificate,
/// or soon will.
fn certificate_report(settings: &Settings) -> (Option<&'static str>, Vec<String>) {
    let report = if settings.plain { None } else { CertificateReport::from_file(settings) };
    let Some(report) = report else { return (None, Vec::new()) };
    let issues = report.problems(SystemClock::default().now().wall);
    let lacks_host = issues.iter().any(|(name, _)| *name == NAME_MISMATCH_ALARM);
    let note = (lacks_host && report.ca_key_id().is_some() && !settings.tls_offline_ca).then_some(
        "note: tls.cert: after a restart, the node replaces this certificate automatically, as soon as a node with \
         the CA key (tls/ca.key) runs with the same issuer URL\n",
    );
    (note, issues.into_iter().map(|(_, detail)| detail).collect())
}

/// A line about the ACME certificate, which may be empty, and the problems with it. The CA is not contacted.
fn acme_report(settings: &Settings) -> (String, Vec<String>) {
    let acme = &settings.acme;
    if !acme.enabled {
        let note = "note: the section [acme] has no effect, because acme.enabled is false\n";
        return (if acme.accepts_terms { note.to_owned() } else { String::new() }, Vec::new());
    }
    let (names, mut issues) = (acme.names.join(", "), Vec::from_iter(acme.blocking_problem()));
    let stored = AcmeCertificate::read(&settings.acme_certificate_file()).unwrap_or_else(|problem| {
        issues.push(format!("{problem}; the node will order a new certificate"));
        None
    });
    let mut note = match stored.filter(|certificate| certificate.has_names(&acme.names)) {
        Some(AcmeCertificate { judged, .. }) => {
            issues.extend(judged.problems(SystemClock::default().now().wall).into_iter().map(|(_, detail)| detail));
            format!("note: acme: the certificate for {names} expires on {}\n", date_time(judged.expires_at()))
        }
        None => format!("note: acme: no certificate for {names} yet; the node orders one from {}\n", acme.directory),
    };
    if !settings.has_acme_issuer() {
        note += "note: acme.names does not include the issuer's host, so users and apps see tls.cert there\n";
    }
    (note, issues)
}

/// Warnings about settings with which a node starts, but which are probably unintended.
fn settings_warnings(settings: &Settings) -> Vec<String> {
    let mut notices = settings.notices.clone();
    match describe_keytab(settings) {
        None if !settings.directory.kerberos_realm.is_empty() => {
            notices.push("directory.kerberos_realm has no effect on this node without kerberos.keytab".to_owned());
        }
        keytab => notices.extend(keytab.and_then(Result::ok)),
    }
    let (users, warnings) = node::users_with_warnings(settings).unwrap_or_default();
    notices.extend(warnings.iter().map(ToString::to_string));
    notices.extend(ConnectionBudget::reserve(settings).ok().and_then(|budget| budget.shortage(settings)));
    let administers = |groups: &std::collections::BTreeSet<String>| groups.contains(&settings.admin_group);
    // A node that joins starts with an empty file, and receives the administrators from its peers.
    let has_joined = users.is_empty() && (node::knows_its_peers(settings) || settings.invitation_file().exists());
    if settings.users_file.is_some() && !has_joined && !users.iter().any(|user| administers(&user.groups)) {
        let hint = config::suggest_admin_group(settings, &users)
            .map(|group| format!("; the file contains the group {group:?}"));
        let (wanted, hint) = (&settings.admin_group, hint.unwrap_or_default());
        notices.push(format!(
            "no user in users.file belongs to the administrator group {wanted:?} (users.admin_group){hint}"
        ));
    }
    let judged = if settings.plain { None } else { CertificateReport::from_file(settings) };
    if let Some(name) = judged.as_ref().and_then(CertificateReport::unknown_issuer) {
        notices.push(format!(
            "tls.cert: the certificate's issuer, {name}, is neither in the file nor in this host's trust \
             store. Clients must trust it. If it is an intermediate CA, append its certificate to the \
             file"
        ));
    }
    notices
}

/// One line for each key in the language files that is ignored.
fn language_warnings(settings: &Settings) -> String {
    let Ok(languages) = Languages::read(&settings.pages_texts) else { return String::new() };
    languages.warnings().iter().map(|warning| format!("warning: {warning}\n")).collect()
}

fn error_message<T, E: Display>(outcome: Result<T, E>) -> Option<String> {
    outcome.err().map(|problem| problem.to_string())
}
