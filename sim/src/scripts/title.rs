//! Describes what a script did and how it ended, for its row in the timeline. None of this affects a run.

use super::*;

pub(super) const NO_ACCESS: &str = "PERSON may not use APP";
pub(super) const SINGLE_NODE: &str = "it requires a second node";

/// What the method of a task returns.
pub(super) trait TaskResult: Sized {
    /// Records the outcome that this result implies.
    fn report(self, _: &ScriptRunner) {}
}

impl TaskResult for () {}

/// `None` means that the task obtained no credential.
impl<T> TaskResult for Option<T> {
    fn report(self, runner: &ScriptRunner) {
        if self.is_none() {
            runner.report_obstacle();
        }
    }
}

impl Errand {
    pub(crate) fn title(&self) -> String {
        fill_template(self.task.title(), self.person, self.app)
    }
}

fn fill_template(template: &str, user: ScriptUser, app: App) -> String {
    template.replace("PERSON", &user.to_string()).replace("APP", &app.to_string())
}

/// In all texts, `PERSON` and `APP` stand for the script's current user and app.
impl ScriptRunner {
    fn fill(&self, template: impl AsRef<str>) -> String {
        fill_template(template.as_ref(), self.who, self.app)
    }

    /// Replaces the title if this is the script's own task. Tasks also run as parts of others.
    pub(crate) fn retitle(&self, task: Task, title: impl AsRef<str>) {
        if task == self.task {
            self.ledger.title.set(self.fill(title));
        }
    }

    /// Mentions a change that was made before the task.
    pub(crate) fn add_setup(&self, change: &str) {
        self.ledger.title.add_setup(self.fill(change));
    }

    /// Mentions an optional step after the task's main one.
    pub(crate) fn add_sequel(&self, step: impl AsRef<str>) {
        self.ledger.title.add_sequel(&self.fill(step));
    }

    /// Ends a task that cannot be attempted.
    pub fn skip(&self, reason: &str) -> Result<()> {
        self.ledger.title.set_outcome(Some(format!("skipped, {}", self.fill(reason))));
        Ok(())
    }

    /// Ends a task whose request the node has rejected, as it must.
    pub fn rejected(&self, reason: &str) -> Result<()> {
        self.ledger.title.set_outcome(Some(format!("rejected, {}", self.fill(reason))));
        Ok(())
    }

    /// Discards the outcome of a part, because the task continues without it.
    pub(crate) fn clear_outcome(&self) {
        self.ledger.title.set_outcome(None);
    }

    /// Stores the outcome that [`ScriptRunner::blocked`] will report.
    pub(crate) fn note_obstacle(&self, outcome: impl AsRef<str>) {
        self.obstacle.set(Some(self.fill(outcome)));
    }

    /// Ends a task because the user could not sign in, or the app got no tokens.
    pub fn blocked(&self) -> Result<()> {
        self.report_obstacle();
        Ok(())
    }

    fn report_obstacle(&self) {
        let is_disabled = self.ledger.users.get(&self.who).is_some_and(|account| account.is_disabled);
        let fallback = if is_disabled { "skipped, PERSON is disabled" } else { "skipped, PERSON has no session" };
        self.ledger.title.set_outcome(Some(self.obstacle.take().unwrap_or_else(|| self.fill(fallback))));
    }
}
