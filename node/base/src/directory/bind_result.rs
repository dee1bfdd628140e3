//! Interprets the result of an LDAP bind. Only a user who entered the correct password learns why they cannot sign
//! in.

use ldap3::LdapResult;
use ldap3::asn1::{PL, parse_tag};

/// The LDAP control in which servers report the status of a password (draft-behera-ldap-password-policy, section 6).
pub(super) const PASSWORD_POLICY_OID: &str = "1.3.6.1.4.1.42.2.27.8.5.1";
/// Netscape's older control: the password has expired, or was reset by an administrator.
const PASSWORD_EXPIRED_OID: &str = "2.16.840.1.113730.3.4.4";

/// Result codes of a bind that reject the user: inappropriateAuthentication, invalidCredentials, and the codes that
/// servers return for locked accounts or expired passwords. All other codes are server errors.
const REJECTION_CODES: &[u32] = &[19, 48, 49, 50, 53];

/// The outcome of a bind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum BindOutcome {
    #[error("the password is correct")]
    Accepted,
    /// The password is right, and has to be changed before it is used.
    #[error("the password must be changed")]
    MustChange,
    /// The password is right, and the account is disabled or has expired.
    #[error("the account is disabled or has expired")]
    Inactive,
    /// The password is wrong, or the server does not reveal whether it is correct.
    #[error("invalid credentials")]
    Refused,
}

/// Interprets the response to a bind.
///
/// # Errors
/// The server failed without checking the password.
pub(super) fn interpret_bind(result: &LdapResult) -> Result<BindOutcome, String> {
    let has_expired = result.ctrls.iter().any(|control| match control.1.ctype.as_str() {
        PASSWORD_POLICY_OID => {
            control.1.val.as_deref().and_then(policy_error).is_some_and(|error| [0, 2].contains(&error))
        }
        PASSWORD_EXPIRED_OID => true,
        _ => false,
    });
    match result.rc {
        0 | 49 if has_expired => Ok(BindOutcome::MustChange),
        0 => Ok(BindOutcome::Accepted),
        49 => Ok(from_diagnostic(&result.text)),
        // strongerAuthRequired and confidentialityRequired
        8 | 13 => {
            Err("the server accepts passwords only over TLS: remove directory.plain, or use ldaps://".to_owned())
        }
        code if REJECTION_CODES.contains(&code) => Ok(BindOutcome::Refused),
        code => Err(format!("the bind failed with LDAP result code {code}")),
    }
}

/// Active Directory gives the reason as a Windows error in the text: `…, data 773, v1db1`. It returns the four codes
/// matched here only if the password is right.
fn from_diagnostic(text: &str) -> BindOutcome {
    let data = text.split_once("data ").map(|(_, rest)| rest.split([',', ' ']).next().unwrap_or_default());
    match data {
        Some("532" | "773") => BindOutcome::MustChange,
        Some("533" | "701") => BindOutcome::Inactive,
        _ => BindOutcome::Refused,
    }
}

/// The error in the control's answer: 0 is passwordExpired, 1 accountLocked, 2 changeAfterReset. A lock is reported for
/// any password, so it proves nothing about the password.
fn policy_error(value: &[u8]) -> Option<u8> {
    let (_, answer) = parse_tag(value).ok()?;
    let PL::C(parts) = answer.payload else { return None };
    parts.into_iter().find(|part| part.id == 1).and_then(|part| match part.payload {
        PL::P(error) => error.last().copied(),
        PL::C(_) => None,
    })
}
