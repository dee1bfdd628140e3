//! Workload operations for outbound SCIM, webhooks and a SCIM source, and the faults of their receivers.

use data_encoding::BASE64;

use super::admin::Admin;
use super::*;
use crate::client::http::with_json;
use crate::environment::receivers::{Outage, ReceiverFault, host_of};
use crate::environment::scim_app::{SCIM_TOKEN, ScimApp, text};
use crate::workload::integrations::{PROVISIONED_USERS, UNMANAGED_PREFIX};

const WEBHOOK: &str = "audit";
const SOURCE: &str = "hr";
/// The source's group, which is mapped to staff.
const SOURCE_GROUP: &str = "team";

pub(super) const OPERATIONS: &[Operation] = &[
    operation("connect-scim", 1, "CALLER provisions APP at a new URL", |cx| {
        Box::pin(connect_app(cx, ScimApp::default()))
    })
    .for_apps(EDITED_APPS)
    .over_http(),
    operation("manage-scim", 1, "CALLER manages the provisioning of APP", |cx| Box::pin(manage_app(cx)))
        .for_apps(EDITED_APPS)
        .over_http(),
    operation("connect-webhook", 1, "CALLER replaces the webhook", |cx| Box::pin(connect_webhook(cx))).over_http(),
    operation("manage-webhook", 1, "CALLER manages the webhook", |cx| Box::pin(manage_webhook(cx))).over_http(),
    operation("fail-receiver", 1, "a receiver of outbound requests fails", |cx| {
        Box::pin(async { fail_receiver(cx) })
    })
    .over_http(),
    operation("cut-off-receivers", 1, "all receivers of outbound requests refuse them for three seconds", |cx| {
        Box::pin(async { cut_off_receivers(cx) })
    })
    .over_http(),
    operation("block-sender", 1, "the node that sends first loses its route to the receivers", |cx| {
        Box::pin(async { block_sender(cx) })
    })
    .over_http(),
    operation("connect-source", 1, "CALLER adds a SCIM source", |cx| Box::pin(connect_source(cx))).over_http(),
    operation("source-create", 1, "the SCIM source creates a user", |cx| Box::pin(create_source_user(cx)))
        .over_http(),
    operation("source-change", 1, "the SCIM source changes a user", |cx| Box::pin(change_source_user(cx)))
        .over_http(),
];

pub(super) fn or_skip<T>(value: Option<T>, what: &str) -> Outcome<T> {
    value.ok_or_else(|| OperationError::Skipped(format!("no such {what}")))
}

pub(super) async fn call(admin: &Admin<'_>, line: String, body: Value) -> Outcome<Value> {
    admin.request().send(admin.send_http(api_route(line, body))).await
}

async fn pause_briefly(admin: &Admin<'_>, section: &str) -> Outcome {
    let set =
        |paused: bool| call(admin, format!("PATCH settings/{section}"), json!({ "values": { "paused": paused } }));
    set(true).await?;
    admin.cx.gateway().sleep(admin.cx.choose(&[100, 1_500])).await;
    set(false).await.map(drop)
}

pub(super) async fn connect_app(cx: &Client, app: ScimApp) -> Outcome {
    let (admin, host) = (cx.admin().await?, format!("{}{}.scim.example", cx.app, cx.next_serial()));
    cx.workload.model().integrations.deleted_apps.note_intervention(cx.app);
    let mut app = ScimApp { page_size: cx.choose(&[2, 3, 100]), has_cursors: cx.one_in(2), ..app };
    for number in 0..3 {
        add_local_account(&mut app, &format!("{UNMANAGED_PREFIX}{number}"));
    }
    let has_namesakes = app.own_accounts.values().any(|name| !name.starts_with(UNMANAGED_PREFIX));
    cx.workload.receivers().state().apps.insert(host.clone(), app);
    let values = json!({ "url": format!("https://{host}/v2"), "token": SCIM_TOKEN, "groups": [STAFF] });
    call(&admin, format!("PUT settings/provisioning.{}", cx.app), json!({ "values": values })).await?;
    if !has_namesakes {
        return approve(&admin, &host).await;
    }

    // The operator either reviews the first plan, or starts the run and reviews the adoptions that then wait.
    let is_started = cx.one_in(2);
    if is_started {
        approve(&admin, &host).await?;
    }
    cx.gateway().sleep(cx.choose(&[100, 500])).await;
    let status = call(&admin, format!("GET clients/{}/provisioning", cx.app), Value::Null).await?;
    if status["adoptions"].is_array() {
        ignore_refusal(approve_adoptions(&admin, &status).await)?;
    }
    if is_started || cx.snapshot().view.provisioning_target(cx.app).is_none_or(|it| host_of(&it.url) != host) {
        return Ok(());
    }
    approve(&admin, &host).await
}

async fn approve_adoptions(admin: &Admin<'_>, status: &Value) -> Outcome {
    let host = host_of(text(&status["url"]));
    let names = status["adoptions"].as_array().into_iter().flatten().map(|name| text(name).to_owned());
    admin.cx.workload.receivers().state().apps.entry(host.to_owned()).or_default().approved_adoptions.extend(names);

    let line = format!("POST clients/{}/provisioning/approve", admin.cx.app);
    let route = api_route(line, json!({ "plan_id": status["plan_id"] }));
    admin.request().sets(is_approved(host), true).send(admin.send_http(route)).await.map(drop)
}

pub(super) fn add_local_account(app: &mut ScimApp, user_name: &str) {
    let name = json!({ "givenName": "Local", "familyName": "Account" });
    let account = json!({ "userName": user_name, "name": name, "active": true });
    let (_, account) = app.users.create(account).expect("the account is valid");
    app.own_accounts.insert(text(&account["id"]).to_owned(), user_name.to_owned());
}

/// Returns what the app has afterwards.
pub(super) fn create_own_account(cx: &Client, host: &str, user_name: &str) -> String {
    let receivers = cx.workload.receivers();
    add_local_account(receivers.state().apps.entry(host.to_owned()).or_default(), user_name);
    receivers.state().contents(host)
}

async fn approve(admin: &Admin<'_>, host: &str) -> Outcome {
    let route = api_route(format!("POST clients/{}/provisioning/approve", admin.cx.app), json!({}));
    admin.request().sets(is_approved(host), true).send(admin.send_http(route)).await.map(drop)
}

async fn manage_app(cx: &Client) -> Outcome {
    let (admin, app) = (cx.admin().await?, cx.app);
    let status = call(&admin, format!("GET clients/{app}/provisioning"), Value::Null).await?;
    refuse_unless(status["deleted"] == false, "the app was deleted")?;
    let host = host_of(text(&status["url"]));
    cx.retitle("CALLER approves the provisioning of APP");
    match text(&status["state"]) {
        _ if status["adoptions"].is_array() => approve_adoptions(&admin, &status).await,
        "needs_approval" => approve(&admin, host).await,
        "waiting_for_peers" | "activations_held" => {
            cx.workload.model().integrations.overridden_hosts.insert(host.to_owned());
            approve(&admin, host).await
        }
        state if state == "paused" || cx.one_in(2) => {
            cx.retitle("CALLER pauses and resumes the provisioning of APP");
            cx.workload.model().integrations.deleted_apps.note_intervention(app);
            pause_briefly(&admin, &format!("provisioning.{app}")).await
        }
        _ => {
            cx.retitle("CALLER synchronizes the provisioning of APP");
            call(&admin, format!("POST clients/{app}/provisioning/sync"), json!({})).await.map(drop)
        }
    }
}

/// A secret that every receiver accepts, because concurrent edits can combine it with another URL.
fn webhook_secret(cx: &Client, host: &str) -> String {
    let keys =
        Vec::from_iter((0..3).map(|number| format!("the secret of the simulated webhook {number}").into_bytes()));
    let secret = format!("whsec_{}", BASE64.encode(&cx.choose(&keys)));
    cx.workload.receivers().state().webhooks.entry(host.to_owned()).or_default().keys = keys;
    secret
}

async fn connect_webhook(cx: &Client) -> Outcome {
    let (admin, host) = (cx.admin().await?, format!("{WEBHOOK}{}.hooks.example", cx.next_serial()));
    let mut values = json!({ "url": format!("https://{host}/events"), "secret": webhook_secret(cx, &host) });
    if cx.one_in(4) {
        values["events"] = json!(["user.*"]);
    }
    ignore_refusal(call(&admin, format!("DELETE settings/webhook.{WEBHOOK}"), Value::Null).await)?;
    call(&admin, format!("PUT settings/webhook.{WEBHOOK}"), json!({ "values": values })).await.map(drop)
}

async fn manage_webhook(cx: &Client) -> Outcome {
    let (admin, webhook) = (cx.admin().await?, or_skip(cx.snapshot().view.webhook(WEBHOOK), "webhook")?);
    if webhook.is_paused || cx.one_in(3) {
        cx.retitle("CALLER pauses and resumes the webhook");
        return pause_briefly(&admin, &format!("webhook.{WEBHOOK}")).await;
    }
    if cx.one_in(2) {
        cx.retitle("CALLER rotates the webhook's secret");
        let body = json!({ "values": { "secret": webhook_secret(cx, host_of(&webhook.url)) } });
        return call(&admin, format!("PATCH settings/webhook.{WEBHOOK}"), body).await.map(drop);
    }
    cx.retitle("CALLER redelivers a webhook event");
    let log = call(&admin, format!("GET webhooks/{WEBHOOK}/deliveries"), Value::Null).await?;
    let id = or_skip(log["deliveries"][0]["id"].as_str(), "delivery")?;
    call(&admin, format!("POST webhooks/{WEBHOOK}/deliveries/{id}/redeliver"), json!({})).await.map(drop)
}

pub(super) fn receiver_urls(cx: &Client) -> Vec<String> {
    let view = cx.snapshot().view;
    view.scim_targets().map(|it| it.url).chain(view.webhooks().map(|it| it.url)).collect()
}

fn cut_off_receivers(cx: &Client) -> Outcome {
    let until_ms = cx.now().tick.0 + 3_000;
    for url in receiver_urls(cx) {
        let fault = cx.choose(&[ReceiverFault::Unreachable, ReceiverFault::Status(503)]);
        let outage = Outage { host: host_of(&url).to_owned(), fault, permille: 1000, until_ms };
        cx.workload.receivers().state().outages.push(outage);
    }
    Ok(())
}

/// Blocks the remaining member with the lowest ID, for whose turn the others wait.
fn block_sender(cx: &Client) -> Outcome {
    let model = cx.workload.model();
    let remaining = model.nodes.iter().enumerate().filter(|(_, node)| !node.is_leaving);
    let by_id =
        BTreeMap::from_iter(remaining.filter_map(|(index, node)| Some((node.view.as_ref()?.identity.node, index))));

    let first = by_id.values().next().filter(|_| by_id.len() > 1);
    model.integrations.receivers.state().blocked_sender = Some(*or_skip(first, "peer")?);
    Ok(())
}

fn fail_receiver(cx: &Client) -> Outcome {
    use ReceiverFault::*;
    let urls = receiver_urls(cx);
    let host = host_of(or_skip(urls.get(cx.random_below(urls.len())), "receiver")?).to_owned();
    let status = Status(cx.choose(&[401, 422, 500, 503]));
    let fault =
        cx.choose(&[Unreachable, status, RateLimited, Slow(300), Slow(2_000), ResponseLost, ResponseLost, Silent]);
    let (duration_ms, permille) = (cx.choose(&[1_000, 3_000, 8_000]), cx.choose(&[400, 1000]));
    let effect = match &fault {
        Status(status) => format!("HTTP {status}"),
        Slow(delay_ms) => format!("delayed by {delay_ms}ms"),
        other => variant_in_words(other),
    };
    cx.retitle(format!("{host} fails {} % of requests for {duration_ms}ms ({effect})", permille / 10));
    let outage = Outage { host, fault, permille, until_ms: cx.now().tick.0 + duration_ms };
    cx.workload.receivers().state().outages.push(outage);
    Ok(())
}

async fn connect_source(cx: &Client) -> Outcome {
    let (admin, values) = (cx.admin().await?, json!({ "groups": [format!("{SOURCE_GROUP} = {STAFF}")] }));
    call(&admin, format!("PUT settings/scim.{SOURCE}"), json!({ "values": values })).await?;
    let body = json!({ "name": format!("{SOURCE}{}", cx.next_serial()), "owner": ROOT });
    let created = call(&admin, format!("POST scim-sources/{SOURCE}/tokens"), body).await?;
    cx.workload.model().integrations.source_token = string_field(&created, "token")?;
    create_resource(cx, "Group", SOURCE_GROUP, json!({})).await
}

async fn send_as_source(cx: &Client, method: &str, path: &str, body: Value) -> Outcome<Page> {
    let mut request = with_json(method.parse()?, &format!("/scim/v2/{path}"), &body);
    request.authorization = Some(format!("Bearer {}", cx.workload.model().integrations.source_token));
    cx.request().needs_peers(true).send(cx.send(request)).await
}

async fn create_resource(cx: &Client, kind: &str, name: &'static str, mut body: Value) -> Outcome {
    body["schemas"] = json!([format!("urn:ietf:params:scim:schemas:core:2.0:{kind}")]);
    (body["externalId"], body["displayName"]) = (json!(name), json!(name));
    let id = string_field(&send_as_source(cx, "POST", &format!("{kind}s"), body).await?.json()?, "id")?;
    cx.workload.model().integrations.source_ids.entry(name).or_default().push(id);
    Ok(())
}

async fn create_source_user(cx: &Client) -> Outcome {
    // The person may have been renamed at the source since an earlier attempt.
    let (name, suffix) = (cx.choose(PROVISIONED_USERS), cx.choose(&["", "", "", ".new"]));
    cx.retitle(format!("the SCIM source creates {name}{suffix}"));
    create_resource(cx, "User", name, json!({ "userName": format!("{name}{suffix}"), "active": true })).await
}

async fn change_source_user(cx: &Client) -> Outcome {
    let latest_id = |name: &str| cx.workload.model().integrations.source_ids.get(name)?.last().cloned();
    let name = cx.choose(PROVISIONED_USERS);
    let id = or_skip(latest_id(name), "user")?;
    let mut path = format!("Users/{id}");
    let retitle_switch = |is_active| {
        cx.retitle(format!("the SCIM source {} {name}", if is_active { "activates" } else { "deactivates" }))
    };
    let operation = match cx.random_below(8) {
        0 => {
            cx.retitle(format!("the SCIM source deletes {name}"));
            cx.workload.model().integrations.deleted_by_source.insert(name);
            return send_as_source(cx, "DELETE", &path, Value::Null).await.map(drop);
        }
        1 => {
            cx.retitle(format!("the SCIM source renames {name} to {name}.new"));
            json!({ "op": "replace", "path": "userName", "value": format!("{name}.new") })
        }
        2 | 3 => {
            let value = cx.choose(&["False", "True"]);
            retitle_switch(value == "True");
            json!({ "op": "Replace", "path": "active", "value": value })
        }
        4 => {
            let is_active = cx.one_in(2);
            retitle_switch(is_active);
            json!({ "op": "replace", "value": { "active": is_active } })
        }
        _ => {
            path = format!("Groups/{}", or_skip(latest_id(SOURCE_GROUP), "group")?);
            let op = cx.choose(&["add", "Add", "Remove"]);
            let (verb, preposition) = if op == "Remove" { ("removes", "from") } else { ("adds", "to") };
            cx.retitle(format!("the SCIM source {verb} {name} {preposition} {SOURCE_GROUP}"));
            json!({ "op": op, "path": "members", "value": [{ "value": id }] })
        }
    };
    let body = json!({ "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": [operation] });
    send_as_source(cx, "PATCH", &path, body).await.map(drop)
}

/// What a receiver has, as soon as that contains this text, or else after three seconds.
pub(super) async fn await_received(cx: &Client, host: &str, expected: &str) -> String {
    let contents = || cx.workload.receivers().state().contents(host);
    for _ in 0..60 {
        if !contents().contains(expected) {
            cx.gateway().sleep(50).await;
        }
    }
    contents()
}
