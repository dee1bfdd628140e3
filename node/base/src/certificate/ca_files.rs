//! Changes the CA files next to a node's certificate: replaces the CA, and stores a copy of its key. No key is ever
//! deleted or overwritten, because it may be the only copy.

use std::fs;
use std::path::{Path, PathBuf};

use rcgen::KeyPair;
use symbolon_core::crdt::NodeId;
use zeroize::Zeroizing;

use super::issuing::CertificateFiles;
use crate::cluster::members::PeerQueryClient;
use crate::crypto::identity::{write_atomically, write_new};
use crate::permissions::create_node_dir;
use crate::pki::authority::{self, CA_CERT_FILE, CA_KEY_FILE, CertificateAuthority};

/// The kind of the query that delivers the CA key, in PEM, to a member.
pub const CA_KEY_QUERY: &str = "ca_key";

fn path_error(path: &Path) -> impl Fn(std::io::Error) -> String {
    move |problem| format!("{}: {problem}", path.display())
}

impl CertificateFiles {
    /// Where this node keeps the CA key, if it has one.
    pub fn ca_key_path(&self) -> PathBuf {
        self.directory().join(CA_KEY_FILE)
    }

    /// Makes this certificate the node's `ca.pem`. The files of another CA move to a subdirectory.
    ///
    /// # Errors
    /// A message that names the file.
    pub fn adopt_ca(&self, authority: &str) -> Result<(), String> {
        let (cert, key) = (self.directory().join(CA_CERT_FILE), self.ca_key_path());
        // The key moves first, so that it is never stored next to a certificate that it does not match.
        if key.exists() && !authority::read_key(&key).is_ok_and(|key| authority::is_certificate_of(authority, &key)) {
            self.set_ca_aside()?;
        }
        if fs::read(&cert).is_ok_and(|stored| stored == authority.as_bytes()) {
            return Ok(());
        }
        write_atomically(&cert, authority.as_bytes(), 0o644).map_err(path_error(&cert))
    }

    fn set_ca_aside(&self) -> Result<(), String> {
        let (cert, key) = (self.directory().join(CA_CERT_FILE), self.ca_key_path());
        let mut candidates = (1..=u16::MAX).map(|number| self.directory().join(format!("unused-ca-{number}")));
        let aside = candidates.find(|dir| !dir.join(CA_KEY_FILE).exists()).ok_or("too many unused CAs")?;
        create_node_dir(&aside).map_err(path_error(&aside))?;
        if cert.exists() {
            fs::copy(&cert, aside.join(CA_CERT_FILE)).map_err(path_error(&cert))?;
        }
        fs::rename(&key, aside.join(CA_KEY_FILE)).map_err(path_error(&key))?;
        tracing::info!(directory = %aside.display(), "moved this node's previous CA, which is no longer used");
        Ok(())
    }

    /// Makes this CA the node's own, with its key.
    pub(super) fn import_ca(&self, authority: &CertificateAuthority) -> Result<(), String> {
        self.adopt_ca(&authority.certificate)?;
        if self.ca_key_path().exists() { Ok(()) } else { self.write_ca_key(authority) }
    }

    /// Sends the CA key to a member, encrypted to that member's identity.
    ///
    /// # Errors
    /// This node does not have the key, or the member is unreachable or rejects it.
    pub async fn send_ca_key(&self, members: &PeerQueryClient, to: NodeId) -> Result<(), String> {
        let key = self.load_ca()?.key();
        members.send_query(to, CA_KEY_QUERY, key.as_bytes()).await.map(drop).map_err(|error| error.to_string())
    }

    /// Stores a key that a member sent, if it is the key of the CA that signed this node's certificate. A
    /// damaged key file moves to a subdirectory.
    ///
    /// # Errors
    /// The key belongs to another CA, or cannot be written.
    pub fn receive_ca_key(&self, pem: &[u8]) -> Result<(), String> {
        let pem = Zeroizing::new(String::from_utf8_lossy(pem).into_owned());
        let pair = KeyPair::from_pem(&pem).map_err(|_| "the CA key is not valid PEM")?;
        let authority = CertificateAuthority::with_key(self.directory(), pair).ok();
        let authority = authority.filter(|authority| self.is_signed_by(authority)).ok_or(
            "that node's certificate or ca.pem comes from another CA: if it has just joined, try again in a \
                 minute, or else see docs/operate/certificates.md",
        )?;
        self.import_ca(&authority)
    }

    fn write_ca_key(&self, authority: &CertificateAuthority) -> Result<(), String> {
        let path = self.ca_key_path();
        write_new(&path, authority.key().as_bytes(), 0o600).map_err(path_error(&path))
    }
}
