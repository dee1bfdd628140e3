//! The simulated LDAP directory and its faults.

use serde_json::json;
use symbolon_core::login::{DirectoryAccount, DirectoryBatch, ExternalIdentity};
use symbolon_core::request::{DirectoryQuery, DirectoryResponse};

use super::kerberos;

pub(crate) const DIRECTORY_PASSWORD: &str = "directory user password";
/// The only group of the upstream provider that is mapped to a local group. Its members become helpers.
pub(crate) const SUPPORT_GROUP: &str = "support";

/// The user whose directory account changes, and one whose account stays.
pub(crate) const EMPLOYEE: &str = "employee";
pub(crate) const COLLEAGUE: &str = "colleague";
/// The users whom the workload imports with a second factor.
pub(crate) const MIGRATED_USERS: &[&str] = &["mara", "milo"];

/// The directory of simulated nodes. It knows `clerk`, and `retired`, whose account has ended. Like many real ones, it
/// reports success for an empty password (RFC 4513, section 5.1.2).
pub fn directory_response(query: &DirectoryQuery) -> DirectoryResponse {
    let name = match query {
        DirectoryQuery::Password { username, password } if [DIRECTORY_PASSWORD, ""].contains(&password.as_str()) => {
            username
        }
        DirectoryQuery::Password { .. } => return DirectoryResponse::Nobody,
        DirectoryQuery::Named { username: name } | DirectoryQuery::Person { subject: name } => name,
        DirectoryQuery::Principal { principal } => return kerberos::find_by_principal(principal),
    };
    let claim = match name.as_str() {
        "clerk" => ("preferred_username".to_owned(), json!(name)),
        name if MIGRATED_USERS.contains(&name) => ("preferred_username".to_owned(), json!(name)),
        "retired" => (ExternalIdentity::DENIAL_CLAIM.to_owned(), json!(ExternalIdentity::HAS_ENDED)),
        name if kerberos::USERS.contains(&name) => return kerberos::directory_entry(name, DirectoryState::Normal),
        _ => return employee_entry(name),
    };
    DirectoryResponse::Person { subject: name.clone(), claims: [claim].into_iter().collect() }
}

/// The condition of the simulated directory. Between operations it is normal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum DirectoryState {
    #[default]
    Normal,
    Unreachable,
    /// Searches succeed, but omit two users.
    Partial,
    /// Searches succeed, but return no one.
    Empty,
    EmployeeLeftGroup,
    EmployeeLocked,
    EmployeeRemoved,
    HbacRuleDisabled,
    HbacRulesHidden,
}

impl DirectoryState {
    pub(crate) fn respond_to_query(self, query: &DirectoryQuery) -> DirectoryResponse {
        use DirectoryState::*;
        let DirectoryResponse::Person { subject, mut claims } = directory_response(query) else {
            return DirectoryResponse::Nobody;
        };
        match (self, subject.as_str()) {
            (Unreachable, _) => return DirectoryResponse::Silent,
            (Empty, _) | (Partial, EMPLOYEE | COLLEAGUE) | (EmployeeLocked | EmployeeRemoved, EMPLOYEE) => {
                return DirectoryResponse::Nobody;
            }
            (EmployeeLeftGroup, EMPLOYEE) => claims["groups"] = json!([]),
            (_, name) if kerberos::USERS.contains(&name) => return kerberos::directory_entry(name, self),
            _ => {}
        }
        DirectoryResponse::Person { subject, claims }
    }

    /// The response to an account scan; `None` during an outage.
    pub(crate) fn respond_to_scan(self, subjects: &[String]) -> Option<DirectoryBatch> {
        let account =
            |subject: &String| match self.respond_to_query(&DirectoryQuery::Person { subject: subject.clone() }) {
                DirectoryResponse::Person { claims, .. } => {
                    Some((subject.clone(), DirectoryAccount::Active(Some(claims))))
                }
                _ if self == DirectoryState::EmployeeLocked => Some((subject.clone(), DirectoryAccount::Locked)),
                _ => None,
            };
        let accounts = subjects.iter().filter_map(account).collect();
        let batch = DirectoryBatch { accounts, is_directory_empty: self == DirectoryState::Empty };
        (self != DirectoryState::Unreachable).then_some(batch)
    }
}

/// The directory's entry for the employee or the colleague. Both are in the group that maps to the help desk.
fn employee_entry(name: &str) -> DirectoryResponse {
    let claims = [("preferred_username".to_owned(), json!(name)), ("groups".to_owned(), json!([SUPPORT_GROUP]))];
    match name {
        EMPLOYEE | COLLEAGUE => {
            DirectoryResponse::Person { subject: name.to_owned(), claims: claims.into_iter().collect() }
        }
        _ => DirectoryResponse::Nobody,
    }
}
