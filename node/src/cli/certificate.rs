//! `symbolon certificate`: creates a CA in a directory of the operator's choice, and signs node certificates with it.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rcgen::KeyPair;
use zeroize::Zeroizing;

use super::{Failure, live, print, settings};
use crate::authority::{self, Authority, CERTIFICATE, KEY};
use crate::clock::SystemClock;
use crate::identity::{write_new, write_over};
use crate::ports::Clock as _;

const DAY: Duration = Duration::from_secs(24 * 3600);
/// The longest validity of a certificate, in days. Some browsers reject longer ones.
const MAX_DAYS: i64 = 825;

#[derive(clap::Subcommand)]
pub(super) enum CertificateCommand {
    /// Make an authority. Whoever has its key can make certificates that callers believe, so keep it away from the nodes.
    Authority {
        /// Where it lies afterwards, in ca.pem and ca.key.
        dir: PathBuf,
    },
    /// Make or renew the certificate of the node of --config, in the place that its configuration names. A running node takes it up within a
    /// minute.
    Issue {
        /// The directory of the authority.
        #[arg(long, value_name = "DIR")]
        ca: PathBuf,
        /// For how long it is good.
        #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(i64).range(1..=MAX_DAYS))]
        days: i64,
        /// A further name or address under which the node is called.
        #[arg(long, value_name = "HOST")]
        host: Vec<String>,
        /// Replace the private key too. Between the two files a restart would find a pair that does not fit, so by default the key stays.
        #[arg(long)]
        new_key: bool,
    },
}

pub(super) fn run(command: CertificateCommand, reach: &live::Reach) -> Result<(), Failure> {
    match command {
        CertificateCommand::Authority { dir } => make(&dir),
        CertificateCommand::Issue { ca, days, host, new_key } => {
            let ca = Authority::read(&ca).map_err(|problem| Failure::Usage(format!("--ca: {problem}")))?;
            issue(&reach.place()?, &ca, DAY * days as u32, host, new_key)
        }
    }
}

fn failed(path: &Path) -> impl Fn(std::io::Error) -> Failure {
    move |e| Failure::Failed(format!("{}: {e}", path.display()))
}

fn unmade(e: rcgen::Error) -> Failure {
    Failure::Failed(format!("the certificate could not be made: {e}"))
}

/// Creates a CA. The key is written first, which fails if a key exists, so nothing is overwritten.
fn make(dir: &Path) -> Result<(), Failure> {
    let ca = Authority::generate().map_err(unmade)?;
    fs::create_dir_all(dir).map_err(failed(dir))?;
    for (name, text, mode) in [(KEY, &*ca.key(), 0o600), (CERTIFICATE, &ca.certificate, 0o644)] {
        let path = dir.join(name);
        write_new(&path, text.as_bytes(), mode).map_err(failed(&path))?;
    }
    print(&format!(
        "The authority lies in {0}. Callers trust it by {0}/{CERTIFICATE}.\n\
         Next: symbolon certificate issue --ca {0} --config FILE, for each node\n",
        dir.display()
    ))
}

fn issue(
    config: &Path,
    ca: &Authority,
    length: Duration,
    further: Vec<String>,
    is_key_new: bool,
) -> Result<(), Failure> {
    let settings = settings(config)?;
    let (cert, key) = (&settings.tls_cert, &settings.tls_key);
    let pair = match fs::read_to_string(key).map(Zeroizing::new) {
        Ok(text) if !is_key_new => KeyPair::from_pem(&text)
            .map_err(|e| Failure::Usage(format!("{}: {e}: --new-key replaces it", key.display())))?,
        Err(e) if e.kind() != std::io::ErrorKind::NotFound => return Err(failed(key)(e)),
        _ => {
            let pair = authority::new_key().map_err(unmade)?;
            create_parent(key)?;
            write_over(key, Zeroizing::new(pair.serialize_pem()).as_bytes(), 0o600).map_err(failed(key))?;
            pair
        }
    };
    let now = SystemClock::default().now().wall;
    let validity = authority::from_now(now, length);
    let mut hosts = authority::hosts(&settings);
    hosts.extend(further);
    let is_renewed = cert.exists();
    let text = ca.issue(&settings.node_name, hosts.clone(), &pair, validity).map_err(unmade)?;
    create_parent(cert)?;
    write_over(cert, text.as_bytes(), 0o644).map_err(failed(cert))?;
    let (name, days) = (&settings.node_name, length.as_secs() / DAY.as_secs());
    print(&format!("{}: for {name} at {}, good for {days} days\n", cert.display(), hosts.join(", ")))?;
    match is_renewed {
        true if is_key_new => print(
            "A running node takes it up within a minute, or at once when you send it SIGHUP. Until then, commands on this machine say UnknownIssuer.\n",
        ),
        true => print("A running node takes it up within a minute, or at once when you send it SIGHUP.\n"),
        false => Ok(()),
    }
}

fn create_parent(path: &Path) -> Result<(), Failure> {
    path.parent().map_or(Ok(()), |parent| fs::create_dir_all(parent).map_err(failed(parent)))
}
