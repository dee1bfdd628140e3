//! The title and outcome of a running script or workload operation, which appear only in reports.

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

    pub fn set(&self, text: String) {
        self.lock().text = text;
    }

    pub fn add_setup(&self, change: String) {
        self.lock().setup = Some(change);
    }

    pub fn add_sequel(&self, step: &str) {
        self.lock().text += &format!(", then {step}");
    }

    /// The outcome of an operation that returned no error.
    pub fn outcome(&self) -> String {
        self.lock().outcome.clone().unwrap_or_else(|| "ok".into())
    }

    pub fn set_outcome(&self, outcome: Option<String>) {
        self.lock().outcome = outcome;
    }
}
