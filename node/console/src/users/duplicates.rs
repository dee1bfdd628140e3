//! Merges a duplicate into a user, or marks the two as separate. A user's page reports why they may need either.

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use symbolon_core::admin::{EditTarget, MergeUsers, SeparateUser};
use symbolon_core::state::{DuplicatePair, UserConflict, View};
use symbolon_http::edit_form::{self, SaveAttempt, Snapshot};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::middleware::read::{self, PathParams};
use symbolon_http::pages::response::{reject_form, render};

use super::super::confirmation::ConfirmActionPage;
use super::super::{Console, query_param};
use super::actions::user_confirmation;
use super::{url_encode, user_not_found, user_page_path, user_path};

/// A note on a user's page, with the URL and label of each button that resolves it.
pub(super) struct DuplicateNote<'a> {
    pub text: SafeHtml<'a>,
    pub actions: Vec<(String, SafeHtml<'a>)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Choice {
    Merge,
    Separate,
}

/// A decision about the user of the page and another one.
struct Proposal {
    choice: Choice,
    user: String,
    duplicate: String,
}

impl Choice {
    /// The path below a user's page.
    fn path(self, duplicate: &str) -> String {
        let segment = if self == Choice::Merge { "merge" } else { "separate" };
        format!("{segment}?duplicate={}", url_encode(duplicate))
    }
}

/// The explanation of a conflict that suspends a user.
pub(super) fn describe_conflict(
    console: &Console,
    view: &View,
    user: &str,
    conflict: &UserConflict,
) -> SafeHtml<'static> {
    let text = &console.app.text.duplicates;
    let sentence = match conflict {
        UserConflict::Twin(twin) => text.has_twin(view.user_name(twin)),
        UserConflict::DeletedTwin => text.has_deleted_twin(),
        UserConflict::RestrictedDuplicate(duplicate) => text.has_restricted_duplicate(view.user_name(duplicate)),
    };
    let lead = view.is_suspended_user(user).then(|| text.suspended());
    SafeHtml::join(lead.into_iter().chain([sentence]), " ")
}

/// A user's conflicts, and the users of whom they may be a duplicate.
pub(super) fn notes<'a>(console: &'a Console, view: &View, user: &str) -> Vec<DuplicateNote<'a>> {
    let (text, person) = (&console.app.text.duplicates, &console.app.text.person);
    let url = |user: &str, page: &str| console.app.site().url_for(&format!("{}/{page}", user_path(user)));
    let mut notes = Vec::new();

    for conflict in view.user_conflicts(user) {
        let mut actions = Vec::new();
        if let UserConflict::Twin(twin) = &conflict {
            actions.push((url(user, &Choice::Merge.path(twin)), text.merge_now()));
        } else {
            actions.push((url(user, "enable"), person.enable()));
            actions.extend(view.is_suspended_user(user).then(|| (url(user, "disable"), person.disable())));
        }
        notes.push(DuplicateNote { text: describe_conflict(console, view, user, &conflict), actions });
    }

    for DuplicatePair { user: kept, duplicate } in view.possible_duplicates_of(user) {
        let choices = [(Choice::Merge, text.merge_now()), (Choice::Separate, text.separate_now())];
        let actions = choices.map(|(choice, label)| (url(&kept, &choice.path(&duplicate)), label)).into();
        notes.push(DuplicateNote { text: text.possible(view.user_name(&kept), view.user_name(&duplicate)), actions });
    }
    notes
}

impl Proposal {
    fn read(console: &Console, choice: Choice, user: String, query: Option<String>) -> Result<Proposal, Response> {
        let typed = query_param(&query.unwrap_or_default(), "duplicate").unwrap_or_default();
        let duplicate = console.view().find_by_username(typed.trim()).ok_or_else(|| user_not_found(&typed))?;
        Ok(Proposal { choice, user, duplicate: duplicate.to_string() })
    }

    /// The decision must not apply to later users with these names.
    fn snapshot(&self, view: &View) -> Snapshot {
        let duplicate = view.user(&self.duplicate).map(|user| user.sub.to_string());
        Snapshot::for_user(view, &self.user).with_assumption("duplicate", duplicate)
    }

    fn page<'a>(&self, console: &'a Console, problem: String) -> Result<impl Template + use<'a>, Response> {
        let (view, text) = (console.view(), &console.app.text.duplicates);
        let (user, duplicate) = (view.user_name(&self.user), view.user_name(&self.duplicate));
        let texts = match self.choice {
            Choice::Merge => (
                text.merge(duplicate, user),
                vec![
                    text.merge_accounts(duplicate, user),
                    text.merge_restrictions(duplicate, user),
                    text.merge_rest(duplicate),
                ],
                console.app.text.person_questions.final_end(),
                text.merge_now(),
            ),
            Choice::Separate => {
                (text.separate(user, duplicate), vec![text.separate_lead()], text.separate_end(), text.separate_now())
            }
        };

        let is_merge = self.choice == Choice::Merge;
        Ok(ConfirmActionPage {
            basis: self.snapshot(&view).baseline(),
            warning: is_merge.then(|| text.merge_warning()),
            is_final: is_merge,
            ..user_confirmation(console, &view, &self.user, &self.choice.path(&self.duplicate), texts, problem)?
        })
    }

    async fn save(&self, console: &Console, edit: &SaveAttempt) -> Result<Response, Response> {
        let (user, duplicate) = (self.user.clone(), self.duplicate.clone());
        let result = match self.choice {
            Choice::Merge => console.save(edit, MergeUsers { user, duplicate }).await,
            Choice::Separate => console.save(edit, SeparateUser { user, other: Some(duplicate) }).await,
        };
        Ok(match result {
            Ok(((), receipt)) => console.redirect_with_notice(&user_page_path(&self.user), "saved", &receipt),
            Err(error) => reject_form(&self.page(console, error.problem().to_owned())?),
        })
    }

    async fn submit(&self, console: &Console, request: Request) -> Result<Response, Response> {
        let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
        let object = EditTarget::User(self.user.clone());
        let save = |edit: std::sync::Arc<SaveAttempt>| async move { self.save(console, &edit).await };
        Ok(edit_form::submit(&console.app, &form, object, |view| Some(self.snapshot(view)), save).await)
    }
}

pub(super) async fn confirm_merge(
    console: Console,
    PathParams(user): PathParams,
    RawQuery(query): RawQuery,
) -> Result<Response, Response> {
    Ok(render(&Proposal::read(&console, Choice::Merge, user, query)?.page(&console, String::new())?))
}

pub(super) async fn confirm_separation(
    console: Console,
    PathParams(user): PathParams,
    RawQuery(query): RawQuery,
) -> Result<Response, Response> {
    Ok(render(&Proposal::read(&console, Choice::Separate, user, query)?.page(&console, String::new())?))
}

pub(super) async fn merge(
    console: Console,
    PathParams(user): PathParams,
    RawQuery(query): RawQuery,
    request: Request,
) -> Result<Response, Response> {
    Proposal::read(&console, Choice::Merge, user, query)?.submit(&console, request).await
}

pub(super) async fn separate(
    console: Console,
    PathParams(user): PathParams,
    RawQuery(query): RawQuery,
    request: Request,
) -> Result<Response, Response> {
    Proposal::read(&console, Choice::Separate, user, query)?.submit(&console, request).await
}
