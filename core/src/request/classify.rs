//! Recognizes the changes that restrict access, so that an administrator can be warned if one has not replicated.

use super::Change;
use crate::state::{
    AppDenial, AppHost, AppPassword, AppRule, CellId, Client, ClientSecret, Collection, CollectionValue, Consent,
    EntryKind, ExchangeRule, Membership, Passkey, RevocationMark, StatementKind, TrustedIssuer, UpstreamIdentity,
    Value, View, status,
};

/// The collections in which [`status::denied_value`] revokes something.
const DENIAL_COLLECTIONS: &[Collection] = &[
    status::API_TOKENS,
    status::CLIENTS,
    status::INVITATIONS,
    status::KEYS,
    status::SAML_CERTIFICATES,
    status::USERS,
];

/// The collections whose members grant access until they are removed.
const GRANT_COLLECTIONS: &[Collection] = &[
    AppPassword::COLLECTION,
    Consent::COLLECTION,
    ExchangeRule::COLLECTION,
    Membership::COLLECTION,
    Passkey::COLLECTION,
    TrustedIssuer::COLLECTION,
    UpstreamIdentity::COLLECTION,
];

/// Returns true if the changes of one request revoke a credential, or remove access that the state `before` grants.
pub fn is_revocation(changes: &[Change], before: &View) -> bool {
    let is_inviting = changes.iter().any(|change| matches!(change, Change::Invite(_)));
    changes.iter().any(|change| match change {
        Change::Put(cell, value) => restricts_access(cell, value, before),
        Change::Remove(cell) => GRANT_COLLECTIONS.contains(&cell.collection),
        Change::Invalidate { entry, .. } => [EntryKind::TOKEN, EntryKind::SESSION].contains(&entry.kind),
        // Unless a node invitation is being created, only a revocation writes its entries.
        Change::InsertEntry { entry, .. } => {
            change.ends_grant() || (entry.kind == EntryKind::INVITATION && !is_inviting)
        }
        Change::ReplaceWrappingKeys | Change::AcceptDatabase => true,
        Change::AddStatement(statement) => [StatementKind::Remove, StatementKind::Reset].contains(&statement.word),
        Change::SignStatement(kind, ..) => *kind == StatementKind::Remove,
        Change::AddWrappingKey(_)
        | Change::Pin(_)
        | Change::Audit
        | Change::Invite(_)
        | Change::Resume(_)
        | Change::MarkRolledBack
        | Change::ClearClone
        | Change::RotateSigningKey => false,
    })
}

/// Returns true if the changes take a forward auth host away from another app's wildcard. A node that lacks them still
/// applies the wildcard's rule to that host.
pub fn overrides_wildcard(changes: &[Change], before: &View) -> bool {
    changes.iter().any(|change| match change {
        Change::Put(cell, mark) if cell.collection == AppHost::COLLECTION => {
            let is_other_app = |app: &str| mark.read::<AppHost>().is_none_or(|mark| mark.app != app);
            before.apps_with_host(&cell.id).next().is_none()
                && before.wildcard_app(&cell.id).is_some_and(is_other_app)
        }
        _ => false,
    })
}

fn restricts_access(cell: &CellId, value: &Value, before: &View) -> bool {
    let app_exists = || before.get::<Client>(&cell.id).is_some();
    match cell.collection {
        // Reusing the ID of a deleted app revokes only tokens that the deletion has already revoked.
        RevocationMark::COLLECTION => !matches!(
            RevocationMark::from_cell(cell),
            Some(RevocationMark::App(id)) if before.is_denied(status::CLIENTS, id)
        ),
        AppDenial::COLLECTION => true,
        ClientSecret::COLLECTION => app_exists(),
        Client::COLLECTION => before.get::<Client>(&cell.id).is_some_and(|old| {
            old.bypass.iter().any(|entry| value.read::<Client>().is_none_or(|new| !new.bypass.contains(entry)))
        }),
        AppRule::COLLECTION => {
            let old = before.get::<AppRule>(&cell.id).cloned().unwrap_or_default();
            // Disabling an app again also counts, because another node may have enabled it meanwhile.
            let disables = |rule: &AppRule| rule.groups.as_ref().is_some_and(|groups| groups.is_empty());
            app_exists() && value.read::<AppRule>().is_none_or(|new| disables(new) || is_stricter(new, &old))
        }
        collection => DENIAL_COLLECTIONS.contains(&collection) && *value == status::denied_value(),
    }
}

fn is_stricter(new: &AppRule, old: &AppRule) -> bool {
    let excludes_users =
        new.groups.as_ref().is_some_and(|new| old.groups.as_ref().is_none_or(|old| !old.is_subset(new)));
    excludes_users || new.second_factor.is_some() && old.second_factor.is_none()
}
