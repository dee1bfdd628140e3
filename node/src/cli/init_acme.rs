//! The ACME flags of `symbolon init`, and the section that they add to the new node's configuration.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use super::Failure;
use symbolon_server::config::Settings;
use symbolon_server::config::acme::ChallengeKind;
use symbolon_server::crypto::identity::write_new;
use symbolon_server::pki::acme::{AcmeCa, AcmeSection};

/// The copy of the EAB key in a node that is created with `--like`.
const EAB_SECRET_FILE: &str = "acme-eab.secret";

#[derive(clap::Args)]
#[command(next_help_heading = "Automatic certificates")]
pub(super) struct AcmeArgs {
    /// Obtain and renew a certificate for the issuer's host from an ACME CA, by default Let's Encrypt.
    ///
    /// With --join or --like, omit this flag: the node inherits the cluster's ACME options, except the DNS hook.
    #[arg(long)]
    acme: bool,
    /// Accept the CA's terms of service. Required with --acme.
    #[arg(long)]
    acme_accept_terms: bool,
    /// An email address at which the CA can contact you.
    #[arg(long, value_name = "EMAIL")]
    acme_contact: Option<String>,
    /// A DNS name for the certificate, instead of the issuer's host. Can be repeated.
    #[arg(long, value_name = "NAME")]
    acme_name: Vec<String>,
    /// The directory URL of another CA than Let's Encrypt.
    #[arg(long, value_name = "URL")]
    acme_directory: Option<String>,
    /// The certificate profile to request, such as tlsserver or shortlived at Let's Encrypt.
    #[arg(long, value_name = "NAME")]
    acme_profile: Option<String>,
    /// The CA certificate that verifies a private ACME server.
    #[arg(long, value_name = "FILE")]
    acme_ca: Option<PathBuf>,
    /// How the CA validates the name: on port 443 (the default), on port 80, or by a TXT record.
    #[arg(long, value_name = "TYPE", value_parser = ["tls-alpn-01", "http-01", "dns-01"])]
    acme_challenge: Option<String>,
    /// The IP address and port for http-01. Defaults to port 80 at the IP address of --listen.
    #[arg(long, value_name = "ADDRESS")]
    acme_http_listen: Option<SocketAddr>,
    /// The program that creates and removes TXT records for dns-01.
    #[arg(long, value_name = "PROGRAM")]
    acme_dns_hook: Option<PathBuf>,
    /// How long to wait for a TXT record to propagate. Defaults to 60.
    #[arg(long, value_name = "SECONDS")]
    acme_dns_wait: Option<u32>,
    /// The key ID for external account binding.
    #[arg(long, value_name = "ID", requires = "acme_eab_secret_file")]
    acme_eab_key_id: Option<String>,
    /// The file with the HMAC key for external account binding.
    #[arg(long, value_name = "FILE", requires = "acme_eab_key_id")]
    acme_eab_secret_file: Option<PathBuf>,
}

/// The ACME configuration of a new node.
pub(super) struct InitialAcmeConfig {
    pub(super) section: AcmeSection,
    /// The EAB key to copy from the node that `--like` names.
    eab_secret_file: Option<PathBuf>,
}

impl AcmeArgs {
    /// Applies the flags on top of what the node inherits from `like`.
    pub(super) fn resolve(&self, like: Option<&Settings>, joins: bool) -> Result<InitialAcmeConfig, Failure> {
        let inherited = like.and_then(AcmeSection::to_inherit);
        let like = like.map(|settings| &settings.acme).filter(|acme| acme.enabled);
        let mut section = inherited.unwrap_or_default();
        // The EAB key belongs to the other node's CA.
        let binding = like.filter(|_| self.acme_eab_key_id.is_none() && self.acme_directory.is_none());
        let eab_secret_file = binding.and_then(|acme| acme.eab_secret_file.clone());
        if let Some(acme) = binding.filter(|_| eab_secret_file.is_some()) {
            section.set("eab_key_id", acme.eab_key_id.clone());
            section.set("eab_secret_file", EAB_SECRET_FILE);
        }
        let texts = [
            ("contact", self.acme_contact.clone()),
            ("directory", self.acme_directory.clone()),
            ("profile", self.acme_profile.clone()),
            ("challenge", self.acme_challenge.clone()),
            ("http_listen", self.acme_http_listen.map(|address| address.to_string())),
            ("eab_key_id", self.acme_eab_key_id.clone()),
            ("ca", self.acme_ca.as_deref().map(absolute_path)),
            ("eab_secret_file", self.acme_eab_secret_file.as_deref().map(absolute_path)),
        ];
        texts
            .into_iter()
            .filter_map(|(name, text)| Some((name, text?)))
            .for_each(|(name, text)| section.set(name, text));
        for (name, _) in
            [("enabled", self.acme), ("accept_terms", self.acme_accept_terms)].iter().filter(|flag| flag.1)
        {
            section.set(name, true);
        }
        if !self.acme_name.is_empty() {
            section.set("names", self.acme_name.clone());
        }
        if let Some(hook) = &self.acme_dns_hook {
            // A bare name is looked up in PATH.
            let program =
                if hook.components().count() > 1 { absolute_path(hook) } else { hook.display().to_string() };
            section.set("dns_hook", vec![program]);
        }
        if let Some(seconds) = self.acme_dns_wait {
            section.set("dns_wait_s", seconds);
        }
        if !joins && !section.has_option("enabled") && !section.to_toml().is_empty() {
            return Err(Failure::Usage("the --acme-… flags have no effect without --acme: add it".into()));
        }
        Ok(InitialAcmeConfig { section, eab_secret_file })
    }

    /// Rejects flags with which no order can succeed. Returns a note for the operator, which may be empty.
    pub(super) fn check(&self, settings: &Settings) -> Result<String, Failure> {
        let acme = &settings.acme;
        if !acme.enabled {
            return Ok(String::new());
        }
        // Inherited files have not been written yet.
        let mut own = settings.clone();
        own.acme.ca = self.acme_ca.clone();
        own.acme.eab_secret_file = self.acme_eab_secret_file.clone();
        AcmeCa::from_settings(&own).map_err(Failure::Usage)?;
        let names = acme.names.join(", ");
        let requirement = match (acme.blocking_problem(), acme.challenge) {
            (Some(obstacle), _) if self.acme => return Err(Failure::Usage(format!("--acme: {obstacle}"))),
            (Some(obstacle), _) => return Ok(format!("Note: {obstacle}.\n")),
            (None, ChallengeKind::TlsAlpn) => "The CA must be able to reach the cluster on port 443.",
            (None, ChallengeKind::Http) => "The CA must be able to reach the cluster on port 80.",
            (None, ChallengeKind::Dns) => "The hook must be able to create TXT records.",
        };
        Ok(format!("At its first start, the node orders a certificate for {names}. {requirement}\n"))
    }
}

impl InitialAcmeConfig {
    /// Writes the inherited files into the new node's directory.
    pub(super) fn write_files(&self, dir: &Path) -> Result<(), Failure> {
        self.section.write_ca(dir).map_err(Failure::Failed)?;
        let Some(source) = &self.eab_secret_file else { return Ok(()) };
        let secret = std::fs::read(source).map(zeroize::Zeroizing::new);
        secret
            .and_then(|secret| write_new(&dir.join(EAB_SECRET_FILE), &secret, 0o600))
            .map_err(|problem| Failure::Failed(format!("--like: cannot copy {}: {problem}", source.display())))
    }
}

fn absolute_path(path: &Path) -> String {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned()).display().to_string()
}
