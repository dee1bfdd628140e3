//! Builds the requests that many tests send, and reads their responses.

use serde_json::{Value, json};
use symbolon_core::admin::{AddUser, Password};
use symbolon_core::login::{ExternalIdentity, Link, LogIn};
use symbolon_core::request::{Context, DirectoryResponse, Outcome, Question, Refusal, WorkResult, WorkResults};
use zeroize::Zeroizing;

/// Adds a user with an empty profile.
pub fn new_user(name: &str, groups: &[&str], password: Option<Password>) -> AddUser {
    let groups = groups.iter().map(|group| (*group).to_owned()).collect();
    AddUser { name: name.into(), profile: json!({}), groups, password }
}

/// Adds a user whose password hash is a placeholder.
pub fn user_with_hash(name: &str, groups: &[&str]) -> AddUser {
    new_user(name, groups, Some(Password::Hash("hash".into())))
}

pub fn plain(password: &str) -> Option<Password> {
    Some(Password::Plain(password.to_owned().into()))
}

pub fn login(username: &str, password: &str) -> LogIn {
    LogIn { username: username.into(), password: password.to_owned().into() }
}

/// An account at the upstream provider `work`.
pub fn work_identity(subject: &str, claims: &Value) -> ExternalIdentity {
    let claims = claims.as_object().expect("an object").clone();
    ExternalIdentity { upstream: "work".into(), subject: subject.into(), claims, authenticated: None }
}

/// The secret at the end of a link's URL.
pub fn link_token(link: &Link) -> Zeroizing<String> {
    link.address.rsplit('/').next().expect("a path").to_owned().into()
}

/// The field that a request was rejected for, if it was rejected as invalid.
pub fn invalid_field<T>(answer: Result<T, Refusal>) -> Option<String> {
    match answer {
        Err(Refusal::Invalid(invalid)) => Some(invalid.field.to_string()),
        _ => None,
    }
}

/// Decides a request with this response from the directory, and without looking up data at peers.
pub struct WithDirectoryResponse<Q>(pub Q, pub DirectoryResponse);

impl<Q: Question> Question for WithDirectoryResponse<Q> {
    type Answer = Q::Answer;

    const NAME: &'static str = Q::NAME;

    fn decide(&self, on: &Context<'_>) -> Outcome<Q::Answer> {
        let mut known = WorkResults::from(vec![WorkResult::DirectoryResponse(self.1.clone())]);
        loop {
            match self.0.decide(&Context { known: &known, ..*on }) {
                Outcome::Missing(wanted, _) if !known.is_not_found(&wanted) => known.record_not_found(wanted),
                outcome => return outcome,
            }
        }
    }
}
