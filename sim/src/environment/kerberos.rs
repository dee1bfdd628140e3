//! The simulated Kerberos realm and its HBAC rules.

use std::collections::BTreeSet;

use serde_json::json;
use symbolon_core::config::Upstream;
use symbolon_core::login::hbac::{HbacRequest, HbacRule, HbacSelector};
use symbolon_core::request::DirectoryResponse;

use super::directory::DirectoryState;

/// The directory users who have a principal. An HBAC rule allows both, and they are in no other group.
pub(crate) const USERS: [&str; 2] = ["porter", "warden"];

/// The contents of a valid ticket for this principal.
pub(crate) fn ticket(principal: &str) -> Vec<u8> {
    format!("[valid for {principal}]").into_bytes()
}

/// The principal of the valid ticket in a token, if it has one.
pub(crate) fn ticket_owner(token: &[u8]) -> Option<String> {
    Some(String::from_utf8_lossy(token).split_once("[valid for ")?.1.split_once(']')?.0.to_owned())
}

/// Finds a user by the name in a principal. Like `sAMAccountName`, the directory's attribute has no realm.
pub(super) fn find_by_principal(principal: &str) -> DirectoryResponse {
    let name = principal.split('@').next().filter(|name| USERS.contains(name));
    name.map_or(DirectoryResponse::Nobody, |name| directory_entry(name, DirectoryState::Normal))
}

/// The directory's entry for one of [`USERS`].
pub(super) fn directory_entry(name: &str, state: DirectoryState) -> DirectoryResponse {
    let rule = HbacRule {
        is_enabled: state != DirectoryState::HbacRuleDisabled,
        users: HbacSelector::Listed(["guards"].into()),
        hosts: HbacSelector::Listed(["issuer.example"].into()),
        services: HbacSelector::All,
    };
    let rules = Vec::from_iter((state != DirectoryState::HbacRulesHidden).then_some(rule));
    let (user, host) = (BTreeSet::from([name, "guards"]), BTreeSet::from(["issuer.example"]));
    let is_allowed = HbacRequest { user: &user, host: &host, service: &BTreeSet::new() }.is_allowed_by(&rules);
    let groups = Vec::from_iter(is_allowed.then_some(Upstream::HBAC));
    let claims = [("preferred_username".to_owned(), json!(name)), ("groups".to_owned(), json!(groups))];
    DirectoryResponse::Person { subject: name.to_owned(), claims: claims.into_iter().collect() }
}
