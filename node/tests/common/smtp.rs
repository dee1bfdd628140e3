//! A mock SMTP server on loopback with configurable behavior. It stores accepted messages and never delivers them.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use symbolon_server::net::dial::Stream;
use symbolon_server::pki::tls;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc};
use tokio_rustls::TlsAcceptor;

use super::TEST_TIMEOUT;

/// The user name and the password that this mail server accepts.
pub const ACCOUNT: (&str, &str) = ("login@example.org", "a secret of the post");

/// When the server speaks TLS.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Tls {
    Never,
    FromTheStart,
    OnRequest,
}

/// What the server does when it has received a whole message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum EndOfDataAction {
    Accept,
    /// Accepts the message after [`Smtp::release`].
    Wait,
    Defer,
    HangUp,
    AcceptAndHangUp,
}

/// The configurable behavior of the mock server.
#[derive(Clone, Copy)]
pub struct SmtpBehavior {
    pub tls: Tls,
    /// Requires authentication as [`ACCOUNT`].
    pub asks_password: bool,
    /// The number of mails that the server defers, as in greylisting.
    pub puts_off: usize,
    /// Accepts connections but never responds.
    pub is_silent: bool,
    pub offers_utf8: bool,
    pub after_dot: EndOfDataAction,
}

/// A well-behaved server without TLS.
pub const PLAIN: SmtpBehavior = SmtpBehavior {
    tls: Tls::Never,
    asks_password: false,
    puts_off: 0,
    is_silent: false,
    offers_utf8: false,
    after_dot: EndOfDataAction::Accept,
};

/// A mail that arrived.
#[derive(Debug)]
pub struct ReceivedMail {
    pub from: String,
    pub to: String,
    pub text: String,
    pub over_tls: bool,
}

impl ReceivedMail {
    /// The value of a header, including its continuation lines.
    pub fn header(&self, name: &str) -> String {
        let head = self.text.split("\r\n\r\n").next().expect("a head").replace("\r\n ", " ");
        let line = head.lines().find_map(|line| line.strip_prefix(&format!("{name}: ")).map(str::to_owned));
        line.unwrap_or_default()
    }

    /// The parts of the body, decoded: plain text and HTML.
    pub fn parts(&self) -> [String; 2] {
        let boundary = self.text.split("boundary=\"").nth(1).and_then(|rest| rest.split('"').next()).expect("parts");
        let parts: Vec<String> = self.text.split(&format!("--{boundary}")).skip(1).map(decode_mime_part).collect();
        [parts[0].clone(), parts[1].clone()]
    }
}

/// The text of a MIME part, whatever its transfer encoding.
fn decode_mime_part(part: &str) -> String {
    let (head, body) = part.split_once("\r\n\r\n").unwrap_or_default();
    let bytes = match head.to_lowercase() {
        head if head.contains("base64") => STANDARD.decode(body.replace("\r\n", "")).expect("base64"),
        head if head.contains("quoted-printable") => {
            let (mut bytes, body) = (Vec::new(), body.replace("=\r\n", ""));
            let mut rest = body.bytes();
            while let Some(byte) = rest.next() {
                bytes.push(match byte {
                    b'=' => {
                        let digits: String = rest.by_ref().take(2).map(char::from).collect();
                        u8::from_str_radix(&digits, 16).expect("two digits")
                    }
                    byte => byte,
                });
            }
            bytes
        }
        _ => body.as_bytes().to_vec(),
    };
    String::from_utf8(bytes).expect("UTF-8").replace("\r\n", "\n")
}

/// A server that runs until the test ends.
pub struct Smtp {
    pub address: SocketAddr,
    behavior: SmtpBehavior,
    arrived: mpsc::UnboundedReceiver<ReceivedMail>,
    control: Arc<ServerControl>,
}

/// What a test changes while the server runs.
struct ServerControl {
    /// The access token that XOAUTH2 accepts.
    token: Mutex<String>,
    releases: Semaphore,
}

impl Smtp {
    /// Starts the server with the certificate that `symbolon init` made in this directory.
    pub async fn start(tls: &Path, behavior: SmtpBehavior) -> Smtp {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        let config = tls::load_server_tls(&tls.join("server.pem"), &tls.join("server.key"))
            .expect("a certificate")
            .config
            .clone();
        let (sender, arrived) = mpsc::unbounded_channel();
        let puts_off = Arc::new(AtomicUsize::new(behavior.puts_off));
        let control = Arc::new(ServerControl { token: Mutex::default(), releases: Semaphore::new(0) });
        let shared = control.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let acceptor = TlsAcceptor::from(config.clone());
                let session = Session {
                    behavior,
                    acceptor,
                    puts_off: puts_off.clone(),
                    arrived: sender.clone(),
                    control: shared.clone(),
                };
                // A client that hangs up ends its session, and no other.
                tokio::spawn(async move { session.serve(stream).await.ok() });
            }
        });
        Smtp { address, behavior, arrived, control }
    }

    pub fn accept_token(&self, token: &str) {
        token.clone_into(&mut self.control.token.lock().expect("no panic"));
    }

    /// Accepts so many messages that are waiting after their final dot.
    pub fn release(&self, count: usize) {
        self.control.releases.add_permits(count);
    }

    /// The server's URL, in the format of the `mail.server` option.
    pub fn url(&self) -> String {
        format!("{}://{}", if self.behavior.tls == Tls::FromTheStart { "smtps" } else { "smtp" }, self.address)
    }

    /// The next mail.
    pub async fn next_mail(&mut self) -> ReceivedMail {
        let next = tokio::time::timeout(TEST_TIMEOUT, self.arrived.recv()).await;
        next.expect("a mail in time").expect("the server runs")
    }

    /// Whether no mail has come.
    pub fn is_empty(&mut self) -> bool {
        self.arrived.try_recv().is_err()
    }
}

struct Session {
    behavior: SmtpBehavior,
    acceptor: TlsAcceptor,
    puts_off: Arc<AtomicUsize>,
    arrived: mpsc::UnboundedSender<ReceivedMail>,
    control: Arc<ServerControl>,
}

impl Session {
    async fn serve(self, stream: TcpStream) -> std::io::Result<()> {
        let mut over_tls = self.behavior.tls == Tls::FromTheStart;
        let stream: Box<dyn Stream> = match over_tls {
            true => Box::new(self.acceptor.accept(stream).await?),
            false => Box::new(stream),
        };
        let mut stream = BufReader::new(stream);
        if self.behavior.is_silent {
            return std::future::pending().await;
        }
        stream.write_all(b"220 mail.example.org at your service\r\n").await?;
        let (mut is_known, mut from, mut to) = (!self.behavior.asks_password, String::new(), String::new());
        loop {
            let mut line = String::new();
            if stream.read_line(&mut line).await? == 0 {
                return Ok(());
            }
            let (verb, rest) = line.trim_end().split_once(' ').unwrap_or((line.trim_end(), ""));
            let reply = match verb {
                "EHLO" if self.behavior.tls == Tls::OnRequest && !over_tls => "250-mail.example.org\r\n250 STARTTLS",
                "EHLO" if self.behavior.offers_utf8 => "250-mail.example.org\r\n250 SMTPUTF8",
                "EHLO" => "250-mail.example.org\r\n250-AUTH CRAM-MD5 PLAIN LOGIN XOAUTH2\r\n250 8BITMIME",
                "STARTTLS" => {
                    stream.write_all(b"220 2.0.0 Ready\r\n").await?;
                    stream = BufReader::new(Box::new(self.acceptor.accept(stream.into_inner()).await?));
                    over_tls = true;
                    continue;
                }
                "AUTH" => {
                    is_known = self.authenticate(&mut stream, rest).await?;
                    if is_known { "235 2.7.0 Welcome" } else { "535 5.7.8 Bad user name or password" }
                }
                "MAIL" if !is_known => "530 5.7.0 Who are you?",
                "MAIL" => {
                    from = rest.to_owned();
                    "250 2.1.0 Ok"
                }
                "RCPT" if self.should_greylist() => "451 4.7.1 Greylisted, try again later",
                "RCPT" => {
                    to = rest.to_owned();
                    "250 2.1.5 Ok"
                }
                "DATA" => {
                    stream.write_all(b"354 Go on\r\n").await?;
                    let text = read_message_data(&mut stream).await?;
                    self.arrived.send(ReceivedMail { from: from.clone(), to: to.clone(), text, over_tls }).ok();
                    let Some(reply) = self.end_of_data_reply(&mut stream).await? else { return Ok(()) };
                    reply
                }
                "QUIT" => "221 2.0.0 Bye",
                _ => "502 5.5.2 No such command",
            };
            stream.write_all(format!("{reply}\r\n").as_bytes()).await?;
        }
    }

    fn should_greylist(&self) -> bool {
        self.puts_off.try_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)).is_ok()
    }

    async fn authenticate(&self, stream: &mut BufReader<Box<dyn Stream>>, command: &str) -> std::io::Result<bool> {
        let Some(response) = command.strip_prefix("XOAUTH2 ") else {
            return Ok(command == format!("PLAIN {}", STANDARD.encode(format!("\0{}\0{}", ACCOUNT.0, ACCOUNT.1))));
        };
        let token = self.control.token.lock().expect("no panic").clone();
        if response == STANDARD.encode(format!("user={}\x01auth=Bearer {token}\x01\x01", ACCOUNT.0)) {
            return Ok(true);
        }
        // Like Gmail, the server sends the error as a challenge and expects an empty response.
        stream.write_all(b"334 eyJzdGF0dXMiOiI0MDEifQ==\r\n").await?;
        let mut line = String::new();
        stream.read_line(&mut line).await?;
        if line == "\r\n" { Ok(false) } else { Err(std::io::ErrorKind::InvalidData.into()) }
    }

    /// The reply to the final dot, or `None` to close the connection.
    async fn end_of_data_reply(
        &self,
        stream: &mut BufReader<Box<dyn Stream>>,
    ) -> std::io::Result<Option<&'static str>> {
        const ACCEPTED: &str = "250 2.0.0 Ok: queued as 4F2A";
        Ok(match self.behavior.after_dot {
            EndOfDataAction::Accept => Some(ACCEPTED),
            EndOfDataAction::Wait => {
                self.control.releases.acquire().await.expect("it is never closed").forget();
                Some(ACCEPTED)
            }
            EndOfDataAction::Defer => Some("451 4.3.0 Try again later"),
            EndOfDataAction::HangUp => None,
            EndOfDataAction::AcceptAndHangUp => {
                stream.write_all(format!("{ACCEPTED}\r\n").as_bytes()).await?;
                None
            }
        })
    }
}

/// Reads a mail up to the line that has only a dot.
async fn read_message_data(stream: &mut BufReader<Box<dyn Stream>>) -> std::io::Result<String> {
    let mut text = String::new();
    loop {
        let mut line = String::new();
        stream.read_line(&mut line).await?;
        match line.as_str() {
            ".\r\n" => return Ok(text),
            line => text += line.strip_prefix('.').unwrap_or(line),
        }
    }
}
