//! Describes the monitoring, well-known and peer operations. Each of their routes needs an entry here.

use serde_json::json;
use symbolon_api::readiness::Readiness;
use symbolon_api::statistics::Statistics;

use crate::api_schema::derived::response;
use crate::api_schema::operation::{Operation, get, post};

const FRAME_CONTENT_TYPE: &str = symbolon_base::cluster::peer_http::FRAME_CONTENT_TYPE;

/// The operations for orchestrators, load balancers and monitoring systems.
pub(super) fn monitoring_operations() -> Vec<Operation> {
    let ready = response::<Readiness>();
    vec![
        get("/livez", "Liveness probe. Succeeds as long as the process is running.")
            .example_response(200, json!({ "alive": true })),
        get("/readyz", "Readiness probe. Returns whether this node can serve requests and, if not, why.")
            .query_parameters(&[("stopping?", "With `404`, a node that is only draining returns 404.", json!("404"))])
            .example_response(200, ready.clone())
            .example_response(404, ready.clone())
            .example_response(503, ready),
        get(
            "/metrics",
            "Returns metrics in the Prometheus text format. Outside a private network, it requires an API token.",
        )
        .errors(&[401])
        .responds_as(200, "text/plain", json!("")),
        get(
            "/api/gossip/stats",
            "Returns data and gossip statistics for this node. Administrators receive additional detail.",
        )
        .errors(&[503])
        .example_response(200, response::<Statistics>()),
        get("/api/openapi.json", "Returns the OpenAPI 3.1 description of this API.")
            .example_response(200, json!({ "openapi": "3.1.0", "*": null })),
        get("/api/docs", "Returns the documentation of this API as an HTML page.").responds_as(
            200,
            "text/html",
            json!(""),
        ),
    ]
}

/// The operations for password managers, apps that must trust this server, and programs that have only an e-mail
/// address.
pub(super) fn well_known_operations() -> Vec<Operation> {
    let found = json!({ "subject": "", "links": [{ "rel": "", "href": "" }] });
    vec![
        get("/.well-known/change-password", "Redirects to the page where users change their password.")
            .responds_empty(&[303]),
        get(
            "/ca.pem",
            "Returns the CA certificate that signed this server's certificate, for apps that need to trust it.",
        )
        .errors(&[404])
        .responds_as(200, "application/x-pem-file", json!("")),
        get(
            "/.well-known/webfinger",
            "WebFinger endpoint. Identifies this server as the OpenID Connect issuer for an account (RFC 7033).",
        )
        .query_parameters(&[
            ("resource", "The account to look up.", json!("acct:eva@example.org")),
            ("rel?", "The link relation to return.", json!("http://openid.net/specs/connect/1.0/issuer")),
        ])
        .errors(&[400])
        .responds_as(200, "application/jrd+json", found),
    ]
}

pub(super) fn peer_operations() -> Vec<Operation> {
    let key = json!({ "registered": true, "*": null });
    let joining = json!({ "node": { "*": null }, "invitation": "", "by_invitation": "", "by_newcomer": "" });
    vec![
        post("/api/gossip/sync", "Exchanges encrypted replication messages with a peer.")
            .request_body(FRAME_CONTENT_TYPE, json!(""), json!("@frame"))
            .errors(&[400, 401, 403, 408, 409, 413, 415, 421, 426, 429, 503])
            .responds_as(200, FRAME_CONTENT_TYPE, json!("")),
        get("/api/gossip/wrapping-key", "Returns the wrapping keys to a peer.")
            .errors(&[400, 401, 403, 409, 413, 421, 426, 429, 503])
            .responds_as(200, FRAME_CONTENT_TYPE, json!("")),
        post("/api/gossip/query", "Handles a member's encrypted query for data that is not replicated.")
            .request_body(FRAME_CONTENT_TYPE, json!(""), json!("@frame"))
            .errors(&[400, 401, 403, 404, 408, 409, 413, 415, 421, 426, 429, 503])
            .responds_as(200, FRAME_CONTENT_TYPE, json!("")),
        post("/api/gossip/join", "Admits a node that presents an invitation, and returns the list of members.")
            .json_body(
                joining,
                json!({ "node": { "*": null }, "invitation": "…", "by_invitation": "…", "by_newcomer": "…" }),
            )
            .errors(&[400, 429, 503])
            .example_response(200, json!({ "welcome": "", "signature": "" })),
        post(
            "/api/gossip/register-kem",
            "Admits a node whose host presents a Kerberos ticket, and returns the list of members.",
        )
        .json_body(
            json!({ "node_id": "", "by_newcomer": "", "*": null }),
            json!({ "node_id": "…", "kem_public_key_der": "…", "gossip_signing_pub_key_der": "…", "address": "…", "by_newcomer": "…" }),
        )
        .errors(&[400, 401, 403, 404, 429, 503])
        .example_response(200, json!({ "welcome": "", "signature": "" })),
        post("/api/gossip/pod", "Issues an invitation to a Kubernetes pod that presents a service account token.")
            .json_body(json!({ "token": "" }), json!({ "token": "…" }))
            .errors(&[400, 403, 404, 429, 503])
            .example_response(201, json!({ "invitation": "" })),
        get("/api/gossip/kem-info", "Returns the public keys that peers use to communicate with this node.")
            .errors(&[429])
            .example_response(200, key.clone())
            .example_response(404, key),
    ]
}
