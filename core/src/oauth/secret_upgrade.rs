//! Rehashes an imported client secret at its first use. A *foreign* hash, made by the server that the client was
//! imported from, is slow to verify, so client authentication never checks one. The node runs this request first,
//! which replaces that hash with the secret's SHA-256.

use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::client::{ClientRequest, secret_matches};
use crate::request::{Change, Context, Outcome, Question, Work};
use crate::state::{CollectionValue, ImportedSecret, View};
use crate::time::Wall;

/// Checks a secret against a client's foreign hash, and upgrades the hash if it matches.
pub struct UpgradeSecret {
    id: String,
    secret: Zeroizing<String>,
}

impl UpgradeSecret {
    /// The checks that must precede a request: one for each reading of its secret, if only a foreign hash can verify it.
    pub fn needed_for(request: &ClientRequest, view: &View, now: Wall) -> Vec<UpgradeSecret> {
        // This check precedes ordinary requests, so skip it cheaply if no secret was imported.
        let any_imported = view.ids(ImportedSecret::COLLECTION, "").next();
        let Some((id, secrets)) = any_imported.and_then(|_| request.secret_candidates()) else { return Vec::new() };
        let is_known = |secret: &Zeroizing<String>| {
            bool::from(secret_matches(view.accepted_secrets(&id), &Sha256::digest(secret.as_bytes()).into(), now))
        };
        if foreign_hash(view, &id, now).is_none() || secrets.iter().any(is_known) {
            return Vec::new();
        }
        let mut secrets = Vec::from(secrets);
        secrets.dedup();
        secrets.into_iter().map(|secret| UpgradeSecret { id: id.to_string(), secret }).collect()
    }
}

/// The reference and the foreign hash of a client's imported secret, while that secret is valid.
fn foreign_hash<'a>(view: &'a View, id: &str, now: Wall) -> Option<([u8; 32], &'a str)> {
    let ImportedSecret { reference, foreign, .. } = view.imported_secret(id)?;
    let is_valid = bool::from(secret_matches(view.accepted_secrets(id), reference, now));
    foreign.as_deref().filter(|_| is_valid).map(|hash| (*reference, hash))
}

impl Question for UpgradeSecret {
    /// Whether the hash was upgraded.
    type Answer = bool;

    const NAME: &'static str = "upgrade_secret";

    fn subject(&self) -> String {
        self.id.clone()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<bool> {
        let Some((reference, hash)) = foreign_hash(on.state, &self.id, on.now.wall) else {
            return Outcome::answer(false);
        };
        let Some(matches) = on.known.password_matches(hash) else {
            return Outcome::Work(Work::VerifyPassword { password: self.secret.clone(), hash: hash.to_owned() });
        };
        let (id, digest) = (self.id.as_str(), Sha256::digest(self.secret.as_bytes()).into());
        // Write only the import record. Rewriting the client's secret could undo a concurrent rotation on another
        // node.
        let change = Change::put(id, &ImportedSecret { reference, foreign: None, upgraded: Some(digest) });
        match change {
            Ok(change) if matches => Outcome::Done { answer: true, changes: vec![change] },
            _ => Outcome::answer(false),
        }
    }
}

impl std::fmt::Debug for UpgradeSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("UpgradeSecret").field("id", &self.id).finish_non_exhaustive()
    }
}
