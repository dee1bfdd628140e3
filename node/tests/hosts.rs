//! Joining by host ticket, as far as it can be tested without Kerberos: the nodes that a member refuses before it
//! checks the ticket.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http_body_util::Full;
use hyper::Request;
use serde_json::json;
use symbolon_core::crypto::{spki_der_ml_kem, spki_der_p256};
use symbolon_core::replica::IdentityKeys;
use symbolon_server::crypto::provider as crypto;
use symbolon_server::runtime::ports::{AcceptedTicket, BoxFuture, Kerberos, Ticket};

use crate::common::{TestNode, WriteGate, init_node_dir};

/// A Kerberos stub that rejects every ticket.
struct RejectAllTickets;

impl Kerberos for RejectAllTickets {
    fn ask(&self, _: String, _: String, _: Vec<u8>) -> BoxFuture<Result<Ticket, String>> {
        Box::pin(async { Err("nobody asks here".to_owned()) })
    }

    fn accept(&self, _: Vec<u8>, _: Vec<u8>) -> BoxFuture<Result<AcceptedTicket, String>> {
        Box::pin(async { Err("it is no good".to_owned()) })
    }
}

#[tokio::test]
async fn node_requiring_an_unknown_secret_is_not_admitted() {
    let environment = [("SYMBOLON_HTTP__PLAIN", "true"), ("SYMBOLON_GOSSIP__KERBEROS_REALM", "TEST.EXAMPLE")];
    let use_strict =
        |ports: &mut symbolon_server::runtime::ports::Ports| ports.kerberos = Some(Arc::new(RejectAllTickets));
    let world = TestNode::spawn_with(init_node_dir(), &environment, WriteGate::default(), use_strict).await;
    world.wait_until_ready().await;
    let (keys, encode) =
        (IdentityKeys::generate(&crypto::production()), |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes));
    let register = async |requires_secret: bool| {
        let body = json!({
            "node_id": keys.node().to_string(),
            "kem_public_key_der": encode(&spki_der_ml_kem(keys.kem_key())),
            "gossip_signing_pub_key_der": encode(&spki_der_p256(&keys.gossip_key())),
            "address": "https://127.0.0.2:8443",
            "requires_secret": requires_secret,
            "by_newcomer": encode(&[0; 64]),
        });
        let request = Request::post("/api/gossip/register-kem").header("content-type", "application/json");
        let request = request.header("authorization", "Negotiate AAAA").body(Full::from(body.to_string()));
        world.send(request.expect("a request")).await
    };
    let refused = register(true).await.expect_error(400, "invalid").json();
    assert!(refused["message"].as_str().is_some_and(|said| said.contains("link.secret_file")), "{refused}");
    register(false).await.expect_error(401, "no_ticket");
    world.stop().await;
}
