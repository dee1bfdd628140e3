//! The node environment that all simulated modes share: start time, configuration, and clocks and disks that can
//! fail.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use symbolon_core::config::{Config, StaticUser};
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::Crypto;
use symbolon_core::replica::{RecoveredRows, Row, Table};
use symbolon_core::state::{Statement, StatementKind};
use symbolon_core::testkit::{self, Disk};
use symbolon_core::time::{Now, Tick, Wall};
use symbolon_core::wire::position::WritePosition;
use symbolon_core::wire::row;
use symbolon_engine::faults::{self, Backups};

pub use crate::environment::EPOCH_MS;
pub(crate) use crate::environment::{FILE_PASSWORD, FILE_USER};
use crate::plan::{ClockError, KeyedRng, Plan, StepAction};
use crate::runner::NameBindings;
use crate::workload;

/// The configuration with which a node of the plan starts, in this cluster and under a URL with this scheme.
pub(crate) fn node_config(plan: &Plan, index: usize, cluster: &str, scheme: &str) -> Config {
    let mut config = Config {
        gossip: plan.gossip.config(),
        tokens: plan.tokens.config(),
        allowed_nodes: plan.allowed_nodes.iter().cloned().collect(),
        ..testkit::config(cluster, &plan.nodes[index], scheme)
    };
    if plan.has_workload() {
        workload::configure(plan, &mut config);
    }
    if plan.steps().any(|step| revokes_file_user(&step.verb)) {
        let (name, password_hash) = (FILE_USER.into(), crate::plan::action::sent_password(FILE_PASSWORD));
        config.users.push(StaticUser { name, password_hash, groups: Default::default(), protected: false });
    }
    config
}

fn revokes_file_user(action: &StepAction) -> bool {
    match action {
        StepAction::DeleteUser(delete) => delete.user == FILE_USER,
        StepAction::DisableUser(disable) => disable.user == FILE_USER,
        StepAction::SetPassword(set) => set.user == FILE_USER,
        _ => false,
    }
}

/// If the plan needs a cluster key, configures all nodes with it and with a signed membership statement for each
/// founding member. The private key goes into `names`, so that the plan's operator can sign the expulsion.
pub(crate) fn install_cluster_key<'a>(
    plan: &Plan,
    crypto: &Crypto,
    nodes: impl Iterator<Item = (NodeId, &'a mut Arc<Config>)>,
    names: &mut NameBindings,
) {
    if !plan.has_cluster_key() {
        return;
    }
    let key = crypto.ecdsa.signing_key(&[7; 32]).expect("a small number is a key");
    let nodes: Vec<(NodeId, &mut Arc<Config>)> = nodes.collect();
    let invited = nodes.iter().enumerate().filter(|(index, _)| plan.is_member(*index));
    let invited = invited.map(|(index, (node, _))| (plan.nodes[index].clone(), *node));
    let (newcomers, members): (BTreeMap<_, _>, BTreeMap<_, _>) =
        invited.partition(|(name, _)| plan.newcomers.contains(name));
    names.newcomers = newcomers;
    let sign = |node: &NodeId| {
        Statement::sign(&*key, &key.public(), (StatementKind::Admit, *node), None, Wall(0)).to_bytes()
    };
    let statements: Vec<Vec<u8>> = members.values().map(sign).collect();
    for (_, config) in nodes {
        Arc::make_mut(config).cluster_key = Some((key.public(), statements.clone()));
    }
    names.members = Some((members, key));
}

/// The configuration with which a process begins. The file that names the cluster key may be missing.
pub(crate) fn config_on_disk(config: &Arc<Config>, lacks_cluster_key: bool) -> Arc<Config> {
    let mut config = config.clone();
    if lacks_cluster_key {
        Arc::make_mut(&mut config).cluster_key = None;
    }
    config
}

/// The clocks of a node: an exact monotonic clock, and a wall clock that may be wrong. It dereferences to the latter.
#[derive(Clone, Copy)]
pub struct Clock {
    wall: faults::Clock,
    error: ClockError,
}

impl Clock {
    /// The clock of a node at the beginning.
    pub fn new(plan: &Plan, index: usize) -> Clock {
        let error = plan.clocks.get(&plan.nodes[index]).copied().unwrap_or_default();
        Clock { wall: faults::Clock::new(EPOCH_MS, error.offset.0, error.ppm), error }
    }

    /// The readings of the node's clocks at this true time.
    pub fn now(&self, at_ms: u64) -> Now {
        Now { tick: Tick(at_ms), wall: Wall(self.wall.read(at_ms)) }
    }

    /// Advances the wall clock of a stopped node permanently.
    pub(crate) fn skip_forward(&mut self, span_ms: u64) {
        self.error.offset.0 += span_ms as i64;
        let steps = self.wall.steps;
        self.wall = faults::Clock::new(EPOCH_MS, self.error.offset.0, self.error.ppm);
        self.wall.steps = steps;
    }

    /// Ends any fault because the node starts, perhaps with a new error.
    pub(crate) fn reset_on_boot(&mut self, error_ms: Option<i64>) {
        self.wall.end_fault(None);
        if let Some(error_ms) = error_ms {
            self.wall.step(error_ms);
        }
    }

    /// The number of the latest fault, while the wall clock has one.
    pub fn active_fault(&self) -> Option<u64> {
        let mut corrected = self.wall;
        corrected.end_fault(None).then_some(self.wall.steps)
    }

    /// Offsets the wall clock by `by_ms`, in place of any earlier step. Returns the number of this fault.
    pub fn step(&mut self, by_ms: i64) -> u64 {
        self.wall.step(by_ms)
    }

    /// Stops the wall clock. Returns the number of this fault.
    pub fn freeze(&mut self, at_ms: u64) -> u64 {
        self.wall.freeze(at_ms)
    }

    /// Ends the faults of the wall clock. Given the number of a fault, this does nothing if a later fault has happened.
    /// Returns whether the clock changes.
    pub(crate) fn clear_fault(&mut self, step: Option<u64>) -> bool {
        self.wall.end_fault(step)
    }
}

impl Default for Clock {
    fn default() -> Clock {
        Clock { wall: faults::Clock::new(EPOCH_MS, 0, 0), error: ClockError::default() }
    }
}

impl Deref for Clock {
    type Target = faults::Clock;

    fn deref(&self) -> &faults::Clock {
        &self.wall
    }
}

impl DerefMut for Clock {
    fn deref_mut(&mut self) -> &mut faults::Clock {
        &mut self.wall
    }
}

/// The durable rows of a simulated disk, and its backups by their names in the plan.
#[derive(Default)]
pub(crate) struct DiskContents {
    pub rows: Disk,
    backups: Backups<Disk>,
    /// The greatest position that was ever written to this disk.
    latest_position: Option<WritePosition>,
    /// The content of the position file. Only a rollback of the database sets it; later it is as stale as a file that
    /// cannot be written.
    pub position_file: Option<WritePosition>,
}

impl DiskContents {
    pub(crate) fn apply(&mut self, batch: Vec<Row>) {
        testkit::write(&mut self.rows, batch);
        self.latest_position = self.latest_position.max(self.position());
    }

    fn position(&self) -> Option<WritePosition> {
        WritePosition::from_meta_row(self.rows.get(&(Table::Meta, row::META_KEY.to_vec()))?)
    }

    /// Leaves the position of the latest write beside a database that was replaced. Returns true if it is ahead.
    pub(crate) fn keep_write_position(&mut self) -> bool {
        self.position_file = self.latest_position;
        self.position_file > self.position()
    }

    /// The contents of the disk, as a node reads them when it starts.
    pub(crate) fn recovered_rows(&self) -> RecoveredRows {
        let mut recovered: RecoveredRows = testkit::disk_rows(&self.rows).collect();
        self.position_file.into_iter().for_each(|position| recovered.record_external_position(position));
        recovered
    }

    pub(crate) fn back_up(&mut self, name: &str) {
        self.backups.save(name, &self.rows);
    }

    /// The rows on the disk after it is replaced by a copy, or by an empty one. Pinned peers and the import record
    /// survive, because real nodes keep them in files beside the identity. `None` if there is no such copy.
    pub(crate) fn replacement_rows(&self, copy: Option<&str>) -> Option<Disk> {
        let copy = self.backups.replacement(copy)?;
        let mut rows = testkit::disk_after_loss(&self.rows);
        rows.extend(copy.into_iter().filter(|((table, _), _)| *table != Table::Imports));
        Some(rows)
    }

    /// Marks the database as `symbolon restore` does. The time of its last change stands for the time of the backup.
    pub(crate) fn mark_restored(&mut self) {
        let meta = testkit::disk_rows(&self.rows).find(|row| row.table == Table::Meta);
        let marked = meta.and_then(|meta| {
            let backup_time = row::read_meta(meta.value.as_deref()?).ok()?.clock.wall();
            meta.mark_restored(backup_time).ok()
        });
        self.apply(marked.into_iter().collect());
    }

    /// Replaces everything by a backup, including the list of members, as `symbolon restore` does on a new machine.
    pub(crate) fn restore_members(&mut self, backup: &str) {
        self.rows = self.backups.replacement(Some(backup)).unwrap_or_default();
        let meta = testkit::disk_rows(&self.rows).find(|row| row.table == Table::Meta);
        self.apply(meta.and_then(|meta| meta.with_restored_members().ok()).into_iter().collect());
    }

    /// Cuts one row in half, and returns what remains of it.
    pub(crate) fn tear_row(&mut self, rng: KeyedRng) -> Option<Row> {
        let is_torn = |(table, _): &(Table, Vec<u8>)| matches!(table, Table::Cells | Table::Marks);
        let count = self.rows.keys().filter(|key| is_torn(key)).count() as u64;
        let at = rng.below(count) as usize;
        let ((table, key), value) = self.rows.iter_mut().filter(|(key, _)| is_torn(key)).nth(at)?;
        value.truncate(value.len() / 2);
        Some(Row { table: *table, key: key.clone(), value: Some(value.clone()) })
    }

    /// Whether the disk holds a statement that the cluster key signed. Without one, the node would not start if the
    /// file that names the key is missing.
    pub(crate) fn names_cluster_key(&self) -> bool {
        self.rows.keys().any(|(table, key)| *table == Table::Pinned && row::is_statement_key(key))
    }
}
