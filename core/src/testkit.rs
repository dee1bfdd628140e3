//! Building blocks for in-process nodes in tests and simulations: a configuration, an in-memory disk, and stubs for
//! slow work. This module schedules nothing, and production nodes do not use it.
//!
//! The core's tests and the simulator have separate schedulers. A test is a script that can stop between any two events
//! and uses real cryptography, while the simulator derives every delay from its seed.

pub mod kerberos;

use std::collections::BTreeMap;

use crate::admin::PeerInfo;
use crate::compact::CollectTree;
use crate::config::{Config, StaticUser};
use crate::replica::{IdentityKeys, Row, Table};
use crate::request::{ArbiterReply, ArbiterRequest, Confirmations, DirectoryResponse, SideEffect, Work, WorkResult};
use crate::state::{ClaimStatus, PinnedPeer};
use crate::wire::row;

/// The issuer URL of all test nodes.
pub const ISSUER: &str = "https://issuer.example";
/// The login name of the administrator that every node has in its users file.
pub const USER: &str = "alice";
/// The password of [`USER`].
pub const PASSWORD: &str = "alice123";
/// The group of administrators.
pub const ADMINS: &str = "admins";

/// The rows of a disk, by table and key.
pub type Disk = BTreeMap<(Table, Vec<u8>), Vec<u8>>;

/// The configuration of the node `name`, which its peers reach at `scheme://name`.
pub fn config(cluster: &str, name: &str, scheme: &str) -> Config {
    let groups = [ADMINS.to_owned()].into();
    Config {
        cluster: cluster.into(),
        name: name.into(),
        address: format!("{scheme}://{name}"),
        issuer: ISSUER.into(),
        users: vec![StaticUser { name: USER.into(), password_hash: PASSWORD.into(), groups, protected: true }],
        admin_group: ADMINS.into(),
        ..Config::default()
    }
}

/// A node, as an operator describes it to a peer that is to pin it.
pub fn peer_info(keys: &IdentityKeys, config: &Config) -> PeerInfo {
    PeerInfo {
        node: keys.node(),
        gossip_key: keys.gossip_key(),
        kem_key: Box::new(*keys.kem_key()),
        address: config.address.clone(),
        terms: Default::default(),
    }
}

/// Performs slow work immediately. A password is its own hash, logout tokens are always delivered, and other servers
/// are unreachable. For decisions without a replica, a majority arbitrates new codes and every claim is granted.
pub fn perform_work(work: Work) -> WorkResult {
    match work {
        Work::VerifyPassword { password, hash } => WorkResult::Verified { matches: *password == hash, hash },
        Work::HashPassword { password } => WorkResult::Hashed(password.to_string()),
        Work::GenerateRsaKey => WorkResult::RsaKey(b"a key for fake RSA".to_vec().into()),
        Work::Call(call) => WorkResult::Called { address: call.address, text: None, is_new: true },
        Work::QueryDirectory(_) => WorkResult::DirectoryResponse(DirectoryResponse::Silent),
        Work::Settle(_) => unreachable!("the replica does this itself"),
        Work::Arbitrate(ArbiterRequest::Choose { .. }) => WorkResult::Arbitrated(ArbiterReply::Majority),
        Work::Arbitrate(ArbiterRequest::Claim { .. }) => {
            WorkResult::Arbitrated(ArbiterReply::Claimed(ClaimStatus::Granted))
        }
        Work::SendLogoutToken { app, .. } => WorkResult::LogoutTokenSent { app, status: Some(200) },
        Work::Fetch { address, .. } => WorkResult::Fetched { address, text: None, is_fresh: true },
    }
}

/// Writes a batch to a disk. A row without a value is removed.
pub fn write(disk: &mut Disk, batch: Vec<Row>) {
    for Row { table, key, value } in batch {
        match value {
            Some(value) => disk.insert((table, key), value),
            None => disk.remove(&(table, key)),
        };
    }
}

/// The rows of a disk, as a node reads them when it starts.
pub fn disk_rows(disk: &Disk) -> impl Iterator<Item = Row> + '_ {
    disk.iter().map(|((table, key), value)| Row { table: *table, key: key.clone(), value: Some(value.clone()) })
}

/// The rows that are left when a disk is lost: the pinned peers and the import record, which real nodes keep in files
/// beside the identity.
pub fn disk_after_loss(disk: &Disk) -> Disk {
    let kept = disk.iter().filter(|((table, _), _)| matches!(table, Table::Pinned | Table::Imports));
    kept.map(|(key, value)| (key.clone(), value.clone())).collect_tree()
}

/// A disk on which these peers are pinned, and nothing else is stored.
pub fn disk_with_pins(peers: impl IntoIterator<Item = PeerInfo>) -> Disk {
    let row = |PeerInfo { node, gossip_key, kem_key, address, terms: _ }: PeerInfo| {
        let peer = PinnedPeer::new(node, gossip_key, kem_key, address);
        ((Table::Pinned, node.0.to_vec()), row::encode_pinned(&peer))
    };
    peers.into_iter().map(row).collect_tree()
}

/// What the administrators of tests confirm: every side effect, except that a removed provider's users are disabled,
/// and a deleted app's accounts deactivated.
pub fn confirmations() -> Confirmations {
    let alternatives = [SideEffect::DisabledUsers, SideEffect::DeactivateAccounts];
    SideEffect::ALL.iter().copied().filter(|effect| !alternatives.contains(effect)).collect()
}
