//! Authenticates OAuth clients (RFC 6749, section 2.3). A request may use only one authentication method. Every
//! failure does the same work, so that timing does not reveal whether a client exists. The exception is a client
//! whose keys have to be fetched.

use std::borrow::Cow;
use std::sync::{Arc, OnceLock};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest, Sha256};
use subtle::{Choice, ConstantTimeEq};
use zeroize::Zeroizing;

use super::assertion::Assertion;
use super::certificate::ClientCertificate;
use super::client_keys::{CLIENT_KEYS_UNAVAILABLE, jwks_fetch_failed};
use super::dpop::DpopProof;
use super::replay::ReplayCheck;
use super::sealed::DecryptCache;
use super::{Form, OAuthError, form};
use crate::config::MAX_ID_BYTES;
use crate::request::{Context, EarlyExit};
use crate::state::{AcceptedSecrets, AppProtocol, Client, ClientAuthMethod, DataKey, REDEMPTION_BYTES};
use crate::time::Wall;

/// The maximum size of an `Authorization` header, in bytes.
pub(crate) const MAX_AUTHORIZATION_BYTES: usize = 4096;

/// A client's request to an OAuth endpoint, with the credentials that it presented.
#[derive(Debug)]
pub struct ClientRequest {
    /// The value of the `Authorization` header.
    pub authorization: Option<AuthorizationHeader>,
    /// The form.
    pub form: Form,
    /// The DPoP proof that the client has a key (RFC 9449).
    pub(super) proof: Option<DpopProof>,
    /// The certificate of its connection.
    pub(super) certificate: Option<Arc<ClientCertificate>>,
    /// Whether the client assertion is used for the first time.
    pub(super) assertion_replay_check: ReplayCheck,
    /// Caches the decrypted code or token from the request's form.
    pub(super) decrypted: DecryptCache,
    /// A random id of this request. It stays the same when the request is decided several times.
    tag: OnceLock<[u8; REDEMPTION_BYTES]>,
    /// The login name of the user for whom tokens are requested, once it is known.
    pub(super) user: OnceLock<String>,
    /// The ID of the MCP server for which tokens were asked for, once it was found.
    pub(super) mcp_server: OnceLock<String>,
}

/// The value of an `Authorization` header, which is wiped when dropped and never shown.
pub struct AuthorizationHeader(Zeroizing<String>);

impl ClientRequest {
    /// A request with this header and form.
    pub fn new(authorization: Option<&str>, form: Form) -> ClientRequest {
        let authorization = authorization.map(|text| AuthorizationHeader(Zeroizing::new(text.to_owned())));
        let (proof, certificate, tag, user) = (None, None, OnceLock::new(), OnceLock::new());
        let (assertion, decrypted) = (ReplayCheck::default(), DecryptCache::default());
        ClientRequest {
            authorization,
            form,
            proof,
            certificate,
            assertion_replay_check: assertion,
            decrypted,
            tag,
            user,
            mcp_server: OnceLock::new(),
        }
    }

    /// This request with a DPoP proof.
    pub fn with_proof(self, proof: Option<DpopProof>) -> ClientRequest {
        ClientRequest { proof, ..self }
    }

    /// This request over a connection with this client certificate.
    pub fn with_certificate(self, certificate: Option<Arc<ClientCertificate>>) -> ClientRequest {
        ClientRequest { certificate, ..self }
    }
}

impl ClientRequest {
    /// Eight random bytes that identify this request.
    pub(super) fn request_tag(&self, on: &Context<'_>) -> [u8; REDEMPTION_BYTES] {
        *self.tag.get_or_init(|| *on.crypto.bytes())
    }

    /// Like [`ClientRequest::client_id`], with the short name of an MCP client.
    pub(super) fn audit_name(&self) -> String {
        let mcp_client =
            self.form.get("client_id").filter(|id| crate::state::McpClientKind::from_client_id(id).is_some());
        mcp_client.map_or_else(|| self.client_id(), super::mcp::client_id_for_audit)
    }

    /// The client ID and both readings of the secret, if the request has a secret. Nothing is verified.
    pub(super) fn secret_candidates(&self) -> Option<(Cow<'_, str>, [Zeroizing<String>; 2])> {
        parse_credentials(self).ok().and_then(|Credentials { id, secret, .. }| Some((id, secret?)))
    }

    /// The unverified client ID in the request, for the audit log.
    pub(super) fn client_id(&self) -> String {
        parse_credentials(self).map(|credentials| credentials.id.into_owned()).unwrap_or_default()
    }
}

impl std::fmt::Debug for AuthorizationHeader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("AuthorizationHeader")
    }
}

/// An authenticated client, or a public client that only sent its id.
pub(super) struct CallingClient<'a> {
    pub(super) id: Cow<'a, str>,
    pub(super) client: &'a Client,
}

struct Credentials<'a> {
    id: Cow<'a, str>,
    /// The secret, if any, both form-decoded and raw, because many clients do not encode it in the header.
    secret: Option<[Zeroizing<String>; 2]>,
    /// The assertion, if the client signed one.
    assertion: Option<Assertion<'a>>,
}

/// The error for an app of another protocol at an OAuth endpoint.
pub(super) const NOT_OAUTH: &str = "this app does not use OAuth 2.0 or OpenID Connect";

/// Authenticates an OAuth client. Apps of other protocols are refused.
pub(super) fn authenticate<'a>(
    on: &Context<'a>,
    request: &'a ClientRequest,
) -> Result<CallingClient<'a>, EarlyExit<OAuthError>> {
    authenticate_for_protocols(on, request, &[AppProtocol::OpenId])
}

/// Authenticates an app that uses one of these protocols.
pub(super) fn authenticate_for_protocols<'a>(
    on: &Context<'a>,
    request: &'a ClientRequest,
    protocols: &[AppProtocol],
) -> Result<CallingClient<'a>, EarlyExit<OAuthError>> {
    let caller = verify_credentials(on, request)?;
    if protocols.contains(&caller.client.protocol()) {
        return Ok(caller);
    }
    // The ID may have been given to a new app on another node a moment ago.
    let wanted = on.state.newer_lookup(DataKey::Client(caller.id.into_owned()));
    Err(EarlyExit::Missing(wanted, OAuthError::unauthorized_client(NOT_OAUTH)))
}

/// Authenticates the client of a request. If that fails, a peer may have newer data: the client may have been created,
/// or its secret changed, on that peer a moment ago.
fn verify_credentials<'a>(
    on: &Context<'a>,
    request: &'a ClientRequest,
) -> Result<CallingClient<'a>, EarlyExit<OAuthError>> {
    let Credentials { id, secret, assertion } = parse_credentials(request)?;
    // Everything is looked up and hashed before anything is decided, so that each refusal costs the same.
    let hash = |form: usize| -> [u8; 32] {
        Sha256::digest(secret.as_ref().map_or(&[][..], |forms| forms[form].as_bytes())).into()
    };
    let client = on.state.get::<Client>(&id);
    let registered = on.state.accepted_secrets(&id);
    let imported = on.state.imported_secret(&id);
    let presented = [hash(0), hash(1)].map(|hash| imported.map_or(hash, |imported| imported.resolve_hash(hash)));
    let matches = presented.map(|presented| secret_matches(registered, &presented, on.now.wall));
    // `Choice` does not short-circuit, so timing does not reveal which form of the secret matched.
    let matches = matches[0] | matches[1];
    let signed = match (client.filter(|client| client.auth_method.is_by_assertion()), &assertion) {
        (Some(client), Some(assertion)) => {
            assertion.authenticates_client(on, client, &request.assertion_replay_check)?
        }
        _ => false,
    };
    let is_by_certificate = match (client, &request.certificate) {
        (Some(client), Some(certificate)) if secret.is_none() && assertion.is_none() => {
            certificate.belongs_to_client(on, client)?
        }
        _ => false,
    };
    let proven = |client: &&Client| match client.auth_method {
        ClientAuthMethod::None => secret.is_none() && assertion.is_none(),
        // A registered client may use either way of presenting its secret.
        ClientAuthMethod::SecretBasic | ClientAuthMethod::SecretPost => secret.is_some() && bool::from(matches),
        ClientAuthMethod::PrivateKeyJwt | ClientAuthMethod::SecretJwt => signed,
        ClientAuthMethod::TlsClient | ClientAuthMethod::SelfSignedTls => is_by_certificate,
    };
    let error = || match client.is_some_and(|client| jwks_fetch_failed(on, client.into())) {
        true => OAuthError::invalid_client(CLIENT_KEYS_UNAVAILABLE),
        false => auth_failed(),
    };
    match client.filter(proven) {
        Some(client) => Ok(CallingClient { id, client }),
        None => Err(EarlyExit::Missing(on.state.newer_lookup(DataKey::Client(id.into_owned())), error())),
    }
}

/// Whether this is the hash of a secret that is valid now.
pub(crate) fn secret_matches(registered: Option<AcceptedSecrets<'_>>, presented: &[u8; 32], now: Wall) -> Choice {
    // Missing secrets are compared too, so that timing does not reveal whether the client has one.
    let placeholder = ([0; 32], Wall(0));
    let current = registered.map_or(&placeholder.0, |secret| secret.current);
    let former = registered.and_then(|secret| secret.former);
    let (former, until) = former.map_or((&placeholder.0, placeholder.1), |former| (&former.hash, former.until));
    hashes_match(current, presented) | (hashes_match(former, presented) & Choice::from(u8::from(now < until)))
}

/// Compares in constant time. It uses words instead of bytes, because each element costs an optimization barrier.
fn hashes_match(one: &[u8; 32], other: &[u8; 32]) -> Choice {
    let words =
        |hash: &[u8; 32]| -> [u64; 4] { std::array::from_fn(|at| u64::from_ne_bytes(hash.as_chunks::<8>().0[at])) };
    words(one).ct_eq(&words(other))
}

/// The error for every authentication failure. Like the response time, its text must not reveal the cause.
fn auth_failed() -> OAuthError {
    OAuthError::invalid_client("client authentication failed")
}

fn parse_credentials(request: &ClientRequest) -> Result<Credentials<'_>, OAuthError> {
    let ClientRequest { authorization, form, .. } = request;
    let secret = form.get("client_secret");
    let has_assertion = form.get("client_assertion").or_else(|| form.get("client_assertion_type")).is_some();
    let methods = [authorization.is_some(), secret.is_some(), has_assertion];
    // RFC 6749, section 2.3 forbids more than one method in a request.
    if methods.into_iter().filter(|is_used| *is_used).count() > 1 {
        return Err(OAuthError::invalid_request("the request uses more than one client authentication method"));
    }
    let credentials = match authorization {
        _ if has_assertion => assertion_credentials(form)?,
        Some(AuthorizationHeader(header)) => basic_credentials(header, form)?,
        None => Credentials {
            id: form.get("client_id").ok_or_else(unauthenticated_error)?.into(),
            secret: secret.map(|secret| [(); 2].map(|()| Zeroizing::new(secret.to_owned()))),
            assertion: None,
        },
    };
    if is_client_id(&credentials.id) { Ok(credentials) } else { Err(auth_failed()) }
}

fn unauthenticated_error() -> OAuthError {
    OAuthError::invalid_client("the client did not authenticate")
}

/// The credentials in a client assertion, whose `sub` names the client.
fn assertion_credentials(form: &Form) -> Result<Credentials<'_>, OAuthError> {
    let assertion = Assertion::read(form.get("client_assertion_type"), form.get("client_assertion"))?;
    let id = assertion.client().to_owned();
    if form.get("client_id").is_some_and(|other| other != id) {
        return Err(OAuthError::invalid_request("client_id does not match the client assertion"));
    }
    Ok(Credentials { id: id.into(), secret: None, assertion: Some(assertion) })
}

/// `client_secret_basic`: both halves are form-encoded before they are joined (RFC 6749, section 2.3.1).
fn basic_credentials<'a>(header: &str, form: &Form) -> Result<Credentials<'a>, OAuthError> {
    let malformed =
        || OAuthError::invalid_client("the Authorization header does not contain valid Basic credentials");
    if header.len() > MAX_AUTHORIZATION_BYTES {
        return Err(malformed());
    }
    let (scheme, encoded) = header.split_once(' ').ok_or_else(malformed)?;
    if !scheme.eq_ignore_ascii_case("basic") {
        return Err(OAuthError::invalid_client("the Authorization header must use the Basic scheme"));
    }
    let joined = Zeroizing::new(STANDARD.decode(encoded.trim_matches(' ')).map_err(|_| malformed())?);
    let colon = joined.iter().position(|byte| *byte == b':').ok_or_else(malformed)?;
    let mut id = form_decode(&joined[..colon]).ok_or_else(malformed)?;
    let raw = std::str::from_utf8(&joined[colon + 1..]).map_err(|_| malformed())?;
    let raw = Zeroizing::new(raw.to_owned());
    let secret = form_decode(raw.as_bytes()).unwrap_or_else(|| raw.clone());
    if form.get("client_id").is_some_and(|other| *other != **id) {
        return Err(OAuthError::invalid_request("client_id does not match the Authorization header"));
    }
    // Some OAuth libraries send an empty secret for a public client.
    let secret = Some([secret, raw]).filter(|[_, raw]| !raw.is_empty());
    Ok(Credentials { id: std::mem::take(&mut *id).into(), secret, assertion: None })
}

fn form_decode(encoded: &[u8]) -> Option<Zeroizing<String>> {
    let mut decoded = Zeroizing::new(Vec::with_capacity(encoded.len()));
    form::decode(encoded, &mut decoded)?;
    form::into_utf8(decoded).ok()
}

/// Whether a text can be a client id (RFC 6749, appendix A.1). If not, no peer is asked about it.
fn is_client_id(id: &str) -> bool {
    !id.is_empty() && id.len() <= MAX_ID_BYTES && id.bytes().all(|byte| matches!(byte, b' '..=b'~'))
}
