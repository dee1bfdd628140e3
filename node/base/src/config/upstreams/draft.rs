//! Collects the fields of an upstream provider while the configuration is parsed, and checks the constraints that
//! involve several fields.

use std::collections::BTreeSet;
use std::path::PathBuf;

use symbolon_core::config::{Upstream, UpstreamProtocol};
use symbolon_core::fault::Invalid;

use super::{FIELDS, SECTION, UpstreamField};
use crate::config::options::OptionValue;
use crate::config::{ConfigProblem, ProblemLocation, Settings};

pub(in crate::config) const GITHUB_URL: &str = "https://github.com";
/// The fields that apply only to some types, with those types.
const TYPE_SPECIFIC_FIELDS: [(&str, &[&str]); 10] = [
    ("issuer", &["oidc", "oauth2"]),
    ("groups_claim", &["oidc", "oauth2"]),
    ("claims", &["oidc", "oauth2"]),
    ("response_mode", &["oidc", "oauth2"]),
    ("userinfo", &["oidc"]),
    ("require_nonce", &["oidc"]),
    ("authorization_endpoint", &["oauth2"]),
    ("token_endpoint", &["oauth2"]),
    ("userinfo_endpoint", &["oauth2"]),
    ("base_url", &["github"]),
];

/// The types to which a field is restricted; empty if it applies to all.
pub(in crate::config) fn applicable_types(key: &str) -> &'static [&'static str] {
    TYPE_SPECIFIC_FIELDS.iter().find(|(restricted, _)| *restricted == key).map_or(&[], |(_, types)| types)
}

/// A provider whose fields have not been checked together yet.
pub(in crate::config) struct UpstreamDraft {
    /// Where the provider is defined.
    location: ProblemLocation,
    upstream: Upstream,
    secret_file: Option<PathBuf>,
    /// The keys that the file or the environment sets.
    configured_keys: BTreeSet<&'static str>,
}

impl UpstreamDraft {
    /// A provider with the defaults of all fields.
    pub fn new(location: ProblemLocation) -> UpstreamDraft {
        let mut upstream = Upstream::default();
        for field in FIELDS {
            let Some(default) = field.default.filter(|default| !default.is_empty()) else { continue };
            let set = field.kind.parse(default).and_then(|value| (field.set)(&mut upstream, value));
            set.expect("the default of a field is right");
        }
        UpstreamDraft { location, upstream, secret_file: None, configured_keys: BTreeSet::new() }
    }

    pub fn name(&self) -> &str {
        &self.upstream.name
    }

    pub fn set_field(&mut self, field: &UpstreamField, value: OptionValue) -> Result<(), String> {
        self.configured_keys.insert(field.key);
        if field.key == "client_secret_file" {
            self.secret_file = value.clone().into_optional_path();
        }
        (field.set)(&mut self.upstream, value)
    }

    /// The first field that is missing or contradicts another.
    pub(in crate::config) fn find_invalid_field(&self) -> Option<Invalid> {
        self.missing_fields().into_iter().chain(self.find_conflicts()).next()
    }

    /// Adds the provider to the settings, and returns its problems.
    pub(crate) fn add_to_settings(self, settings: &mut Settings) -> Vec<ConfigProblem> {
        let invalid = self.missing_fields().into_iter().chain(self.find_conflicts());
        let mut messages = Vec::from_iter(invalid.map(|invalid| format!("{} {}", invalid.field, invalid.problem)));
        let UpstreamDraft { location, mut upstream, secret_file, configured_keys } = self;
        // The node still starts, so that the provider's existing users can sign in.
        if !configured_keys.contains("allowed_groups") && !configured_keys.contains("new_users") {
            upstream.adds_users = false;
            upstream.lacks_admission_rule = true;
        }
        if !upstream.name.is_empty() && settings.upstreams.iter().any(|other| other.name == upstream.name) {
            messages.push(format!("the name {:?} is used by more than one provider", upstream.name));
        }
        if upstream.protocol == UpstreamProtocol::GitHub {
            if upstream.base_url.is_empty() {
                upstream.base_url = GITHUB_URL.to_owned();
            }
            // GitHub sends this value in the `iss` parameter (RFC 9207).
            upstream.issuer = format!("{}/login/oauth", upstream.base_url);
        }
        settings.upstream_secret_files.extend(secret_file.map(|path| (upstream.name.clone(), path)));
        settings.upstreams.push(upstream);
        let problem = |message| ConfigProblem { place: location.clone(), key: Some(SECTION.to_owned()), message };
        messages.into_iter().map(problem).collect()
    }

    fn missing_fields(&self) -> Vec<Invalid> {
        let mut required = vec!["name"];
        required.extend((self.upstream.protocol != UpstreamProtocol::GitHub).then_some("issuer"));
        required.push("client_id");
        required.extend(self.secret_file.is_none().then_some("client_secret"));
        if self.upstream.protocol == UpstreamProtocol::OAuth2 {
            required.extend(self.endpoints().map(|(key, _)| key));
        }
        required
            .into_iter()
            .filter(|key| !self.configured_keys.contains(key))
            .map(|key| Invalid::new(key, "is required"))
            .collect()
    }

    fn find_conflicts(&self) -> Vec<Invalid> {
        let upstream = &self.upstream;
        let kind = match upstream.protocol {
            UpstreamProtocol::OpenId => "oidc",
            UpstreamProtocol::OAuth2 => "oauth2",
            UpstreamProtocol::GitHub => "github",
        };
        let misplaced = TYPE_SPECIFIC_FIELDS
            .iter()
            .filter(|(key, kinds)| self.configured_keys.contains(key) && !kinds.contains(&kind));
        let mut conflicts: Vec<Invalid> = misplaced
            .map(|(key, kinds)| {
                Invalid::new(*key, format!("applies only to the type {}, not to {kind}", kinds.join(" or ")))
            })
            .collect();
        let insecure =
            self.endpoints().into_iter().filter(|(_, url)| !url.is_empty() && !upstream.allows_endpoint(url));
        conflicts.extend(insecure.map(|(key, _)| Invalid::new(key, "must use https, because the issuer URL does")));
        if kind == "oidc" && upstream.claims.iter().any(|(claim, _)| claim == "sub") {
            conflicts
                .push(Invalid::new("claims", "cannot map sub for the type oidc, whose ID token identifies the user"));
        }
        conflicts
    }

    fn endpoints(&self) -> [(&'static str, &str); 3] {
        [
            ("authorization_endpoint", &self.upstream.authorization_endpoint),
            ("token_endpoint", &self.upstream.token_endpoint),
            ("userinfo_endpoint", &self.upstream.userinfo_endpoint),
        ]
    }
}
