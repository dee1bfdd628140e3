//! A joining node trusts only the member that invited it. The test acts as that member and forges several responses.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;
use symbolon_core::admin::welcome_message;
use symbolon_core::crdt::NodeId;
use symbolon_core::crypto::{SigningKey, spki_der_ml_kem, spki_der_p256};
use symbolon_core::replica::IdentityKeys;
use symbolon_core::state::{Statement, StatementKind};
use symbolon_core::time::Wall;
use symbolon_server::cluster::join;
use symbolon_server::config::Settings;
use symbolon_server::crypto::{identity, provider as crypto};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use crate::common::{init_node_dir, settings};

const CREATED_AT: Wall = Wall(1_800_000_000_000);

/// A member, and the key of its cluster.
struct Member {
    keys: IdentityKeys,
    cluster_key: Arc<dyn SigningKey>,
    listener: TcpListener,
    settings: Settings,
}

impl Member {
    /// The invitation that the member gives a new node.
    fn invitation(&self) -> String {
        let fingerprint = symbolon_core::admin::fingerprint(&self.cluster_key.public(), &self.keys.gossip_key());
        let code = URL_SAFE_NO_PAD.encode([fingerprint, [7; 16]].concat());
        format!("http://{}/{code}", self.listener.local_addr().expect("it is bound"))
    }

    /// The member's response to this joining node.
    fn join_response(&self, newcomer: NodeId) -> String {
        let (key, encode) = (self.cluster_key.public(), |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes));
        let statements = [
            Statement::sign(&*self.cluster_key, &key, (StatementKind::Admit, self.keys.node()), None, CREATED_AT),
            Statement::sign(self.keys.signer(), &key, (StatementKind::Admit, newcomer), Some([1; 16]), CREATED_AT),
        ];
        let response = json!({
            "cluster": self.settings.cluster_name,
            "issuer": self.settings.issuer,
            "cluster_key": encode(&key),
            "statements": statements.map(|statements| encode(&statements.to_bytes())),
            "peers": [{
                "kem_public_key_der": encode(&spki_der_ml_kem(self.keys.kem_key())),
                "gossip_signing_pub_key_der": encode(&spki_der_p256(&self.keys.gossip_key())),
                "address": "https://n1.example",
            }],
        });
        response.to_string()
    }

    /// Gives this answer to the new node's request, and returns the result of joining.
    async fn respond_to_join(&self, welcome: &str, signature: &[u8]) -> Result<(), String> {
        let body = json!({ "welcome": welcome, "signature": URL_SAFE_NO_PAD.encode(signature) }).to_string();
        let serve = async {
            let (mut stream, _) = self.listener.accept().await.expect("the new node comes");
            let mut request = Vec::new();
            while !is_complete(&request) {
                assert!(stream.read_buf(&mut request).await.expect("a request") > 0, "it broke off");
            }
            let head = format!(
                "HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
                body.len()
            );
            stream.write_all((head + &body).as_bytes()).await.expect("it listens");
            stream.shutdown().await.ok();
        };
        let string = self.invitation();
        tokio::join!(join::join(&self.settings, &string), serve).0
    }
}

/// Whether a request has arrived with its whole body.
fn is_complete(request: &[u8]) -> bool {
    let text = String::from_utf8_lossy(request).to_lowercase();
    let Some((head, body)) = text.split_once("\r\n\r\n") else { return false };
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
    length.is_some_and(|length| body.len() >= length.parse().expect("a number"))
}

#[tokio::test]
async fn joining_node_trusts_only_its_inviter() {
    let (dir, crypto) = (init_node_dir(), crypto::production());
    let settings = settings(dir.path(), &[]);
    let newcomer = identity::load(&settings.identity_file, None, &crypto).expect("init made it").node();
    let member = Member {
        keys: IdentityKeys::generate(&crypto),
        cluster_key: crypto.generate_signing_key().1,
        listener: TcpListener::bind("127.0.0.1:0").await.expect("a free port"),
        settings,
    };
    let response = member.join_response(newcomer);
    let sign = |node: NodeId| member.keys.signer().sign(&welcome_message(node, &response));
    let before = std::fs::read(member.settings.cluster_file()).expect("init made it");

    let altered = response.replace("n1.example", "n9.example");
    let stranger = IdentityKeys::generate(&crypto);
    let by_stranger = stranger.signer().sign(&welcome_message(newcomer, &response));
    let for_another = sign(stranger.node());
    let bad = [
        (&altered, sign(newcomer), "altered"),
        (&response, by_stranger, "stranger"),
        (&response, for_another, "another"),
    ];
    for (response, signature, what) in bad {
        let refused = member.respond_to_join(response, &signature).await.expect_err(what);
        assert!(refused.contains("not signed by the inviting node"), "{what}: {refused}");
    }
    // The signature is right, but no statement admits the new node.
    let left_out = member.join_response(stranger.node());
    let signature = member.keys.signer().sign(&welcome_message(newcomer, &left_out));
    let refused = member.respond_to_join(&left_out, &signature).await.expect_err("it is no member");
    assert!(refused.contains("are members of the cluster"), "{refused}");
    assert_eq!(std::fs::read(member.settings.cluster_file()).expect("it is there"), before, "nothing was kept");

    member.respond_to_join(&response, &sign(newcomer)).await.expect("this one is true");
    assert_ne!(std::fs::read(member.settings.cluster_file()).expect("it is there"), before);
    assert!(member.settings.peers_file().exists());
}
