//! Makes a read-modify-write atomic on one node: a change is committed only if the object still has the revision from
//! which it was derived.

use serde_json::{Value, json};

use crate::compact::CompactSort;
use crate::request::{AuditDetails, Context, Outcome, Question, SubjectParts};
use crate::state::{Client, CollectionInfo, Group, Permission, SectionName, View, WriteKind};

/// An object that administrators edit. Users and groups are identified by their original names.
#[derive(Clone, Debug)]
pub enum EditTarget {
    /// An app, with its access rule.
    App(String),
    /// A user's profile, name, status and memberships, and whether their credentials are exposed.
    User(String),
    /// A group, without its members.
    Group(String),
    /// The cluster's value of a settings section.
    Section(SectionName),
    /// The cluster's policies.
    Policies,
    /// The administrator and help desk groups.
    RoleGroups,
    /// An entry of a plain collection.
    Plain(&'static CollectionInfo, String),
}

impl EditTarget {
    /// A digest of the object's editable values, or `None` if it does not exist. It is equal on converged nodes, and
    /// does not depend on the value of any secret.
    pub fn revision(&self, state: &View) -> Option<String> {
        Some(blake3::hash(self.editable_values(state)?.to_string().as_bytes()).to_hex()[..32].to_owned())
    }

    fn editable_values(&self, state: &View) -> Option<Value> {
        Some(match self {
            EditTarget::App(id) => {
                let client = state.get::<Client>(id)?;
                let mut rules: Vec<_> = state.app_rules(id).into_iter().map(|it| minicbor::to_vec(it).ok()).collect();
                // The revision must not depend on the order in which a node stores concurrent rules.
                rules.compact_sort();
                json!([client, client.created.0, rules])
            }
            EditTarget::User(name) => {
                let (user, groups) = (state.user(name)?, Vec::from_iter(state.groups_of(name)));
                // A promotion accepts exposed credentials, so it depends on them.
                let exposed = state.exposure(name).filter(|it| it.has_credential()).map(|it| it.accepted);
                json!([user.sub.to_string(), state.user_name(name), user.profile, user.is_disabled, groups, exposed])
            }
            EditTarget::Group(name) => json!([state.get::<Group>(name)?, state.group_name(name)]),
            EditTarget::Section(name) => match state.section(name) {
                Some(section) => {
                    let images = state.section_images(name).into_iter();
                    let images = Vec::from_iter(images.map(|(key, image)| (key, blake3::hash(image).to_string())));
                    let secret_names = Vec::from_iter(section.settings.secrets.keys());
                    json!([
                        minicbor::to_vec(&section.settings.values).ok(),
                        secret_names,
                        images,
                        section.is_contested
                    ])
                }
                None if !name.always_exists() => return None,
                None => Value::Null,
            },
            EditTarget::Policies => json!(state.cluster_policies()),
            EditTarget::RoleGroups => json!([state.admin_group(), state.helper_group()]),
            EditTarget::Plain(kind, id) => (kind.plain.as_ref()?.render)(state.value(kind.collection, id)?),
        })
    }
}

/// A condition on an object's [revision](EditTarget::revision), as in RFC 9110, section 13.1.
#[derive(Clone, Debug)]
pub struct Precondition {
    /// The object.
    pub object: EditTarget,
    /// The revisions that match. With `None`, the object matches if it exists.
    pub revisions: Option<Vec<String>>,
    /// Whether the object must match, or must not.
    pub must_match: bool,
}

impl Precondition {
    /// Requires that the object is as in this state, or is still missing.
    pub fn unchanged(object: EditTarget, state: &View) -> Precondition {
        let revisions = object.revision(state).map(|revision| vec![revision]);
        Precondition { object, must_match: revisions.is_some(), revisions }
    }

    /// Whether the condition is met in this state.
    pub fn is_met(&self, state: &View) -> bool {
        let matches = |current| self.revisions.as_ref().is_none_or(|revisions| revisions.contains(&current));
        self.object.revision(state).is_some_and(matches) == self.must_match
    }
}

/// A [`Precondition`] was not met, and nothing was changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the object was changed by another request: review it and try again")]
pub struct PreconditionFailed;

/// A request that is decided only if the state to which it is committed meets all preconditions.
#[derive(Debug)]
pub struct Conditional<Q>(pub Vec<Precondition>, pub Q);

#[deny(clippy::missing_trait_methods)]
impl<Q: Question> Question for Conditional<Q> {
    type Answer = Result<Q::Answer, PreconditionFailed>;

    const NAME: &'static str = Q::NAME;

    fn subject(&self) -> String {
        self.1.subject()
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        self.1.subject_parts()
    }

    fn details(&self, before: &View) -> AuditDetails {
        self.1.details(before)
    }

    fn write_kind(&self) -> WriteKind {
        self.1.write_kind()
    }

    fn answer_permission(&self, state: &View) -> Option<Permission> {
        self.1.answer_permission(state)
    }

    fn is_audited(answer: &Self::Answer) -> bool {
        answer.as_ref().is_ok_and(Q::is_audited)
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<Self::Answer> {
        if !self.0.iter().all(|precondition| precondition.is_met(on.state)) {
            return Outcome::answer(Err(PreconditionFailed));
        }
        self.1.decide(on).map(Ok)
    }
}
