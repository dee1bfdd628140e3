//! Workload operations that change settings, including an attempt by a less privileged caller to redirect email to
//! its own server.

use symbolon_core::admin::{RemoveSettings, SaveSettings, SectionUpdate};
use symbolon_core::state::{SectionName, SettingValue, TokenGrant, TokenRole, View};

use super::admin::Admin;
use super::disturbances::is_saved;
use super::*;

/// Nodes deliver all mail to the simulated server. While the settings have this URL, a limited caller reads it.
const ATTACKER_MAIL_SERVER: &str = "smtps://bot.example";
/// The domain of the mail servers that require a password.
const RELAY_DOMAIN: &str = ".relay.example";
/// Precedes the host in a mail server's password, so that a password at the wrong host is recognizable.
/// The response rules reject any response that contains it.
const RELAY_PASSWORD_PREFIX: &str = "write-only-secret of ";

pub(super) const OPERATIONS: &[Operation] = &[
    operation("divert-mail", 1, "a token with the settings grant chooses the mail server", |cx| {
        Box::pin(divert_mail(cx))
    })
    .for_users(&[HELP_DESK]),
    operation("edit-mail", 1, "CALLER changes the mail settings", |cx| Box::pin(edit_mail(cx))),
];

pub(super) const SEQUENCE_OPERATIONS: &[Operation] = &[
    operation("save-mail-account", 1, "CALLER saves a new mail server and its password", |cx| {
        Box::pin(save_mail_account(cx))
    })
    .over_http(),
    operation("send-test-mail", 1, "CALLER sends a test email", |cx| Box::pin(send_test_mail(cx))).over_http(),
];

fn section(name: &str) -> SectionName {
    SectionName::parse(name).expect("operations name valid sections")
}

pub(super) fn read(view: &View, name: &str) -> Option<Value> {
    let to_json = |value: &SettingValue| match value {
        SettingValue::Text(text) => json!(text),
        SettingValue::Flag(flag) => json!(flag),
        SettingValue::Number(number) => json!(number),
        SettingValue::List(items) => json!(items),
    };
    Some(view.section(&section(name))?.settings.values.iter().map(|(key, value)| (key, to_json(value))).collect())
}

/// Sets keys. Null removes a key.
pub(super) async fn patch_section(admin: &Admin<'_>, name: &str, values: Value) -> Outcome {
    let based_on = admin.cx.snapshot().view.section(&section(name)).map(|it| it.settings.clone());
    let mut settings = based_on.clone().unwrap_or_default();
    for (key, value) in values.as_object().cloned().unwrap_or_default() {
        match value {
            Value::Null => _ = settings.values.remove(&key),
            Value::String(text) if key == "client_secret" => _ = settings.secrets.insert(key, text),
            Value::String(text) => _ = settings.values.insert(key, SettingValue::Text(text)),
            Value::Bool(flag) => _ = settings.values.insert(key, SettingValue::Flag(flag)),
            number @ Value::Number(_) => {
                _ = settings.values.insert(key, SettingValue::Number(serde_json::from_value(number)?))
            }
            list => _ = settings.values.insert(key, SettingValue::List(serde_json::from_value(list)?)),
        }
    }
    let updates = vec![SectionUpdate { section: section(name), settings, logo: None, dark_logo: None, based_on }];
    let route = api_route(format!("PATCH settings/{name}"), json!({ "values": values }));
    admin.send_change(SaveSettings { updates, same_users: false }, route).await
}

pub(super) async fn remove(admin: &Admin<'_>, name: &str) -> Outcome {
    admin
        .send_change(
            RemoveSettings { section: section(name) },
            api_route(format!("DELETE settings/{name}"), Value::Null),
        )
        .await
}

/// Whether a limited caller receives the mail that this node sends now.
pub(super) fn is_mail_diverted(cx: &Client) -> bool {
    read(&cx.snapshot().view, "mail").is_some_and(|values| values["server"] == ATTACKER_MAIL_SERVER)
}

/// The grant suffices only while the help desk has no members.
async fn divert_mail(cx: &Client) -> Outcome {
    let operator = Admin { cx, credential: None };
    ignore_refusal(users::set_membership(&operator, operator.request(), HELPERS, false).await)?;
    let token = api_tokens::create_with_grants(&operator, ROOT, TokenRole::Admin, &[TokenGrant::Settings]).await?;
    let admin = Admin { cx, credential: Some(token) };
    admin
        .request()
        .sets(is_saved("mail"), true)
        .send(patch_section(&admin, "mail", json!({ "server": ATTACKER_MAIL_SERVER, "from": "login@example.org" })))
        .await
}

async fn edit_mail(cx: &Client) -> Outcome {
    let (admin, mut values) =
        (cx.admin().await?, json!({ "from": format!("login{}@example.org", cx.next_serial()) }));
    if cx.one_in(3) {
        ignore_refusal(admin.request().sets(is_saved("mail"), true).send(remove(&admin, "mail")).await)?;
    }
    if cx.one_in(2) || !is_mail_diverted(cx) {
        values["server"] = json!("smtps://mail.example");
    }
    admin.request().sets(is_saved("mail"), true).send(patch_section(&admin, "mail", values)).await
}

/// After concurrent saves, this is true of both hosts, because either may prevail.
fn is_mail_server(host: &str) -> Condition {
    Condition::Fact(format!("the mail server is {host}"))
}

/// The facts of [`is_mail_server`] that are true on this node.
fn current_mail_servers(cx: &Client) -> Vec<Condition> {
    let facts = Vec::from_iter(cx.workload.model().writes.keys().filter(|it| it.ends_with(RELAY_DOMAIN)).cloned());
    facts.into_iter().map(Condition::Fact).filter(|fact| cx.expected_value(fact.clone()) == Some(true)).collect()
}

async fn save_mail_account(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let host = format!("mail{}{RELAY_DOMAIN}", cx.next_serial());
    let server = format!("smtps://{host}");
    let password = format!("{RELAY_PASSWORD_PREFIX}{host}");

    let values = json!({ "server": server, "from": "login@example.org", "user": "login", "password": password });
    let route = api_route("PUT settings/mail", json!({ "values": values }));
    let request = current_mail_servers(cx).into_iter().fold(admin.request(), |it, former| it.sets(former, false));
    request.sets(is_mail_server(&host), true).send(admin.send_http(route)).await?;

    // The stored password must not follow a change of the server.
    let redirect = api_route("PATCH settings/mail", json!({ "values": { "server": ATTACKER_MAIL_SERVER } }));
    ignore_refusal(admin.request().needs(false.into()).send(admin.send_http(redirect)).await)
}

/// A node must use the mail server of its settings, and must never combine a server with another one's password.
async fn send_test_mail(cx: &Client) -> Outcome {
    let admin = cx.admin().await?;
    let route = api_route("POST mail/test", json!({ "to": "reader@example.org" }));
    admin.request().send(admin.send_http(route)).await?;

    let services = cx.gateway().external_services(cx.node);
    let accounts = services.mail_accounts();
    services.take_mails_to("reader@");
    for (host, password) in &accounts {
        let owner = password.strip_prefix(RELAY_PASSWORD_PREFIX).unwrap_or(host);
        verify(owner == host, &format!("the node uses the password of {owner} for {host}"))?;
    }

    // Procedures save and remove other mail servers.
    let used = accounts.last().map(|(host, _)| host.as_str()).unwrap_or_default();
    let is_unknown = Condition::from(current_mail_servers(cx).is_empty()) | is_saved("mail");
    cx.response_implies(is_mail_server(used) | is_unknown, format!("the node uses the mail server {used:?}"));
    Ok(())
}
