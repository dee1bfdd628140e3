//! Describes cells and collections in reports.

use symbolon_core::state::{
    Authenticator, COLLECTIONS, CellId, Client, ClientSecret, Collection, CollectionValue, Credential,
    FormerSubjects, Group, ImportedPassword, ImportedSecret, Membership, PasskeyHandle, Profile, RecoveryCodes,
    Scope, Sub, SubjectOwner, TotpKey, UsersFileMarker, WrappingKeyMeta, status,
};

/// A description of a cell. It contains an id, which `NameTable::translate` replaces by a name if there is one.
pub(crate) fn describe_cell(key: &CellId) -> String {
    let id = &key.id;
    match key.collection {
        Client::COLLECTION => format!("the profile of {id}"),
        ClientSecret::COLLECTION => format!("the secret of {id}"),
        status::CLIENTS | status::KEYS => format!("the status of {id}"),
        Scope::COLLECTION => format!("scope {id}"),
        WrappingKeyMeta::COLLECTION => id.to_string(),
        Profile::COLLECTION => format!("the profile of user {id}"),
        Sub::COLLECTION => format!("the identifier of user {id}"),
        Credential::COLLECTION => format!("the password of user {id}"),
        ImportedPassword::COLLECTION => format!("the imported password hash of user {id}"),
        ImportedSecret::COLLECTION => format!("the imported secret hash of {id}"),
        status::USERS => format!("the status of user {id}"),
        Authenticator::COLLECTION => format!("the authenticator app of user {id}"),
        RecoveryCodes::COLLECTION => format!("the recovery codes of user {id}"),
        TotpKey::COLLECTION => format!("the imported TOTP key of user {id}"),
        PasskeyHandle::COLLECTION => "the user handle of an imported passkey".into(),
        FormerSubjects::COLLECTION => format!("the former subjects of user {id}"),
        SubjectOwner::COLLECTION => "the owner of a subject".into(),
        symbolon_core::state::RevocationMark::COLLECTION => {
            format!("the revocation mark ({})", id.replace(char::is_control, ", "))
        }
        UsersFileMarker::COLLECTION => format!("the identity source of user {id}"),
        symbolon_core::state::ImportMarker::COLLECTION => format!("import marker {id}"),
        Group::COLLECTION => format!("group {id}"),
        symbolon_core::state::Ownership::COLLECTION => format!("the ownership of {}", id.replace('\u{1f}', " by ")),
        symbolon_core::state::AppliedMark::COLLECTION => "the mark of an applied restriction".to_owned(),
        Membership::COLLECTION => {
            let (user, group) = Membership::parse(id).unwrap_or((id, ""));
            format!("the membership of user {user} in {group}")
        }
        other => format!("cell {id} in {}", collection_name(other)),
    }
}

pub(crate) fn collection_name(collection: Collection) -> &'static str {
    COLLECTIONS.iter().find(|kind| kind.collection == collection).map_or("an unknown collection", |kind| kind.name)
}
