//! Public and pairwise subject identifiers (OpenID Connect Core, section 8). Pairwise identifiers differ per sector,
//! so that apps cannot correlate their users.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};

use super::OAuthError;
use crate::fault::Invalid;
use crate::request::{Change, Context};
use crate::state::{Client, FormerSubjects, Sub, SubjectSalt, View};
use crate::uri::sector_host;

/// The values of `subject_type`.
pub(crate) const SUBJECT_TYPES: [&str; 2] = ["public", "pairwise"];

/// The subject identifier of a user at the client with this ID.
pub(super) fn subject(view: &View, id: &str, client: &Client, user: &str, sub: Sub) -> Result<String, OAuthError> {
    subject_with_former(view, id, client, view.former_subjects(user, sub), sub)
}

/// Like [`subject`], for a user who has these former subjects.
pub(super) fn subject_with_former(
    view: &View,
    id: &str,
    client: &Client,
    former: Option<&FormerSubjects>,
    sub: Sub,
) -> Result<String, OAuthError> {
    // An app identifies its accounts by `sub`, so a migrated user keeps the value that the app already knows.
    if let Some(subject) = former.and_then(|former| former.by_app.get(id)) {
        return Ok(subject.clone());
    }
    if client.subject_type.as_deref() != Some(SUBJECT_TYPES[1]) {
        return Ok(former.and_then(|former| former.public.clone()).unwrap_or_else(|| sub.to_string()));
    }
    let (salt, sector) = (view.get::<SubjectSalt>(SubjectSalt::ID), client_sector(client));
    let (Some(salt), Some(sector)) = (salt, sector) else {
        // Falling back to the public identifier would change the user's `sub` and let apps correlate them.
        return Err(OAuthError::temporarily_unavailable(
            "this node cannot compute pairwise subject identifiers for this client yet",
        ));
    };
    let hash = Sha256::new().chain_update(salt.salt).chain_update(sector).chain_update([0]).chain_update(sub.0);
    Ok(URL_SAFE_NO_PAD.encode(hash.finalize()))
}

/// The sector of a client: the host of its `sector_identifier_uri`, or else of its redirect URIs. `None` if those have several hosts.
pub(crate) fn client_sector(client: &Client) -> Option<&str> {
    if let Some(address) = &client.sector_identifier_uri {
        return sector_host(address);
    }
    let mut hosts = client.redirect_uris.iter().map(|address| sector_host(address));
    let first = hosts.next()??;
    hosts.all(|host| host == Some(first)).then_some(first)
}

/// The change that makes the salt of pairwise identifiers, once the first client needs it.
pub(crate) fn ensure_salt(on: &Context<'_>, client: &Client) -> Result<Option<Change>, Invalid> {
    let is_needed = client.subject_type.as_deref() == Some(SUBJECT_TYPES[1]);
    if !is_needed || on.state.get::<SubjectSalt>(SubjectSalt::ID).is_some() {
        return Ok(None);
    }
    Change::put(SubjectSalt::ID, &SubjectSalt { salt: *on.crypto.bytes::<32>() }).map(Some)
}
