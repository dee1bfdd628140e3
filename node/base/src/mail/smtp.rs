//! Sends mails over SMTP, each on a connection of its own. Passwords and mails leave this machine only over TLS,
//! unless `mail.plain` is set.

mod probe;

use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use arc_swap::ArcSwap;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use mail_send::smtp::AssertReply;
use mail_send::smtp::message::Parameters;
use mail_send::{Credentials, SmtpClient};
use rustls::{ClientConfig, RootCertStore};
use rustls_pki_types::ServerName;
use smtp_proto::{AUTH_LOGIN, AUTH_PLAIN, AUTH_XOAUTH2, EXT_SMTP_UTF8, EXT_START_TLS, EhloResponse, Response};
use tokio_rustls::TlsConnector;
use zeroize::Zeroizing;

use super::oauth::TokenSource;
use crate::config::{self, MailServer, Settings};
use crate::crypto::secret_text;
use crate::formats::mail_message::{Message, Sender, with_ascii_domain};
use crate::formats::urls;
use crate::net::dial::Stream;
use crate::net::tcp;
use crate::pki::tls::{self, TlsError};
use crate::ports::{BoxFuture, DeliveryError, Mail, Relay};

/// The longest wait for the reply to a command.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
/// The longest time for transmitting a message (RFC 5321, section 4.5.3.2.5).
const DATA_TIMEOUT: Duration = Duration::from_secs(180);
/// The longest wait for the reply to the final dot (RFC 5321, section 4.5.3.2.6).
const ACCEPTANCE_TIMEOUT: Duration = Duration::from_secs(600);
/// The end of the error message for a mail that the server may have accepted.
const UNCONFIRMED_SUFFIX: &str = "the message may have been delivered, so it is not sent again";
/// The error message for a refused `MAIL FROM`.
const SENDER_REJECTED: &str = "rejected the sender address in mail.from";
/// The longest wait for the reply to `QUIT`, which does not matter.
const QUIT_TIMEOUT: Duration = Duration::from_secs(1);
/// The longest part of a server's reply that is shown, in characters.
const MAX_REPLY_CHARS: usize = 300;
/// Shorter passwords are not redacted: they occur in unrelated text, where a redaction would reveal them.
const MIN_REDACTED_BYTES: usize = 6;

/// Why the mail server cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum MailConfigError {
    /// The CA certificates cannot be loaded.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The CA certificates in the replicated settings are invalid.
    #[error("mail.ca: {0}")]
    Ca(String),
    /// The password file cannot be used.
    #[error("mail.password_file: {path}: {problem}", path = path.display())]
    Password { path: PathBuf, problem: String },
    /// The file with the OAuth client secret or refresh token cannot be used.
    #[error("{key}: {path}: {problem}", path = path.display())]
    OAuthSecret { key: &'static str, path: PathBuf, problem: String },
}

type Client = SmtpClient<Box<dyn Stream>>;

/// A mail server, and the settings with which this node connects to it.
pub struct SmtpRelay {
    server: MailServer,
    from: Sender,
    user: String,
    password: Zeroizing<String>,
    tls: Arc<ClientConfig>,
    /// Whether `mail.ca` is set. Then the node uses TLS even with a server on this machine.
    has_ca: bool,
    is_plain: bool,
    /// The source of access tokens, if they replace the password.
    tokens: Option<TokenSource>,
    /// The name by which this node introduces itself (`EHLO`).
    ehlo_name: String,
    /// An open connection that replaces TCP for the next mail.
    stream: Mutex<Option<Box<dyn Stream>>>,
}

impl SmtpRelay {
    /// The mail server of the configuration, if there is one. Nothing is sent yet, so a node also starts while the
    /// server is unreachable.
    ///
    /// # Errors
    /// A file cannot be used.
    pub fn from_settings(settings: &Settings) -> Result<Option<Arc<dyn Relay>>, MailConfigError> {
        SmtpRelay::with_stream(settings, None)
    }

    /// Like [`SmtpRelay::from_settings`], but with a stream, the relay sends its first mail there and loads no CA files.
    ///
    /// # Errors
    /// A file cannot be used.
    pub fn with_stream(
        settings: &Settings,
        stream: Option<Box<dyn Stream>>,
    ) -> Result<Option<Arc<dyn Relay>>, MailConfigError> {
        let config::MailSettings { server, from, user, password_file, password, ca, ca_pem, is_plain, oauth: _ } =
            &settings.mail;
        let (Some(relay), Some(from)) = (server.clone(), from.clone()) else { return Ok(None) };
        let password = match (&password.0, password_file) {
            (given, Some(path)) if given.is_empty() => secret_text::read_password(path)
                .map_err(|problem| MailConfigError::Password { path: path.clone(), problem })?,
            (given, _) => given.clone(),
        };
        let tls = match ca_pem {
            Some(text) => tls::client_config_from_pem("mail.ca", text).map_err(MailConfigError::Ca)?,
            None if stream.is_some() => Arc::new(tls::with_pinning("mail.ca", RootCertStore::empty(), Vec::new())?),
            None => tls::mail_client_config(ca.as_deref())?,
        };
        let has_ca = ca.is_some() || ca_pem.is_some();
        let name = ehlo_host(&settings.issuer);
        let (user, is_plain) = (user.clone(), *is_plain);
        let tokens = TokenSource::from_settings(settings)?;
        Ok(Some(Arc::new(SmtpRelay {
            server: relay,
            from,
            user,
            password,
            tls,
            has_ca,
            is_plain,
            tokens,
            ehlo_name: name,
            stream: stream.into(),
        })))
    }

    /// Sends one mail. Returns the last reply of the server.
    async fn deliver(&self, mail: &Message) -> Result<String, DeliveryError> {
        let invalid = |summary| format!("{summary} is not a valid email address");
        let to = with_ascii_domain(&mail.to).ok_or_else(|| DeliveryError::mail_specific(invalid("the recipient")))?;
        let address =
            with_ascii_domain(&self.from.address).ok_or_else(|| DeliveryError::new(true, invalid("mail.from")))?;
        let from = Sender { address, name: self.from.name.clone() };
        let (mut client, extensions) = self.open_session().await?;
        let mut parameters = Parameters::new();
        if !(to.is_ascii() && from.address.is_ascii()) {
            if !extensions.has_capability(EXT_SMTP_UTF8) {
                let address_label = if to.is_ascii() { "mail.from" } else { "the recipient's address" };
                let problem = format!(
                    "{} does not support SMTPUTF8, which is required because {address_label} has non-ASCII characters before \
                     its domain: use an ASCII address, or another mail server",
                    self.server
                );
                return Err(DeliveryError { is_mail_specific: !to.is_ascii(), ..DeliveryError::new(true, problem) });
            }
            parameters.add("SMTPUTF8");
        }
        let mail_from = client.mail_from(&from.address, &parameters).await;
        mail_from.map_err(|e| self.command_error(SENDER_REJECTED, e))?;
        let result = client.rcpt_to(&to, &Parameters::new()).await;
        result.map_err(|e| self.recipient_error(e))?;
        let reply = self.transmit(&mut client, &mail.encode(&from, &to)).await?;
        tokio::time::timeout(QUIT_TIMEOUT, client.quit()).await.ok();
        Ok(format_reply(&reply))
    }

    /// Connects and authenticates. Returns the connection and the server's extensions.
    async fn open_session(&self) -> Result<(Client, EhloResponse<String>), DeliveryError> {
        let Some(tokens) = &self.tokens else {
            let (mut client, extensions) = self.connect().await?;
            self.auth_with_password(&mut client, &extensions).await?;
            return Ok((client, extensions));
        };
        // The provider may have revoked a cached token, so a rejected one is replaced once.
        let mut may_retry = true;
        loop {
            let (token, was_cached) = tokens.access_token().await?;
            let (mut client, extensions) = self.connect().await?;
            let Err(error) = self.auth_with_token(&mut client, &extensions, &token).await else {
                return Ok((client, extensions));
            };
            tokens.discard_token(&token).await;
            if !(was_cached && std::mem::take(&mut may_retry)) {
                return Err(error);
            }
        }
    }

    /// Returns a connection, and whether the server is on this machine.
    async fn dial(&self) -> Result<(Box<dyn Stream>, bool), DeliveryError> {
        if let Some(stream) = self.stream.lock().unwrap_or_else(PoisonError::into_inner).take() {
            return Ok((stream, true));
        }
        let (host, port) = (self.server.host.as_str(), self.server.port);
        let connecting = tokio::time::timeout(COMMAND_TIMEOUT, tcp::resolve_and_connect(host, port));
        let stream = connecting.await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        let stream = stream.map_err(|problem| self.transient_error(&format!("cannot be reached: {problem}")))?;
        let is_loopback = stream.peer_addr().is_ok_and(|peer| peer.ip().to_canonical().is_loopback());
        Ok((Box::new(stream), is_loopback))
    }

    async fn connect(&self) -> Result<(Client, EhloResponse<String>), DeliveryError> {
        let (stream, is_loopback) = self.dial().await?;
        let mut client: Client = new_client(stream);
        if self.server.is_tls {
            client = self.upgrade_to_tls(client).await?;
            self.read_greeting(&mut client).await?;
        } else {
            self.read_greeting(&mut client).await?;
            // Loopback traffic does not leave this machine, so it needs TLS only if `mail.ca` asks for it.
            if !self.is_plain && (!is_loopback || self.has_ca) {
                client = self.start_tls(client).await?;
            }
        }
        // Extensions that were offered before STARTTLS are unauthenticated and must be requested again (RFC 3207,
        // section 4.2).
        let extensions = client.ehlo(&self.ehlo_name).await.map_err(|e| self.command_error("rejected EHLO", e))?;
        Ok((client, extensions))
    }

    async fn start_tls(&self, mut client: Client) -> Result<Client, DeliveryError> {
        let extensions = client.ehlo(&self.ehlo_name).await.map_err(|e| self.command_error("rejected EHLO", e))?;
        if !extensions.has_capability(EXT_START_TLS) {
            let reason = "does not offer STARTTLS, which is required because emails can contain sign-in links: enable TLS \
                       on the server, or set mail.plain = true and no mail.ca for a relay on a private network";
            return Err(DeliveryError::new(true, format!("{} {reason}", self.server)));
        }
        let reply = client.cmd(b"STARTTLS\r\n").await.and_then(AssertReply::assert_positive_completion);
        reply.map_err(|e| self.command_error("rejected STARTTLS", e))?;
        self.upgrade_to_tls(client).await
    }

    /// Does the TLS handshake. Everything that the server sent before the handshake is discarded, since it was not
    /// authenticated.
    async fn upgrade_to_tls(&self, client: Client) -> Result<Client, DeliveryError> {
        let name =
            ServerName::try_from(self.server.host.clone()).map_err(|e| self.transient_error(&e.to_string()))?;
        let handshake = TlsConnector::from(self.tls.clone()).connect(name, client.stream);
        let result = tokio::time::timeout(COMMAND_TIMEOUT, handshake).await;
        let stream = result.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())).map_err(|problem| {
            let remedy =
                "use smtp:// in mail.server for STARTTLS, and set mail.plain = true if the server has no TLS";
            self.transient_error(&format!("failed the TLS handshake: {}", tls::explain_handshake(&problem, remedy)))
        })?;
        Ok(self::new_client(Box::new(stream)))
    }

    async fn read_greeting(&self, client: &mut Client) -> Result<(), DeliveryError> {
        let greeting = tokio::time::timeout(COMMAND_TIMEOUT, client.read()).await;
        let greeting = greeting.unwrap_or(Err(mail_send::Error::Timeout));
        let summary = match greeting {
            Err(_) if !self.server.is_tls => {
                "sent no valid greeting (use smtps:// in mail.server if the port expects TLS)"
            }
            Ok(_) | Err(_) => "did not send a valid greeting",
        };
        greeting.and_then(AssertReply::assert_positive_completion).map_err(|e| self.command_error(summary, e))
    }

    async fn auth_with_password(
        &self,
        client: &mut Client,
        extensions: &EhloResponse<String>,
    ) -> Result<(), DeliveryError> {
        if self.user.is_empty() {
            return Ok(());
        }
        // All other mechanisms need credentials that this node does not have, or are made for connections without TLS.
        let mut extensions = extensions.clone();
        extensions.auth_mechanisms &= AUTH_PLAIN | AUTH_LOGIN;
        let credentials = Credentials::new(self.user.as_str(), self.password.as_str());
        let result = client.authenticate(&credentials, &extensions).await.map(drop);
        result.map_err(|mut error| {
            if let mail_send::Error::UnexpectedReply(reply) | mail_send::Error::AuthenticationFailed(reply) =
                &mut error
            {
                reply.message = self.without_password(&reply.message);
            }
            self.command_error("rejected the credentials of mail.user", error)
        })
    }

    /// Redacts the password from a reply that quotes it, as text or in the encoding of AUTH PLAIN or AUTH LOGIN.
    fn without_password(&self, reply: &str) -> String {
        let password = self.password.as_str();
        if password.len() < MIN_REDACTED_BYTES {
            return reply.to_owned();
        }
        let plain = Zeroizing::new(format!("\0{}\0{password}", self.user));
        let encoded = [plain.as_str(), password].map(|form| Zeroizing::new(STANDARD.encode(form)));
        let redacted = reply.replace(encoded[0].as_str(), "(redacted)").replace(encoded[1].as_str(), "(redacted)");
        redacted.replace(password, "(redacted)")
    }

    async fn auth_with_token(
        &self,
        client: &mut Client,
        extensions: &EhloResponse<String>,
        token: &str,
    ) -> Result<(), DeliveryError> {
        if extensions.auth_mechanisms & AUTH_XOAUTH2 == 0 {
            let reason = "does not offer XOAUTH2: use mail.password_file instead of mail.oauth_token_url";
            return Err(DeliveryError::new(true, format!("{} {reason}", self.server)));
        }
        let credentials = Zeroizing::new(format!("user={}\x01auth=Bearer {token}\x01\x01", self.user));
        let encoded = Zeroizing::new(STANDARD.encode(credentials.as_bytes()));
        let mut reply = client.cmd(Zeroizing::new(format!("AUTH XOAUTH2 {}\r\n", *encoded)).as_bytes()).await;
        // Google reports a failure as a challenge, and sends the error code after an empty response.
        if reply.as_ref().is_ok_and(|reply| reply.code == 334) {
            reply = client.cmd(b"\r\n").await;
        }
        let redacted = reply.map(|reply| Response {
            message: reply.message.replace(encoded.as_str(), "(redacted)").replace(token, "(redacted)"),
            ..reply
        });
        let accepted = redacted.and_then(|reply| reply.assert_code(235));
        accepted.map_err(|e| self.command_error("rejected the OAuth access token for mail.user", e))
    }

    /// Transmits the message, and returns the server's acceptance. Once the final dot is sent, only an explicit
    /// temporary rejection allows another attempt, because any other could deliver a duplicate.
    async fn transmit(&self, client: &mut Client, message: &[u8]) -> Result<Response<String>, DeliveryError> {
        let rejected = |error| self.command_error("rejected the message", error);
        client.cmd(b"DATA\r\n").await.and_then(|reply| reply.assert_code(354)).map_err(rejected)?;
        let written = tokio::time::timeout(DATA_TIMEOUT, client.write_message(message)).await;
        let written = written.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        written.map_err(|problem| self.transient_error(&format!("did not receive the whole message: {problem}")))?;
        let reason = match tokio::time::timeout(ACCEPTANCE_TIMEOUT, client.read()).await {
            Ok(Ok(reply)) if (200..300).contains(&reply.code) => return Ok(reply),
            Ok(Ok(reply)) if reply.code >= 400 => return Err(rejected(mail_send::Error::UnexpectedReply(reply))),
            Ok(_) => "closed the connection or sent an invalid response".to_owned(),
            Err(_) => format!("did not respond within {} s", ACCEPTANCE_TIMEOUT.as_secs()),
        };
        Err(DeliveryError {
            is_final: true,
            problem: format!("{} {reason} after the end of the message: {UNCONFIRMED_SUFFIX}", self.server),
            is_unconfirmed: true,
            is_mail_specific: false,
        })
    }

    /// The failure of `RCPT TO`.
    fn recipient_error(&self, error: mail_send::Error) -> DeliveryError {
        let is_mail_specific = matches!(&error, mail_send::Error::UnexpectedReply(reply) if !refuses_all_mail(reply));
        DeliveryError { is_mail_specific, ..self.command_error("rejected the recipient address", error) }
    }

    /// A transient error for a server that could not be reached.
    fn transient_error(&self, problem: &str) -> DeliveryError {
        DeliveryError::new(false, format!("{} {problem}", self.server))
    }

    /// The failure of a command that the server refused or did not answer. Reply codes from 500 on are permanent (RFC 5321, section 4.2.1).
    fn command_error(&self, summary: &str, error: mail_send::Error) -> DeliveryError {
        let (is_final, text) = match &error {
            mail_send::Error::UnexpectedReply(reply) | mail_send::Error::AuthenticationFailed(reply) => {
                (reply.code >= 500, format_reply(reply))
            }
            mail_send::Error::Timeout => (false, format!("no response within {} s", COMMAND_TIMEOUT.as_secs())),
            mail_send::Error::UnparseableReply => {
                (false, "the server closed the connection or sent an invalid SMTP response".to_owned())
            }
            mail_send::Error::UnsupportedAuthMechanism => {
                (true, "the server does not offer password authentication (AUTH PLAIN or LOGIN)".to_owned())
            }
            other => (false, other.to_string()),
        };
        // Reply code 530 also means that authentication is required, so only the text identifies this case.
        let hint = match text.contains("STARTTLS") && !self.has_ca {
            true if self.is_plain => "; to use STARTTLS, remove mail.plain",
            true => "; to use STARTTLS with a local server, set mail.ca to its CA certificate",
            false => "",
        };
        DeliveryError::new(is_final, format!("{} {summary}: {text}{hint}", self.server))
    }
}

/// Whether a reply to `RCPT TO` would also be given for other recipients, as a refusal to relay is.
fn refuses_all_mail(reply: &Response<String>) -> bool {
    let text = reply.message.to_ascii_lowercase();
    match (reply.code, reply.esc) {
        // The service is unavailable, requires authentication, or applies a policy (RFC 3463, section 3.8).
        (421 | 530, _) | (_, [5, 7, _]) => true,
        // Greylisting also uses 4.7.x, and some servers send no status, so only the text identifies these cases.
        (_, [4, 7, _] | [0, 0, 0]) => text.split_whitespace().any(|word| matches!(word, "relay" | "relaying")),
        _ => false,
    }
}

fn new_client(stream: Box<dyn Stream>) -> Client {
    SmtpClient { stream, timeout: COMMAND_TIMEOUT }
}

/// A reply as the server wrote it, on one line.
fn format_reply(reply: &Response<String>) -> String {
    let Response { code, esc, message } = reply;
    let kind = if *esc == [0; 3] { String::new() } else { format!(" {}.{}.{}", esc[0], esc[1], esc[2]) };
    let text: Vec<&str> = message.split(|char: char| char.is_whitespace() || char.is_control()).collect();
    let text: String = text.join(" ").chars().take(MAX_REPLY_CHARS).collect();
    format!("{code}{kind} {}", text.trim())
}

/// The issuer's host as an `EHLO` argument, with IP addresses in brackets (RFC 5321, section 4.1.3).
fn ehlo_host(issuer: &str) -> String {
    let host = urls::parsed_host(issuer).unwrap_or_default();
    match urls::without_brackets(&host).parse::<IpAddr>() {
        Ok(IpAddr::V4(address)) => format!("[{address}]"),
        Ok(IpAddr::V6(address)) => format!("[IPv6:{address}]"),
        Err(_) => host,
    }
}

impl Relay for SmtpRelay {
    fn send(self: Arc<Self>, mail: Arc<Message>) -> BoxFuture<Result<String, DeliveryError>> {
        Box::pin(async move { self.deliver(&mail).await })
    }

    fn probe(self: Arc<Self>) -> Option<BoxFuture<Result<String, String>>> {
        Some(Box::pin(async move { self.check_sender().await }))
    }
}

/// The mail server that the configuration names, which may change while the node runs.
#[derive(Default)]
pub struct Smtp(ArcSwap<Option<Arc<dyn Relay>>>);

impl Smtp {
    /// Starts with this relay, or with mail disabled.
    pub fn new(server: Option<Arc<dyn Relay>>) -> Smtp {
        Smtp(ArcSwap::from_pointee(server))
    }
}

impl Mail for Smtp {
    fn is_configured(&self) -> bool {
        self.0.load().is_some()
    }

    fn send(&self, mail: Arc<Message>) -> BoxFuture<Result<String, DeliveryError>> {
        let server = Option::clone(&self.0.load());
        Box::pin(async move {
            match server {
                Some(server) => server.send(mail).await,
                None => Err(DeliveryError::new(true, "no mail server is configured (mail.server)".to_owned())),
            }
        })
    }

    fn change(&self, server: Option<Arc<dyn Relay>>) {
        self.0.store(Arc::new(server));
    }
}

#[cfg(test)]
mod tests {
    use super::{Response, refuses_all_mail};

    #[test]
    fn refusal_to_relay_is_distinguished_from_a_refused_recipient() {
        for (code, esc, text, expected) in [
            (554, [5, 7, 1], "Access denied", true),
            (454, [4, 7, 1], "<eva@example.org>: Relay access denied", true),
            (550, [0, 0, 0], "relay not permitted", true),
            (530, [0, 0, 0], "Authentication required", true),
            (421, [4, 3, 2], "Service not available", true),
            (450, [4, 7, 1], "<eva@relay.example.org>: Greylisted", false),
            (550, [5, 1, 1], "User unknown in relay recipient table", false),
            (550, [0, 0, 0], "Unknown user", false),
        ] {
            assert_eq!(refuses_all_mail(&Response { code, esc, message: text.to_owned() }), expected, "{text}");
        }
    }
}
