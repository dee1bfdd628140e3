//! Converts an ordered list of Authelia's rules to an access rule, if one admits the same users.
//!
//! In Authelia, the first rule that matches a user decides. An access rule admits all users or some groups, except for
//! denied users, and requires a second factor of all of them or of none. Where the rules differ in their factors,
//! the stricter one applies.

use std::collections::BTreeSet;

use symbolon_api::import::Note;

use super::field::Field;
use crate::representable::quote_name;

/// The maximum number of subjects in the rules of one app.
pub(crate) const MAX_SUBJECTS: usize = 256;

/// What a rule requires.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Policy {
    Bypass,
    OneFactor,
    TwoFactor,
    Deny,
}

impl Policy {
    /// Reads a policy, which is `default` if it is missing.
    pub fn read(field: Field<'_>, default: Option<Policy>) -> Result<Policy, Note> {
        let policy = match field.text()? {
            "bypass" => Some(Policy::Bypass),
            "one_factor" => Some(Policy::OneFactor),
            "two_factor" => Some(Policy::TwoFactor),
            "deny" => Some(Policy::Deny),
            "" => default,
            _ => None,
        };
        policy.ok_or_else(|| field.error("must be bypass, one_factor, two_factor or deny"))
    }

    /// Whether the policy admits users after they sign in.
    pub fn requires_sign_in(self) -> bool {
        matches!(self, Policy::OneFactor | Policy::TwoFactor)
    }
}

/// One of the alternatives in a rule's `subject`.
enum Subject<'a> {
    User(&'a str),
    Group(&'a str),
    /// A client, or several conditions that must all apply.
    Other,
}

impl<'a> Subject<'a> {
    fn group(&self) -> Option<&'a str> {
        if let Subject::Group(name) = self { Some(name) } else { None }
    }
}

/// A rule of `access_control` or of an authorization policy.
pub struct Rule<'a> {
    pub policy: Policy,
    /// The keys that limit the rule to some requests, such as `networks`.
    pub conditions: Vec<&'a str>,
    pub location: String,
    subjects: Vec<Subject<'a>>,
}

impl<'a> Rule<'a> {
    /// Reads a rule. Every key that is not known to be harmless counts as a condition.
    pub fn read(rule: Field<'a>, default: Option<Policy>) -> Result<Self, Note> {
        let mut subjects = Vec::new();
        for alternative in rule.get("subject")?.items() {
            subjects.push(match alternative.text_list()?[..] {
                [text] => match text.split_once(':') {
                    Some(("user", name)) => Subject::User(name.trim()),
                    Some(("group", name)) => Subject::Group(name.trim()),
                    _ => Subject::Other,
                },
                _ => Subject::Other,
            });
        }
        let is_condition = |field: &Field<'_>| {
            !["domain", "domain_regex", "policy", "subject"].contains(&field.key()) && !field.items().is_empty()
        };
        let conditions = rule.entries()?.into_iter().filter(is_condition).map(Field::key).collect();
        Ok(Rule {
            policy: Policy::read(rule.get("policy")?, default)?,
            conditions,
            location: rule.location(),
            subjects,
        })
    }

    /// Whether the rule matches every user and every request.
    pub(crate) fn matches_everything(&self) -> bool {
        self.subjects.is_empty() && self.conditions.is_empty()
    }
}

/// Who may use an app.
#[derive(Default)]
pub struct Access<'a> {
    pub everyone: bool,
    pub groups: BTreeSet<&'a str>,
    pub denied: BTreeSet<&'a str>,
    pub second_factor: bool,
    /// Whether some of the rules required only one factor, and others two.
    pub has_mixed_factors: bool,
    /// Why the rules have no equivalent. If there is any reason, the app admits no users.
    pub problems: Vec<String>,
}

impl<'a> Access<'a> {
    /// The equivalent of these rules, followed by a default policy.
    pub(crate) fn from_rules(rules: &[&Rule<'a>], default: Policy) -> Self {
        let end = rules.iter().position(|rule| rule.matches_everything());
        let default = end.map_or(default, |end| rules[end].policy);
        let reachable = &rules[..end.unwrap_or(rules.len())];

        let mut access = Access::convert(&without_redundant_rules(reachable, default), default);
        if !access.problems.is_empty() {
            // The administrator will open the app with a rule of their own. Every denial must survive that, even one
            // that the default policy made redundant.
            access = Access { everyone: false, groups: BTreeSet::new(), ..Access::convert(reachable, default) };
        }

        // A redundant rule may still be the one that requires the second factor.
        let uses = |policy| default == policy || reachable.iter().any(|rule| rule.policy == policy);
        access.second_factor = uses(Policy::TwoFactor);
        access.has_mixed_factors = access.second_factor && uses(Policy::OneFactor);
        access
    }

    /// Converts what has an equivalent, and lists the rest as problems.
    fn convert(rules: &[&Rule<'a>], default: Policy) -> Self {
        let mut access = Access { everyone: default != Policy::Deny, ..Access::default() };
        if default == Policy::Bypass || rules.iter().any(|rule| rule.policy == Policy::Bypass) {
            access.problems.push("some of its requests need no sign-in".to_owned());
        }

        let mut subjects = 0;
        for rule in rules {
            subjects += rule.subjects.len().max(1);
            if subjects > MAX_SUBJECTS {
                access.problems.push(format!(
                    "its rules have more than {MAX_SUBJECTS} subjects, so not even denials are imported from {} onward",
                    rule.location
                ));
                break;
            }
            access.add_rule(rule);
        }

        if access.everyone {
            access.groups.clear();
        }
        access
    }

    fn add_rule(&mut self, rule: &Rule<'a>) {
        let mut problems = Vec::new();
        for subject in &rule.subjects {
            match (subject, rule.policy) {
                // A denial with a condition becomes unconditional, which is stricter.
                (Subject::User(name), Policy::Deny) => {
                    self.denied.insert(name);
                    if !self.groups.is_empty() {
                        problems.push(format!("denies {} only outside certain groups", quote_name(name)));
                    }
                }
                (Subject::User(_), _) => problems.push("admits individual users".to_owned()),
                (Subject::Group(name), Policy::Deny) => {
                    problems.push(format!("denies the group {}", quote_name(name)))
                }
                (Subject::Group(name), _) => drop(self.groups.insert(name)),
                (Subject::Other, Policy::Deny) => problems.push("denies combined subjects or a client".to_owned()),
                (Subject::Other, _) => problems.push("combines subjects, or names a client".to_owned()),
            }
        }
        if let Some(condition) = rule.conditions.first() {
            let effect = if rule.policy == Policy::Deny { "denies access depending" } else { "depends" };
            problems.push(format!("{effect} on {}", quote_name(condition)));
        }

        problems.dedup();
        if !problems.is_empty() {
            self.problems.push(format!("the rule at {} {}", rule.location, problems.join(" and ")));
        }
    }
}

/// Omits the rules that do not change who is admitted, whichever requests they match.
fn without_redundant_rules<'r, 'a>(rules: &[&'r Rule<'a>], default: Policy) -> Vec<&'r Rule<'a>> {
    let mut kept = Vec::new();
    // The groups that the later rules admit for every request.
    let mut admitted = BTreeSet::new();
    for &rule in rules.iter().rev() {
        let admits = rule.policy.requires_sign_in();
        let repeats_default = kept.is_empty() && (rule.policy == default || admits && default.requires_sign_in());
        let repeats_groups = admits
            && !rule.subjects.is_empty()
            && rule.subjects.iter().all(|subject| subject.group().is_some_and(|name| admitted.contains(&name)));
        if repeats_default || repeats_groups {
            continue;
        }

        if !admits {
            admitted.clear();
        } else if rule.conditions.is_empty() {
            admitted.extend(rule.subjects.iter().filter_map(Subject::group));
        }
        kept.push(rule);
    }
    kept.reverse();
    kept
}
