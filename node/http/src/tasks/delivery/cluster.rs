//! What a sender needs from its cluster: the reachable peers, confirmation that its state is current, and a place to
//! record progress.

use std::time::Duration;

use symbolon_core::crdt::NodeId;
use symbolon_core::delivery::{CommitProgress, Freshness};
use symbolon_core::request::{Actor, Change, RequiredAcks, WriteConcern};
use symbolon_core::state::View;
use tokio::task::JoinSet;

use crate::app::App;
use crate::tasks::delivery::version_vector;

/// How long a sender waits for its peers' acknowledgements or changes.
const PEER_TIMEOUT: Duration = Duration::from_secs(2);

impl App {
    /// The peers, except those that gossip has failed to reach since their last message.
    pub(crate) async fn reachable_peers(&self) -> Vec<NodeId> {
        let mut peers = self.members.other_members();
        if !peers.is_empty()
            && let Some(stats) = self.handle.gossip_stats().await
        {
            peers.retain(|peer| stats.peers.get(peer).is_some_and(|peer| peer.failures_unheard == 0));
        }
        peers
    }

    /// Waits briefly until this node has every change that the `wanted` members had when this call began, and returns
    /// the freshness that it reached. That applies only to views that are read afterwards.
    pub(crate) async fn confirm_current(&self, wanted: Freshness) -> Freshness {
        let (mut queries, mut reports) = (JoinSet::new(), Vec::new());
        for peer in self.reachable_peers().await {
            let members = self.members.clone();
            queries.spawn(async move { version_vector::fetch(&members, peer).await.map(|vector| (peer, vector)) });
        }
        let confirm = async {
            loop {
                let goal = wanted.min(Freshness::with_peers(&self.handle.view(), reports.len() + queries.len()));
                let report = tokio::select! {
                    biased;
                    () = self.handle.wait_for_view(|view| Freshness::of(view, &reports) >= goal) => break,
                    Some(report) = queries.join_next() => report,
                };
                reports.extend(report.ok().flatten());
            }
        };
        let has_timed_out = tokio::time::timeout(PEER_TIMEOUT, confirm).await.is_err();
        let reached = Freshness::of(&self.handle.view(), &reports);
        let attainable = Freshness::with_peers(&self.handle.view(), self.members.other_members().len());
        if has_timed_out || (reached == Freshness::Alone && attainable > reached) {
            // Gossip could otherwise take a whole heartbeat to notice that a peer has died or returned.
            self.handle.notify_status_watch();
        }
        reached
    }

    /// Writes progress records. Returns true if they are durable here and on the peers that `acks` requires.
    pub(crate) async fn commit_progress(&self, changes: Vec<Change>, acks: Option<RequiredAcks>) -> bool {
        (changes.is_empty() && acks.is_none()) || self.commit_progress_with(move |_| changes.clone(), acks).await
    }

    /// Like [`App::commit_progress`], for records that depend on the state at the commit. `changes` runs on the driver.
    pub(crate) async fn commit_progress_with(
        &self,
        changes: impl Fn(&View) -> Vec<Change> + Send + Sync + 'static,
        acks: Option<RequiredAcks>,
    ) -> bool {
        let concern = acks.map(|holders| WriteConcern { holders, within: PEER_TIMEOUT });
        let result = self.execute_on_replica(Actor::Operator, CommitProgress(Box::new(changes)), concern).await;
        matches!(result, Ok((true, receipt)) if concern.is_none() || receipt.concern_met)
    }
}
