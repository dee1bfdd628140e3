//! A mail server for the production SMTP client, connected to it in memory.

use std::io;
use std::sync::Arc;

use data_encoding::BASE64;
use symbolon_server::config::Settings;
use symbolon_server::mail::SmtpRelay;
use symbolon_server::mail::message::Message;
use symbolon_server::runtime::ports::DeliveryError;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, DuplexStream};

/// The node's environment variables for this server.
pub(super) const SMTP_ENV: [(&str, &str); 4] = [
    ("SYMBOLON_MAIL__SERVER", "smtp://localhost"),
    ("SYMBOLON_MAIL__FROM", "Login <login@example.org>"),
    ("SYMBOLON_MAIL__USER", "login"),
    ("SYMBOLON_MAIL__PASSWORD", "mail-secret"),
];
/// A whole message fits, so the length of its random MIME boundary does not affect scheduling.
const BUFFER_BYTES: usize = 1 << 18;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum MailFault {
    /// The server responds to this command with a temporary error. `.` is the end of the message.
    TemporaryError(&'static str),
    /// The server delivers the message, and closes the connection without confirming it.
    Unconfirmed,
}

/// Returns the client's result, and whether the message was delivered.
pub(super) async fn send(
    settings: &Settings,
    message: Arc<Message>,
    fault: Option<MailFault>,
) -> (Result<String, DeliveryError>, bool) {
    let (client, server) = tokio::io::duplex(BUFFER_BYTES);
    let relay =
        SmtpRelay::with_stream(settings, Some(Box::new(client))).ok().flatten().expect("the settings are valid");
    let (result, is_delivered) = tokio::join!(relay.send(message.clone()), serve(server, &message.to, fault));
    assert!(
        result.is_ok() || fault.is_some() || !message.to.is_ascii(),
        "a working mail server is not used: {result:?}"
    );
    (result, is_delivered.unwrap_or(false))
}

async fn serve(stream: DuplexStream, to: &str, fault: Option<MailFault>) -> io::Result<bool> {
    let mut lines = BufReader::with_capacity(BUFFER_BYTES, stream).lines();
    lines.get_mut().write_all(b"220 ready\r\n").await?;
    for (expected, reply) in [
        ("EHLO issuer.example", "250-localhost\r\n250 AUTH PLAIN"),
        (&format!("AUTH PLAIN {}", BASE64.encode(b"\0login\0mail-secret")), "235 OK"),
        ("MAIL FROM:<login@example.org>", "250 OK"),
        (&format!("RCPT TO:<{to}>"), "250 OK"),
        ("DATA", "354 continue"),
        (".", "250 OK"),
    ] {
        let mut line = lines.next_line().await?;
        while expected == "." && line.as_ref().is_some_and(|line| line != ".") {
            line = lines.next_line().await?;
        }
        let reply = match fault {
            _ if line.as_deref() != Some(expected) => "503 unexpected command",
            Some(MailFault::TemporaryError(command)) if expected.starts_with(command) => "451 try again later",
            Some(MailFault::Unconfirmed) if expected == "." => break,
            _ => reply,
        };
        lines.get_mut().write_all(format!("{reply}\r\n").as_bytes()).await?;
        if reply.starts_with(['4', '5']) {
            return Ok(false);
        }
    }
    Ok(true)
}
