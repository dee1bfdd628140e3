//! The operations for administrators. Those of plain collections follow from the table of collections; any other route has its line here.

use serde_json::{Value, json};
use symbolon_api::access::AccessVerdict;
use symbolon_api::audit::AuditLog;
use symbolon_api::auth::{Credentials, CurrentSession};
use symbolon_api::clients::{AppConnection, ClientSecret, CreatedClient};
use symbolon_api::directory::{RecheckBody, RecheckResult};
use symbolon_api::groups::RoleGroupNames;
use symbolon_api::invitations::{CreatedInvitation, InvitationBody, InvitationResponse};
use symbolon_api::keys::{KeyList, NewWrappingKey, SigningKeyInfo, WrappingKeyInfo};
use symbolon_api::mail::{TestMailBody, TestMailResult};
use symbolon_api::members::{Founding, LeaveResult, MemberList, NodeInvitation, NodeInvitationList, Statements};
use symbolon_api::names::NewName;
use symbolon_api::nodes::{NodeList, Peer};
use symbolon_api::recovery::{DatabaseReview, ResumeRequest};
use symbolon_api::sessions::{RevokedSessions, SessionList};
use symbolon_api::status::ClusterStatus;
use symbolon_api::users::{CreatedUser, PasswordLink};
use symbolon_core::state::Kind;

use super::derived::{request, response};
use super::operation::AllowedCaller::{Admin, Session};
use super::operation::{Operation, delete, get, patch, post, put};
use super::shape::{a, all, sent_name, told_name, whole};

pub(super) fn operations() -> Vec<Operation> {
    let plain = Kind::plain().flat_map(|(kind, plain)| {
        let names = (sent_name(plain.noun), told_name(plain.noun));
        collection(kind.name, "{id}", &plain.noun.replace('-', " "), &names.0, &names.1, (plain.sample)(1))
    });
    let parts = [sessions(), clients(), users(), groups(), plain.collect(), keys(), nodes(), directory(), mail()];
    parts
        .into_iter()
        .flatten()
        .chain(super::settings::operations())
        .chain(super::configuration::operations())
        .chain(super::api_tokens::operations())
        .chain(super::app_passwords::operations())
        .chain(super::import::operations())
        .chain(super::saml::certificates())
        .chain(invitations())
        .collect()
}

fn sessions() -> Vec<Operation> {
    let of_user = "/api/admin/users/{user}/sessions";
    let session = response::<CurrentSession>();
    let credentials = json!({ "username": "ada", "password": "…" });
    vec![
        post(
            "/api/auth/login",
            "Signs a user in. The response sets the session cookie that the other operations require.",
        )
        .json(request::<Credentials>(), credentials)
        .fails(&[401, 403, 429, 503])
        .gives(200, session.clone()),
        get("/api/auth/session", "Returns the signed-in user.").by(Session).gives(200, session),
        post("/api/auth/logout", "Ends the session.").by(Session).says(&[204]),
        delete("/api/admin/sessions", "Revokes all sessions and tokens of all users, and rotates the wrapping keys.")
            .by(Admin)
            .waits()
            .gives(200, all(&[response::<RevokedSessions>(), a("Receipt")])),
        delete("/api/admin/sessions/{sid}", "Ends a session by its ID (32 hexadecimal digits).").by(Admin).done(),
        get(of_user, "Lists a user's browser sessions and the apps that have access to the account.")
            .by(Admin)
            .fails(&[404])
            .gives(200, response::<SessionList>()),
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
        get(&all_of, &format!("Lists {}.", name.replace('_', " "))).by(Admin).paged(name, a(told)),
        get(&one, &format!("Returns the {noun}.")).by(Admin).fails(&[404]).gives(200, a(told)),
        edit(put(&one, &about)),
        edit(patch(&one, "Equivalent to PUT.")),
        delete(&one, &format!("Deletes the {noun}.")).by(Admin).fails(&[404, 409]).done(),
    ]
}

fn directory() -> Vec<Operation> {
    let about = "Signs out users whose directory account is locked or removed, and updates the groups of the others.";
    let recheck = post("/api/admin/directory/recheck", about).by(Admin);
    let recheck = recheck.json(request::<RecheckBody>(), json!({ "accept_missing": 0 })).fails(&[404]);
    vec![recheck.gives(200, response::<RecheckResult>())]
}

fn mail() -> Vec<Operation> {
    let test = post("/api/admin/mail/test", "Sends a test email and returns the mail server's response.").by(Admin);
    let test = test.json(request::<TestMailBody>(), json!({ "to": "eva@example.org" })).fails(&[404, 502]);
    vec![test.gives(200, response::<TestMailResult>())]
}

fn logo() -> [Operation; 3] {
    let path = "/api/admin/clients/{id}/logo";
    let example =
        json!(r#"<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 2 2"><circle cx="1" cy="1" r="1"/></svg>"#);
    let show = get(path, "Returns the app's uploaded logo.").by(Admin).fails(&[404]);
    let types = ["image/png", "image/jpeg", "image/webp", "image/svg+xml"];
    [
        types.iter().fold(show, |show, media_type| show.gives_as(200, media_type, json!(""))),
        put(
            path,
            "Sets the app's logo: a PNG, JPEG, WebP or SVG file of at most 63 KiB. The \
             format is detected from the content.",
        )
        .by(Admin)
        .takes("application/octet-stream", json!(""), example)
        .fails(&[404, 408, 413])
        .done(),
        delete(path, "Removes the app's uploaded logo.").by(Admin).fails(&[404]).done(),
    ]
}

fn clients() -> Vec<Operation> {
    let profile = json!({ "client_name": "notes", "redirect_uris": ["https://notes.example.org/back"] });
    let mut operations = collection("clients", "{id}", "client", "ClientProfile", "Client", profile.clone());
    let secret = response::<ClientSecret>();
    operations.push(
        post(
            "/api/admin/clients",
            "Creates a client, optionally with a given ID and secret. The secret is returned only once.",
        )
        .by(Admin)
        .waits()
        .json(a("NewClient"), profile)
        .fails(&[409])
        .gives(201, all(&[a("Client"), a("Receipt"), response::<CreatedClient>()])),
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
    operations.extend(logo());
    let denied = "/api/admin/clients/{id}/denied/{user}";
    operations.extend([
        get(
            "/api/admin/clients/{id}/connection",
            "Returns the details of the cluster that an app's settings contain.",
        )
        .by(Admin)
        .fails(&[404])
        .gives(200, response::<AppConnection>()),
        get("/api/admin/clients/{id}/access/{user}", "Returns whether a user may access an app, and why.")
            .by(Admin)
            .fails(&[404])
            .gives(200, response::<AccessVerdict>()),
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

fn users() -> Vec<Operation> {
    let one = "/api/admin/users/{name}";
    let changes = |operation: Operation| operation.by(Admin).fails(&[404]).done();
    let email = json!({ "email": "ada@example.org" });
    let edit = |operation| changes(operation).json(a("UserProfile"), email.clone());
    let created = all(&[response::<CreatedUser>(), a("Receipt")]);
    let link = response::<PasswordLink>();
    let by_mail = ("mail?", "Set to `false` to return the link without emailing it to the user.", json!(false));
    let makes_link = |operation: Operation| {
        operation.by(Admin).asks(std::slice::from_ref(&by_mail)).fails(&[400, 404, 502]).gives(201, link.clone())
    };
    let (disabled, member) = ("/api/admin/users/{name}/disabled", "/api/admin/users/{name}/groups/{group}");
    vec![
        get("/api/admin/users", "Lists users.").by(Admin).paged("users", a("User")),
        post("/api/admin/users", "Creates a user with a password or an Argon2id password hash.")
            .by(Admin)
            .waits()
            .json(a("NewUser"), json!({ "username": "ada", "password": "…", "groups": ["staff"] }))
            .fails(&[404, 409])
            .gives(201, created),
        get(one, "Returns a user.").by(Admin).fails(&[404]).gives(200, a("User")),
        edit(put(
            one,
            "Updates the specified fields. A `null` value removes a field. `groups` replaces all memberships. A \
             different password ends all of the user's sessions.",
        )),
        edit(patch(one, "Equivalent to PUT.")),
        changes(delete(one, "Deletes a user, and revokes their sessions and tokens.")).fails(&[409]),
        rename("/api/admin/users/{name}/name", "Renames a user. Apps keep receiving the original name by default."),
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
        post(
            "/api/admin/users/{name}/enrollment-link",
            "Creates a single-use link, valid for one day, that lets a user set up the second factor that a policy \
             requires. The user still has to sign in.",
        )
        .by(Admin)
        .fails(&[400, 404])
        .gives(201, link.clone()),
        changes(put(member, "Adds a user to a group.")),
        changes(delete(member, "Removes a user from a group.")),
        get("/api/admin/role-groups", "Returns the groups that confer roles.")
            .by(Admin)
            .gives(200, response::<RoleGroupNames>()),
        changes(put("/api/admin/role-groups", "Changes the groups that confer roles on all nodes."))
            .json(request::<RoleGroupNames>(), json!({ "helper_group": "helpdesk" })),
    ]
}

fn rename(path: &str, summary: &str) -> Operation {
    put(path, summary).by(Admin).json(request::<NewName>(), json!({ "name": "new-name" })).fails(&[404, 409]).done()
}

fn groups() -> Vec<Operation> {
    let example = json!({ "claims": { "role": ["writer"] } });
    let mut operations = collection("groups", "{name}", "group", "GroupProfile", "Group", example);
    let members = get("/api/admin/groups/{name}/members", "Lists the users who belong to a group.");
    operations.push(members.by(Admin).fails(&[404]).paged("members", a("User")));
    let summary = "Renames a group. Apps keep receiving the original name by default.";
    operations.push(rename("/api/admin/groups/{name}/name", summary));
    operations
}

fn invitations() -> Vec<Operation> {
    let (all_of, one) = ("/api/admin/invitations", "/api/admin/invitations/{id}");
    let example =
        json!({ "description": "New colleagues", "expires_in_s": 86400, "max_uses": 5, "groups": ["staff"] });
    let invitation = response::<InvitationResponse>();
    vec![
        get(all_of, "Lists reusable invitation links.").by(Admin).paged("invitations", invitation.clone()),
        post(all_of, "Creates a link with which visitors create their own accounts. The link is returned only once.")
            .by(Admin)
            .waits()
            .json(request::<InvitationBody>(), example)
            .fails(&[404])
            .gives(201, all(&[response::<CreatedInvitation>(), a("Receipt")])),
        get(one, "Returns an invitation, without its link.").by(Admin).fails(&[404]).gives(200, invitation),
        delete(one, "Revokes an invitation link. Users who have joined keep their accounts.")
            .by(Admin)
            .fails(&[404])
            .done(),
        get("/api/admin/members/invitations", "Lists the node invitations that have not expired.")
            .by(Admin)
            .gives(200, response::<NodeInvitationList>()),
        delete("/api/admin/members/invitations/{id}", "Revokes a node invitation that has not been used.")
            .by(Admin)
            .fails(&[400, 404])
            .done(),
    ]
}

fn keys() -> Vec<Operation> {
    let wrapping = response::<KeyList<WrappingKeyInfo>>();
    let cluster = "/api/admin/keys/cluster";
    vec![
        get("/api/admin/keys/wrapping", "Lists the wrapping keys, which encrypt cookies, codes and refresh tokens.")
            .by(Admin)
            .gives(200, wrapping.clone()),
        put("/api/admin/keys/wrapping", "Adds a wrapping key: 32 bytes in base64url.")
            .by(Admin)
            .json(request::<NewWrappingKey>(), json!({ "key": "…" }))
            .done(),
        get("/api/admin/keys", "Lists the signing keys.").by(Admin).paged_by_default(
            1000,
            "keys",
            response::<SigningKeyInfo>(),
        ),
        post("/api/admin/keys/rotate", "Rotates this node's signing key.").by(Admin).waits().gives(202, a("Receipt")),
        delete(
            "/api/admin/keys/{kid}",
            "Revokes a compromised signing key. All tokens signed with it become invalid.",
        )
        .by(Admin)
        .fails(&[404])
        .done(),
        get(cluster, "The former name of `GET /api/admin/keys/wrapping`.").by(Admin).gives(200, wrapping),
        put(cluster, "The former name of `PUT /api/admin/keys/wrapping`.")
            .by(Admin)
            .json(request::<NewWrappingKey>(), json!({ "key": "…" }))
            .done(),
    ]
}

fn nodes() -> Vec<Operation> {
    let example = json!({
        "node_id": "…", "kem_public_key_der": "…", "gossip_signing_pub_key_der": "…", "address": "https://…",
    });
    vec![
        get("/api/admin/nodes", "Lists the nodes of the cluster.").by(Admin).gives(200, response::<NodeList>()),
        get("/api/admin/status", "Returns the status of this node and its peers, as seen by this node.")
            .by(Admin)
            .gives(200, response::<ClusterStatus>()),
        post(
            "/api/admin/nodes/seed",
            "Pins a peer's public keys manually, using the response from its `/api/gossip/kem-info`.",
        )
        .by(Admin)
        .json(request::<Peer>(), example)
        .done(),
        get(
            "/api/admin/members",
            "Lists the cluster's members and their inviters, and the nodes that left or were expelled.",
        )
        .by(Admin)
        .gives(200, response::<MemberList>()),
        founding(),
        accept_database(),
        resume(),
        post("/api/admin/members/invite", "Creates a single-use invitation for a node, valid for one hour.")
            .by(Admin)
            .waits()
            .fails(&[400])
            .gives(201, response::<NodeInvitation>()),
        post("/api/admin/members/leave", "Permanently removes this node from the cluster.")
            .by(Admin)
            .waits()
            .fails(&[400])
            .gives(200, response::<LeaveResult>()),
        post("/api/admin/members/statements", "Adds membership statements signed with the cluster key.")
            .by(Admin)
            .json(request::<Statements>(), json!({ "statements": [] }))
            .done(),
        audit_log(),
    ]
}

fn audit_log() -> Operation {
    get("/api/admin/audit", "Returns the audit log of this node, another node or all nodes, newest entry first.")
        .by(Admin)
        .asks(&[
            ("before?", "Returns only entries before the one with this ID.", whole(i64::MIN, i64::MAX as u64)),
            ("since?", "Returns only entries since this Unix time, in seconds.", whole(i64::MIN, i64::MAX as u64)),
            ("until?", "Returns only entries before this Unix time, in seconds.", whole(i64::MIN, i64::MAX as u64)),
            ("cursor?", "The position at which a page begins, from the previous page's `next` URL.", json!("")),
            ("actor?", "Returns only entries with this actor, such as `user ada`.", json!("")),
            ("subject?", "Returns only entries whose subject contains this text.", json!("")),
            ("failures?", "Set to `true` to return only rejected requests.", json!(true)),
            ("limit?", "Maximum number of entries. The default is 100 and the limit is 1000.", whole(0, u64::MAX)),
            ("nodes?", "A node's name or ID, or `all` for every node. Defaults to this node.", json!("")),
        ])
        .fails(&[400, 404])
        .gives(200, response::<AuditLog>())
}

fn founding() -> Operation {
    post(
        "/api/admin/members/found",
        "Sets the cluster key of a standalone node. Available only to `symbolon node invite` on the node's host.",
    )
    .by(Admin)
    .json(request::<Founding>(), json!({ "statement": "" }))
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
    .gives(200, response::<DatabaseReview>())
}

fn resume() -> Operation {
    post("/api/admin/database/resume", "Stops waiting for unreachable peers after a long absence or a restore.")
        .by(Admin)
        .json(request::<ResumeRequest>(), json!({ "peer": "n2" }))
        .fails(&[400, 404])
        .says(&[204])
}
