//! GitHub as an upstream provider. It issues no ID token, so the claims come from its REST API.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::{Metadata, bearer_request, fetch};
use crate::compact::CollectTree;
use crate::config::{MAX_GITHUB_PAGES, Upstream};
use crate::login::UpstreamFault;
use crate::request::{Context, EarlyExit};

/// The scope that grants access to the user's email addresses.
pub(super) const EMAIL_SCOPE: &str = "user:email";
/// The largest page size that the API supports.
const PAGE_SIZE: usize = 100;

#[derive(Deserialize)]
struct User {
    /// Unlike the login name, the ID never changes and is never reassigned.
    id: u64,
    login: String,
    name: Option<String>,
    avatar_url: Option<String>,
}

#[derive(Deserialize)]
struct Email {
    email: String,
    primary: bool,
    verified: bool,
}

#[derive(Deserialize)]
struct Organization {
    login: String,
}

#[derive(Deserialize)]
struct Team {
    slug: String,
    organization: Organization,
}

/// The REST API, with one user's access token.
struct GitHubApi<'a> {
    on: &'a Context<'a>,
    url: String,
    access_token: &'a str,
}

pub(super) fn metadata(upstream: &Upstream) -> Metadata {
    Metadata {
        issuer: upstream.issuer.clone(),
        authorization_endpoint: format!("{}/login/oauth/authorize", upstream.base_url),
        token_endpoint: format!("{}/login/oauth/access_token", upstream.base_url),
        prompt_values_supported: Some(vec!["select_account".to_owned()]),
        token_endpoint_auth_methods_supported: Some(vec!["client_secret_post".to_owned()]),
        ..Metadata::default()
    }
}

/// The user's account as standard claims. Groups have the form `organization` or `organization/team`.
pub(super) fn fetch_claims(
    on: &Context<'_>,
    upstream: &Upstream,
    access_token: &str,
) -> Result<Map<String, Value>, EarlyExit<UpstreamFault>> {
    let api = GitHubApi { on, url: api_url(&upstream.base_url), access_token };
    let user: User = api.get("/user")?;
    let scopes = metadata(upstream).scopes_to_request(upstream);
    // The address in `/user` is the public one, which many users do not set.
    let may_read_email = scopes.iter().any(|scope| [EMAIL_SCOPE, "user"].contains(scope));
    let emails: Vec<Email> = if may_read_email { api.get_all_pages("/user/emails")? } else { Vec::new() };
    let email = emails.into_iter().find(|email| email.primary && email.verified).map(|email| email.email);
    let mut groups = Vec::new();
    // Each list costs API requests, so it is fetched only if the settings name a group of that form.
    if upstream.named_groups().any(|group| !group.contains('/')) {
        groups.extend(
            api.get_all_pages::<Organization>("/user/orgs")?.into_iter().map(|organization| organization.login),
        );
    }
    if upstream.named_groups().any(|group| group.contains('/')) {
        let teams = api.get_all_pages::<Team>("/user/teams")?.into_iter();
        groups.extend(teams.map(|team| format!("{}/{}", team.organization.login, team.slug)));
    }
    let claims = [
        ("sub", json!(user.id.to_string())),
        ("preferred_username", json!(user.login)),
        ("name", json!(user.name)),
        ("picture", json!(user.avatar_url)),
        ("email_verified", json!(email.is_some())),
        ("email", json!(email)),
        (upstream.groups_claim.as_str(), json!(groups)),
    ];
    Ok(claims.into_iter().map(|(name, value)| (name.to_owned(), value)).collect_tree())
}

/// GitHub's own hosts serve the API on a subdomain, and GitHub Enterprise Server serves it under a path.
pub(super) fn api_url(base_url: &str) -> String {
    match base_url.strip_prefix("https://") {
        Some(host) if host == "github.com" || host.ends_with(".ghe.com") => format!("https://api.{host}"),
        _ => format!("{base_url}/api/v3"),
    }
}

impl GitHubApi<'_> {
    fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, EarlyExit<UpstreamFault>> {
        let text = fetch(self.on, bearer_request(self.access_token, &format!("{}{path}", self.url)))?;
        let malformed = UpstreamFault::Untrue("the GitHub API response is malformed or incomplete");
        serde_json::from_str(text).map_err(|_| malformed.into())
    }

    /// Reads all pages of a list. Pages are requested by number, so the token never goes to a URL from a response.
    fn get_all_pages<T: DeserializeOwned>(&self, path: &str) -> Result<Vec<T>, EarlyExit<UpstreamFault>> {
        let mut all = Vec::new();
        for page in 1..=MAX_GITHUB_PAGES {
            let items: Vec<T> = self.get(&format!("{path}?per_page={PAGE_SIZE}&page={page}"))?;
            let is_last = items.len() < PAGE_SIZE;
            all.extend(items);
            if is_last {
                return Ok(all);
            }
        }
        Err(UpstreamFault::Untrue("the GitHub account has too many organizations, teams or email addresses").into())
    }
}
