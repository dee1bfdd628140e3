//! Converts `access_control` to forward auth apps: one for each domain that its rules name, and wildcards for its
//! default policy.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};
use symbolon_api::import::{ImportedApp, Note};
use symbolon_core::config::{MAX_BYPASS_ENTRIES, MAX_PUBLIC_PATHS};

use super::access::{Access, Policy, Rule};
use super::field::Field;
use super::hosts::{Hosts, is_site, wildcard_above};
use super::requests::{Exemption, NetworkNames, RequestBounds, read_network_names};
use super::{Config, MAX_APPS, Reader};
use crate::representable::quote_name;

/// The options of `session`, and of each of its cookies, that decide when users sign in again.
const SESSION_LIFETIMES: [&str; 4] = ["expiration", "inactivity", "remember_me", "remember_me_duration"];

/// A rule with the hosts and requests to which it applies.
struct SiteRule<'a> {
    rule: Rule<'a>,
    hosts: Hosts,
    /// The same rule with a further condition, for sites that it may or may not match.
    uncertain: Rule<'a>,
    requests: RequestBounds,
    exemption: Option<Exemption>,
}

impl<'a> SiteRule<'a> {
    fn read(field: Field<'a>, cookie_sites: &[String], networks: &NetworkNames<'_>) -> Result<Self, Note> {
        let rule = Rule::read(field, None)?;
        let hosts = Hosts::read(field, cookie_sites)?;

        let mut uncertain = Rule::read(field, None)?;
        let has_regex = !field.get("domain_regex")?.items().is_empty();
        uncertain.conditions.insert(0, if has_regex { "domain_regex" } else { "domain" });

        let exemption = if rule.policy == Policy::Bypass { Exemption::read(field, &rule, networks)? } else { None };
        Ok(SiteRule { rule, hosts, uncertain, requests: RequestBounds::read(field, networks)?, exemption })
    }
}

/// The values of an option in `session` and in each of its cookies. Unreadable ones are omitted, because the import
/// works without them.
fn session_values<'a>(config: &Config<'a>, key: &'a str) -> Vec<Field<'a>> {
    let cookies = config.get(&["session", "cookies"]).map(Field::items).unwrap_or_default();
    let values = [config.get(&["session", key])].into_iter().chain(cookies.into_iter().map(|it| it.get(key)));
    values.flatten().filter(|value| value.is_set()).collect()
}

/// A wildcard for each cookie domain.
fn read_cookie_sites(config: &Config<'_>) -> Vec<String> {
    let domains = session_values(config, "domain").into_iter().filter_map(|field| field.text().ok());
    let sites = domains.map(|domain| format!("*.{}", domain.trim_start_matches('.').to_lowercase()));
    sites.filter(|site| is_site(site)).take(MAX_APPS).collect()
}

impl Reader {
    pub(super) fn read_sites(&mut self, config: &Config<'_>) -> Result<(), Note> {
        let list = config.get(&["access_control", "rules"])?;
        let cookie_sites = read_cookie_sites(config);
        // A rule that uses an unreadable name exempts no requests, and gets a note.
        let networks = read_network_names(config).unwrap_or_default();

        let mut rules = Vec::new();
        let mut locations = BTreeMap::new();
        let mut count = 0;
        for field in list.items() {
            let Some(rule) = self.record_if_error(SiteRule::read(field, &cookie_sites, &networks)) else { continue };
            count += rule.hosts.count();
            if count > MAX_APPS {
                return Err(list.error(&format!("names more than {MAX_APPS} domains")));
            }
            for site in &rule.hosts.sites {
                locations.entry(site.clone()).or_insert_with(|| field.location_of(site));
            }
            self.note_unconverted_hosts(&rule);
            rules.push(rule);
        }

        let default = config.get(&["access_control", "default_policy"])?;
        let default_policy = Policy::read(default, Some(Policy::Deny))?;
        if let Some(note) = default_policy_note(default_policy, &cookie_sites) {
            self.add_note(default.location(), note);
        }
        for site in cookie_sites.iter().filter(|_| default_policy.requires_sign_in()) {
            locations.entry(site.clone()).or_insert_with(|| default.location_of(site));
        }

        self.add_sites(locations, &rules, default_policy);
        self.note_session_lifetimes(config);
        Ok(())
    }

    fn add_sites(&mut self, locations: BTreeMap<String, String>, rules: &[SiteRule<'_>], default: Policy) {
        let first_site = self.source.records.apps.len();
        let mut ids: BTreeSet<String> = self.source.records.apps.iter().map(|app| app.client_id.clone()).collect();
        let mut wildcard_ids = BTreeMap::new();

        let (wildcards, hosts): (Vec<_>, Vec<_>) = locations.into_iter().partition(|it| it.0.starts_with("*."));
        for (name, location) in wildcards.into_iter().chain(hosts) {
            let site = Site::new(rules, &name);
            let applicable = Vec::from_iter(site.rules.iter().map(|(rule, _)| *rule));
            if applicable.first().map_or(default, |rule| rule.policy) == Policy::Bypass {
                let note = "the domain needs no sign-in, so it gets no app: remove forward auth from it in the proxy";
                self.add_note(location, note);
                continue;
            }

            let access = Access::from_rules(&applicable, default);
            site.notes(&access).into_iter().for_each(|note| self.add_note(&location, note));

            let mut client_id = name.replacen("*.", "wildcard.", 1);
            while !ids.insert(client_id.clone()) {
                client_id.push_str("-site");
            }
            if name.starts_with("*.") {
                wildcard_ids.insert(name.clone(), client_id.clone());
            }

            let wildcard_app = wildcard_above(&name).and_then(|wildcard| wildcard_ids.get(&wildcard).cloned());
            let profile = site.profile(&name);
            let app = ImportedApp { location, client_id, profile, wildcard_app, ..Default::default() };
            self.add_app(app, &access);
        }

        // Wildcards are written last, so that an interrupted import leaves no host to a wildcard's rule.
        self.source.records.apps[first_site..].rotate_left(wildcard_ids.len());
    }

    fn note_unconverted_hosts(&mut self, SiteRule { rule, hosts, .. }: &SiteRule<'_>) {
        for domain in &hosts.ineffective {
            let note =
                format!("the domain {} is ignored, because it matches no host in Authelia", quote_name(domain));
            self.add_note(&rule.location, note);
        }
        if !hosts.patterns.is_empty() {
            let note = "domain_regex, {user} or {group} may match hosts that get no app: add one for each such host";
            self.add_note(&rule.location, note);
        }
    }

    fn note_session_lifetimes(&mut self, config: &Config<'_>) {
        let options = SESSION_LIFETIMES.into_iter().filter_map(|key| session_values(config, key).first().copied());
        let options = Vec::from_iter(options);
        let Some(first) = options.first() else { return };

        let note = format!(
            "session settings are not imported ({}), and there is no inactivity timeout: check the session lifetime \
             with `symbolon settings show lifetimes`",
            Vec::from_iter(options.iter().map(|option| option.key())).join(", ")
        );
        self.add_note(first.location(), note);
    }
}

fn default_policy_note(policy: Policy, cookie_sites: &[String]) -> Option<&'static str> {
    Some(match policy {
        Policy::Deny => return None,
        Policy::Bypass => {
            "the default policy is not imported: in the proxy, remove forward auth from the domains that no rule names"
        }
        _ if cookie_sites.is_empty() => {
            "hosts that no rule names are refused, because the files have no cookie domain for the default policy: \
             set session.domain and import again, or add an app for each host"
        }
        _ => {
            "the default policy becomes a wildcard app for the hosts directly below each cookie domain: to protect \
             the domain itself or deeper hosts, add them to that app's origins"
        }
    })
}

/// The rules of one host or wildcard.
#[derive(Default)]
struct Site<'r, 'a> {
    /// The rules that may apply, apart from those that exempt only some requests from sign-in.
    rules: Vec<(&'r Rule<'a>, &'r RequestBounds)>,
    public_paths: BTreeSet<&'r String>,
    bypass: BTreeSet<&'r String>,
    /// The first exemption that is not fully converted.
    lost_exemption: Option<&'r Rule<'a>>,
    depends_on_address: bool,
}

impl<'r, 'a> Site<'r, 'a> {
    /// An exemption without an equivalent is omitted. That admits no additional request, because the later rules
    /// cannot allow more than the exemption did.
    fn new(rules: &'r [SiteRule<'a>], name: &str) -> Self {
        let mut site = Site::default();
        for entry in rules {
            let is_certain = entry.hosts.covers(name);
            if !is_certain && !entry.hosts.may_match(name) {
                continue;
            }

            let rule = if is_certain { &entry.rule } else { &entry.uncertain };
            if rule.policy == Policy::Bypass && !rule.matches_everything() {
                if !(is_certain && site.add_exemption(entry)) {
                    site.lost_exemption.get_or_insert(rule);
                }
                continue;
            }

            site.rules.push((rule, &entry.requests));
            if rule.matches_everything() {
                break;
            }
        }
        site
    }

    /// Adds as much of a `bypass` rule as possible, and returns whether that is all of it.
    fn add_exemption(&mut self, rule: &'r SiteRule<'a>) -> bool {
        let Some(exemption) = &rule.exemption else { return false };
        // Exemptions have no order, so this one would override an earlier rule for the same request. That includes
        // rules with a subject, which make every anonymous user sign in.
        if self.rules.iter().any(|(_, earlier)| earlier.may_overlap(&rule.requests)) {
            return false;
        }

        let has_paths = extend_up_to(&mut self.public_paths, &exemption.public_paths, MAX_PUBLIC_PATHS);
        let has_entry = extend_up_to(&mut self.bypass, exemption.entry.as_slice(), MAX_BYPASS_ENTRIES);

        self.depends_on_address |= rule.rule.conditions.contains(&"networks");
        has_paths && has_entry && !exemption.is_partial
    }

    fn notes(&self, access: &Access<'_>) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some(rule) = self.lost_exemption {
            notes.push(format!(
                "some requests that bypass rules exempt now require a sign-in, starting with the rule at {}: add \
                 what is missing with `symbolon app set APP public_paths+=PATH` or `bypass+=ENTRY`",
                rule.location
            ));
        }
        if !self.bypass.is_empty() && !access.everyone && access.groups.is_empty() {
            let note = "bypass entries have no effect while the app admits no users: run \
                 `symbolon app set APP for=GROUP`, with an empty group if no user should sign in";
            notes.push(note.to_owned());
        }
        if self.depends_on_address {
            let note = "a bypass by network requires the client's address: list every proxy and tunnel in \
                 http.proxies, and check the addresses with `symbolon why URL`";
            notes.push(note.to_owned());
        }
        notes
    }

    fn profile(&self, name: &str) -> Map<String, Value> {
        let mut profile = Map::new();
        profile.insert("client_name".into(), json!(name));
        profile.insert("protect".into(), json!(true));
        profile.insert("origins".into(), json!([format!("https://{name}")]));
        for (key, values) in [("public_paths", &self.public_paths), ("bypass", &self.bypass)] {
            if !values.is_empty() {
                profile.insert(key.into(), json!(values));
            }
        }
        profile
    }
}

/// Adds values until the set has `limit`, and returns whether it contains them all.
fn extend_up_to<'r>(set: &mut BTreeSet<&'r String>, values: &'r [String], limit: usize) -> bool {
    values.iter().all(|value| set.contains(value) || set.len() < limit && set.insert(value))
}
