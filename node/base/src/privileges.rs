//! Limits a command that root runs to the rights of the node's user, while it accesses the node's files.
//!
//! That user can edit the paths in the configuration, and can replace any of its files with a symbolic link. With root's
//! rights, a command would read and write wherever those lead.

use std::cell::RefCell;
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use crate::backup::owner::groups_of_user;

/// The IDs with which a thread accesses files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Account {
    pub user: u32,
    group: u32,
    further_groups: Vec<u32>,
}

thread_local! {
    /// Root's own IDs, while this thread uses another account.
    static CALLER: RefCell<Option<Account>> = const { RefCell::new(None) };
}

impl Account {
    /// The user other than root who can replace `path`: its owner, or its directory's. `None` unless root runs this.
    pub fn controlling(path: &Path) -> Option<Account> {
        if !cfg!(target_os = "linux") || !rustix::process::getuid().is_root() {
            return None;
        }

        let path = std::path::absolute(path).ok()?;
        let parent = path.parent()?;
        let entries =
            [fs::symlink_metadata(parent), fs::metadata(parent), fs::symlink_metadata(&path), fs::metadata(&path)];
        let entry = entries.into_iter().flatten().find(|entry| entry.uid() != 0)?;
        let (group, further_groups) = groups_of_user(entry.uid()).unwrap_or((entry.gid(), Vec::new()));
        Some(Account { user: entry.uid(), group, further_groups })
    }

    /// Runs `work` on this thread with the account's rights.
    ///
    /// # Errors
    /// If the process may not change its IDs.
    pub fn run<T>(&self, work: impl FnOnce() -> T) -> io::Result<T> {
        let previous = Account::current()?;
        self.assume()?;
        let outer =
            CALLER.with_borrow_mut(|caller| caller.replace(caller.clone().unwrap_or_else(|| previous.clone())));
        let result = work();
        CALLER.set(outer);
        previous.assume().map(|()| result)
    }

    fn current() -> io::Result<Account> {
        use rustix::process::{getegid, geteuid, getgroups};
        let further_groups = getgroups()?.into_iter().map(|group| group.as_raw()).collect();
        Ok(Account { user: geteuid().as_raw(), group: getegid().as_raw(), further_groups })
    }

    /// Sets only the effective IDs, so that the thread can return to root's.
    #[cfg(target_os = "linux")]
    fn assume(&self) -> io::Result<()> {
        use rustix::thread::{Gid, Uid, set_thread_groups, set_thread_res_gid, set_thread_res_uid};
        set_thread_res_uid(None, Uid::ROOT, None)?;
        set_thread_groups(&Vec::from_iter(self.further_groups.iter().copied().map(Gid::from_raw)))?;
        set_thread_res_gid(None, Gid::from_raw(self.group), None)?;
        Ok(set_thread_res_uid(None, Uid::from_raw(self.user), None)?)
    }

    #[cfg(not(target_os = "linux"))]
    fn assume(&self) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

/// Runs `work` with the caller's own rights. Use it only for paths that the caller chose, or that only root controls.
///
/// # Panics
/// If the thread cannot switch between IDs that it has already used.
pub fn as_caller<T>(work: impl FnOnce() -> T) -> T {
    match CALLER.with_borrow(Clone::clone) {
        Some(caller) => caller.run(work).expect("the real user ID is still root's"),
        None => work(),
    }
}

/// Whether only root can decide where a path leads: root owns each of its components that exists.
pub fn is_controlled_by_root(path: &Path) -> bool {
    let is_roots =
        |path: &Path| path.ancestors().all(|part| fs::symlink_metadata(part).map_or(true, |it| it.uid() == 0));
    let resolved = |path: &Path| path.ancestors().find_map(|part| fs::canonicalize(part).ok());
    as_caller(|| {
        std::path::absolute(path).is_ok_and(|path| is_roots(&path) && resolved(&path).is_some_and(|it| is_roots(&it)))
    })
}
