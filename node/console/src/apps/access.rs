//! The console page for an app's access rule: which groups may use the app, whether it requires a second factor, and
//! which users are denied access.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::Response;
use serde_json::{Value, json};
use symbolon_core::admin::{EditClient, EditTarget, Precondition, SetDenial};
use symbolon_core::request::{Actor, Receipt};
use symbolon_core::state::{Client, CollectionValue, DenialReason, Group, View};
use symbolon_http::admin::effective_rule;
use symbolon_http::edit_form::{self, FieldKind, FormBaseline, SaveAttempt, ShownValues, Snapshot};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, FormFields, PathParams, WaitParams};
use symbolon_http::pages::response::{reject_form, render, see_other};
use symbolon_recipes::roles::admitted_groups;

use super::delete::additional_clients;
use super::detail;
use super::group_apps::roles_without_access;
use super::launch_url::path_segment;
use super::new::FieldErrors;
use super::settings::app_not_found;
use crate::audit_format::encode_path_segment;
use crate::frame::{Frame, MenuItem};
use crate::routing::{Requirement, Routes, get, post};
use crate::search::GroupPicker;
use crate::users::{UserMatch, match_user, unknown_group_error};
use crate::{Console, query_param};

/// The maximum number of denied users that the page lists.
const MAX_DENIED_LISTED: usize = 50;
/// Maps the fields of an access rule and of a denial to the fields of the form.
const FIELDS: [(&str, &str); 2] = [("for", "groups"), ("user", "user")];

pub(super) fn routes() -> Routes {
    Routes::new()
        .route("/ui/apps/{id}/access", get(show, Requirement::VIEW).post(edit, Requirement::CHANGE))
        .route("/ui/apps/{id}/use", get(show_app, Requirement::VIEW).post(set_enabled, Requirement::CHANGE))
        .route("/ui/apps/{id}/access/denied", post(deny_user, Requirement::CHANGE))
        .route("/ui/apps/{id}/access/allowed", post(allow_user, Requirement::CHANGE))
}

#[derive(Template)]
#[template(path = "console/app-access.html")]
struct AccessPage<'a> {
    frame: Frame,
    id: String,
    segment: &'a str,
    name: &'a str,
    said: AccessSummary,
    /// The names in the group picker's search field that match no group.
    rejected_groups: Vec<&'a str>,
    basis: FormBaseline,
    /// Whether the signed-in administrator may use the app.
    reader: Result<(), DenialReason>,
    /// The groups that grant a role in the app but have no access to it, and the groups that have access.
    closed_roles: Option<(String, String)>,
    view: &'a View,
    denied: DeniedUsers<'a>,
    /// The name that was entered to deny a user access.
    user: String,
    problems: FieldErrors,
}

/// The users who are denied access to an app.
struct DeniedUsers<'a> {
    /// The first denied users, sorted by login name.
    shown: Vec<&'a str>,
    /// How many follow them.
    more: usize,
    /// The search text that filters the denied users by name.
    typed: String,
}

impl<'a> DeniedUsers<'a> {
    fn find(view: &'a View, client: &str, typed: String) -> DeniedUsers<'a> {
        let mut all = view.denied_users(client);
        all.retain(|user| typed.is_empty() || view.user_matches(user, &typed));
        all.sort_unstable();
        let more = all.len().saturating_sub(MAX_DENIED_LISTED);
        all.truncate(MAX_DENIED_LISTED);
        DeniedUsers { shown: all, more, typed }
    }

    /// Whether the list of denied users is longer than one page.
    fn exceeds_one_page(&self) -> bool {
        self.more > 0 || !self.typed.is_empty()
    }
}

/// An app's access rule, as the form shows it.
pub(super) struct AccessSummary {
    /// `all`, `groups` or `nobody`.
    who: &'static str,
    /// The group names, one per line.
    groups: String,
    pub(super) needs_second_factor: bool,
    /// Groups that the rule names but that do not exist.
    unknown: Vec<String>,
    /// The group lists of concurrently set rules. A user must satisfy each of them.
    each_of: Vec<Vec<String>>,
    /// The groups for which the app itself is set up; empty if it is for all users.
    admitted: Vec<String>,
    /// The current names of these groups, by their keys.
    current_names: BTreeMap<String, String>,
}

impl AccessPage<'_> {
    fn group_picker(&self) -> GroupPicker {
        let selected = self.said.group_names().into_iter().filter(|name| !self.rejected_groups.contains(name));
        let picker = GroupPicker::new(self.view, "groups", selected.map(|name| self.view.group_key(name)));
        GroupPicker { typed: self.rejected_groups.join(", "), ..picker }
    }

    /// Whether the signed-in administrator is in none of the groups that have access to the app.
    fn denies_current_user(&self) -> bool {
        matches!(&self.reader, Err(DenialReason::InNoGroup(groups)) if !groups.is_empty())
    }

    /// The URL of the form that creates this group.
    fn create_group_url(&self, group: &str) -> String {
        self.frame.url_for(&format!("/ui/groups?name={}#new", encode_path_segment(group)))
    }
}

/// An app's access rule, including its requirement of a second factor.
pub(crate) fn describe_rule(view: &View, text: &Texts, id: &str) -> SafeHtml<'static> {
    if view.is_suspended(Client::COLLECTION, id) {
        return text.app_access.nobody_may().into_owned();
    }
    let rule = AccessSummary::for_app(view, id);
    let second_factor = rule.needs_second_factor.then(|| text.access_review.requires_second_factor());
    SafeHtml::join([rule.describe_access(text)].into_iter().chain(second_factor), " ")
}

impl AccessSummary {
    pub(super) fn for_app(view: &View, id: &str) -> AccessSummary {
        let rule = effective_rule(view, id);
        let each_of: Vec<Vec<String>> = rule.for_each_of.into_iter().map(Vec::from_iter).collect();
        let who = match &rule.groups {
            None => "all",
            Some(groups) if groups.is_empty() && each_of.is_empty() => "nobody",
            Some(_) => "groups",
        };
        let groups = Vec::from_iter(rule.groups.unwrap_or_default()).join("\n");
        let needs_second_factor = rule.second_factor.is_some();
        let admitted = Vec::from_iter(view.get::<Client>(id).and_then(admitted_groups).unwrap_or_default());
        let keys = split_group_names(&groups)
            .into_iter()
            .chain(each_of.iter().flatten().chain(&admitted).map(String::as_str));
        let current = keys.map(|key| (key.to_owned(), view.group_name(key).to_owned())).collect();
        AccessSummary {
            who,
            groups,
            needs_second_factor,
            unknown: rule.undefined_groups,
            each_of,
            admitted,
            current_names: current,
        }
    }

    /// Groups have their original names here, so that a rename is not mistaken for an edit.
    fn snapshot(&self, client: &Client) -> Snapshot {
        let audience =
            Snapshot::for_app(client).text("who", self.who).field("groups", FieldKind::Lines, &self.groups);
        audience.checkbox("second_factor", self.needs_second_factor)
    }

    /// Reads the rule from the form.
    fn from_form(form: &FormFields, before: &AccessSummary) -> AccessSummary {
        let groups = form.get("groups").unwrap_or_default().to_owned();
        let needs_second_factor = form.get("second_factor").is_some();
        AccessSummary {
            who: chosen_audience(form, |who| before.who == who),
            groups,
            needs_second_factor,
            unknown: Vec::new(),
            each_of: Vec::new(),
            admitted: before.admitted.clone(),
            current_names: before.current_names.clone(),
        }
    }

    pub(super) fn denies_all(&self) -> bool {
        self.who == "nobody"
    }

    /// Whether the list of allowed groups describes the rule completely.
    pub(super) fn is_group_list(&self) -> bool {
        let has_role =
            |group: &&str| self.admitted.is_empty() || self.admitted.iter().any(|admitted| admitted == group);
        self.who == "groups" && self.each_of.is_empty() && self.group_names().iter().all(has_role)
    }

    /// The groups that may use the app; `None` if everybody may.
    pub(super) fn allowed_groups(&self) -> Option<Vec<&str>> {
        (self.who != "all").then(|| self.group_names())
    }

    /// Describes in a few words who may use the app.
    pub(super) fn describe_access<'a>(&self, text: &'a Texts) -> SafeHtml<'a> {
        let has_no_role = |group: &&str| !self.admitted.iter().any(|admitted| admitted == group);
        match self.who {
            "all" if !self.admitted.is_empty() => {
                text.app_access.only_roles(self.join_group_names(&self.admitted, ", "))
            }
            "all" => text.app_access.everybody_may(),
            "nobody" => text.app_access.nobody_may(),
            _ if !self.each_of.is_empty() => {
                let lists: Vec<String> =
                    self.each_of.iter().map(|list| format!("({})", self.join_group_names(list, ", "))).collect();
                text.app_access.each_may(lists.join(" "))
            }
            _ if !self.admitted.is_empty() && self.group_names().iter().any(has_no_role) => {
                text.app_access.groups_and_roles(
                    self.join_group_names(&self.group_names(), ", "),
                    self.join_group_names(&self.admitted, ", "),
                )
            }
            _ => text.app_access.groups_may(self.join_group_names(&self.group_names(), ", ")),
        }
    }

    /// Joins the current names of these groups.
    fn join_group_names(&self, keys: &[impl AsRef<str>], separator: &str) -> String {
        let names = keys.iter().map(AsRef::as_ref).map(|key| self.current_names.get(key).map_or(key, String::as_str));
        names.collect::<Vec<_>>().join(separator)
    }

    fn group_names(&self) -> Vec<&str> {
        split_group_names(&self.groups)
    }

    fn rule(&self) -> Value {
        let groups = match self.who {
            "all" => Value::Null,
            "nobody" => json!([]),
            _ => json!(self.group_names()),
        };
        json!({ "for": groups, "second_factor": self.needs_second_factor.then_some("required") })
    }
}

/// The groups that had access to an app before it was disabled.
pub(super) fn previous_groups(view: &View, id: &str) -> Vec<String> {
    match view.app_rules(id).as_slice() {
        [Some(rule)] => rule.former_groups.iter().flatten().cloned().collect(),
        _ => Vec::new(),
    }
}

/// Splits the input into group names, one per line.
pub(super) fn split_group_names(typed: &str) -> Vec<&str> {
    typed.lines().map(str::trim).filter(|group| !group.is_empty()).collect()
}

async fn show(console: Console, PathParams(id): PathParams, RawQuery(query): RawQuery) -> Response {
    let view = console.view();
    let Some(client) = view.get::<Client>(&id) else { return app_not_found(&console) };
    render(&build_page(&console, &view, (&id, client), &path_segment(&id), &query.unwrap_or_default()))
}

fn build_page<'a>(
    console: &Console,
    view: &'a View,
    (id, client): (&'a str, &'a Client),
    segment: &'a str,
    query: &str,
) -> AccessPage<'a> {
    AccessPage {
        frame: console.frame(MenuItem::Apps, query),
        id: id.to_owned(),
        segment,
        name: &client.name,
        said: AccessSummary::for_app(view, id),
        rejected_groups: Vec::new(),
        basis: AccessSummary::for_app(view, id).snapshot(client).baseline(),
        reader: view.may_use(&console.session.user, id),
        closed_roles: roles_without_access(view, id, client),
        view,
        denied: DeniedUsers::find(view, id, query_param(query, "q").unwrap_or_default().trim().to_owned()),
        user: String::new(),
        problems: FieldErrors::default(),
    }
}

async fn edit(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    let mut form = read::form(request.into_body()).await?;
    let groups = GroupPicker::submitted_names(&console.view(), &form, "groups").join("\n");
    form.set("groups", [groups]);
    let edits_groups =
        ShownValues::from_form(&form)?.is_some_and(|shown| normalize_form(&mut form, &shown, &console.view(), &id));
    // An edit of the groups must not enable an app that has been disabled since the page was loaded.
    let snapshot = |view: &View| {
        let stored = AccessSummary::for_app(view, &id)
            .snapshot(view.get(&id)?)
            .with_dependencies(edits_groups.then_some("who"));
        Some(stored.with_filter_lists((form.get("who") != Some("nobody")).then_some("groups")))
    };
    let save = |edit| save_rule(&console, &id, edit);
    Ok(edit_form::submit(&console.app, &form, EditTarget::App(id.clone()), snapshot, save).await)
}

/// Rewrites the form in the terms of [`AccessSummary::snapshot`]. Returns whether the user edited the groups.
fn normalize_form(form: &mut FormFields, shown: &ShownValues, view: &View, id: &str) -> bool {
    let who = chosen_audience(form, |who| shown.had_items("who", &[who]));
    let typed = split_group_names(form.get("groups").filter(|_| who == "groups").unwrap_or_default());
    // A stored name may be waiting for a group with exactly that spelling.
    let stored = AccessSummary::for_app(view, id).unknown;
    let key = |group| {
        if stored.iter().any(|name| name == group) { view.group_key(group) } else { view.resolve_group(group) }
    };
    let mut seen = BTreeSet::new();
    let keys: Vec<String> = typed.into_iter().map(key).filter(|key| seen.insert(*key)).map(str::to_owned).collect();
    form.set("who", [who]);
    form.set("groups", [keys.join("\n")]);
    who == "groups" && !shown.had_items("groups", &keys)
}

/// Who may use the app. Entering groups where there were none restricts it to them, even if "everybody" or "nobody"
/// is still selected. A radio button that the user changed always wins.
fn chosen_audience(form: &FormFields, was_stored: impl Fn(&str) -> bool) -> &'static str {
    let has_groups = !split_group_names(form.get("groups").unwrap_or_default()).is_empty();
    // After an error, the page shows the submitted choice, which may differ from the stored one.
    let is_untouched = |who: &str| was_stored(who) && form.get("shown_who").is_none_or(|shown| shown == who);
    let selected = ["all", "nobody"].into_iter().find(|who| form.get("who") == Some(who));
    selected.filter(|who| !(has_groups && is_untouched(who))).unwrap_or("groups")
}

async fn save_rule(console: &Console, id: &str, edit: Arc<SaveAttempt>) -> Response {
    let (view, form) = (&*edit.view, &edit.form);
    let Some(client) = view.get::<Client>(id) else { return app_not_found(console) };
    let stored = AccessSummary::for_app(view, id);
    let submitted = AccessSummary::from_form(form, &stored);
    let (segment, text) = (path_segment(id), &console.app.text.app_access);
    let page = |problems| AccessPage {
        problems,
        basis: edit.basis.clone(),
        ..build_page(console, view, (id, client), &segment, "")
    };
    // The field `groups` may name a group that will be created later, but the search field may contain half a name.
    let mut rejected_groups = GroupPicker::typed_names(view, form, "groups");
    rejected_groups
        .retain(|name| view.get::<Group>(view.resolve_group(name)).is_none() && !stored.group_names().contains(name));
    let first_rejected = rejected_groups.first().filter(|_| submitted.who == "groups");
    if let Some(problem) = first_rejected.and_then(|name| unknown_group_error(console, view, name)) {
        let problems = FieldErrors::single("groups", problem);
        return reject_form(&AccessPage { said: submitted, rejected_groups, ..page(problems) });
    }
    if submitted.who == "groups" && submitted.group_names().is_empty() {
        let problems = FieldErrors::single("groups", text.no_groups());
        return reject_form(&AccessPage { said: submitted, ..page(problems) });
    }
    match set_rule(console, &edit, (id, client), &submitted.rule()).await {
        Ok(receipt) => console.redirect_with_notice(&format!("/ui/apps/{segment}/access"), "saved", &receipt),
        Err(error) => {
            let problems = FieldErrors::from_error(&error, &FIELDS);
            reject_form(&AccessPage { said: submitted, ..page(problems) })
        }
    }
}

/// Sets the access rule of an app and of its additional clients, so that none of them bypasses the rule.
async fn set_rule(
    console: &Console,
    edit: &SaveAttempt,
    (id, client): (&str, &Client),
    rule: &Value,
) -> Result<Receipt, ApiError> {
    for other in additional_clients(&edit.view, id, client) {
        let unchanged = Precondition::unchanged(EditTarget::App(other.clone()), &edit.view);
        let change = EditClient { profile: additional_rule(&edit.view, id, &other, rule), id: other };
        console.save_with(edit, console.admin().with_precondition(unchanged), change, &WaitParams::default()).await?;
    }
    Ok(console.save(edit, EditClient { id: id.to_owned(), profile: rule.clone() }).await?.1)
}

/// An app's new rule, with the restrictions that only its additional client `other` has.
fn additional_rule(view: &View, app: &str, other: &str, rule: &Value) -> Value {
    let (main, own, mut rule) = (effective_rule(view, app), effective_rule(view, other), rule.clone());
    let former = previous_groups(view, other);
    let limit = match own.groups {
        groups if groups != main.groups => groups.map(Vec::from_iter),
        Some(groups) if groups.is_empty() && !former.is_empty() && former != previous_groups(view, app) => {
            Some(former)
        }
        _ => None,
    };
    if let Some(mut limit) = limit {
        if let Some(allowed) = rule["for"].as_array() {
            limit.retain(|group| allowed.iter().filter_map(Value::as_str).any(|it| view.group_key(it) == group));
        }
        rule["for"] = json!(limit);
    }
    if own.second_factor.is_some() && main.second_factor.is_none() {
        rule["second_factor"] = json!(own.second_factor);
    }
    rule
}

/// What the buttons that enable an app rely on.
pub(super) fn enabled_snapshot(view: &View, id: &str, client: &Client) -> Snapshot {
    Snapshot::for_app(client)
        .with_assumption("who", AccessSummary::for_app(view, id).who)
        .with_assumption("former", previous_groups(view, id))
}

/// Leads to the app's page, which has the buttons for [`set_enabled`].
async fn show_app(console: Console, PathParams(id): PathParams) -> Response {
    see_other(&console.app.site().url_for(&format!("/ui/apps/{}", path_segment(&id))))
}

/// Disables an app, or enables it again for all users or for its previous groups. The second factor requirement is
/// kept.
async fn set_enabled(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let snapshot = |view: &View| Some(enabled_snapshot(view, &id, view.get(&id)?));
    let save = |edit| save_enabled(&console, &id, edit);
    Ok(edit_form::submit(&console.app, &form, EditTarget::App(id.clone()), snapshot, save).await)
}

async fn save_enabled(console: &Console, id: &str, edit: Arc<SaveAttempt>) -> Response {
    let (view, form) = (&*edit.view, &edit.form);
    let Some(client) = view.get::<Client>(id) else { return app_not_found(console) };
    let (segment, former) = (path_segment(id), previous_groups(view, id));
    let (groups, done) = match form.get("for") {
        Some("all") => (Value::Null, "in-use"),
        Some("former") if !former.is_empty() => (json!(former), "in-use"),
        Some("nobody") => (json!([]), "out-of-use"),
        _ => return see_other(&console.app.site().url_for(&format!("/ui/apps/{segment}/access"))),
    };
    match set_rule(console, &edit, (id, client), &json!({ "for": groups })).await {
        Ok(receipt) => console.redirect_with_notice(&format!("/ui/apps/{segment}"), done, &receipt),
        Err(error) => detail::error_page(console, view, (id, client), &segment, &error.message),
    }
}

async fn deny_user(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    submit_denial(console, id, request, true).await
}

async fn allow_user(console: Console, PathParams(id): PathParams, request: Request) -> Result<Response, ApiError> {
    submit_denial(console, id, request, false).await
}

/// Denies a user access to the app, or removes the denial.
async fn submit_denial(console: Console, id: String, request: Request, denied: bool) -> Result<Response, ApiError> {
    let form = read::form(request.into_body()).await?;
    let view = console.view();
    let Some(client) = view.get::<Client>(&id) else { return Ok(app_not_found(&console)) };
    let typed = form.get("user").unwrap_or_default().trim();
    let reject = |segment: &str, problem: &dyn ToString| {
        let page = build_page(&console, &view, (&id, client), segment, "");
        reject_form(&AccessPage {
            user: typed.to_owned(),
            problems: FieldErrors::single("user", problem.to_string()),
            ..page
        })
    };
    let user = match if denied { match_user(&console, &view, typed) } else { UserMatch::One(typed.to_owned()) } {
        UserMatch::One(user) => user,
        UserMatch::Ambiguous(users) => {
            let problem = console.app.text.app_access.several(users.join(", ")).to_plain_text();
            return Ok(reject(&path_segment(&id), &problem));
        }
        UserMatch::NotFound => {
            return Ok(reject(&path_segment(&id), &console.app.text.group.unknown(typed).to_plain_text()));
        }
    };
    let segment = path_segment(&id);
    Ok(match set_denial(&console, &user, &id, denied).await {
        Ok(receipt) => console.redirect_with_notice(&format!("/ui/apps/{segment}/access"), "saved", &receipt),
        Err(error) => reject(&segment, &error.problem()),
    })
}

/// Denies a user access to an app and its additional clients, or removes those denials.
pub(crate) async fn set_denial(console: &Console, user: &str, id: &str, denied: bool) -> Result<Receipt, ApiError> {
    let view = console.view();
    let additional = view.get::<Client>(id).map(|client| additional_clients(&view, id, client)).unwrap_or_default();
    let by = Actor::User(console.session.user.clone()).to_string();
    let mut last = Receipt::default();
    for client in additional.into_iter().chain([id.to_owned()]) {
        let question = SetDenial { user: user.to_owned(), client, denied, by: by.clone() };
        ((), last) = console.apply_change(question, &WaitParams::default()).await?;
    }
    Ok(last)
}
