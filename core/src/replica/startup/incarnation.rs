//! The life cycle of a replica: construction, first write and reconfiguration. Each run of a node has
//! its own number, called its incarnation. If a newer incarnation of the same node appears, the replica switches to a
//! greater number. If it belongs to a clone that does the same, the replica isolates itself.

use std::sync::Arc;
use std::time::Duration;

use imbl::OrdMap;

use super::boot::{fresh_incarnation, incarnation_start};
use super::recovered::LoadedState;
use crate::compact::CollectTree;
use crate::config::{Config, MAX_LOCAL_SECTIONS};
use crate::crdt::{DottedStore, ExpiringMap, Hlc, Incarnation, NodeId};
use crate::crypto::Crypto;
use crate::envelope::Envelope;
use crate::gossip::{ExchangeId, Gossip};
use crate::mutants::perform;
use crate::replica::keys::parts::{SigningState, WrappingState};
use crate::replica::membership::parts::LocalMembership;
use crate::replica::periodic::parts::MaintenanceSchedule;
use crate::replica::readiness::parts::{CatchUp, Clock, Downtime, Gap, RecoveryState};
use crate::replica::replication::parts::{DeferredEffect, FrameCodec, Journal, RecordRewrite};
use crate::replica::requests::parts::PendingRequests;
use crate::replica::{Effects, Fact, IdentityKeys, Replica};
use crate::state::{
    Identity, NodeRecord, PinnedPeer, Readiness, RecoveryMark, SettingsIndex, UserNameIndex, View, WrappingKeys,
};
use crate::time::{Now, Wall};
use crate::wire::record;

/// The view of a node that has no state yet.
fn empty_view(config: Arc<Config>, identity: Identity, now: Now) -> View {
    View {
        read: now,
        booted: now.wall,
        config,
        identity,
        cells: DottedStore::new(),
        aliases: UserNameIndex::default(),
        settings: SettingsIndex::default(),
        merges: Default::default(),
        nodes: OrdMap::new(),
        former: OrdMap::new(),
        pinned: OrdMap::new(),
        roster: Arc::default(),
        entries: ExpiringMap::new(Wall(0)),
        token_keys: OrdMap::new(),
        signer: None,
        further_signers: [].into(),
        wrapping: WrappingKeys::default(),
        readiness: Readiness::starting(),
        is_caught_up: false,
        recent_audit: Default::default(),
        replay_cache: Arc::default(),
    }
}

impl Replica {
    pub(in crate::replica) fn from_parts(
        (envelope, crypto): (Arc<dyn Envelope>, Crypto),
        config: Arc<Config>,
        keys: IdentityKeys,
        loaded: LoadedState,
        seed: [u8; 32],
        now: Now,
    ) -> Replica {
        let recovery = RecoveryState::at_boot(&loaded, keys.node(), &config, now.tick);
        let LoadedState {
            cells,
            marks,
            records,
            former_records: former,
            pinned,
            entries,
            purged,
            statements,
            secrets,
            meta,
            external_position,
            ..
        } = loaded;
        let known = records.get(&keys.node()).map_or(Incarnation(0), |own| own.incarnation);
        // The first write overtakes all evidence of a rollback, even if the clock is behind or the file is read-only.
        let known = external_position.map_or(known, |position| known.max(position.incarnation));
        let incarnation = fresh_incarnation(meta.incarnation.max(known), now.wall, &crypto);
        let gossip = initial_gossip(seed, &config, &pinned, &records, now);
        let identity = Identity { node: keys.node(), name: config.name.as_str().into(), incarnation };
        let is_caught_up =
            gossip.peers.is_empty() && !recovery.recovery_mark().is_some_and(RecoveryMark::blocks_serving);
        let empty = empty_view(config.clone(), identity, now);
        let (aliases, settings) = (UserNameIndex::from_cells(&cells), SettingsIndex::from_cells(&cells));
        let mut head =
            View { cells, aliases, settings, nodes: records, former, pinned, entries, is_caught_up, ..empty };
        head.index_merges();
        let stamped = latest_own_timestamp(&head);
        let cluster = config.cluster_id();
        let mut replica = Replica {
            journal: Journal::new(head, marks, purged, crypto.clone(), keys.clone(), cluster),
            clock: Clock::new(now, stamped, &meta),
            frames: FrameCodec::new(envelope, crypto.clone(), keys.clone(), cluster, now.wall),
            gossip,
            signing: SigningState::default(),
            wrapping: WrappingState::default(),
            questions: PendingRequests::default(),
            open_codes: Default::default(),
            forwarded_claims: Default::default(),
            members: LocalMembership::new(incarnation, statements),
            recovery,
            catch_up: CatchUp::after(Gap::Start, ExchangeId(0), now.tick),
            absence: Downtime::at_boot(meta.active_at, now.tick),
            announced_at_boot: meta.announced.clone(),
            upkeep: MaintenanceSchedule::new(now.tick),
            crypto,
            keys,
            presentations: Default::default(),
            out: Vec::new(),
        };
        replica.init_roster();
        replica.recover_secrets(&secrets);
        replica.signing.restore_key_waits(&meta.key_waits);
        perform!(UndurableViewPublished, {
            replica.journal.publish_loaded_keys();
        });
        replica
    }

    /// Prepares the first write of an incarnation: its number, its record and the keys that a node needs.
    pub(in crate::replica) fn begin_incarnation(&mut self, restored: Option<Wall>) -> Effects {
        let incarnation = self.journal.head().identity.incarnation;
        self.journal
            .defer(DeferredEffect::LogEvent(Fact::Booted { incarnation, cells: self.journal.head().cells.len() }));
        self.journal.mark_meta_dirty();
        self.discard_oversized_cells();
        self.convert_cutoffs();
        self.mint_first_wrapping_key();
        self.load_statements();
        self.begin_recovery(restored);
        self.convert_accounts();
        self.schedule_users_import();
        self.journal.rewrite_record(0);
        self.upkeep.schedule(self.clock.tick());
        self.settle()
    }

    /// Signs a new version of this node's record.
    pub(in crate::replica) fn sign_record(
        &mut self,
        RecordRewrite { after_version: beyond, is_urgent }: RecordRewrite,
    ) {
        self.wrapping.mark_announced();
        let own = self.journal.own_record().map_or(0, |own| own.version);
        // Versions start above the incarnation number, so that a node that lost its former versions does not use them
        // again.
        let version = own.max(beyond).max(self.journal.replica_id().incarnation.0) + 1;
        let token_keys = self.signing.publish_keys(version, beyond > own);
        let View { identity, config, wrapping, .. } = self.journal.head();
        let record = NodeRecord {
            node: self.keys.node(),
            version,
            name: identity.name.clone(),
            incarnation: identity.incarnation,
            supersedes: self.members.superseded_by(),
            address: config.address.as_str().into(),
            link: config.link_address.as_str().into(),
            ldap_url: config.ldap_url.as_str().into(),
            gossip_key: self.keys.gossip_key(),
            kem_key: Box::new(*self.keys.kem_key()),
            token_keys,
            wrapping: wrapping.keys.iter().take(config.gossip.thresholds.wrapping_keys).map(|key| key.id).collect(),
            wrapping_used: self.wrapping.late_uses(self.journal.head(), self.clock.wall()),
            local_sections: config.local_sections.clone().into_iter().take(MAX_LOCAL_SECTIONS).collect_tree(),
            role_groups: self.journal.head().role_groups_to_announce(),
            issuer_fingerprint: Some(self.journal.head().issuer_fingerprint()),
            cluster_key_fingerprint: self.journal.head().cluster_key_fingerprint(),
            unconfirmed: self.recovery.recovery_mark(),
            signed: self.clock.wall(),
            raw: [].into(),
            signature: [0; 64],
        };
        let record = record::sign(record, self.keys.signer(), self.frames.cluster());
        self.journal.put_own_record(record, is_urgent, self.clock.wall());
    }

    /// Reacts to a newer incarnation of this node, which itself was a reaction to `supersedes`. A lost disk and a
    /// clock that went back can leave any number of those, so the replica continues under a greater incarnation. But
    /// only a process that runs at the same time can react to an incarnation of this one.
    pub(in crate::replica) fn on_superseded(&mut self, by: Incarnation, supersedes: Option<Incarnation>) {
        if self.recovery.is_cloned() {
            return;
        }
        let is_concurrent = supersedes.is_some_and(|own| self.members.has_used_incarnation(own));
        // Each copy switches once, so the one that started later keeps serving.
        if is_concurrent && self.members.superseded_by().is_some() {
            return self.isolate_as_clone(by);
        }
        self.note(Fact::Superseded { by, stops: false });
        self.members.set_superseded_by(Some(by));
        let known = by.max(self.journal.head().identity.incarnation);
        self.switch_incarnation(fresh_incarnation(known, self.clock.wall(), &self.crypto));
    }

    /// Stops serving and gossip. The conflict is stored, because a restart would otherwise displace the other copy.
    fn isolate_as_clone(&mut self, by: Incarnation) {
        self.recovery.set_cloned(true);
        self.journal.mark_meta_dirty();
        self.journal.defer(DeferredEffect::LogEvent(Fact::Superseded { by, stops: true }));
        self.update_readiness();
    }

    /// Returns to the cluster after the operator has stopped the other copy. That copy may have acknowledged
    /// revocations in this node's name, so a peer must confirm the database first.
    pub(in crate::replica) fn clear_clone_conflict(&mut self) {
        self.recovery.set_cloned(false);
        self.members.set_superseded_by(None);
        let current = self.journal.head().identity.incarnation;
        self.switch_incarnation(fresh_incarnation(current, self.clock.wall(), &self.crypto));
        if !self.journal.head().pinned.is_empty() {
            self.mark_as_unconfirmed();
        }
    }

    /// Handles a peer's unproven claim that this node is superseded. The peer may know a lost incarnation only from a
    /// frame, so a recovering node tries later ones until its clock has passed that one.
    pub(in crate::replica) fn retry_incarnation(&mut self) {
        let (current, now) = (self.journal.head().identity.incarnation, self.clock.wall());
        if self.is_recovering() && incarnation_start(current).after(Duration::from_secs(1)) < now {
            self.switch_incarnation(fresh_incarnation(current, now, &self.crypto));
        }
    }

    /// Starts another incarnation within this process.
    pub(in crate::replica) fn switch_incarnation(&mut self, incarnation: Incarnation) {
        self.members.record_incarnation(incarnation);
        self.journal.begin_incarnation(incarnation);
        self.journal.rewrite_record(0);
        self.restart_catch_up();
    }

    pub(in crate::replica) fn reconfigure(&mut self, config: Arc<Config>) {
        if super::boot::validate_config(&config).is_err() {
            return; // The caller has already reported an invalid configuration.
        }
        let advertised = |config: &Config| {
            [&config.address, &config.link_address, &config.ldap_url, &config.name].map(String::clone)
        };
        let moved = advertised(&self.journal.head().config) != advertised(&config);
        let has_other_key = self.journal.head().config.cluster_key != config.cluster_key;
        let has_other_sections = self.journal.head().config.local_sections != config.local_sections;
        self.journal.reconfigure(config);
        if has_other_key {
            self.init_roster();
            self.load_statements();
        }
        self.schedule_users_import();
        self.journal.mark_keys_dirty(); // The allowlist decides whose keys count.
        if moved || has_other_sections {
            self.journal.rewrite_record(0);
        }
    }

    /// Handles the result of the scrub, which compares the data on disk with its digest in the background.
    pub(in crate::replica) fn on_scrub_done(&mut self, sound: bool) {
        if !sound {
            self.note(Fact::DigestMismatch);
            self.on_write_failed("the data on disk does not match its digest");
        }
    }
}

/// The gossip state with every pinned peer. The address in a peer's own record wins over the pinned one.
fn initial_gossip(
    seed: [u8; 32],
    config: &Config,
    pinned: &OrdMap<NodeId, Arc<PinnedPeer>>,
    records: &OrdMap<NodeId, Arc<NodeRecord>>,
    now: Now,
) -> Gossip {
    let mut gossip = Gossip::new(seed, &config.gossip, now.tick);
    gossip.stats.started_at = now.wall;
    for peer in pinned.values() {
        let address = records.get(&peer.node).map_or(&peer.address, |record| &record.address);
        gossip.add_peer(peer.node, address, now.tick);
    }
    gossip
}

/// The greatest timestamp of this node's ops, from all of its incarnations.
fn latest_own_timestamp(view: &View) -> Hlc {
    let ops = view.cells.iter().flat_map(|(_, cell)| cell.ops());
    ops.filter(|op| op.dot.replica.node == view.identity.node).map(|op| op.hlc).max().unwrap_or_default()
}
