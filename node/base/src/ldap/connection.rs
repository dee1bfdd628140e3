//! One LDAP connection. Its requests are handled one at a time, in the order of their arrival.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use symbolon_core::apps::ldap::{
    Bind, Binding, Dn, LdapResult, ResultCode, RootOptions, START_TLS, Tree, check_available,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use zeroize::{Zeroize, Zeroizing};

use super::request::{self, Operation, Request};
use super::response::{ResponseBuffer, ResultExtra};
use super::{LdapService, TlsMode, tag};
use crate::crypto::password::MAX_PASSWORD_BYTES;
use crate::net::connection_limits::ConnectionSlot;
use crate::net::dial::Stream;
use crate::net::server::HANDSHAKE_TIMEOUT;
use crate::net::write_timeout::WriteTimeout;
use crate::runtime::shutdown::StopSignal;

/// The longest time in which a client may leave a response unread. Apps process a listing while they read it.
const WRITE_TIMEOUT: Duration = Duration::from_secs(60);
const READ_CHUNK_BYTES: usize = 2048;

const SHUTTING_DOWN: LdapResult = ResultCode::Unavailable.with_message("this node is shutting down");
const TOO_MANY_BINDS: LdapResult =
    ResultCode::Busy.with_message("too many binds are pending: try again later, or use an app password");
const TLS_REQUIRED: LdapResult =
    ResultCode::ConfidentialityRequired.with_message("a bind requires TLS: use StartTLS or LDAPS");

pub(super) struct Connection {
    pub(super) service: Arc<LdapService>,
    pub(super) stream: Box<dyn Stream>,
    /// Received bytes that follow the current request.
    pub(super) input: Zeroizing<Vec<u8>>,
    pub(super) output: ResponseBuffer,
    /// `None` while the connection is anonymous.
    pub(super) binding: Option<Arc<Binding>>,
    caller: SocketAddr,
    mode: TlsMode,
    is_secure: bool,
}

/// What follows a request.
enum NextAction {
    ReadNextRequest,
    StartTls,
    Close,
}

impl Connection {
    /// Serves a connection until it ends, the node stops, or a new client needs its slot.
    pub(super) async fn serve(
        service: Arc<LdapService>,
        (mut stream, peer): (Box<dyn Stream>, SocketAddr),
        mode: TlsMode,
        mut slot: ConnectionSlot,
        stop: StopSignal,
    ) {
        let found = tokio::select! {
            biased;
            found = timeout(HANDSHAKE_TIMEOUT, service.backend.callers.read_client_address(&mut stream, peer)) => found,
            () = slot.wait_for_eviction() => return,
        };
        let Ok(Ok(caller)) = found else {
            return tracing::warn!(%peer, "a load balancer did not send a valid PROXY header to the LDAP port");
        };
        // Behind a load balancer, the connection counts against the real client's limit.
        if caller.ip() != peer.ip() && !slot.reassign_to_caller(caller.ip()) {
            return;
        }
        let stream = Box::new(WriteTimeout::new(stream, WRITE_TIMEOUT).with_stall_flag(slot.write_stall_flag()));
        let (input, output) = Default::default();
        let connection = Connection { service, stream, input, output, binding: None, caller, mode, is_secure: false };
        let outcome = tokio::select! {
            biased;
            outcome = connection.run(&slot, &stop) => outcome,
            () = slot.wait_for_eviction() => Ok(()),
        };
        if let Err(problem) = outcome {
            tracing::debug!(%caller, %problem, "LDAP connection closed with an error");
        }
    }

    async fn run(mut self, slot: &ConnectionSlot, stop: &StopSignal) -> io::Result<()> {
        if self.should_force_failover() {
            return Err(io::Error::other(LdapResult::UNAVAILABLE.message));
        }
        let mut next =
            if self.mode == TlsMode::Implicit { NextAction::StartTls } else { NextAction::ReadNextRequest };
        loop {
            match next {
                NextAction::ReadNextRequest => {}
                NextAction::StartTls => {
                    let acceptor = TlsAcceptor::from(self.service.tls.clone().ok_or(io::ErrorKind::Unsupported)?);
                    self.stream = Box::new(timeout(HANDSHAKE_TIMEOUT, acceptor.accept(self.stream)).await??);
                    (self.is_secure, self.binding) = (true, None);
                }
                NextAction::Close => return self.stream.shutdown().await,
            }
            let idle_timeout = self.service.settings.idle_timeout;
            let received = tokio::select! {
                biased;
                () = stop.stopped() => Err(SHUTTING_DOWN),
                received = timeout(idle_timeout, self.receive()) => received.unwrap_or(Ok(None)),
            };
            slot.begin_request();
            let request = match &received {
                Ok(message) => message.as_ref().map(|message| request::decode(message)).transpose(),
                Err(reason) => Err(*reason),
            };
            next = match request {
                Ok(Some(request)) => self.handle_request(request).await?,
                Ok(None) => NextAction::Close,
                Err(reason) => {
                    self.output.write_disconnection(reason);
                    NextAction::Close
                }
            };
            self.flush().await?;
            slot.end_request();
        }
    }

    /// Whether to close the connection so that the client tries another node. OpenLDAP's library, which most apps use,
    /// tries its next URL after a failed LDAPS handshake, but neither after an error response nor after a failed StartTLS.
    fn should_force_failover(&self) -> bool {
        self.mode == TlsMode::Implicit && self.service.check_available().is_err()
    }

    /// The next message; `None` if the connection has ended.
    async fn receive(&mut self) -> Result<Option<Zeroizing<Vec<u8>>>, LdapResult> {
        loop {
            if let Some(len) = request::message_len(&self.input)? {
                let message = Zeroizing::new(self.input[..len].to_vec());
                // The message may contain a password, and draining alone could leave it in the buffer.
                self.input[..len].zeroize();
                self.input.drain(..len);
                return Ok(Some(message));
            }
            if !matches!(self.read().await, Ok(1..)) {
                return Ok(None);
            }
        }
    }

    pub(super) async fn read(&mut self) -> io::Result<usize> {
        self.input.reserve(READ_CHUNK_BYTES);
        self.stream.read_buf(&mut *self.input).await
    }

    pub(super) async fn flush(&mut self) -> io::Result<()> {
        self.stream.write_all(&self.output.0).await?;
        self.output.0.clear();
        self.stream.flush().await
    }

    async fn handle_request(&mut self, Request { id, tag, operation }: Request<'_>) -> io::Result<NextAction> {
        // Any bind, however it fails, ends the previous identity (RFC 4513, section 4).
        if tag == tag::BIND {
            self.binding = None;
        }
        let mut next = NextAction::ReadNextRequest;
        let (result, extra) = match operation {
            Err(refusal) => (refusal, ResultExtra::None),
            Ok(Operation::Unbind) => return Ok(NextAction::Close),
            // The operation has ended already.
            Ok(Operation::Abandon(_)) => return Ok(next),
            Ok(Operation::Bind { name, password }) => {
                (self.bind(name, password).await.err().unwrap_or(LdapResult::SUCCESS), ResultExtra::None)
            }
            Ok(Operation::Search { request, time_limit_s }) => match self.search(id, &request, time_limit_s).await? {
                Some(response) => response,
                None => return Ok(next),
            },
            Ok(Operation::Compare { dn, attribute, value }) => {
                (self.compare(dn, attribute, value).await.unwrap_or_else(|refusal| refusal), ResultExtra::None)
            }
            Ok(Operation::WhoAmI) => match self.who_am_i() {
                Ok(identity) => (LdapResult::SUCCESS, ResultExtra::Value(identity)),
                Err(refusal) => (refusal, ResultExtra::None),
            },
            Ok(Operation::StartTls) => {
                let result = self.check_start_tls();
                if result == LdapResult::SUCCESS {
                    next = NextAction::StartTls;
                }
                (result, ResultExtra::Name(START_TLS))
            }
        };
        if let Some((response, operation)) = tag::response_tag_and_label(tag) {
            let labels = [("operation", operation), ("result", result.code.name())];
            self.service.backend.meters.labeled_counter("symbolon_ldap_requests_total", labels).increment(1);
            self.output.write_result(id, response, result, &extra);
        }
        if result == TOO_MANY_BINDS || result == LdapResult::UNAVAILABLE && self.should_force_failover() {
            next = NextAction::Close;
        }
        Ok(next)
    }

    async fn bind(&mut self, name: &str, password: &[u8]) -> Result<(), LdapResult> {
        let LdapService { backend, settings, .. } = &*self.service;
        self.service.check_available()?;
        // An anonymous bind grants nothing. Clients send it before they read the root DSE, and as a health check.
        if name.is_empty() && password.is_empty() {
            return Ok(());
        }
        if !self.is_secure && !settings.allow_plain {
            return Err(TLS_REQUIRED);
        }
        let dn =
            Dn::parse(name).ok_or(ResultCode::InvalidDnSyntax.with_message("the bind DN is invalid or too long"))?;
        let password = str::from_utf8(password).ok().filter(|password| password.len() <= MAX_PASSWORD_BYTES);
        let password = Zeroizing::new(password.ok_or(LdapResult::INVALID_CREDENTIALS)?.to_owned());
        let bind = Bind { dn, password };
        let permit = bind.name_to_throttle().map(|_| self.service.password_binds.try_acquire());
        let _permit = permit.transpose().map_err(|_| TOO_MANY_BINDS)?;
        let binding = backend.authenticator.clone().bind(self.caller.ip(), bind).await?;
        self.binding = Some(Arc::new(binding));
        Ok(())
    }

    async fn compare(&mut self, dn: &str, attribute: &[u8], value: &[u8]) -> Result<LdapResult, LdapResult> {
        let (service, binding) = (&*self.service, self.binding.as_deref());
        let (view, index) = service.snapshot(binding).await?;
        let tree = Tree::open(&view, &index, binding, service.backend.clock.now())?;
        Ok(tree.with_root(self.root_dse_options()).compare(dn, attribute, value))
    }

    pub(super) fn root_dse_options(&self) -> RootOptions {
        let LdapService { settings, tls, .. } = &*self.service;
        RootOptions {
            has_start_tls: self.mode == TlsMode::StartTls && tls.is_some(),
            publishes_base_dns: settings.publish_base_dns,
            publishes_schema: settings.publish_schema,
        }
    }

    fn who_am_i(&self) -> Result<String, LdapResult> {
        let (view, now) = (self.service.view(), self.service.backend.clock.now());
        check_available(&view, now)?;
        let Some(binding) = &self.binding else { return Ok(String::new()) };
        binding.recheck(&view, now.wall).map(|_| format!("dn:{}", binding.dn()))
    }

    fn check_start_tls(&self) -> LdapResult {
        if self.service.tls.is_none() {
            ResultCode::ProtocolError.with_message("this node has no TLS certificate")
        } else if self.is_secure {
            ResultCode::OperationsError.with_message("the connection already uses TLS")
        } else if !self.input.is_empty() {
            // An attacker could have injected the buffered plaintext, which would then be treated as encrypted
            // requests.
            ResultCode::OperationsError.with_message("further requests were sent before the StartTLS response")
        } else {
            LdapResult::SUCCESS
        }
    }
}
