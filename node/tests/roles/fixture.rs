//! The node on which the routes are requested, with the objects that the requests try to change.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use hyper::Method;
use serde_json::json;
use symbolon_core::login::operator;
use symbolon_server::crypto::{identity, provider};
use symbolon_server::mail::message::Message;
use symbolon_server::runtime::ports::{BoxFuture, DeliveryError, Mail};

use crate::common::offset_clock::OffsetClock;
use crate::common::receiver::{MockReceiver, Received, Reply};
use crate::common::{PASSWORD_HASH, TestNode, free_address, init_node_dir};

/// The name of the user, group, app and scope that the table's placeholders stand for.
pub(super) const TARGET: &str = "target";
pub(super) const HELP_DESK_USER: &str = "helpdesk";
/// Markup in names and parameters, which must never reach a page unescaped.
pub(super) const MARKUP: &str = "\"><evil>";
/// The client secret for the upstream provider, which no response may contain.
pub(super) const PROVIDER_SECRET: &str = "write-only-secret";

pub(super) struct Fixture {
    /// The administrator alice is signed in to its API.
    pub node: TestNode,
    pub clock: Arc<OffsetClock>,
    /// The upstream provider `partner`. Every server that a request configures also has this address.
    pub mock: MockReceiver,
    mail: Arc<MailCounter>,
}

/// A mail server that only counts its emails.
#[derive(Default)]
struct MailCounter(AtomicUsize);

impl Mail for MailCounter {
    fn is_configured(&self) -> bool {
        true
    }

    fn send(&self, _: Arc<Message>) -> BoxFuture<Result<String, DeliveryError>> {
        self.0.fetch_add(1, Ordering::SeqCst);
        Box::pin(async { Ok("250 OK".to_owned()) })
    }
}

fn discovery_document(request: &Received) -> Reply {
    let issuer = format!("http://{}", request.header("host"));
    let document = json!({
        "issuer": issuer,
        "authorization_endpoint": format!("{issuer}/authorize"),
        "token_endpoint": format!("{issuer}/token"),
        "jwks_uri": format!("{issuer}/jwks"),
    });
    Reply::json(200, &document)
}

impl Fixture {
    pub async fn start() -> Fixture {
        let mock = MockReceiver::start(discovery_document).await;
        let dir = init_node_dir();
        let file = dir.path().join("node/symbolon.toml");
        let config = std::fs::read_to_string(&file).expect("init wrote it");
        let provider = format!(
            "[[upstream]]\nname = 'partner'\nnew_users = true\nissuer = '{}'\nclient_id = 'symbolon'\n\
             client_secret = '{PROVIDER_SECRET}'",
            mock.url
        );
        std::fs::write(&file, format!("{config}\n{provider}\n")).expect("our directory");

        let clock = Arc::new(OffsetClock::default());
        let mail = Arc::new(MailCounter::default());
        // The route for proxy settings refuses an address with port 0.
        let listen = free_address().to_string();
        let options = [("SYMBOLON_HTTP__LISTEN", &*listen), ("SYMBOLON_USERS__HELPER_GROUP", "helpers")];
        let node = TestNode::start_with_ports(dir, &options, |ports| {
            ports.clock = clock.clone();
            ports.mail = mail.clone();
        })
        .await;
        node.login("alice", "alice123").await.expect(200);

        let fixture = Fixture { node, clock, mock, mail };
        fixture.create_objects().await;
        fixture
    }

    async fn create_objects(&self) {
        for path in ["groups/helpers".to_owned(), format!("groups/{TARGET}"), format!("scopes/{TARGET}")] {
            self.node.admin_ok("PUT", &path, json!({ "description": MARKUP })).await;
        }

        self.add_user(TARGET, &[]).await;
        self.add_user(HELP_DESK_USER, &["helpers"]).await;

        let app =
            json!({ "client_id": TARGET, "client_name": MARKUP, "redirect_uris": ["https://app.example/back"] });
        self.node.admin_ok("POST", "clients", app).await;
    }

    /// Adds a user with a verified address, who can sign in with [`TestNode::browser_for`].
    pub async fn add_user(&self, name: &str, groups: &[&str]) {
        let user = json!({
            "username": name,
            "name": MARKUP,
            "email": format!("{name}@example.org"),
            "email_verified": true,
            "password_hash": PASSWORD_HASH,
            "groups": groups,
        });
        self.node.admin_ok("POST", "users", user).await;
    }

    pub fn sent_mails(&self) -> usize {
        self.mail.0.load(Ordering::SeqCst)
    }

    /// The `Authorization` header of a command on the node's machine, for a request without a body.
    pub fn sign_as_operator(&self, method: &Method, target: &str) -> String {
        let crypto = provider::production();
        let keys = identity::load(&self.node.settings.identity_file, None, &crypto).expect("init wrote it");
        let request = operator::Request { node: keys.node().0, method: method.as_str(), target, body: &[] };
        operator::sign(&request, keys.signer(), self.clock.wall(), *crypto.bytes::<16>())
    }
}
