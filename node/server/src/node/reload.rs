//! Applies changed settings to a running node. All files are read before anything changes, and connections stay open.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use sha2::{Digest, Sha256};
use symbolon_base::certificate::RenewalState;
use symbolon_base::cluster::link::Links;
use symbolon_base::cluster::members::PeerQueryClient;
use symbolon_base::config::Settings;
use symbolon_base::mail;
use symbolon_base::pki::authority;
use symbolon_base::pki::tls::{self, ServerTls, TlsError};
use symbolon_base::ports::{Mail, Net};
use symbolon_base::runtime::handle::Handle;
use symbolon_core::config::{Config, StaticUser};
use symbolon_http::settings::LiveSettings;

use super::{Node, NodeError, load_cluster_file, load_users};

/// Changes the settings of a running node.
pub struct Reloader {
    settings: Settings,
    tls: Option<Arc<ArcSwap<ServerTls>>>,
    mtls: Option<Arc<ArcSwap<ServerTls>>>,
    net: Arc<dyn Net>,
    mail: Arc<dyn Mail>,
    live: Arc<LiveSettings>,
    links: Option<Arc<Links>>,
    handle: Handle,
    members: Arc<PeerQueryClient>,
    renewal: RenewalState,
    /// The hashes of the certificate, key and revocation files at the last check.
    last_hashes: FileHashes,
}

/// The hashes of the certificate, key and revocation files; `None` for a file that could not be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FileHashes([Option<[u8; 32]>; 6]);

impl FileHashes {
    fn from_settings(settings: &Settings) -> FileHashes {
        let hash = |path: Option<&PathBuf>| Some(Sha256::digest(std::fs::read(path?).ok()?).into());
        let Settings { tls_cert, tls_key, mtls_ca, mtls_revoked, .. } = settings;
        let ca = tls_cert.with_file_name(authority::CA_CERT_FILE);
        // While `tls.cert` comes from the cluster CA, its copy is not served, and causes no reload.
        let kept = &settings.with_cluster_certificate().tls_cert;
        let files = [Some(tls_cert), Some(tls_key), Some(&ca), Some(kept), mtls_ca.as_ref(), mtls_revoked.as_ref()];
        FileHashes(files.map(hash))
    }
}

impl Node {
    /// The reloader of this node, which was started with `settings`.
    pub fn reloader(&self, settings: Settings) -> Reloader {
        Reloader {
            last_hashes: FileHashes::from_settings(&settings),
            settings,
            tls: self.tls.clone(),
            mtls: self.mtls.clone(),
            net: self.net.clone(),
            mail: self.mail.clone(),
            live: self.settings.clone(),
            links: self.links.clone(),
            handle: self.handle.clone(),
            members: self.members.clone(),
            renewal: RenewalState::with_alarms(self.ca_alarms.clone()),
        }
    }
}

impl Reloader {
    /// Waits until a certificate, key or CRL file changes, and reloads them all. The files are checked at the
    /// interval `every`, and more often at first. Meanwhile, a certificate from the cluster CA is renewed when due.
    ///
    /// # Errors
    /// The files cannot be used, or do not belong together. The former certificate stays in use until the files change
    /// again.
    pub async fn reload_on_renewal(&mut self, every: Duration) -> Result<(), TlsError> {
        loop {
            if self.tls.is_some() {
                self.renewal.renew_if_due(&self.settings, &self.members).await;
                let hashes = FileHashes::from_settings(&self.settings);
                if hashes != self.last_hashes {
                    // Store the hashes first, so that invalid files are reported once and not at every check.
                    self.last_hashes = hashes;
                    return self.serve_certificates(&self.settings);
                }
            }
            tokio::time::sleep(self.renewal.next_check_delay(every)).await;
        }
    }

    /// Reads the certificate and key for all ports, and starts using them only if all are valid.
    fn serve_certificates(&self, settings: &Settings) -> Result<(), TlsError> {
        let (cert, key) = (&settings.tls_cert, &settings.tls_key);
        let fresh = self.tls.as_ref().map(|_| tls::server_from_settings(settings)).transpose()?;
        if let Some(tls) = &self.mtls {
            tls.store(tls::mtls_server_config((cert, key), settings.client_ca_files())?.with_acme(self.acme_state()));
        }
        // From here on nothing can fail.
        if let (Some(tls), Some(fresh)) = (&self.tls, fresh) {
            tls.store(fresh.with_acme(self.acme_state()));
        }
        Ok(())
    }

    fn acme_state(&self) -> Option<Arc<tls::AcmeState>> {
        self.tls.as_ref()?.load().acme.clone()
    }

    /// Raises or clears the alarm about a failed reload.
    pub fn record_outcome(&self, has_failed: bool) {
        self.live.has_reload_failed.store(has_failed, std::sync::atomic::Ordering::Relaxed);
    }

    /// Applies all settings in `new` that can change while the node runs, and reads the certificates and the users file
    /// again. Returns the keys of changed options that need a restart. Their old values stay.
    ///
    /// # Errors
    /// A file cannot be used. Nothing has changed then.
    pub async fn reload(&mut self, new: &Settings) -> Result<Vec<&'static str>, NodeError> {
        let (settings, needs_restart) = self.settings.after_reload(new);
        let config = settings.replica_config(load_users(&settings)?, load_cluster_file(&settings)?);
        let config = Config { upstreams: super::load_upstreams(&settings)?, ..config };
        let secrets = settings.link.load_secrets()?;
        let mail = mail::SmtpRelay::from_settings(&settings)?;
        let trust = tls::peer_client_config(settings.gossip_ca.as_deref())?;
        let hashes = FileHashes::from_settings(&settings);
        // This is the last step that can fail and the first that changes anything, so a failed reload has no effect.
        self.serve_certificates(&settings)?;
        self.last_hashes = hashes;
        if let Some(acme) = self.acme_state() {
            acme.wake.notify_one();
        }
        self.net.trust(trust);
        self.mail.change(mail);
        self.live.reload(&settings);
        if let Some(links) = &self.links {
            links.change_secrets(secrets);
        }
        for user in edited_users(&self.handle.view().config.users, &config.users) {
            tracing::warn!(
                user,
                "editing or removing an entry of the users file does not change an imported user; use `symbolon user \
                 set` or `symbolon user delete`"
            );
        }
        // The allowed hosts come from the directory and not from the settings, so a reload keeps them.
        let with_hosts = |before: &Config| Config { directory_hosts: before.directory_hosts.clone(), ..config };
        self.handle.reconfigure(with_hosts).await;
        self.settings = settings;
        Ok(needs_restart)
    }
}

/// The names of the entries in `before` that are missing or different in `after`.
fn edited_users<'a>(before: &'a [StaticUser], after: &[StaticUser]) -> Vec<&'a str> {
    let after: BTreeMap<&str, &StaticUser> = after.iter().map(|user| (user.name.as_str(), user)).collect();
    let edited = before.iter().filter(|user| after.get(user.name.as_str()) != Some(user));
    edited.map(|user| user.name.as_str()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changed_and_removed_entries_are_reported_but_added_ones_are_not() {
        let user = |name: &str, hash: &str| StaticUser {
            name: name.into(),
            password_hash: hash.into(),
            groups: Default::default(),
            protected: false,
        };
        let before = [user("kept", "a"), user("changed", "a"), user("removed", "a")];
        let after = [user("added", "a"), user("changed", "b"), user("kept", "a")];
        assert_eq!(edited_users(&before, &after), ["changed", "removed"]);
    }
}
