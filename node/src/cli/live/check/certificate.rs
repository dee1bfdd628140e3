//! Validates each node's certificate as an app would, and checks that all come from the same CA.

use std::collections::BTreeMap;

use serde_json::json;
use symbolon_api::status::ClusterStatus;

use super::{CheckRun, CheckedNode, fetch_readiness};
use crate::cli::Failure;
use crate::cli::live::connection;
use symbolon_server::pki::certificate::{CA_KEY_MISSING_ALARM, RENEWAL_FAILED_ALARM, WRONG_CA_ALARM};
use symbolon_server::pki::tls::{
    CA_EXPIRING_ALARM, CertificateProblem, CertificateReport, EXPIRES_SOON_ALARM, ExpectedCertificate,
};

/// The prefix in the names of alarms about certificates.
const ALARM_PREFIX: &str = "certificate_";

/// A node's certificate, if it has one, and what is wrong with the certificate.
struct ServedCertificate {
    report: Option<CertificateReport>,
    problems: BTreeMap<String, String>,
}

/// Checks that apps accept every node's certificate. Potential problems are reported as notes.
pub(super) async fn check_all(check: &CheckRun) -> Result<(), Failure> {
    let (mut outcome, mut notes, mut first) = (Ok(()), Vec::new(), None);
    let issuer = check.node.get("/api/admin/status").await.ok().and_then(|status: ClusterStatus| status.issuer);
    for node in &check.nodes {
        let seen = async {
            let mut seen = inspect_certificate(check, node, issuer.as_deref()).await?;
            let warnings =
                [EXPIRES_SOON_ALARM, CA_EXPIRING_ALARM, CA_KEY_MISSING_ALARM, WRONG_CA_ALARM, RENEWAL_FAILED_ALARM];
            let warnings = warnings.map(|name| seen.problems.remove(name));
            match seen.problems.is_empty() {
                true => Ok((seen.report, warnings)),
                false => Err(seen.problems.into_values().collect::<Vec<_>>().join("; ")),
            }
        };
        match check.report.run_step(node, "presents a valid certificate", seen).await {
            Ok((report, warnings)) => {
                notes.extend(warnings.iter().flatten().map(|detail| format!("{}: {detail}", node.name)));
                let Some(report) = report else { continue };
                let (name, known) = first.get_or_insert_with(|| (&node.name, report.clone()));
                if !known.has_same_issuer(&report) {
                    notes.push(format!(
                        "the certificates of {} and {name} are signed by different CAs: apps must trust both",
                        node.name
                    ));
                }
            }
            Err(failure) => outcome = outcome.and(Err(failure)),
        }
    }
    notes.iter().for_each(|note| check.report.print_line(&format!("note: {note}")));
    check.report.set_field("notes", json!(notes));
    outcome
}

/// Collects the certificate problems that the node reports, and those visible in the chain that it presents.
async fn inspect_certificate(
    check: &CheckRun,
    node: &CheckedNode,
    issuer: Option<&str>,
) -> Result<ServedCertificate, String> {
    let others = &check.node.peer_client;
    let alarms = fetch_readiness(check, node).await?.alarms.into_iter();
    let reported =
        alarms.filter(|alarm| alarm.name.starts_with(ALARM_PREFIX)).map(|alarm| (alarm.name, alarm.detail));
    // A node chooses its certificate by name. A proxy in front of one node may reject the issuer's name.
    let chain = match others.certificates_for(&node.origin, issuer.unwrap_or(&node.origin)).await {
        Ok(chain) => chain,
        Err(_) => others.certificates(&node.origin).await?,
    };
    let report = CertificateReport::from_chain(&chain, &ExpectedCertificate::default());
    let seen = report.as_ref().map_or_else(Vec::new, |report| report.problems(connection::now()));
    let problems = seen
        .into_iter()
        .map(|(name, detail): CertificateProblem| (name.to_owned(), detail))
        .chain(reported)
        .collect();
    Ok(ServedCertificate { report, problems })
}
