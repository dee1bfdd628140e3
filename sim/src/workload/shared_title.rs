//! The title and outcome of a running workload operation, which appear only in reports.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A title that an operation writes and the runner reads.
#[derive(Clone, Default)]
pub(crate) struct SharedTitle(pub Arc<Mutex<Title>>);

#[derive(Default)]
pub(crate) struct Title {
    /// A change that was made before the operation.
    setup: Option<String>,
    text: String,
    /// How an operation ended that returns no error, but did not do what its title says.
    outcome: Option<String>,
    /// The text of an error, and a clearer one. The error itself must not change, because it is part of the trace hash.
    explanation: Option<(String, String)>,
    /// A suffix that only the timeline shows, because it differs between the runs that shrinking compares.
    note: String,
}

impl From<String> for SharedTitle {
    fn from(text: String) -> SharedTitle {
        SharedTitle(Arc::new(Mutex::new(Title { text, ..Title::default() })))
    }
}

impl SharedTitle {
    fn lock(&self) -> MutexGuard<'_, Title> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn get(&self) -> String {
        let Title { setup, text, .. } = &*self.lock();
        setup.as_ref().map_or_else(|| text.clone(), |setup| format!("{setup}; {text}"))
    }

    /// The title in the timeline.
    pub(crate) fn with_note(&self) -> String {
        self.get() + &self.lock().note
    }

    pub(crate) fn set_note(&self, note: String) {
        self.lock().note = note;
    }

    /// Sets the text that the timeline shows if the operation ends with this error.
    pub(crate) fn set_explanation(&self, error: String, explanation: String) {
        self.lock().explanation = Some((error, explanation));
    }

    pub fn explain(&self, error: &str) -> String {
        let title = self.lock();
        let explained = title.explanation.as_ref();
        let explained = explained.and_then(|(known, text)| Some(format!("{}{text}", error.strip_suffix(known)?)));
        explained.unwrap_or_else(|| error.to_owned())
    }

    pub fn set(&self, text: String) {
        self.lock().text = text;
    }

    pub(crate) fn add_setup(&self, change: String) {
        self.lock().setup = Some(change);
    }

    /// The outcome of an operation that returned no error.
    pub fn outcome(&self) -> String {
        self.lock().outcome.clone().unwrap_or_else(|| "ok".into())
    }

    pub(crate) fn set_outcome(&self, outcome: Option<String>) {
        self.lock().outcome = outcome;
    }
}
