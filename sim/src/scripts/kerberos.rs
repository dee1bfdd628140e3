//! A scripted test in which the directory's host-based access control (HBAC) rules change.

use symbolon_core::admin::{ClientOptions, CreateClientWithOptions, new_client};
use symbolon_core::config::Upstream;
use symbolon_core::oauth::Authorize;

use super::authorization::{authorization_params, response_param};
use super::request::Request;
use super::*;
use crate::environment::kerberos::USERS;

pub(super) const REALM: &str = "ISSUER.EXAMPLE";
const HBAC_GROUP: &str = "hbac-users";
const REDIRECT_URI: &str = "https://portal.example/back";

pub(super) fn directory_settings() -> Upstream {
    // As on a real node, the directory's issuer is its name.
    let issuer = providers::DIRECTORY.into();
    Upstream { issuer, kerberos_realm: REALM.into(), ..providers::upstream_settings(providers::DIRECTORY) }
        .with_hbac_group(HBAC_GROUP)
}

impl Probe {
    /// Whether an authorization request from a browser with this session cookie results in a code.
    pub(super) fn issues_code_for_cookie(&self, request: &Request, cookie: &str) -> bool {
        response_param(&self.evaluate(Authorize::new(&request.query(), Some(cookie.to_owned().into()))), "code")
            .is_some()
    }
}

impl ScriptRunner {
    /// Registers an app for the users whom the HBAC rules allow, and returns its authorization request.
    pub(super) async fn add_hbac_app(&self) -> Result<Request> {
        let profile =
            json!({ "client_name": "Portal", "token_endpoint_auth_method": "none", "redirect_uris": [REDIRECT_URI] });
        let id = Some(format!("portal-{}", self.ledger.script_count));
        let given = ClientOptions { id, rule: json!({ "for": [HBAC_GROUP] }), ..ClientOptions::default() };
        Ok(authorization_params(
            self.request(CreateClientWithOptions(new_client(&profile)?, given)).await?.id,
            REDIRECT_URI,
            "openid",
        ))
    }

    pub(crate) async fn change_hbac_rules(&mut self) -> Result<()> {
        use DirectoryState::*;
        let mut cookies = Vec::new();
        for user in USERS {
            cookies.push(self.sign_in_to_directory(user).await?.cookie);
        }
        let request = self.add_hbac_app().await?;
        for state in [HbacRuleDisabled, Normal, HbacRulesHidden, Normal] {
            self.recheck_with(state).await?;
            for cookie in &cookies {
                ensure!(self.probe().accepts_cookie(cookie), "a change of the HBAC rules signed a user out");
                match (self.probe().issues_code_for_cookie(&request, cookie), state) {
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
