//! Sends mails over SMTP, each on a connection of its own. Passwords and mails leave this machine only over TLS.

use std::io;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use mail_send::smtp::AssertReply;
use mail_send::smtp::message::Parameters;
use mail_send::{Credentials, SmtpClient};
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use smtp_proto::{AUTH_LOGIN, AUTH_PLAIN, EXT_SMTP_UTF8, EXT_START_TLS, Response};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use zeroize::Zeroizing;

use crate::config::{self, MailServer, Settings};
use crate::crypto::secret_text;
use crate::mail::message::{Message, Sender, is_address};
use crate::net::dial::Stream;
use crate::net::urls;
use crate::pki::tls::{self, TlsError};
use crate::runtime::ports::{Mail, Pending, Relay, Unsent};

/// The longest wait for the reply to a command.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);
/// The longest wait for the reply to `QUIT`, which does not matter.
const GOODBYE_TIMEOUT: Duration = Duration::from_secs(1);
/// The longest part of a server's reply that is shown, in characters.
const MAX_REPLY_CHARS: usize = 300;

/// Why the mail server cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum MailError {
    /// The CAs.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The file with the password.
    #[error("mail.password_file: {path}: {problem}", path = path.display())]
    Password { path: PathBuf, problem: String },
}

/// A mail server, and the settings with which this node connects to it.
pub struct SmtpRelay {
    at: MailServer,
    from: Sender,
    user: String,
    password: Zeroizing<String>,
    tls: Arc<ClientConfig>,
    /// Whether `mail.ca` is set. Then the node uses TLS even with a server on this machine.
    has_ca: bool,
    /// The name by which this node introduces itself (`EHLO`).
    name: String,
}

impl SmtpRelay {
    /// The mail server of the configuration, if there is one. Nothing is sent yet, so a node also starts while the
    /// server is unreachable.
    ///
    /// # Errors
    /// A file cannot be used.
    pub fn of(settings: &Settings) -> Result<Option<Arc<dyn Relay>>, MailError> {
        let config::MailSettings { server, from, user, password_file, password, ca } = &settings.mail;
        let (Some(at), Some(from)) = (server.clone(), from.clone()) else { return Ok(None) };
        let password = match (&password.0, password_file) {
            (given, Some(path)) if given.is_empty() => {
                secret_text::password(path).map_err(|problem| MailError::Password { path: path.clone(), problem })?
            }
            (given, _) => given.clone(),
        };
        let (tls, has_ca) = (tls::for_mail(ca.as_deref())?, ca.is_some());
        let name = introduction(&settings.issuer);
        Ok(Some(Arc::new(SmtpRelay { at, from, user: user.clone(), password, tls, has_ca, name })))
    }

    /// Sends one mail. Returns the last reply of the server.
    async fn deliver(&self, mail: &Message) -> Result<String, Unsent> {
        if !is_address(&mail.to) {
            return Err(Unsent { is_final: true, problem: "the recipient is not a valid email address".to_owned() });
        }
        let (host, port) = (self.at.host.as_str(), self.at.port);
        let connecting = tokio::time::timeout(COMMAND_TIMEOUT, TcpStream::connect((host, port)));
        let stream = connecting.await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        let stream = stream.map_err(|problem| self.away(&format!("cannot be reached: {problem}")))?;
        let is_near = stream.peer_addr().is_ok_and(|peer| peer.ip().to_canonical().is_loopback());
        stream.set_nodelay(true).ok();
        let mut client: SmtpClient<Box<dyn Stream>> = client(Box::new(stream));
        if self.at.is_tls {
            client = self.secure(client).await?;
            self.hear_greeting(&mut client).await?;
        } else {
            self.hear_greeting(&mut client).await?;
            if !is_near || self.has_ca {
                client = self.turn_to_tls(client).await?;
            }
        }
        self.hand_over(client, mail).await
    }

    async fn turn_to_tls(
        &self,
        mut client: SmtpClient<Box<dyn Stream>>,
    ) -> Result<SmtpClient<Box<dyn Stream>>, Unsent> {
        let offered = client.ehlo(&self.name).await.map_err(|e| self.refused("rejected EHLO", e))?;
        if !offered.has_capability(EXT_START_TLS) {
            let why = "does not offer STARTTLS, which is required because emails can contain sign-in links";
            return Err(Unsent { is_final: true, problem: format!("{} {why}", self.at) });
        }
        let turned = client.cmd(b"STARTTLS\r\n").await.and_then(AssertReply::assert_positive_completion);
        turned.map_err(|e| self.refused("rejected STARTTLS", e))?;
        self.secure(client).await
    }

    /// Does the TLS handshake. Everything that the server sent before the handshake is discarded, since it was not
    /// authenticated.
    async fn secure(&self, client: SmtpClient<Box<dyn Stream>>) -> Result<SmtpClient<Box<dyn Stream>>, Unsent> {
        let name = ServerName::try_from(self.at.host.clone()).map_err(|e| self.away(&e.to_string()))?;
        let handshake = TlsConnector::from(self.tls.clone()).connect(name, client.stream);
        let shaken = tokio::time::timeout(COMMAND_TIMEOUT, handshake).await;
        let stream = shaken.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())).map_err(|problem| {
            let hint = match problem.to_string() {
                text if text.contains("UnknownIssuer") => "; set mail.ca to the server's CA certificate",
                text if text.contains("InvalidContentType") => {
                    "; if the server uses STARTTLS, use smtp:// in mail.server"
                }
                _ => "",
            };
            self.away(&format!("failed the TLS handshake: {problem}{hint}"))
        })?;
        Ok(self::client(Box::new(stream)))
    }

    async fn hear_greeting(&self, client: &mut SmtpClient<Box<dyn Stream>>) -> Result<(), Unsent> {
        let greeting = tokio::time::timeout(COMMAND_TIMEOUT, client.read()).await;
        let greeting = greeting.unwrap_or(Err(mail_send::Error::Timeout));
        let heard = greeting.and_then(AssertReply::assert_positive_completion);
        heard.map_err(|e| self.refused("did not send a valid greeting", e))
    }

    async fn hand_over(&self, mut client: SmtpClient<Box<dyn Stream>>, mail: &Message) -> Result<String, Unsent> {
        let mut offered = client.ehlo(&self.name).await.map_err(|e| self.refused("rejected EHLO", e))?;
        if !self.user.is_empty() {
            // All other mechanisms need credentials that this node does not have, or are made for connections without TLS.
            offered.auth_mechanisms &= AUTH_PLAIN | AUTH_LOGIN;
            let credentials = Credentials::new(self.user.as_str(), self.password.as_str());
            let known = client.authenticate(&credentials, &offered).await.map(drop);
            known.map_err(|e| self.refused("rejected the credentials of mail.user", e))?;
        }
        let mut parameters = Parameters::new();
        if !(mail.to.is_ascii() && self.from.address.is_ascii()) {
            if !offered.has_capability(EXT_SMTP_UTF8) {
                let problem = format!("{} does not support non-ASCII addresses (SMTPUTF8)", self.at);
                return Err(Unsent { is_final: true, problem });
            }
            parameters.add("SMTPUTF8");
        }
        let begun = client.mail_from(&self.from.address, &parameters).await;
        begun.map_err(|e| self.refused("rejected the sender address in mail.from", e))?;
        let known = client.rcpt_to(&mail.to, &Parameters::new()).await;
        known.map_err(|e| self.refused("rejected the recipient address", e))?;
        let taken = client.data(mail.bytes(&self.from)).await;
        let taken = taken.map_err(|e| self.refused("rejected the message", e))?;
        tokio::time::timeout(GOODBYE_TIMEOUT, client.quit()).await.ok();
        Ok(words_of(&taken))
    }

    /// The failure to reach the server, which may be back soon.
    fn away(&self, problem: &str) -> Unsent {
        Unsent { is_final: false, problem: format!("{} {problem}", self.at) }
    }

    /// The failure of a command that the server refused or did not answer. Reply codes from 500 on are permanent (RFC 5321, section 4.2.1).
    fn refused(&self, what: &str, error: mail_send::Error) -> Unsent {
        let (is_final, words) = match &error {
            mail_send::Error::UnexpectedReply(reply) | mail_send::Error::AuthenticationFailed(reply) => {
                (reply.code >= 500, words_of(reply))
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
        let hint = match words.contains("STARTTLS") && !self.has_ca {
            true => "; to use STARTTLS with a local server, set mail.ca to its CA certificate",
            false => "",
        };
        Unsent { is_final, problem: format!("{} {what}: {words}{hint}", self.at) }
    }
}

fn client(stream: Box<dyn Stream>) -> SmtpClient<Box<dyn Stream>> {
    SmtpClient { stream, timeout: COMMAND_TIMEOUT }
}

/// A reply as the server wrote it, on one line.
fn words_of(reply: &Response<String>) -> String {
    let Response { code, esc, message } = reply;
    let kind = if *esc == [0; 3] { String::new() } else { format!(" {}.{}.{}", esc[0], esc[1], esc[2]) };
    let words: Vec<&str> = message.split(|char: char| char.is_whitespace() || char.is_control()).collect();
    let words: String = words.join(" ").chars().take(MAX_REPLY_CHARS).collect();
    format!("{code}{kind} {}", words.trim())
}

/// The host of the issuer in the form for `EHLO`, where IP addresses stand in brackets (RFC 5321, section 4.1.3).
fn introduction(issuer: &str) -> String {
    let host = urls::parsed_host(issuer).unwrap_or_default();
    match urls::without_brackets(&host).parse::<IpAddr>() {
        Ok(IpAddr::V4(address)) => format!("[{address}]"),
        Ok(IpAddr::V6(address)) => format!("[IPv6:{address}]"),
        Err(_) => host,
    }
}

impl Relay for SmtpRelay {
    fn send(self: Arc<Self>, mail: Arc<Message>) -> Pending<Result<String, Unsent>> {
        Box::pin(async move { self.deliver(&mail).await })
    }
}

/// The mail server that the configuration names, which may change while the node runs.
#[derive(Default)]
pub struct Smtp(ArcSwap<Option<Arc<dyn Relay>>>);

impl Smtp {
    /// This server, or none.
    pub fn new(server: Option<Arc<dyn Relay>>) -> Smtp {
        Smtp(ArcSwap::from_pointee(server))
    }
}

impl Mail for Smtp {
    fn is_there(&self) -> bool {
        self.0.load().is_some()
    }

    fn send(&self, mail: Arc<Message>) -> Pending<Result<String, Unsent>> {
        let server = Option::clone(&self.0.load());
        Box::pin(async move {
            match server {
                Some(server) => server.send(mail).await,
                None => {
                    Err(Unsent { is_final: true, problem: "no mail server is configured (mail.server)".to_owned() })
                }
            }
        })
    }

    fn change(&self, server: Option<Arc<dyn Relay>>) {
        self.0.store(Arc::new(server));
    }
}
