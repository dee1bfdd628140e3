//! Every way in which eva can lose access, crossed with every place that grants or shows it.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};
use symbolon_core::admin::scim::{CreateScimResource, ScimInput, UpdateScimResource};
use symbolon_core::admin::*;
use symbolon_core::apps::ldap::{
    Bind, ConfirmBind, Dn, Filter, LdapIndex, Scope, Search, SearchRequest, SearchStep, Tree,
};
use symbolon_core::apps::saml::{SignOn, SignOnStep};
use symbolon_core::delivery::webhook::WebhookMessage;
use symbolon_core::login::{DirectoryAccount, DirectoryBatch, LogIn, Recheck, RecheckUser};
use symbolon_core::oauth::{Authorization, Authorize};
use symbolon_core::provisioning::{AccountState, user_accounts};
use symbolon_core::replica::Table;
use symbolon_core::request::DirectoryResponse;
use symbolon_core::state::{Namespace, RoleStatus};
use symbolon_core::testkit::{ADMINS, USER};
use symbolon_core::time::Wall;

use self::Loss::*;
use super::credentials::{self, CredentialPresenter, Response};
use super::fixture::*;
use crate::common::requests::{WithDirectoryResponse, login};
use crate::common::toy_jws::ToyJws;
use crate::oauth_fixture::SECRET;
use crate::saml::add_saml_app;
use crate::settings_general::{removal, save_section};

/// The group that the access rules of all apps name.
const STAFF: &str = "staff";
const RESTRICTED_APPS: [&str; 4] = ["web", "wiki", "mail", "crm"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Loss {
    /// The control: eva's profile changes.
    Nothing,
    Disable,
    Delete,
    Offboard,
    Directory,
    /// The directory is removed from the settings after eva has left it.
    DirectoryThenRemoved,
    Source,
    Group,
    Mapping,
    AccessRule,
}

/// Each loss, whether eva remains an active user, and the webhook event that reports it.
const TABLE: [(Loss, bool, &str); 10] = [
    (Nothing, true, "user.updated"),
    (Disable, false, "user.disabled"),
    (Delete, false, "user.deleted"),
    (Offboard, false, "user.disabled"),
    (Directory, false, "user.disabled"),
    (DirectoryThenRemoved, false, "user.disabled"),
    (Source, false, "user.disabled"),
    (Group, true, "user.groups_changed"),
    (Mapping, true, "user.groups_changed"),
    (AccessRule, true, "app.updated"),
];

fn directory_account() -> DirectoryResponse {
    let claims = [("preferred_username".to_owned(), json!("eva")), ("groups".to_owned(), json!(["it"]))];
    DirectoryResponse::Person { subject: "eva".into(), claims: claims.into_iter().collect() }
}

fn log_in() -> LogIn {
    login("eva", PASSWORD)
}

fn set_member(f: &mut Fixture, user: &str, group: &str, belongs: bool) {
    f.expect_ok(SetMembership { user: user.into(), group: group.into(), belongs });
}

fn set_rules(f: &mut Fixture, group: &str) {
    for app in RESTRICTED_APPS {
        f.expect_ok(EditClient { id: app.into(), profile: json!({ "for": [group] }) });
    }
}

fn scim_input(active: bool) -> ScimInput {
    let attributes = [("userName".to_owned(), json!("eva"))].into_iter().collect();
    ScimInput { attributes, active: Some(active), members: Default::default() }
}

/// Runs a recheck in which the directory has eva's account, or reports it as locked.
fn recheck(f: &mut Fixture, is_active: bool) {
    let (node, mut scan) = (f.probe(0), Recheck::default());
    let (account, answer) = match directory_account() {
        DirectoryResponse::Person { claims, .. } if is_active => {
            (DirectoryAccount::Active(Some(claims)), directory_account())
        }
        _ => (DirectoryAccount::Locked, DirectoryResponse::Nobody),
    };
    scan.next_batch(&node.view).expect("eva belongs to the directory");
    let batch = DirectoryBatch { accounts: [("eva".into(), account)].into(), is_directory_empty: false };
    scan.receive(&node.view, node.now.wall, Some(batch));
    for user in scan.finish(0).users {
        f.ask(RecheckUser { user, answer: answer.clone() });
    }
}

impl Loss {
    /// A node on which eva is the only administrator, and may use all apps.
    fn prepare(self) -> Fixture {
        let mut f = Fixture::new(1);
        f.restart(|cluster| cluster.nodes[0].crypto.jws = Arc::new(ToyJws::default()));
        f.cluster().run_ms(10_000);
        add_saml_app(f.cluster(), 0, "crm");
        for group in [STAFF, "others"] {
            f.expect_ok(EditGroup { name: group.into(), fields: json!({}) });
        }
        set_rules(&mut f, STAFF);
        save_section(f.cluster(), 0, "provisioning.web", json!({ "url": "https://web.example/scim" }));
        save_section(f.cluster(), 0, "webhook.hr", json!({ "url": "https://hr.example" }));
        if matches!(self, Directory | DirectoryThenRemoved | Mapping) {
            f.expect_ok(DeleteUser { name: "eva".into() });
            let groups = if self == Mapping { json!(["it = staff"]) } else { json!([]) };
            save_section(f.cluster(), 0, "directory", json!({ "url": "ldaps://ldap.example", "groups": groups }));
            f.ask(WithDirectoryResponse(log_in(), directory_account())).expect_err("the reused name awaits approval");
            f.expect_ok(SetDisabled { name: "eva".into(), disabled: false });
            f.expect_ok(WithDirectoryResponse(log_in(), directory_account()));
        } else if self == Source {
            f.expect_ok(DeleteUser { name: "eva".into() });
            save_section(f.cluster(), 0, "scim.hr", json!({}));
            f.expect_ok(scim::ApproveScimLink { source: "hr".into(), user_name: "eva".into(), user: None });
            f.expect_ok(CreateScimResource { source: "hr".into(), kind: Namespace::Users, input: scim_input(true) });
            let password = Some(Password::Hash(PASSWORD.into()));
            f.expect_ok(EditUser { name: "eva".into(), profile: json!({}), password });
        }
        if self != Mapping {
            set_member(&mut f, "eva", STAFF, true);
        }
        set_member(&mut f, "eva", ADMINS, true);
        set_member(&mut f, USER, ADMINS, false);
        f.cluster().run_ms(2_000);
        f
    }

    /// Withdraws or restores eva's access. Returns `false` if this loss cannot be undone.
    fn set_access(self, f: &mut Fixture, has_access: bool) -> bool {
        let name = "eva".to_owned();
        match (self, has_access) {
            (Nothing | Delete | DirectoryThenRemoved, true) => return false,
            (Nothing, false) => f.expect_ok(EditUser { name, profile: json!({ "name": "Eva" }), password: None }),
            (Delete, false) => f.expect_ok(DeleteUser { name }),
            (Offboard, false) => f.expect_ok(OffboardUser { name, by: "operator".into() }),
            (Disable | Offboard, _) => f.expect_ok(SetDisabled { name, disabled: !has_access }),
            (Directory, _) => recheck(f, has_access),
            (DirectoryThenRemoved, false) => {
                recheck(f, false);
                f.expect_ok(removal("directory"));
            }
            (Source, _) => {
                let id = f.probe(0).view.user(&name).expect("eva exists").sub.to_string();
                let edit: scim::ScimEdit = Box::new(move |_, _| Ok(scim_input(has_access)));
                f.expect_ok(UpdateScimResource { source: "hr".into(), kind: Namespace::Users, id, edit });
            }
            (Group, _) => set_member(f, &name, STAFF, has_access),
            (Mapping, false) => save_section(f.cluster(), 0, "directory", json!({ "groups": [] })),
            (Mapping, true) => {
                save_section(f.cluster(), 0, "directory", json!({ "groups": ["it = staff"] }));
                recheck(f, true);
            }
            (AccessRule, _) => set_rules(f, if has_access { STAFF } else { "others" }),
        }
        f.cluster().run_ms(2_000);
        true
    }
}

fn bind(dn: &str, password: &str, node: &ViewProbe) -> Option<symbolon_core::apps::ldap::Binding> {
    let bind = Bind { dn: Dn::parse(dn).expect("a valid DN"), password: password.to_owned().into() };
    node.ask(ConfirmBind(node.ask(bind).ok()?)).ok()
}

fn bind_as_eva(node: &ViewProbe) -> Option<symbolon_core::apps::ldap::Binding> {
    bind("uid=eva,ou=people,dc=mail,dc=symbolon", PASSWORD, node)
}

fn is_found_by_search(node: &ViewProbe) -> bool {
    let service = bind("cn=service,dc=mail,dc=symbolon", SECRET, node).expect("the app's secret");
    let index = LdapIndex::default().updated(&node.view);
    let tree = Tree::open(&node.view, &index, Some(&service), node.now).expect("a valid binding");
    let (filter, attributes) = (Filter::Equal(b"uid", b"eva"), Vec::new());
    let (base, scope) = ("dc=mail,dc=symbolon", Scope::Subtree);
    let request = SearchRequest { base, scope, size_limit: 0, types_only: false, filter, attributes, page: None };
    let mut search = Search::start(&tree, &request).expect("the base exists");
    loop {
        match search.step() {
            SearchStep::Continue => {}
            SearchStep::Entry(_) => return true,
            SearchStep::Done(..) => return false,
        }
    }
}

/// Whether each place that needs no earlier credential admits eva to an app.
fn current_access(node: &ViewProbe) -> Vec<(&'static str, bool)> {
    let cookie = node.ask(log_in()).ok().and_then(|passed| Some(passed.signed_in()?.cookie));
    let authorization = node.ask(Authorize::new(&authorization_query("web", "openid"), cookie));
    let signs_in = match authorization {
        Authorization::Back(url) => url.contains("?code="),
        other => matches!(other, Authorization::Consent(_)),
    };
    let account = user_accounts(&node.view, "eva").pop();
    let why = node.ask(ExplainAccess { user: "eva".into(), client: "web".into() }).expect("the app exists");
    vec![
        ("sign-in", signs_in),
        ("LDAP bind", bind_as_eva(node).is_some()),
        ("LDAP search", is_found_by_search(node)),
        ("provisioning", account.is_some_and(|it| it.state == AccountState::ActivationPending)),
        ("access review", node.view.app_access("eva", "web").is_some()),
        ("list of apps", node.view.may_use_each("eva")("web").is_ok()),
        ("why", why.may_use()),
    ]
}

/// Issues a credential for each protocol.
fn app_credentials(f: &mut Fixture, node: &ViewProbe) -> Vec<(&'static str, CredentialPresenter)> {
    let response = |is_accepted| if is_accepted { Response::Accepted } else { Response::Rejected };
    let (cookie, binding) = (f.sign_in().cookie, bind_as_eva(node).expect("eva's password"));
    let saml = move |node: &ViewProbe| {
        let step =
            node.ask(SignOn { app: "crm".into(), query: "client_id=crm".into(), cookie: Some(cookie.clone()) });
        response(matches!(step, SignOnStep::Respond(_)))
    };
    vec![
        ("refresh", credentials::refresh_token(f, "web", "openid+offline_access")),
        ("introspection", credentials::access_token(f, "web", "openid")),
        ("forward auth", credentials::site_cookie(f)),
        ("SAML", Box::new(saml)),
        ("LDAP connection", Box::new(move |node| response(binding.recheck(&node.view, node.now.wall).is_ok()))),
        ("app password", credentials::app_password(f)),
    ]
}

/// The webhook messages of all audit entries so far.
fn webhook_bodies(f: &mut Fixture) -> BTreeSet<Vec<u8>> {
    let node = &f.cluster().nodes[0];
    let webhook = node.view.webhook("hr").expect("a webhook");
    let rows = node.disk.iter().filter(|(key, _)| key.0 == Table::Audit);
    let messages = rows.filter_map(|(_, row)| WebhookMessage::from_entry(row, ""));
    messages.map(|message| message.to_request(&webhook, Wall(0)).body).collect()
}

fn has_event(body: &[u8], kind: &str) -> bool {
    let body: Value = serde_json::from_slice(body).expect("JSON");
    let subject = if kind.starts_with("app.") { "web" } else { "eva" };
    let mut events = body["data"]["events"].as_array().into_iter().flatten();
    events.any(|event| event["type"] == kind && event["subject"] == subject)
}

fn deviations(loss: Loss, stays_active: bool, event: &str) -> Vec<String> {
    let (mut f, mut found) = (loss.prepare(), Vec::new());
    let probe = |f: &Fixture, has_access: bool| {
        let has_left = !has_access && matches!(loss, Directory | DirectoryThenRemoved);
        ViewProbe { directory: if has_left { DirectoryResponse::Nobody } else { directory_account() }, ..f.probe(0) }
    };
    let mut expect = |when: &str, expected: bool, results: Vec<(&str, bool)>| {
        let wrong = results.into_iter().filter(|(_, result)| *result != expected);
        found.extend(wrong.map(|(place, result)| format!("{place}: {result} {when} {loss:?}")));
    };
    let administers = |node: &ViewProbe| {
        let has_role = node.view.roles_of("eva").iter().any(|(_, _, status)| *status == RoleStatus::Active);
        let has_alarm = node.view.readiness.alarms.iter().any(|(name, _)| *name == "no_administrator");
        vec![("review of roles", has_role), ("no alarm", !has_alarm)]
    };
    let before = probe(&f, true);
    let (session, credentials) = (credentials::session(&mut f), app_credentials(&mut f, &before));
    let accepted = |node: &ViewProbe| {
        Vec::from_iter(credentials.iter().map(|(place, present)| (*place, present(node) == Response::Accepted)))
    };
    let (node, earlier) = (probe(&f, true), webhook_bodies(&mut f));
    expect("before", true, [current_access(&node), accepted(&node), administers(&node)].concat());

    loss.set_access(&mut f, false);
    let node = probe(&f, false);
    expect("after", loss == Nothing, [current_access(&node), accepted(&node)].concat());
    expect("after", stays_active, administers(&node));
    expect("after", stays_active, vec![("session", session(&node) == Response::Accepted)]);
    let is_reported = webhook_bodies(&mut f).difference(&earlier).any(|body| has_event(body, event));
    expect("after", true, vec![("webhook", is_reported)]);

    if loss.set_access(&mut f, true) {
        let node = probe(&f, true);
        expect("after undoing", true, [current_access(&node), administers(&node)].concat());
        // Credentials that were revoked stay so.
        expect("after undoing", stays_active, accepted(&node));
    }
    found
}

#[test]
fn every_loss_of_access_reaches_every_place_and_can_be_undone() {
    let found = TABLE.map(|(loss, stays_active, event)| deviations(loss, stays_active, event)).concat();
    assert!(found.is_empty(), "{}", found.join("\n"));
}
