//! Finds a user's existing account in an app, and decides whether it may become theirs.

use serde_json::Value as Json;

use super::desired::record_ids;
use super::listing::{Pager, Paging};
use super::scim::{self, NO_SUCH_ID, ScimError, ScimRequest, ScimResult, USERS};
use super::{MAX_STATUS_ITEMS, Planner, TargetMark, digest};
use crate::state::provisioning::ledger_id;
use crate::state::{CollectionValue, ProvisionedUser, ProvisioningMark, ProvisioningTarget, Sub, View};

/// The error of a user whose adoption needs approval.
pub(super) const CHOSEN_NAME: &str = "the app already has an account with the name that this user chose; approve the \
                                      plan only if that account is theirs";
/// The status with which an app rejects the creation of an account that exists.
pub(super) const CONFLICT: u16 = 409;
/// Why a removal fails if a conflict has shown an account that no search finds.
pub(super) const UNLISTED: &str = "the app has an account for this user that it does not list; remove it by hand in \
                                   the app, then approve the plan to confirm the removal";

#[derive(Debug, Default)]
enum Query {
    #[default]
    ExternalId,
    /// The same search for a nonexistent ID, after the app has returned this account without its external ID.
    FilterTest(Json),
    Name,
    /// After a conflict, because the app may name its accounts by email address.
    Address,
    /// All accounts, before a removal is confirmed although the searches were not conclusive.
    All,
}

/// The result of a search.
#[derive(Debug)]
pub(super) enum Found {
    /// The app has matched this account by the external ID, which it does not return.
    Linked(Json),
    Account(Json),
    Nothing,
}

/// Searches for the account of a record that has no remote ID.
#[derive(Debug, Default)]
pub(super) struct AccountSearch {
    query: Query,
    pager: Pager,
    is_inconclusive: bool,
}

impl AccountSearch {
    pub fn request(&self, record: &ProvisionedUser) -> ScimRequest {
        self.pager.request(match self.query {
            Query::ExternalId => ScimRequest::search(USERS, "externalId", &record.external_id),
            Query::FilterTest(_) => ScimRequest::search(USERS, "externalId", NO_SUCH_ID),
            Query::Name => ScimRequest::search(USERS, "userName", &record.user_name),
            Query::Address => {
                ScimRequest::search(USERS, "userName", record.conflict_email.as_deref().unwrap_or_default())
            }
            Query::All => ScimRequest::list_users(),
        })
    }

    /// Processes the response to the last request. `None` if another request is needed.
    pub fn receive(
        &mut self,
        record: &ProvisionedUser,
        is_removal: bool,
        result: ScimResult,
    ) -> Result<Option<Found>, ScimError> {
        let list = match (&self.query, result) {
            // Not every app can filter by external ID.
            (Query::ExternalId | Query::FilterTest(_), Err(error @ ScimError { status: 400.., .. })) => {
                self.is_inconclusive = !error.is_refusal();
                return Ok(self.continue_with(Query::Name));
            }
            (Query::Name | Query::Address, Err(error)) if is_removal && error.is_refusal() => {
                return Ok(self.continue_with(Query::All));
            }
            (_, result) => result?,
        };
        let users = scim::resources(&list)?;
        let has_id = |user: &&Json| scim::text(user, "externalId") == Some(record.external_id.as_str());
        let has_name = |user: &&Json| is_named(user, &record.user_name);
        let has_address = |user: &&Json| has_conflict_email(user, record);
        let found = match (&self.query, users) {
            (Query::FilterTest(user), []) => return Ok(Some(Found::Linked(user.clone()))),
            (Query::FilterTest(_), _) => return Ok(self.continue_with(Query::Name)),
            (Query::ExternalId, [user])
                if scim::text(user, "externalId").is_none() && Sub::parse(&record.external_id).is_some() =>
            {
                return Ok(self.continue_with(Query::FilterTest(user.clone())));
            }
            (Query::ExternalId, _) => users.iter().find(has_id),
            (Query::Name, _) => users.iter().find(has_name),
            (Query::Address, _) => users.iter().find(has_address),
            (Query::All, _) => users.iter().find(|user| has_id(user) || has_name(user) || has_address(user)),
        };
        if let Some(user) = found {
            return Ok(Some(Found::Account(user.clone())));
        }
        let paging = self.pager.advance(&list);
        self.is_inconclusive |= paging == Paging::Incomplete || record.creation_status == Some(CONFLICT);
        Ok(match (&self.query, paging) {
            (_, Paging::More) => None,
            (Query::ExternalId, _) => {
                self.is_inconclusive = false;
                self.continue_with(Query::Name)
            }
            (Query::Name, _) if record.conflict_email.is_some() => self.continue_with(Query::Address),
            (Query::Name | Query::Address, _) if is_removal && self.is_inconclusive => self.continue_with(Query::All),
            (Query::All, Paging::Incomplete) => {
                return Err(ScimError::new(
                    "the app may have an account for this user, but neither finds it nor lists all accounts; in the \
                     app, give the account this user's name",
                ));
            }
            _ => Some(Found::Nothing),
        })
    }

    fn continue_with(&mut self, query: Query) -> Option<Found> {
        (self.query, self.pager) = (query, Pager::default());
        None
    }
}

fn is_named(user: &Json, name: &str) -> bool {
    scim::text(user, "userName").is_some_and(|found| scim::is_same_name(found, name))
}

fn has_conflict_email(user: &Json, record: &ProvisionedUser) -> bool {
    record.conflict_email.as_deref().is_some_and(|address| {
        is_named(user, address) || scim::addresses(user).any(|found| scim::is_same_name(found, address))
    })
}

/// Why an existing account must not become a user's, who would gain its data and permissions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    OtherName,
    OtherOwner,
    Deactivated,
    ChosenName,
}

impl Obstacle {
    pub fn find(
        planner: &Planner,
        view: &View,
        id: &str,
        record: &ProvisionedUser,
        found: &Found,
    ) -> Option<Obstacle> {
        let (Found::Linked(user) | Found::Account(user)) = found else { return None };
        let external_id = scim::text(user, "externalId");
        let has_id = external_id == Some(record.external_id.as_str());
        let is_own = has_id || matches!(found, Found::Linked(_));
        let owner = scim::remote_id(user, "id").ok().and_then(|remote_id| planner.owner(view, &remote_id));
        if has_id && !scim::is_account_of(user, record) {
            Some(Obstacle::OtherName)
        } else if owner.is_some_and(|owner| **owner != *id)
            || !is_own && external_id.is_some_and(|subject| view.subject_ownership(subject).is_some())
        {
            Some(Obstacle::OtherOwner)
        } else if is_own {
            None
        } else if scim::is_active(user) == Some(false) {
            Some(Obstacle::Deactivated)
        } else {
            let is_chosen = record.has_chosen_name == Some(true) && !has_conflict_email(user, record);
            (is_chosen && !is_approved(view, planner.target(), id, record)).then_some(Obstacle::ChosenName)
        }
    }

    pub fn error(self) -> ScimError {
        ScimError::new(match self {
            Obstacle::OtherName => {
                "an account with another name has this user's external ID; in the app, rename it if it is this \
                 user's, or else change its external ID"
            }
            Obstacle::OtherOwner => {
                "the account with this name belongs to another or a deleted user; rename or delete it in the app"
            }
            Obstacle::Deactivated => {
                "a deactivated account already has this name; activate, rename or delete it in the app"
            }
            Obstacle::ChosenName => CHOSEN_NAME,
        })
    }
}

/// Whether the user chose their username, and the first approval did not cover it.
pub(super) fn has_unreviewed_name(view: &View, target: &ProvisioningTarget, id: &str) -> bool {
    let Some((user, _)) = ProvisionedUser::parse_id(id) else { return false };
    // The first comparison follows the first attempt for every user of the approved plan.
    let first_run =
        TargetMark::Started.get(view, target).filter(|_| TargetMark::Compared.get(view, target).is_none());
    let was_reviewed = first_run.zip(view.written(Sub::COLLECTION, user)).is_some_and(|(mark, at)| at <= mark.at);
    !was_reviewed && view.has_chosen_username(user)
}

/// The ID of the mark that lets this user adopt an account under this name.
pub(super) fn approval_id(target: &ProvisioningTarget, id: &str, name: &str) -> String {
    ledger_id(target.generation, &format!("adoption-{}", blake3::hash(format!("{id}\n{name}").as_bytes()).to_hex()))
}

fn is_approved(view: &View, target: &ProvisioningTarget, id: &str, record: &ProvisionedUser) -> bool {
    view.get::<ProvisioningMark>(&approval_id(target, id, &record.user_name)).is_some()
}

/// An existing account that a user receives only after an approval, or whose manual removal an approval confirms.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingAdoption {
    /// The ledger ID.
    pub(super) id: String,
    /// The account's name in the app.
    pub name: String,
    /// Whether the app does not list the account, so that an approval confirms its manual removal.
    pub is_unlisted: bool,
}

impl PendingAdoption {
    /// The first [`MAX_STATUS_ITEMS`] of a target, all of one kind, so that approving an adoption does not also end
    /// an alarm. This reads the whole ledger.
    pub fn list(view: &View, target: &ProvisioningTarget) -> Vec<PendingAdoption> {
        let waiting = record_ids(view, ledger_id(target.generation, ""), "").filter_map(|id| {
            let record = view.provisioned_user(&id).filter(|record| record.awaits_adoption == Some(true))?;
            let is_unlisted = record.is_unlisted == Some(true);
            (is_unlisted || !is_approved(view, target, &id, &record)).then(|| PendingAdoption {
                id: id.to_string(),
                name: record.user_name,
                is_unlisted,
            })
        });
        let (unlisted, adoptions): (Vec<_>, Vec<_>) = waiting.partition(|it| it.is_unlisted);
        let mut list = if adoptions.is_empty() { unlisted } else { adoptions };
        list.truncate(MAX_STATUS_ITEMS);
        list
    }

    /// The record without the evidence of an unlisted account, so that the next search can confirm its absence.
    pub(super) fn record_after_manual_removal(&self, view: &View) -> Option<ProvisionedUser> {
        let record = view.provisioned_user(&self.id).filter(|record| record.is_unlisted == Some(true))?;
        Some(ProvisionedUser {
            creation_status: Some(0),
            awaits_adoption: None,
            is_unlisted: None,
            problem: None,
            ..record
        })
    }

    /// Identifies a list, so that an approval covers only what the administrator has reviewed.
    pub fn fingerprint(list: &[PendingAdoption]) -> u64 {
        let kind = |it: &PendingAdoption| if it.is_unlisted { "unlisted" } else { "adoption" };
        digest(&Vec::from_iter(list.iter().flat_map(|it| [it.id.as_str(), it.name.as_str(), kind(it)])))
    }
}
