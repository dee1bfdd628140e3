//! Saves only what the user changed in a form that edits a stored object.
//!
//! A page describes its fields as a [`Snapshot`], and renders that snapshot's [`FormBaseline`] inside the form. [`submit`]
//! rewrites the submitted fields as if the user had made the same edits on a freshly loaded page.

mod conflict_messages;
mod snapshot;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use askama::Template;
use axum::response::{IntoResponse, Response};
use hyper::StatusCode;
use symbolon_core::admin::{EditTarget, Precondition};
use symbolon_core::state::View;

pub use self::snapshot::BASELINE_FIELD;
pub use self::snapshot::EMPTY_LIST;
pub use self::snapshot::FieldKind;
pub use self::snapshot::PREFILLED_CHECKBOX;
pub use self::snapshot::ShownValues;
pub use self::snapshot::Snapshot;
use crate::commit::conditional::MAX_ATTEMPTS;
use crate::middleware::error::ApiError;
use crate::middleware::read::FormFields;
use crate::pages::PageContext;
use crate::session::sign_in_and_return;

/// The hidden input that records what a form shows, and a note for each conflict.
#[derive(Clone, Default, Template)]
#[template(path = "form-basis.html")]
pub struct FormBaseline {
    shown: String,
    /// Each note with the name of its field, which is empty if the whole form is in conflict.
    conflicts: Vec<(&'static str, String)>,
    /// The error message if there are conflicts.
    refusal: String,
}

impl FormBaseline {
    pub fn has_conflicts(&self) -> bool {
        !self.conflicts.is_empty()
    }
}

/// One attempt to save a form.
pub struct SaveAttempt {
    /// The state from which the change must be derived.
    pub view: Arc<View>,
    /// The values of `view`, with the user's edits.
    pub form: FormFields,
    /// The basis for a page that shows `form` again.
    pub basis: FormBaseline,
    /// The page to return to, if the change was refused until the user signs in again.
    pub after_sign_in: OnceLock<String>,
    precondition: Precondition,
    is_outdated: AtomicBool,
}

impl SaveAttempt {
    /// Runs `change` with the precondition that it must pass to the core, unless a field is in conflict.
    pub async fn commit<T, F>(&self, change: impl FnOnce(Precondition) -> F) -> Result<T, ApiError>
    where
        F: Future<Output = Result<T, ApiError>>,
    {
        if self.basis.has_conflicts() {
            return Err(ApiError::new(409, "conflict", self.basis.refusal.clone()));
        }
        let result = change(self.precondition.clone()).await;
        self.is_outdated.store(result.as_ref().is_err_and(|error| error.status == 412), Ordering::Relaxed);
        result
    }
}

/// Handles a submitted form. `save` is called again if the object changes before it [commits](SaveAttempt::commit).
/// `snapshot` returns `None` if there is nothing to merge, as for a missing object or a form with only a button.
pub async fn submit<F: Future<Output: IntoResponse>>(
    app: &PageContext,
    submitted: &FormFields,
    object: EditTarget,
    snapshot: impl Fn(&View) -> Option<Snapshot>,
    save: impl Fn(Arc<SaveAttempt>) -> F,
) -> Response {
    let mut attempts = 0;
    loop {
        let (view, mut form) = (Arc::clone(&app.handle.view()), submitted.clone());
        let basis = match snapshot(&view).unwrap_or_default().rebase(&mut form, &app.text) {
            Ok(basis) => basis,
            Err(error) => return error.into_response(),
        };
        let precondition = Precondition::unchanged(object.clone(), &view);
        let (after_sign_in, is_outdated) = (OnceLock::new(), AtomicBool::new(false));
        let edit = Arc::new(SaveAttempt { view, form, basis, after_sign_in, precondition, is_outdated });
        let mut response = save(edit.clone()).await.into_response();
        if let Some(page) = edit.after_sign_in.get() {
            return sign_in_and_return(app, page);
        }
        if edit.basis.has_conflicts() && response.status() == StatusCode::BAD_REQUEST {
            *response.status_mut() = StatusCode::CONFLICT;
        }
        attempts += 1;
        if !edit.is_outdated.load(Ordering::Relaxed) || attempts == MAX_ATTEMPTS {
            return response;
        }
    }
}
