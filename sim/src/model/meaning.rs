//! Describes the state of a node in the names of the plan: which clients, scopes, tokens and sessions there are. It
//! contains no ids, dots or times, so that two worlds which ran the same plan can be compared by it.

use std::collections::BTreeMap;
use std::fmt;

use symbolon_core::state::{Client, ClientAuthMethod, Kind, Profile, View};

use crate::plan::Verb;
use crate::worlds::Run;
use crate::worlds::look::Stand;

/// The result of a run in the names of the plan: the final state, and the results of introspections during the run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sense {
    pub meaning: Meaning,
    pub judgements: Vec<Judgement>,
}

impl Sense {
    /// The first difference between two results, in a few words; `None` if there is none. Introspections whose caller
    /// was refused say nothing of a token, and are not compared.
    pub fn difference(&self, other: &Sense) -> Option<String> {
        if let Some(difference) = self.meaning.difference(&other.meaning) {
            return Some(difference);
        }
        let (here, there) = (self.judgements.len(), other.judgements.len());
        if here != there {
            return Some(format!("{here} tokens were introspected in the first run and {there} in the second"));
        }
        let differ = |(one, other): &(&Judgement, &Judgement)| {
            let heard = one.active.is_some() && other.active.is_some();
            (&one.token, one.node) != (&other.token, other.node) || heard && one.active != other.active
        };
        let (one, other) = self.judgements.iter().zip(&other.judgements).find(differ)?;
        Some(format!("{one:?} in the first run and {other:?} in the second"))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Judgement {
    pub token: String,
    /// The index of the node that introspected the token.
    pub node: usize,
    /// Whether the token is active; `None` if the caller was refused.
    pub active: Option<bool>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Meaning {
    /// The clients of the plan; `None` for those that were deleted or never created.
    pub clients: BTreeMap<String, Option<ClientMeaning>>,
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
pub struct ClientMeaning {
    pub name: String,
    pub auth: ClientAuthMethod,
    /// The scopes that the client may request.
    pub scopes: Vec<String>,
}

impl Meaning {
    /// Describes the state of a node: all users and plain collections, and those clients, tokens and sessions that the
    /// plan names.
    pub fn of(stand: &Stand<'_>, run: &Run) -> Meaning {
        let mut meaning = Meaning::default();
        for step in run.plan.steps() {
            match &step.verb {
                Verb::CreateClient(create) => {
                    let client =
                        run.names.client(&create.client).and_then(|client| stand.view.get::<Client>(&client.id));
                    let client = client.map(|client| ClientMeaning {
                        name: client.name.clone(),
                        auth: client.auth_method,
                        scopes: client.scopes.iter().map(ToString::to_string).collect(),
                    });
                    meaning.clients.insert(create.client.clone(), client);
                }
                Verb::Token(token) => {
                    let good = run.token(&token.token).map(|token| stand.accepts(token));
                    meaning.tokens.insert(token.token.clone(), good);
                }
                Verb::Login(login) => {
                    if let Some(name) = &login.name {
                        let alive = run.names.sessions.get(name).map(|session| stand.opens(session));
                        meaning.sessions.insert(name.clone(), alive);
                    }
                }
                _ => {}
            }
        }
        meaning.users = users(stand.view);
        meaning.plain = plain(stand.view);
        meaning
    }

    /// The first difference between two states, in a few words; `None` if there is none.
    pub fn difference(&self, other: &Meaning) -> Option<String> {
        let Meaning { clients, users, plain, tokens, sessions } = self;
        first("client", clients, &other.clients)
            .or_else(|| first("user", users, &other.users))
            .or_else(|| first("member", plain, &other.plain))
            .or_else(|| first("token", tokens, &other.tokens))
            .or_else(|| first("session", sessions, &other.sessions))
    }
}

/// The result of a run in one line. The words do not depend on the names of types, so that two builds can be compared
/// by it.
impl fmt::Display for Sense {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is = |good: Option<bool>| good.map_or("never", |good| if good { "good" } else { "bad" });
        let Meaning { clients, users, plain, tokens, sessions } = &self.meaning;
        for (name, client) in clients {
            match client {
                Some(ClientMeaning { name: called, auth, scopes }) => {
                    write!(f, "client {name} {called:?} {} {}; ", auth.name(), scopes.join(","))?;
                }
                None => write!(f, "client {name} gone; ")?,
            }
        }
        users.iter().try_for_each(|(name, is)| write!(f, "user {name} {is}; "))?;
        plain.iter().try_for_each(|(name, fields)| write!(f, "{name} {fields}; "))?;
        tokens.iter().try_for_each(|(name, good)| write!(f, "token {name} {}; ", is(*good)))?;
        sessions.iter().try_for_each(|(name, alive)| write!(f, "session {name} {}; ", is(*alive)))?;
        self.judgements
            .iter()
            .try_for_each(|Judgement { token, node, active }| write!(f, "{token} at n{} {}; ", node + 1, is(*active)))
    }
}

fn users(view: &View) -> BTreeMap<String, String> {
    let is = |name: &str| {
        let user = view.user(name)?;
        let status = if user.is_disabled { "disabled" } else { "enabled" };
        let groups: Vec<&str> = view.groups_of(name).collect();
        Some((name.to_owned(), format!("{status} {}", groups.join(","))))
    };
    view.all::<Profile>("").filter_map(|(name, _)| is(name)).collect()
}

fn plain(view: &View) -> BTreeMap<String, String> {
    let mut members = BTreeMap::new();
    for (kind, plain) in Kind::plain() {
        for id in view.ids(kind.collection, "") {
            let fields = view.value(kind.collection, id).map(plain.render);
            members.insert(format!("{}/{id}", kind.name), fields.unwrap_or_default().to_string());
        }
    }
    members
}

fn first<T: PartialEq + std::fmt::Debug>(
    kind: &str,
    one: &BTreeMap<String, T>,
    other: &BTreeMap<String, T>,
) -> Option<String> {
    let name = one.keys().chain(other.keys()).find(|name| one.get(*name) != other.get(*name))?;
    Some(format!("{kind} {name} is {:?} in the first run and {:?} in the second", one.get(name), other.get(name)))
}
