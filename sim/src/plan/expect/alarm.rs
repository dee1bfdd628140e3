//! The expectation that a node raises an alarm, or does not. The product decides which alarms are raised; this module
//! knows only their codes.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use symbolon_core::replica::ReplicaAlarm;

use super::mismatch::Mismatch;
use crate::plan::hints::closest_match;

/// The alarms that the server adds to those of the replica in `/readyz`.
const SERVER_ALARMS: &[&str] = &[
    "acme_failed",
    "acme_pending",
    "audit_backlog",
    "backup_failed",
    "reload_failed",
    "certificate_ca_expired",
    "certificate_ca_expiring",
    "certificate_ca_key_missing",
    "certificate_chain",
    "certificate_ends_soon",
    "certificate_expired",
    "certificate_name",
    "certificate_not_valid_yet",
    "certificate_renewal_failed",
    "certificate_wrong_ca",
    "delivery_failing",
    "delivery_paused",
    "directory_group_missing",
    "directory_memberships_missing",
    "directory_recheck_failed",
    "directory_users_missing",
    "edit_conflict",
    "kerberos_keytab",
    "logout_failing",
    "mail_failing",
    "mail_lost",
    "name_conflict",
    "notification_failing",
    "oversized_value",
    "provider_failing",
    "provider_rule_missing",
    "provisioning_incomplete",
    "removal_unconfirmed",
    "revocation_pending",
    "saml_certificate_compromised",
    "saml_certificate_expiring",
    "saml_certificate_missing",
    "scim_requests_refused",
    "scim_token_expiring",
    "scim_token_rotation_due",
    "unlisted_proxy",
    "user_suspended",
    "cluster_key_mismatch",
];

/// Whether a node raises an alarm.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AlarmExpectation {
    /// The alarm's code, as `/readyz` reports it.
    pub id: String,
    pub is: AlarmState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AlarmState {
    Raised,
    Clear,
}

impl AlarmState {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            AlarmState::Raised => "raised",
            AlarmState::Clear => "clear",
        }
    }
}

impl AlarmExpectation {
    /// Rejects an unknown code, which would always be clear.
    pub(crate) fn validate(&self) -> Result<(), String> {
        let id = self.id.as_str();
        let mut codes = Vec::from_iter(ReplicaAlarm::ALL.iter().map(|alarm| alarm.code()));
        codes.extend(SERVER_ALARMS);
        codes.sort_unstable();

        if codes.contains(&id) {
            return Ok(());
        }
        Err(match closest_match(id, codes.iter().copied()) {
            Some(code) => format!("unknown alarm `{id}`; did you mean `{code}`?"),
            None => format!("unknown alarm `{id}`; the alarms are {}", codes.join(", ")),
        })
    }

    /// Whether a replica's view shows this alarm, so that it can be checked without HTTP.
    pub(crate) fn is_in_view(&self) -> bool {
        ReplicaAlarm::ALL.iter().any(|alarm| alarm.code() == self.id)
    }

    /// Compares the codes of a node's raised alarms with this expectation. A mismatch also lists `unready`, the reasons
    /// why the node is not ready, because a scenario's author may have taken one of them for an alarm.
    pub(crate) fn check(&self, raised: &[&str], unready: &[&str]) -> Result<(), Mismatch> {
        let mut actual: String = match (self.is, raised.contains(&self.id.as_str())) {
            (AlarmState::Raised, true) | (AlarmState::Clear, false) => return Ok(()),
            (AlarmState::Clear, true) => "it is raised".into(),
            (AlarmState::Raised, false) if raised.is_empty() => "no alarm is raised".into(),
            (AlarmState::Raised, false) => format!("the raised alarms are {}", raised.join(", ")),
        };

        if !unready.is_empty() {
            actual += &format!(", and the node is not ready ({})", unready.join(", "));
        }
        Err(self.mismatch(actual))
    }

    /// Compares the body of `/readyz` with this expectation.
    pub(crate) fn check_readyz(&self, body: &[u8]) -> Result<(), Mismatch> {
        let body: Value = serde_json::from_slice(body).unwrap_or_default();
        let alarms = body["alarms"].as_array().ok_or_else(|| self.mismatch("/readyz has no `alarms`".into()))?;
        let raised = Vec::from_iter(alarms.iter().filter_map(|alarm| alarm["name"].as_str()));

        let reasons = body["reasons"].as_array().into_iter().flatten();
        self.check(&raised, &Vec::from_iter(reasons.filter_map(|reason| reason["name"].as_str())))
    }

    fn mismatch(&self, actual: String) -> Mismatch {
        Mismatch::new(format!("alarm {} to be {}", self.id, self.is.as_str()), actual)
    }
}
