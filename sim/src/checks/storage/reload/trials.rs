//! Tries out, on copies of a node's final disk, the faults and operator actions that no step injects: damaged rows,
//! missing files, a node created with `init --like`, a reported rollback, and a reload of the configuration.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use symbolon_core::admin::{AcceptDatabase, MarkRolledBack};
use symbolon_core::config::{Config, StaticUser};
use symbolon_core::crdt::{Cell, Op};
use symbolon_core::replica::{BootError, CallId, Event, Fact, Table};
use symbolon_core::request::Actor;
use symbolon_core::state::{
    Activity, CellId, RecoveryMark, RevocationMark, Statement, StatementKind, UsersFileMarker, Value, View, WriteKind,
};
use symbolon_core::testkit::{self, Disk};
use symbolon_core::wire::imports::{self, ImportRecord};
use symbolon_core::wire::row;

use super::disk_copy::{ReplicaCopy, StoppedNode, read_rows};
use crate::plan::KeyedRng;

/// Runs one of the trials that load the whole disk. `copy` has started from the intact one.
pub(super) fn run_random_trial(node: &StoppedNode<'_>, copy: ReplicaCopy, rng: KeyedRng) -> Result<()> {
    match rng.at(0).below(10) {
        0 => reload_configuration(node, copy),
        1 => accept_joining_node(node),
        2 => scrub_intact_disk(node, copy),
        3 => report_rollback(node, copy),
        4 => restore_single_node(node, rng.at(2)),
        _ => damage_database(node, copy, rng.at(1)),
    }
}

/// Manual: "It finds its peers in `identity.peers`, and serves once one has confirmed its database."
pub(super) fn lose_database(node: &StoppedNode<'_>, rng: KeyedRng) -> Result<()> {
    let (before, mut config) = (node.view, node.config.clone());
    let mut disk = testkit::disk_after_loss(node.disk());
    check_import_record(&disk, before)?;
    let has_statements = node.stored.names_cluster_key();
    if let Some(key) = before.roster.key().filter(|_| has_statements) {
        let foreign = node.crypto.ecdsa.signing_key(&[9; 32]).context("a small number is a key")?.public();
        Arc::make_mut(&mut config).cluster_key = Some((foreign, Vec::new()));
        let is_refused = matches!(node.boot(&config, read_rows(&disk)), Err(BootError::Belonging(_)));
        ensure!(is_refused, "the node would start with the key file of another cluster");
        // The file is missing, or was copied from a member and does not admit this node.
        Arc::make_mut(&mut config).cluster_key = rng.at(0).permille(500).then(|| (*key, Vec::new()));
    }
    // Without the import record, the stored statements or a damaged database that was moved aside reveal the loss.
    let lacks_record = rng.at(1).permille(500);
    disk.retain(|(table, _), _| !lacks_record || *table != Table::Imports);
    let mut rows = read_rows(&disk);
    if lacks_record && !has_statements {
        rows.record_damaged_copy();
    }
    let after = node.start(&config, rows).context("the node would not start without its database")?.view();
    ensure!(after.is_recovering() && !after.may(Activity::Validate), "the node would trust an empty database");
    ensure!(
        config.users.iter().all(|user| after.user(&user.name).is_none()),
        "the users file would be imported again"
    );
    ensure!(after.pinned.keys().eq(before.pinned.keys()), "the loss of the database would change the peers");
    let mut members = before.pinned.keys().chain([&before.identity.node]).filter(|it| before.roster.is_member(**it));
    ensure!(members.all(|it| after.roster.is_member(*it)), "an admission would be lost with the database");
    let mut signed = before.roster.cluster_key_statements();
    ensure!(signed.all(|(id, _)| after.roster.has_statement(id)), "a statement of the cluster key would be lost");
    Ok(())
}

/// Manual: "Reverting a whole machine usually reverts this evidence too, so run `symbolon node mark-rolled-back`."
fn report_rollback(node: &StoppedNode<'_>, mut copy: ReplicaCopy) -> Result<()> {
    if !node.view.readiness.is_ready() || node.view.own_recovery_mark().is_some() {
        return Ok(());
    }
    // The node first resumes serving, so that only the command can stop it.
    copy.run_alone();
    let question = Box::new(MarkRolledBack);
    copy.handle(Event::Request { call: CallId(1), actor: Actor::Operator, question, concern: None });

    let is_waiting = |copy: &ReplicaCopy| copy.view().is_recovering() && !copy.view().may(Activity::Validate);
    ensure!(is_waiting(&copy), "the node would keep serving after `mark-rolled-back`");
    let mut restarted = node.start(&node.config, read_rows(&copy.stop(node.disk().clone())))?;
    restarted.run_alone();
    ensure!(is_waiting(&restarted), "a restart would undo `mark-rolled-back`");
    Ok(())
}

/// Manual: a node that is restored without peers "starts as a single node, and all users are signed out". That includes
/// one that was created with `init --like` and has not joined yet.
fn restore_single_node(node: &StoppedNode<'_>, rng: KeyedRng) -> Result<()> {
    if !node.view.readiness.is_ready() || node.view.roster.key().is_some() {
        return Ok(());
    }
    let mut disk = node.restored_disk()?;
    disk.retain(|(table, _), _| *table != Table::Pinned);
    let record = ImportRecord { node: node.view.identity.node, is_joining: rng.permille(500), users: [].into() };
    disk.insert((Table::Imports, imports::KEY.to_vec()), record.to_bytes());

    let after = node.start(&node.config, read_rows(&disk))?.view();
    let [earlier, later] = [node.view, &*after].map(|view| view.revocations(RevocationMark::Cluster).0);
    ensure!(!earlier.covers(&later), "restoring a single node would sign no user out");
    ensure!(!after.is_recovering(), "a restored single node would wait for a peer");
    Ok(())
}

/// The record must name every user that this node has imported.
fn check_import_record(disk: &Disk, view: &View) -> Result<()> {
    let record = disk.get(&(Table::Imports, imports::KEY.to_vec())).context("the node has no import record")?;
    let record = ImportRecord::from_bytes(record).ok().context("the import record is unreadable")?;
    for user in view.config.users.iter().filter(|user| !record.users.contains(&user.name)) {
        let marker = view.cells.get(&CellId::of::<UsersFileMarker>(user.name.as_str()));
        let is_own = marker.is_some_and(|cell| cell.context().any(|dot| dot.replica.node == view.identity.node));
        ensure!(!is_own, "the import record lacks {}", user.name);
    }
    Ok(())
}

/// Verifies a disk as the periodic scrub does, and reports the result to the replica. Returns whether that fails it.
fn scrub(copy: &mut ReplicaCopy, disk: &Disk) -> bool {
    let mut check = copy.replica.auditor().begin();
    let sound = testkit::disk_rows(disk).all(|row| check.check_row(row).is_ok()) && check.is_consistent();
    copy.handle(Event::Scrubbed { sound });
    copy.log.contains(&Fact::DigestMismatch) && !copy.view().may(Activity::Write(WriteKind::Recovery))
}

fn scrub_intact_disk(node: &StoppedNode<'_>, mut copy: ReplicaCopy) -> Result<()> {
    ensure!(!scrub(&mut copy, node.disk()), "the scrub would reject an intact database");
    Ok(())
}

/// Manual: "The node verifies its database at startup and every `limits.scrub_interval_s`."
fn damage_database(node: &StoppedNode<'_>, mut copy: ReplicaCopy, rng: KeyedRng) -> Result<()> {
    let mut disk = node.disk().clone();
    let Some(damage) = damage_row(&mut disk, node.view, rng) else { return Ok(()) };
    ensure!(node.boot(&node.config, read_rows(&disk)).is_err(), "the node would start although {damage}");
    ensure!(damage == UNSIGNED_MARK || scrub(&mut copy, &disk), "the scrub would not detect that {damage}");
    Ok(())
}

/// Only a starting node looks for signatures.
const UNSIGNED_MARK: &str = "a peer's mark has lost its signature";

/// Changes one row, in most cases so that it stays readable. Returns a description, or `None` if no row is suitable.
fn damage_row(disk: &mut Disk, view: &View, rng: KeyedRng) -> Option<&'static str> {
    let cells = view.cells.iter().filter(|(id, cell)| cell.is_live() && !id.collection.is_secret());
    let cells = Vec::from_iter(cells);
    let (id, cell) = *cells.get(rng.at(0).below(cells.len().max(1) as u64) as usize)?;
    let (key, author) = ((Table::Cells, row::cell_key(id)), cell.ops().first()?.dot.replica);
    let edit_cell = |edit: fn(&mut Op<Value>)| {
        let mut ops = cell.ops().to_vec();
        ops.iter_mut().filter(|op| op.value.is_some()).for_each(edit);
        Cell::from_ops(ops).ok().map(|cell| row::encode_cell(&cell))
    };
    let (damage, key, value) = match rng.at(1).below(8) {
        0 => ("a cell is missing", key, None),
        1 => ("a cell's key has changed", (Table::Cells, [&key.1[..], b"~"].concat()), disk.remove(&key)),
        2 => ("a timestamp has changed", key, Some(edit_cell(|op| op.hlc.0 ^= 1)?)),
        3 => ("a value has changed", key, Some(edit_cell(|op| op.value = Some(Value::from_bytes(b"a~")))?)),
        4 => ("the meta row is missing", (Table::Meta, row::META_KEY.to_vec()), None),
        5 => ("a record is unreadable", (Table::Records, row::record_key(view.identity.node)), Some(Vec::new())),
        6 => {
            let key = (Table::Marks, row::mark_key(author));
            let (seq, signed) = row::read_mark(disk.get(&key)?).ok()?;
            ("a mark's number has changed", key, Some(row::encode_mark(seq + 1, signed)))
        }
        _ => {
            let (peer, seq) = view.cells.vector().iter().find(|(replica, _)| replica.node != view.identity.node)?;
            (UNSIGNED_MARK, (Table::Marks, row::mark_key(peer)), Some(row::encode_mark(seq, None)))
        }
    };
    disk.remove(&key);
    disk.extend(value.map(|value| (key, value)));
    Some(damage)
}

/// Manual: "The state is `joining` for a node created with `init --like`, until its database is confirmed."
fn accept_joining_node(node: &StoppedNode<'_>) -> Result<()> {
    if node.view.own_recovery_mark().is_some() {
        return Ok(());
    }
    let mut disk = node.disk().clone();
    let record = ImportRecord { node: node.view.identity.node, is_joining: true, users: Default::default() };
    disk.insert((Table::Imports, imports::KEY.to_vec()), record.to_bytes());
    let mut copy = node.start(&node.config, read_rows(&disk))?;
    let mark = copy.view().own_recovery_mark();
    ensure!(mark == Some(RecoveryMark::Joining), "a joining node would start with the mark {mark:?}");
    copy.run_alone();
    let question = Box::new(AcceptDatabase);
    copy.handle(Event::Request { call: CallId(1), actor: Actor::Operator, question, concern: None });
    if copy.view().own_recovery_mark().is_some() {
        return Ok(()); // The node doubts its clock, or still expects a peer to confirm it.
    }
    let lost = testkit::disk_after_loss(&copy.stop(disk));
    let is_marked = node.start(&node.config, read_rows(&lost))?.view().is_recovering();
    ensure!(is_marked, "a node that has finished joining would serve after the loss of its database");
    Ok(())
}

type ConfigEdit = fn(&mut Config);

const VALID_EDITS: [ConfigEdit; 5] = [
    |config| config.name.push('x'),
    |config| config.address.push_str(":8444"),
    |config| config.link_address = "moved:8445".into(),
    |config| config.ldap_url = "ldaps://moved".into(),
    |config| config.local_sections = [("mail".into(), 1)].into(),
];

const INVALID_EDITS: [ConfigEdit; 5] = [
    |config| config.gossip.round_timeout = Duration::ZERO,
    |config| config.gossip.heartbeat = config.gossip.interval / 2,
    |config| config.name = "x".repeat(2_000),
    |config| config.ldap_url = "x".repeat(2_000),
    |config| config.tokens.session_ttl = Duration::from_secs(365 * 24 * 3600),
];

/// Manual: "If the file has an error, the node keeps its entire previous configuration."
fn reload_configuration(node: &StoppedNode<'_>, mut copy: ReplicaCopy) -> Result<()> {
    let mut reload = |edit: &dyn Fn(&mut Config)| {
        let mut config = copy.view().config.clone();
        edit(Arc::make_mut(&mut config));
        copy.handle(Event::Reconfigure(config.clone()));
        (config, copy.view())
    };
    for edit in INVALID_EDITS {
        let (config, view) = reload(&edit);
        let is_refused = node.boot(&config, read_rows(&Disk::new())).is_err();
        ensure!(is_refused && !Arc::ptr_eq(&view.config, &config), "the node would use an invalid configuration");
    }
    for edit in VALID_EDITS {
        let (config, view) = reload(&edit);
        let own = view.nodes.get(&view.identity.node).context("the node has no record")?;
        let announced = ([&*own.name, &*own.address, &*own.link, &*own.ldap_url], &own.local_sections);
        let names = [&config.name, &config.address, &config.link_address, &config.ldap_url].map(String::as_str);
        ensure!(announced == (names, &config.local_sections), "after a reload, the record has {announced:?}");
    }
    let (own, crypto) = (node.view.identity.node, node.crypto);
    let (_, view) = reload(&|config| config.allowed_nodes = [own.to_string()].into());
    ensure!(view.token_keys.values().all(|key| key.owner == own), "a reload would not block the peers' keys");

    let (groups, password_hash) = (Default::default(), testkit::PASSWORD.to_owned());
    let user = StaticUser { name: "reloaded".into(), password_hash, groups, protected: false };
    let (_, view) = reload(&|config| config.users.push(user.clone()));
    let is_alone = view.pinned.is_empty() && view.own_recovery_mark().is_none();
    let is_imported = view.user(&user.name).is_some();
    let may_write = view.may(Activity::Write(WriteKind::Ordinary));
    ensure!(is_imported == is_alone || !may_write, "only a node without peers must import a new user at once");

    if view.roster.key().is_none() {
        let key = crypto.ecdsa.signing_key(&[9; 32]).context("a small number is a key")?;
        let admission = Statement::sign(&*key, &key.public(), (StatementKind::Admit, own), None, node.now.wall);
        let (_, view) = reload(&|config| config.cluster_key = Some((key.public(), vec![admission.to_bytes()])));
        ensure!(view.roster.is_member(own), "a reload would not apply a new cluster key");
    }
    Ok(())
}
