//! Attributes sign-ins to users in the audit log. A caller is anonymous until the sign-in succeeds, so these entries
//! have the caller's address as their actor, and the user as their subject.

use serde_json::Value;
use symbolon_core::login::{AddPasskeyByLink, LogInWithPasskey, LoginFault, SetPasswordByLink, VerifySecondFactor};
use symbolon_core::request::{Actor, AuditDetails, Context, Outcome, Question};
use symbolon_core::state::{ApiToken, Namespace, View};

/// The actions, other than opening a session, in which an anonymous caller authenticates as the entry's subject.
const SUBJECT_AUTH_ACTIONS: [&str; 4] =
    [SetPasswordByLink::NAME, AddPasskeyByLink::NAME, VerifySecondFactor::NAME, LogInWithPasskey::NAME];

/// A sign-in step with the login name of its user, which the step itself has only in encrypted or indirect form.
pub(crate) struct AttributedRequest<Q>(pub(crate) String, pub(crate) Q);

impl<Q: Question> Question for AttributedRequest<Q> {
    type Answer = Q::Answer;

    const NAME: &'static str = Q::NAME;

    fn subject(&self) -> String {
        self.0.clone()
    }

    fn details(&self, before: &View) -> AuditDetails {
        self.1.details(before)
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        self.1.decide(on)
    }
}

/// The reason that the audit log gives for a failed sign-in under this name. It may reveal more than the response.
pub(crate) fn failure_reason(view: &View, typed: &str, fault: LoginFault) -> String {
    let is_unverified = || view.find_user(typed).is_none() && view.find_by_unverified_address(typed).is_some();
    match fault {
        LoginFault::BadCredentials if is_unverified() => {
            "the user entered an unverified email address, which does not work as a username".to_owned()
        }
        fault => fault.to_string(),
    }
}

/// The actor to search for, and the login name if the actor is a user. A user's name alone stands for `user NAME`.
pub(crate) fn actor_filter(view: &View, actor: Option<String>) -> (Option<String>, Option<String>) {
    if let Some(token) = actor.as_deref().and_then(|actor| token_actor(view, actor)) {
        return (Some(token), None);
    }
    let user = actor.as_deref().and_then(|actor| match actor.strip_prefix("user ") {
        Some(name) => Some(view.find_by_alias(Namespace::Users, name).unwrap_or(name).to_owned()),
        None if actor == Actor::Operator.to_string() => None,
        None => view.find_user(actor).map(|name| name.to_string()),
    });
    (user.clone().map(|name| Actor::User(name).to_string()).or(actor), user)
}

/// The full actor for `token ID`, or for `token NAME`, which refers to the newest API token with that name.
fn token_actor(view: &View, actor: &str) -> Option<String> {
    let name = actor.strip_prefix("token ")?;
    let named = view.all::<ApiToken>("").filter(|(id, token)| ***id == *name || token.name == name);
    Some(view.token_access(named.max_by_key(|(_, token)| token.created)?.0)?.to_string())
}

/// The name under which the audit log records the user or the group with this alias.
pub(crate) fn key_of_alias(view: &View, typed: &str) -> Option<String> {
    [Namespace::Users, Namespace::Groups]
        .into_iter()
        .find_map(|namespace| view.find_by_alias(namespace, typed))
        .map(str::to_owned)
}

/// Adds `authenticated_as` to the audit entries in which an anonymous caller proved to be a user.
pub(crate) fn add_authenticated_users(mut entries: Vec<Value>) -> Vec<Value> {
    for entry in &mut entries {
        let field = |name: &str| entry[name].as_str().unwrap_or_default();
        let authenticates = entry["session"].is_string() || SUBJECT_AUTH_ACTIONS.contains(&field("action"));
        let is_named = field("actor").starts_with("anonymous ") && !field("subject").is_empty();
        if authenticates && is_named && entry["refused"].is_null() {
            let user = Actor::User(field("subject").to_owned());
            entry["authenticated_as"] = user.to_string().into();
        }
    }
    entries
}
