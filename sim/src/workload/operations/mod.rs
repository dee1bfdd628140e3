//! The catalogue of workload operations. Each is one request or one flow, and first obtains its prerequisites, such
//! as a session.

mod account_conflicts;
mod admin;
mod api_tokens;
mod app_passwords;
mod app_profiles;
mod apps;
mod audit_search;
mod browser_sessions;
mod client_auth;
mod client_secrets;
mod cluster;
mod console;
mod continued_use;
mod deliveries;
mod deprovisioning;
mod directory;
mod directory_import;
mod disturbances;
mod edits;
mod email;
mod escalation;
mod external_accounts;
mod factors;
mod failover;
mod general_settings;
mod integrations;
mod invitations;
mod ldap;
mod links;
mod logout_hints;
mod lost_updates;
mod notifications;
mod oauth;
mod oauth_flows;
mod overload;
mod password_login;
mod procedures;
mod providers;
mod provisioning;
mod quota;
mod repeated_forms;
mod saml;
mod sections;
mod service_tokens;
mod services;
mod sessions;
mod shared_sites;
mod sites;
mod tracked_secrets;
mod unknown_clients;
mod users;
mod why;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::{Value, json};
use symbolon_core::state::{CollectionInfo, CredentialKind};
use symbolon_engine::report::skipped;

use self::admin::{ConsoleForm, api_route};
pub(super) use self::cluster::observe_recovery;
pub(crate) use self::edits::EditedObject;
pub(crate) use self::escalation::edit_admin_group;
use super::client::{Client, OperationError, OperationFuture, Outcome, ToOperationError};
use super::credential::*;
use super::population::*;
use super::request::Request;
use super::title::variant_in_words;
use crate::client::browser::{last_segment, query_param, query_string};
use crate::client::http::HttpRequest;
use crate::client::http::{get, post_encoded, post_form, string_field};
use crate::client::page::Page;
use crate::numbers::{DAY_S, HOUR_S, MINUTE_S};

/// The operations of each file.
const FEATURE_OPERATIONS: &[&[Operation]] = &[
    GENERAL_OPERATIONS,
    api_tokens::OPERATIONS,
    app_passwords::OPERATIONS,
    apps::OPERATIONS,
    cluster::OPERATIONS,
    console::OPERATIONS,
    email::OPERATIONS,
    factors::OPERATIONS,
    general_settings::OPERATIONS,
    invitations::OPERATIONS,
    ldap::OPERATIONS,
    links::OPERATIONS,
    oauth::OPERATIONS,
    procedures::OPERATIONS,
    providers::OPERATIONS,
    provisioning::OPERATIONS,
    saml::OPERATIONS,
    services::OPERATIONS,
    sessions::OPERATIONS,
    sites::OPERATIONS,
    users::OPERATIONS,
];

/// The operations that only sequences run, because they partition the cluster or require a converged one.
const SEQUENCE_OPERATIONS: &[&[Operation]] = &[
    // Apps
    apps::SEQUENCE_OPERATIONS,
    client_secrets::SEQUENCE_OPERATIONS,
    cluster::SEQUENCE_OPERATIONS,
    ldap::SEQUENCE_OPERATIONS,
    logout_hints::SEQUENCE_OPERATIONS,
    oauth_flows::SEQUENCE_OPERATIONS,
    password_login::SEQUENCE_OPERATIONS,
    saml::SEQUENCE_OPERATIONS,
    service_tokens::SEQUENCE_OPERATIONS,
    unknown_clients::SEQUENCE_OPERATIONS,
    // Accounts
    account_conflicts::SEQUENCE_OPERATIONS,
    browser_sessions::SEQUENCE_OPERATIONS,
    email::SEQUENCE_OPERATIONS,
    factors::SEQUENCE_OPERATIONS,
    links::SEQUENCE_OPERATIONS,
    users::SEQUENCE_OPERATIONS,
    // Administration
    api_tokens::SEQUENCE_OPERATIONS,
    directory::SEQUENCE_OPERATIONS,
    providers::SEQUENCE_OPERATIONS,
    sections::SEQUENCE_OPERATIONS,
    // Procedures
    procedures::SEQUENCE_OPERATIONS,
];

const GENERAL_OPERATIONS: &[Operation] = &[
    operation("populate", 0, "the operator creates the missing users and apps", |cx| Box::pin(create_population(cx))),
    operation("present", 0, "USER presents earlier credentials", |cx| Box::pin(present_credentials(cx)))
        .for_users(USERS),
];

#[derive(Clone, Copy)]
pub(crate) struct Operation {
    pub name: &'static str,
    /// Its relative frequency in generated plans.
    pub weight: usize,
    /// `USER`, `APP` and `CALLER` stand for the step's arguments. The operation adds its choices with
    /// [`Client::retitle`].
    pub title: &'static str,
    pub users: &'static [&'static str],
    pub apps: &'static [&'static str],
    /// Whether a sequence may also give it one of the [`PROFILED_APPS`].
    pub accepts_profiled_apps: bool,
    pub needs_http: bool,
    /// Whether most seeds enable it, because it obtains or uses credentials and ends none.
    pub is_routine: bool,
    /// The operations that usually precede it in a generated plan, so that it has something to work on.
    pub after: &'static [&'static str],
    /// How long the plan must continue after the operation begins.
    pub duration_ms: u64,
    pub(super) run: fn(&Client) -> OperationFuture<'_>,
}

const fn operation(
    name: &'static str,
    weight: usize,
    title: &'static str,
    run: fn(&Client) -> OperationFuture<'_>,
) -> Operation {
    Operation {
        name,
        weight,
        title,
        users: &[],
        apps: &[],
        accepts_profiled_apps: false,
        needs_http: false,
        is_routine: false,
        after: &[],
        duration_ms: 0,
        run,
    }
}

impl Operation {
    pub fn all() -> impl Iterator<Item = &'static Operation> {
        let administrative =
            [escalation::OPERATIONS, edits::OPERATIONS, sections::OPERATIONS, lost_updates::OPERATIONS];
        Operation::for_mixed_plans()
            .chain(administrative.into_iter().flatten())
            .chain(Operation::supplementary())
            .chain(shared_sites::OPERATIONS)
            .chain(integrations::OPERATIONS)
            .chain(audit_search::OPERATIONS)
            .chain(audit_search::STRICT_OPERATIONS)
            .chain(continued_use::OPERATIONS)
            .chain(deliveries::OPERATIONS)
            .chain(deprovisioning::OPERATIONS)
            .chain(notifications::OPERATIONS)
            .chain(procedures::INTEGRATIONS)
            .chain(external_accounts::SETUP)
            .chain(Operation::for_external_accounts().into_iter().flatten())
            .chain(quota::OPERATIONS)
            .chain(overload::OPERATIONS)
            .chain(repeated_forms::STRICT_OPERATIONS)
            .chain(Operation::for_repeated_forms())
            .chain(SEQUENCE_OPERATIONS.iter().copied().flatten())
    }

    /// The operations from which mixed plans and races choose. The others have plans of their own.
    pub(crate) fn for_mixed_plans() -> impl Iterator<Item = &'static Operation> {
        FEATURE_OPERATIONS.iter().copied().flatten()
    }

    /// The operations that some plans get on top of their own, so that a new one changes no other step.
    pub(crate) fn supplementary() -> impl Iterator<Item = &'static Operation> {
        Operation::for_basic_plans().chain(directory_import::OPERATIONS)
    }

    /// The supplementary operations that open no session. Only these suit plans with steps such as `end-everything`,
    /// whose revocations the mixed workload's model does not record.
    pub(crate) fn for_basic_plans() -> impl Iterator<Item = &'static Operation> {
        failover::OPERATIONS.iter().chain(apps::DEFAULT_SCOPE_OPERATIONS)
    }

    /// Like [`Operation::supplementary`], for the shared forward auth endpoint.
    pub(crate) fn for_shared_sites() -> impl Iterator<Item = &'static Operation> {
        shared_sites::OPERATIONS.iter()
    }

    /// Like [`Operation::supplementary`], for forms that are submitted twice.
    pub(crate) fn for_repeated_forms() -> impl Iterator<Item = &'static Operation> {
        repeated_forms::OPERATIONS.iter()
    }

    /// Like [`Operation::supplementary`]: those for a mapped membership, and those for duplicate users.
    pub(crate) fn for_external_accounts() -> [&'static [Operation]; 2] {
        [external_accounts::GRANT_OPERATIONS, external_accounts::MERGE_OPERATIONS]
    }

    pub fn procedures() -> &'static [Operation] {
        procedures::OPERATIONS
    }

    pub(crate) fn integration_procedures() -> &'static [Operation] {
        procedures::INTEGRATIONS
    }

    pub fn is_procedure(&self) -> bool {
        let lists = [procedures::OPERATIONS, procedures::INTEGRATIONS, procedures::SEQUENCE_OPERATIONS];
        lists.into_iter().flatten().any(|it| it.name == self.name)
    }

    pub(crate) fn find_by_name(name: &str) -> Option<&'static Operation> {
        Operation::all().find(|operation| operation.name == name)
    }

    pub(crate) fn has_caller(&self) -> bool {
        self.title.contains("CALLER")
    }

    const fn for_users(self, users: &'static [&'static str]) -> Operation {
        Operation { users, ..self }
    }

    const fn for_apps(self, apps: &'static [&'static str]) -> Operation {
        Operation { apps, ..self }
    }

    const fn with_profiled_apps(self) -> Operation {
        Operation { accepts_profiled_apps: true, ..self }
    }

    const fn routine(self) -> Operation {
        Operation { is_routine: true, ..self }
    }

    const fn after(self, after: &'static [&'static str]) -> Operation {
        Operation { after, ..self }
    }

    const fn over_http(self) -> Operation {
        Operation { needs_http: true, ..self }
    }
}

async fn create_population(cx: &Client) -> Outcome {
    let (admin, mut created, mut rejected) = (cx.admin().await?, Vec::new(), Vec::new());
    if cx.expected_value(exists(INTROSPECTOR)) != Some(true) {
        apps::define_scopes(&admin).await?;
        for group in [STAFF, HELPERS] {
            users::add_group(&admin, group).await?;
        }
        created.extend(["the scopes", STAFF, HELPERS]);
    }
    if cx.expected_value(has_saved_policies()) != Some(true) {
        let outcome = factors::save_policies(&admin, false, false).await;
        if outcome.is_ok() { &mut created } else { &mut rejected }.push("the initial policies");
        ignore_refusal(outcome)?;
    }
    for name in [INTROSPECTOR].iter().chain(LOCAL_USERS).chain(APPS) {
        let outcome = match LOCAL_USERS.contains(name) {
            _ if cx.expected_value(exists(name)) == Some(true) => continue,
            true => users::add_user(&admin, name).await,
            false => apps::add(&admin, name).await,
        };
        if outcome.is_ok() { &mut created } else { &mut rejected }.push(*name);
        ignore_refusal(outcome)?;
    }
    if !created.is_empty() {
        cx.retitle(format!("the operator creates {}", created.join(", ")));
    }
    cx.title.set_outcome(match (created.is_empty(), rejected.is_empty()) {
        (true, true) => Some(format!("{}no user or app to create", skipped::PREFIX)),
        (true, false) => Some(format!("rejected, cannot create {}", rejected.join(", "))),
        (false, false) => Some(format!("ok, but cannot create {}", rejected.join(", "))),
        (false, true) => None,
    });
    Ok(())
}

async fn present_credentials(cx: &Client) -> Outcome {
    let mut by_result: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
    for _ in 0..4 {
        let credential = cx.pick_credential(|it| [cx.user, ""].contains(&it.user) && !it.of.is_probe_only)?;
        let outcome = cx.present(&credential).await;
        let result = match outcome {
            Ok(()) => "accepted",
            Err(OperationError::Refused(_)) => "rejected",
            Err(_) => "no decision on",
        };
        let owner = if credential.user.is_empty() { " (not tied to a user)" } else { "" };
        by_result.entry(result).or_default().insert(credential.title() + owner);
        ignore_refusal(outcome)?;
    }
    let results = by_result.into_iter().map(|(result, all)| format!("{result} {}", Vec::from_iter(all).join(", ")));
    cx.retitle("earlier credentials are presented again");
    cx.title.set_outcome(Some(Vec::from_iter(results).join("; ")));
    Ok(())
}

/// Continues after a refusal. The invariants decide whether it was right.
fn ignore_refusal<T>(outcome: Outcome<T>) -> Outcome {
    match outcome {
        Ok(_) | Err(OperationError::Refused(_) | OperationError::Inconclusive(_)) => Ok(()),
        Err(stop) => Err(stop),
    }
}

/// Like [`ignore_refusal`], for an operation's main request. The timeline shows the refusal as the outcome.
fn report_refusal<T>(cx: &Client, outcome: Outcome<T>) -> Outcome {
    let reason = outcome.as_ref().err().map(|error| cx.title.explain(&error.to_string()));
    cx.title.set_outcome(reason.map(|reason| format!("rejected, {reason}")));
    ignore_refusal(outcome)
}

fn refuse_unless(is_accepted: bool, why: impl Into<String>) -> Outcome {
    if is_accepted { Ok(()) } else { Err(OperationError::Refused(why.into())) }
}

/// Fails the run unless a response has a property that does not depend on the state of the cluster.
fn verify(is_right: bool, problem: &str) -> Outcome {
    if is_right { Ok(()) } else { Err(OperationError::Malformed(problem.to_owned())) }
}

/// The plain collection with this name.
fn collection(name: &str) -> &'static CollectionInfo {
    CollectionInfo::crud_collections()
        .find(|(kind, _)| kind.name == name)
        .expect("operations name collections that exist")
        .0
}
