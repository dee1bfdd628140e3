//! File system operations that must also work on network shares, and for commands that run as root.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::Path;

use rustix::fs::{Mode, OFlags};
use rustix::process::geteuid;

use crate::permissions::create_node_dir;

const GROUP_READ: u32 = 0o040;

fn parent_dir(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Makes the creation or renaming of `path` durable.
///
/// # Errors
/// The errors of [`sync_dir`].
pub fn sync_parent_dir(path: &Path) -> io::Result<()> {
    sync_dir(parent_dir(path))
}

/// Makes a directory's entries durable, unless its file system cannot sync directories, as on some network shares.
///
/// # Errors
/// Any other error of the file system. Its message names the directory.
pub fn sync_dir(directory: &Path) -> io::Result<()> {
    File::open(directory).and_then(|opened| opened.sync_all()).or_else(|problem| match problem.kind() {
        ErrorKind::InvalidInput | ErrorKind::Unsupported => Ok(()),
        kind => Err(io::Error::new(kind, format!("cannot sync the directory {}: {problem}", directory.display()))),
    })
}

/// Creates the missing directories above `path`. If root does so, they belong to the owner of their parent.
///
/// # Errors
/// An error of the file system.
pub fn create_parent_dirs(path: &Path) -> io::Result<()> {
    let directory = parent_dir(path);
    if directory.try_exists()? {
        return Ok(());
    }

    create_parent_dirs(directory)?;
    create_node_dir(directory)?;

    // The parent's owner could have replaced the new directory with a link by now.
    let created = rustix::fs::open(directory, OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())?;
    inherit_dir_owner(&created.into(), directory)
}

/// Keeps a file that root creates with `mode` readable by the node. It gets the owner and group of the file at `path`
/// that it replaces, or else those of the directory.
pub(crate) fn inherit_owner(file: &File, path: &Path, mode: u32) -> io::Result<()> {
    let Ok(replaced) = fs::metadata(path) else { return inherit_dir_owner(file, path) };

    change_as_root(|| {
        fchown(file, Some(replaced.uid()), Some(replaced.gid()))?;
        // The node reads a file that root owns through its group, or because it is public.
        if replaced.uid() == 0 {
            file.set_permissions(Permissions::from_mode(replaced.mode() & (mode | GROUP_READ)))?;
        }
        Ok(())
    })
}

/// Gives a file that root creates at `path` the owner and group of its directory.
pub(crate) fn inherit_dir_owner(file: &File, path: &Path) -> io::Result<()> {
    let directory = fs::metadata(parent_dir(path))?;
    change_as_root(|| fchown(file, Some(directory.uid()), Some(directory.gid())))
}

fn change_as_root(change: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    if !geteuid().is_root() {
        return Ok(());
    }

    change().or_else(|problem| match problem.kind() {
        // FAT drives have no owners, and root may lack the privilege in a container or on a network share.
        ErrorKind::PermissionDenied | ErrorKind::InvalidInput | ErrorKind::Unsupported => Ok(()),
        _ => Err(problem),
    })
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn sync_tolerates_only_a_file_system_that_cannot_sync_directories() {
        assert!(File::open("/proc").unwrap().sync_all().is_err());
        sync_dir(Path::new("/proc")).unwrap();

        let error = sync_parent_dir(Path::new("/proc/missing/backup.tar")).unwrap_err();
        assert!(error.to_string().contains("/proc/missing"), "{error}");
    }
}
