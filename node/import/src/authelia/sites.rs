//! Converts `access_control` to one forward auth app for each domain that its rules name.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, json};
use symbolon_api::import::{ImportedApp, Note};

use super::access::{Access, Policy, Rule};
use super::field::Field;
use super::{Config, MAX_APPS, Reader};

const MAX_PUBLIC_PATHS: usize = 24;
const MAX_PUBLIC_PATH_BYTES: usize = 64;

/// A rule with the domains to which it applies.
struct SiteRule<'a> {
    rule: Rule<'a>,
    /// Host names and wildcards, in lower case.
    domains: Vec<String>,
    /// The same rule with a further condition, for hosts that `domain_regex`, `{user}` or `{group}` may match, and the
    /// suffixes of those hosts.
    pattern: Option<(Rule<'a>, Vec<String>)>,
    /// The public paths for requests that the rule exempts from sign-in.
    public_paths: Vec<String>,
    /// Whether the rule matches no other requests.
    has_exact_paths: bool,
    /// The public paths that the rule exempts only for requests without a query.
    queryless_paths: Vec<String>,
}

impl<'a> SiteRule<'a> {
    fn read(field: Field<'a>) -> Result<Self, Note> {
        let rule = Rule::read(field, None)?;
        let (mut domains, mut suffixes) = (Vec::new(), Vec::new());
        for domain in field.get("domain")?.text_list()?.into_iter().map(str::to_lowercase) {
            // `$NAME` is a variable of the expand-env filter.
            if domain.contains('$') {
                return Err(field.get("domain")?.error(super::template::UNEXPANDED_ERROR));
            }
            match domain.strip_prefix("{user}").or(domain.strip_prefix("{group}")) {
                Some(suffix) => suffixes.push(suffix.to_owned()),
                None => domains.push(domain),
            }
        }
        let has_regex = !field.get("domain_regex")?.items().is_empty();
        suffixes.extend(has_regex.then(String::new));
        if domains.is_empty() && suffixes.is_empty() {
            return Err(field.get("domain")?.error("is missing"));
        }
        let mut conditional = Rule::read(field, None)?;
        conditional.conditions.insert(0, if has_regex { "domain_regex" } else { "domain" });
        let (mut public_paths, mut has_exact_paths) = (Vec::new(), false);
        let mut queryless_paths = Vec::new();
        if rule.policy == Policy::Bypass
            && rule.conditions == ["resources"]
            && field.get("subject")?.items().is_empty()
        {
            has_exact_paths = true;
            for expression in field.get("resources")?.text_list()? {
                let (paths, is_exact) = paths_from_regex(expression).unwrap_or_default();
                let fits = public_paths.len() + paths.len() <= MAX_PUBLIC_PATHS;
                has_exact_paths &= is_exact && fits;
                if fits && expression.strip_suffix('$').is_some_and(|rest| !rest.ends_with(['?', '*'])) {
                    queryless_paths.extend(paths.iter().cloned());
                }
                public_paths.extend(paths.into_iter().filter(|_| fits));
            }
        }
        Ok(SiteRule {
            rule,
            domains,
            pattern: (!suffixes.is_empty()).then_some((conditional, suffixes)),
            public_paths,
            has_exact_paths,
            queryless_paths,
        })
    }

    /// Whether the rule applies to a host, or to every host of a wildcard.
    fn covers_site(&self, site: &str) -> bool {
        let covers = |domain: &String| domain == site || domain.starts_with("*.") && site.ends_with(&domain[1..]);
        self.domains.iter().any(covers)
    }
}

impl Reader {
    pub(super) fn read_sites(&mut self, config: &Config<'_>) -> Result<(), Note> {
        let (list, default) =
            (config.get(&["access_control", "rules"])?, config.get(&["access_control", "default_policy"])?);
        let default_policy = Policy::read(default, Some(Policy::Deny))?;
        if default_policy != Policy::Deny {
            let problem =
                "the default policy does not apply to domains that no rule names: add an app for each of them";
            self.add_note(default.location(), problem);
        }
        let (mut rules, mut sites, mut count) = (Vec::new(), BTreeMap::new(), 0);
        for field in list.items() {
            let Some(rule) = self.record_if_error(SiteRule::read(field)) else { continue };
            count += rule.domains.len() + rule.pattern.as_ref().map_or(0, |(_, suffixes)| suffixes.len());
            if count > MAX_APPS {
                return Err(list.error(&format!("names more than {MAX_APPS} domains")));
            }
            for domain in &rule.domains {
                sites.entry(domain.clone()).or_insert_with(|| field.location_of(domain));
            }
            if rule.pattern.is_some() {
                let problem =
                    "domains that match domain_regex, {user} or {group} are not imported: add an app for each";
                self.add_note(field.location(), problem);
            }
            rules.push(rule);
        }
        let mut ids: BTreeSet<String> = self.source.records.apps.iter().map(|app| app.client_id.clone()).collect();
        for (site, location) in sites {
            let Site { rules: applicable, public_paths, queryless_paths, lost_exemption } =
                Site::for_host(&rules, &site);
            if applicable.first().is_some_and(|rule| rule.matches_everything() && rule.policy == Policy::Bypass) {
                self.add_note(
                    location,
                    "the domain needs no sign-in, so it gets no app: remove forward auth from it in the proxy",
                );
                continue;
            }
            if let Some(rule) = lost_exemption {
                let problem = format!(
                    "some requests that bypass rules exempt now require a sign-in, starting with the rule at {}: add \
                     any missing paths with `symbolon app set APP public_paths+=PATH`",
                    rule.location
                );
                self.add_note(&location, problem);
            }
            for path in queryless_paths {
                self.add_note(&location, any_query_note(path));
            }
            let mut client_id = site.replacen("*.", "wildcard.", 1);
            while !ids.insert(client_id.clone()) {
                client_id.push_str("-site");
            }
            let mut profile = Map::new();
            profile.insert("client_name".into(), json!(site));
            profile.insert("protect".into(), json!(true));
            profile.insert("origins".into(), json!([format!("https://{site}")]));
            if !public_paths.is_empty() {
                profile.insert("public_paths".into(), json!(public_paths));
            }
            let app = ImportedApp { location, client_id, profile, ..Default::default() };
            self.add_app(app, &Access::from_rules(&applicable, default_policy));
        }
        Ok(())
    }
}

fn any_query_note(path: &str) -> String {
    format!(
        "the public path {path} admits any query, whereas Authelia admitted none: if that is unsafe, run \
         `symbolon app set APP public_paths-={path}`"
    )
}

/// The rules of one host or wildcard.
#[derive(Default)]
struct Site<'r, 'a> {
    /// The rules that may apply, apart from those that exempt only some requests from sign-in.
    rules: Vec<&'r Rule<'a>>,
    public_paths: BTreeSet<&'r String>,
    /// The public paths that admit more than their rule did.
    queryless_paths: BTreeSet<&'r String>,
    /// The first exemption that the public paths do not cover.
    lost_exemption: Option<&'r Rule<'a>>,
}

impl<'r, 'a> Site<'r, 'a> {
    /// An exemption without an equivalent is omitted. That admits no additional request, because the later rules
    /// cannot allow more than the exemption did.
    fn for_host(rules: &'r [SiteRule<'a>], host: &str) -> Self {
        let mut site = Site::default();
        for entry in rules {
            let is_named = entry.covers_site(host);
            let rule = match &entry.pattern {
                _ if is_named => &entry.rule,
                Some((conditional, suffixes)) if suffixes.iter().any(|suffix| host.ends_with(suffix)) => conditional,
                _ => continue,
            };
            if rule.policy == Policy::Bypass && !rule.matches_everything() {
                // An earlier rule may restrict the same paths.
                let is_public = is_named
                    && site.rules.is_empty()
                    && site.public_paths.len() + entry.public_paths.len() <= MAX_PUBLIC_PATHS;
                site.public_paths.extend(entry.public_paths.iter().filter(|_| is_public));
                site.queryless_paths.extend(entry.queryless_paths.iter().filter(|_| is_public));
                if !(is_public && entry.has_exact_paths) {
                    site.lost_exemption.get_or_insert(rule);
                }
                continue;
            }
            site.rules.push(rule);
            if rule.matches_everything() {
                break;
            }
        }
        site
    }
}

/// The public paths for requests that a regular expression matches, and whether they cover all such requests. Authelia
/// matches the path with its query, so the public path for `^/health$` is wider: it allows any query.
fn paths_from_regex(expression: &str) -> Option<(Vec<String>, bool)> {
    let rest = expression.strip_prefix('^')?;
    let forms: [(&str, &[&str], bool); 9] = [
        ("([/?].*)?$", &["", "/"], true),
        (r"(\?.*)?$", &[""], true),
        ("/.*$", &["/"], true),
        ("/.*", &["/"], true),
        ("/", &["/"], true),
        // Except for `$`, these also match longer names, such as `/apis` for `^/api`.
        (".*$", &["", "/"], false),
        (".*", &["", "/"], false),
        ("$", &[""], true),
        ("", &["", "/"], false),
    ];
    let (literal, endings, is_exact) = forms
        .into_iter()
        .find_map(|(form, endings, is_exact)| Some((rest.strip_suffix(form)?, endings, is_exact)))?;
    let is_plain = |part: &str| part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/-_~@".contains(&byte));
    let path = literal.replace(r"\.", ".");
    let is_segment = |segment: &str| !matches!(segment, "" | "." | ".symbolon") && !segment.contains("..");
    let is_valid = literal.split(r"\.").all(is_plain)
        && path.len() < MAX_PUBLIC_PATH_BYTES
        && path.strip_prefix('/')?.split('/').all(is_segment);
    is_valid.then(|| (endings.iter().map(|ending| format!("{path}{ending}")).collect(), is_exact))
}
