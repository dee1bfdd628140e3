//! Removes excess permissions from private files. Kubernetes, for example, gives the pod's `fsGroup` access to every
//! file on a volume.

use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::Path;

/// All permissions of the group and of other users.
pub const GROUP_AND_OTHERS: u32 = 0o077;
/// All permissions of users who are neither the owner nor in the group.
pub const OTHERS_BITS: u32 = 0o007;
/// The write permission of the group and of other users.
pub const GROUP_AND_OTHERS_WRITE: u32 = 0o022;

/// The mode bit of directories that are meant to be shared, such as `/tmp`.
const STICKY: u32 = 0o1000;

/// The result of [`restrict_permissions`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestrictOutcome {
    /// There was nothing to remove.
    Unchanged,
    /// The permissions were removed.
    Tightened {
        /// The previous permission bits.
        from: u32,
        /// The new permission bits.
        to: u32,
    },
    /// Another user owns the file, so it keeps its mode. That also applies if this process runs as root.
    NotOwned {
        /// The permission bits.
        mode: u32,
    },
}

/// Removes the `excess` permission bits from a file or directory that this process's user owns. Missing files, special
/// files and sticky directories are left unchanged.
///
/// # Errors
/// An error of the file system, for example because it is read-only.
pub fn restrict_permissions(path: &Path, excess: u32) -> io::Result<RestrictOutcome> {
    let metadata = match fs::metadata(path) {
        Err(problem) if problem.kind() == io::ErrorKind::NotFound => return Ok(RestrictOutcome::Unchanged),
        metadata => metadata?,
    };
    let mode = metadata.mode() & 0o7777;
    let is_eligible = metadata.is_file() || (metadata.is_dir() && mode & STICKY == 0);
    if !is_eligible || mode & excess == 0 {
        return Ok(RestrictOutcome::Unchanged);
    }
    if metadata.uid() != rustix::process::geteuid().as_raw() {
        return Ok(RestrictOutcome::NotOwned { mode: mode & 0o777 });
    }
    fs::set_permissions(path, Permissions::from_mode(mode & !excess))?;
    Ok(RestrictOutcome::Tightened { from: mode & 0o777, to: mode & !excess & 0o777 })
}

/// Creates a directory for a node's files, and its missing parents. Only the owner can write to them, whatever the
/// umask permits. Existing directories keep their modes.
///
/// # Errors
/// An error of the file system.
pub fn create_node_dir(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o755).create(path)
}

/// Describes a failure to write `path`, which is the node's directory `dir` or a file in it. If permission was denied,
/// the message names this process's user ID, which is not obvious in a container, and the remedy.
pub fn describe_write_error(dir: &Path, path: &Path, problem: &io::Error) -> String {
    let message = format!("{}: {problem}", path.display());
    if problem.kind() != io::ErrorKind::PermissionDenied {
        return message;
    }
    let (user, group) = (rustix::process::geteuid().as_raw(), rustix::process::getegid().as_raw());
    format!(
        "{message}: {} must be writable by user {user}, which runs this process. Create the directory if necessary, \
         and run `chown -R {user}:{group}` on it (on the host, if it is a bind mount), or run the process as its \
         owner, for example with `docker run --user`",
        dir.display()
    )
}
