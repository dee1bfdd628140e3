//! The configuration of upstream providers. Each `[[upstream]]` table defines one provider at which users may sign
//! in.

mod draft;

use std::path::PathBuf;

use symbolon_core::config::{Upstream, UpstreamAuthMethod, UpstreamProtocol};
use zeroize::Zeroizing;

pub(super) use self::draft::{GITHUB_URL, UpstreamDraft, applicable_types};
use super::Settings;
use super::options::{OptionKind, OptionValue, require_non_empty};
use crate::crypto::secret_text;

/// The name of the tables.
pub const SECTION: &str = "upstream";

/// The introduction that precedes the list of fields in the generated documentation.
pub(crate) const INTRODUCTION: &str = "
## [[upstream]]

Each of these tables defines an upstream provider that users can sign in with. See
[the manual](../admin/upstream-providers.md) for examples. To set a field in the environment, use
`SYMBOLON_UPSTREAM__NAME__FIELD`, such as `SYMBOLON_UPSTREAM__WORK__CLIENT_SECRET`. Replace each `-` in the
provider's name with `_`. Setting `CLIENT_ID` this way defines the provider if the file does not.

| Key | Type | Default | Description |
|---|---|---|---|
";

/// The standard claims that can be read from a claim with another name.
const MAPPABLE_CLAIMS: &[&str] = &[
    "sub",
    "preferred_username",
    "name",
    "given_name",
    "family_name",
    "middle_name",
    "nickname",
    "email",
    "email_verified",
    "picture",
    "zoneinfo",
    "locale",
];

/// A field of an upstream provider.
pub struct UpstreamField {
    pub key: &'static str,
    pub kind: OptionKind,
    /// The default value, or `None` if the field is required.
    pub default: Option<&'static str>,
    /// The description that the configuration reference shows.
    pub meaning: &'static str,
    /// Stores a checked value in the provider's settings, or returns why the value is invalid.
    pub set: fn(&mut Upstream, OptionValue) -> Result<(), String>,
}

/// All fields, in the order of the documentation.
pub const FIELDS: &[UpstreamField] = &[
    UpstreamField {
        key: "name",
        kind: OptionKind::Text,
        default: None,
        meaning: "Short name used in URLs, consisting of lowercase letters, digits and `-`. The redirect URI to \
                  register with the provider is `{cluster.issuer}/ui/upstream/{name}/back`.",
        set: |upstream, given| parse_provider_name(given.into_text()).map(|name| upstream.name = name),
    },
    UpstreamField {
        key: "title",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Label of the button on the sign-in page, such as `Example Workspace account`. Defaults to `name`.",
        set: |upstream, given| {
            upstream.title = given.into_text();
            Ok(())
        },
    },
    UpstreamField {
        key: "issuer",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "The provider's issuer URL, exactly as it appears in the provider's metadata. Accounts are stored \
                  under it. For `oidc`, it is used to discover the provider's endpoints. Required, except for \
                  `github`.",
        set: |upstream, given| {
            parse_issuer(given.into_text().trim().to_owned()).map(|issuer| upstream.issuer = issuer)
        },
    },
    UpstreamField {
        key: "type",
        kind: OptionKind::Choice(&["oidc", "oauth2", "github"]),
        default: Some("oidc"),
        meaning: "The provider's protocol: OpenID Connect, plain OAuth 2.0 with configured endpoints, or GitHub.",
        set: |upstream, given| {
            upstream.protocol = match given.into_text().as_str() {
                "oauth2" => UpstreamProtocol::OAuth2,
                "github" => UpstreamProtocol::GitHub,
                _ => UpstreamProtocol::OpenId,
            };
            Ok(())
        },
    },
    UpstreamField {
        key: "client_id",
        kind: OptionKind::Text,
        default: None,
        meaning: "Client ID that the provider assigned to this server.",
        set: |upstream, given| {
            require_non_empty(trim_pasted(&given.into_text()).to_owned()).map(|id| upstream.client_id = id)
        },
    },
    UpstreamField {
        key: "client_secret",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Client secret. Required unless `client_secret_file` is set, which it overrides.",
        set: |upstream, given| {
            let secret = require_non_empty(trim_pasted(&Zeroizing::new(given.into_text())).to_owned())?;
            upstream.client_secret = Zeroizing::new(secret);
            Ok(())
        },
    },
    UpstreamField {
        key: "client_secret_file",
        kind: OptionKind::Path,
        default: Some(""),
        meaning: "File containing the client secret. It must not be world-readable, unless it is a secret mounted \
                  into a container. It is read again on reload.",
        // The path belongs to this node and not to the provider, so `UpstreamDraft` stores it.
        set: |_, _| Ok(()),
    },
    UpstreamField {
        key: "token_endpoint_auth_method",
        kind: OptionKind::Choice(&["auto", "client_secret_basic", "client_secret_post"]),
        default: Some("auto"),
        meaning: "How the client secret is sent. `auto` uses `client_secret_post` for GitHub and for providers \
                  whose metadata list that method but not `client_secret_basic`.",
        set: |upstream, given| {
            upstream.auth_method = match given.into_text().as_str() {
                "client_secret_basic" => Some(UpstreamAuthMethod::SecretBasic),
                "client_secret_post" => Some(UpstreamAuthMethod::SecretPost),
                _ => None,
            };
            Ok(())
        },
    },
    UpstreamField {
        key: "scopes",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Scopes to request. For `oidc`, `openid` is always requested, and the default adds `profile` and \
                  `email`, and `groups` if groups are used and the provider's metadata list that scope. For \
                  `github`, the default is `user:email`, and `read:org` if groups are used.",
        set: |upstream, given| parse_scopes(&given.into_list()).map(|scopes| upstream.scopes = scopes),
    },
    UpstreamField {
        key: "new_users",
        kind: OptionKind::Flag,
        default: Some("true"),
        meaning: "Whether to create a user when an unknown account signs in. Required unless `allowed_groups` is \
                  set. A provider in a node's configuration that has neither key creates no users, and raises an \
                  alarm.",
        set: |upstream, given| {
            upstream.adds_users = given.into_bool();
            Ok(())
        },
    },
    UpstreamField {
        key: "trust_email",
        kind: OptionKind::Flag,
        default: Some("false"),
        meaning: "Whether email addresses that this provider marks as verified are reported to apps as verified, \
                  unless another user has the same verified address.",
        set: |upstream, given| {
            upstream.trusts_email = given.into_bool();
            Ok(())
        },
    },
    UpstreamField {
        key: "groups_claim",
        kind: OptionKind::Text,
        default: Some("groups"),
        meaning: "Name or path of the claim that lists the user's groups at the provider, such as \
                  `realm_access.roles`. Its value is a string, an array of strings, or an object whose keys are the \
                  groups.",
        set: |upstream, given| require_non_empty(given.into_text()).map(|claim| upstream.groups_claim = claim),
    },
    UpstreamField {
        key: "groups",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Mappings from the provider's groups to Symbolon groups. With `\"it-admins = admins\"`, each \
                  sign-in adds the user to `admins` or removes them from it, depending on their membership in \
                  `it-admins`. Other groups are not affected.",
        set: |upstream, given| {
            let groups =
                given.into_list().iter().map(|text| parse_group_mapping(text)).collect::<Result<Vec<_>, String>>()?;
            upstream.groups = groups;
            Ok(())
        },
    },
    UpstreamField {
        key: "allowed_groups",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Groups at the provider, of which a user must belong to at least one. An empty list admits no \
                  one. If the key is not set, groups do not restrict sign-in. For `github`, a group is \
                  `ORGANIZATION` or `ORGANIZATION/TEAM`.",
        set: |upstream, given| {
            let groups = given.into_list().into_iter().map(|group| require_non_empty(trim_pasted(&group).to_owned()));
            upstream.allowed_groups = groups.collect::<Result<_, String>>()?;
            upstream.admits_no_one = upstream.allowed_groups.is_empty();
            Ok(())
        },
    },
    UpstreamField {
        key: "claims",
        kind: OptionKind::List,
        default: Some(""),
        meaning: "Mappings from standard claims to the names or paths that the provider uses, such as \
                  `preferred_username = upn`. Only `oauth2` providers can map `sub`.",
        set: |upstream, given| {
            upstream.claims =
                given.into_list().iter().map(|text| parse_claim_mapping(text)).collect::<Result<_, String>>()?;
            Ok(())
        },
    },
    UpstreamField {
        key: "response_mode",
        kind: OptionKind::Choice(&["query", "form_post"]),
        default: Some("query"),
        meaning: "How the provider returns its authorization response. Apple requires `form_post`.",
        set: |upstream, given| {
            upstream.uses_form_post = given.into_text() == "form_post";
            Ok(())
        },
    },
    UpstreamField {
        key: "userinfo",
        kind: OptionKind::Flag,
        default: Some("true"),
        meaning: "Whether to request claims from the userinfo endpoint of an `oidc` provider. Disable this for AD \
                  FS.",
        set: |upstream, given| {
            upstream.skips_userinfo = !given.into_bool();
            Ok(())
        },
    },
    UpstreamField {
        key: "require_nonce",
        kind: OptionKind::Flag,
        default: Some("true"),
        meaning: "Whether ID tokens must contain the `nonce`. Disable this only for a provider that never returns \
                  it. A wrong `nonce` is always rejected.",
        set: |upstream, given| {
            upstream.allows_missing_nonce = !given.into_bool();
            Ok(())
        },
    },
    UpstreamField {
        key: "pkce",
        kind: OptionKind::Flag,
        default: Some("true"),
        meaning: "Whether to use PKCE. Disable this only for a provider that rejects it.",
        set: |upstream, given| {
            upstream.skips_pkce = !given.into_bool();
            Ok(())
        },
    },
    UpstreamField {
        key: "authorization_endpoint",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "URL to which users are redirected. Required for `oauth2`.",
        set: |upstream, given| parse_endpoint(&given.into_text()).map(|url| upstream.authorization_endpoint = url),
    },
    UpstreamField {
        key: "token_endpoint",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "URL at which authorization codes are redeemed. Required for `oauth2`.",
        set: |upstream, given| parse_endpoint(&given.into_text()).map(|url| upstream.token_endpoint = url),
    },
    UpstreamField {
        key: "userinfo_endpoint",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "URL that returns the user as a JSON object. Required for `oauth2`.",
        set: |upstream, given| parse_endpoint(&given.into_text()).map(|url| upstream.userinfo_endpoint = url),
    },
    UpstreamField {
        key: "base_url",
        kind: OptionKind::Text,
        default: Some(""),
        meaning: "Origin of a GitHub Enterprise instance, such as `https://github.example.com`. Defaults to \
                  `https://github.com`.",
        set: |upstream, given| parse_base_url(&given.into_text()).map(|url| upstream.base_url = url),
    },
];

pub(super) fn find_field(key: &str) -> Result<&'static UpstreamField, String> {
    let names = || FIELDS.iter().map(|field| field.key).collect::<Vec<_>>().join(", ");
    FIELDS.iter().find(|field| field.key == key).ok_or_else(|| format!("unknown key; valid keys are {}", names()))
}

/// The provider's name that a part of an environment variable stands for.
pub(super) fn provider_name_from_env(part: &str) -> String {
    part.to_lowercase().replace('_', "-")
}

/// The providers, with the secrets from their files. Parsing reads no files, since most commands need no secrets.
///
/// # Errors
/// A file that cannot be used, and the reason.
pub fn load_with_secrets(settings: &Settings) -> Result<Vec<Upstream>, (PathBuf, String)> {
    let mut upstreams = settings.upstreams.clone();
    for upstream in upstreams.iter_mut().filter(|upstream| upstream.client_secret.is_empty()) {
        let Some(path) = settings.upstream_secret_files.get(&upstream.name) else { continue };
        let secret =
            secret_text::read_password(path).and_then(|secret| require_non_empty(trim_pasted(&secret).to_owned()));
        upstream.client_secret = Zeroizing::new(secret.map_err(|problem| (path.clone(), problem))?);
    }
    Ok(upstreams)
}

/// Trims the whitespace that copying from a web page adds to an ID or secret. No provider issues values with
/// surrounding whitespace.
pub(super) fn trim_pasted(text: &str) -> &str {
    text.trim_matches(|char: char| char.is_whitespace() || char == '\u{feff}')
}

fn parse_provider_name(name: String) -> Result<String, String> {
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    match !name.is_empty() && name.len() <= 32 && name.bytes().all(is_plain) {
        true => Ok(name),
        false => Err(format!("{name:?} is not a valid name; use 1 to 32 lowercase letters, digits or hyphens")),
    }
}

fn parse_issuer(issuer: String) -> Result<String, String> {
    let uri: Option<hyper::Uri> = issuer.parse().ok();
    let is_issuer = uri.is_some_and(|uri| {
        matches!(uri.scheme_str(), Some("https" | "http")) && uri.authority().is_some() && uri.query().is_none()
    });
    if is_issuer {
        Ok(issuer)
    } else {
        Err(format!("{issuer:?} is not a valid issuer URL; expected a value such as https://accounts.example.com"))
    }
}

fn parse_endpoint(text: &str) -> Result<String, String> {
    let url = text.trim();
    let is_web = |uri: hyper::Uri| matches!(uri.scheme_str(), Some("https" | "http")) && uri.host().is_some();
    match url.parse().is_ok_and(is_web) && !url.contains('#') {
        true => Ok(url.to_owned()),
        false => Err(format!("{url:?} is not a valid URL; expected a value such as https://id.example.com/token")),
    }
}

/// Normalizes the origin, because accounts are stored under an issuer that is derived from it.
fn parse_base_url(text: &str) -> Result<String, String> {
    let origin = parse_endpoint(text.trim().trim_end_matches('/')).ok();
    match origin.filter(|origin| !symbolon_core::uri::without_scheme(origin).contains(['/', '?', '@'])) {
        Some(origin) => Ok(crate::formats::urls::origin_of(&origin)),
        None => Err(format!("{text:?} is not a valid origin; expected a value such as https://github.example.com")),
    }
}

/// An entry may list several scopes separated by spaces, as providers' documentation does.
fn parse_scopes(entries: &[String]) -> Result<Vec<String>, String> {
    let scope = |scope: &str| match scope.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"\\".contains(&byte)) {
        true => Ok(scope.to_owned()),
        false => Err(format!("{scope:?} is not a valid scope; use printable ASCII characters other than \" and \\")),
    };
    entries.iter().flat_map(|entry| entry.split_whitespace()).map(scope).collect()
}

fn parse_claim_mapping(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').map(|(claim, source)| (claim.trim().to_owned(), source.trim().to_owned()));
    pair.filter(|(claim, source)| MAPPABLE_CLAIMS.contains(&claim.as_str()) && !source.is_empty()).ok_or_else(|| {
        let claims = MAPPABLE_CLAIMS.join(", ");
        format!("{text:?} is not a valid claim mapping such as \"email = mail\"; supported claims are {claims}")
    })
}

pub(super) fn parse_group_mapping(text: &str) -> Result<(String, String), String> {
    // The external group may be a DN, which contains `=` itself.
    let parts = text.rsplit_once('=').map(|(value, group)| (value.trim().to_owned(), group.trim().to_owned()));
    parts
        .filter(|(value, group)| !value.is_empty() && symbolon_core::state::text::check_name("group", group).is_ok())
        .ok_or_else(|| {
            format!("{text:?} is not a valid group mapping; expected a value such as \"their-group = our-group\"")
        })
}
