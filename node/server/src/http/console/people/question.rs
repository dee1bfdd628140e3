//! The confirmation pages for actions on a person. Each explains the consequences, and whether they can be undone.

use std::sync::Arc;

use askama::Template;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use symbolon_core::admin::{DeleteUser, Editable, EndSessions, ResetFactors, SetDisabled, SetMembership};
use symbolon_core::state::View;

use super::super::Console;
use super::super::frame::Here;
use super::super::question::QuestionPage;
use super::{below, called, exposure_warning, nobody, page_of};
use crate::http::admin::Admin;
use crate::http::edit_form::{self, Edit, Snapshot};
use crate::http::login::people::{again, render};
use crate::http::middleware::read::{self, Named, Wait};
use crate::i18n::Words;

/// What an administrator can do to a person by one button.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Act {
    Disable,
    Enable,
    Delete,
    EndSessions,
    ResetFactors,
    MakeAdministrator,
    MakeHelper,
    /// Removes the person from the administrators' group.
    Dismiss,
}

/// The actions, by the last segment of their URL.
const ACTS: [(&str, Act); 8] = [
    ("disable", Act::Disable),
    ("enable", Act::Enable),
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
            Act::Enable if view.has_role(user) => console.must_be_fresh(),
            Act::Disable | Act::Enable | Act::Delete | Act::EndSessions | Act::Dismiss => Ok(()),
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
        match self {
            Act::Disable => {
                (text.disable(name), vec![text.out(), text.nothing_lost()], text.undone(), text.disable_now())
            }
            Act::Enable => (text.enable(name), vec![text.enable_lead()], text.undone(), text.enable_now()),
            Act::Delete => {
                let points = vec![text.out(), text.delete_lead(), text.delete_name(view.user_name(user))];
                (text.delete(name), points, text.final_end(), text.delete_now())
            }
            Act::EndSessions => (text.sessions(name), vec![text.out()], text.sessions_end(), text.sessions_now()),
            Act::ResetFactors => {
                (text.factors(name), vec![text.factors_lead(), text.out()], text.factors_end(), text.factors_now())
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
        Snapshot::of_user(view, user).assuming("exposed", self.accepts_exposure(view, user))
    }

    /// Whether the action would end an administrator's access.
    fn shuts_out(self) -> bool {
        matches!(self, Act::Disable | Act::Delete | Act::Dismiss)
    }
}

/// Whether nobody but this person administers the cluster.
fn is_last_administrator(console: &Console, view: &View, name: &str) -> bool {
    let may = |name: &&str| view.user(name).is_some_and(|user| !user.is_disabled);
    let all = console.app.searches.members(&console.app, view, view.admin_group(), "");
    view.is_admin(name) && all.filter(may).all(|other| other == name)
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
    if act.shuts_out() && is_last_administrator(console, &view, user) {
        points.insert(0, console.app.text.person_questions.last_administrator());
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
