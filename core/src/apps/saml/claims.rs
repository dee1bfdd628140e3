//! The content of an assertion: the user's `NameID`, the attributes and the authentication context.
//!
//! A request can select any context that applies to the session, or its equivalent: `multipleauthn` for two factors,
//! `Password` for a password, and `urn:federation:authentication:windows` for Kerberos.
//!
//! In a person's name, characters that XML cannot represent become U+FFFD. `mod_auth_mellon` passes `&`, `<` and `>` in
//! values to the application as XML entities.

use std::collections::BTreeSet;

use super::EMAIL_FORMAT;
use super::xml::is_representable;
use crate::apps::AppIdentity;
use crate::fault::Invalid;
use crate::login::Session;
use crate::login::session::amr;
use crate::state::{Client, View};

pub(super) const TRANSIENT_FORMAT: &str = "urn:oasis:names:tc:SAML:2.0:nameid-format:transient";
const PERSISTENT_FORMAT: &str = "urn:oasis:names:tc:SAML:2.0:nameid-format:persistent";
const UNSPECIFIED_FORMAT: &str = "urn:oasis:names:tc:SAML:1.1:nameid-format:unspecified";
/// The standard does not define this URI, but apps send it for [`UNSPECIFIED_FORMAT`].
const UNSPECIFIED_ALIAS: &str = "urn:oasis:names:tc:SAML:2.0:nameid-format:unspecified";

const ATTRIBUTE_SOURCES: [&str; 7] = ["sub", "username", "name", "given_name", "family_name", "email", "groups"];
const CLAIM_PREFIX: &str = "claim:";
pub(super) const DEFAULT_ATTRIBUTES: [&str; 4] = ["username", "name", "email", "groups"];

const MULTI_FACTOR_CLASSES: [&str; 2] =
    ["https://refeds.org/profile/mfa", "http://schemas.microsoft.com/claims/multipleauthn"];
const PASSWORD_CLASSES: [&str; 2] = [
    "urn:oasis:names:tc:SAML:2.0:ac:classes:PasswordProtectedTransport",
    "urn:oasis:names:tc:SAML:2.0:ac:classes:Password",
];
const KERBEROS_CLASSES: [&str; 2] =
    ["urn:oasis:names:tc:SAML:2.0:ac:classes:Kerberos", "urn:federation:authentication:windows"];
const UNSPECIFIED_CONTEXT: &str = "urn:oasis:names:tc:SAML:2.0:ac:classes:unspecified";

/// The value that identifies users to an app.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameIdSource {
    /// The subject identifier, which never changes.
    Sub,
    /// The username.
    Username,
    /// The verified email address.
    Email,
    /// The user's own value of [`Client::name_id_claim`].
    Claim,
}

impl NameIdSource {
    /// The app's `saml_name_id`; `None` if this build does not know the value.
    pub fn for_client(client: &Client) -> Option<NameIdSource> {
        match client.saml_name_id.as_deref() {
            None | Some("sub") => Some(NameIdSource::Sub),
            Some("username") => Some(NameIdSource::Username),
            Some("email") => Some(NameIdSource::Email),
            Some(_) => client.name_id_claim().map(|_| NameIdSource::Claim),
        }
    }

    /// The `NameID` format, unless a request asks for another.
    pub fn format(self) -> &'static str {
        match self {
            NameIdSource::Sub | NameIdSource::Claim => PERSISTENT_FORMAT,
            NameIdSource::Username => UNSPECIFIED_FORMAT,
            NameIdSource::Email => EMAIL_FORMAT,
        }
    }

    /// The format for a request's `NameIDPolicy`; `None` if the policy cannot be met. Users can edit requests, so a
    /// request never selects another source: one user's email address could equal another's username.
    pub(super) fn negotiate_format(self, requested: Option<&str>) -> Option<&'static str> {
        match requested {
            None | Some(UNSPECIFIED_FORMAT | UNSPECIFIED_ALIAS) => Some(self.format()),
            Some(EMAIL_FORMAT) if self == NameIdSource::Claim => Some(EMAIL_FORMAT),
            Some(other) => [self.format(), PERSISTENT_FORMAT, TRANSIENT_FORMAT].into_iter().find(|it| *it == other),
        }
    }
}

/// The name and the source of each attribute that an app receives.
pub fn attribute_mapping(client: &Client) -> Vec<(&str, &str)> {
    match &client.saml_attributes {
        Some(entries) => entries.iter().map(|entry| split_mapping(entry)).collect(),
        None => DEFAULT_ATTRIBUTES.map(split_mapping).into(),
    }
}

/// An entry is `NAME=SOURCE`, or a source that is also the name.
fn split_mapping(entry: &str) -> (&str, &str) {
    entry.rsplit_once('=').unwrap_or((entry.strip_prefix(CLAIM_PREFIX).unwrap_or(entry), entry))
}

pub(super) fn check_mapping(entries: &[String]) -> Result<(), Invalid> {
    let mut names = BTreeSet::new();
    for entry in entries {
        let (name, source) = split_mapping(entry);
        let is_source =
            ATTRIBUTE_SOURCES.contains(&source) || source.strip_prefix(CLAIM_PREFIX).is_some_and(|it| !it.is_empty());
        let problem = if !is_source || name.is_empty() || name.trim() != name || !is_representable(name) {
            let sources = ATTRIBUTE_SOURCES.join(", ");
            format!(
                "{entry:?} is not a valid attribute: use NAME=SOURCE, with claim:CLAIM or one of these sources: {sources}"
            )
        } else if !names.insert(name) {
            format!("the attribute {name:?} is listed more than once")
        } else {
            continue;
        };
        return Err(Invalid::new("saml_attributes", problem));
    }
    Ok(())
}

/// The attributes of a user that have values. Apps may base decisions on any value except a person's name, so values
/// that XML cannot represent are left out instead of being altered.
pub(super) fn user_attributes<'a>(
    view: &View,
    client: &'a Client,
    user: &str,
    identity: &AppIdentity<'_>,
    sub: &str,
) -> Vec<(&'a str, Vec<String>)> {
    let profile = view.user(user).map(|user| user.profile);
    let claims = view.claims_of(user);
    let values = |source: &str| -> Vec<String> {
        let exact: Vec<&str> = match source {
            "name" => return vec![identity.display_name.to_owned()],
            "given_name" => return profile.and_then(|it| it.given_name.clone()).into_iter().collect(),
            "family_name" => return profile.and_then(|it| it.family_name.clone()).into_iter().collect(),
            "sub" => vec![sub],
            "username" => vec![identity.name],
            "email" => identity.email.into_iter().collect(),
            "groups" => identity.groups.iter().copied().collect(),
            other => {
                let claim = other.strip_prefix(CLAIM_PREFIX).and_then(|name| claims.get(name));
                claim.into_iter().flatten().map(String::as_str).collect()
            }
        };
        exact.into_iter().filter(|value| is_representable(value)).map(str::to_owned).collect()
    };
    let all = attribute_mapping(client).into_iter().map(|(name, source)| (name, values(source)));
    all.filter(|(_, values)| !values.is_empty()).collect()
}

/// The authentication context classes that a request can ask for.
pub(super) fn context_classes() -> impl Iterator<Item = &'static str> {
    MULTI_FACTOR_CLASSES.into_iter().chain(PASSWORD_CLASSES).chain(KERBEROS_CLASSES).chain([UNSPECIFIED_CONTEXT])
}

/// Whether two factors meet a request for these classes, and a password alone does not.
pub(super) fn needs_two_factors(requested: &[&str]) -> bool {
    requested.iter().any(|class| MULTI_FACTOR_CLASSES.contains(class))
        && !requested.iter().any(|class| PASSWORD_CLASSES.contains(class) || *class == UNSPECIFIED_CONTEXT)
}

/// The class that describes a session, preferably one of the `requested` ones; `None` if the request cannot be met.
///
/// Many libraries request a password by default. That is treated as a minimum, or else users with a passkey or an
/// upstream account could never sign in.
pub(super) fn context_class(session: &Session, requested: &[&str]) -> Option<&'static str> {
    let has_used = |wanted: &str| session.amr.iter().any(|method| method == wanted);
    let applies = |class: &&str| match *class {
        class if MULTI_FACTOR_CLASSES.contains(&class) => session.is_mfa(),
        class if PASSWORD_CLASSES.contains(&class) => has_used(amr::PASSWORD),
        class if KERBEROS_CLASSES.contains(&class) => has_used(amr::KERBEROS),
        _ => true,
    };
    let exact = context_classes().filter(applies).find(|class| requested.contains(class));
    let accepts_any = requested.is_empty() || requested.iter().any(|class| PASSWORD_CLASSES.contains(class));
    exact.or_else(|| context_classes().find(applies).filter(|_| accepts_any))
}
