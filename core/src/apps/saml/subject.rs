//! The `NameID` by which an app identifies a user.

use std::fmt;

use super::claims::NameIdSource;
use super::xml::is_representable;
use crate::apps::AppIdentity;
use crate::state::{AppProtocol, View};

/// Why a user has no `NameID` at an app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NameIdFault {
    /// The user's email address is missing, unverified, or also verified by another user.
    NoEmail,
    /// The value cannot be sent unaltered, or the app, its `saml_name_id` or the user is unknown.
    Unusable,
    /// The user does not have this claim. Claims of groups do not count.
    MissingClaim(String),
    /// The user has several values of this claim.
    SeveralValues(String),
    /// Another user has the same value of this claim.
    SharedValue(String),
}

impl NameIdFault {
    /// The name of the claim that is at fault.
    pub fn claim(&self) -> Option<&str> {
        match self {
            Self::MissingClaim(claim) | Self::SeveralValues(claim) | Self::SharedValue(claim) => Some(claim),
            Self::NoEmail | Self::Unusable => None,
        }
    }
}

impl fmt::Display for NameIdFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoEmail => f.write_str("the NameID is the email address: give the user a unique, verified address"),
            Self::Unusable => {
                f.write_str("the user's NameID cannot be sent: remove surrounding spaces and unprintable characters")
            }
            Self::MissingClaim(claim) => {
                write!(f, "the NameID claim {claim} is missing: set it as a custom claim of the user")
            }
            Self::SeveralValues(claim) => write!(f, "the NameID claim {claim} has several values: keep only one"),
            Self::SharedValue(claim) => {
                write!(f, "the NameID claim {claim} has the same value for another user: make it unique")
            }
        }
    }
}

/// The `NameID` of the user with this key at a SAML app. This is not an access check: see [`View::may_use_after`].
///
/// # Errors
/// The reason why the user gets no assertion, unless the app requests a transient `NameID`.
pub fn name_id(view: &View, app: &str, user: &str) -> Result<String, NameIdFault> {
    let client = view.app_using(AppProtocol::Saml, app).ok_or(NameIdFault::Unusable)?;
    let identity = AppIdentity::for_user(view, client, user).ok_or(NameIdFault::Unusable)?;
    let value = match NameIdSource::for_client(client).ok_or(NameIdFault::Unusable)? {
        NameIdSource::Sub => identity.subject(view, app, user),
        NameIdSource::Username => identity.name.to_owned(),
        NameIdSource::Email => identity.email.ok_or(NameIdFault::NoEmail)?.to_owned(),
        NameIdSource::Claim => unique_claim_value(view, user, client.name_id_claim().unwrap_or_default())?,
    };
    is_representable(&value).then_some(value).ok_or(NameIdFault::Unusable)
}

/// Uniqueness is checked at each sign-in, because nodes can accept the same value for two users concurrently.
fn unique_claim_value(view: &View, user: &str, claim: &str) -> Result<String, NameIdFault> {
    match view.user(user).map(|user| user.profile.claim_values(claim)).unwrap_or_default() {
        [] => Err(NameIdFault::MissingClaim(claim.to_owned())),
        [value] if value.is_empty() => Err(NameIdFault::MissingClaim(claim.to_owned())),
        // Many service providers trim the value.
        [value] if value.trim() != value => Err(NameIdFault::Unusable),
        [value] if view.other_user_has_claim(claim, value, user) => Err(NameIdFault::SharedValue(claim.to_owned())),
        [value] => Ok(value.clone()),
        _ => Err(NameIdFault::SeveralValues(claim.to_owned())),
    }
}
