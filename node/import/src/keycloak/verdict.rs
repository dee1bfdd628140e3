//! Describes how each imported app will behave differently from its Keycloak client. The import plan reports these
//! differences.

use std::collections::BTreeSet;
use std::fmt;

use serde::Serialize;

pub(super) const ID_TOKEN: &str = "id_token";
pub(super) const ACCESS_TOKEN: &str = "access_token";
pub(super) const USERINFO: &str = "userinfo";
pub(super) const INTROSPECTION: &str = "introspection";
pub(super) const ALL_TOKENS: [&str; 4] = [ID_TOKEN, ACCESS_TOKEN, USERINFO, INTROSPECTION];
/// The claim of a difference that can affect any claim.
pub(super) const ANY_CLAIM: &str = "*";
pub(super) const CHECK_UNUSED_HINT: &str = "check that the app does not depend on it";

/// Tokens and responses, named as in the `targets` of a claim mapping.
pub(super) type TokenTargets = BTreeSet<&'static str>;

/// How the imported apps compare with Keycloak's clients.
#[derive(Clone, Debug, Serialize)]
pub struct RealmComparison {
    /// A verdict for each client that is not built in or skipped.
    pub verdicts: Vec<AppComparison>,
    /// The differences that all apps have.
    pub common_differences: Vec<Difference>,
}

impl RealmComparison {
    /// Keeps only the apps with differences in claims, and only those differences, because a repair concerns no others.
    pub fn retain_claims(&mut self) {
        self.verdicts.retain_mut(|verdict| {
            verdict.differences.retain(|difference| difference.claim.is_some());
            !verdict.differences.is_empty()
        });
    }
}

/// How an app compares with its Keycloak client.
#[derive(Clone, Debug, Serialize)]
pub struct AppComparison {
    /// The client ID in Keycloak.
    pub client_id: String,
    /// Where the client is in its file.
    pub location: String,
    /// The summary.
    pub verdict: ComparisonOutcome,
    /// What changes, apart from the differences that all apps have.
    pub differences: Vec<Difference>,
}

/// The summary of a [`AppComparison`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ComparisonOutcome {
    /// The app has no difference of its own.
    Unchanged,
    /// The app has at least one difference.
    Changed,
    /// The client does not become an app.
    NotImported,
}

/// One difference from Keycloak.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Difference {
    /// `claim` or `setting`.
    pub kind: &'static str,
    /// The top-level claim, or `*` if it is unknown.
    pub claim: Option<String>,
    /// The tokens and responses in which the claim differs.
    pub tokens: TokenTargets,
    /// What differs.
    pub message: String,
    /// What to do about it.
    pub remedy: String,
}

impl AppComparison {
    /// Adds a difference, unless it is listed.
    pub(super) fn add_difference(&mut self, difference: Difference) {
        if self.verdict == ComparisonOutcome::Unchanged {
            self.verdict = ComparisonOutcome::Changed;
        }
        if !self.differences.contains(&difference) {
            self.differences.push(difference);
        }
    }
}

impl Difference {
    pub(super) fn for_setting(message: &str, remedy: &str) -> Self {
        Difference {
            kind: "setting",
            claim: None,
            tokens: TokenTargets::new(),
            message: message.into(),
            remedy: remedy.into(),
        }
    }

    pub(super) fn for_claim(claim: &str, tokens: impl Into<TokenTargets>, message: &str, remedy: &str) -> Self {
        let mut tokens: TokenTargets = tokens.into();
        // Introspection repeats these claims of the access token.
        if matches!(claim, "aud" | "scope" | "sub") && tokens.contains(ACCESS_TOKEN) {
            tokens.insert(INTROSPECTION);
        }
        Difference { kind: "claim", claim: Some(claim.into()), tokens, ..Difference::for_setting(message, remedy) }
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(claim) = &self.claim {
            let claim = if claim == ANY_CLAIM { "any claim" } else { claim };
            write!(formatter, "{claim} ({}): ", Vec::from_iter(self.tokens.iter().copied()).join(", "))?;
        }
        write!(formatter, "{}: {}", self.message, self.remedy)
    }
}

/// The differences between the two servers, which do not depend on a client's settings.
pub(super) fn server_differences() -> Vec<Difference> {
    let (unused, of_service) = ("check that no app depends on it", "not sent for service accounts");
    vec![
        Difference::for_claim(
            "acr",
            [ID_TOKEN, ACCESS_TOKEN, INTROSPECTION],
            "Keycloak's levels are not sent",
            unused,
        ),
        Difference::for_claim("jti", [ID_TOKEN], "not sent", unused),
        Difference::for_claim("at_hash", [ID_TOKEN], "not sent", unused),
        Difference::for_claim("sid", [ACCESS_TOKEN, INTROSPECTION], of_service, unused),
        Difference::for_claim("clientHost", [ACCESS_TOKEN, INTROSPECTION], of_service, unused),
        Difference::for_claim("clientAddress", [ACCESS_TOKEN, INTROSPECTION], of_service, unused),
        Difference::for_setting("service accounts get no ID token and no userinfo", "read the access token"),
        Difference::for_setting(
            "protocol claims, such as sub, client_id, auth_time, amr and session_state, are sent without a mapper",
            "check that apps ignore claims that they do not know",
        ),
    ]
}
