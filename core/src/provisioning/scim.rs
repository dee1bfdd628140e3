//! Builds SCIM requests (RFC 7644) and reads their responses. It uses only what AWS Identity Center supports, and
//! reads only the attributes that it needs, because apps deviate from the schemas in many ways.
//!
//! Accounts are searched by `externalId`, then by `userName`, before they are created, and all changes use PATCH. AWS
//! supports only `eq` filters and one email address, and cannot replace all members of a group, so members are added
//! per batch and removed one at a time. The tests use a mock with these limits; the real service was not run.

use serde_json::{Value as Json, json};

use super::desired::DesiredAccount;
use super::listing::PAGE_SIZE;
use super::preset::Preset;
use crate::delivery::{Failure, OutboundRequest, SendResult, Verdict};
use crate::state::provisioning::check_remote_id;
use crate::state::{ProvisionedUser, ProvisioningTarget, Sub};
use crate::time::Wall;
use crate::uri;

pub(super) const USERS: &str = "Users";
pub(super) const GROUPS: &str = "Groups";
/// An ID that no resource has. A search that returns a result for it ignores its filter.
pub(super) const NO_SUCH_ID: &str = "00000000-0000-4000-8000-000000000000";
const MEDIA_TYPE: &str = "application/scim+json";
const ERROR_SCHEMA: &str = "urn:ietf:params:scim:api:messages:2.0:Error";

/// A request to an app, without its address and token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScimRequest {
    method: &'static str,
    path: String,
    body: Option<Json>,
}

/// A request that did not succeed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScimError {
    /// The HTTP status, or 0 without a usable response.
    pub status: u16,
    /// Whether the attribute or member to remove did not exist.
    pub is_no_target: bool,
    /// Whether the `scimType` is `invalidPath` or `invalidFilter`.
    pub is_invalid_path: bool,
    /// Whether the `scimType` is `mutability`.
    pub is_immutable: bool,
    /// A description for administrators.
    pub problem: String,
}

/// The body of a successful response, or the error.
pub type ScimResult = Result<Json, ScimError>;

impl ScimError {
    pub(super) fn new(problem: &str) -> ScimError {
        ScimError { problem: Failure::new(problem).problem, ..ScimError::default() }
    }

    /// A successful response whose body is not what was requested.
    pub(super) fn not_scim() -> ScimError {
        ScimError::new(&not_scim().problem)
    }

    /// Whether the app may accept the same change in another form.
    pub(super) fn suggests_alternative(&self) -> bool {
        matches!(self.status, 400 | 405 | 501)
    }

    /// Whether the app refuses this kind of read, so that a retry cannot succeed.
    pub(super) fn is_refusal(&self) -> bool {
        self.suggests_alternative() || matches!(self.status, 403 | 412)
    }

    /// Whether the app has rejected the request itself. Apps use many statuses for a query that they do not support.
    pub(super) fn is_definite(&self) -> bool {
        matches!(self.status, 400..=499 | 501)
    }

    /// Whether the app cannot change the attribute, whatever its value.
    pub(super) fn is_unsupported(&self) -> bool {
        self.is_invalid_path || self.is_immutable || matches!(self.status, 405 | 501)
    }
}

impl ScimRequest {
    /// A search without results, for [`check_connection`]. Unlike discovery, it always requires the token.
    pub fn connection_test() -> ScimRequest {
        ScimRequest::search(USERS, "userName", "symbolon-connection-test")
    }

    /// Whether the request can change the app.
    pub fn is_write(&self) -> bool {
        self.body.is_some()
    }

    /// The HTTP request for a target.
    pub fn for_target(&self, target: &ProvisioningTarget) -> OutboundRequest {
        let mut headers = vec![
            ("authorization", format!("Bearer {}", target.token.as_str())),
            ("accept", format!("{MEDIA_TYPE}, application/json")),
        ];
        headers.extend(self.is_write().then(|| ("content-type", MEDIA_TYPE.to_owned())));
        OutboundRequest {
            method: self.method,
            url: format!("{}/{}", target.url, self.path),
            headers,
            body: self.body.as_ref().map(|body| body.to_string().into_bytes()).unwrap_or_default(),
            custom_headers: Vec::new(),
            ca: target.ca.clone().unwrap_or_default(),
            reads_body: true,
        }
    }

    /// Appends parameters, each of which starts with `&`, to a search or a listing.
    pub(super) fn with_query(mut self, parameters: &str) -> ScimRequest {
        self.path.push_str(parameters);
        self
    }

    pub(super) fn list_users() -> ScimRequest {
        ScimRequest::list(USERS, &format!("count={PAGE_SIZE}"))
    }

    pub(super) fn list_groups() -> ScimRequest {
        ScimRequest::list(GROUPS, &format!("count={PAGE_SIZE}"))
    }

    fn list(endpoint: &str, query: &str) -> ScimRequest {
        ScimRequest { method: "GET", path: format!("{endpoint}?{query}"), body: None }
    }

    pub(super) fn search(endpoint: &str, attribute: &str, value: &str) -> ScimRequest {
        // A filter's value is a JSON string (RFC 7644, section 3.4.2.2).
        ScimRequest::list(endpoint, &format!("filter={}", uri::encode(&format!("{attribute} eq {}", json!(value)))))
    }

    /// Omits the members, which could exceed the size limit of a response.
    pub(super) fn find_group(name: &str) -> ScimRequest {
        ScimRequest::search(GROUPS, "displayName", name).with_query("&excludedAttributes=members")
    }

    pub(super) fn read(endpoint: &str, id: &str) -> ScimRequest {
        ScimRequest { method: "GET", path: format!("{endpoint}/{}", uri::encode(id)), body: None }
    }

    pub(super) fn patch(endpoint: &str, id: &str, operations: &[Json]) -> ScimRequest {
        let body = json!({ "schemas": ["urn:ietf:params:scim:api:messages:2.0:PatchOp"], "Operations": operations });
        ScimRequest { method: "PATCH", body: Some(body), ..ScimRequest::read(endpoint, id) }
    }

    pub(super) fn create_user(account: &DesiredAccount, preset: &Preset) -> ScimRequest {
        let mut body = json!({ "schemas": ["urn:ietf:params:scim:schemas:core:2.0:User"], "active": true });
        for (path, value) in account.attributes() {
            *path.split('.').fold(&mut body, |parent, name| &mut parent[name]) = json!(value);
        }
        if preset.uses_formatted_name {
            body["name"]["formatted"] = json!(account.display_name);
        }
        if let Some(address) = &account.email {
            body["emails"] = email_list(address);
        }
        ScimRequest { method: "POST", path: USERS.to_owned(), body: Some(body) }
    }

    pub(super) fn set_active(id: &str, is_active: bool) -> ScimRequest {
        ScimRequest::patch(USERS, id, &[replace("active", &json!(is_active))])
    }

    /// The form that Okta sends, which is the only one that some apps implement.
    pub(super) fn set_active_without_path(id: &str, is_active: bool) -> ScimRequest {
        ScimRequest::patch(USERS, id, &[json!({ "op": "replace", "value": { "active": is_active } })])
    }

    /// Symbolon finds groups by name, but GitHub requires an external ID, and GitLab requires it to be a UUID.
    pub(super) fn create_group(name: &str, ledger_id: &str) -> ScimRequest {
        let hash = blake3::hash(format!("{ledger_id}\n{name}").as_bytes());
        let external_id = Sub::random(std::array::from_fn(|index| hash.as_bytes()[index]));
        let body = json!({
            "schemas": ["urn:ietf:params:scim:schemas:core:2.0:Group"],
            "displayName": name,
            "externalId": external_id.to_string(),
        });
        ScimRequest { method: "POST", path: GROUPS.to_owned(), body: Some(body) }
    }

    pub(super) fn rename_group(id: &str, name: &str) -> ScimRequest {
        ScimRequest::patch(GROUPS, id, &[replace("displayName", &json!(name))])
    }

    /// Adds or removes a list of members. Removing them in this way is not standard.
    pub(super) fn change_members(group: &str, operation: &str, members: &[&str]) -> ScimRequest {
        let members = Vec::from_iter(members.iter().map(|id| json!({ "value": id })));
        ScimRequest::patch(GROUPS, group, &[json!({ "op": operation, "path": "members", "value": members })])
    }

    pub(super) fn remove_member(group: &str, member: &str) -> ScimRequest {
        let path = format!("members[value eq {}]", json!(member));
        ScimRequest::patch(GROUPS, group, &[json!({ "op": "remove", "path": path })])
    }
}

pub(super) fn replace(path: &str, value: &Json) -> Json {
    json!({ "op": "replace", "path": path, "value": value })
}

pub(super) fn email_list(address: &str) -> Json {
    json!([{ "value": address, "type": "work", "primary": true }])
}

/// Reads a response.
///
/// # Errors
/// If the failure is temporary, or concerns the whole app. The inner error is the app's rejection of this request.
pub fn parse_response(target: &ProvisioningTarget, result: &SendResult, now: Wall) -> Result<ScimResult, Failure> {
    let (status, bytes) = result.as_ref().map_or((0, &[][..]), |response| (response.status, &response.body[..]));
    let body: Json = serde_json::from_str(&crate::text::decode(bytes).unwrap_or_default()).unwrap_or_default();
    // Not every app uses the standard error format.
    let detail = ["detail", "Errors.description", "message"].into_iter().find_map(|path| text(&body, path));
    let explain = |failure: &Failure| match detail {
        // Some apps repeat the token in their errors.
        Some(detail) => {
            let detail = detail.replace(target.token.as_str(), "[redacted]");
            Failure::new(&format!("{}: {detail}", failure.problem)).problem
        }
        None => failure.problem.clone(),
    };
    match Verdict::of(result, now) {
        // A proxy's sign-in page must not count as a confirmation.
        Verdict::Success if !body.is_object() && bytes.trim_ascii().starts_with(b"<") => Err(not_scim()),
        Verdict::Success if items(&body, "schemas").iter().any(|schema| schema == ERROR_SCHEMA) => {
            Err(Failure::new(&explain(&Failure::new(&format!("the app returned an error with status {status}")))))
        }
        Verdict::Success => Ok(Ok(body)),
        Verdict::Retry(failure) => Err(Failure { problem: explain(&failure), ..failure }),
        Verdict::Rejected(failure) => {
            let is_no_target = text(&body, "scimType") == Some("noTarget");
            let is_invalid_path = matches!(text(&body, "scimType"), Some("invalidPath" | "invalidFilter"));
            let is_immutable = text(&body, "scimType") == Some("mutability");
            Ok(Err(ScimError { status, is_no_target, is_invalid_path, is_immutable, problem: explain(&failure) }))
        }
    }
}

/// Whether a failure could be caused either by one item or by the whole app, so that a connection test must decide.
/// For example, a proxy returns 404 while its app is down, and an app returns 403 for its owner's account.
pub fn may_concern_one_item(result: &SendResult) -> bool {
    result
        .as_ref()
        .ok()
        .is_none_or(|response| matches!(response.status, 403 | 404 | 500 | 501) && response.retry_after.is_none())
}

/// Checks the response to [`ScimRequest::connection_test`].
///
/// # Errors
/// If the app is unreachable, rejects the token, or does not serve SCIM at this URL.
pub fn check_connection(target: &ProvisioningTarget, result: &SendResult, now: Wall) -> Result<(), Failure> {
    let listed = parse_response(target, result, now)?.and_then(|body| resources(&body).map(|_| ()));
    listed.map_err(|error| Failure::new(&error.problem))
}

fn not_scim() -> Failure {
    Failure::new("the response is not valid SCIM; check that the URL is the app's SCIM base URL")
}

/// The attribute at a dotted path. Names ignore case (RFC 7643, section 2.1).
pub(super) fn attribute<'a>(resource: &'a Json, path: &str) -> Option<&'a Json> {
    path.split('.').try_fold(resource, |parent, name| {
        parent.as_object()?.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    })
}

/// An empty string counts as unassigned. Slack returns one for the external ID that it was sent.
pub(super) fn text<'a>(resource: &'a Json, path: &str) -> Option<&'a str> {
    attribute(resource, path)?.as_str().filter(|value| !value.is_empty())
}

pub(super) fn items<'a>(resource: &'a Json, path: &str) -> &'a [Json] {
    attribute(resource, path).and_then(Json::as_array).map(Vec::as_slice).unwrap_or_default()
}

/// An ID that the app has assigned. Some apps return numbers.
pub(super) fn remote_id(resource: &Json, path: &str) -> Result<String, ScimError> {
    match attribute(resource, path) {
        Some(Json::String(id)) if check_remote_id(id).is_ok() => Ok(id.clone()),
        Some(Json::Number(id)) => Ok(id.to_string()),
        _ => Err(ScimError::new("the app returned a resource without a valid ID")),
    }
}

pub(super) fn addresses(user: &Json) -> impl Iterator<Item = &str> {
    items(user, "emails").iter().filter_map(|email| text(email, "value"))
}

/// Whether an account has a record's external ID. One that is not a UUID could equal an ID from another identity
/// provider, so the name must then match too.
pub(super) fn is_account_of(user: &Json, record: &ProvisionedUser) -> bool {
    let has_name = text(user, "userName").is_some_and(|name| is_same_name(name, &record.user_name));
    text(user, "externalId").is_some_and(|id| id == record.external_id && (has_name || Sub::parse(id).is_some()))
}

/// Whether the account at a record's remote ID is another person's. A restored app assigns its IDs again.
pub(super) fn is_other_account(user: &Json, record: &ProvisionedUser) -> bool {
    let is_foreign = |id: &str| id != record.external_id && record.former_external_id.as_deref() != Some(id);
    text(user, "externalId").is_some_and(is_foreign)
        && text(user, "userName").is_some_and(|name| !is_same_name(name, &record.user_name))
}

pub(super) fn is_active(user: &Json) -> Option<bool> {
    let value = attribute(user, "active")?;
    value.as_bool().or_else(|| value.as_str()?.to_lowercase().parse().ok())
}

pub(super) fn is_same_name(one: &str, other: &str) -> bool {
    one.to_lowercase() == other.to_lowercase()
}

pub(super) fn total_results(list: &Json) -> Option<usize> {
    attribute(list, "totalResults")?.as_u64()?.try_into().ok()
}

/// The resources of a list response. Any other body is an error, because it does not show that nothing matches.
pub(super) fn resources(list: &Json) -> Result<&[Json], ScimError> {
    match attribute(list, "totalResults").or_else(|| attribute(list, "Resources")) {
        Some(_) => Ok(items(list, "Resources")),
        None => Err(ScimError::not_scim()),
    }
}

/// The result of a search. It is checked, because some apps ignore filters that they do not support.
pub(super) fn find<'a>(list: &'a Json, path: &str, value: &str) -> Result<Option<&'a Json>, ScimError> {
    let matches = |found: &str| found == value || path != "externalId" && is_same_name(found, value);
    Ok(resources(list)?.iter().find(|resource| text(resource, path).is_some_and(matches)))
}
