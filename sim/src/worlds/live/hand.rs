//! Carries out the verbs of a plan on real nodes: signals for processes, damage to database files, disturbed links, and
//! forged bytes. A verb only queues its actions, which then run in order.

use std::pin::Pin;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow, bail};

use super::disk;
use super::network::Faults;
use super::node::{ClockTrust, READY_WITHIN};
use super::stage::LiveStage;
use crate::plan::{KeyedRng, Plan, Span, Verb};
use crate::worlds::nodes::{FaultEnd, Nodes};

const DRAW: u64 = 600;

/// A queued action on the live nodes. It returns its result in words.
type Job = Box<dyn FnOnce(Arc<LiveStage>) -> Pin<Box<dyn Future<Output = Result<String>> + Send>> + Send>;

/// The handle through which one step, or the end of a fault, acts on the nodes of the run.
struct Hand {
    stage: Arc<LiveStage>,
    jobs: Vec<Job>,
    /// True if the jobs end a fault. Such jobs normally start a node without waiting until it is ready.
    is_late: bool,
}

impl LiveStage {
    /// Carries out a verb on a node. Returns the result in words.
    pub(super) async fn act(self: &Arc<Self>, verb: &Verb, place: usize) -> Result<String> {
        let mut hand = Hand { stage: self.clone(), jobs: Vec::new(), is_late: false };
        verb.describe().action().act(&mut hand, place);
        self.clone().work(hand.jobs).await
    }

    async fn work(self: Arc<Self>, jobs: Vec<Job>) -> Result<String> {
        let mut words = Vec::new();
        for job in jobs {
            words.push(job(self.clone()).await?);
        }
        words.retain(|words| !words.is_empty());
        Ok(words.join(", "))
    }

    /// Ends a fault. If a node does not come up, that is noticed at the heal at the latest.
    async fn end(self: Arc<Self>, end: FaultEnd) {
        let mut hand = Hand { stage: self.clone(), jobs: Vec::new(), is_late: true };
        end(&mut hand);
        let _ = self.work(hand.jobs).await;
    }

    /// Kills the node's process if it runs, ends the faults of its disk, and then applies `change` to its database
    /// file.
    async fn change_disk(
        &self,
        place: usize,
        change: impl FnOnce(&std::path::Path) -> Result<()> + Send,
    ) -> Result<()> {
        if self.node(place).is_up() {
            self.node(place).kill().await?;
        }
        self.mend_disk(place).await?;
        self.node(place).while_down(change).await?;
        self.state().replaced.insert(place);
        Ok(())
    }

    /// Starts a node that is down. If its disk is full, this first frees the disk and kills any remaining process, as a
    /// supervisor would.
    async fn restart(&self, place: usize) -> Result<()> {
        let node = self.node(place);
        let is_full = self.state().full.contains(&place);
        if is_full {
            self.mend_disk(place).await?;
            if node.is_up() {
                node.kill().await?;
            }
        }
        if !self.start(place, ClockTrust::Judged, READY_WITHIN).await? {
            bail!("the node is running; kill or stop it first");
        }
        Ok(())
    }
}

impl Hand {
    /// Queues a job, which runs when all earlier jobs are done.
    fn then<F>(&mut self, job: impl FnOnce(Arc<LiveStage>) -> F + Send + 'static)
    where
        F: Future<Output = Result<String>> + Send + 'static,
    {
        self.jobs.push(Box::new(|stage| Box::pin(job(stage))));
    }

    fn change_links(&self, change: impl FnOnce(&mut Faults)) {
        if let Some(network) = self.stage.network() {
            network.change(change);
        }
    }

    /// Sends bytes to the gossip endpoint of a node.
    fn send(&mut self, to: usize, frame: Option<Vec<u8>>, must_fail: bool) {
        self.then(move |stage| async move {
            let frame = frame.filter(|frame| !frame.is_empty()).context("no frame has been captured yet")?;
            let status = stage.node(to).api.frame(Vec::new(), frame).await?.status;
            if must_fail && status.is_success() {
                bail!("a forged frame was accepted with status {status}");
            }
            Ok(status.to_string())
        });
    }
}

impl Nodes for Hand {
    fn plan(&self) -> &Plan {
        &self.stage.plan
    }

    fn schedule(&mut self, after: Span, end: FaultEnd) {
        self.then(move |stage| async move {
            stage.beside(move |stage| async move {
                tokio::time::sleep(after.0).await;
                stage.end(end).await;
            });
            Ok(String::new())
        });
    }

    fn refuse(&mut self, why: &str) {
        let why = why.to_owned();
        self.then(|_| async move { Err(anyhow!(why)) });
    }

    fn chance(&self, node: usize) -> KeyedRng {
        KeyedRng::of(self.stage.plan.seed, DRAW).at(node as u64).at(self.incarnation(node))
    }

    fn runs(&self, node: usize) -> bool {
        self.stage.node(node).is_up()
    }

    /// Always true: if a real node does not answer, the request to it fails anyway.
    fn answers(&self, _node: usize) -> bool {
        true
    }

    fn incarnation(&self, node: usize) -> u64 {
        self.stage.node(node).lives()
    }

    fn kill(&mut self, node: usize) {
        self.then(move |stage| async move { stage.node(node).kill().await.map(|()| "SIGKILL".into()) });
    }

    fn stop(&mut self, node: usize) {
        self.then(move |stage| async move { stage.node(node).stop().await.map(|()| "ended".into()) });
    }

    fn start(&mut self, node: usize) {
        let is_late = self.is_late;
        self.then(move |stage| async move {
            match is_late && !stage.state().full.contains(&node) {
                true => stage.start_beside(node),
                false => stage.restart(node).await?,
            }
            Ok("ready".into())
        });
    }

    fn pause(&mut self, node: usize) -> bool {
        self.then(move |stage| async move { stage.node(node).pause().await.map(|()| "SIGSTOP".into()) });
        true
    }

    fn resume(&mut self, node: usize) {
        self.then(move |stage| async move { stage.node(node).resume().await.map(|()| "SIGCONT".into()) });
    }

    fn back_up(&mut self, node: usize, name: &str) {
        let (database, copy) = (self.stage.node(node).database(), self.stage.copy(node, name));
        self.then(|_| async move {
            let bytes = tokio::task::spawn_blocking(move || {
                disk::back_up(&database, &copy)?;
                anyhow::Ok(std::fs::metadata(&copy)?.len())
            });
            Ok(format!("{} KiB", bytes.await?? / 1024))
        });
    }

    fn exchange_disk(&mut self, node: usize, copy: Option<&str>) -> bool {
        let copy = copy.map(|name| self.stage.copy(node, name));
        if copy.as_ref().is_some_and(|copy| !copy.exists()) {
            return false;
        }
        self.then(move |stage| async move {
            let words = if copy.is_some() { "older database restored" } else { "identity kept" };
            let change = |database: &std::path::Path| match copy {
                Some(copy) => disk::put_back(database, &copy),
                None => disk::wipe(database),
            };
            stage.change_disk(node, change).await.map(|()| words.into())
        });
        true
    }

    fn tear_disk(&mut self, node: usize) {
        let chance = self.chance(node);
        self.then(move |stage| async move {
            stage.change_disk(node, |database| disk::tear(database, chance)).await?;
            Ok("one row truncated".into())
        });
    }

    fn slow_disk(&mut self, node: usize, by: Span) {
        let chance = self.chance(node);
        self.then(move |stage| async move {
            let former = stage.state().slow.remove(&node);
            if let Some(former) = former {
                former.end().await;
            }
            if by == Span::default() {
                return Ok(String::new());
            }
            let spells = disk::slow(stage.node(node).database(), by.0, chance);
            stage.state().slow.insert(node, spells);
            Ok("another connection repeatedly locks the database".into())
        });
    }

    /// Makes the node's disk full, so that every commit fails. The disk has room again when the node is restarted.
    fn fail_disk(&mut self, node: usize, _fails: bool) {
        self.then(move |stage| async move {
            disk::fill(&stage.node(node).database())?;
            stage.state().full.insert(node);
            Ok("all inserts fail".into())
        });
    }

    /// Restarts the node with `--accept-clock`.
    fn accept_clock(&mut self, node: usize) {
        self.then(move |stage| async move {
            if stage.node(node).is_up() {
                stage.node(node).stop().await?;
            }
            stage.start(node, ClockTrust::Accepted, READY_WITHIN).await?;
            Ok("started with --accept-clock".into())
        });
    }

    fn sever(&mut self, links: &[(usize, usize)]) -> u64 {
        self.change_links(|faults| faults.cut.add(links));
        0
    }

    fn mend(&mut self, links: &[(usize, usize)], _cut: u64) {
        self.change_links(|faults| faults.cut.remove(links));
    }

    fn clog(&mut self, links: &[(usize, usize)]) {
        self.change_links(|faults| faults.clogged.add(links));
    }

    fn unclog(&mut self, links: &[(usize, usize)]) {
        self.change_links(|faults| faults.clogged.remove(links));
    }

    fn mend_all(&mut self) {
        self.change_links(|faults| *faults = Faults::default());
    }

    fn heard(&self, back: u64) -> Option<Vec<u8>> {
        self.stage.network()?.old_frame(back)
    }

    fn replay(&mut self, to: usize, back: u64) {
        let frame = self.heard(back);
        self.send(to, frame, false);
    }

    fn throw(&mut self, to: usize, bytes: Vec<u8>) {
        self.send(to, Some(bytes), true);
    }

    fn pin_peers(&mut self, node: usize) {
        self.then(move |stage| async move {
            let admin = stage.operator(node)?;
            for other in (0..stage.plan.nodes.len()).filter(|other| *other != node && stage.plan.invites(*other)) {
                stage.cluster.pin(node, &admin, other).await?;
            }
            Ok("ML-KEM-768 and P-256 keys pinned for each pair".into())
        });
    }
}
