//! The owner of a node's files. A backup that root restores gets the user and group of the node by name, since numeric ids differ between machines.

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::Path;

const PASSWD_FILE: &str = "/etc/passwd";
const GROUP_FILE: &str = "/etc/group";

/// The names of a user and a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileOwner {
    /// The user; empty if this machine has no name for them.
    pub user: String,
    pub group: String,
}

impl FileOwner {
    pub fn from_metadata(metadata: &fs::Metadata) -> FileOwner {
        let name = |file, id| find_entry(file, |_, number| number == id).map(|(name, _)| name).unwrap_or_default();
        FileOwner { user: name(PASSWD_FILE, metadata.uid()), group: name(GROUP_FILE, metadata.gid()) }
    }

    /// Makes this user and group the owner of a file. Returns false if this machine does not know the user. A process
    /// that is not root changes nothing and returns true.
    ///
    /// # Errors
    /// An error of the file system.
    pub fn apply_to(&self, path: &Path) -> io::Result<bool> {
        if !rustix::process::geteuid().is_root() {
            return Ok(true); // The user who restores the backup also runs the node.
        }
        let id = |file, wanted: &str| find_entry(file, |name, _| name == wanted).map(|(_, id)| id);
        let Some(user) = id(PASSWD_FILE, &self.user) else { return Ok(false) };
        // The node's user could have replaced the file with a link to one of root's.
        lchown(path, Some(user), id(GROUP_FILE, &self.group)).map(|()| true)
    }
}

/// A user's primary group, and the further groups that list them. `None` if `/etc/passwd` lacks the user.
pub(crate) fn groups_of_user(user: u32) -> Option<(u32, Vec<u32>)> {
    let users = fs::read_to_string(PASSWD_FILE).ok()?;
    let (name, primary) = users.lines().find_map(|line| match Vec::from_iter(line.split(':'))[..] {
        [name, _, id, group, ..] if id.parse() == Ok(user) => Some((name, group.parse().ok()?)),
        _ => None,
    })?;

    let groups = fs::read_to_string(GROUP_FILE).unwrap_or_default();
    let further = groups.lines().filter_map(|line| match Vec::from_iter(line.split(':'))[..] {
        [_, _, id, members] if members.split(',').any(|member| member == name) => id.parse().ok(),
        _ => None,
    });
    Some((primary, further.collect()))
}

/// The first entry of `/etc/passwd` or `/etc/group` that has the wanted name or number.
fn find_entry(file: &str, is_wanted: impl Fn(&str, u32) -> bool) -> Option<(String, u32)> {
    let text = fs::read_to_string(file).ok()?;
    let entries = text.lines().filter_map(|line| {
        let mut fields = line.split(':');
        let (name, number) = (fields.next()?, fields.nth(1)?.parse().ok()?);
        Some((name, number))
    });
    let mut wanted = entries.filter(|(name, number)| is_wanted(name, *number));
    wanted.next().map(|(name, number)| (name.to_owned(), number))
}
