//! The operations for administrators. Those of plain collections follow from the table of collections; any other route has its line here.

use serde_json::{Value, json};
use symbolon_core::state::Kind;

use super::operation::AllowedCaller::{Admin, Session};
use super::operation::{Operation, delete, get, patch, post, put};
use super::shape::{a, all, maybe, one_of, sent_name, text, told_name, whole};

pub(super) fn operations() -> Vec<Operation> {
    let plain = Kind::plain().flat_map(|(kind, plain)| {
        let names = (sent_name(plain.noun), told_name(plain.noun));
        collection(kind.name, "{id}", &plain.noun.replace('-', " "), &names.0, &names.1, (plain.sample)(1))
    });
    let parts = [sessions(), clients(), users(), groups(), plain.collect(), keys(), nodes(), mail()];
    parts.into_iter().flatten().collect()
}

fn sessions() -> Vec<Operation> {
    let of_user = "/api/admin/users/{user}/sessions";
    let session =
        json!({ "user": "ada", "sub": "a UUID", "groups": ["staff"], "admin": true, "helper": false, "expires": 0 });
    let credentials = json!({ "username": "ada", "password": "…" });
    let listed = json!({
        "id": text("^[0-9a-f]{32}$"), "browser": maybe(&json!("Firefox")), "system": maybe(&json!("Linux")),
        "address": maybe(&json!("203.0.113.7")), "since": 0, "expires": 0,
    });
    let with_access = json!({
        "client_id": "", "client_name": "", "since": 0, "scopes": ["openid"], "device": false, "stays_connected": false,
    });
    vec![
        post(
            "/api/auth/login",
            "Signs a user in. The response sets the session cookie that the other operations require.",
        )
        .json(json!({ "username": "", "password": "", "code?": maybe(&json!("")) }), credentials)
        .fails(&[401, 403, 429, 503])
        .gives(200, session.clone()),
        get("/api/auth/session", "Returns the signed-in user.").by(Session).gives(200, session),
        post("/api/auth/logout", "Ends the session.").by(Session).says(&[204]),
        delete("/api/admin/sessions", "Revokes all sessions and tokens of all users, and rotates the wrapping keys.")
            .by(Admin)
            .waits()
            .gives(200, all(&[json!({ "administrators": [""] }), a("Receipt")])),
        delete("/api/admin/sessions/{sid}", "Ends a session by its ID (32 hexadecimal digits).").by(Admin).done(),
        get(of_user, "Lists a user's browser sessions and the apps that have access to the account.")
            .by(Admin)
            .fails(&[404])
            .gives(200, json!({ "sessions": [listed], "apps": [with_access] })),
        delete(of_user, "Ends all sessions of a user.").by(Admin).fails(&[404]).done(),
        delete(
            "/api/admin/users/{user}/sessions/{sid}",
            "Ends one session of a user. Other sessions are not affected.",
        )
        .by(Admin)
        .fails(&[400, 404])
        .done(),
        delete("/api/admin/users/{user}/apps/{client}", "Revokes an app's access to a user's account.")
            .by(Admin)
            .fails(&[404])
            .done(),
    ]
}

/// The operations that all collections have. `noun` is one member in words; `sent` and `told` name the schemas of requests and answers.
fn collection(name: &str, id: &str, noun: &str, sent: &str, told: &str, example: Value) -> Vec<Operation> {
    let (all_of, one) = (format!("/api/admin/{name}"), format!("/api/admin/{name}/{id}"));
    // A new client needs a secret, so only POST makes one.
    let (about, missing): (_, &[u16]) = match name {
        "clients" => ("Updates the specified fields. A `null` value removes a field.".to_owned(), &[404]),
        _ => (format!("Creates the {noun}, or updates the specified fields. A `null` value removes a field."), &[]),
    };
    let edit = |operation: Operation| {
        operation
            .fails(missing)
            .by(Admin)
            .waits()
            .json(a(sent), example.clone())
            .gives(200, all(&[a(told), a("Receipt")]))
    };
    vec![
        get(&all_of, &format!("Lists {}.", name.replace('_', " ")))
            .by(Admin)
            .paged()
            .gives(200, json!({ name: [a(told)] })),
        get(&one, &format!("Returns the {noun}.")).by(Admin).fails(&[404]).gives(200, a(told)),
        edit(put(&one, &about)),
        edit(patch(&one, "Equivalent to PUT.")),
        delete(&one, &format!("Deletes the {noun}.")).by(Admin).fails(&[404, 409]).done(),
    ]
}

fn mail() -> Vec<Operation> {
    let test = post("/api/admin/mail/test", "Sends a test email and returns the mail server's response.").by(Admin);
    let test = test.json(json!({ "to": "" }), json!({ "to": "eva@example.org" })).fails(&[404, 502]);
    vec![test.gives(200, json!({ "to": "", "answer": "" }))]
}

fn clients() -> Vec<Operation> {
    let profile = json!({ "client_name": "notes", "redirect_uris": ["https://notes.example.org/back"] });
    let mut operations = collection("clients", "{id}", "client", "ClientProfile", "Client", profile.clone());
    let secret = json!({ "client_id": "a UUID", "client_secret": maybe(&json!("")) });
    operations.push(
        post(
            "/api/admin/clients",
            "Creates a client, optionally with a given ID and secret. The secret is returned only once.",
        )
        .by(Admin)
        .waits()
        .json(a("NewClient"), profile)
        .fails(&[409])
        .gives(201, all(&[a("Client"), a("Receipt"), json!({ "client_secret?": "" })])),
    );
    operations.push(
        post(
            "/api/admin/clients/{id}/secret",
            "Rotates the client secret. The previous secret remains valid for one hour.",
        )
        .by(Admin)
        .waits()
        .fails(&[404])
        .gives(200, all(&[secret, a("Receipt")])),
    );
    let denied = "/api/admin/clients/{id}/denied/{user}";
    operations.extend([
        get("/api/admin/clients/{id}/access/{user}", "Returns whether a user may access an app, and why.")
            .by(Admin)
            .fails(&[404])
            .gives(200, access()),
        put(denied, "Denies a user access to an app, regardless of the app's access rule.")
            .by(Admin)
            .fails(&[404])
            .done(),
        delete(denied, "Removes a denial, so that the app's access rule applies to the user again.")
            .by(Admin)
            .fails(&[404])
            .done(),
    ]);
    operations
}

fn access() -> Value {
    let reasons = [
        "unknown_user",
        "disabled",
        "ended_in_directory",
        "directory_silent",
        "denied",
        "unreadable_rule",
        "in_no_group",
        "out_of_use",
        "no_second_factor",
    ];
    json!({
        "username": "ada", "client_id": "", "may_use": true, "because": "", "reason": maybe(&one_of(reasons)),
        "groups?": ["staff"], "by?": "user ada", "since?": 0,
    })
}

fn users() -> Vec<Operation> {
    let one = "/api/admin/users/{name}";
    let changes = |operation: Operation| operation.by(Admin).fails(&[404]).done();
    let email = json!({ "email": "ada@example.org" });
    let edit = |operation| changes(operation).json(a("UserProfile"), email.clone());
    let created = all(&[json!({ "username": "ada", "sub": "a UUID" }), a("Receipt")]);
    let mailed_to = maybe(&json!("ada@example.org"));
    let link = json!({ "username": "ada", "link": maybe(&json!("https://…/ui/link/…")), "expires": 0, "mailed_to": mailed_to });
    let by_mail = ("mail?", "Set to `false` to return the link without emailing it to the user.", json!(false));
    let makes_link = |operation: Operation| {
        operation.by(Admin).asks(std::slice::from_ref(&by_mail)).fails(&[400, 404]).gives(201, link.clone())
    };
    let (disabled, member) = ("/api/admin/users/{name}/disabled", "/api/admin/users/{name}/groups/{group}");
    vec![
        get("/api/admin/users", "Lists users.").by(Admin).paged().gives(200, json!({ "users": [a("User")] })),
        post("/api/admin/users", "Creates a user with a password or an Argon2id password hash.")
            .by(Admin)
            .waits()
            .json(a("NewUser"), json!({ "username": "ada", "password": "…", "groups": ["staff"] }))
            .fails(&[404, 409])
            .gives(201, created),
        get(one, "Returns a user.").by(Admin).fails(&[404]).gives(200, a("User")),
        edit(put(
            one,
            "Updates the specified fields. A `null` value removes a field. Changing the password ends all of the \
             user's sessions.",
        )),
        edit(patch(one, "Equivalent to PUT.")),
        changes(delete(one, "Deletes a user, and revokes their sessions and tokens.")).fails(&[409]),
        changes(put(disabled, "Disables a user, and revokes their sessions and tokens.")),
        changes(delete(disabled, "Enables a disabled user.")),
        changes(delete(
            "/api/admin/users/{name}/factors",
            "Removes a user's second factors and passkeys, for example after a device is lost.",
        )),
        makes_link(post(
            "/api/admin/users/{name}/invitation",
            "Creates a single-use invitation link, valid for 7 days, that lets a new user set a password.",
        )),
        makes_link(post(
            "/api/admin/users/{name}/reset",
            "Creates a single-use password reset link, valid for one day. The current password remains valid until \
             the link is used.",
        )),
        changes(put(member, "Adds a user to a group.")),
        changes(delete(member, "Removes a user from a group.")),
    ]
}

fn groups() -> Vec<Operation> {
    collection("groups", "{name}", "group", "GroupProfile", "Group", json!({ "claims": { "role": ["writer"] } }))
}

fn keys() -> Vec<Operation> {
    let stages = one_of(["upcoming", "active", "retiring", "withdrawn"]);
    let key = json!({
        "kid": "", "alg": "ES256", "owner": "a node", "stage": stages, "published": 0, "retires": maybe(&json!(0)),
    });
    let wrapping = json!({ "id": "", "created": 0, "held": true, "sealing": true });
    let cluster = "/api/admin/keys/cluster";
    vec![
        get("/api/admin/keys/wrapping", "Lists the wrapping keys, which encrypt cookies, codes and refresh tokens.")
            .by(Admin)
            .gives(200, json!({ "keys": [wrapping.clone()] })),
        put("/api/admin/keys/wrapping", "Adds a wrapping key: 32 bytes in base64url.")
            .by(Admin)
            .json(json!({ "key": text("^[A-Za-z0-9_-]{42}[AEIMQUYcgkosw048]$") }), json!({ "key": "…" }))
            .done(),
        get("/api/admin/keys", "Lists the signing keys.").by(Admin).gives(200, json!({ "keys": [key] })),
        post("/api/admin/keys/rotate", "Rotates this node's signing key.").by(Admin).waits().gives(202, a("Receipt")),
        delete(
            "/api/admin/keys/{kid}",
            "Revokes a compromised signing key. All tokens signed with it become invalid.",
        )
        .by(Admin)
        .fails(&[404])
        .done(),
        get(cluster, "The former name of `GET /api/admin/keys/wrapping`.")
            .by(Admin)
            .gives(200, json!({ "keys": [wrapping] })),
        put(cluster, "The former name of `PUT /api/admin/keys/wrapping`.")
            .by(Admin)
            .json(json!({ "key": text("^[A-Za-z0-9_-]{42}[AEIMQUYcgkosw048]$") }), json!({ "key": "…" }))
            .done(),
    ]
}

/// One node in the response of `/api/admin/status`.
fn node_status() -> Value {
    json!({
        "node_id": "", "name": "", "address": "", "self": true, "ready": maybe(&json!({ "*": null })),
        "peer": maybe(&json!({ "*": null })), "standing": one_of(["member", "left", "put_out", "stranger"]),
        "owns_issuer": true,
        "status": one_of(["member", "left", "expelled", "unknown"]),
    })
}

fn nodes() -> Vec<Operation> {
    let node = json!({
        "node_id": "", "address": "", "pinned": true, "self": true, "name?": "", "incarnation?": "a number as text",
    });
    let peer = json!({
        "node_id": text("^[0-9a-f]{32}$"), "kem_public_key_der": "", "gossip_signing_pub_key_der": "", "address": "", "*": null,
    });
    let example = json!({
        "node_id": "…", "kem_public_key_der": "…", "gossip_signing_pub_key_der": "…", "address": "https://…",
    });
    let member = json!({
        "node_id": "", "name": "", "address": maybe(&json!("")), "self": true, "member": true, "brought_in_by": [""], "by_cluster_key": true,
        "standing": one_of(["member", "left", "put_out", "stranger"]), "listed": true,
        "status": one_of(["member", "left", "expelled", "unknown"]),
    });
    vec![
        get("/api/admin/nodes", "Lists the nodes of the cluster.").by(Admin).gives(200, json!({ "nodes": [node] })),
        get("/api/admin/status", "Returns the status of this node and its peers, as seen by this node.")
            .by(Admin)
            .gives(200, json!({ "now": 0.5, "issuer": "", "nodes": [node_status()] })),
        post(
            "/api/admin/nodes/seed",
            "Pins a peer's public keys manually, using the response from its `/api/gossip/kem-info`.",
        )
        .by(Admin)
        .json(peer, example)
        .done(),
        get(
            "/api/admin/members",
            "Lists the cluster's members and their inviters, and the nodes that left or were expelled.",
        )
        .by(Admin)
        .gives(
            200,
            json!({ "cluster_key": maybe(&json!("")), "members": [member.clone()], "left": [member.clone()],
            "expelled": [member.clone()], "put_out": [member] }),
        ),
        founding(),
        accept_database(),
        post("/api/admin/members/invite", "Creates a single-use invitation for a node, valid for one hour.")
            .by(Admin)
            .waits()
            .fails(&[400])
            .gives(201, json!({ "invitation": "" })),
        post("/api/admin/members/leave", "Permanently removes this node from the cluster.")
            .by(Admin)
            .waits()
            .fails(&[400])
            .gives(200, json!({ "state": one_of(["left", "waits", "needs_key"]), "resting_on_it?": [""] })),
        post("/api/admin/members/statements", "Adds membership statements signed with the cluster key.")
            .by(Admin)
            .json(json!({ "statements": [""] }), json!({ "statements": [] }))
            .done(),
        audit_log(),
    ]
}

fn audit_log() -> Operation {
    let line = json!({
        "id": 1, "at_ms": 0, "actor": "user ada", "action": "create_client", "subject?": "", "session?": "", "refused?": "", "written_ms?": 0, "node?": "", "entries?": [""], "new?": true, "details?": { "*": null }, "where?": "",
    });
    get("/api/admin/audit", "Returns the audit log of this node, another node or all nodes, newest entry first.")
        .by(Admin)
        .asks(&[
            ("before?", "Returns only entries before the one with this ID.", whole(i64::MIN, i64::MAX as u64)),
            ("since?", "Returns only entries since this Unix time, in seconds.", whole(i64::MIN, i64::MAX as u64)),
            ("actor?", "Returns only entries with this actor, such as `user ada`.", json!("")),
            ("subject?", "Returns only entries whose subject contains this text.", json!("")),
            ("limit?", "Maximum number of entries. The default is 100 and the limit is 1000.", whole(0, u64::MAX)),
            ("nodes?", "A node's name or ID, or `all` for every node. Defaults to this node.", json!("")),
        ])
        .fails(&[400, 404])
        .gives(200, json!({ "lines": [line], "silent?": [{ "node": "", "name": "", "why": "" }] }))
}

fn founding() -> Operation {
    post(
        "/api/admin/members/found",
        "Sets the cluster key of a standalone node. Available only to `symbolon node invite` on the node's host.",
    )
    .by(Admin)
    .json(json!({ "statement": "" }), json!({ "statement": "" }))
    .fails(&[400, 409])
    .says(&[204])
}

fn accept_database() -> Operation {
    post(
        "/api/admin/database/accept",
        "Accepts this node's unconfirmed database as authoritative, and revokes all sessions, grants, links and \
         keys.",
    )
    .by(Admin)
    .waits()
    .fails(&[400])
    .gives(200, json!({ "administrators": [""], "providers": [""] }))
}
