//! The confirmation pages for actions on a user. Each explains the consequences, and whether they can be undone.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use symbolon_core::admin::{
    CancelOffboarding, DeleteUser, EditTarget, EndSessions, ResetFactors, SetDisabled, SetMembership,
};
use symbolon_core::request::SideEffect;
use symbolon_core::state::{AppSessionEnd, View};
use symbolon_http::edit_form::{self, SaveAttempt, Snapshot};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::read::{self, PathParams, WaitParams};
use symbolon_http::pages::response::{reject_form, render};

use super::super::Console;
use super::super::confirmation::{ConfirmActionPage, ConfirmationTexts};
use super::super::frame::MenuItem;
use super::duplicates::describe_conflict;
use super::{display_name, exposure_warning, offboarding, user_not_found, user_page_path, user_path};

/// The maximum number of apps that a confirmation names.
const MAX_NAMED_APPS: usize = 10;

/// An action that an administrator can apply to a user with one button.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum UserAction {
    Disable,
    Enable,
    CancelOffboarding,
    Delete,
    EndSessions,
    ResetFactors,
    MakeAdministrator,
    MakeHelper,
    /// Removes the user from the administrators' group.
    Demote,
}

/// The actions, by the last segment of their URL.
const ACTIONS: [(&str, UserAction); 9] = [
    ("disable", UserAction::Disable),
    ("enable", UserAction::Enable),
    ("cancel-offboarding", UserAction::CancelOffboarding),
    ("delete", UserAction::Delete),
    ("sessions", UserAction::EndSessions),
    ("factors", UserAction::ResetFactors),
    ("administrator", UserAction::MakeAdministrator),
    ("help-desk", UserAction::MakeHelper),
    ("dismiss", UserAction::Demote),
];

impl UserAction {
    fn parse(name: &str) -> Option<UserAction> {
        ACTIONS.iter().find(|(known, _)| *known == name).map(|(_, action)| *action)
    }

    /// Requires a fresh sign-in for actions that grant or restore a role, or weaken how a user signs in.
    fn check_recent_sign_in(self, console: &Console, user: &str) -> Result<(), Response> {
        let view = console.view();
        match self {
            UserAction::MakeAdministrator | UserAction::MakeHelper | UserAction::ResetFactors => {
                console.require_recent_sign_in()
            }
            UserAction::Enable | UserAction::CancelOffboarding if view.has_role(user) => {
                console.require_recent_sign_in()
            }
            UserAction::Enable if !view.user_conflicts(user).is_empty() => console.require_recent_sign_in(),
            UserAction::Disable
            | UserAction::Enable
            | UserAction::CancelOffboarding
            | UserAction::Delete
            | UserAction::EndSessions
            | UserAction::Demote => Ok(()),
        }
    }

    fn confirmation_texts<'a>(self, console: &'a Console, view: &View, user: &str) -> ConfirmationTexts<'a> {
        let (text, name) = (&console.app.text.person_questions, display_name(view, user));
        let signed_out_and =
            |more: Vec<SafeHtml<'a>>| Vec::from_iter(sign_out_effects(console, view, user).into_iter().chain(more));
        let schedule = offboarding::schedule_note(console, view, user);
        match self {
            UserAction::Disable => (
                text.disable(name),
                signed_out_and(vec![text.nothing_lost()]),
                text.disable_end(),
                text.disable_now(),
            ),
            UserAction::Enable => {
                let conflicts = view.user_conflicts(user);
                let causes = conflicts.iter().map(|conflict| describe_conflict(console, view, user, conflict));
                let points = causes.chain([text.enable_lead()]).chain(schedule).collect();
                (text.enable(name), points, text.undone(), text.enable_now())
            }
            UserAction::CancelOffboarding => {
                let offboarding_text = &console.app.text.offboarding;
                let mut points = vec![schedule.unwrap_or_else(|| offboarding_text.not_scheduled())];
                points.extend((!view.pinned.is_empty()).then(|| offboarding_text.cancel_lead()));
                (offboarding_text.cancel_title(name), points, text.undone(), offboarding_text.remove_schedule())
            }
            UserAction::Delete => {
                let mut points = signed_out_and(vec![text.delete_lead(), text.delete_name(view.user_name(user))]);
                let is_external = super::is_in_directory(view, user) || !view.upstream_identities(user).is_empty();
                points.extend(is_external.then(|| text.delete_external()));
                (text.delete(name), points, text.final_end(), text.delete_now())
            }
            UserAction::EndSessions => {
                (text.sessions(name), signed_out_and(Vec::new()), text.sessions_end(), text.sessions_now())
            }
            UserAction::ResetFactors => {
                let mut points = vec![text.factors_lead()];
                let has_first_factor = view.credential(user).is_some() || !view.upstream_identities(user).is_empty();
                points.extend((!has_first_factor).then(|| text.factors_only_method()));
                points.push(if view.requires_two_factors(user) || view.has_second_factor(user) {
                    text.factors_required()
                } else {
                    text.factors_end()
                });
                points.extend(sign_out_effects(console, view, user));
                (text.factors(name), points, text.final_end(), text.factors_now())
            }
            UserAction::MakeAdministrator => {
                (text.administrator(name), vec![text.administrator_lead()], text.undone(), text.administrator_now())
            }
            UserAction::MakeHelper => (text.helper(name), vec![text.helper_lead()], text.undone(), text.helper_now()),
            UserAction::Demote => (text.dismiss(name), vec![text.dismiss_lead()], text.undone(), text.dismiss_now()),
        }
    }

    /// The role group whose members the action changes, if it changes a membership.
    fn role_group(self, view: &View) -> &str {
        if self == UserAction::MakeHelper { view.helper_group() } else { view.admin_group() }
    }

    /// Whether the action gives a role to credentials that a lesser role could have chosen.
    fn grants_role_to_exposed_user(self, view: &View, user: &str) -> bool {
        matches!(self, UserAction::MakeAdministrator | UserAction::MakeHelper)
            && view.withholds_role(user, self.role_group(view))
    }

    /// What the administrator confirms: this user, with or without the warning about their credentials.
    fn snapshot(self, view: &View, user: &str) -> Snapshot {
        if self == UserAction::CancelOffboarding {
            return offboarding::snapshot(view, user);
        }
        Snapshot::for_user(view, user).with_assumption("exposed", self.grants_role_to_exposed_user(view, user))
    }

    /// Whether the action would end an administrator's access.
    fn ends_admin_access(self) -> bool {
        matches!(self, UserAction::Disable | UserAction::Delete | UserAction::Demote)
    }
}

pub(super) fn last_administrator_warning<'a>(console: &'a Console, view: &View, user: &str) -> Option<SafeHtml<'a>> {
    let members = view.members_after(view.admin_group(), "");
    view.is_last_administrator(user, members).then(|| console.app.text.person_questions.last_administrator())
}

/// What revoking a user's sessions ends, and the apps in which it may not.
pub(super) fn sign_out_effects<'a>(console: &'a Console, view: &View, user: &str) -> Vec<SafeHtml<'a>> {
    let (text, mut apps) = (&console.app.text, view.apps_to_clean_up(user));
    apps.retain(|app| {
        matches!(AppSessionEnd::for_client(app.client), AppSessionEnd::NotNotified | AppSessionEnd::TokenExpiry)
    });
    let names = SafeHtml::join(apps.iter().take(MAX_NAMED_APPS).map(|app| SafeHtml::escape(&app.client.name)), ", ");
    let more = (apps.len() > MAX_NAMED_APPS).then(|| text.people.more_groups(apps.len() - MAX_NAMED_APPS));
    let kept = text.person_questions.apps_keep_sessions(SafeHtml::join([names].into_iter().chain(more), " "));
    [text.person_questions.out()].into_iter().chain((!apps.is_empty()).then_some(kept)).collect()
}

fn confirmation_page(
    console: &Console,
    user: &str,
    action: UserAction,
    problem: String,
) -> Result<impl Template, Response> {
    let view = console.view();
    let (headline, mut points, last, button) = action.confirmation_texts(console, &view, user);
    if matches!(action, UserAction::Disable | UserAction::Delete) {
        points.extend(super::super::api_tokens::owner_warning(console, &view, user));
    }
    if matches!(action, UserAction::EndSessions | UserAction::ResetFactors) {
        points.extend(super::super::api_tokens::recovery_warning(console, &view, user));
    }
    if action.ends_admin_access()
        && let Some(warning) = last_administrator_warning(console, &view, user)
    {
        points.insert(0, warning);
    }
    let name = ACTIONS.iter().find(|(_, known)| *known == action).map_or("", |(name, _)| name);
    Ok(ConfirmActionPage {
        basis: action.snapshot(&view, user).baseline(),
        warning: action.grants_role_to_exposed_user(&view, user).then(|| exposure_warning(console, &view, user)),
        is_final: matches!(action, UserAction::Delete | UserAction::EndSessions | UserAction::ResetFactors),
        ..user_confirmation(console, &view, user, name, (headline, points, last, button), problem)?
    })
}

/// The confirmation of a reversible action, which is submitted to the path segment `action` below the user's page.
pub(super) fn user_confirmation<'a>(
    console: &Console,
    view: &View,
    user: &str,
    action: &str,
    texts: ConfirmationTexts<'a>,
    problem: String,
) -> Result<ConfirmActionPage<'a>, Response> {
    view.user(user).ok_or_else(|| user_not_found(user))?;
    let (frame, path) = (console.frame(MenuItem::People, ""), format!("{}/{action}", user_path(user)));
    let page = ConfirmActionPage::new(frame, texts, &path, &user_page_path(user), problem);
    Ok(ConfirmActionPage { basis: Snapshot::for_user(view, user).baseline(), is_final: false, ..page })
}

pub(super) async fn show_confirmation(
    console: Console,
    PathParams((name, action)): PathParams<(String, String)>,
) -> Result<Response, Response> {
    let Some(action) = UserAction::parse(&action) else { return Err(user_not_found(&name)) };
    action.check_recent_sign_in(&console, &name)?;
    Ok(render(&confirmation_page(&console, &name, action, String::new())?))
}

pub(super) async fn submit(
    console: Console,
    PathParams((name, action)): PathParams<(String, String)>,
    request: Request,
) -> Result<Response, Response> {
    let Some(action) = UserAction::parse(&action) else { return Err(user_not_found(&name)) };
    action.check_recent_sign_in(&console, &name)?;
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let (object, save) = (EditTarget::User(name.clone()), |edit| save(&console, &name, action, edit));
    Ok(edit_form::submit(&console.app, &form, object, |view| Some(action.snapshot(view, &name)), save).await)
}

async fn save(
    console: &Console,
    name: &str,
    action: UserAction,
    edit: Arc<SaveAttempt>,
) -> Result<Response, Response> {
    let (wait, user) = (WaitParams::from_form(edit.form.get("wait")).or_brief_wait(), name.to_owned());
    let admin = console.admin();
    let membership =
        |belongs| SetMembership { user: name.to_owned(), group: action.role_group(&edit.view).to_owned(), belongs };
    let result = match action {
        UserAction::Disable => {
            console.save_with(&edit, admin, SetDisabled { name: user, disabled: true }, &wait).await
        }
        UserAction::Enable => {
            console.save_with(&edit, admin, SetDisabled { name: user, disabled: false }, &wait).await
        }
        UserAction::CancelOffboarding => {
            console.save_with(&edit, admin, CancelOffboarding { name: user }, &wait).await
        }
        UserAction::Delete => console.save_with(&edit, admin, DeleteUser { name: user }, &wait).await,
        UserAction::EndSessions => console.save_with(&edit, admin, EndSessions { user }, &wait).await,
        UserAction::ResetFactors => console.save_with(&edit, admin, ResetFactors { name: user }, &wait).await,
        UserAction::MakeAdministrator | UserAction::MakeHelper => {
            // The save is refused unless the page had the warning that applies now.
            console.save_with(&edit, admin.confirming(SideEffect::ExposedCredentials), membership(true), &wait).await
        }
        UserAction::Demote => console.save_with(&edit, admin, membership(false), &wait).await,
    };
    if action == UserAction::EndSessions && result.is_ok() {
        console.app.notify_user_logout(name);
    }
    Ok(match result {
        Ok(((), receipt)) if action == UserAction::Delete => {
            console.redirect_with_notice("/ui/people", "deleted", &receipt)
        }
        Ok(((), receipt)) if action == UserAction::Demote => {
            let notice = console.membership_notice(name, edit.view.admin_group());
            console.redirect_with_notice(&user_page_path(name), notice, &receipt)
        }
        Ok(((), receipt)) => console.redirect_with_notice(&user_page_path(name), "saved", &receipt),
        Err(_) if edit.basis.has_conflicts() && action.grants_role_to_exposed_user(&edit.view, name) => reject_form(
            &confirmation_page(console, name, action, console.app.text.person.newly_exposed().to_plain_text())?,
        ),
        Err(error) => reject_form(&confirmation_page(console, name, action, error.message)?),
    })
}
