//! Describes a node's clients, scopes, tokens and sessions using the plan's names. The description contains no IDs,
//! dots or times, so it can be compared between two modes that ran the same plan.

use std::collections::BTreeMap;
use std::fmt;

use symbolon_core::state::ClientAuthMethod;

/// The result of a run in the names of the plan: the final state, and the results of introspections during the run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogicalOutcome {
    pub meaning: LogicalState,
    pub judgements: Vec<IntrospectionResult>,
}

impl LogicalOutcome {
    /// The first difference between two results, in a few words; `None` if there is none. Introspections whose caller
    /// was refused say nothing of a token, and are not compared.
    pub fn difference(&self, other: &LogicalOutcome) -> Option<String> {
        if let Some(difference) = self.meaning.difference(&other.meaning) {
            return Some(difference);
        }
        let (here, there) = (self.judgements.len(), other.judgements.len());
        if here != there {
            return Some(format!("{here} tokens were introspected in the first run and {there} in the second"));
        }
        let differ = |(one, other): &(&IntrospectionResult, &IntrospectionResult)| {
            let both_answered = one.active.is_some() && other.active.is_some();
            (&one.token, one.node) != (&other.token, other.node) || both_answered && one.active != other.active
        };
        let (one, other) = self.judgements.iter().zip(&other.judgements).find(differ)?;
        Some(format!("{one:?} in the first run and {other:?} in the second"))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IntrospectionResult {
    pub token: String,
    /// The index of the node that introspected the token.
    pub node: usize,
    /// Whether the token is active; `None` if the caller was refused.
    pub active: Option<bool>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LogicalState {
    /// The clients of the plan; `None` for those that were deleted or never created.
    pub clients: BTreeMap<String, Option<LogicalClient>>,
    /// For each user by name: whether the account is enabled, and the groups that it belongs to.
    pub users: BTreeMap<String, String>,
    /// The members of all plain collections, such as scopes.
    pub plain: BTreeMap<String, String>,
    /// Whether each token of the plan is active; `None` if it was never issued.
    pub tokens: BTreeMap<String, Option<bool>>,
    /// Whether each session of the plan is open; `None` if it never was.
    pub sessions: BTreeMap<String, Option<bool>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogicalClient {
    pub name: String,
    pub auth: ClientAuthMethod,
    /// The scopes that the client may request.
    pub scopes: Vec<String>,
}

impl LogicalState {
    /// The first difference between two states, in a few words; `None` if there is none.
    pub fn difference(&self, other: &LogicalState) -> Option<String> {
        let LogicalState { clients, users, plain, tokens, sessions } = self;
        first_difference("client", clients, &other.clients)
            .or_else(|| first_difference("user", users, &other.users))
            .or_else(|| first_difference("member", plain, &other.plain))
            .or_else(|| first_difference("token", tokens, &other.tokens))
            .or_else(|| first_difference("session", sessions, &other.sessions))
    }
}

/// The result of a run in one line. The words do not depend on the names of types, so that two builds can be compared
/// by it.
impl fmt::Display for LogicalOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is = |valid: Option<bool>| valid.map_or("never", |valid| if valid { "good" } else { "bad" });
        let LogicalState { clients, users, plain, tokens, sessions } = &self.meaning;
        for (name, client) in clients {
            match client {
                Some(LogicalClient { name: called, auth, scopes }) => {
                    write!(f, "client {name} {called:?} {} {}; ", auth.name(), scopes.join(","))?;
                }
                None => write!(f, "client {name} gone; ")?,
            }
        }
        users.iter().try_for_each(|(name, is)| write!(f, "user {name} {is}; "))?;
        plain.iter().try_for_each(|(name, fields)| write!(f, "{name} {fields}; "))?;
        tokens.iter().try_for_each(|(name, valid)| write!(f, "token {name} {}; ", is(*valid)))?;
        sessions.iter().try_for_each(|(name, alive)| write!(f, "session {name} {}; ", is(*alive)))?;
        self.judgements.iter().try_for_each(|IntrospectionResult { token, node, active }| {
            write!(f, "{token} at n{} {}; ", node + 1, is(*active))
        })
    }
}

fn first_difference<T: PartialEq + std::fmt::Debug>(
    kind: &str,
    one: &BTreeMap<String, T>,
    other: &BTreeMap<String, T>,
) -> Option<String> {
    let name = one.keys().chain(other.keys()).find(|name| one.get(*name) != other.get(*name))?;
    Some(format!("{kind} {name} is {:?} in the first run and {:?} in the second", one.get(name), other.get(name)))
}
