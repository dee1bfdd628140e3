//! Determines what the realm's browser flow requires of users.

use std::collections::{BTreeMap, BTreeSet};

use super::model::{Flow, Realm};

const PASSWORD_STEPS: [&str; 2] = ["auth-username-password-form", "auth-password-form"];
const SECOND_FACTOR_STEPS: [&str; 4] =
    ["auth-otp-form", "auth-conditional-otp-form", "webauthn-authenticator", "auth-recovery-authn-code-form"];
/// Steps that deny no user who has passed the others.
const NEUTRAL_STEPS: [&str; 7] = [
    "auth-cookie",
    "auth-spnego",
    "auth-username-form",
    "identity-provider-redirector",
    "organization",
    "webauthn-authenticator-passwordless",
    "allow-access-authenticator",
];
const USER_CONFIGURED_CONDITION: &str = "conditional-user-configured";

#[derive(Default)]
pub struct BrowserFlow {
    pub accepts_passwords: bool,
    /// Whether at least some users need a second factor even if they have not enrolled one.
    pub requires_second_factor: bool,
    /// Steps that may deny a user and have no equivalent, such as scripts.
    pub unknown_steps: BTreeSet<String>,
}

pub(crate) fn browser_flow(realm: &Realm) -> BrowserFlow {
    let flows: BTreeMap<&str, &Flow> = realm.authentication_flows.iter().map(|flow| (&*flow.alias, flow)).collect();
    let top = realm.browser_flow.as_deref().unwrap_or("browser");
    if top == "browser" && !flows.contains_key(top) {
        return BrowserFlow { accepts_passwords: true, ..BrowserFlow::default() };
    }
    let (mut result, mut seen, mut pending) =
        (BrowserFlow::default(), BTreeSet::new(), vec![(top, "REQUIRED", false)]);
    while let Some(entry @ (alias, requirement, is_optional)) = pending.pop() {
        let Some(flow) = flows.get(alias) else {
            result.unknown_steps.insert(alias.to_owned());
            continue;
        };
        if !seen.insert((entry.0, requirement == "CONDITIONAL", is_optional)) {
            continue;
        }
        let steps = || flow.authentication_executions.iter().filter(|step| step.requirement != "DISABLED");
        // Keycloak evaluates conditions only in conditional flows.
        let is_optional = is_optional
            || requirement == "CONDITIONAL"
                && steps().any(|step| step.authenticator.as_deref() == Some(USER_CONFIGURED_CONDITION));
        for step in steps() {
            match (step.flow_alias.as_deref(), step.authenticator.as_deref().unwrap_or_default()) {
                (Some(alias), _) => pending.push((alias, &step.requirement, is_optional)),
                (None, name) if PASSWORD_STEPS.contains(&name) => result.accepts_passwords = true,
                (None, name) if SECOND_FACTOR_STEPS.contains(&name) => {
                    result.requires_second_factor |= !is_optional && step.requirement != "OPTIONAL";
                }
                (None, name) if NEUTRAL_STEPS.contains(&name) || name.starts_with("conditional-") => {}
                (None, name) => _ = result.unknown_steps.insert(name.to_owned()),
            }
        }
    }
    result
}
