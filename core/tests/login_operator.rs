//! The operator's signed requests are valid once, for one node, unmodified, and for half a minute.

use std::sync::Arc;

use symbolon_core::crypto::SigningKey;
use symbolon_core::crypto::soft::{self, SeededRandom};
use symbolon_core::login::operator::{Request, SCHEME, VALIDITY_WINDOW_MS, sign, verify};
use symbolon_core::time::Wall;

const NOW: Wall = Wall(1_800_000_000_000);
const REQUEST: Request<'_> =
    Request { node: [1; 16], method: "PUT", target: "/api/admin/scopes/read?wait=1", body: b"{}" };

#[test]
fn operator_proof_is_valid_only_for_its_request() {
    let crypto = soft::crypto(Arc::new(SeededRandom::new([1; 32])));
    let (own, stranger) = (crypto.generate_signing_key().1, crypto.generate_signing_key().1);
    let key = |owner: &dyn SigningKey| crypto.ecdsa.verifying_key(&owner.public()).expect("a point");
    let header = sign(&REQUEST, &*own, NOW, [7; 16]);
    let evaluate = |header: &str, request: Request<'_>, now| verify(header, &request, &*key(&*own), now);
    assert_eq!(evaluate(&header, REQUEST, NOW).expect("as it was signed").nonce, [7; 16]);
    for now in [NOW.0 - VALIDITY_WINDOW_MS, NOW.0 + VALIDITY_WINDOW_MS] {
        assert!(evaluate(&header, REQUEST, Wall(now)).is_ok());
    }
    for now in [NOW.0 - VALIDITY_WINDOW_MS - 1, NOW.0 + VALIDITY_WINDOW_MS + 1] {
        assert!(evaluate(&header, REQUEST, Wall(now)).is_err_and(|why| why.contains("has expired")));
    }
    let others = [
        Request { node: [2; 16], ..REQUEST },
        Request { method: "DELETE", ..REQUEST },
        Request { target: "/api/admin/scopes/write?wait=1", ..REQUEST },
        Request { body: b"{ }", ..REQUEST },
        Request { method: "PUT/", target: "api/admin/scopes/read?wait=1", ..REQUEST },
    ];
    assert!(others.iter().all(|other| evaluate(&header, *other, NOW).is_err()));
    assert!(verify(&header, &REQUEST, &*key(&*stranger), NOW).is_err(), "another identity");
    for broken in
        ["", SCHEME, &format!("{SCHEME} "), &format!("{SCHEME} !"), &header[..header.len() - 4], "Basic YTpi"]
    {
        assert!(evaluate(broken, REQUEST, NOW).is_err(), "{broken}");
    }
}
