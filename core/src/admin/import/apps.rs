//! Imports apps, with their secrets and access rules.

use std::collections::BTreeSet;

use serde_json::json;

use super::groups::GroupTarget;
use super::{
    AppRecord, Consequence, ImportPass, Options, RecordProblem, check_mapping_unchanged, name_taken_error,
    subject_in_use,
};
use crate::admin::clients::{self, ClientOptions, new_client};
use crate::admin::site_hosts::shared_host_warning;
use crate::crdt::{Hlc, ReplicaId};
use crate::fault::{Invalid, Message};
use crate::login::foreign_hash;
use crate::request::{Change, Context, EarlyExit, Refusal};
use crate::state::{
    CellId, Client, ClientAuthMethod, ClientSecret, CollectionValue, SiteOrigin, View, normalized_origin, origin_host,
};

/// The kind of an app's marker.
pub(super) const MARKER_KIND: &str = "app";

/// The stored secret for a hash of the form `{SHA256}BASE64`, which is how client secrets are hashed here.
fn parse_secret_hash(hash: &str, client: &Client) -> Option<ClientSecret> {
    let digest = data_encoding::BASE64.decode(hash.strip_prefix("{SHA256}")?.as_bytes()).ok()?;
    let secret = ClientSecret {
        current: digest.try_into().ok()?,
        former: None,
        registration: None,
        creation: client.creation,
        replaced: None,
    };
    matches!(client.auth_method, ClientAuthMethod::SecretBasic | ClientAuthMethod::SecretPost).then_some(secret)
}

/// Applies changes to a private copy of the state.
fn apply_changes(state: &mut View, changes: &[Change], stamp: Hlc) {
    let writer = ReplicaId { node: state.identity.node, incarnation: state.identity.incarnation };
    for change in changes {
        if let Change::Put(cell, value) = change {
            state.cells.write(writer, cell.clone(), value.clone(), stamp);
        }
    }
}

/// The ID and origins of a closed app that must replace a skipped or deleted one, because this import adds a wildcard
/// that would cover those origins. Retiring the hosts would protect them only at the shared endpoint.
pub(super) fn closed_substitute(state: &View, options: &Options, app: &AppRecord) -> Option<(String, Vec<String>)> {
    let is_pending = |id: &str| !options.apps.skip.contains(id) && !options.was_imported(state, MARKER_KIND, id);
    if !is_pending(app.wildcard_app.as_deref()?) || is_pending(&app.client_id) {
        return None;
    }

    // No wildcard covers the issuer, or the origin of another app.
    let issuer = SiteOrigin::from_url(&state.config.issuer);
    let listed = app.profile.get("origins")?.as_array()?.iter();
    let mut origins = Vec::from_iter(listed.filter_map(|origin| normalized_origin(origin.as_str()?).ok()));
    origins.retain(|origin| SiteOrigin::parse(origin) != issuer && state.apps_with_origin(origin).next().is_none());
    (!origins.is_empty()).then(|| (format!("closed.{}", app.client_id), origins))
}

/// The host names and wildcards of a new app, as they will be stored.
fn host_names(client: &Client) -> BTreeSet<String> {
    let origins = client.origins.iter().filter_map(|origin| normalized_origin(origin).ok());
    origins.map(|origin| origin_host(&origin).to_owned()).collect()
}

/// A notice for each host name of a new app that an existing app has with another port or scheme.
fn shared_hosts(state: &View, id: &str, hosts: &BTreeSet<String>) -> Vec<Consequence> {
    let notices = hosts.iter().filter_map(|host| {
        let apps = Vec::from_iter(state.apps_with_host(host).map(|(other, _)| other).chain([id]));
        (apps.len() > 1).then(|| Consequence::HostShared(shared_host_warning(host, &apps)))
    });
    notices.collect()
}

/// The changes that create the app with this ID.
fn creation_changes(
    on: &Context<'_>,
    id: &str,
    client: &Client,
    options: &ClientOptions,
) -> Result<Vec<Change>, RecordProblem> {
    match clients::create_client(on, client, options) {
        Ok((_, changes)) => Ok(changes),
        Err(EarlyExit::Refused(Refusal::Exists { .. })) => Err(name_taken_error(MARKER_KIND, id)),
        Err(
            EarlyExit::Refused(refusal) | EarlyExit::RefusedWithChanges(refusal, _) | EarlyExit::Missing(_, refusal),
        ) => Err(refusal.into()),
        Err(EarlyExit::Work(_)) => Err(RecordProblem(Message::new(
            "import_app_unsupported",
            "this app cannot be imported: skip it, and add it later",
            &[],
        ))),
    }
}

impl<'a> ImportPass<'a> {
    pub(super) fn add_apps(&mut self, apps: &'a [AppRecord]) {
        // Each app is checked against the earlier ones of the batch, which may have created what apps share, such as
        // the salt of pairwise identifiers.
        let mut state = self.on.state.clone();
        for app in apps {
            let first_change = self.changes.len();
            let outcome = self.add_app(app, &Context { state: &state, ..*self.on });
            apply_changes(&mut state, &self.changes[first_change..], Hlc::at(self.on.now.wall));
            self.report_if_failed(&app.location, &app.client_id, outcome);
        }
    }

    fn add_app(&mut self, app: &'a AppRecord, on: &Context<'_>) -> Result<(), RecordProblem> {
        self.add_closed_substitute(app, on)?;

        let (options, former_id) = (self.options, app.client_id.as_str());
        if options.apps.skip.contains(former_id) {
            self.report.apps.skipped += 1;
            return Ok(());
        }
        if options.was_imported(self.on.state, MARKER_KIND, former_id) {
            self.report.apps.already_imported += 1;
            let mapped = options.apps.map.get(former_id).map(String::as_str);
            return check_mapping_unchanged(
                MARKER_KIND,
                mapped,
                options.imported_name(self.on.state, MARKER_KIND, former_id),
            );
        }
        let (id, client) = (options.apps.local_name(former_id), new_client(&app.profile)?);
        if self.on.state.subject_ownership(id).is_some() {
            return Err(subject_in_use(id));
        }
        let mut consequences = Vec::new();
        let groups =
            app.groups.as_ref().map(|groups| self.allowed_group_keys(groups, &mut consequences)).transpose()?;
        consequences.extend(groups.as_ref().filter(|keys| keys.is_empty()).map(|_| Consequence::AppAdmitsNobody));
        // Both fields are stated, so that nothing remains of the rule of a deleted app with this ID.
        let rule = json!({ "for": groups, "second_factor": app.second_factor.then_some("required") });
        let has_secret = client.auth_method.has_secret();
        let secret = app.secret.clone().filter(|secret| has_secret && clients::hash_custom_secret(secret).is_ok());
        let client_options = ClientOptions { id: Some(id.to_owned()), secret, rule };
        let mut changes = creation_changes(on, id, &client, &client_options)?;
        let hosts = host_names(&client);
        self.check_hosts_uncovered(app, &hosts)?;
        consequences.extend(shared_hosts(self.on.state, id, &hosts));
        if has_secret && client_options.secret.is_none() {
            let lost = self.replace_secret(app, id, &mut changes)?;
            consequences.extend(lost.map(|reason| Consequence::SecretLost(reason.problem)));
        }
        self.changes.extend(changes);
        self.mark_imported(MARKER_KIND, former_id, &self.marker_for(Client::COLLECTION, id))?;
        self.report.apps.created += 1;
        self.add_notices(&app.location, id, consequences);
        Ok(())
    }

    /// Refuses to take a host, or the wildcard itself, from an existing app, whose access rule may be stricter.
    fn check_hosts_uncovered(&self, app: &AppRecord, hosts: &BTreeSet<String>) -> Result<(), RecordProblem> {
        let state = self.on.state;
        // The source's own wildcard never applied to this host.
        if app.wildcard_app.as_deref().is_some_and(|id| self.options.was_imported(state, MARKER_KIND, id)) {
            return Ok(());
        }

        for host in hosts {
            // The shared endpoint selects an app by host name, so a wildcard with another port also counts.
            if let Some(owner) = state.wildcard_app(host) {
                return Err(RecordProblem(Message::new(
                    "import_host_covered",
                    "the wildcard of the app {app} already protects this host: pass --skip-app {id}, or remove the \
                     wildcard first",
                    &[&owner, &app.client_id],
                )));
            }
        }
        Ok(())
    }

    /// Creates the [`closed_substitute`] of an app, if it needs one.
    fn add_closed_substitute(&mut self, app: &AppRecord, on: &Context<'_>) -> Result<(), RecordProblem> {
        let Some((id, origins)) = closed_substitute(self.on.state, self.options, app) else { return Ok(()) };
        let client = new_client(&json!({ "client_name": id, "protect": true, "origins": origins }))?;
        let rule = json!({ "for": [], "second_factor": app.second_factor.then_some("required") });
        let options = ClientOptions { id: Some(id.clone()), secret: None, rule };

        self.changes.extend(creation_changes(on, &id, &client, &options)?);
        self.report.apps.created += 1;
        self.add_notices(&app.location, &id, vec![Consequence::HostClosed]);
        Ok(())
    }

    /// The keys of the groups that an app's rule names.
    fn allowed_group_keys(
        &mut self,
        groups: &'a BTreeSet<String>,
        consequences: &mut Vec<Consequence>,
    ) -> Result<BTreeSet<String>, RecordProblem> {
        let mut keys = BTreeSet::new();
        for group in groups {
            match self.resolve_group(group)? {
                GroupTarget::Group(key) => keys.extend([key]),
                GroupTarget::WithheldRole(key) => consequences.push(Consequence::RoleNotAdmitted(key)),
                GroupTarget::Deleted(key) => consequences.push(Consequence::GroupDeleted(key)),
                GroupTarget::None => {}
            }
        }
        Ok(keys)
    }

    /// Replaces the random secret in the changes that create an app with the source's hash. Returns the reason if the
    /// random one remains.
    fn replace_secret(
        &self,
        app: &AppRecord,
        id: &str,
        changes: &mut Vec<Change>,
    ) -> Result<Option<Invalid>, RecordProblem> {
        let Some(hash) = &app.secret_hash else {
            let unusable = app.secret.as_ref().and_then(|secret| clients::hash_custom_secret(secret).err());
            return Ok(Some(match unusable {
                Some(_) => Invalid::new("client_secret", "the secret is too short, too long or not printable ASCII"),
                None => Invalid::new("client_secret", "the files contain no secret for it"),
            }));
        };
        let is_cell = |change: &Change, cell| change.cell() == Some(&cell);
        let client = changes.iter().find_map(|change| match change {
            Change::Put(_, value) if is_cell(change, CellId::of::<Client>(id)) => value.read::<Client>(),
            _ => None,
        });
        let Some(client) = client.cloned() else { return Ok(None) };
        let client = Client { has_given_secret: Some(true), ..client };
        let stored = if let Some(secret) = parse_secret_hash(hash, &client) {
            vec![Change::put(id, &secret)?]
        } else {
            let hash = foreign_hash::parse(hash);
            match hash.and_then(|hash| foreign_hash::secret_changes(self.on, id, &client, &hash)) {
                Ok(stored) => stored,
                Err(reason) => return Ok(Some(reason)),
            }
        };
        changes.retain(|change| {
            !is_cell(change, CellId::of::<ClientSecret>(id)) && !is_cell(change, CellId::of::<Client>(id))
        });
        changes.push(Change::put(id, &client)?);
        changes.extend(stored);
        Ok(None)
    }
}
