//! Converts an ordered list of Authelia's rules to an access rule, if one has exactly the same effect.
//!
//! In Authelia, the first rule that matches a user decides. An access rule admits all users or some groups, except for
//! denied users, and requires a second factor of all of them or of none.

use std::collections::BTreeSet;

use symbolon_api::import::Note;

use super::field::Field;

/// The maximum number of subjects in the rules of one app.
pub const MAX_SUBJECTS: usize = 256;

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
}

/// One of the alternatives in a rule's `subject`.
enum Subject<'a> {
    User(&'a str),
    Group(&'a str),
    /// A client, or several conditions that must all apply.
    Other,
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
    pub fn matches_everything(&self) -> bool {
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
    /// Why the rules have no equivalent. The app then admits no users.
    pub inexpressible: Option<String>,
}

impl<'a> Access<'a> {
    /// The equivalent of these rules, followed by a default policy.
    pub fn from_rules(rules: &[&Rule<'a>], default: Policy) -> Self {
        let end = rules.iter().position(|rule| rule.matches_everything());
        let default = end.map_or(default, |end| rules[end].policy);
        let mut rules = &rules[..end.unwrap_or(rules.len())];
        // A last rule with the default policy changes nothing, whichever requests it matches.
        while let [earlier @ .., last] = rules
            && last.policy == default
        {
            rules = earlier;
        }
        let uses = |policy| default == policy || rules.iter().any(|rule| rule.policy == policy);
        let access = match Access::convert(rules, default) {
            _ if uses(Policy::Bypass) => Err("some of its requests need no sign-in".to_owned()),
            Ok(_) if uses(Policy::OneFactor) && uses(Policy::TwoFactor) => {
                Err("only some of its users need a second factor".to_owned())
            }
            access => access,
        };
        let access = access.unwrap_or_else(|reason| Access { inexpressible: Some(reason), ..Access::default() });
        Access { second_factor: uses(Policy::TwoFactor), ..access }
    }

    fn convert(rules: &[&Rule<'a>], default: Policy) -> Result<Self, String> {
        if rules.iter().map(|rule| rule.subjects.len()).sum::<usize>() > MAX_SUBJECTS {
            return Err(format!("its rules have more than {MAX_SUBJECTS} subjects"));
        }
        let mut access = Access { everyone: default != Policy::Deny, ..Access::default() };
        for rule in rules {
            let refuse = |problem: &str| Err(format!("the rule at {} {problem}", rule.location));
            if let Some(condition) = rule.conditions.first() {
                return refuse(&format!("depends on {}", crate::representable::quote_name(condition)));
            }
            for subject in &rule.subjects {
                match (subject, rule.policy) {
                    (Subject::User(_), Policy::Deny) if !access.groups.is_empty() => {
                        return refuse("denies a user only outside certain groups");
                    }
                    (Subject::User(name), Policy::Deny) => drop(access.denied.insert(name)),
                    (Subject::User(_), _) => return refuse("admits individual users"),
                    (Subject::Group(_), Policy::Deny) => return refuse("denies a group"),
                    (Subject::Group(name), _) => drop(access.groups.insert(name)),
                    (Subject::Other, _) => return refuse("combines subjects, or names a client"),
                }
            }
        }
        if access.everyone {
            access.groups.clear();
        }
        Ok(access)
    }
}
