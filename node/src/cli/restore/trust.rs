//! Checks that a backup belongs to the node that it would replace. An unencrypted archive proves nothing by itself:
//! anyone who can write to it controls its manifest, configuration and signature.

use std::fs;
use std::path::{Component, Path, PathBuf};

use symbolon_core::crdt::NodeId;
use zeroize::Zeroizing;

use super::{RestorePlan, missing_identity_error, parent_dir};
use crate::cli::identity::parse_identity;
use crate::cli::{Failure, load_settings};
use symbolon_server::config::Settings;
use symbolon_server::storage::backup::Manifest;

/// Refuses to replace the configuration at `place` if it names the identity of another node. A configuration or an
/// identity that cannot be read proves nothing, and may be the reason for the restore.
pub(super) fn check_existing_identity(place: &Path, manifest: &Manifest) -> Result<(), Failure> {
    let existing = || {
        let settings = load_settings(place).ok()?;
        let bytes = Zeroizing::new(fs::read(&settings.identity_file).ok()?);
        parse_identity(&bytes, &settings).ok()
    };
    existing().map_or(Ok(()), |keys| check_owner(parent_dir(place), keys.node(), manifest))
}

/// For an archive without an identity: if the configuration has to come from the archive, it must not choose an
/// identity outside the node's directory to verify the archive with.
pub(super) fn check_identity_location(place: &Path, settings: &Settings) -> Result<(), Failure> {
    match symbolon_server::config::read_text(place).is_ok() || is_inside(&settings.identity_file, parent_dir(place)) {
        true => Ok(()),
        false => Err(missing_identity_error(&place.display().to_string())),
    }
}

/// Refuses to replace `path`, which belongs to `owner`, with the backup of another node.
pub(super) fn check_owner(path: &Path, owner: NodeId, manifest: &Manifest) -> Result<(), Failure> {
    let Manifest { node, name, .. } = manifest;
    match owner.to_string() == *node {
        true => Ok(()),
        false => Err(Failure::Failed(format!(
            "{} belongs to node {owner}, but the backup is from {name} ({node}): restore into an empty \
             directory",
            path.display()
        ))),
    }
}

/// Prints the paths outside the node's directory that the restore will write. They are refused unless the directory
/// `is_trusted`, which it is not if only an unsealed manifest names it.
pub(super) fn list_outside_paths(plan: &RestorePlan, is_trusted: bool) -> Result<(), Failure> {
    let directory = parent_dir(&plan.config_path);
    let paths = plan.files.iter().map(|(part, _)| part.path.clone()).chain([plan.settings.database_file()]);
    let outside = paths.filter(|path| !is_inside(path, directory));
    let list: String = outside.map(|path| format!("  {}\n", path.display().to_string().escape_debug())).collect();
    if list.is_empty() {
        return Ok(());
    }
    let about = format!("The restore writes these files outside {}:\n{list}", directory.display());
    if !is_trusted {
        return Err(Failure::Failed(format!(
            "{about}To confirm that the node belongs in that directory, pass the directory explicitly: symbolon \
             restore FILE DIR"
        )));
    }
    eprint!("{about}");
    Ok(())
}

/// Whether both paths lead to the same file.
pub(super) fn is_same_file(one: &Path, other: &Path) -> bool {
    resolve_path(one).is_some_and(|one| Some(one) == resolve_path(other))
}

fn is_inside(path: &Path, directory: &Path) -> bool {
    resolve_path(path).zip(resolve_path(directory)).is_some_and(|(path, directory)| path.starts_with(directory))
}

/// The absolute form of a path that may not exist yet, with symbolic links resolved. `None` if `..` follows a
/// directory that does not exist.
fn resolve_path(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(path).ok()?;
    let (existing, real) = path.ancestors().find_map(|above| Some((above, above.canonicalize().ok()?)))?;
    let rest = path.strip_prefix(existing).ok()?;
    rest.components().all(|part| matches!(part, Component::Normal(_))).then(|| real.join(rest))
}
