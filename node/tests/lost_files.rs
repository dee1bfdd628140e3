//! Tests startup when the files that determine which peers a node trusts are missing or belong to another node. A
//! missing file never causes a node to trust all peers.

use std::path::{Path, PathBuf};

use symbolon_core::replica::IdentityKeys;
use symbolon_core::state::{PinnedPeer, Statement, StatementKind};
use symbolon_core::time::Wall;
use symbolon_core::wire::row;
use symbolon_server::cluster::cluster_file::ClusterFile;
use symbolon_server::config::Settings;
use symbolon_server::crypto::{identity, provider as crypto};
use symbolon_server::runtime::node::{Node, production_ports};
use symbolon_server::storage::store::write_peers;
use tempfile::TempDir;

use crate::common::process::serve_command;
use crate::common::wait::eventually;
use crate::common::{ChildGuard, TestNode, WriteGate, init_node_dir, path_in, settings, symbolon};

const PLAIN_HTTP: [(&str, &str); 1] = [("SYMBOLON_HTTP__PLAIN", "true")];

/// A node that ran, and one of its files.
async fn used_node_dir(file: &str) -> (TempDir, PathBuf) {
    let dir = TestNode::start_plain().await.stop().await;
    let path = dir.path().join("node").join(file);
    assert!(path.exists(), "{file} is there");
    (dir, path)
}

/// Why a node does not start.
async fn startup_error(dir: &Path) -> String {
    let settings = settings(dir, &PLAIN_HTTP);
    let started = Node::start(&settings, production_ports(&settings).expect("ports")).await;
    started.err().expect("it does not start").to_string()
}

#[tokio::test]
async fn the_cluster_key_comes_from_the_nodes_own_disk() {
    let (dir, path) = used_node_dir("identity.cluster").await;
    let before = ClusterFile::read(&path).expect("it is sound").expect("it is there");
    for lost in [&["identity.cluster"][..], &["identity.cluster", "data/symbolon.db"]] {
        lost.iter().for_each(|file| std::fs::remove_file(dir.path().join("node").join(file)).expect("it is there"));
        let settings = settings(dir.path(), &PLAIN_HTTP);
        let node = Node::start(&settings, production_ports(&settings).expect("ports"))
            .await
            .expect("its disk names the key");
        assert_eq!(node.handle.view().roster.key(), Some(&before.key));
        node.stop();
        node.wait_until_stopped().await.expect("without a fault");
        let again = ClusterFile::read(&path).expect("it is sound").expect("it was written again");
        assert_eq!(again.key, before.key, "{lost:?}");
    }
}

#[tokio::test]
async fn missing_peers_file_is_rewritten() {
    let (dir, path) = used_node_dir("identity.peers").await;
    let before = std::fs::read(&path).expect("it is there");
    std::fs::remove_file(&path).expect("it is there");
    let world = TestNode::spawn(dir, &PLAIN_HTTP, WriteGate::default()).await;
    assert_eq!(std::fs::read(&path).expect("it was written again"), before);
    world.stop().await;
}

#[tokio::test]
async fn file_of_another_node_is_not_trusted() {
    let (dir, path) = used_node_dir("identity.cluster").await;
    let output = symbolon(&["init", &path_in(dir.path(), "other"), "--listen", "127.0.0.1:0"]);
    assert!(output.status.success(), "{output:?}");
    std::fs::copy(dir.path().join("other/identity.cluster"), &path).expect("it is ours");
    let message = startup_error(dir.path()).await;
    assert!(message.contains("identity.cluster: the file does not match the membership statements"), "{message}");
    std::fs::remove_file(&path).expect("it is there");
    TestNode::spawn(dir, &PLAIN_HTTP, WriteGate::default()).await.stop().await;
}

/// Sets a node up as if it had joined a cluster, and returns the member that invited it.
fn simulate_join(settings: &Settings) -> PinnedPeer {
    let crypto = crypto::production();
    let own = identity::load(&settings.identity_file, None, &crypto).expect("init made it").node();
    let (key, member) = (crypto.generate_signing_key().1, IdentityKeys::generate(&crypto));
    let statements = vec![
        Statement::sign(&*key, &key.public(), (StatementKind::Admit, member.node()), None, Wall(1)),
        Statement::sign(member.signer(), &key.public(), (StatementKind::Admit, own), Some([7; 16]), Wall(1)),
    ];
    std::fs::remove_file(settings.cluster_file()).expect("init made it");
    ClusterFile { key: key.public(), statements }.write(&settings.cluster_file()).expect("our directory");
    PinnedPeer::new(member.node(), member.gossip_key(), Box::new(*member.kem_key()), "http://127.0.0.1:1")
}

#[tokio::test]
async fn member_without_known_peers_does_not_serve() {
    let dir = init_node_dir();
    let settings = settings(dir.path(), &PLAIN_HTTP);
    simulate_join(&settings);
    let message = startup_error(dir.path()).await;
    assert!(
        message.contains("identity.peers: this file and the database are both missing") && message.contains("--join"),
        "{message}"
    );
    assert!(!settings.database_file().exists(), "an invitation counts only where there is no database");
}

/// A systemd unit keeps passing the old invitation, and one day the database is lost.
#[test]
fn expired_invitation_does_not_prevent_recovery_from_peers() {
    let dir = init_node_dir();
    let settings = settings(dir.path(), &PLAIN_HTTP);
    let peer = simulate_join(&settings);
    let over = format!("http://127.0.0.1:1/{}", "A".repeat(43));
    let config = path_in(dir.path(), "node/symbolon.toml");
    let serve = || ChildGuard::spawn(serve_command(&config).args(["--join", &over]).envs(PLAIN_HTTP));
    let mut alone = serve();
    assert_eq!(alone.0.wait().expect("it ends").code(), Some(1), "who never had peers needs a good invitation");
    write_peers(&settings.peers_file(), [(peer.node.0.to_vec(), row::encode_pinned(&peer))]).expect("our directory");
    let mut known = serve();
    eventually("it serves", || settings.database_file().exists());
    assert!(known.0.try_wait().expect("it is ours").is_none(), "it runs");
}
