//! Logs the problems that clients would find with the node's certificate: at startup, when they change, and then
//! daily.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use symbolon_core::time::Wall;
use tokio::sync::watch;

use crate::pki::tls::{CA_EXPIRING_ALARM, CertificateProblem, EXPIRES_SOON_ALARM, ServerTls};
use crate::ports::Clock;
use crate::runtime::shutdown::wait_for_stop;

/// The pause before the first check. A certificate that the node can renew at its start causes no warning.
const INITIAL_DELAY: Duration = Duration::from_secs(1);
/// The interval between checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// The interval between log messages about the same problems.
const LOG_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// Checks the certificate every minute, until the node stops.
pub async fn monitor_certificate(
    tls: Arc<ArcSwap<ServerTls>>,
    clock: Arc<dyn Clock>,
    mut stop: watch::Receiver<bool>,
) {
    let mut last_logged: Option<(Vec<&'static str>, Wall)> = None;
    if let Some(name) = tls.load().certificate.as_ref().and_then(|certificate| certificate.unknown_issuer()) {
        tracing::info!(
            authority = name,
            "the CA that signed the TLS certificate is not in tls.cert or the system trust store; clients must be \
             configured to trust it"
        );
    }
    let mut pause = INITIAL_DELAY;
    loop {
        tokio::select! {
            biased;
            () = wait_for_stop(&mut stop) => return,
            () = tokio::time::sleep(pause) => pause = CHECK_INTERVAL,
        }
        let now = clock.now().wall;
        let problems = tls.load().certificate.as_ref().map_or_else(Vec::new, |certificate| certificate.problems(now));
        let names: Vec<&'static str> = problems.iter().map(|(name, _)| *name).collect();
        if last_logged.as_ref().is_none_or(|(former, at)| *former != names || now >= at.after(LOG_INTERVAL)) {
            problems.iter().for_each(log_problem);
            last_logged = Some((names, now));
        }
    }
}

fn log_problem((name, detail): &CertificateProblem) {
    match *name {
        EXPIRES_SOON_ALARM | CA_EXPIRING_ALARM => tracing::warn!(reason = name, "{detail}"),
        _ => tracing::error!(reason = name, "{detail}"),
    }
}
