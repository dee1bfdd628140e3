//! The operations for monitoring, and those between nodes. Each of their routes has its line here.

use serde_json::json;

use super::operation::{Operation, get, post};

const FRAME: &str = crate::net::FRAME_TYPE;

/// Orchestrators, load balancers and monitoring.
pub(super) fn monitoring() -> Vec<Operation> {
    let reason = json!({ "name": "", "detail": "" });
    let ready = json!({ "ready": true, "reasons": [&reason], "alarms": [&reason], "version": "" });
    let stats = json!({
        "node_id": "", "crdt_generation": 1, "counts": { "*": 1 }, "peers": { "configured": 2, "discovered": 2 },
        "kem_enrolled": true, "gossip_signing_enrolled": true, "digest": "", "unconfirmed": false, "*": null,
    });
    vec![
        get("/livez", "Answers for as long as the process runs.").gives(200, json!({ "alive": true })),
        get("/readyz", "Tells whether this node serves, and if not, why.")
            .gives(200, ready.clone())
            .gives(503, ready),
        get("/metrics", "Metrics for Prometheus.").gives_as(200, "text/plain", json!("")),
        get("/api/gossip/stats", "What this node holds, and how gossip goes. Administrators hear more than others.")
            .fails(&[503])
            .gives(200, stats),
        get("/api/openapi.json", "This interface, as OpenAPI 3.1.")
            .gives(200, json!({ "openapi": "3.1.0", "*": null })),
        get("/api/docs", "This interface, as a page.").gives_as(200, "text/html", json!("")),
    ]
}

/// The operations for password managers, apps that must trust this server, and programs that have only an e-mail
/// address.
pub(super) fn well_known() -> Vec<Operation> {
    let found = json!({ "subject": "", "links": [{ "rel": "", "href": "" }] });
    vec![
        get("/.well-known/change-password", "Leads people to where they change their password.").says(&[303]),
        get(
            "/ca.pem",
            "The certificate of the authority that signed the one of this server, for apps that have to know it.",
        )
        .fails(&[404])
        .gives_as(200, "application/x-pem-file", json!("")),
        get("/.well-known/webfinger", "Tells which server signs somebody in (RFC 7033): this one.")
            .asks(&[
                ("resource", "Whom it is about.", json!("acct:eva@example.org")),
                ("rel?", "Which links are wanted.", json!("http://openid.net/specs/connect/1.0/issuer")),
            ])
            .fails(&[400])
            .gives_as(200, "application/jrd+json", found),
    ]
}

pub(super) fn nodes() -> Vec<Operation> {
    let key = json!({ "registered": true, "*": null });
    let joining = json!({ "node": { "*": null }, "invitation": "", "by_invitation": "", "by_newcomer": "" });
    vec![
        post("/api/gossip/sync", "Takes a sealed message of a peer, and answers with another.")
            .takes(FRAME, json!(""), json!("@frame"))
            .fails(&[400, 401, 403, 408, 409, 413, 415, 421, 426, 429, 503])
            .gives_as(200, FRAME, json!("")),
        get("/api/gossip/wrapping-key", "Hands a peer the keys under which nodes keep secrets for each other.")
            .fails(&[400, 401, 403, 409, 413, 421, 426, 429, 503])
            .gives_as(200, FRAME, json!("")),
        post("/api/gossip/query", "Answers a sealed question of another member about what is no part of the shared state.")
            .takes(FRAME, json!(""), json!("@frame"))
            .fails(&[400, 401, 403, 404, 408, 409, 413, 415, 421, 426, 429, 503])
            .gives_as(200, FRAME, json!("")),
        post("/api/gossip/join", "Takes in a node that shows an invitation, and tells it who the others are.")
            .json(
                joining,
                json!({ "node": { "*": null }, "invitation": "…", "by_invitation": "…", "by_newcomer": "…" }),
            )
            .fails(&[400, 429, 503])
            .gives(200, json!({ "welcome": "", "signature": "" })),
        post(
            "/api/gossip/register-kem",
            "Takes in a node whose host has a ticket of Kerberos, and tells it who the others are.",
        )
        .json(
            json!({ "node_id": "", "by_newcomer": "", "*": null }),
            json!({ "node_id": "…", "kem_public_key_der": "…", "gossip_signing_pub_key_der": "…", "address": "…", "by_newcomer": "…" }),
        )
        .fails(&[400, 401, 403, 404, 429, 503])
        .gives(200, json!({ "welcome": "", "signature": "" })),
        post("/api/gossip/pod", "Invites a pod of Kubernetes that shows a token of its service account.")
            .json(json!({ "token": "" }), json!({ "token": "…" }))
            .fails(&[400, 403, 404, 429, 503])
            .gives(201, json!({ "invitation": "" })),
        get("/api/gossip/kem-info", "The public keys with which a peer can speak to this node.")
            .fails(&[429])
            .gives(200, key.clone())
            .gives(404, key),
    ]
}
