//! Authorizes and validates the setup form, and creates the node from it. Only one submission can succeed.

use std::sync::Arc;

use symbolon_base::config::acme::{self, AcmeSettings};
use symbolon_base::crypto::password::{self, MAX_PASSWORD_BYTES};
use symbolon_base::formats::urls::{origin_of, with_default_scheme};
use symbolon_base::pki::authority::CA_KEY_FILE;
use symbolon_core::login::{MIN_PASSWORD_CHARS, PasswordWeakness, check_password};
use symbolon_core::state::name::new_login_name;
use symbolon_core::time::Wall;
use tokio::sync::{Mutex, watch};
use zeroize::Zeroizing;

use super::files::UserSource;
use super::link::SetupLock;
use super::{PendingSetup, now};
use crate::i18n::Languages;
use crate::setup::own_address;

/// The state that the setup page's handlers share.
pub struct SetupState {
    pending: Arc<PendingSetup>,
    lock: SetupLock,
    pub languages: Languages,
    /// Locked while the setup form is processed, so that two browsers cannot both make the node.
    creating: Mutex<()>,
    created: watch::Sender<bool>,
}

/// The values submitted in the setup form.
pub struct SetupForm {
    pub address: String,
    /// The administrator's name.
    pub name: String,
    pub password: Zeroizing<String>,
    /// Whether the box for an ACME certificate, which accepts the CA's terms, was checked.
    pub uses_acme: bool,
    /// The address at which peers reach this node; empty for the default.
    pub node_address: String,
}

/// Why the setup form did not create a node.
#[derive(Debug)]
pub enum SetupError {
    InvalidAddress,
    /// The node's own address is invalid, or the configuration already sets it.
    InvalidNodeAddress,
    /// This server uses TLS, but the entered address is not HTTPS.
    Insecure,
    /// An ACME certificate was requested, but is not available for this server or host name.
    Acme,
    /// The login name is invalid, for this reason.
    Name(String),
    /// The password is too long, or has this weakness.
    Password(Option<PasswordWeakness>),
    /// Another submission has already created the node.
    AlreadySetUp,
    /// The files cannot be written.
    Failed(String),
}

impl SetupState {
    pub(super) fn new(
        pending: PendingSetup,
        lock: SetupLock,
        languages: Languages,
        created: watch::Sender<bool>,
    ) -> SetupState {
        SetupState { pending: Arc::new(pending), lock, languages, creating: Mutex::default(), created }
    }

    pub fn now(&self) -> Wall {
        now()
    }

    /// Whether this is the token of a setup link that has not expired.
    pub fn is_valid_token(&self, token: &str) -> bool {
        self.lock.key.is_valid_token(token, now())
    }

    /// The public address, if the operator chose it already.
    pub fn chosen_address(&self) -> Option<&str> {
        self.pending.chosen_issuer()
    }

    /// Whether the form asks for the node's own address, because it is neither set nor implied by the listener.
    pub fn asks_for_node_address(&self) -> bool {
        !self.has_node_address() && self.pending.settings.listen.ip().is_unspecified()
    }

    fn has_node_address(&self) -> bool {
        self.pending.has_config || self.pending.is_set("http.address")
    }

    /// The initial value of that field. An operator's own certificate is unlikely to cover an IP address.
    pub fn proposed_node_address(&self) -> Option<String> {
        let settings = &self.pending.settings;
        let uses_own_ca = settings.tls_cert.with_file_name(CA_KEY_FILE).exists();
        if self.asks_for_node_address() && uses_own_ca { own_address::propose(settings) } else { None }
    }

    /// The display name of this server (`pages.name`); empty if the operator chose none.
    pub fn name(&self) -> &str {
        &self.pending.settings.pages_name
    }

    /// Whether this process terminates TLS itself.
    pub fn uses_tls(&self) -> bool {
        !self.pending.settings.plain
    }

    /// The ACME options, if the form can enable ACME: the node terminates TLS, and the form writes its configuration.
    pub fn acme_offer(&self) -> Option<&AcmeSettings> {
        let settings = &self.pending.settings;
        let is_direct = self.uses_tls() && settings.callers.proxies.is_empty();
        (is_direct && !self.pending.has_config && !settings.acme.enabled).then_some(&settings.acme)
    }

    /// Creates the node from the submitted setup form.
    pub async fn create_node(&self, form: SetupForm) -> Result<(), SetupError> {
        let issuer = match self.chosen_address() {
            Some(issuer) => issuer.to_owned(),
            None => parse_issuer(&form.address, self.uses_tls())?,
        };
        let node_address = match form.node_address.trim() {
            "" => None,
            _ if self.has_node_address() => return Err(SetupError::InvalidNodeAddress),
            typed => Some(own_address::parse(typed, &self.pending.settings).ok_or(SetupError::InvalidNodeAddress)?),
        };

        let uses_acme = form.uses_acme;
        if uses_acme && (self.acme_offer().is_none() || !acme::is_public_name(&acme::url_host(&issuer))) {
            return Err(SetupError::Acme);
        }
        let name = new_login_name(&form.name).map_err(|invalid| SetupError::Name(invalid.to_string()))?;
        let password = form.password;
        if password.len() > MAX_PASSWORD_BYTES {
            return Err(SetupError::Password(None));
        }
        check_password(&password, MIN_PASSWORD_CHARS, &[&name])
            .map_err(|weakness| SetupError::Password(Some(weakness)))?;
        let _guard = self.creating.lock().await;
        if *self.created.borrow() {
            return Err(SetupError::AlreadySetUp);
        }
        let pending = self.pending.clone();
        let task = tokio::task::spawn_blocking(move || {
            let hash = password::hash(&password, &pending.crypto)?;
            let node_address = node_address.as_deref();
            pending
                .create_node(UserSource::Administrator { name: &name, hash: &hash, uses_acme, node_address }, &issuer)
        });
        task.await.unwrap_or_else(|panic| Err(panic.to_string())).map_err(SetupError::Failed)?;
        self.created.send_replace(true);
        Ok(())
    }
}

/// Normalizes the entered address to an issuer URL. It may be a bare host name, or the URL of the setup page.
pub fn parse_issuer(typed: &str, uses_tls: bool) -> Result<String, SetupError> {
    let typed = typed.trim();
    let url = with_default_scheme(typed);
    let url = url.split("/ui/").next().unwrap_or_default().trim_end_matches('/');
    let uri: hyper::Uri = url.parse().map_err(|_| SetupError::InvalidAddress)?;
    let (scheme, host) = (uri.scheme_str().unwrap_or_default(), uri.host().unwrap_or_default());
    let is_plain = uri.query().is_none() && !url.contains(['@', '#']);
    match scheme {
        "http" if uses_tls => Err(SetupError::Insecure),
        "http" | "https" if !host.is_empty() && is_plain => {
            Ok(format!("{}{}", origin_of(url), uri.path().trim_end_matches('/')))
        }
        _ => Err(SetupError::InvalidAddress),
    }
}
