//! The titles of running operations. An operation refines its title once it has made its choices, such as whether to
//! disable or enable a user. Titles appear only in reports, and never affect a run.

use std::sync::{Arc, Mutex, Weak};

use super::client::{Client, OperationError};
use super::{Operation, Sequence, Workload};
use crate::plan::action::{Perform, RunSequence, StepAction};
use crate::workload::shared_title::{SharedTitle, Title};

/// The title of a step whose operation has not begun. It expires if the runner cancels the step.
pub(crate) struct UnclaimedTitle {
    node: usize,
    step: StepAction,
    title: Weak<Mutex<Title>>,
}

impl Workload {
    /// Returns the title that the operation or sequence of this step will refine. Call this before it begins.
    pub(crate) fn watch_title(&self, node: usize, step: &StepAction) -> Option<SharedTitle> {
        let (title, is_repeated) = match step {
            StepAction::Perform(step) => (SharedTitle::from(step.title()), step.times.is_some()),
            StepAction::RunSequence(step) => (SharedTitle::from(step.title()), false),
            _ => return None,
        };

        // Repetitions can make different choices, so their step keeps its neutral title.
        if !is_repeated {
            self.model().titles.push(UnclaimedTitle { node, step: step.clone(), title: Arc::downgrade(&title.0) });
        }
        Some(title)
    }

    /// The title for a step that begins now. Identical steps on one node begin in the order of the plan.
    pub(super) fn claim_title(&self, node: usize, step: StepAction, default: String) -> SharedTitle {
        let titles = &mut self.model().titles;
        titles.retain(|it| it.title.strong_count() > 0);
        let index = titles.iter().position(|it| it.node == node && it.step == step);
        index.and_then(|index| titles.remove(index).title.upgrade()).map_or_else(|| default.into(), SharedTitle)
    }
}

impl Client {
    /// Replaces the operation's title. `USER`, `APP` and `CALLER` stand for the step's arguments.
    pub(crate) fn retitle(&self, template: impl AsRef<str>) {
        self.title.set(fill_template(template.as_ref(), self.user, self.app, self.caller));
    }

    /// Reports that the operation ends before its own request, because an earlier one failed.
    pub(crate) fn report_failed_preparation(&self, request: &str, error: &OperationError) {
        if !matches!(error, OperationError::Skipped(_)) {
            let reason = self.title.explain(&error.to_string());
            self.title
                .set_explanation(error.to_string(), format!("not sent, the preparatory {request} failed: {reason}"));
        }
    }
}

impl Perform {
    pub(crate) fn title(&self) -> String {
        let template = Operation::find_by_name(&self.name).map_or(&*self.name, |operation| operation.title);
        let times = self.times.map(|times| format!(", {times} times")).unwrap_or_default();
        fill_template(template, &self.user, &self.app, &self.by) + &times
    }
}

impl RunSequence {
    pub(crate) fn title(&self) -> String {
        let template = Sequence::find_by_name(&self.name).map_or(&*self.name, |sequence| sequence.title);
        fill_template(template, &self.person, &self.app, "")
    }
}

fn fill_template(template: &str, user: &str, app: &str, caller: &str) -> String {
    let caller = if caller.is_empty() { "the operator" } else { caller };
    template.replace("USER", user).replace("APP", app).replace("CALLER", caller)
}

/// The name of an enum variant in lowercase words, such as "invalid credentials".
pub(super) fn variant_in_words(variant: impl std::fmt::Debug) -> String {
    let mut words = String::new();
    for letter in format!("{variant:?}").chars() {
        if letter.is_ascii_uppercase() && words.ends_with(|last: char| last != ' ') {
            words.push(' ');
        }
        words.push(letter.to_ascii_lowercase());
    }
    words
}
