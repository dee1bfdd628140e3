//! Reads and parses request bodies, content types and query strings, with size and time limits.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::{FromRequest, FromRequestParts, Path, Query, Request};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::HeaderMap;
use hyper::header::CONTENT_TYPE;
use hyper::http::request::Parts;
use serde::de::{DeserializeOwned, Error as _, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use symbolon_core::fault::Message;
use symbolon_core::request::{RequiredAcks, WriteConcern};
use zeroize::Zeroizing;

use crate::middleware::error::ApiError;

/// The timeout for receiving a request body.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum size of a JSON body.
pub(crate) const MAX_JSON_BYTES: usize = 64 << 10;
/// A parsed JSON body may need this many times the size limit of its route in memory. The largest valid SCIM group, with
/// 50,000 members, needs about 19 times.
const MAX_JSON_EXPANSION: usize = 24;
/// Routes with a lower size limit still allow this much memory, so that a small body is never refused for its shape.
const MIN_JSON_MEMORY_BYTES: usize = 48 << 20;
/// The maximum size in bytes of a form from one of our pages.
pub const MAX_FORM_BYTES: usize = 64 << 10;
/// The maximum size of a form with a file. It far exceeds any accepted file, so that a form with an oversized file can
/// be shown again with its input.
pub(crate) const MAX_UPLOAD_BYTES: usize = 4 << 20;
/// The maximum size of the other fields of such a form, which may include three earlier uploads in Base64.
const MAX_UPLOAD_TEXT_BYTES: usize = 384 << 10;
/// The maximum size of a form with images. A browser without JavaScript sends photos at their original size.
const MAX_IMAGE_FORM_BYTES: u64 = 32 << 20;
/// The timeout for receiving such a form.
const IMAGE_FORM_TIMEOUT: Duration = Duration::from_secs(60);
/// A write concern waits at most this long.
const MAX_REPLICATION_WAIT: Duration = Duration::from_secs(60);
/// How long a change that revokes access waits for reachable peers.
const BRIEF_REPLICATION_WAIT: Duration = Duration::from_millis(200);
/// How long a page waits for reachable peers, so that it can show which nodes hold a change.
const PAGE_REPLICATION_WAIT: Duration = Duration::from_secs(1);
/// The timeout of a write concern that specifies none.
const DEFAULT_REPLICATION_WAIT: Duration = Duration::from_secs(2);

/// A write concern that waits briefly for reachable peers, for changes that must replicate before a client relies on
/// them.
pub(crate) fn brief_write_concern() -> WriteConcern {
    WriteConcern { holders: RequiredAcks::Reachable, within: BRIEF_REPLICATION_WAIT }
}

/// Why a body was not read.
pub enum BodyError {
    TooLarge,
    TooSlow,
    ReadFailed,
}

/// The whole body.
pub async fn body(body: Body, limit: usize) -> Result<Bytes, BodyError> {
    body_within(body, limit, BODY_TIMEOUT).await
}

/// The whole body of a form with images, which has the highest limits of all forms.
pub(crate) async fn image_form_body(body: Body) -> Result<Bytes, BodyError> {
    body_within(body, MAX_IMAGE_FORM_BYTES as usize, IMAGE_FORM_TIMEOUT).await
}

async fn body_within(body: Body, limit: usize, timeout: Duration) -> Result<Bytes, BodyError> {
    match tokio::time::timeout(timeout, Limited::new(body, limit).collect()).await {
        Ok(Ok(collected)) => Ok(collected.to_bytes()),
        Ok(Err(error)) if error.is::<LengthLimitError>() => Err(BodyError::TooLarge),
        Ok(Err(_)) => Err(BodyError::ReadFailed),
        Err(_) => Err(BodyError::TooSlow),
    }
}

impl BodyError {
    pub(crate) fn status_and_message(&self) -> (u16, &'static str) {
        match self {
            BodyError::TooLarge => (413, "the request body is too large"),
            BodyError::TooSlow => (408, "timed out reading the request body"),
            BodyError::ReadFailed => (400, "the request body is incomplete"),
        }
    }
}

impl From<BodyError> for ApiError {
    fn from(error: BodyError) -> ApiError {
        let (status, message) = error.status_and_message();
        let name = match error {
            BodyError::TooLarge => "too_large",
            BodyError::TooSlow => "timeout",
            BodyError::ReadFailed => "invalid",
        };
        ApiError::new(status, name, message)
    }
}

/// Whether the content type, ignoring its parameters, is `wanted`.
pub fn has_content_type(headers: &HeaderMap, wanted: &str) -> bool {
    let Some(value) = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()) else { return false };
    value.split(';').next().unwrap_or_default().trim().eq_ignore_ascii_case(wanted)
}

/// The fields of a form on one of our pages. Their values are wiped when dropped.
#[derive(Clone, Default)]
pub struct FormFields(Vec<(String, Zeroizing<String>)>);

/// The form of a page. It may hold the whole request of an app, encoded twice.
pub async fn form(sent: Body) -> Result<FormFields, ApiError> {
    FormFields::parse(&body(sent, MAX_FORM_BYTES).await?)
}

/// A form with at most one file, as `multipart/form-data`. A URL-encoded form is accepted as one without a file.
pub async fn upload(request: Request) -> Result<(FormFields, Option<Bytes>), ApiError> {
    uploads(request).await.map(|(fields, files)| (fields, files.into_values().next()))
}

/// The files of a form, by the names of their fields.
pub type Files = BTreeMap<String, Bytes>;

/// Like [`upload`], for a form with several files.
pub(crate) async fn uploads(request: Request) -> Result<(FormFields, Files), ApiError> {
    let read = read_multipart(request, MAX_UPLOAD_BYTES as u64, MAX_UPLOAD_BYTES);
    tokio::time::timeout(BODY_TIMEOUT, read).await.map_err(|_| BodyError::TooSlow)?
}

/// Like [`uploads`], but reads past oversized images, so that the form can be shown again with its other input. Such
/// an image is truncated to one byte more than `max_image_bytes`, and the caller must reject it by that size.
pub async fn image_uploads(request: Request, max_image_bytes: usize) -> Result<(FormFields, Files), ApiError> {
    let read = read_multipart(request, MAX_IMAGE_FORM_BYTES, max_image_bytes + 1);
    tokio::time::timeout(IMAGE_FORM_TIMEOUT, read).await.map_err(|_| BodyError::TooSlow)?
}

/// Reads a form, and keeps the first `kept_file_bytes` of each file.
async fn read_multipart(
    request: Request,
    max_body_bytes: u64,
    kept_file_bytes: usize,
) -> Result<(FormFields, Files), ApiError> {
    let content_type = request.headers().get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let Ok(boundary) = multer::parse_boundary(content_type.unwrap_or_default()) else {
        return Ok((form(request.into_body()).await?, Files::new()));
    };
    let limits = multer::Constraints::new().size_limit(multer::SizeLimit::new().whole_stream(max_body_bytes));
    let mut parts = multer::Multipart::with_constraints(request.into_body().into_data_stream(), boundary, limits);

    let mut fields = Vec::new();
    let mut files = Files::new();
    let mut text_bytes = 0;
    while let Some(mut part) = parts.next_field().await.map_err(multipart_error)? {
        let name = part.name().unwrap_or_default().to_owned();
        let is_file = part.file_name().is_some();
        let kept_bytes = if is_file { kept_file_bytes } else { MAX_UPLOAD_TEXT_BYTES };

        let mut content = Zeroizing::new(Vec::new());
        while let Some(chunk) = part.chunk().await.map_err(multipart_error)? {
            let room = kept_bytes - content.len();
            content.extend_from_slice(&chunk[..chunk.len().min(room)]);
        }

        // The extra byte makes a truncated text exceed the limit.
        text_bytes += name.len() + 1 + if is_file { 0 } else { content.len() };
        if text_bytes > MAX_UPLOAD_TEXT_BYTES {
            return Err(BodyError::TooLarge.into());
        }

        if !is_file {
            fields.push((name, Zeroizing::new(String::from_utf8_lossy(&content).into_owned())));
        } else if !content.is_empty() {
            // Browsers send an empty part if no file was chosen.
            files.insert(name, Bytes::from(std::mem::take(&mut *content)));
        }
    }
    Ok((FormFields(fields), files))
}

fn multipart_error(error: multer::Error) -> ApiError {
    match error {
        multer::Error::StreamSizeExceeded { .. } => BodyError::TooLarge.into(),
        multer::Error::StreamReadFailed(_) => BodyError::ReadFailed.into(),
        problem => ApiError::new(400, "invalid", format!("the form data is malformed: {problem}")),
    }
}

impl FormFields {
    pub fn parse(form: &[u8]) -> Result<FormFields, ApiError> {
        let malformed = |problem| ApiError::new(400, "invalid", format!("the form data is malformed: {problem}"));
        serde_urlencoded::from_bytes(form).map(FormFields).map_err(malformed)
    }

    /// Replaces all values under one name.
    pub fn set(&mut self, name: &str, values: impl IntoIterator<Item: Into<String>>) {
        self.0.retain(|(key, _)| key != name);
        self.0.extend(values.into_iter().map(|value| (name.to_owned(), Zeroizing::new(value.into()))));
    }

    /// All values under one name, such as those of checkboxes.
    pub fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.0.iter().filter(move |(key, value)| key == name && !value.is_empty()).map(|(_, value)| value.as_str())
    }

    /// All names and values, in the order in which they were submitted.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The value of a field. An empty value counts as absent.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(key, value)| key == name && !value.is_empty()).map(|(_, value)| value.as_str())
    }
}

/// A JSON body. If it does not match the type or repeats a field, the error names the field.
pub(crate) struct Json<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Sync> FromRequest<S> for Json<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _state: &S) -> Result<Json<T>, ApiError> {
        json(request, MAX_JSON_BYTES).await.map(Json)
    }
}

/// Reads a body as [`Json`] does, with another limit on its size.
pub(crate) async fn json<T: DeserializeOwned>(request: Request, limit: usize) -> Result<T, ApiError> {
    let bytes = json_object(request, limit).await?;
    let invalid = |problem: String| ApiError::new(400, "invalid", problem);
    let mut text = serde_json::Deserializer::from_slice(&bytes);
    let value = serde_path_to_error::deserialize(&mut text).map_err(|e| invalid(e.to_string()))?;
    text.end().map_err(|e| invalid(e.to_string()))?;
    let UniqueFields = serde_path_to_error::deserialize(&mut serde_json::Deserializer::from_slice(&bytes))
        .map_err(|e| invalid(e.to_string()))?;
    Ok(value)
}

/// Any JSON value in which no object repeats a field. Maps and flattened structs would keep only the last value.
struct UniqueFields;

impl<'de> Deserialize<'de> for UniqueFields {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<UniqueFields, D::Error> {
        deserializer.deserialize_any(UniqueFields)
    }
}

impl<'de> Visitor<'de> for UniqueFields {
    type Value = UniqueFields;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<UniqueFields, A::Error> {
        let mut names = BTreeSet::new();
        while let Some((name, UniqueFields)) = fields.next_entry::<String, UniqueFields>()? {
            if let Some(name) = names.replace(name) {
                return Err(A::Error::custom(format!("the field `{name}` occurs more than once")));
            }
        }
        Ok(self)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<UniqueFields, A::Error> {
        while items.next_element::<UniqueFields>()?.is_some() {}
        Ok(self)
    }

    fn visit_unit<E>(self) -> Result<UniqueFields, E> {
        Ok(self)
    }

    fn visit_bool<E>(self, _: bool) -> Result<UniqueFields, E> {
        Ok(self)
    }

    fn visit_i64<E>(self, _: i64) -> Result<UniqueFields, E> {
        Ok(self)
    }

    fn visit_u64<E>(self, _: u64) -> Result<UniqueFields, E> {
        Ok(self)
    }

    fn visit_f64<E>(self, _: f64) -> Result<UniqueFields, E> {
        Ok(self)
    }

    fn visit_str<E>(self, _: &str) -> Result<UniqueFields, E> {
        Ok(self)
    }
}

/// Reads a body that is declared as JSON and begins like an object.
async fn json_object(request: Request, limit: usize) -> Result<Bytes, ApiError> {
    if !has_content_type(request.headers(), "application/json") {
        return Err(ApiError::new(415, "unsupported_media_type", "Content-Type must be application/json"));
    }
    let bytes = body(request.into_body(), limit).await?;
    // Serde would read an array into a struct, by position.
    if bytes.trim_ascii_start().first() != Some(&b'{') {
        return Err(ApiError::new(400, "invalid", "the request body must be a JSON object"));
    }
    if estimated_tree_bytes(&bytes) > limit.saturating_mul(MAX_JSON_EXPANSION).max(MIN_JSON_MEMORY_BYTES) {
        let message = Message::new(
            "too_many_json_values",
            "the request body has too many JSON values: split it into several requests",
            &[],
        );
        return Err(ApiError::with_message(413, "too_large", message));
    }
    Ok(bytes)
}

/// Estimates the memory for the structure of a parsed JSON text, without allocating. It can be a hundred times the size
/// of the text, because each object becomes a B-tree node with room for eleven fields.
fn estimated_tree_bytes(json: &[u8]) -> usize {
    const VALUE_BYTES: usize = 64;
    const ARRAY_BYTES: usize = 128;
    const OBJECT_BYTES: usize = 640;
    let (mut total, mut is_in_string, mut bytes) = (0_usize, false, json.iter());
    while let Some(byte) = bytes.next() {
        match (byte, is_in_string) {
            (b'"', _) => is_in_string = !is_in_string,
            (b'\\', true) => _ = bytes.next(),
            (b'{', false) => total = total.saturating_add(OBJECT_BYTES + VALUE_BYTES),
            (b'[', false) => total = total.saturating_add(ARRAY_BYTES + VALUE_BYTES),
            (b',', false) => total = total.saturating_add(VALUE_BYTES),
            _ => {}
        }
    }
    total
}

/// Extracts one or more parameters from the path.
pub struct PathParams<T = String>(pub T);

impl<T: DeserializeOwned + Send, S: Send + Sync> FromRequestParts<S> for PathParams<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<PathParams<T>, ApiError> {
        let Path(name) =
            Path::from_request_parts(parts, state).await.map_err(|e| ApiError::new(400, "invalid", e.body_text()))?;
        Ok(PathParams(name))
    }
}

/// Reads a text that is wiped when dropped.
pub(crate) fn secret<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Zeroizing<String>, D::Error> {
    String::deserialize(deserializer).map(Zeroizing::new)
}

/// Parameters of the query string.
pub(crate) struct Params<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Sync> FromRequestParts<S> for Params<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Params<T>, ApiError> {
        let Query(value) =
            Query::try_from_uri(&parts.uri).map_err(|e| ApiError::new(400, "invalid", e.body_text()))?;
        Ok(Params(value))
    }
}

/// `?wait=k&timeout_ms=t`: how many peers must store the change before the response. `k` is a number, `majority` or
/// `all`. `timeout_ms` alone waits for the reachable peers.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WaitParams {
    #[serde(default, deserialize_with = "deserialize_acks")]
    wait: Option<RequiredAcks>,
    timeout_ms: Option<u64>,
}

impl WaitParams {
    /// The write concern that a form asks for: nothing, a number, `majority` or `all`. Forms of the console ask for none.
    pub fn from_form(choice: Option<&str>) -> WaitParams {
        let wait = match choice {
            Some("all") => Some(RequiredAcks::All),
            Some("majority") => Some(RequiredAcks::Majority),
            other => other.and_then(|count| count.parse().ok()).map(RequiredAcks::AtLeast),
        };
        WaitParams { wait, timeout_ms: None }
    }

    /// Defaults to a short wait for reachable peers, because the next page shows which nodes hold the change.
    pub fn or_page_default(self) -> WaitParams {
        match self.wait {
            None | Some(RequiredAcks::Reachable) => WaitParams {
                wait: Some(RequiredAcks::Reachable),
                timeout_ms: Some(PAGE_REPLICATION_WAIT.as_millis() as u64),
            },
            Some(_) => self,
        }
    }

    pub(crate) fn write_concern(&self) -> Option<WriteConcern> {
        let within =
            self.timeout_ms.map_or(DEFAULT_REPLICATION_WAIT, Duration::from_millis).min(MAX_REPLICATION_WAIT);
        self.wait
            .or(self.timeout_ms.map(|_| RequiredAcks::Reachable))
            .map(|acks| WriteConcern { holders: acks, within })
    }

    /// Whether the caller asked which nodes hold the change.
    pub(crate) fn wants_receipt(&self) -> bool {
        self.wait.is_some_and(|acks| acks != RequiredAcks::Reachable)
    }

    /// A brief wait for reachable peers, or less if the caller asks for less. It suits each write of a series.
    pub(crate) fn at_most_brief(self) -> WaitParams {
        let wait = self.wait.filter(|acks| *acks == RequiredAcks::AtLeast(0)).or(Some(RequiredAcks::Reachable));
        WaitParams {
            wait,
            timeout_ms: Some(self.timeout_ms.unwrap_or(u64::MAX).min(BRIEF_REPLICATION_WAIT.as_millis() as u64)),
        }
    }

    /// Defaults to a brief wait for reachable peers, for changes that revoke access.
    pub fn or_brief_wait(self) -> WaitParams {
        match self.wait {
            Some(_) => self,
            None => WaitParams {
                wait: Some(RequiredAcks::Reachable),
                timeout_ms: self.timeout_ms.or(Some(BRIEF_REPLICATION_WAIT.as_millis() as u64)),
            },
        }
    }
}

fn deserialize_acks<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<RequiredAcks>, D::Error> {
    let text = String::deserialize(deserializer)?;
    match text.as_str() {
        "all" => Ok(Some(RequiredAcks::All)),
        "majority" => Ok(Some(RequiredAcks::Majority)),
        count => count.parse().map(|count| Some(RequiredAcks::AtLeast(count))).map_err(|_| {
            serde::de::Error::custom(format!("wait must be a number, `majority` or `all`, not {count:?}"))
        }),
    }
}
