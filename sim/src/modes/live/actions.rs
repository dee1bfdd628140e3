//! Applies plan actions to real nodes: process signals, database damage, link faults and forged frames. An action
//! only queues jobs, which then run in order.

use std::pin::Pin;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, bail};

use super::context::LiveContext;
use super::disk;
use super::network::LiveLinkFaults;
use super::node::{ClockTrust, READY_TIMEOUT};
use crate::plan::{KeyedRng, Plan, Span, StepAction};
use crate::runner::{FaultEnd, Nodes};

const RNG_STREAM: u64 = 600;

/// A queued action on the live nodes. It returns its result in words.
type Job = Box<dyn FnOnce(Arc<LiveContext>) -> Pin<Box<dyn Future<Output = Result<String>> + Send>> + Send>;

/// The handle through which one step, or the end of a fault, acts on the nodes of the run.
struct JobQueue {
    context: Arc<LiveContext>,
    jobs: Vec<Job>,
    /// True if the jobs end a fault. Such jobs normally start a node without waiting until it is ready.
    ends_fault: bool,
}

impl LiveContext {
    /// Applies an action to a node and returns a summary of the result.
    pub(super) async fn apply_action(self: &Arc<Self>, action: &StepAction, index: usize) -> Result<String> {
        let mut queue = JobQueue { context: self.clone(), jobs: Vec::new(), ends_fault: false };
        let impact = action.describe().action().execute(&mut queue, index);
        let summary = self.clone().run_jobs(queue.jobs).await?;
        Ok(impact.outcome().unwrap_or(summary))
    }

    async fn run_jobs(self: Arc<Self>, jobs: Vec<Job>) -> Result<String> {
        let mut summary = Vec::new();
        for job in jobs {
            summary.push(job(self.clone()).await?);
        }
        summary.retain(|summary| !summary.is_empty());
        Ok(summary.join(", "))
    }

    /// Ends a fault. If a node does not come up, that is noticed at the heal at the latest.
    async fn end_fault(self: Arc<Self>, end: FaultEnd) {
        let mut queue = JobQueue { context: self.clone(), jobs: Vec::new(), ends_fault: true };
        end(&mut queue);
        let _ = self.run_jobs(queue.jobs).await;
    }

    /// Kills the node's process if it runs, ends the faults of its disk, and then applies `change` to its database
    /// file.
    async fn change_disk(
        &self,
        index: usize,
        change: impl FnOnce(&std::path::Path) -> Result<()> + Send,
    ) -> Result<()> {
        if self.node(index).is_up() {
            self.node(index).kill().await?;
        }
        self.heal_disk(index).await?;
        self.node(index).while_down(change).await?;
        self.state().replaced.insert(index);
        Ok(())
    }

    /// Starts a node that is down. If its disk is full, this first frees the disk and kills any remaining process, as a
    /// supervisor would.
    async fn restart(&self, index: usize) -> Result<()> {
        let node = self.node(index);
        let is_full = self.state().full.contains(&index);
        if is_full {
            self.heal_disk(index).await?;
            if node.is_up() {
                node.kill().await?;
            }
        }
        if !self.start(index, ClockTrust::Judged, READY_TIMEOUT).await? {
            bail!("the node is running; kill or stop it first");
        }
        Ok(())
    }
}

impl JobQueue {
    /// Queues a job, which runs when all earlier jobs are done.
    fn enqueue<F>(&mut self, job: impl FnOnce(Arc<LiveContext>) -> F + Send + 'static)
    where
        F: Future<Output = Result<String>> + Send + 'static,
    {
        self.jobs.push(Box::new(|context| Box::pin(job(context))));
    }

    fn change_links(&self, change: impl FnOnce(&mut LiveLinkFaults)) {
        if let Some(network) = self.context.network() {
            network.update_faults(change);
        }
    }

    /// Sends bytes to the gossip endpoint of a node.
    fn send(&mut self, to: usize, frame: Option<Vec<u8>>, must_fail: bool) {
        self.enqueue(move |context| async move {
            let frame = frame.filter(|frame| !frame.is_empty()).context("no frame has been captured yet")?;
            let status = context.node(to).api.post_frame(Vec::new(), frame).await?.status;
            if must_fail && status.is_success() {
                bail!("a forged frame was accepted with status {status}");
            }
            Ok(status.to_string())
        });
    }
}

impl Nodes for JobQueue {
    fn plan(&self) -> &Plan {
        &self.context.plan
    }

    fn schedule(&mut self, after: Span, end: FaultEnd) {
        self.enqueue(move |context| async move {
            context.spawn(move |context| async move {
                tokio::time::sleep(after.0).await;
                context.end_fault(end).await;
            });
            Ok(String::new())
        });
    }

    fn refuse(&mut self, why: &str) {
        let why = why.to_owned();
        self.enqueue(|_| async move { Err(anyhow!(why)) });
    }

    fn chance(&self, node: usize) -> KeyedRng {
        KeyedRng::new(self.context.plan.seed, RNG_STREAM).at(node as u64).at(self.incarnation(node))
    }

    fn runs(&self, node: usize) -> bool {
        self.context.node(node).is_up()
    }

    /// Always true: if a real node does not answer, the request to it fails anyway.
    fn answers(&self, _node: usize) -> bool {
        true
    }

    fn is_paused(&self, node: usize) -> bool {
        self.context.node(node).is_paused()
    }

    fn incarnation(&self, node: usize) -> u64 {
        self.context.node(node).start_count()
    }

    fn kill(&mut self, node: usize) {
        self.enqueue(move |context| async move { context.node(node).kill().await.map(|()| "SIGKILL".into()) });
    }

    fn stop(&mut self, node: usize) {
        self.enqueue(move |context| async move { context.node(node).stop().await.map(|()| "ended".into()) });
    }

    fn start(&mut self, node: usize) {
        let ends_fault = self.ends_fault;
        self.enqueue(move |context| async move {
            match ends_fault && !context.state().full.contains(&node) {
                true => context.start_in_background(node),
                false => context.restart(node).await?,
            }
            Ok("ready".into())
        });
    }

    fn pause(&mut self, node: usize) -> bool {
        self.enqueue(move |context| async move { context.node(node).pause().await.map(|()| "SIGSTOP".into()) });
        true
    }

    fn resume(&mut self, node: usize) {
        self.enqueue(move |context| async move { context.node(node).resume().await.map(|()| "SIGCONT".into()) });
    }

    fn back_up(&mut self, node: usize, name: &str) {
        let (database, copy) = (self.context.node(node).database(), self.context.backup_path(node, name));
        self.enqueue(|_| async move {
            let bytes = tokio::task::spawn_blocking(move || {
                disk::back_up(&database, &copy)?;
                anyhow::Ok(std::fs::metadata(&copy)?.len())
            });
            Ok(format!("{} KiB", bytes.await?? / 1024))
        });
    }

    fn exchange_disk(&mut self, node: usize, copy: Option<&str>) -> bool {
        let copy = copy.map(|name| self.context.backup_path(node, name));
        if copy.as_ref().is_some_and(|copy| !copy.exists()) {
            return false;
        }
        self.enqueue(move |context| async move {
            let summary = if copy.is_some() { "older database restored" } else { "identity kept" };
            let change = |database: &std::path::Path| match copy {
                Some(copy) => disk::restore(database, &copy),
                None => disk::wipe(database),
            };
            context.change_disk(node, change).await.map(|()| summary.into())
        });
        true
    }

    fn tear_disk(&mut self, node: usize) {
        let rng = self.chance(node);
        self.enqueue(move |context| async move {
            context.change_disk(node, |database| disk::tear_random_row(database, rng)).await?;
            Ok("one row truncated".into())
        });
    }

    fn slow_disk(&mut self, node: usize, by: Span) {
        let rng = self.chance(node);
        self.enqueue(move |context| async move {
            let former = context.state().slow.remove(&node);
            if let Some(former) = former {
                former.end().await;
            }
            if by == Span::default() {
                return Ok(String::new());
            }
            let slowdown = disk::slow_down_commits(context.node(node).database(), by.0, rng);
            context.state().slow.insert(node, slowdown);
            Ok("another connection repeatedly locks the database".into())
        });
    }

    /// Makes the node's disk full, so that every commit fails. The disk has room again when the node is restarted.
    fn fail_disk(&mut self, node: usize, _fails: bool) {
        self.enqueue(move |context| async move {
            disk::simulate_full_disk(&context.node(node).database())?;
            context.state().full.insert(node);
            Ok("all inserts fail".into())
        });
    }

    /// Restarts the node with `--accept-clock`.
    fn accept_clock(&mut self, node: usize) {
        self.enqueue(move |context| async move {
            if context.node(node).is_up() {
                context.node(node).stop().await?;
            }
            context.start(node, ClockTrust::Accepted, READY_TIMEOUT).await?;
            Ok("started with --accept-clock".into())
        });
    }

    fn sever(&mut self, links: &[(usize, usize)]) -> u64 {
        self.change_links(|faults| faults.cut.add(links));
        0
    }

    fn heal(&mut self, links: &[(usize, usize)], _cut: u64) {
        self.change_links(|faults| faults.cut.remove(links));
    }

    fn clog(&mut self, links: &[(usize, usize)]) {
        self.change_links(|faults| faults.clogged.add(links));
    }

    fn unclog(&mut self, links: &[(usize, usize)]) {
        self.change_links(|faults| faults.clogged.remove(links));
    }

    fn has_link_faults(&self) -> bool {
        self.context
            .network()
            .is_some_and(|network| (0..self.plan().nodes.len()).any(|node| network.has_link_fault(node)))
    }

    fn heal_all(&mut self) {
        self.change_links(|faults| *faults = LiveLinkFaults::default());
    }

    fn heard(&self, back: u64) -> Option<Vec<u8>> {
        self.context.network()?.captured_frame(back)
    }

    fn replay(&mut self, to: usize, back: u64) {
        let frame = self.heard(back);
        self.send(to, frame, false);
    }

    fn throw(&mut self, to: usize, bytes: Vec<u8>) {
        self.send(to, Some(bytes), true);
    }

    fn pin_peers(&mut self, node: usize) {
        self.enqueue(move |context| async move {
            let admin = context.admin_session(node)?;
            for other in
                (0..context.plan.nodes.len()).filter(|other| *other != node && context.plan.is_member(*other))
            {
                context.cluster.pin_peer(node, &admin, other).await?;
            }
            Ok("ML-KEM-768 and P-256 keys pinned for each pair".into())
        });
    }
}
