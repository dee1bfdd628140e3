//! Matches sign-ins at a provider with the users that a SCIM source has provisioned.

use super::{ExternalIdentity, UpstreamFault};
use crate::config::Upstream;
use crate::request::{Change, EarlyExit};
use crate::state::{Namespace, PossibleLeaver, ScimFact, ScimLookup, ScimMark, Sub, View, status};

/// What the sources of a provider know about an account that signs in there.
#[derive(Default)]
pub(super) struct ProvisionedAccount<'a> {
    /// The key and the subject of the user whose `externalId` equals the account's link claim.
    pub user: Option<(&'a str, Sub)>,
    /// Records the link claim, so that a source finds the account later.
    pub changes: Vec<Change>,
}

impl<'a> ProvisionedAccount<'a> {
    /// Refuses the account if its provisioned user is disabled or deleted, whichever user it is linked to.
    pub fn find(
        state: &'a View,
        identity: &ExternalIdentity,
        upstream: &Upstream,
        account: &str,
    ) -> Result<ProvisionedAccount<'a>, EarlyExit<UpstreamFault>> {
        let mut found = ProvisionedAccount::default();
        let mut deleted_in = None;
        // This sign-in may be the first evidence that an unmanaged user is a person whom the source has provisioned.
        let unmanaged = state.upstream_identity(account).filter(|owner| state.is_unmanaged(&owner.user));

        for source in state.scim_sources().filter(|source| source.provider == upstream.name) {
            let Some(value) = identity.link_value(upstream, &source.link_claim) else {
                // Without the claim, a deleted user could return as a new one.
                state.upstream_identity(account).ok_or(UpstreamFault::Stranger)?;
                continue;
            };
            let mark = ScimFact::Account.id(&source.name, &format!("{} {value}", source.link_claim), account);
            found.changes.extend((!state.has_scim_mark(&mark)).then(|| Change::scim_mark(mark)));

            match state.scim_matches(&source.name, Namespace::Users, ScimLookup::ExternalId, &value).first() {
                Some(&(key, record)) if state.is_denied(status::USERS, key) => {
                    let leaver = unmanaged.zip(record.sub).filter(|_| state.is_disabled_by_scim(key));
                    let report = leaver.map(|(owner, provisioned)| {
                        PossibleLeaver { source: &source.name, user: &owner.user, sub: owner.sub, provisioned }
                            .mark_id()
                    });
                    return Err(found.refuse(state, report));
                }
                Some(&(key, _)) if state.is_suspended_user(key) => return Err(UpstreamFault::Disabled.into()),
                Some(&(key, record)) => found.user = found.user.or(record.sub.map(|sub| (key, sub))),
                None if state.has_scim_mark(&ScimFact::Deleted.id(&source.name, &value, "")) => {
                    deleted_in = Some(source.name.clone());
                }
                None => {}
            }
        }

        let Some(source) = deleted_in.filter(|_| found.user.is_none()) else { return Ok(found) };
        let orphan = unmanaged.filter(|owner| !state.has_scim_mark(&ScimMark::unmanaged_id(owner.sub)));
        let report = orphan.and_then(|owner| state.local_user_mark(ScimFact::Orphan, &source, &owner.user));
        Err(found.refuse(state, report))
    }

    /// Refuses the sign-in. `report` is the mark that raises an alarm about the account's unmanaged user, who may still
    /// have other sign-in methods.
    fn refuse(mut self, state: &View, report: Option<String>) -> EarlyExit<UpstreamFault> {
        let Some(mark) = report.filter(|mark| !state.has_scim_mark(mark)) else {
            return UpstreamFault::Disabled.into();
        };
        self.changes.push(Change::scim_mark(mark));
        EarlyExit::RefusedWithChanges(UpstreamFault::Disabled, self.changes)
    }
}
