//! The confirmation pages for actions on a person. Each explains the consequences, and whether they can be undone.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use symbolon_core::admin::{
    CancelOffboarding, DeleteUser, Editable, EndSessions, ResetFactors, SetDisabled, SetMembership,
};
use symbolon_core::state::{AppSessionEnd, View};

use super::super::Console;
use super::super::frame::Here;
use super::super::question::QuestionPage;
use super::{below, called, exposure_warning, nobody, offboarding, page_of};
use crate::http::admin::Admin;
use crate::http::edit_form::{self, Edit, Snapshot};
use crate::http::login::people::{again, render};
use crate::http::middleware::read::{self, Named, Wait};
use crate::i18n::Words;

/// The most apps that a confirmation names.
const MAX_NAMED_APPS: usize = 10;

/// What an administrator can do to a person by one button.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Act {
    Disable,
    Enable,
    CancelOffboarding,
    Delete,
    EndSessions,
    ResetFactors,
    MakeAdministrator,
    MakeHelper,
    /// Removes the person from the administrators' group.
    Dismiss,
}

/// The actions, by the last segment of their URL.
const ACTS: [(&str, Act); 9] = [
    ("disable", Act::Disable),
    ("enable", Act::Enable),
    ("cancel-offboarding", Act::CancelOffboarding),
    ("delete", Act::Delete),
    ("sessions", Act::EndSessions),
    ("factors", Act::ResetFactors),
    ("administrator", Act::MakeAdministrator),
    ("help-desk", Act::MakeHelper),
    ("dismiss", Act::Dismiss),
];

impl Act {
    fn read(name: &str) -> Option<Act> {
        ACTS.iter().find(|(known, _)| *known == name).map(|(_, act)| *act)
    }

    /// Requires a fresh sign-in for actions that grant or restore a role, or weaken how a user signs in.
    fn judge(self, console: &Console, user: &str) -> Result<(), Response> {
        let view = console.view();
        match self {
            Act::MakeAdministrator | Act::MakeHelper | Act::ResetFactors => console.must_be_fresh(),
            Act::Enable | Act::CancelOffboarding if view.has_role(user) => console.must_be_fresh(),
            Act::Disable | Act::Enable | Act::CancelOffboarding | Act::Delete | Act::EndSessions | Act::Dismiss => {
                Ok(())
            }
        }
    }

    /// The texts of the confirmation: headline, consequences, whether they can be undone, and the button.
    fn words<'a>(
        self,
        console: &'a Console,
        view: &View,
        user: &str,
    ) -> (Words<'a>, Vec<Words<'a>>, Words<'a>, Words<'a>) {
        let (text, name) = (&console.app.text.person_questions, called(view, user));
        let signed_out_and =
            |more: Vec<Words<'a>>| Vec::from_iter(sign_out_effects(console, view, user).into_iter().chain(more));
        let schedule = offboarding::schedule_note(console, view, user);
        match self {
            Act::Disable => (
                text.disable(name),
                signed_out_and(vec![text.nothing_lost()]),
                text.disable_end(),
                text.disable_now(),
            ),
            Act::Enable => {
                let points = [text.enable_lead()].into_iter().chain(schedule).collect();
                (text.enable(name), points, text.undone(), text.enable_now())
            }
            Act::CancelOffboarding => {
                let own = &console.app.text.offboarding;
                let mut points = vec![schedule.unwrap_or_else(|| own.not_scheduled())];
                points.extend((!view.pinned.is_empty()).then(|| own.cancel_lead()));
                (own.cancel_title(name), points, text.undone(), own.remove_schedule())
            }
            Act::Delete => {
                let mut points = signed_out_and(vec![text.delete_lead(), text.delete_name(view.user_name(user))]);
                let is_external = super::is_in_directory(view, user) || !view.upstream_identities(user).is_empty();
                points.extend(is_external.then(|| text.delete_external()));
                (text.delete(name), points, text.final_end(), text.delete_now())
            }
            Act::EndSessions => {
                (text.sessions(name), signed_out_and(Vec::new()), text.sessions_end(), text.sessions_now())
            }
            Act::ResetFactors => {
                let mut points = vec![text.factors_lead()];
                let has_first_factor = view.credential(user).is_some() || !view.upstream_identities(user).is_empty();
                points.extend((!has_first_factor).then(|| text.factors_only_method()));
                points.push(if view.requires_two_factors(user) {
                    text.factors_required()
                } else {
                    text.factors_end()
                });
                points.extend(sign_out_effects(console, view, user));
                (text.factors(name), points, text.final_end(), text.factors_now())
            }
            Act::MakeAdministrator => {
                (text.administrator(name), vec![text.administrator_lead()], text.undone(), text.administrator_now())
            }
            Act::MakeHelper => (text.helper(name), vec![text.helper_lead()], text.undone(), text.helper_now()),
            Act::Dismiss => (text.dismiss(name), vec![text.dismiss_lead()], text.undone(), text.dismiss_now()),
        }
    }

    /// The role group whose members the action changes, if it changes a membership.
    fn group(self, view: &View) -> &str {
        if self == Act::MakeHelper { view.helper_group() } else { view.admin_group() }
    }

    /// Whether the action gives a role to credentials that a lesser role could have chosen.
    fn accepts_exposure(self, view: &View, user: &str) -> bool {
        matches!(self, Act::MakeAdministrator | Act::MakeHelper) && view.withholds_role(user, self.group(view))
    }

    /// What the administrator confirms: this user, with or without the warning about their credentials.
    fn snapshot(self, view: &View, user: &str) -> Snapshot {
        if self == Act::CancelOffboarding {
            return offboarding::snapshot(view, user);
        }
        Snapshot::of_user(view, user).assuming("exposed", self.accepts_exposure(view, user))
    }

    /// Whether the action would end an administrator's access.
    fn shuts_out(self) -> bool {
        matches!(self, Act::Disable | Act::Delete | Act::Dismiss)
    }
}

pub(super) fn last_administrator_warning<'a>(console: &'a Console, view: &View, user: &str) -> Option<Words<'a>> {
    let members = console.app.searches.members(&console.app, view, view.admin_group(), "");
    view.is_last_administrator(user, members).then(|| console.app.text.person_questions.last_administrator())
}

/// What revoking a user's sessions ends, and the apps in which it may not.
pub(super) fn sign_out_effects<'a>(console: &'a Console, view: &View, user: &str) -> Vec<Words<'a>> {
    let (text, mut apps) = (&console.app.text, view.apps_to_clean_up(user));
    apps.retain(|app| {
        matches!(AppSessionEnd::of(app.client), AppSessionEnd::NotNotified | AppSessionEnd::TokenExpiry)
    });
    let names = Words::joined(apps.iter().take(MAX_NAMED_APPS).map(|app| Words::of(&app.client.name)), ", ");
    let more = (apps.len() > MAX_NAMED_APPS).then(|| text.people.more_groups(apps.len() - MAX_NAMED_APPS));
    let kept = text.person_questions.apps_keep_sessions(Words::joined([names].into_iter().chain(more), " "));
    [text.person_questions.out()].into_iter().chain((!apps.is_empty()).then_some(kept)).collect()
}

fn page(console: &Console, user: &str, act: Act, problem: String) -> Result<impl Template, Response> {
    let view = console.view();
    if view.user(user).is_none() {
        return Err(nobody(user));
    }
    let (headline, mut points, last, button) = act.words(console, &view, user);
    if matches!(act, Act::Disable | Act::Delete) {
        points.extend(super::super::api_tokens::owner_warning(console, &view, user));
    }
    if act.shuts_out()
        && let Some(warning) = last_administrator_warning(console, &view, user)
    {
        points.insert(0, warning);
    }
    let name = ACTS.iter().find(|(_, known)| *known == act).map_or("", |(name, _)| name);
    let site = console.app.site();
    Ok(QuestionPage {
        basis: act.snapshot(&view, user).basis(),
        frame: console.frame(Here::People, ""),
        headline,
        warning: act.accepts_exposure(&view, user).then(|| exposure_warning(console, &view, user)),
        points,
        last,
        button,
        is_final: matches!(act, Act::Delete | Act::EndSessions | Act::ResetFactors),
        address: site.at(&format!("{}/{name}", below(user))),
        back: site.at(&page_of(user)),
        problem,
    })
}

pub(super) async fn ask(console: Console, Named((name, act)): Named<(String, String)>) -> Result<Response, Response> {
    let Some(act) = Act::read(&act) else { return Err(nobody(&name)) };
    act.judge(&console, &name)?;
    Ok(render(&page(&console, &name, act, String::new())?))
}

pub(super) async fn carry_out(
    console: Console,
    Named((name, act)): Named<(String, String)>,
    request: Request,
) -> Result<Response, Response> {
    let Some(act) = Act::read(&act) else { return Err(nobody(&name)) };
    act.judge(&console, &name)?;
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    let (object, save) = (Editable::User(name.clone()), |edit| save(&console, &name, act, edit));
    Ok(edit_form::submit(&console.app, &form, object, |view| Some(act.snapshot(view, &name)), save).await)
}

async fn save(console: &Console, name: &str, act: Act, edit: Arc<Edit>) -> Result<Response, Response> {
    let (wait, user) = (Wait::chosen(edit.form.get("wait")).or_soon(), name.to_owned());
    let admin = Admin::of(&console.session);
    let membership =
        |belongs| SetMembership { user: name.to_owned(), group: act.group(&edit.view).to_owned(), belongs };
    let done = match act {
        Act::Disable => console.save_with(&edit, admin, SetDisabled { name: user, disabled: true }, &wait).await,
        Act::Enable => console.save_with(&edit, admin, SetDisabled { name: user, disabled: false }, &wait).await,
        Act::CancelOffboarding => console.save_with(&edit, admin, CancelOffboarding { name: user }, &wait).await,
        Act::Delete => console.save_with(&edit, admin, DeleteUser { name: user }, &wait).await,
        Act::EndSessions => console.save_with(&edit, admin, EndSessions { user }, &wait).await,
        Act::ResetFactors => console.save_with(&edit, admin, ResetFactors { name: user }, &wait).await,
        Act::MakeAdministrator | Act::MakeHelper => console.save_with(&edit, admin, membership(true), &wait).await,
        Act::Dismiss => console.save_with(&edit, admin, membership(false), &wait).await,
    };
    if act == Act::EndSessions && done.is_ok() {
        console.app.tell_all_apps(name);
    }
    Ok(match done {
        Ok(((), receipt)) if act == Act::Delete => console.done("/ui/people", "deleted", &receipt),
        Ok(((), receipt)) => console.done(&page_of(name), "saved", &receipt),
        Err(_) if edit.basis.has_conflicts() && act.accepts_exposure(&edit.view, name) => {
            again(&page(console, name, act, console.app.text.person.newly_exposed().plain())?)
        }
        Err(error) => again(&page(console, name, act, error.message)?),
    })
}
