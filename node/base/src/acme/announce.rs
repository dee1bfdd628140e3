//! Announces this node's challenges to all members, because the CA may connect to any node behind the name.
//!
//! With a shared account, every node could answer HTTP-01 without announcements, but so could an expelled one. A
//! TLS-ALPN-01 handshake does not identify the order, so an announcement also locks the name.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::cluster::members::PeerQueryClient;
use crate::crypto::provider as crypto;
use crate::pki::tls::{AcmeState, AnnounceOutcome, CHALLENGE_LIFETIME, Challenge};

/// The kind of the query.
pub const QUERY_KIND: &str = "acme";
/// A member that does not respond within this time is skipped.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The query: all open challenges of the sender. It replaces the sender's previous announcement.
#[derive(Serialize, Deserialize)]
pub struct ChallengeAnnouncement {
    pub challenges: Vec<Challenge>,
}

/// Makes all reachable members answer these challenges, waiting while another member is being validated. Returns the
/// names of the members that will not answer.
pub(super) async fn publish_challenges(
    state: &AcmeState,
    members: &Arc<PeerQueryClient>,
    challenges: &[Challenge],
) -> Result<Vec<String>, String> {
    // The challenges of a member that crashed expire within this time.
    let deadline = Instant::now() + CHALLENGE_LIFETIME * 2;
    while Instant::now() < deadline {
        if let Some(missing) = send(state, members, challenges).await? {
            return Ok(missing);
        }
        withdraw_challenges(state, members).await;
        // Two members may each have locked some of the nodes. A random pause lets one of them go first.
        let random = crypto::production().bytes::<1>()[0];
        sleep(Duration::from_millis(500 + 16 * u64::from(random))).await;
    }
    Err("other members kept validating the same name".to_owned())
}

/// Withdraws this node's challenges. On members that are unreachable, they expire.
pub(super) async fn withdraw_challenges(state: &AcmeState, members: &Arc<PeerQueryClient>) {
    if let Err(problem) = send(state, members, &[]).await {
        tracing::warn!(problem, "cannot withdraw the ACME challenges");
    }
}

/// Sends one announcement. Returns the members that did not accept it, or `None` if any node is busy.
async fn send(
    state: &AcmeState,
    members: &Arc<PeerQueryClient>,
    challenges: &[Challenge],
) -> Result<Option<Vec<String>>, String> {
    let view = members.view();
    if state.accept_challenges(view.identity.node, challenges.to_vec())? == AnnounceOutcome::Busy {
        return Ok(None);
    }
    let query =
        serde_json::to_vec(&ChallengeAnnouncement { challenges: challenges.to_vec() }).map_err(|e| e.to_string())?;
    let ask = |member| {
        let (members, query) = (members.clone(), query.clone());
        async move {
            let answer = match timeout(TIMEOUT, members.send_query(member, QUERY_KIND, &query)).await {
                Ok(Ok(bytes)) => serde_json::from_slice::<AnnounceOutcome>(&bytes).map_err(|e| e.to_string()),
                Ok(Err(error)) => Err(error.to_string()),
                Err(_) => Err("the query timed out".to_owned()),
            };
            (member, answer)
        }
    };
    let mut missing = Vec::new();
    for (member, answer) in members.other_members().into_iter().map(ask).collect::<JoinSet<_>>().join_all().await {
        match answer {
            Ok(AnnounceOutcome::Busy) => return Ok(None),
            Err(problem) if !challenges.is_empty() => {
                let name = view.nodes.get(&member).map_or_else(|| member.to_string(), |node| node.name.to_string());
                tracing::info!(member = name, problem, "a member will not answer the ACME challenge; continuing");
                missing.push(name);
            }
            Ok(AnnounceOutcome::Accepted) | Err(_) => {}
        }
    }
    Ok(Some(missing))
}
