//! The simulated Kerberos realm and HBAC rules, and the operation in which those rules change.

use std::collections::BTreeSet;

use symbolon_core::admin::{ClientOptions, CreateClientWithOptions, new_client};
use symbolon_core::config::Upstream;
use symbolon_core::login::hbac::{HbacRequest, HbacRule, HbacSelector};
use symbolon_core::oauth::Authorize;
use symbolon_core::request::DirectoryResponse;

use super::authorization::{parameters, response_param};
use super::request::Request;
use super::*;

pub(super) const REALM: &str = "ISSUER.EXAMPLE";
/// The directory users who have a principal. An HBAC rule allows both, and they are in no other group.
pub(super) const USERS: [&str; 2] = ["porter", "warden"];
const HBAC_GROUP: &str = "hbac-users";
const REDIRECT_URI: &str = "https://portal.example/back";

pub(super) fn directory_settings() -> Upstream {
    Upstream { kerberos_realm: REALM.into(), ..providers::settings(providers::DIRECTORY) }.with_hbac_group(HBAC_GROUP)
}

/// The contents of a valid ticket for this principal.
pub(super) fn ticket(principal: &str) -> Vec<u8> {
    format!("[valid for {principal}]").into_bytes()
}

/// The principal of the valid ticket in a token, if it has one.
pub fn ticket_owner(token: &[u8]) -> Option<String> {
    Some(String::from_utf8_lossy(token).split_once("[valid for ")?.1.split_once(']')?.0.to_owned())
}

/// Finds a user by the name in a principal. Like `sAMAccountName`, the directory's attribute has no realm.
pub(super) fn by_principal(principal: &str) -> DirectoryResponse {
    let name = principal.split('@').next().filter(|name| USERS.contains(name));
    name.map_or(DirectoryResponse::Nobody, |name| entry(name, DirectoryState::Normal))
}

/// The directory's entry for one of [`USERS`].
pub(super) fn entry(name: &str, state: DirectoryState) -> DirectoryResponse {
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

impl Probe {
    /// Whether an authorization request from a browser with this session cookie results in a code.
    pub(super) fn authorizes(&self, request: &Request, cookie: &str) -> bool {
        response_param(&self.ask(Authorize::new(&request.query(), Some(cookie.to_owned().into()))), "code").is_some()
    }
}

impl ScriptRunner {
    /// Registers an app for the users whom the HBAC rules allow, and returns its authorization request.
    pub(super) async fn add_portal(&self) -> Result<Request> {
        let profile =
            json!({ "client_name": "Portal", "token_endpoint_auth_method": "none", "redirect_uris": [REDIRECT_URI] });
        let id = Some(format!("portal-{}", self.ledger.script_count));
        let given = ClientOptions { id, rule: json!({ "for": [HBAC_GROUP] }), ..ClientOptions::default() };
        Ok(parameters(
            self.ask(CreateClientWithOptions(new_client(&profile)?, given)).await?.id,
            REDIRECT_URI,
            "openid",
        ))
    }

    pub async fn change_hbac_rules(&mut self) -> Result<()> {
        use DirectoryState::*;
        let mut cookies = Vec::new();
        for user in USERS {
            cookies.push(self.sign_in_to_directory(user).await?.cookie);
        }
        let request = self.add_portal().await?;
        for state in [HbacRuleDisabled, Normal, HbacRulesHidden, Normal] {
            self.recheck_with(state).await?;
            for cookie in &cookies {
                ensure!(self.probe().accepts_cookie(cookie), "a change of the HBAC rules signed a user out");
                match (self.probe().authorizes(&request, cookie), state) {
                    (false, Normal) => bail!("a user has no access, although an HBAC rule allows it"),
                    (true, HbacRuleDisabled) => bail!("a user has access through a disabled HBAC rule"),
                    (true, HbacRulesHidden) => bail!("a user keeps access, although no HBAC rule is readable"),
                    _ => {}
                }
            }
        }
        Ok(())
    }
}
