//! `symbolon saml`: the signing certificates of the SAML identity provider.

use std::collections::BTreeSet;

use clap::Subcommand;
use serde_json::Value;
use symbolon_api::saml::SamlCertificateInfo;
use symbolon_core::time::Wall;
use symbolon_server::date::date_time;

use super::connection::{RemoteNode, path_segment};
use super::show::{self, column, field};
use super::{WaitArgs, apply_bodyless_change, clients, fetch_all_at, submit_change};
use crate::cli::Failure;

const PATH: &str = "/api/admin/saml-certificates";

#[derive(Subcommand)]
pub(in crate::cli) enum SamlCommand {
    /// List the certificates, with their expiry and the apps that use them.
    List,
    /// Print a certificate in PEM format.
    Show {
        /// The certificate's ID.
        certificate: String,
    },
    /// Create a certificate. New apps use it, and existing apps keep theirs.
    Create(WaitArgs),
    /// Add a second certificate to an app's metadata, so that the app can trust it in advance.
    Publish(RolloverArgs),
    /// Sign an app's responses with a certificate. The previous one stays in the app's metadata.
    Activate(RolloverArgs),
    /// Remove the second certificate from an app's metadata.
    Unpublish(RolloverArgs),
    /// Delete a certificate that no app uses.
    Delete(CertificateArgs),
    /// Mark a certificate as compromised, so that no further app can use it. This is permanent.
    MarkCompromised(CertificateArgs),
}

#[derive(clap::Args)]
pub(in crate::cli) struct RolloverArgs {
    /// The app's client ID or name.
    app: String,
    #[command(flatten)]
    target: CertificateArgs,
}

#[derive(clap::Args)]
pub(in crate::cli) struct CertificateArgs {
    /// The certificate's ID.
    certificate: String,
    #[command(flatten)]
    wait: WaitArgs,
}

impl SamlCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        match self {
            SamlCommand::List => list(node).await,
            SamlCommand::Show { certificate } => {
                let found = fetch_certificates(node).await?.into_iter().find(|(info, _)| info.id == certificate);
                let unknown = format!("SAML certificate {certificate:?} not found: see `symbolon saml list`");
                let (info, json) = found.ok_or(Failure::Failed(unknown))?;
                match node.json {
                    true => show::json(&json),
                    false => info.pem.lines().try_for_each(|line| show::line(&show::printable(line))),
                }
            }
            SamlCommand::Create(wait) => {
                let applied = submit_change(node, ("POST", PATH), None, &wait).await?;
                let info: SamlCertificateInfo = applied.reply.decode()?;
                let done = format!("created SAML certificate {}", show::printable(&info.id));
                applied.report(node, &done, "").await.map(drop)
            }
            SamlCommand::Publish(step) => step.run(node, ("PUT", ""), "published").await,
            SamlCommand::Activate(step) => step.run(node, ("POST", "/activate"), "activated").await,
            SamlCommand::Unpublish(step) => step.run(node, ("DELETE", ""), "unpublished").await,
            SamlCommand::Delete(CertificateArgs { certificate, wait }) => {
                let (path, done) =
                    (certificate_path(&certificate), format!("deleted SAML certificate {certificate}"));
                apply_bodyless_change(node, ("DELETE", &path), &wait, &done, "it is already deleted").await
            }
            SamlCommand::MarkCompromised(CertificateArgs { certificate, wait }) => {
                let path = format!("{}/compromised", certificate_path(&certificate));
                let done = format!("marked SAML certificate {certificate} as compromised");
                apply_bodyless_change(node, ("PUT", &path), &wait, &done, "it is already marked as compromised").await
            }
        }
    }
}

impl RolloverArgs {
    async fn run(self, node: &RemoteNode, (method, suffix): (&str, &str), verb: &str) -> Result<(), Failure> {
        let (app, CertificateArgs { certificate, wait }) = (clients::resolve_id(node, &self.app).await?, self.target);
        let path =
            format!("/api/admin/clients/{}/certificates/{}{suffix}", path_segment(&app), path_segment(&certificate));
        let (done, unchanged) =
            (format!("{verb} {certificate} for {app}"), format!("it is already {verb} for {app}"));
        apply_bodyless_change(node, (method, &path), &wait, &done, &unchanged).await
    }
}

fn certificate_path(certificate: &str) -> String {
    format!("{PATH}/{}", path_segment(certificate))
}

async fn fetch_certificates(node: &RemoteNode) -> Result<Vec<(SamlCertificateInfo, Value)>, Failure> {
    let mut all = fetch_all_at::<SamlCertificateInfo>(node, PATH, "certificates").await?;
    all.sort_by_key(|(info, _)| info.created);
    Ok(all)
}

async fn list(node: &RemoteNode) -> Result<(), Failure> {
    let all = fetch_certificates(node).await?;
    if node.json {
        return show::json(&all.into_iter().map(|(_, json)| json).collect());
    }
    let rows = all.into_iter().map(|(info, mut row)| {
        row["expires"] = date_time(Wall::from_seconds(info.expires)).into();
        row
    });
    let apps = [column("signs for", "signs_for"), column("published for", "published_for")];
    let columns: Vec<_> = ["id", "status", "expires"].map(field).into_iter().chain(apps).collect();
    show::table(&columns, &rows.collect::<Vec<_>>())
}

/// Marks all certificates as compromised, because every node stores their keys, and lists the apps that trust one.
/// With `--json` the list goes to standard error, so that the output that scripts parse keeps its form.
pub(super) async fn report_compromise(node: &RemoteNode) -> Result<(), Failure> {
    let mut apps = BTreeSet::new();
    for (info, _) in fetch_certificates(node).await? {
        submit_change(
            node,
            ("PUT", &format!("{}/compromised", certificate_path(&info.id))),
            None,
            &WaitArgs::default(),
        )
        .await?;
        apps.extend(info.signs_for.iter().chain(&info.published_for).map(|app| show::printable(app)));
    }
    if apps.is_empty() {
        return Ok(());
    }
    let advice = format!(
        "An attacker can sign in to these SAML apps as any user until each app stops trusting its current \
         certificates:\n  {}\n\
         Run `symbolon saml create`, then `symbolon saml activate APP CERTIFICATE` for each app, and replace the \
         certificate in the app.",
        Vec::from_iter(apps).join("\n  ")
    );
    if node.json {
        eprintln!("symbolon: warning: {advice}");
        return Ok(());
    }
    show::line(&advice)
}
