//! Name patterns, which let a step choose its target when it runs.
//!
//! In a plan with `patterns = true`, `t*` matches every name that starts with `t`, and `eva|ivo` matches either name. A
//! run replaces each pattern with a concrete name, and the resulting plan reproduces that run.

use super::StepAction;
use crate::active_mutant::ActiveMutant;

/// The simulation that a plan was generated for. The names that its patterns resolve to depend on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PlanOrigin {
    pub is_turmoil: bool,
    pub planted: Option<ActiveMutant>,
}

/// Whether this name is a pattern, provided that its plan enables patterns.
pub(crate) fn is_pattern(name: &str) -> bool {
    name.ends_with('*') || name.contains('|')
}

pub fn matches(pattern: &str, name: &str) -> bool {
    pattern.split('|').any(|choice| choice.strip_suffix('*').map_or(choice == name, |start| name.starts_with(start)))
}

/// The name that replaces a pattern without a match. No generated step creates it.
pub(crate) fn unmatched_name(pattern: &str) -> String {
    let first = pattern.split('|').next().unwrap_or_default();
    format!("{}-missing", first.trim_end_matches('*'))
}

impl StepAction {
    /// The names in this action that may be patterns, each with the kind of object that it refers to.
    pub(crate) fn targets_mut(&mut self) -> Vec<(&'static str, &mut String)> {
        match self {
            StepAction::EditClient(verb) => vec![("client", &mut verb.client)],
            StepAction::DeleteClient(verb) => vec![("client", &mut verb.client)],
            StepAction::RotateSecret(verb) => vec![("client", &mut verb.client)],
            StepAction::Token(verb) => vec![("client", &mut verb.client)],
            StepAction::Revoke(verb) => vec![("token", &mut verb.token)],
            StepAction::Introspect(verb) => {
                let by = verb.by.as_mut().map(|by| ("client", by));
                std::iter::once(("token", &mut verb.token)).chain(by).collect()
            }
            StepAction::Logout(verb) => vec![("session", &mut verb.session)],
            StepAction::Login(verb) => vec![("user", &mut verb.user)],
            StepAction::SetPassword(verb) => vec![("user", &mut verb.user)],
            StepAction::DisableUser(verb) => vec![("user", &mut verb.user)],
            StepAction::EnableUser(verb) => vec![("user", &mut verb.user)],
            StepAction::DeleteUser(verb) => vec![("user", &mut verb.user)],
            StepAction::Join(verb) => vec![("invitation", &mut verb.invitation)],
            StepAction::RemoveScope(verb) => vec![("scope", &mut verb.scope)],
            StepAction::Remove(verb) => vec![("member", &mut verb.member)],
            _ => Vec::new(),
        }
    }
}
