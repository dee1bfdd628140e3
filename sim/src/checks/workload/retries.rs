//! Checks that an attacker cannot retry on another node: "When a node accepts a TOTP or recovery code, or detects a
//! stolen authorization code or refresh token, it waits up to 200 ms for the reachable peers to store that".

use symbolon_core::state::{EntryId, GrantId, View};
use symbolon_core::time::{Now, Tick, Wall};

use super::CREDENTIALS;
use crate::checks::{ReplicationLog, Violation};
use crate::plan::Plan;
use crate::workload::Workload;
use crate::workload::client::{Client, OperationError, TIMEOUT};
use crate::workload::exchange::Exchange;
use crate::workload::model::{EventStatus, Model};

/// A response that took this long may have timed out waiting. It allows for clock rounding and drift.
const MAX_WAIT_MS: u64 = 198;

/// Checks the peers' states at the moment when the caller received the response.
pub(super) fn check(
    workload: &Workload,
    plan: &Plan,
    log: &ReplicationLog,
    exchange: &Exchange,
) -> Result<(), Violation> {
    let Exchange { event, terms, outcome, at, .. } = exchange;
    let elapsed_ms = at.wall_ms.end.saturating_sub(at.wall_ms.start);
    let Some(credential) = &terms.credential else {
        return Ok(());
    };
    let answered_ms = at.began_ms + elapsed_ms + 1;
    let revoked = match (credential.of.name, outcome) {
        // The HTTP handler requests this wait.
        ("recovery code", Ok(())) if log.has_http => None,
        ("code" | "refresh token", Err(OperationError::Refused(_))) => {
            let Some(grant) = revoked_grant(&workload.model(), log, exchange, answered_ms) else { return Ok(()) };
            Some(grant)
        }
        _ => return Ok(()),
    };
    let peers = log.connected_peers(at.node, at.began_ms);
    for (peer, view) in peers.filter_map(|peer| Some((peer, log.view_at(peer, answered_ms)?))) {
        let is_stored = match &revoked {
            Some(grant) => is_revoked(view, grant),
            None => {
                let now = Now { tick: Tick(answered_ms), wall: Wall(at.wall_ms.end) };
                let client = Client::for_probe(workload.clone(), peer, view.clone(), now);
                Client::complete_probe((credential.of.present)(&client, credential)).is_err()
            }
        };
        let model = workload.model();
        let (counter, what) = match revoked {
            Some(_) => ("wait-after-theft", "the revocation of the grant"),
            None => ("wait-after-factor", "the use of the code"),
        };
        model.tally.increment("outcome", &format!("{counter} {}", if is_stored { "stored" } else { "timed-out" }));
        if !is_stored && elapsed_ms < MAX_WAIT_MS {
            let (title, peer) = (&model.events[*event].title, &plan.nodes[peer]);
            let problem = format!(
                "{title}: the node responds after {elapsed_ms} ms, before its reachable peer {peer} has stored {what}"
            );
            return Err(CREDENTIALS.violation(problem).on(at.node));
        }
    }
    Ok(())
}

fn is_revoked(view: &View, grant: &EntryId) -> bool {
    view.entries.get(grant) == Some(&GrantId::revoked_value())
}

/// The grant that a request revoked, unless another request or a peer may have caused the revocation.
fn revoked_grant(model: &Model, log: &ReplicationLog, exchange: &Exchange, answered_ms: u64) -> Option<EntryId> {
    let at = &exchange.at;
    let others = model.events.iter().enumerate().filter(|(event, it)| *event != exchange.event && it.node == at.node);
    let overlaps = others.filter(|(_, other)| other.began_ms <= answered_ms).any(|(_, other)| {
        let may_be_open = other.status == EventStatus::Uncertain && other.wall_ms.is_empty();
        other.wall_ms.end > at.wall_ms.start
            || may_be_open && other.began_ms + TIMEOUT.as_millis() as u64 > at.began_ms
    });
    let (before, after) = (log.view_at(at.node, at.began_ms)?, log.view_at(at.node, answered_ms.saturating_sub(2))?);
    let mut entries = after.entries.iter().map(|(_, id, _)| *id).filter(|_| !overlaps);
    let grant = entries.find(|id| is_revoked(after, id) && !is_revoked(before, id))?;
    let (stored_ms, _) = log.views_since(at.node, at.began_ms).find(|(_, view)| is_revoked(view, &grant))?;
    // A peer's different use of the same code or token also revokes the grant when it arrives.
    let may_have_sent = |peer: usize| {
        let mut views = log.views_since(peer, at.began_ms).take_while(|(since_ms, _)| *since_ms <= stored_ms);
        views.any(|(_, view)| view.entries.get(&grant).is_some_and(|value| before.entries.get(&grant) != Some(value)))
    };
    (!(0..model.nodes.len()).any(|peer| peer != at.node && may_have_sent(peer))).then_some(grant)
}
