//! Tests a settings section on this node, by contacting the servers that the section names.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use symbolon_base::config::{DirectorySettings, MailSettings};
use symbolon_base::formats::urls;
use symbolon_base::net::fetch;
use symbolon_base::ports::{ProbeReport, Workload};
use symbolon_core::config::Upstream;
use symbolon_core::oauth::{ProbeStep, probe_upstream};
use symbolon_core::state::{GeneralSection, SectionName};
use symbolon_core::uri;
use zeroize::{Zeroize, Zeroizing};

use crate::app::App;
use crate::ops;
use crate::ops::alarms::test_notifications;
use crate::pages::mails::{MailKind, Recipient};
use crate::settings::candidate::SectionCandidate;
use crate::tasks::delivery::{provisioning, webhooks};

/// The time for all checks of one node.
const TIMEOUT: Duration = Duration::from_secs(7);
/// Shorter secrets are not redacted: they occur in unrelated text, where a redaction would reveal them.
const MIN_REDACTED_BYTES: usize = 6;
const VALID_MESSAGE: &str = "the settings are valid, and this node supports them";
const NOT_CONFIGURED: &str = "this section is not configured on this node";

/// What a node is asked to test.
#[derive(Serialize, Deserialize)]
pub(crate) struct ProbeRequest {
    pub section: String,
    /// The encoded [`SectionCandidate`], with its secrets. `None` if only configuration files set the section.
    pub candidate: Option<String>,
    /// Whether a node that overrides the section tests its own values instead of the candidate.
    pub tests_current: bool,
    /// A username to look up in the directory.
    pub user: Option<String>,
}

impl Drop for ProbeRequest {
    fn drop(&mut self) {
        self.candidate.zeroize();
    }
}

/// Tests a section on this node. If `to` is given, the node also sends a test email to that address.
pub(crate) async fn run(app: &App, request: &ProbeRequest, to: Option<String>) -> ProbeReport {
    let overridden = SectionName::parse(&request.section).filter(|name| app.handle.view().is_overridden(name));
    let candidate = match (&overridden, &request.candidate) {
        (Some(name), _) if request.tests_current => {
            let (settings, name) = (app.settings.clone(), name.clone());
            app.blocking_pool
                .compute_as(Workload::ConfiguredFiles, move || settings.local_candidate(&name))
                .await
                .unwrap_or(Ok(None))
        }
        (_, encoded) => encoded.as_ref().map(|encoded| SectionCandidate::from_bytes(encoded.as_bytes())).transpose(),
    };
    let sends_email = to.is_some();
    let mut report = match candidate {
        Ok(Some(candidate)) => check_with_timeout(app, &candidate, request.user.clone(), to).await,
        Ok(None) => single_result(Err(NOT_CONFIGURED.to_owned())),
        Err(invalid) => single_result(Err(invalid.to_string())),
    };
    // A mail server that accepts the sender can still reject every recipient or message.
    if request.tests_current
        && !report.has_failed
        && let Some(section) = SectionName::parse(&request.section)
        && (section != SectionName::Mail || sends_email)
    {
        app.health.lock().record_passed_test(&section);
    }
    report.lines.extend(overridden.map(|_| match request.tests_current {
        true => "tested the values in this node's configuration file, which overrides this section".to_owned(),
        false => {
            "saving has no effect on this node, because its configuration file overrides this section".to_owned()
        }
    }));
    report
}

async fn check_with_timeout(
    app: &App,
    candidate: &SectionCandidate,
    user: Option<String>,
    to: Option<String>,
) -> ProbeReport {
    let checks = async {
        if let Some(target) = candidate.provisioning_target() {
            provisioning::test_provisioning(app, &target).await?;
            return Ok(single_result(Ok(format!("GET {}/Users: OK", target.url))));
        }
        if let Some(webhook) = candidate.webhook() {
            return Ok(single_result(webhooks::send_test(app, webhook).await));
        }
        if let Some(emails) = candidate.alarm_emails() {
            return Ok(test_notifications(app, emails).await);
        }
        match (candidate.mail(), candidate.directory(), candidate.upstream()) {
            (Some(mail), _, _) => check_mail(app, mail, to).await,
            (_, Some(directory), _) => check_directory(app, directory, user).await,
            (_, _, Some(upstream)) => Ok(check_upstream(app, &upstream).await),
            _ if *candidate.section() == SectionName::General(GeneralSection::Backups) => {
                ops::backups::test_backup_setup(app).await.ok_or_else(|| NOT_CONFIGURED.to_owned())
            }
            _ if matches!(
                candidate.section(),
                SectionName::Pages | SectionName::Keycloak | SectionName::General(_)
            ) || candidate.section().is_integration() =>
            {
                Ok(single_result(Ok(VALID_MESSAGE.to_owned())))
            }
            _ => Err(NOT_CONFIGURED.to_owned()),
        }
    };
    let seconds = TIMEOUT.as_secs();
    let timed_out = |_| match candidate.mail() {
        Some(_) => Err(format!(
            "the mail server did not respond within {seconds} s: check mail.server, and use smtps:// if its port \
             expects TLS"
        )),
        None => Err(format!("no response within {seconds} s")),
    };
    let outcome = tokio::time::timeout(TIMEOUT, checks).await.unwrap_or_else(timed_out);
    let mut report = outcome.unwrap_or_else(|problem| single_result(Err(problem)));
    let secrets = secrets_to_redact(candidate);
    report.lines.iter_mut().for_each(|line| *line = sanitize_message(line, &secrets));
    report
}

async fn check_mail(app: &App, mail: &MailSettings, to: Option<String>) -> Result<ProbeReport, String> {
    if let Some(server) = &mail.server {
        check_host(app, &server.host).await?;
    }
    let relay = app.settings.connector().relay(mail)?;
    let mut report = single_result(match relay.clone().and_then(|relay| relay.probe()) {
        Some(probe) => probe.await,
        None => Ok(VALID_MESSAGE.to_owned()),
    });
    if let Some(to) = to.filter(|_| !report.has_failed) {
        let message = app.compose_mail(Recipient { user: String::new(), email: to.clone() }, "", &MailKind::Test);
        let sent = match relay {
            Some(relay) => relay.send(message.into()).await,
            None => app.mailer.try_once(message).await,
        };
        let accepted = |reply| format!("the mail server accepted a test email for {to}: {reply}");
        report.add(sent.map(accepted).map_err(|error| error.problem));
    }
    Ok(report)
}

async fn check_directory(
    app: &App,
    settings: &DirectorySettings,
    user: Option<String>,
) -> Result<ProbeReport, String> {
    for url in &settings.urls {
        check_host(app, urls::without_brackets(uri::host(url))).await?;
    }
    Ok(match app.settings.connector().directory(settings)?.and_then(|directory| directory.probe(user)) {
        Some(probe) => probe.await,
        None => single_result(Ok(VALID_MESSAGE.to_owned())),
    })
}

/// Validation rejects link-local addresses, but does not resolve names. HTTP requests have a guard of their own.
async fn check_host(app: &App, host: &str) -> Result<(), String> {
    match app.settings.connector().resolve(host).await.into_iter().any(fetch::is_link_local) {
        true => Err(format!("the host {host} has a link-local IP address, which is not allowed")),
        false => Ok(()),
    }
}

async fn check_upstream(app: &App, upstream: &Upstream) -> ProbeReport {
    let (view, mut responses) = (app.members.view(), Vec::new());
    loop {
        match probe_upstream(&view, upstream, &responses) {
            ProbeStep::Send(call) => responses.push(app.blocking_pool.probe(call).await),
            ProbeStep::Passed(lines) => return ProbeReport { has_failed: false, lines },
            ProbeStep::Failed(problem) => return single_result(Err(problem)),
        }
    }
}

fn single_result(outcome: Result<String, String>) -> ProbeReport {
    ProbeReport::from_iter([outcome])
}

/// The candidate's secrets, in each form in which a server receives them and could quote them.
fn secrets_to_redact(candidate: &SectionCandidate) -> Vec<Zeroizing<String>> {
    let mut secrets = Vec::new();
    if let Some(MailSettings { user, password, oauth, .. }) = candidate.mail() {
        // These are the encodings of AUTH PLAIN and AUTH LOGIN.
        let forms = [Zeroizing::new(format!("\0{user}\0{}", *password.0)), password.0.clone()];
        secrets.extend(forms.map(|form| Zeroizing::new(STANDARD.encode(form.as_bytes()))));
        secrets.extend([password, &oauth.client_secret, &oauth.refresh_token].map(|secret| secret.0.clone()));
    }
    secrets.extend(candidate.directory().map(|directory| directory.password.0.clone()));
    secrets.extend(candidate.upstream().map(|upstream| upstream.client_secret.clone()));
    secrets.extend(candidate.provisioning_target().map(|target| target.token));
    secrets.retain(|secret| secret.len() >= MIN_REDACTED_BYTES);
    secrets
}

/// A message as one line without secrets. It may quote another server.
fn sanitize_message(message: &str, secrets: &[Zeroizing<String>]) -> String {
    let redacted =
        secrets.iter().fold(message.to_owned(), |text, secret| text.replace(secret.as_str(), "(redacted)"));
    redacted.replace(char::is_control, " ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_secrets_and_line_breaks_are_removed() {
        let secrets = ["hunter22", "aHVudGVyMjI="].map(|secret| Zeroizing::new(secret.to_owned()));
        assert_eq!(sanitize_message("535 hunter22\naHVudGVyMjI=", &secrets), "535 (redacted) (redacted)");
    }
}
