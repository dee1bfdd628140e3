//! The options of the section `mail`: the mail server through which this node sends email.

use std::net::IpAddr;
use std::path::PathBuf;

use hyper::Uri;
use hyper::http::uri::Authority;

use super::directory::Secret;
use super::options::{ConfigOption, OptionKind};
use crate::formats::mail_message::Sender;
use crate::formats::urls;

/// The port of servers that speak TLS from the start (RFC 8314, section 7.3).
const TLS_PORT: u16 = 465;
/// The port of servers that switch to TLS by STARTTLS (RFC 6409, section 3.1).
const SUBMISSION_PORT: u16 = 587;
/// The error message for a malformed mail server address.
const INVALID_URL: &str = "is not a valid SMTP URL such as smtps://mail.example.org";

/// The settings for sending email.
#[derive(Clone, Debug, Default)]
pub struct MailSettings {
    pub server: Option<MailServer>,
    pub from: Option<Sender>,
    pub user: String,
    pub password_file: Option<PathBuf>,
    pub password: Secret,
    pub ca: Option<PathBuf>,
    /// The CA certificates of the replicated settings, which replace `ca`.
    pub ca_pem: Option<String>,
    /// Whether the connection stays unencrypted.
    pub is_plain: bool,
    pub oauth: MailOAuth,
}

/// The OAuth client with which this node gets access tokens for the mail server (XOAUTH2).
#[derive(Clone, Debug, Default)]
pub struct MailOAuth {
    /// The token endpoint; empty if OAuth is not used.
    pub token_url: String,
    pub client_id: String,
    pub client_secret: Secret,
    pub client_secret_file: Option<PathBuf>,
    pub scope: String,
    /// Without a refresh token, the client credentials grant is used.
    pub refresh_token: Secret,
    pub refresh_token_file: Option<PathBuf>,
}

/// The address of a mail server.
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
        // The URL may contain a password, so this error must not quote it.
        if text.contains('@') {
            return Err(format!(
                "{INVALID_URL}: set the username in mail.user and the password in mail.password_file"
            ));
        }
        let invalid = || format!("{text:?} {INVALID_URL}");
        let (scheme, host_port) = text.split_once("://").ok_or_else(invalid)?;
        let is_tls = match scheme.to_ascii_lowercase().as_str() {
            "smtps" => true,
            "smtp" => false,
            _ => return Err(invalid()),
        };
        let authority: Authority = host_port.parse().map_err(|_| invalid())?;
        let host = urls::without_brackets(authority.host()).to_owned();
        let has_port = authority.as_str().len() > authority.host().len();
        let port = match authority.port_u16() {
            // An invalid port must not fall back to the default.
            None if has_port => return Err(invalid()),
            explicit => explicit.unwrap_or(if is_tls { TLS_PORT } else { SUBMISSION_PORT }),
        };
        match (is_tls, port) {
            _ if host.is_empty() => Err(invalid()),
            (false, TLS_PORT) => Err(format!("port {port} uses implicit TLS: use smtps://{host}")),
            (true, SUBMISSION_PORT) => Err(format!("port {port} uses STARTTLS: use smtp://{host}")),
            _ => Ok(MailServer { host, port, is_tls }),
        }
    }
}

impl MailOAuth {
    fn find_conflicts(&self) -> Vec<(&'static str, String)> {
        let has_secret = self.client_secret_file.is_some() || !self.client_secret.0.is_empty();
        let has_refresh_token = self.refresh_token_file.is_some() || !self.refresh_token.0.is_empty();
        let mut conflicts = Vec::new();
        if self.token_url.is_empty() {
            if has_secret || has_refresh_token || !self.client_id.is_empty() || !self.scope.is_empty() {
                conflicts.push(("mail.oauth_token_url", "is required when another mail.oauth_ option is set".into()));
            }
            return conflicts;
        }
        if self.client_id.is_empty() {
            conflicts.push(("mail.oauth_client_id", "is required when mail.oauth_token_url is set".into()));
        }
        if !has_secret && !has_refresh_token {
            let message = "is required when mail.oauth_token_url is set and there is no refresh token";
            conflicts.push(("mail.oauth_client_secret_file", message.into()));
        }
        conflicts
    }
}

/// Validates the URL of a token endpoint. The client secret is sent there, so it requires TLS except on loopback.
fn parse_token_url(text: &str) -> Result<String, String> {
    let is_loopback = |host: &str| {
        host == "localhost"
            || urls::without_brackets(host).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    };
    let is_valid = text.parse::<Uri>().is_ok_and(|uri| match (uri.scheme_str(), uri.authority()) {
        (_, Some(authority)) if authority.as_str().contains('@') || authority.host().is_empty() => false,
        (Some("https"), Some(_)) => true,
        (Some("http"), Some(authority)) => is_loopback(authority.host()),
        _ => false,
    });
    match is_valid || text.is_empty() {
        true => Ok(text.to_owned()),
        false => {
            Err("must be an https:// URL without credentials, such as https://oauth2.googleapis.com/token".into())
        }
    }
}

impl MailSettings {
    /// A warning for the operator if emails cross the network unencrypted.
    pub(crate) fn plaintext_warning(&self) -> Option<&'static str> {
        self.is_plain.then_some(match self.user.is_empty() {
            true => "mail.plain: emails with sign-in links are sent unencrypted; use this only on a private network",
            false => {
                "mail.plain: the credentials of mail.user and emails with sign-in links are sent unencrypted; use \
                 this only on a private network"
            }
        })
    }

    /// Contradictions between these options, each with the key that it is about.
    pub(super) fn find_conflicts(&self) -> Vec<(&'static str, String)> {
        let mut conflicts = Vec::new();
        let is_used = self.from.is_some() || !self.user.is_empty();
        if self.server.is_none() && is_used {
            conflicts.push(("mail.server", "is required when mail.from or mail.user is set".into()));
        }
        if self.server.is_some() && self.from.is_none() {
            conflicts.push((
                "mail.from",
                "is required when mail.server is set: specify a sender such as \"login@example.org\"".into(),
            ));
        }
        let has_password = self.password_file.is_some() || !self.password.0.is_empty();
        if self.oauth.token_url.is_empty() {
            if self.user.is_empty() == has_password {
                conflicts
                    .push(("mail.user", "must be used together with mail.password_file: set both or neither".into()));
            }
        } else if self.user.is_empty() {
            conflicts.push(("mail.user", "is required when mail.oauth_token_url is set: specify the mailbox".into()));
        } else if has_password {
            conflicts.push(("mail.oauth_token_url", "conflicts with mail.password and mail.password_file".into()));
        }
        let has_ca = self.ca.is_some() || self.ca_pem.is_some();
        if self.is_plain && (has_ca || self.server.as_ref().is_none_or(|server| server.is_tls)) {
            conflicts
                .push(("mail.plain", "requires an smtp:// URL in mail.server, and conflicts with mail.ca".into()));
        }
        conflicts.extend(self.oauth.find_conflicts());
        conflicts
    }
}

/// All options of the section, in the order of the documentation.
pub(super) const OPTIONS: &[ConfigOption] = &[
    ConfigOption {
        key: "mail.server",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "URL of the SMTP server, such as `smtps://mail.example.org` (implicit TLS, port 465) or \
                  `smtp://mail.example.org` (STARTTLS, port 587). TLS is required, except with `mail.plain`, or \
                  for an `smtp://` server on a loopback address when `mail.ca` is not set. If empty, no email is sent.",
        set: |s, v| {
            let text = v.into_text();
            s.mail.server = if text.trim().is_empty() { None } else { Some(MailServer::parse(&text)?) };
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.from",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Sender address, such as `login@example.org` or `Example <login@example.org>`. The display name \
                  defaults to the site name (`pages.name`).",
        set: |s, v| {
            let text = v.into_text();
            s.mail.from = if text.trim().is_empty() { None } else { Some(Sender::parse(&text)?) };
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.user",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Username for SMTP authentication. If empty, the node does not authenticate.",
        set: |s, v| {
            s.mail.user = v.into_text().trim().to_owned();
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.password_file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "File containing the password for `mail.user`. It must not be world-readable, unless it is a \
                  secret mounted into a container.",
        set: |s, v| {
            s.mail.password_file = v.into_optional_path();
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.password",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Password for `mail.user`. Overrides `mail.password_file`. Set it with `SYMBOLON_MAIL__PASSWORD`, \
                  because the configuration file is often readable by other users.",
        set: |s, v| {
            s.mail.password = Secret::from_text(&zeroize::Zeroizing::new(v.into_text()));
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.ca",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "PEM file with the CA certificates used to verify the mail server, or with the server's own \
                  certificate. Defaults to the system trust store.",
        set: |s, v| {
            s.mail.ca = v.into_optional_path();
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.plain",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether to connect to an `smtp://` server without TLS. Emails with sign-in links, and any \
                  credentials, then cross the network in plaintext, so use this only on a private network.",
        set: |s, v| {
            s.mail.is_plain = v.into_bool();
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.oauth_token_url",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "OAuth token endpoint of the mail provider. If set, the node authenticates as `mail.user` with an \
                  access token (XOAUTH2) instead of a password. The endpoint is verified with `outgoing.ca`.",
        set: |s, v| {
            s.mail.oauth.token_url = parse_token_url(v.into_text().trim())?;
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.oauth_client_id",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Client ID for `mail.oauth_token_url`.",
        set: |s, v| {
            s.mail.oauth.client_id = v.into_text().trim().to_owned();
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.oauth_client_secret_file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "File containing the client secret for `mail.oauth_token_url`. It must not be world-readable, \
                  unless it is a secret mounted into a container.",
        set: |s, v| {
            s.mail.oauth.client_secret_file = v.into_optional_path();
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.oauth_client_secret",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Client secret for `mail.oauth_token_url`. Overrides `mail.oauth_client_secret_file`. Set it with \
                  `SYMBOLON_MAIL__OAUTH_CLIENT_SECRET`.",
        set: |s, v| {
            s.mail.oauth.client_secret = Secret::from_text(&zeroize::Zeroizing::new(v.into_text()));
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.oauth_scope",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Scope of the access token, such as `https://outlook.office365.com/.default`. If empty, no scope \
                  is requested.",
        set: |s, v| {
            s.mail.oauth.scope = v.into_text().trim().to_owned();
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.oauth_refresh_token_file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "File containing a refresh token for `mail.oauth_token_url`. Without a refresh token, the node \
                  uses the client credentials grant.",
        set: |s, v| {
            s.mail.oauth.refresh_token_file = v.into_optional_path();
            Ok(())
        },
    },
    ConfigOption {
        key: "mail.oauth_refresh_token",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Refresh token for `mail.oauth_token_url`. Overrides `mail.oauth_refresh_token_file`. Set it with \
                  `SYMBOLON_MAIL__OAUTH_REFRESH_TOKEN`.",
        set: |s, v| {
            s.mail.oauth.refresh_token = Secret::from_text(&zeroize::Zeroizing::new(v.into_text()));
            Ok(())
        },
    },
];
