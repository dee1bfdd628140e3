//! The form that creates a user, who then receives an invitation [link](super::link).

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use serde_json::json;
use symbolon_core::admin::AddUser;
use symbolon_core::state::name::{email_address, new_login_name};
use symbolon_core::state::{Client, Group, NameClaimant, Namespace, View};
use symbolon_http::middleware::read::{self, FormFields, WaitParams};
use symbolon_http::pages::launch_url::is_loopback;
use symbolon_http::pages::response::{reject_form, render};

use super::super::frame::{Frame, MenuItem};
use super::super::{Console, address};
use super::suggestions::unknown_group_error;
use super::{FormProblem, link};
use crate::search::GroupPicker;

/// The maximum number of apps that are named beside a group.
const MAX_APPS_PER_GROUP: usize = 3;

#[derive(Template)]
#[template(path = "console/users/new.html")]
struct NewUserPage {
    frame: Frame,
    typed: InvitationForm,
    groups: GroupPicker,
    /// Whether the link goes out by mail.
    has_mail: bool,
    /// The page for changing the public address, if links would point to a loopback address.
    address_page: Option<String>,
    problem: FormProblem,
}

/// The submitted values.
#[derive(Default)]
struct InvitationForm {
    name: String,
    email: String,
    username: String,
    groups: BTreeSet<String>,
}

impl InvitationForm {
    fn from_form(view: &View, form: &FormFields) -> InvitationForm {
        let field = |name: &str| form.get(name).unwrap_or_default().trim().to_owned();
        let groups = GroupPicker::submitted(view, form, "group").into_iter().collect();
        InvitationForm { name: field("name"), email: field("email"), username: field("username"), groups }
    }

    /// The login name. It defaults to the local part of the e-mail address, or to the name with dots for spaces.
    fn login_name(&self, view: &View) -> Option<String> {
        if !self.username.is_empty() {
            return Some(self.username.clone());
        }
        let from_email = email_address(&self.email).ok();
        let local_part = from_email.as_deref().and_then(|address| address.split('@').next()).map(str::to_owned);
        let from_name = self.name.split_whitespace().collect::<Vec<_>>().join(".");
        let mut proposed = [local_part, from_email.clone(), Some(from_name)].into_iter().flatten();
        proposed.find_map(|name| view.claim_name(Namespace::Users, &name, NameClaimant::Administrator).ok())
    }
}

pub(super) async fn show_form(console: Console) -> Response {
    render(&build_page(&console, &console.view(), InvitationForm::default(), FormProblem::default()))
}

fn build_page(console: &Console, view: &View, typed: InvitationForm, problem: FormProblem) -> NewUserPage {
    let groups = group_picker(console, view, &typed.groups);
    let has_mail = console.app.mailer.is_configured();
    let frame = console.frame(MenuItem::People, "");
    let address_page = is_loopback(&view.config.issuer).then(|| frame.url_for(address::PAGE));
    NewUserPage { frame, typed, groups, has_mail, address_page, problem }
}

/// The groups that a form offers for new users, each with what it grants. Unknown names stay in the search field.
pub(super) fn group_picker(console: &Console, view: &View, chosen: &BTreeSet<String>) -> GroupPicker {
    let (existing, unknown): (Vec<&str>, Vec<&str>) =
        chosen.iter().map(String::as_str).partition(|key| view.get::<Group>(key).is_some());
    let (mut picker, group_apps) = (GroupPicker::new(view, "group", existing), apps_by_group(view));
    for tile in &mut picker.tiles {
        tile.note = describe_group(console, view, &tile.key, &group_apps);
    }
    GroupPicker { typed: unknown.join(", "), has_notes: true, ..picker }
}

/// The error for the first of the chosen groups that does not exist.
pub(super) fn group_problem(console: &Console, chosen: &BTreeSet<String>) -> Option<FormProblem> {
    let problem = chosen.iter().find_map(|group| unknown_group_error(console, &console.view(), group))?;
    Some(FormProblem::new("group", problem))
}

/// The names of the first few apps to which each group grants access.
fn apps_by_group(view: &View) -> BTreeMap<&str, Vec<&str>> {
    let mut group_apps: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (id, client) in view.all::<Client>("") {
        for group in view.app_rules(id).into_iter().flatten().flat_map(|rule| rule.groups.iter().flatten()) {
            let apps = group_apps.entry(group).or_default();
            if apps.len() <= MAX_APPS_PER_GROUP {
                apps.push(if apps.len() < MAX_APPS_PER_GROUP { &client.name } else { "…" });
            }
        }
    }
    group_apps
}

fn describe_group(console: &Console, view: &View, group: &str, group_apps: &BTreeMap<&str, Vec<&str>>) -> String {
    let text = &console.app.text;
    match group_apps.get(group) {
        _ if group == view.admin_group() => text.group.administrators().to_plain_text(),
        Some(apps) => text.invite.opens(apps.join(", ")).to_plain_text(),
        None => view.get::<Group>(group).and_then(|group| group.description.clone()).unwrap_or_default(),
    }
}

pub(super) async fn invite(console: Console, request: Request) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let typed = InvitationForm::from_form(&console.view(), &form);
    let refuse = |typed, problem| Ok(reject_form(&build_page(&console, &console.view(), typed, problem)));
    // Two accounts may share an address, but only if the administrator names the second one.
    if typed.username.is_empty()
        && let Some(existing) =
            email_address(&typed.email).ok().and_then(|address| console.view().existing_invitee(&address))
    {
        let problem = console.app.text.invite.address_taken(console.view().user_name(&existing)).to_plain_text();
        return refuse(typed, FormProblem::new("email", problem));
    }
    let Some(name) = typed.login_name(&console.view()) else {
        return refuse(typed, FormProblem::new("username", console.app.text.invite.no_user_name().to_plain_text()));
    };
    let non_empty = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    let profile = json!({ "name": non_empty(&typed.name), "email": non_empty(&typed.email) });
    let question = AddUser { name: name.clone(), profile, groups: typed.groups.clone(), password: None };
    match console.apply_change(question, &WaitParams::from_form(form.get("wait"))).await {
        Ok((_, receipt)) => {
            let name = new_login_name(&name).unwrap_or(name);
            Ok(link::invite_new_user(&console, &name, &receipt).await)
        }
        Err(error) if error.error == "exists" => refuse(typed, FormProblem::new("username", error.message)),
        Err(error) => match error.field_message(&["user"]) {
            Some(problem) => refuse(typed, FormProblem::new("username", problem.to_owned())),
            None => {
                let problem = group_problem(&console, &typed.groups);
                refuse(typed, problem.unwrap_or_else(|| FormProblem::from_error(&error, &["name", "email"])))
            }
        },
    }
}
