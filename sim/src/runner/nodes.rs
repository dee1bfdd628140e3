//! The interface through which scenario steps control nodes and inject faults. Simulated nodes and real processes
//! both implement it, so each action is written only once.

use super::{SimulatedCluster, scheduler};
use crate::plan::action::{LostSecret, TrustFile};
use crate::plan::{KeyedRng, Plan, Span};

/// A list of directed links, each as the indices of its sender and its receiver.
pub type Links = Vec<(usize, usize)>;

/// The action that ends a fault when its time is over.
pub type FaultEnd = Box<dyn FnOnce(&mut dyn Nodes) + Send>;

/// Controls the nodes of a run. A mode that does not support a method leaves it as a no-op, and rejects plans that
/// need it.
pub trait Nodes {
    fn plan(&self) -> &Plan;
    /// The simulated cluster, or `None` in live mode.
    fn stage(&mut self) -> Option<&mut dyn SimulatedCluster> {
        None
    }
    /// Schedules `end`, the action that ends a fault, to run after this delay.
    fn schedule(&mut self, after: Span, end: FaultEnd);
    /// Refuses the current step, because it cannot be carried out now.
    fn refuse(&mut self, why: &str);
    /// Skips the current step, because its target does not exist or its node is down.
    fn skip(&mut self, why: &str) {
        match self.stage() {
            Some(stage) => scheduler::skip_step(stage, why),
            None => self.refuse(why),
        }
    }
    /// The random number generator for the current step on a node.
    fn chance(&self, node: usize) -> KeyedRng;

    fn runs(&self, node: usize) -> bool;
    /// Whether the node is responsive: its process runs and is not paused.
    fn answers(&self, node: usize) -> bool;
    /// Whether the node's process is paused.
    fn is_paused(&self, node: usize) -> bool {
        self.runs(node) && !self.answers(node)
    }
    /// The number of the present incarnation, or 0 if the node never ran.
    fn incarnation(&self, node: usize) -> u64;
    /// Kills the node's process at once, as a crash would.
    fn kill(&mut self, node: usize);
    /// Asks the node's process to end.
    fn stop(&mut self, node: usize);
    /// Starts the node's process, unless it is running.
    fn start(&mut self, node: usize);
    /// Freezes the node's process. Returns false if the process does not run, or is paused already.
    fn pause(&mut self, node: usize) -> bool;
    fn resume(&mut self, node: usize);

    /// Keeps a copy of the disk under a name.
    fn back_up(&mut self, node: usize, name: &str);
    /// Ends the process at once, and replaces its disk by this copy, or by an empty one. Returns false if there is no
    /// such copy.
    fn exchange_disk(&mut self, node: usize, copy: Option<&str>) -> bool;
    /// Keeps the position file of a stopped node whose disk was replaced. Returns true if it is ahead of the database.
    fn keep_write_position(&mut self, _node: usize) -> bool {
        false
    }
    /// Marks the database of a stopped node as restored from a backup.
    fn mark_restored(&mut self, _node: usize) {}
    /// The operator accepts the unconfirmed database of a running node.
    fn accept_database(&mut self, _node: usize) {}
    /// Kills the node's process, and removes one of the trust files beside its identity. If `is_lost` is false, the
    /// file is put back instead.
    fn lose_file(&mut self, _node: usize, _file: TrustFile, _is_lost: bool) {}
    /// Ends the process at once, and cuts one row on its disk in half.
    fn tear_disk(&mut self, node: usize);
    /// Makes commits take longer, by up to this time.
    fn slow_disk(&mut self, node: usize, by: Span);
    /// Blocks the node's commits, or lets them complete again.
    fn stall_disk(&mut self, _node: usize, _is_stalled: bool) {}
    /// Makes the node's next commit fail, or cancels that fault if `fails` is false.
    fn fail_disk(&mut self, node: usize, fails: bool);

    /// Steps the wall clock by this much. Returns the number of this fault.
    fn step_clock(&mut self, _node: usize, _by_ms: i64) -> u64 {
        0
    }
    /// Stops the wall clock. Returns the number of this fault.
    fn freeze_clock(&mut self, _node: usize) -> u64 {
        0
    }
    /// Ends the steps and freezes of the wall clock; the offset and drift that the plan configures remain. Given the
    /// number of a fault, this does nothing if a later fault has changed the clock.
    fn right_clock(&mut self, _node: usize, _step: Option<u64>) {}
    /// An operator confirms the clock of a node.
    fn accept_clock(&mut self, node: usize);
    /// NTP confirms the clock of a node.
    fn verify_clock(&mut self, _node: usize) {}

    /// Partitions the network by cutting these links, so that messages on them are lost. Returns the number of the
    /// cut, for `heal`.
    fn sever(&mut self, links: &[(usize, usize)]) -> u64;
    /// Heals a partition: ends one cut of each of these links.
    fn heal(&mut self, links: &[(usize, usize)], cut: u64);
    /// Clogs these links, so that messages on them wait until the clog ends.
    fn clog(&mut self, links: &[(usize, usize)]);
    /// Ends one clog of each of these links.
    fn unclog(&mut self, links: &[(usize, usize)]);
    /// Whether [`Nodes::heal_all`] would end a fault.
    fn has_link_faults(&self) -> bool {
        true
    }
    /// Heals the network: ends all cuts and clogs.
    fn heal_all(&mut self);
    /// A recorded gossip frame, `back` frames before the latest one that was sent.
    fn heard(&self, back: u64) -> Option<Vec<u8>>;
    /// An attacker sends an old frame again.
    fn replay(&mut self, to: usize, back: u64);
    /// Injects bytes that an attacker made up as a message to this node.
    fn throw(&mut self, to: usize, bytes: Vec<u8>);
    /// An operator pins all members on a node.
    fn pin_peers(&mut self, node: usize);

    /// A node takes the next step of the rotation of the link secret.
    fn roll_secret(&mut self, _node: usize) {}
    /// A node loses the link secret, and has `what` in its place. Returns the number of this loss.
    fn lose_secret(&mut self, _node: usize, _what: LostSecret) -> u64 {
        0
    }
    /// A node gets the link secret back. Given the number of a loss, it does so only if it has not lost the secret
    /// again since. Without one, it also catches up with the changes of the secret that others have made.
    fn find_secret(&mut self, _node: usize, _loss: Option<u64>) {}
    /// Puts a man-in-the-middle attacker on each of these links, or removes one if `stays` is false.
    fn relay(&mut self, _links: &[(usize, usize)], _stays: bool) {}
    /// An attacker connects to node `to` with the identity of node `from`. With `swapped`, they know the link secret
    /// but swap the ids of both ends; otherwise they do not know it.
    fn intrude(&mut self, _from: usize, _to: usize, _swapped: bool) {}
}

impl dyn Nodes + '_ {
    /// Schedules the end of a fault that lasts this long. If `lasts` is `None`, nothing is scheduled.
    pub(crate) fn schedule_fault_end(
        &mut self,
        lasts: Option<Span>,
        end: impl FnOnce(&mut dyn Nodes) + Send + 'static,
    ) {
        if let Some(lasts) = lasts {
            self.schedule(lasts, Box::new(end));
        }
    }
}
