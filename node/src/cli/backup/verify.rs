//! `symbolon backup --verify`: checks that a backup is complete and can be decrypted. It works without a node, and
//! changes nothing.

use std::io;
use std::path::Path;

use symbolon_core::replica::IdentityKeys;

use super::{backup_failure, format_date, input};
use crate::cli::identity::with_identity_key;
use crate::cli::node_user::with_settings;
use crate::cli::{Failure, live, print};
use symbolon_server::crypto::{identity, provider as crypto};
use symbolon_server::storage::backup::{Backup, BackupCipher, DATABASE, IDENTITY, Manifest};

pub(super) fn run(file: &Path, key_file: Option<&Path>, globals: &live::GlobalArgs) -> Result<(), Failure> {
    let (backup, cipher) = input::open(file, key_file, globals.config())?;
    for member in &backup.members {
        backup.extract(&member.name, cipher.as_ref(), &mut io::sink()).map_err(backup_failure)?;
    }
    let (label, Manifest { name, node, .. }) = (input::display_name(file).display(), &backup.manifest);
    if backup.members.iter().all(|member| member.name != DATABASE) {
        return Err(Failure::Failed(format!("{label} contains no database: use another backup")));
    }
    let signer = archived_identity(&backup, cipher.as_ref())?.or_else(|| local_identity(node, globals));
    if signer.as_ref().is_some_and(|keys| !backup.is_signed_by(&keys.gossip_key(), &crypto::production())) {
        return Err(Failure::Failed(format!(
            "{label} does not have a valid signature from node {name} ({node}), so it was modified: use another backup"
        )));
    }
    if globals.json() {
        let report =
            serde_json::json!({ "file": file, "signature_verified": signer.is_some(), "backup": backup.manifest });
        return print(&format!("{report:#}\n"));
    }
    let signature = match signer {
        Some(_) => "Its signature is valid.",
        None => "Its signature was not verified, because that node's identity is not available here.",
    };
    let created = format_date(backup.manifest.created_at());
    print(&format!("The backup of node {name} ({node}) as of {created} is complete. {signature}\n"))
}

/// The identity in a full backup; `None` if there is none, or if it has its own encryption key.
fn archived_identity(backup: &Backup, cipher: Option<&BackupCipher>) -> Result<Option<IdentityKeys>, Failure> {
    let bytes = backup
        .read_member(IDENTITY, cipher)
        .map_err(backup_failure)?
        .filter(|bytes| !identity::is_protected_text(bytes));
    let keys = bytes.map(|bytes| identity::parse(Path::new(IDENTITY), &bytes, None, &crypto::production()));
    keys.transpose().map_err(backup_failure)
}

/// The identity of the local node, if it is the node with this ID.
fn local_identity(node: &str, globals: &live::GlobalArgs) -> Option<IdentityKeys> {
    let load = |settings| {
        let settings = with_identity_key(settings)?;
        identity::load(&settings.identity_file, settings.identity_key.as_ref(), &crypto::production())
            .map_err(backup_failure)
    };
    let keys = with_settings(&globals.config_path().ok()?, load).ok()?;
    (keys.node().to_string() == node).then_some(keys)
}
