//! Gives the forms of each rendered page an unpredictable ID, and identifies a submission by that ID and its input.
//!
//! The ID is added to the rendered HTML, so that no template can omit it. A request without an ID, such as a script's,
//! is not a submission in this sense, and is handled every time.

use std::sync::atomic::{AtomicU64, Ordering};

use axum::body::{Body, Bytes, HttpBody};
use axum::extract::Request;
use axum::response::Response;
use data_encoding::HEXLOWER;
use hyper::header::CONTENT_LENGTH;
use hyper::http::request::Parts;
use sha2::{Digest, Sha256};
use symbolon_core::request::Submission;
use symbolon_core::time::Wall;

use super::error::ApiError;
use super::read::{self, MAX_FORM_BYTES, MAX_UPLOAD_BYTES};
use crate::app::component::Component;
use crate::limit::BucketHashKey;

/// The hidden field with the ID: the time at which the page was rendered, a dot, and 128 secret bits.
pub(crate) const FORM_ID_FIELD: &str = "form_id";
const POST_ATTRIBUTE: &str = "method=\"post\"";
/// Marks a form that is submitted to an app.
const EXTERNAL_ATTRIBUTE: &str = "data-external";

/// A response extension that marks a page with forms, which still lack their ID.
#[derive(Clone, Copy)]
pub struct HasForms;

impl HasForms {
    pub(crate) fn detect(html: &str) -> Option<HasForms> {
        html.contains(POST_ATTRIBUTE).then_some(HasForms)
    }
}

/// Generates the IDs of forms.
pub struct FormIds {
    key: BucketHashKey,
    count: AtomicU64,
}

impl Component for FormIds {
    fn new(key: BucketHashKey) -> FormIds {
        FormIds { key, count: AtomicU64::new(0) }
    }
}

impl FormIds {
    /// Adds a new ID to the forms of a page that is marked with [`HasForms`].
    pub async fn add_to_page(&self, page: Response, now: Wall) -> Response {
        let (mut parts, body) = page.into_parts();
        // A rendered page is a string in memory, so neither step can fail.
        let html = axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default();
        let html = str::from_utf8(&html).unwrap_or_default();

        parts.headers.remove(CONTENT_LENGTH);
        Response::from_parts(parts, Body::from(insert_id(html, &self.generate(now))))
    }

    fn generate(&self, now: Wall) -> String {
        let count = self.count.fetch_add(1, Ordering::Relaxed);
        let hash = Sha256::new_with_prefix(self.key.0).chain_update(b"form ID").chain_update(count.to_be_bytes());
        format!("{:011x}.{}", now.0, HEXLOWER.encode(&hash.finalize()[..16]))
    }
}

/// Templates escape `<` and `>` in text and in attributes, so each `<form` begins a tag, which the next `>` ends.
fn insert_id(html: &str, id: &str) -> String {
    let field = format!("<input type=\"hidden\" name=\"{FORM_ID_FIELD}\" value=\"{id}\">");
    let mut result = String::with_capacity(html.len() + field.len());
    let mut rest = html;
    while let Some(start) = rest.find("<form ")
        && let Some(length) = rest[start..].find('>')
    {
        let (before, after) = rest.split_at(start + length + 1);
        let tag = &before[start..];
        result.push_str(before);
        if tag.contains(POST_ATTRIBUTE) && !tag.contains(EXTERNAL_ATTRIBUTE) {
            result.push_str(&field);
        }
        rest = after;
    }
    result + rest
}

/// Reads a URL-encoded form. Returns its submission, if it has an ID, and the body without that field.
pub async fn read_form(parts: &Parts, body: Body) -> Result<(Option<Submission>, Body), ApiError> {
    // The route decides how to refuse a body that is declared as too large.
    if body.size_hint().lower() > MAX_FORM_BYTES as u64 {
        return Ok((None, body));
    }
    let bytes = read::body(body, MAX_FORM_BYTES).await?;

    let pairs = || bytes.split(|byte| *byte == b'&');
    let Some(id) = pairs().find_map(id_of_pair) else { return Ok((None, Body::from(bytes))) };
    let input = Vec::from_iter(pairs().filter(|pair| id_of_pair(pair).is_none())).join(&b'&');
    Ok((Some(identify(parts, id, [&input[..]])), Body::from(input)))
}

fn id_of_pair(pair: &[u8]) -> Option<&[u8]> {
    pair.strip_prefix(FORM_ID_FIELD.as_bytes())?.strip_prefix(b"=")
}

/// Like [`read_form`], for a multipart form, whose body stays as it is. It buffers many megabytes, so the caller must be
/// authorized to upload files.
pub(crate) async fn read_multipart_form(parts: &Parts, body: Body) -> Result<(Option<Submission>, Body), ApiError> {
    let bytes = read::image_form_body(body).await?;

    // Browsers choose a new boundary for each request, so only the parsed content identifies the submission.
    let copy = Request::from_parts(parts.clone(), Body::from(Bytes::clone(&bytes)));
    let submission = read::image_uploads(copy, MAX_UPLOAD_BYTES).await.ok().and_then(|(fields, files)| {
        let texts = fields.iter().flat_map(|(name, value)| [name.as_bytes(), value.as_bytes()]);
        let files = files.iter().flat_map(|(name, content)| [name.as_bytes(), &content[..]]);
        Some(identify(parts, fields.get(FORM_ID_FIELD)?.as_bytes(), texts.chain(files)))
    });
    Ok((submission, Body::from(bytes)))
}

fn identify<'a>(parts: &'a Parts, id: &'a [u8], input: impl IntoIterator<Item = &'a [u8]>) -> Submission {
    // An ID without a time counts as very old, so no secrets are derived from it.
    let time = str::from_utf8(id).ok().and_then(|id| id.split_once('.'));
    let rendered = Wall(time.and_then(|(time, _)| u64::from_str_radix(time, 16).ok()).unwrap_or(0));
    let target = parts.uri.path_and_query().map_or("", |target| target.as_str());
    Submission::new(rendered, [id, target.as_bytes()].into_iter().chain(input))
}
