//! Updates an account's attributes. It reads the account first, and sends only those that differ.
//!
//! Apps split names, return placeholders and omit what they do not store. The ledger therefore keeps a fingerprint of
//! each *tolerated* difference, which consists of the desired and the returned value. The attribute is sent again only
//! when one of the two changes.

use serde_json::{Value as Json, json};

use super::desired::DesiredAccount;
use super::scim::{self, ScimError, ScimRequest, ScimResult, USERS};
use super::{Preset, digest};
use crate::state::ProvisionedUser;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Attribute {
    UserName,
    ExternalId,
    DisplayName,
    GivenName,
    FamilyName,
    Email,
}

impl Attribute {
    pub const ALL: [Attribute; 6] = [
        Attribute::UserName,
        Attribute::ExternalId,
        Attribute::DisplayName,
        Attribute::GivenName,
        Attribute::FamilyName,
        Attribute::Email,
    ];

    fn path(self) -> &'static str {
        match self {
            Attribute::UserName => "userName",
            Attribute::ExternalId => "externalId",
            Attribute::DisplayName => "displayName",
            Attribute::GivenName => "name.givenName",
            Attribute::FamilyName => "name.familyName",
            Attribute::Email => "emails",
        }
    }

    /// The path to try if the app does not support the usual one.
    fn alternative_path(self) -> Option<&'static str> {
        match self {
            Attribute::DisplayName => Some("name.formatted"),
            Attribute::Email => Some("emails[primary eq true].value"),
            _ => None,
        }
    }

    /// The desired value, and the one that the app has returned.
    fn values<'a>(self, desired: &'a DesiredAccount, user: &'a Json) -> (Option<&'a str>, Option<&'a str>) {
        if self != Attribute::Email {
            let wanted = desired.attributes().find(|(path, _)| *path == self.path());
            return (wanted.map(|(_, value)| value), scim::text(user, self.path()));
        }
        let wanted = desired.email.as_deref();
        let equal = scim::addresses(user).find(|found| wanted.is_some_and(|it| scim::is_same_name(found, it)));
        (wanted, equal.or_else(|| scim::addresses(user).next()))
    }

    fn fingerprint(self, desired: &DesiredAccount, user: &Json) -> u64 {
        let (wanted, found) = self.values(desired, user);
        digest(&[self.path(), wanted.unwrap_or_default(), found.unwrap_or_default()])
    }

    fn operation(self, desired: &DesiredAccount, uses_alternative: bool) -> Json {
        match (self.values(desired, &Json::Null).0, self.alternative_path().filter(|_| uses_alternative)) {
            (None, _) => json!({ "op": "remove", "path": self.path() }),
            (Some(value), Some(path)) => scim::replace(path, &json!(value)),
            (Some(value), None) if self == Attribute::Email => scim::replace(self.path(), &scim::email_list(value)),
            (Some(value), None) => scim::replace(self.path(), &json!(value)),
        }
    }
}

/// The attributes to send.
fn differing(preset: &Preset, record: &ProvisionedUser, desired: &DesiredAccount, user: &Json) -> Vec<Attribute> {
    let differs = |attribute: &Attribute| match (attribute, attribute.values(desired, user)) {
        (Attribute::Email, (None, _)) => record.has_email,
        (_, (None, _)) => false,
        // An app that names its accounts by address would store the username as the address.
        (Attribute::UserName, (Some(wanted), Some(found)))
            if !wanted.contains('@')
                && !record.user_name.contains('@')
                && scim::addresses(user).any(|address| scim::is_same_name(address, found)) =>
        {
            false
        }
        (_, (wanted, found)) => wanted != found,
    };
    let is_tolerated =
        |it: &Attribute| record.tolerated.iter().flatten().any(|own| *own == it.fingerprint(desired, user));
    preset.updates.iter().copied().filter(|attribute| differs(attribute) && !is_tolerated(attribute)).collect()
}

/// Whether an attribute was changed in the app. One that the app does not return is not compared.
pub(super) fn has_drifted(preset: &Preset, record: &ProvisionedUser, desired: &DesiredAccount, user: &Json) -> bool {
    differing(preset, record, desired, user).into_iter().any(|attribute| {
        matches!(attribute.values(desired, user), (Some(wanted), Some(found)) if !scim::is_same_name(wanted, found))
    })
}

/// Records the account that the app has returned after a write. It tolerates all differences except the failed ones.
pub(super) fn record_result(
    preset: &Preset,
    record: &mut ProvisionedUser,
    desired: &DesiredAccount,
    user: &Json,
    failed: &[Attribute],
) {
    let is_tolerated = |attribute: &&Attribute| {
        let (wanted, found) = attribute.values(desired, user);
        wanted.is_some() && wanted != found && !failed.contains(attribute)
    };
    let tolerated =
        Vec::from_iter(preset.updates.iter().filter(is_tolerated).map(|it| it.fingerprint(desired, user)));
    record.tolerated = Some(tolerated).filter(|all| !all.is_empty());
    record.digest = failed.is_empty().then(|| desired.digest());
    if !failed.contains(&Attribute::Email) {
        record.has_email = desired.email.is_some();
    }
    if let Some(name) = desired.user_name.as_ref().filter(|_| !failed.contains(&Attribute::UserName)) {
        record.user_name.clone_from(name);
    }
}

/// One attempt to update an account. It never sets `active`, so that a stale node can send it.
#[derive(Debug)]
pub(super) struct AttributeSync {
    preset: &'static Preset,
    /// The account before the first write. `Null` if the app refuses to return it.
    original: Option<Json>,
    /// The attributes of the next write. If there are none, the account is read.
    next: Vec<Attribute>,
    uses_alternative: bool,
    /// Whether the app has rejected several attributes together, so that each is sent separately.
    is_split: bool,
    /// The latest account that the app has returned.
    user: Json,
    /// The attributes that were sent, each with its rejection.
    sent: Vec<(Attribute, Option<ScimError>)>,
}

impl AttributeSync {
    pub fn new(preset: &'static Preset) -> AttributeSync {
        AttributeSync {
            preset,
            original: None,
            next: Vec::new(),
            uses_alternative: false,
            is_split: false,
            user: Json::Null,
            sent: Vec::new(),
        }
    }

    pub fn request(&self, id: &str, desired: &DesiredAccount) -> ScimRequest {
        if self.next.is_empty() {
            return ScimRequest::read(USERS, id);
        }
        let operation = |attribute: &Attribute| {
            let is_preferred = self.preset.uses_formatted_name && *attribute == Attribute::DisplayName;
            attribute.operation(desired, self.uses_alternative || is_preferred)
        };
        ScimRequest::patch(USERS, id, &Vec::from_iter(self.next.iter().map(operation)))
    }

    /// Processes the response to the last request. Returns true once the update is complete.
    pub fn receive(
        &mut self,
        record: &mut ProvisionedUser,
        desired: &DesiredAccount,
        result: ScimResult,
    ) -> Result<bool, ScimError> {
        let (written, was_alternative) = (std::mem::take(&mut self.next), std::mem::take(&mut self.uses_alternative));
        match (&written[..], result) {
            ([], Ok(user)) => self.user = user,
            ([], Err(error)) if error.is_refusal() || error.status == 404 && self.original.is_some() => {
                self.user = Json::Null;
            }
            ([], Err(error)) | (_, Err(error @ ScimError { status: 0 | 404, .. })) => return Err(error),
            (_, Ok(user)) => {
                self.sent.extend(written.iter().map(|attribute| (*attribute, None)));
                if scim::text(&user, "userName").is_none() {
                    return Ok(false);
                }
                self.user = user;
            }
            ([one], Err(error))
                if error.suggests_alternative() && !was_alternative && self.has_alternative(*one, desired) =>
            {
                (self.next, self.uses_alternative) = (vec![*one], true);
                return Ok(false);
            }
            ([one], Err(error)) => self.sent.push((*one, Some(error))),
            (_, Err(_)) => self.is_split = true,
        }
        if self.original.is_none() {
            self.original = Some(self.user.clone());
            // If this attempt is interrupted, an outdated fingerprint must not apply when its value returns.
            let current = Attribute::ALL.map(|attribute| attribute.fingerprint(desired, &self.user));
            record.tolerated.iter_mut().for_each(|all| all.retain(|fingerprint| current.contains(fingerprint)));
        }
        let remaining = differing(self.preset, record, desired, &self.user);
        let unsent = remaining.iter().copied().filter(|it| self.sent.iter().all(|(sent, _)| sent != it));
        self.next = unsent.take(if self.is_split { 1 } else { usize::MAX }).collect();
        if !self.next.is_empty() {
            return Ok(false);
        }
        let (failed, errors): (Vec<_>, Vec<_>) =
            remaining.into_iter().filter_map(|it| Some((it, self.failure(it, desired)?))).unzip();
        record_result(self.preset, record, desired, &self.user, &failed);
        errors.into_iter().next().map_or(Ok(true), Err)
    }

    fn has_alternative(&self, attribute: Attribute, desired: &DesiredAccount) -> bool {
        attribute.alternative_path().is_some() && attribute.values(desired, &self.user).0.is_some()
    }

    /// Why an attribute that still differs is a failure. `None` if the difference is tolerated.
    fn failure(&self, attribute: Attribute, desired: &DesiredAccount) -> Option<ScimError> {
        let (_, rejection) = self.sent.iter().find(|(sent, _)| *sent == attribute)?;
        let (wanted, found) = attribute.values(desired, &self.user);
        let is_outdated = wanted.zip(found).is_some_and(|(wanted, found)| !scim::is_same_name(wanted, found));
        let problem = match rejection {
            Some(error) if error.is_no_target && wanted.is_none() => return None,
            // The username and the address identify the user at sign-in, so an outdated one is never tolerated.
            Some(error) if error.is_unsupported() => {
                let identifies_user = matches!(attribute, Attribute::UserName | Attribute::Email);
                (identifies_user && is_outdated).then_some(error.problem.as_str())?
            }
            Some(error) => error.problem.as_str(),
            // Many apps derive the parts of the name from the full name.
            None if matches!(attribute, Attribute::GivenName | Attribute::FamilyName) => return None,
            None if is_outdated && found == attribute.values(desired, self.original.as_ref()?).1 => {
                "the app accepted the request, but kept the old value; change it in the app, or select a preset"
            }
            None => return None,
        };
        Some(ScimError::new(&format!("{}: {problem}", attribute.path())))
    }
}
