//! The invariant `reload`: a node that starts from its disk has the state that it had before, including everything
//! derived from it, and the disk has no rows that this state does not need.

mod disk_copy;
mod invalid_frames;
mod scripted_peer;
mod trials;

use std::collections::BTreeSet;
use std::fmt::Debug;

use anyhow::{Result, bail, ensure};
use symbolon_core::config::MAX_CLOCK_CORRECTION;
use symbolon_core::crdt::MAX_SEQ;
use symbolon_core::replica::Table;
use symbolon_core::state::{Group, Profile, View};
use symbolon_core::testkit::Disk;
use symbolon_core::time::Wall;
use symbolon_core::wire::row;

use self::disk_copy::ReplicaCopy;
pub(crate) use self::disk_copy::StoppedNode;
use crate::checks::gossip::frames;
use crate::checks::{self, Evidence, Invariant, Violation};
use crate::coverage::NamedCounters;
use crate::model::names::describe_cell;
use crate::plan::{KeyedRng, Plan};

pub(crate) static INVARIANT: Invariant = Invariant {
    name: "reload",
    statement: "A restart preserves a node's state, or detects its damage or loss; the disk has no obsolete rows.",
    evidence: Evidence::Mutant("lost-database-unmarked"),
    observer: None,
    only_in: None,
};

/// Manual: "A node with more than 16 incarnations closes all but the newest 8."
const MAX_INCARNATIONS: usize = 16;
/// Manual: "With more than 128 incarnations, … it closes the oldest without waiting".
const MAX_WAITING_INCARNATIONS: usize = 128;
const OPEN_INCARNATIONS: usize = 8;
/// Manual: an incarnation "is the time of the start in milliseconds, followed by 20 random bits".
const INCARNATION_RANDOM_BITS: u32 = 20;
const TRIAL_RNG_KEY: u64 = 61;

/// Chooses the node to check, among those that run and have no write under way.
pub(crate) fn choose_node(plan: &Plan, is_idle: impl Fn(usize) -> bool) -> Option<usize> {
    let idle = Vec::from_iter((0..plan.nodes.len()).filter(|node| is_idle(*node)));
    // Few plans have invited members, whose admissions must survive.
    let is_wanted = checks::runs_slow_checks(plan) || !plan.newcomers.is_empty();
    idle.get(plan.seed as usize % idle.len().max(1)).copied().filter(|_| is_wanted)
}

/// Checks one node, at the end of a run.
pub(crate) fn check(plan: &Plan, node: &StoppedNode<'_>, tally: &NamedCounters) -> Result<(), Violation> {
    tally.add_verdicts(INVARIANT.name, 1);
    reload(plan, node).map_err(|problem| INVARIANT.violation(format!("{problem:#}")))?;

    let outcome = invalid_frames::run_random_trials(node, KeyedRng::new(plan.seed, TRIAL_RNG_KEY).at(2));
    outcome.map_err(|problem| frames::INVARIANT.violation(format!("{problem:#}")))
}

fn reload(plan: &Plan, node: &StoppedNode<'_>) -> Result<()> {
    let running = node.view;
    let rng = KeyedRng::new(plan.seed, TRIAL_RNG_KEY);
    if !running.is_cloned() {
        trials::lose_database(node, rng.at(0))?;
    }

    running.cells.assert_invariants();
    check_vector_length(running, node.now.wall)?;
    check_rows(node.disk(), running)?;
    check_published_keys(running)?;
    let booted = node.boot(&node.config, node.stored.recovered_rows())?;
    let loaded = booted.0.view();
    compare_stored(running, &loaded)?;
    compare_derived(running, &loaded)?;
    if !running.is_cloned() {
        trials::run_random_trial(node, ReplicaCopy::new(booted, node.now), rng.at(1))?;
    }
    Ok(())
}

/// Compares one part of the running and of the loaded state, element by element.
fn compare<'a, T: Debug + PartialEq, I: IntoIterator<Item = T>>(
    part: &str,
    views: [&'a View; 2],
    read: impl Fn(&'a View) -> I,
) -> Result<()> {
    let [mut before, mut after] = views.map(|view| read(view).into_iter());
    loop {
        match (before.next(), after.next()) {
            (None, None) => return Ok(()),
            (before, after) => ensure!(before == after, "a restart would change {part} from {before:?} to {after:?}"),
        }
    }
}

fn compare_stored(running: &View, loaded: &View) -> Result<()> {
    let views = [running, loaded];
    compare("a cell", views, |view| view.cells.iter())?;
    compare("the version vector", views, |view| view.cells.vector().iter())?;
    ensure!(
        loaded.cells.floor().covers(running.cells.floor()),
        "a restart would forget that tombstones were dropped"
    );
    compare("an expiring entry", views, |view| view.entries.iter())?;
    compare("the purge mark", views, |view| [view.entries.purge_mark()])?;
    compare("the digest of an epoch", views, |view| view.entries.epoch_digests(|_| true))?;
    compare("a record", views, |view| {
        view.nodes.values().chain(view.former.values()).map(|record| (&record.name, record.version))
    })?;
    compare("a pinned peer", views, |view| view.pinned.values().map(|peer| (peer.node, &peer.address)))
}

fn compare_derived(running: &View, loaded: &View) -> Result<()> {
    let views = [running, loaded];
    for (key, _) in running.cells.iter().filter(|(_, cell)| cell.siblings().nth(1).is_some()) {
        let [before, after] = views.map(|view| view.value(key.collection, &key.id));
        ensure!(before == after, "a restart would change the merged value of {}", describe_cell(key));
    }
    // The fields of these indexes are private. `user_conflicts`, the last one, keeps obsolete hints until a restart.
    compare("the index of merges", views, |view| {
        format!("{:?}", view.merges).split("user_conflicts").next().map(str::to_owned)
    })?;
    compare("a suspended user", views, |view| view.users_with_conflicts("").map(|it| (it, view.user_conflicts(it))))?;
    compare("the index of settings", views, |view| [format!("{:?}", view.settings)])?;
    compare("a membership", views, |view| {
        running.nodes.keys().map(|node| (node, view.roster.is_member(*node), view.roster.is_removed(*node)))
    })?;
    compare("a signing key", views, |view| {
        view.token_keys.values().map(|key| (&key.published.kid, key.published.stage))
    })?;
    compare("a wrapping key", views, |view| view.wrapping.keys.iter().map(|key| key.id))?;
    for (user, profile) in running.all::<Profile>("") {
        let names = [running.user_name(user).to_uppercase()].into_iter().chain(profile.email.clone());
        compare("a lookup by name", views, |view| names.clone().map(|name| (view.find_user(&name), name)))?;
    }
    for (group, _) in running.all::<Group>("") {
        compare("a member of a group", views, |view| view.members_after(group, ""))?;
    }
    Ok(())
}

/// A node closes its old incarnations, unless a fast clock has dated them in the future.
fn check_vector_length(view: &View, now: Wall) -> Result<()> {
    let past = now.before(view.config.gossip.max_clock_drift * 2);
    for entries in Vec::from_iter(view.cells.vector().iter()).chunk_by(|one, other| one.0.node == other.0.node) {
        let last_to_close = entries.iter().nth_back(OPEN_INCARNATIONS);
        let may_wait = last_to_close.is_some_and(|(it, _)| Wall(it.incarnation.0 >> INCARNATION_RANDOM_BITS) > past);

        let is_short = entries.len() <= 1 + if may_wait { MAX_WAITING_INCARNATIONS } else { MAX_INCARNATIONS };
        let has_one_closing = entries.iter().skip(1).all(|(_, seq)| *seq < MAX_SEQ);
        ensure!(is_short && has_one_closing, "the version vector keeps obsolete incarnations: {entries:?}");
    }
    Ok(())
}

fn check_rows(disk: &Disk, view: &View) -> Result<()> {
    let vector = view.cells.vector();
    let marks = BTreeSet::from_iter(vector.iter().map(|(replica, _)| row::mark_key(replica)));
    let kids = view.nodes.get(&view.identity.node).into_iter().flat_map(|own| &own.token_keys).map(|key| &key.kid);
    let signing = kids.flat_map(|kid| [row::token_secret_key(kid), row::jws_secret_key(kid)]);
    let secrets =
        BTreeSet::from_iter(signing.chain(view.wrapping.keys.iter().map(|key| row::wrapping_secret_key(&key.id.0))));
    // A purged entry stays on disk while a correction of the clock could revive it.
    let deleted_until = view.entries.purge_mark().before(MAX_CLOCK_CORRECTION);
    for ((table, key), value) in disk {
        let is_needed = match table {
            Table::Marks => marks.contains(key),
            Table::Secrets => secrets.contains(key),
            Table::Expiring => row::read_entry(key, value).is_ok_and(|(_, _, expiry, _)| expiry > deleted_until),
            _ => true,
        };
        if !is_needed {
            bail!("the table `{}` keeps an obsolete row: {}", table.name(), key.escape_ascii());
        }
    }
    Ok(())
}

fn check_published_keys(view: &View) -> Result<()> {
    let mut kids = BTreeSet::new();
    for key in view.nodes.get(&view.identity.node).into_iter().flat_map(|own| &own.token_keys) {
        ensure!(kids.insert(&key.kid), "the node's record lists {} twice", key.kid);
        ensure!(view.config.tokens.signs_with(key.algorithm()), "the algorithm of {} is not configured", key.kid);
    }
    Ok(())
}
