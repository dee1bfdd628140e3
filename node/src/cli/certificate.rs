//! `symbolon certificate`: creates a CA in a directory of the operator's choice, and signs node certificates with it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use zeroize::Zeroizing;

use super::node_user::{as_node_user, write_configured};
use super::{Failure, live, load_settings, print};
use symbolon_server::crypto::identity::{write_atomically, write_new};
use symbolon_server::date::date_time;
use symbolon_server::pki::authority::{self, CA_CERT_FILE, CA_KEY_FILE, CertificateAuthority};
use symbolon_server::runtime::clock::SystemClock;
use symbolon_server::runtime::ports::Clock as _;
use symbolon_server::storage::files::create_parent_dirs;
use symbolon_server::storage::permissions::create_node_dir;

const DAY: Duration = Duration::from_secs(24 * 3600);
/// The longest validity of a certificate, in days. Some browsers reject longer ones.
const MAX_VALIDITY_DAYS: i64 = 825;

#[derive(clap::Subcommand)]
pub(super) enum CertificateCommand {
    /// Create or renew a certificate authority (CA).
    ///
    /// Anyone who has the CA's key can issue certificates that your clients trust, so keep it private.
    Authority {
        /// The directory in which to create ca.pem and ca.key.
        dir: PathBuf,
        /// Extend the CA in this directory to twenty years from now. Its key and the certificates that it signed stay
        /// valid.
        #[arg(long)]
        renew: bool,
    },
    /// Issue or renew the local node's TLS certificate.
    ///
    /// The files are written to the paths in tls.cert and tls.key. A running node loads the new certificate within
    /// a minute.
    Issue {
        /// The directory that contains the CA's ca.pem and ca.key.
        #[arg(long, value_name = "DIR")]
        ca: PathBuf,
        /// The certificate's validity period, in days.
        #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(i64).range(1..=MAX_VALIDITY_DAYS))]
        days: i64,
        /// An additional host name or IP address to include in the certificate. Can be repeated.
        #[arg(long, value_name = "HOST")]
        host: Vec<String>,
        /// Also generate a new private key.
        ///
        /// By default, the existing key is kept. The key and the certificate are written one after the other, so a node
        /// that restarts in between would find that they do not match.
        #[arg(long)]
        new_key: bool,
    },
}

pub(super) fn run(command: CertificateCommand, globals: &live::GlobalArgs) -> Result<(), Failure> {
    match command {
        CertificateCommand::Authority { dir, renew: false } => create_ca(&dir),
        CertificateCommand::Authority { dir, renew: true } => renew_ca(&dir),
        CertificateCommand::Issue { ca, days, host, new_key } => {
            let ca = CertificateAuthority::read(&ca).map_err(|problem| Failure::Usage(format!("--ca: {problem}")))?;
            let config = globals.config_path()?;
            as_node_user(&config, || issue_certificate(&config, &ca, DAY * days as u32, host, new_key))
        }
    }
}

fn io_failure(path: &Path) -> impl Fn(std::io::Error) -> Failure {
    move |e| Failure::Failed(format!("{}: {e}", path.display()))
}

fn generation_error(e: rcgen::Error) -> Failure {
    Failure::Failed(format!("cannot create the certificate: {e}"))
}

/// Creates a CA. The key is written first, which fails if a key exists, so nothing is overwritten.
fn create_ca(dir: &Path) -> Result<(), Failure> {
    let ca = CertificateAuthority::generate_at(SystemClock::default().now().wall).map_err(generation_error)?;
    create_node_dir(dir).map_err(io_failure(dir))?;
    for (name, text, mode) in [(CA_KEY_FILE, &*ca.key(), 0o600), (CA_CERT_FILE, &ca.certificate, 0o644)] {
        let path = dir.join(name);
        write_new(&path, text.as_bytes(), mode).map_err(io_failure(&path))?;
    }
    print(&format!(
        "Created a CA in {0}. Configure clients to trust {0}/{CA_CERT_FILE}.\n\
         Next, for each node: symbolon certificate issue --ca {0} --config FILE\n",
        dir.display()
    ))
}

fn renew_ca(dir: &Path) -> Result<(), Failure> {
    let path = dir.join(CA_CERT_FILE);
    let ca = CertificateAuthority::read(dir).map_err(|problem| {
        Failure::Usage(format!(
            "{problem}\n--renew requires the directory that contains {CA_CERT_FILE} and {CA_KEY_FILE}"
        ))
    })?;
    let ca = ca.renewed(SystemClock::default().now().wall);
    let ca = ca.map_err(|problem| Failure::Usage(format!("{}: {problem}", path.display())))?;
    write_atomically(&path, ca.certificate.as_bytes(), 0o644).map_err(io_failure(&path))?;
    print(&format!(
        "Renewed the CA until {}. Copy {} to all other nodes, and to the clients that trust it.\n",
        ca.expiry().map(date_time).unwrap_or_default(),
        path.display()
    ))
}

fn issue_certificate(
    config: &Path,
    ca: &CertificateAuthority,
    length: Duration,
    extra_hosts: Vec<String>,
    is_key_new: bool,
) -> Result<(), Failure> {
    let settings = load_settings(config)?;
    let (cert, key) = (&settings.tls_cert, &settings.tls_key);
    let write = |path: &Path, text: &str, mode: u32| {
        let write = || create_parent_dirs(path).and_then(|()| write_atomically(path, text.as_bytes(), mode));
        write_configured(config, path, write).map_err(io_failure(path))
    };
    let pair = match key.try_exists().map_err(io_failure(key))? {
        true if !is_key_new => authority::read_key(key)
            .map_err(|problem| Failure::Usage(format!("{problem}\nTo replace the key, pass --new-key")))?,
        _ => {
            let pair = authority::new_key().map_err(generation_error)?;
            write(key, &Zeroizing::new(pair.serialize_pem()), 0o600)?;
            pair
        }
    };
    let now = SystemClock::default().now().wall;
    let validity = authority::validity_from_now(now, length.min(authority::MAX_REQUESTED_LIFETIME));
    let mut hosts = authority::node_hosts(&settings);
    hosts.extend(extra_hosts);
    let is_renewed = cert.exists();
    let text = ca.issue(&settings.node_name, hosts.clone(), &pair, validity).map_err(generation_error)?;
    write(cert, &text, 0o644)?;
    let (name, days) = (&settings.node_name, length.as_secs() / DAY.as_secs());
    print(&format!("{}: issued to {name} for {}, valid for {days} days\n", cert.display(), hosts.join(", ")))?;
    // A node may have no copy of an offline CA, and then cannot raise the alarm.
    if let Some(expiry) = ca.expiry().filter(|expiry| *expiry < now.after(length + authority::CA_WARNING_PERIOD)) {
        let remedy = "run `symbolon certificate authority --renew DIR`";
        print(&format!("warning: the CA is valid only until {}: {remedy}\n", date_time(expiry)))?;
    }
    match is_renewed {
        true if is_key_new => print(
            "A running node loads the certificate within a minute, or immediately on SIGHUP. Until then, \
             local commands fail with UnknownIssuer.\n",
        ),
        true => print("A running node loads the certificate within a minute, or immediately on SIGHUP.\n"),
        false => Ok(()),
    }
}
