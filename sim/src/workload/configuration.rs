//! The node options that workload operations require.

use symbolon_core::config::{Config, Registration, Upstream};
use symbolon_core::crypto::JwsAlgorithm;

use super::population::{ADMINS, HELPERS, WIKI};
use super::sequences::Sequence;
use crate::environment::directory::SUPPORT_GROUP;
use crate::plan::{Plan, StepAction};

pub(super) const PROVIDER: &str = "sso";
/// The provider's group that is mapped to the administrators.
pub(super) const UPSTREAM_ADMIN_GROUP: &str = "operators";
pub(super) const DIRECTORY: &str = "directory";
pub(super) const KERBEROS_REALM: &str = "ISSUER.EXAMPLE";
/// The group of the directory users whom an HBAC rule allows.
pub(super) const HBAC_GROUP: &str = "hbac-users";

/// Turns on the options that the plan's operations use.
pub(crate) fn configure(plan: &Plan, config: &mut Config) {
    config.helper_group = HELPERS.into();
    config.certificates_at = Some("https://certificates.issuer.example".into());
    config.registration = Registration::Token;
    config.tokens.password_login = WIKI.into();

    let mut provider = upstream_settings(PROVIDER);
    provider.groups.push((UPSTREAM_ADMIN_GROUP.into(), ADMINS.into()));
    config.upstreams = vec![provider];

    // As on a real node, the directory's issuer is its name.
    let directory =
        Upstream { issuer: DIRECTORY.into(), kerberos_realm: KERBEROS_REALM.into(), ..upstream_settings(DIRECTORY) };
    config.directory = Some(directory.with_hbac_group(HBAC_GROUP));

    // Recipes require RS256.
    if performs(plan, "connect-recipe") {
        config.tokens.id_token_algorithms.insert(JwsAlgorithm::Rs256);
    }
}

fn performs(plan: &Plan, operation: &str) -> bool {
    plan.steps().any(|step| match &step.verb {
        StepAction::Perform(step) => step.name == operation,
        StepAction::RunSequence(step) => Sequence::find_by_name(&step.name).is_some_and(|it| it.runs(operation)),
        _ => false,
    })
}

fn upstream_settings(name: &str) -> Upstream {
    Upstream {
        name: name.into(),
        title: String::new(),
        issuer: format!("https://{name}.example"),
        client_id: "symbolon".into(),
        client_secret: "a secret".to_owned().into(),
        adds_users: true,
        trusts_email: true,
        groups_claim: "groups".into(),
        groups: vec![(SUPPORT_GROUP.into(), HELPERS.into())],
        ..Upstream::default()
    }
}
