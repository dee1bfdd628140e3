//! The connection to the CA: the HTTP transport for `instant-acme`, the account, and the errors of both.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http_body_util::{BodyExt, Full};
use hyper::body::Bytes;
use hyper::header::{HeaderValue, RETRY_AFTER};
use hyper::{Method, Request, StatusCode};
use instant_acme::{Account, BodyWrapper, BytesResponse, Error, ExternalAccountKey, HttpClient, NewAccount, Problem};
use symbolon_core::time::Wall;
use zeroize::Zeroizing;

use super::account_file::AccountFile;
use super::schedule::MAX_RETRY_AFTER;
use crate::config::Settings;
use crate::crypto::secret_text;
use crate::net::fetch::{ServiceClient, parse_retry_after};
use crate::pki::tls;
use crate::ports::{BoxFuture, Clock as _};
use crate::runtime::clock::SystemClock;

const MAX_SECRET_BYTES: u64 = 4096;
/// The CA's explanations are shortened to this length.
const MAX_DETAIL_CHARS: usize = 500;

/// The configured CA.
pub struct AcmeCa {
    order_transport: AcmeTransport,
    renewal_info: AcmeTransport,
    binding: Option<ExternalAccountKey>,
}

/// Why the CA is contacted. Each purpose has its own `Retry-After`, so that optional requests cannot delay an order.
#[derive(Clone, Copy)]
pub(super) enum RequestPurpose {
    Order,
    RenewalInfo,
}

/// An error response without a problem document.
#[derive(Debug, thiserror::Error)]
#[error("the CA responded with {0}: if this persists, check acme.directory")]
struct UnexpectedStatus(StatusCode);

#[derive(Clone)]
struct AcmeTransport {
    client: Arc<ServiceClient>,
    /// The end of the latest `Retry-After` in an error response, in Unix milliseconds. `instant-acme` drops the header.
    retry_after_ms: Arc<AtomicU64>,
}

impl AcmeCa {
    /// Reads the files that the section `acme` names. It opens no connection.
    ///
    /// # Errors
    /// A message that names the option, the file and the problem.
    pub fn from_settings(settings: &Settings) -> Result<AcmeCa, String> {
        let trust = tls::acme_client_config(settings.acme.ca.as_deref()).map_err(|e| e.to_string())?;
        let binding = settings.acme.eab_secret_file.as_ref().map(|path| {
            let invalid = |problem: &str| format!("acme.eab_secret_file: {}: {problem}", path.display());
            let text = secret_text::read(path, MAX_SECRET_BYTES).map_err(|error| invalid(&error.to_string()))?;
            let unpadded = text.trim_ascii().split('=').next().unwrap_or_default();
            let key = URL_SAFE_NO_PAD.decode(unpadded).ok().filter(|key| !key.is_empty()).map(Zeroizing::new);
            let key = key.ok_or_else(|| invalid("does not contain a base64url-encoded HMAC key"))?;
            Ok::<_, String>(ExternalAccountKey::new(settings.acme.eab_key_id.clone(), &key))
        });
        let client = Arc::new(ServiceClient::new(trust, &settings.proxies));
        let transport = || AcmeTransport { client: client.clone(), retry_after_ms: Arc::default() };
        Ok(AcmeCa { order_transport: transport(), renewal_info: transport(), binding: binding.transpose()? })
    }

    fn transport(&self, purpose: RequestPurpose) -> &AcmeTransport {
        match purpose {
            RequestPurpose::Order => &self.order_transport,
            RequestPurpose::RenewalInfo => &self.renewal_info,
        }
    }

    /// The time before which the CA asked not to be contacted.
    pub(super) fn retry_after(&self, purpose: RequestPurpose) -> Wall {
        Wall(self.transport(purpose).retry_after_ms.load(Ordering::Relaxed))
    }

    /// Opens the stored account, or registers and stores a new one.
    pub(super) async fn open_account(
        &self,
        purpose: RequestPurpose,
        settings: &Settings,
        file: &mut AccountFile,
    ) -> Result<Account, Error> {
        let (acme, builder) = (&settings.acme, Account::builder_with_http(Box::new(self.transport(purpose).clone())));
        let address = format!("mailto:{}", acme.contact);
        let contact = if acme.contact.is_empty() { vec![] } else { vec![address.as_str()] };
        let account = if let Some(stored) = &file.account {
            // The credentials do not implement `Clone`.
            let copy = serde_json::from_slice(&Zeroizing::new(serde_json::to_vec(stored)?))?;
            let account = builder.from_credentials(copy).await?;
            if file.contact == acme.contact {
                return Ok(account);
            }
            if let Err(error) = account.update_contacts(&contact).await {
                tracing::warn!(
                    problem = describe_error(&error),
                    "cannot update the contact address of the ACME account"
                );
                return Ok(account);
            }
            account
        } else {
            let terms_of_service_agreed = acme.accepts_terms;
            let new = NewAccount { contact: &contact, terms_of_service_agreed, only_return_existing: false };
            let (account, credentials) = builder.create(&new, acme.directory.clone(), self.binding.as_ref()).await?;
            tracing::info!(account = account.id(), "registered an ACME account");
            file.account = Some(credentials);
            account
        };
        file.contact.clone_from(&acme.contact);
        file.write(&settings.acme_account_file()).map_err(other_error)?;
        Ok(account)
    }
}

impl HttpClient for AcmeTransport {
    fn request(&self, request: Request<BodyWrapper<Bytes>>) -> BoxFuture<Result<BytesResponse, Error>> {
        let AcmeTransport { client, retry_after_ms } = self.clone();
        Box::pin(async move {
            let (head, body) = request.into_parts();
            if head.uri.scheme_str() != Some("https") {
                return Err(other_error("the CA returned a URL that does not use HTTPS"));
            }
            let (is_get, Ok(body)) = (head.method == Method::GET, body.collect().await);
            let response = client.send(Request::from_parts(head, Full::new(body.to_bytes()))).await;
            let response = response.map_err(|problem| other_error(format!("cannot reach the CA: {problem}")))?;
            let (mut parts, body) = response.into_parts();
            let status = parts.status;
            if status == StatusCode::TOO_MANY_REQUESTS || status.is_server_error() {
                let now = SystemClock::default().now().wall;
                let until = parts.headers.get(RETRY_AFTER).and_then(|value| retry_time(value, now));
                retry_after_ms.fetch_max(until.map_or(0, |at| at.0), Ordering::Relaxed);
            }
            if !status.is_success() {
                let problem = serde_json::from_slice::<Problem>(&body).ok().filter(|found| found.r#type.is_some());
                match problem {
                    None => return Err(Error::Other(Box::new(UnexpectedStatus(status)))),
                    // The library would try to parse the error as the directory.
                    Some(problem) if is_get => return Err(problem.into()),
                    Some(_) => {}
                }
            }
            // The library requires this header on renewal information, and panics if its value is huge.
            let now = SystemClock::default().now().wall;
            let until = parts.headers.remove(RETRY_AFTER).and_then(|value| retry_time(&value, now));
            let seconds = until.map(|at| at.distance(now).as_secs()).or(is_get.then_some(6 * 3600));
            parts.headers.extend(seconds.map(|seconds| (RETRY_AFTER, HeaderValue::from(seconds))));
            Ok(BytesResponse { parts, body: Box::new(body) })
        })
    }
}

/// The time that a `Retry-After` header names (RFC 9110, section 10.2.3), between now and the longest allowed wait.
fn retry_time(value: &HeaderValue, now: Wall) -> Option<Wall> {
    Some(now.after(parse_retry_after(value)?.delay(now).min(MAX_RETRY_AFTER)))
}

/// An error with this message.
pub(super) fn other_error(message: impl Into<String>) -> Error {
    Error::Other(message.into().into())
}

/// The type of a problem that the CA reported, such as `rateLimited` (RFC 8555, section 6.7).
pub(super) fn problem_type(error: &Error) -> Option<&str> {
    let Error::Api(problem) = error else { return None };
    problem.r#type.as_deref()?.strip_prefix("urn:ietf:params:acme:error:")
}

/// Whether the CA rejected a request, so that repeating it cannot succeed.
pub(super) fn is_permanent(error: &Error) -> bool {
    match error {
        Error::Api(problem) => {
            problem.status.is_none_or(|status| status < 500)
                && !matches!(
                    problem_type(error),
                    None | Some("badNonce" | "orderNotReady" | "rateLimited" | "serverInternal")
                )
        }
        Error::Other(cause) => {
            matches!(cause.downcast_ref(), Some(UnexpectedStatus(StatusCode::NOT_FOUND | StatusCode::GONE)))
        }
        _ => false,
    }
}

/// An error as a message for the operator.
pub(super) fn describe_error(error: &Error) -> String {
    let problem = match error {
        Error::Api(problem) => problem,
        Error::Json(_) => return "the response is not valid ACME: check acme.directory".to_owned(),
        _ => return error.to_string(),
    };
    let details = problem.detail.iter().chain(problem.subproblems.iter().filter_map(|sub| sub.detail.as_ref()));
    let details = details.map(String::as_str).collect::<Vec<_>>().join("; ");
    let details: String = details.chars().filter(|char| !char.is_control()).take(MAX_DETAIL_CHARS).collect();
    let kind = problem_type(error).filter(|kind| kind.len() < 64 && kind.chars().all(char::is_alphanumeric));
    let remedy = match kind {
        Some("externalAccountRequired") => "; set acme.eab_key_id and acme.eab_secret_file on this node",
        Some("invalidContact" | "unsupportedContact") => "; correct acme.contact",
        Some("rejectedIdentifier") => "; correct acme.names",
        Some("invalidProfile") => "; correct acme.profile",
        Some("caa") => "; allow this CA in the name's CAA record",
        _ => "",
    };
    format!("the CA reported {} ({details}){remedy}", kind.unwrap_or("an error"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_read_as_seconds_or_a_date_and_is_bounded() {
        let now = Wall::from_seconds(60);
        for (text, expected_s) in [
            ("120", Some(180)),
            ("Thu, 01 Jan 1970 00:10:00 GMT", Some(600)),
            ("Thu, 01 Jan 1970 00:00:01 GMT", Some(60)),
            ("18446744073709551615", Some(60 + MAX_RETRY_AFTER.as_secs())),
            ("soon", None),
        ] {
            assert_eq!(retry_time(&HeaderValue::from_static(text), now).map(Wall::seconds), expected_s, "{text}");
        }
    }
}
