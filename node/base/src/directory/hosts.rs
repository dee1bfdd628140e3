//! Polls the directory for the hosts that may be nodes. The last result is stored next to the identity file, so that
//! members keep communicating while the directory is down.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use symbolon_core::config::{Config, Hosts};
use tokio::sync::watch;

use super::server::{LdapSession, attribute_values};
use crate::config;
use crate::crypto::identity::write_new;
use crate::ports::Directory;
use crate::runtime::handle::Handle;
use crate::runtime::shutdown::wait_for_stop;

/// The maximum number of directory entries that name nodes. Each segment of a topology names two.
const MAX_ENTRIES: usize = 4096;

/// Reads the names of all hosts.
pub(super) async fn read_host_names(
    mut session: LdapSession,
    settings: &config::DirectorySettings,
) -> Result<BTreeSet<String>, String> {
    let attributes: Vec<&str> = settings.nodes_attributes.iter().map(String::as_str).collect();
    let found = session.search(&settings.nodes, &settings.nodes_filter, &attributes, MAX_ENTRIES).await?;
    let found =
        found.ok_or_else(|| format!("the search for allowed hosts returned more than {MAX_ENTRIES} entries"))?;
    let names =
        found.iter().flat_map(|entry| attributes.iter().flat_map(|attribute| attribute_values(entry, attribute)));
    let names = names.map(|name| name.trim().trim_end_matches('.').to_ascii_lowercase());
    let names: BTreeSet<String> = names.filter(|name| !name.is_empty()).collect();
    // Directories hide entries that this node may not read. An empty result is therefore an error, so that it does
    // not block every member.
    if names.is_empty() {
        Err("the search returned no hosts: check that this node has read access to directory.nodes".to_owned())
    } else {
        Ok(names)
    }
}

/// The hosts that are allowed until the directory answers: those saved from its last answer. No new node can join until
/// then.
///
/// # Errors
/// The file cannot be read.
pub fn load_saved(file: &Path) -> io::Result<Hosts> {
    match std::fs::read_to_string(file) {
        Ok(text) => Ok(Hosts { names: text.lines().map(str::to_owned).collect(), is_current: false }),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(Hosts::default()),
        Err(e) => Err(e),
    }
}

/// Polls the directory for the allowed hosts until the node stops, and passes each answer to the replica.
pub async fn poll(
    directory: Arc<dyn Directory>,
    handle: Handle,
    file: PathBuf,
    interval: Duration,
    mut stop: watch::Receiver<bool>,
) {
    let mut known = handle.view().config.directory_hosts.clone().unwrap_or_default();
    let mut is_failing = false;
    loop {
        let result = directory.hosts().await;
        if let Err(problem) = result.as_ref()
            && !is_failing
        {
            tracing::warn!(problem, "cannot fetch the allowed hosts from the directory; new nodes cannot join");
        }
        is_failing = result.is_err();
        let hosts = match result {
            Ok(names) => Hosts { names, is_current: true },
            // Keep the last known hosts, so that a directory outage does not disconnect the members.
            Err(_) => Hosts { is_current: false, ..known.clone() },
        };
        if hosts.names != known.names {
            tracing::info!(hosts = ?hosts.names, "the directory's list of allowed hosts changed");
            if let Err(problem) = save(&file, &hosts.names) {
                tracing::error!(
                    %problem,
                    file = %file.display(),
                    "cannot save the directory's list of allowed hosts for the next start"
                );
            }
        }
        if hosts != known {
            known = hosts.clone();
            handle.reconfigure(|config| Config { directory_hosts: Some(hosts), ..config.clone() }).await;
        }
        tokio::select! {
            () = wait_for_stop(&mut stop) => return,
            () = tokio::time::sleep(interval) => {}
        }
    }
}

fn save(file: &Path, names: &BTreeSet<String>) -> io::Result<()> {
    let text: String = names.iter().map(|name| format!("{name}\n")).collect();
    let temporary = file.with_extension("hosts-new");
    match std::fs::remove_file(&temporary) {
        Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
        _ => {}
    }
    write_new(&temporary, text.as_bytes(), 0o644)?;
    std::fs::rename(&temporary, file)
}
