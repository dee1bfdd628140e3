//! File system operations that must also work on network shares, and for commands that run as root.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::Path;

use rustix::fs::{AtFlags, Mode, OFlags};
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

/// Opens a file for writing without truncating it, or creates it with mode 600. Rejects a symbolic link, through which
/// the directory's owner could make root write another file.
///
/// # Errors
/// `path` is a symbolic link, or an error of the file system.
pub fn open_private_file(path: &Path) -> io::Result<File> {
    let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    Ok(rustix::fs::open(path, flags, Mode::RUSR | Mode::WUSR)?.into())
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

/// Keeps a file that root has created at `temporary` with `mode` readable by the node. It gets the owner and group of
/// the file that it replaces, at `path` in the same directory, or else those of the directory.
pub(crate) fn inherit_owner(file: &File, temporary: &Path, path: &Path, mode: u32) -> io::Result<()> {
    change_as_root(|| {
        let directory = containing_dir(file, temporary)?;
        let Ok(replaced) = open_entry(&directory, path).and_then(|entry| entry.metadata()) else {
            return inherit_dir_owner(file, temporary);
        };

        fchown(file, Some(replaced.uid()), Some(replaced.gid()))?;
        // The node reads a file that root owns through its group, or because it is public.
        if replaced.uid() == 0 {
            file.set_permissions(Permissions::from_mode(replaced.mode() & (mode | GROUP_READ)))?;
        }
        Ok(())
    })
}

/// Gives a file that root has created at `path` the owner and group of its directory.
pub(crate) fn inherit_dir_owner(file: &File, path: &Path) -> io::Result<()> {
    change_as_root(|| {
        let directory = containing_dir(file, path)?.metadata()?;
        fchown(file, Some(directory.uid()), Some(directory.gid()))
    })
}

/// Opens the directory of `path`, and verifies that it contains `file`. The node's user could otherwise swap a link in
/// that path, and become the owner of a file in one of root's directories.
fn containing_dir(file: &File, path: &Path) -> io::Result<File> {
    let directory = File::open(parent_dir(path))?;
    let entry = open_entry(&directory, path)?.metadata()?;
    let created = file.metadata()?;

    if entry.dev() != created.dev() || entry.ino() != created.ino() {
        return Err(changed_meanwhile(path));
    }
    Ok(directory)
}

/// Opens the last component of `path` in `directory`, unless it is a symbolic link.
fn open_entry(directory: &File, path: &Path) -> io::Result<File> {
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
    Ok(rustix::fs::openat(directory, path.file_name().unwrap_or_default(), flags, Mode::empty())?.into())
}

fn changed_meanwhile(path: &Path) -> io::Error {
    io::Error::other(format!("another process changed {} meanwhile", path.display()))
}

/// Atomically replaces a file that still contains `expected`, and keeps its owner and mode. All steps use one
/// directory handle, so that a swapped link cannot make root overwrite another file.
///
/// # Errors
/// The file has other contents, or an error of the file system.
pub fn replace_unchanged(path: &Path, expected: &[u8], contents: &[u8]) -> io::Result<()> {
    let path = fs::canonicalize(path)?;
    let directory = File::open(parent_dir(&path))?;
    let original = open_entry(&directory, &path)?;
    let metadata = original.metadata()?;

    let mut current = Vec::new();
    original.take(expected.len() as u64 + 1).read_to_end(&mut current)?;
    if !metadata.is_file() || current != expected {
        return Err(changed_meanwhile(&path));
    }

    let name = path.file_name().unwrap_or_default();
    let mut temporary = name.to_owned();
    temporary.push(".replacement");
    // A crash may have left this name behind.
    rustix::fs::unlinkat(&directory, &temporary, AtFlags::empty()).unwrap_or_default();

    let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
    let mut file = File::from(rustix::fs::openat(&directory, &temporary, flags, Mode::RUSR | Mode::WUSR)?);
    file.write_all(contents)?;
    fchown(&file, Some(metadata.uid()), Some(metadata.gid()))?;
    file.set_permissions(metadata.permissions())?;
    file.sync_all()?;

    rustix::fs::renameat(&directory, &temporary, &directory, name)?;
    sync_parent_dir(&path)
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

    #[test]
    fn directory_of_another_file_is_rejected() {
        let path = Path::new("/dev/null");
        containing_dir(&File::open(path).unwrap(), path).unwrap();
        containing_dir(&File::open("/dev/zero").unwrap(), path).unwrap_err();
    }
}
