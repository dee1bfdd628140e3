//! Merges concurrent edits of an app. The table of app fields names the rule of each field.

use serde_json::{Value as Json, json};

use super::Editable;
use super::claim_mappings::{keep_manual_restrictions, merge_app_mappings};
use super::objects::keep_claim_removals;
use super::rules::{ConflictPolicy, Merger};
use crate::state::{AppProtocol, Bundle, Client, ClientAuthMethod};

impl Merger<'_> {
    /// An empty audience stands for the issuer, so a first audience replaces a grant instead of adding one.
    pub(in crate::state) fn merge_audience(&mut self, field: &str, ours: &mut Vec<String>, theirs: &Vec<String>) {
        match ours.is_empty() && self.conflict_policy == ConflictPolicy::Theirs {
            true => _ = self.merge_sensitive(field, ours, theirs),
            false => self.merge_grants(field, ours, theirs),
        }
    }
}

/// Merges the fields of a bundle as one unit. The unit's name is part of the stored format.
fn merge_bundle(bundle: Bundle, ours: &mut Client, theirs: &Client, merger: &mut Merger<'_>) {
    let mut own = bundle_of(ours, bundle);
    let other = bundle_of(theirs, bundle);

    match bundle {
        Bundle::Authentication => merger
            .apply_without_loosening(other.auth_method == ClientAuthMethod::None, |merger| {
                merger.merge_credentials("token_endpoint_auth_method", &mut own, &other)
            }),
        Bundle::Subject => _ = merger.merge_sensitive("subject_type", &mut own, &other),
    }

    ours.copy_bundle(&own, bundle);
}

/// An app whose fields outside the bundle have their defaults, so that comparisons ignore them.
fn bundle_of(app: &Client, bundle: Bundle) -> Client {
    let mut fields = Client::default();
    fields.copy_bundle(app, bundle);
    fields
}

/// An MCP server without scopes allows all of them.
fn merge_scopes(ours: &mut Client, theirs: &Client, merger: &mut Merger<'_>) {
    let is_unlimited = |app: &Client| app.mcp_resource.is_some() && app.scopes.is_empty();
    if is_unlimited(ours) || is_unlimited(theirs) {
        return merger.merge_by_rank("scope", &mut ours.scopes, &theirs.scopes, |scopes| !scopes.is_empty());
    }
    merger.merge_grants("scope", &mut ours.scopes, &theirs.scopes);
    // This cannot wait for the final check, because the merge with a third version would read the list as unlimited.
    if is_unlimited(ours) {
        merger.has_unsafe_conflict = true;
        merger.conflicts.insert("scope".to_owned());
    }
}

impl Editable for Client {
    const NEEDS_RESOLUTION: bool = true;

    fn merge(&mut self, theirs: &Client, merger: &mut Merger<'_>) {
        // Only different creations have different protocols, and their fields are unrelated.
        if self.protocol() != theirs.protocol() {
            return merger.later_wins("protocol", self, theirs);
        }

        self.merge_single_fields(theirs, merger);
        merge_bundle(Bundle::Authentication, self, theirs, merger);
        merge_bundle(Bundle::Subject, self, theirs, merger);

        // These rules involve other fields, and the first two need their merged values.
        merge_scopes(self, theirs, merger);
        merge_app_mappings(self, theirs, merger);
        merge_acs_urls(self, theirs, merger);
    }

    fn keep_unedited_parts(&mut self, applied: &Client, current: &Client, _: &Merger<'_>) {
        keep_manual_restrictions(&mut self.claim_mappings, &applied.claim_mappings, &current.claim_mappings);
        keep_claim_removals(
            &mut self.service_attributes,
            &mut None,
            [&applied.service_attributes, &current.service_attributes],
        );
        for (scope, roles) in self.keycloak_scope_roles.iter_mut().flatten() {
            let lists = |app: &Client, role: &String| {
                app.keycloak_scope_roles.iter().filter_map(|all| all.get(scope)).any(|it| it.contains(role))
            };
            roles.retain(|role| lists(current, role) || !lists(applied, role));
        }
    }

    fn restore_emptied_lists(&mut self, wanted: &Client) {
        if self.audience.is_empty() {
            self.audience.clone_from(&wanted.audience);
        }
    }

    fn is_safe(&self, sources: &[&Client]) -> bool {
        // Only a hazard that the merge itself creates counts. One that a source already had was chosen deliberately.
        let is_new = |test: &dyn Fn(&Client) -> bool| test(self) && !sources.iter().any(|source| test(source));
        let hazards: [fn(&Client) -> bool; 7] = [
            |app| !app.needs_pkce(),
            // An empty audience stands for the issuer, and an empty list of URLs is invalid.
            |app| app.audience.is_empty(),
            |app| app.saml_acs_urls.is_empty() && app.origins.is_empty(),
            |app| app.fapi2 == Some(true) && (app.auth_method.has_secret() || !app.is_confidential()),
            |app| app.introspects_all && !app.is_confidential(),
            |app| app.check_keycloak_fields().is_err(),
            |app| {
                let names =
                    Vec::from_iter(app.saml_attributes.iter().flatten().map(|it| it.rsplit_once('=').map(|it| it.0)));
                (1..names.len()).any(|at| names[..at].contains(&names[at]))
            },
        ];
        let becomes_public = |grant: &String| is_new(&|app| !app.is_confidential() && app.grants.contains(grant));
        !hazards.iter().any(|hazard| is_new(hazard)) && !self.grants.iter().any(becomes_public)
    }

    /// The app stays visible, so that no other app takes over its origins or its URL. It admits no user.
    fn remove_grants(&mut self) {
        if self.protocol() == AppProtocol::OpenId {
            // `private_key_jwt` without keys can never authenticate.
            (self.auth_method, self.jwks, self.jwks_uri) = (ClientAuthMethod::PrivateKeyJwt, None, None);
        }
        (self.grants, self.scopes, self.redirect_uris, self.post_logout_redirect_uris) = Default::default();
        (self.public_paths, self.saml_acs_urls, self.saml_acs_indexes) = Default::default();
        self.bypass.clear();
        self.trust_own_origins = None;
        self.mcp_clients = self.mcp_resource.as_ref().map(|_| Vec::new());
        self.token_groups = Some(Vec::new());
        self.mapped_claims_only = self.maps_claims().then_some(true);
        (self.claim_mappings, self.service_attributes, self.keycloak_scope_roles) = Default::default();
    }

    fn without_copied_grants(&self) -> Option<Client> {
        let has_any = !self.bypass.is_empty() || self.trust_own_origins == Some(true);
        has_any.then(|| Client { bypass: Vec::new(), trust_own_origins: None, ..self.clone() })
    }

    fn creation_identity(&self) -> Option<(u64, [u8; 16])> {
        Some((self.created.0, self.creation.unwrap_or_default()))
    }

    fn clear_identity(&mut self) {
        (self.created, self.creation) = Default::default();
    }

    fn describe(&self) -> Json {
        json!(self)
    }
}

/// Merges the ACS URLs as grants. Each keeps its index, unless the other side gave that index to another URL.
fn merge_acs_urls(ours: &mut Client, theirs: &Client, merger: &mut Merger<'_>) {
    let numbered = |app: &Client| -> Vec<(String, String)> {
        app.saml_acs_urls.iter().cloned().zip(app.saml_acs_indexes.clone()).collect()
    };
    let mut known = Vec::new();
    let (mut own, mut other) = (numbered(ours), numbered(theirs));
    merger.merge_grants("saml_acs_urls", &mut ours.saml_acs_urls, &theirs.saml_acs_urls);
    for url in &ours.saml_acs_urls {
        let [mut index, other] =
            [&mut own, &mut other].map(|all| Some(all.remove(all.iter().position(|it| it.0 == *url)?).1));
        if theirs.saml_acs_urls.contains(url) && (index.is_some() || ours.saml_acs_indexes.is_empty()) {
            merger.merge_unless_conflict("saml_acs_indexes", Some(url), &mut index, &other);
        } else {
            index = index.or(other);
        }
        known.push(index.filter(|index| !known.iter().flatten().any(|taken| taken == index)));
    }
    let mut free = (0..=u16::MAX).map(|index| Some(index.to_string())).filter(|index| !known.contains(index));
    let is_numbered = known.iter().any(Option::is_some);
    ours.saml_acs_indexes =
        known.iter().filter(|_| is_numbered).filter_map(|index| index.clone().or_else(|| free.next()?)).collect();
}
