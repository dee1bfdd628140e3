//! The options of the section `mail`: the mail server through which this node sends email.

use std::path::PathBuf;

use hyper::http::uri::Authority;

use super::directory::Secret;
use super::options::{Opt, OptionKind};
use crate::mail::message::Sender;
use crate::net::urls;

/// The port of servers that speak TLS from the start (RFC 8314, section 7.3).
const TLS_PORT: u16 = 465;
/// The port of servers that switch to TLS by STARTTLS (RFC 6409, section 3.1).
const SUBMISSION_PORT: u16 = 587;
/// The error message for a malformed mail server address.
const EXAMPLE: &str = "is not a valid SMTP URL such as smtps://mail.example.org";

/// How mails leave this node.
#[derive(Clone, Debug, Default)]
pub struct MailSettings {
    pub server: Option<MailServer>,
    pub from: Option<Sender>,
    pub user: String,
    pub password_file: Option<PathBuf>,
    pub password: Secret,
    pub ca: Option<PathBuf>,
}

/// Where a mail server is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MailServer {
    /// A host name, or an IP address without brackets.
    pub host: String,
    pub port: u16,
    /// Whether the mail server uses implicit TLS, rather than STARTTLS.
    pub is_tls: bool,
}

impl std::fmt::Display for MailServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let MailServer { host, port, is_tls } = self;
        let scheme = if *is_tls { "smtps" } else { "smtp" };
        f.write_str(&urls::join_origin(scheme, host, port))
    }
}

impl MailServer {
    /// Reads an address such as `smtps://mail.example.org`.
    ///
    /// # Errors
    /// A message for the operator. It never includes a password from the address.
    fn parse(text: &str) -> Result<MailServer, String> {
        let text = text.trim().trim_end_matches('/');
        if text.contains('@') {
            return Err(format!("{EXAMPLE}: set the username in mail.user and the password in mail.password_file"));
        }
        let wrong = || format!("{text:?} {EXAMPLE}");
        let (scheme, place) = text.split_once("://").ok_or_else(wrong)?;
        let is_tls = match scheme.to_ascii_lowercase().as_str() {
            "smtps" => true,
            "smtp" => false,
            _ => return Err(wrong()),
        };
        let authority: Authority = place.parse().map_err(|_| wrong())?;
        let host = urls::without_brackets(authority.host()).to_owned();
        let has_port = authority.as_str().len() > authority.host().len();
        let port = match authority.port_u16() {
            None if has_port => return Err(wrong()),
            given => given.unwrap_or(if is_tls { TLS_PORT } else { SUBMISSION_PORT }),
        };
        match (is_tls, port) {
            _ if host.is_empty() => Err(wrong()),
            (false, TLS_PORT) => Err(format!("port {port} uses implicit TLS: use smtps://{host}")),
            (true, SUBMISSION_PORT) => Err(format!("port {port} uses STARTTLS: use smtp://{host}")),
            _ => Ok(MailServer { host, port, is_tls }),
        }
    }
}

impl MailSettings {
    /// Contradictions between these options, each with the key that it is about.
    pub(super) fn contradictions(&self) -> Vec<(&'static str, String)> {
        let mut found = Vec::new();
        let is_used = self.from.is_some() || !self.user.is_empty();
        if self.server.is_none() && is_used {
            found.push(("mail.server", "is required when mail.from or mail.user is set".into()));
        }
        if self.server.is_some() && self.from.is_none() {
            found.push((
                "mail.from",
                "is required when mail.server is set: specify a sender such as \"login@example.org\"".into(),
            ));
        }
        if self.user.is_empty() != (self.password_file.is_none() && self.password.0.is_empty()) {
            found.push(("mail.user", "must be used together with mail.password_file: set both or neither".into()));
        }
        found
    }
}

/// All options of the section, in the order of the documentation.
pub(super) const OPTIONS: &[Opt] = &[
    Opt {
        key: "mail.server",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "URL of the SMTP server, such as `smtps://mail.example.org` (implicit TLS, port 465) or \
                  `smtp://mail.example.org` (STARTTLS, port 587). TLS is required, except for an `smtp://` server \
                  on a loopback address when `mail.ca` is not set. If empty, no email is sent.",
        set: |s, v| {
            let text = v.text();
            s.mail.server = if text.trim().is_empty() { None } else { Some(MailServer::parse(&text)?) };
            Ok(())
        },
    },
    Opt {
        key: "mail.from",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Sender address, such as `login@example.org` or `Example <login@example.org>`. The display name \
                  defaults to the site name (`pages.name`).",
        set: |s, v| {
            let text = v.text();
            s.mail.from = if text.trim().is_empty() { None } else { Some(Sender::parse(&text)?) };
            Ok(())
        },
    },
    Opt {
        key: "mail.user",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Username for SMTP authentication. If empty, the node does not authenticate.",
        set: |s, v| {
            s.mail.user = v.text().trim().to_owned();
            Ok(())
        },
    },
    Opt {
        key: "mail.password_file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "File containing the password for `mail.user`. It must not be world-readable, unless it is a \
                  secret mounted into a container.",
        set: |s, v| {
            s.mail.password_file = v.maybe_path();
            Ok(())
        },
    },
    Opt {
        key: "mail.password",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Password for `mail.user`. Overrides `mail.password_file`. Set it with `SYMBOLON_MAIL__PASSWORD`, \
                  because the configuration file is often readable by other users.",
        set: |s, v| {
            s.mail.password = Secret::of(&zeroize::Zeroizing::new(v.text()));
            Ok(())
        },
    },
    Opt {
        key: "mail.ca",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "PEM file with the CA certificates used to verify the mail server. Defaults to the system trust \
                  store.",
        set: |s, v| {
            s.mail.ca = v.maybe_path();
            Ok(())
        },
    },
];
