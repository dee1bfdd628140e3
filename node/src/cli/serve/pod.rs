//! Retry loops for a Kubernetes pod that is not a member yet. All pods start at the same time, so a pod waits for the
//! cluster instead of exiting. Only the first pod can create a cluster, and only through the setup page.

use std::time::Duration;

use crate::cli::Failure;
use symbolon_server::cluster::join;
use symbolon_server::cluster::new_pod::{MemberPod, PodService};
use symbolon_server::config::Settings;

/// The pause between two searches for a member, and before the first retry of a join.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The longest pause after a member refused to issue an invitation. Each refusal is recorded in its audit log.
const MAX_INVITATION_BACKOFF: Duration = Duration::from_secs(30);
/// The longest pause after an invitation could not be used. A member has a limited number of invitations per hour.
const MAX_JOIN_BACKOFF: Duration = Duration::from_secs(300);
/// A failed search is logged once in this many attempts.
const LOG_EVERY: usize = 60;

/// The service that a join string for pods names.
pub(super) fn parse_service(join_string: &str) -> Result<PodService, Failure> {
    let service = join::inviter_origin(join_string).and_then(|origin| PodService::parse(&origin));
    service.ok_or_else(|| Failure::Usage("--join: invalid service address: expected kubernetes:HOST:PORT".into()))
}

/// Whether this is the pod with ordinal 0 in its StatefulSet.
pub(super) fn is_first_pod(settings: &Settings) -> bool {
    settings.node_name.ends_with("-0")
}

/// Searches until a member responds.
pub(super) async fn wait_for_member(service: &PodService) -> MemberPod {
    let mut attempt = 0_usize;
    loop {
        match service.find_member(attempt).await {
            Ok(member) => return member,
            Err(problem) if attempt.is_multiple_of(LOG_EVERY) => tracing::info!(problem, "waiting for a member"),
            Err(_) => {}
        }
        attempt = attempt.wrapping_add(1);
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// Retries until this pod has joined. Members admit pods only once the cluster key exists.
pub(super) async fn join_cluster(settings: &Settings, service: &PodService) {
    let (mut attempt, mut pause) = (0_usize, RETRY_DELAY);
    loop {
        let invitation = match service.find_member(attempt).await {
            Ok(member) => join::request_pod_invitation(settings, &member.origin).await,
            Err(problem) => Err(problem),
        };
        let (problem, max_pause) = match invitation {
            Ok(invitation) => match join::join(settings, &invitation).await {
                Ok(()) => return tracing::info!("joined the cluster"),
                Err(problem) => (problem, MAX_JOIN_BACKOFF),
            },
            Err(problem) => (problem, MAX_INVITATION_BACKOFF),
        };
        pause = pause.min(max_pause);
        tracing::warn!(problem, retry_s = pause.as_secs(), "cannot join the cluster yet");
        tokio::time::sleep(pause).await;
        (attempt, pause) = (attempt.wrapping_add(1), pause * 2);
    }
}
