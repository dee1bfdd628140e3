//! The setup page of a first start: who may fill in the form, and how the form creates the node. Only one browser can
//! create the node.

use std::sync::Arc;

use symbolon_core::login::{MIN_PASSWORD_CHARS, Weakness, check_password};
use symbolon_core::state::name::new_login_name;
use symbolon_core::time::Wall;
use tokio::sync::{Mutex, watch};
use zeroize::Zeroizing;

use super::files::UserSource;
use super::link::SetupLock;
use super::{PendingSetup, now};
use crate::config::acme::{self, AcmeSettings};
use crate::crypto::password::{self, MAX_PASSWORD_BYTES};
use crate::i18n::Languages;
use crate::net::urls::{origin_of, with_default_scheme};

/// Where the page is served.
pub struct SetupState {
    vacant: Arc<PendingSetup>,
    waiting: SetupLock,
    pub(crate) languages: Languages,
    /// Locked while the setup form is processed, so that two browsers cannot both make the node.
    turn: Mutex<()>,
    made: watch::Sender<bool>,
}

/// What somebody filled in.
pub(crate) struct SetupForm {
    pub(crate) address: String,
    /// The administrator's name.
    pub(crate) name: String,
    pub(crate) password: Zeroizing<String>,
    /// Whether the box for an ACME certificate, which accepts the CA's terms, was checked.
    pub(crate) uses_acme: bool,
}

/// Why the setup form did not create a node.
#[derive(Debug)]
pub(crate) enum SetupError {
    Address,
    /// This server uses TLS, but the entered address is not HTTPS.
    Insecure,
    /// An ACME certificate was requested, but is not available for this server or host name.
    Acme,
    /// The login name is invalid, for this reason.
    Name(String),
    /// The password is too long, or has this weakness.
    Password(Option<Weakness>),
    /// Somebody else made the node.
    Late,
    /// The files cannot be written.
    Failed(String),
}

impl SetupState {
    pub(super) fn new(
        vacant: PendingSetup,
        waiting: SetupLock,
        languages: Languages,
        made: watch::Sender<bool>,
    ) -> SetupState {
        SetupState { vacant: Arc::new(vacant), waiting, languages, turn: Mutex::default(), made }
    }

    pub(crate) fn now(&self) -> Wall {
        now()
    }

    /// Whether this is the token of a setup link that has not expired.
    pub(crate) fn admits(&self, token: &str) -> bool {
        self.waiting.key.admits(token, now())
    }

    /// The public address, if the operator chose it already.
    pub(crate) fn chosen_address(&self) -> Option<&str> {
        self.vacant.chosen_issuer()
    }

    /// The display name of this server (`pages.name`); empty if the operator chose none.
    pub(crate) fn name(&self) -> &str {
        &self.vacant.settings.pages_name
    }

    /// Whether this process speaks TLS itself.
    pub(crate) fn speaks_tls(&self) -> bool {
        !self.vacant.settings.plain
    }

    /// The ACME options, if the form can enable ACME: the node terminates TLS, and the form writes its configuration.
    pub(crate) fn acme_offer(&self) -> Option<&AcmeSettings> {
        let settings = &self.vacant.settings;
        let is_direct = self.speaks_tls() && settings.callers.proxies.is_empty();
        (is_direct && !self.vacant.has_config && !settings.acme.enabled).then_some(&settings.acme)
    }

    /// Creates the node from the submitted setup form.
    pub(crate) async fn make(&self, answers: SetupForm) -> Result<(), SetupError> {
        let issuer = match self.chosen_address() {
            Some(issuer) => issuer.to_owned(),
            None => meant(&answers.address, self.speaks_tls())?,
        };
        let uses_acme = answers.uses_acme;
        if uses_acme && (self.acme_offer().is_none() || !acme::is_public_name(&acme::host(&issuer))) {
            return Err(SetupError::Acme);
        }
        let name = new_login_name(&answers.name).map_err(|invalid| SetupError::Name(invalid.to_string()))?;
        let password = answers.password;
        if password.len() > MAX_PASSWORD_BYTES {
            return Err(SetupError::Password(None));
        }
        check_password(&password, MIN_PASSWORD_CHARS, &[&name])
            .map_err(|weakness| SetupError::Password(Some(weakness)))?;
        let _turn = self.turn.lock().await;
        if *self.made.borrow() {
            return Err(SetupError::Late);
        }
        let vacant = self.vacant.clone();
        let making = tokio::task::spawn_blocking(move || {
            let hash = password::hash(&password, &vacant.crypto)?;
            vacant.make(UserSource::Administrator { name: &name, hash: &hash, uses_acme }, &issuer)
        });
        making.await.unwrap_or_else(|panic| Err(panic.to_string())).map_err(SetupError::Failed)?;
        self.made.send_replace(true);
        Ok(())
    }
}

/// The issuer identifier that the typed text means. People may type a bare host name, or copy the address of this page.
pub(crate) fn meant(typed: &str, speaks_tls: bool) -> Result<String, SetupError> {
    let typed = typed.trim();
    let whole = with_default_scheme(typed);
    let whole = whole.split("/ui/").next().unwrap_or_default().trim_end_matches('/');
    let uri: hyper::Uri = whole.parse().map_err(|_| SetupError::Address)?;
    let (scheme, host) = (uri.scheme_str().unwrap_or_default(), uri.host().unwrap_or_default());
    let is_plain = uri.query().is_none() && !whole.contains(['@', '#']);
    match scheme {
        "http" if speaks_tls => Err(SetupError::Insecure),
        "http" | "https" if !host.is_empty() && is_plain => {
            Ok(format!("{}{}", origin_of(whole), uri.path().trim_end_matches('/')))
        }
        _ => Err(SetupError::Address),
    }
}
