//! Reads a directory of TOML files, and records where each object and field is defined.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::{Map, Value, json};
use symbolon_api::configuration::{ConfigurationObject, MAX_BODY_BYTES};
use symbolon_core::admin::apply::{ApplyRun, DENIED_APPS_FIELD, MAX_OBJECTS, MAX_PROBLEMS};
use symbolon_core::config::Policies;
use symbolon_core::state::{Client, Group, Profile, Scope, SectionName, name, schema_of};
use symbolon_recipes::protocols::{METADATA_FIELD, protocol_from_fields};
use symbolon_server::config::{decode_text, parse_toml};
use symbolon_server::settings;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::secrets::SecretArgs;
use crate::cli::Failure;
use crate::cli::live::protocol_apps::import_metadata_file;
use crate::cli::live::show::printable;

/// The maximum number of files and subdirectories that are examined.
const MAX_DIR_ENTRIES: usize = 100_000;
/// The top-level tables, each with the kind of its objects.
pub(super) const TOP_LEVEL_TABLES: [(&str, &str); 5] =
    [("scopes", "scope"), ("groups", "group"), ("settings", "settings"), ("users", "user"), ("apps", "app")];
/// The sections of the settings, as errors list them.
const SECTIONS: &[&str] = &[
    "mail",
    "directory",
    "pages",
    "policies",
    "accounts",
    "lifetimes",
    "backups",
    "audit",
    "keycloak",
    "notifications",
    "upstream.NAME",
    "provisioning.APP",
    "webhook.NAME",
    "scim.NAME",
];
/// Keys that other formats use, each with its counterpart.
const KEY_SYNONYMS: [(&str, &str); 5] = [
    ("name", "client_name"),
    ("secret", "client_secret"),
    ("groups", "for"),
    ("clients", "apps"),
    ("deny", "denied"),
];
/// Keys that commands or other formats have and the files do not, each with the kind of object and the remedy.
const UNSUPPORTED_KEYS: [(&str, &str, &str); 7] = [
    ("app", "client_id", "the client ID is the table's name, as in [apps.CLIENT_ID]"),
    ("app", "disabled", "to admit no users, set for = []"),
    ("app", "enabled", "to admit no users, set for = []"),
    (
        "app",
        "suspended",
        "the app was exported while conflicting edits had suspended it, so its fields are incomplete: choose a \
         version in the console, and export it again",
    ),
    ("user", "enabled", "to block sign-in, set disabled = true"),
    ("user", "username", "the username is the table's name, as in [users.NAME]"),
    ("group", "members", "list the group in the key groups of each member"),
];

/// The keys of an object, each with whether it is a secret.
type KnownKeys = BTreeMap<String, bool>;

/// The contents of a directory.
#[derive(Default)]
pub(super) struct Configuration {
    pub(super) name: String,
    pub(super) objects: Vec<ConfigurationObject>,
    /// The location of each object.
    pub(super) locations: Vec<Location>,
}

/// Where an object is defined.
pub(super) struct Location {
    file: String,
    line: usize,
    fields: BTreeMap<String, usize>,
}

/// A file that is being read.
struct SourceFile<'a> {
    path: &'a Path,
    line_starts: Vec<usize>,
}

struct ConfigurationReader<'a> {
    secrets: &'a SecretArgs,
    configuration: Configuration,
    /// The name that a file states, and where.
    name: Option<(String, String)>,
    /// The position of each object, by kind and name.
    seen: BTreeMap<(&'static str, String), usize>,
    keys: BTreeMap<&'static str, KnownKeys>,
    errors: Vec<String>,
}

impl Location {
    /// `FILE:LINE` of a field, or of the object if it lacks the field.
    pub(super) fn field_location(&self, field: &str) -> String {
        format!("{}:{}", self.file, self.fields.get(field).unwrap_or(&self.line))
    }
}

impl SourceFile<'_> {
    fn line_number(&self, offset: usize) -> usize {
        self.line_starts.partition_point(|start| *start <= offset)
    }

    fn location_at(&self, offset: usize) -> String {
        format!("{}:{}", self.path.display(), self.line_number(offset))
    }
}

/// Reads all files. `name` is the value of `--name`.
pub(super) fn read(dir: &Path, name: Option<&str>, secrets: &SecretArgs) -> Result<Configuration, Failure> {
    let usage = |problem: &str| Failure::Usage(format!("{}: {problem}", dir.display()));
    let paths = list_toml_files(dir)?;
    if paths.is_empty() {
        return Err(usage("the directory contains no .toml files; `symbolon export DIR` creates some"));
    }
    let (configuration, seen, errors) = Default::default();
    let mut reader = ConfigurationReader { secrets, configuration, name: None, seen, keys: known_keys(), errors };
    paths.iter().for_each(|path| reader.read_file(path));
    let ConfigurationReader { mut configuration, name: stated, errors, .. } = reader;
    if !errors.is_empty() {
        return Err(Failure::Usage(errors.join("\n")));
    }
    if configuration.objects.len() > MAX_OBJECTS {
        return Err(too_large_error(dir));
    }
    let name = match (stated, name) {
        (Some((stated, at)), Some(name)) if stated != name => {
            return Err(Failure::Usage(format!("{at}: the configuration is named {stated:?}: omit --name")));
        }
        (Some((stated, _)), _) => stated,
        (None, _) if configuration.objects.is_empty() => return Err(usage("the files define no objects")),
        (None, Some(name)) => name.to_owned(),
        (None, None) => {
            return Err(usage(
                "the configuration has no name: add name = \"NAME\" at the top of a file, or pass --name",
            ));
        }
    };
    ApplyRun::check_name(&name).map_err(|invalid| Failure::Usage(format!("--{invalid}")))?;
    copy_denials_to_users(&mut configuration.objects);
    Ok(Configuration { name, ..configuration })
}

/// Lists in each user the apps that deny them access. The node receives the steps in batches, so a user's step cannot
/// read the apps' entries.
fn copy_denials_to_users(objects: &mut [ConfigurationObject]) {
    let mut denials = BTreeMap::<String, Vec<String>>::new();
    for app in objects.iter().filter(|object| object.kind == "app") {
        let denied = app.fields.as_ref().and_then(|fields| fields.get("denied")?.as_array());
        for user in denied.into_iter().flatten().filter_map(Value::as_str) {
            denials.entry(name::normalize_name(user)).or_default().push(app.name.clone());
        }
    }
    for user in objects.iter_mut().filter(|object| object.kind == "user") {
        if let (Some(apps), Some(fields)) = (denials.remove(&name::normalize_name(&user.name)), &mut user.fields) {
            fields.insert(DENIED_APPS_FIELD.to_owned(), json!(apps));
        }
    }
}

pub(super) fn too_large_error(dir: &Path) -> Failure {
    let limits = format!("{MAX_OBJECTS} objects or {} MiB", MAX_BODY_BYTES >> 20);
    Failure::Usage(format!("{}: the configuration exceeds {limits}: split it into several", dir.display()))
}

/// The .toml files below a directory, sorted. Hidden entries are skipped.
pub(super) fn list_toml_files(dir: &Path) -> Result<Vec<PathBuf>, Failure> {
    let (mut pending, mut files, mut entries, mut bytes) = (vec![dir.to_owned()], Vec::new(), 0, 0);
    let failed = |path: &Path, problem: std::io::Error| Failure::Usage(format!("{}: {problem}", path.display()));
    while let Some(directory) = pending.pop() {
        for entry in std::fs::read_dir(&directory).map_err(|problem| failed(&directory, problem))? {
            let entry = entry.map_err(|problem| failed(&directory, problem))?;
            let path = entry.path();
            if entry.file_name().as_encoded_bytes().starts_with(b".") {
                continue;
            }
            entries += 1;
            if entries > MAX_DIR_ENTRIES {
                return Err(Failure::Usage(format!("{}: contains more than {MAX_DIR_ENTRIES} files", dir.display())));
            }
            if path.is_dir() {
                pending.push(path);
            } else if path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("toml")) {
                // Skipping an unreadable file would disable its objects.
                let metadata = path.metadata().map_err(|problem| failed(&path, problem))?;
                if !metadata.is_file() {
                    return Err(Failure::Usage(format!("{}: not a regular file", path.display())));
                }
                bytes += metadata.len();
                files.push(path);
            } else if !path.exists() {
                // It may have led to a directory of files.
                return Err(Failure::Usage(format!("{}: broken symbolic link: repair or remove it", path.display())));
            }
        }
    }
    files.sort();
    if bytes > MAX_BODY_BYTES as u64 { Err(too_large_error(dir)) } else { Ok(files) }
}

/// The keys of each kind except settings, and those of the section `policies`.
fn known_keys() -> BTreeMap<&'static str, KnownKeys> {
    let keys = |schema: Value, further: &[&str], secrets: &[&str]| -> KnownKeys {
        let own = schema["properties"].as_object().into_iter().flat_map(Map::keys).map(String::as_str);
        let all = own.filter(|key| *key != "claim_types").chain(further.iter().chain(secrets).copied());
        all.map(|key| (key.to_owned(), secrets.contains(&key))).collect()
    };
    BTreeMap::from([
        ("scope", keys(schema_of::<Scope>(), &[], &[])),
        ("group", keys(schema_of::<Group>(), &[], &[])),
        ("user", keys(schema_of::<Profile>(), &["groups", "disabled"], &["password", "password_hash"])),
        ("app", keys(schema_of::<Client>(), &["for", "second_factor", "denied", METADATA_FIELD], &["client_secret"])),
        ("policies", keys(schema_of::<Policies>(), &Policies::FIXED, &[])),
    ])
}

/// The candidate that is most likely meant.
pub(super) fn closest_match<'a>(typed: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let typed = typed.to_lowercase();
    let score = |candidate: &str| match KEY_SYNONYMS.contains(&(typed.as_str(), candidate)) {
        true => 1.0,
        false => strsim::normalized_damerau_levenshtein(&typed, candidate),
    };
    let scored = candidates.map(|candidate| (score(candidate), candidate)).filter(|(score, _)| *score >= 0.6);
    scored.max_by(|one, other| one.0.total_cmp(&other.0)).map(|(_, candidate)| candidate)
}

fn unknown_name_message(what: &str, typed: &str, known: &[&str]) -> String {
    let typed: String = typed.chars().take(64).collect();
    match closest_match(&typed, known.iter().copied()) {
        Some(suggestion) => format!("unknown {what} {typed:?}; did you mean {suggestion}?"),
        None => format!("unknown {what} {typed:?}; use one of: {}", known.join(", ")),
    }
}

fn unknown_key_message((kind, name): (&str, &str), key: &str, value: &DeValue<'_>, keys: &KnownKeys) -> String {
    if let Some((.., remedy)) = UNSUPPORTED_KEYS.iter().find(|it| (it.0, it.1) == (kind, key)) {
        return format!("unknown key {key:?}; {remedy}");
    }
    let known: Vec<&str> = keys.keys().map(String::as_str).collect();
    if kind != "settings" && value.as_table().is_some() && closest_match(key, known.iter().copied()).is_none() {
        return format!("unknown key {key:?}; if the name contains a period, quote it: [{kind}s.\"{name}.{key}\"]");
    }
    unknown_name_message("key", key, &known)
}

/// `scope` is a list in commands, and space-separated text in the admin API. The files accept both.
fn join_scope_list(value: Value) -> Value {
    serde_json::from_value::<Vec<String>>(value.clone()).map_or(value, |scopes| json!(scopes.join(" ")))
}

impl ConfigurationReader<'_> {
    fn add_error(&mut self, at: &str, problem: &str) {
        if self.errors.len() < MAX_PROBLEMS {
            self.errors.push(printable(&format!("{at}: {problem}")));
        }
    }

    fn read_file(&mut self, path: &Path) {
        let text = match std::fs::read(path).map_err(|problem| problem.to_string()).and_then(|it| decode_text(&it)) {
            Ok(text) => text,
            Err(problem) => return self.add_error(&path.display().to_string(), &problem),
        };
        let line_starts = [0].into_iter().chain(text.match_indices('\n').map(|(offset, _)| offset + 1)).collect();
        let source = SourceFile { path, line_starts };
        let document = match parse_toml(&text) {
            Ok(document) => document,
            Err((offset, problem)) => return self.add_error(&source.location_at(offset), &problem),
        };
        for (key, value) in &document {
            let (at, key): (String, &str) = (source.location_at(key.span().start), key.get_ref());
            match TOP_LEVEL_TABLES.iter().find(|(table, _)| *table == key) {
                Some((_, kind)) => self.read_table(&source, kind, (key, ""), value),
                None if key == "name" => self.read_name(at, value.get_ref()),
                None => self.add_error(
                    &at,
                    &unknown_name_message(
                        "key",
                        key,
                        &[&["name"][..], &TOP_LEVEL_TABLES.map(|(table, _)| table)[..]].concat(),
                    ),
                ),
            }
        }
    }

    fn read_name(&mut self, at: String, value: &DeValue<'_>) {
        let name = value.as_str().unwrap_or_default();
        match (ApplyRun::check_name(name), self.name.clone()) {
            (Err(invalid), _) => self.add_error(&at, &invalid.to_string()),
            (_, Some((other, there))) if other != name => {
                self.add_error(
                    &at,
                    &format!("{there} names the configuration {other:?}: use one directory for each"),
                );
            }
            _ => self.name = Some((name.to_owned(), at)),
        }
    }

    /// Reads the objects in the table `path`, whose names begin with `prefix`.
    fn read_table(
        &mut self,
        source: &SourceFile<'_>,
        kind: &'static str,
        (path, prefix): (&str, &str),
        value: &Spanned<DeValue<'_>>,
    ) {
        let expected = format!("define each entry in a table of its own, such as [{path}.NAME]");
        let Some(table) = value.get_ref().as_table() else {
            return self.add_error(&source.location_at(value.span().start), &expected);
        };
        for (name, value) in table {
            let (offset, name) = (name.span().start, format!("{prefix}{}", name.get_ref()));
            match value.get_ref().as_table() {
                Some(_) if kind == "settings" && SectionName::PREFIXES.contains(&name.as_str()) => {
                    self.read_table(source, kind, (&format!("settings.{name}"), &format!("{name}.")), value);
                }
                Some(fields) => self.read_object(source, (kind, name), offset, fields),
                None => self.add_error(&source.location_at(offset), &expected),
            }
        }
    }

    fn read_object(
        &mut self,
        source: &SourceFile<'_>,
        id: (&'static str, String),
        offset: usize,
        table: &DeTable<'_>,
    ) {
        let (kind, name) = id.clone();
        if let Some(first) = self.seen.get(&id) {
            let first = self.configuration.locations[*first].field_location("");
            return self.add_error(
                &source.location_at(offset),
                &format!("{kind} {name} is already defined at {first}: remove one"),
            );
        }
        let section = SectionName::parse(&name).filter(|_| kind == "settings").map(|section| -> KnownKeys {
            settings::fields(&section).iter().map(|field| (field.key.to_owned(), field.is_secret)).collect()
        });
        let common = if kind == "settings" && name == "policies" { "policies" } else { kind };
        let Some(keys) = section.as_ref().or(self.keys.get(common)) else {
            return self.add_error(&source.location_at(offset), &unknown_name_message("section", &name, SECTIONS));
        };
        let file = source.path.display().to_string();
        let mut location = Location { file, line: source.line_number(offset), fields: BTreeMap::new() };
        let (mut fields, mut secrets, mut errors) = (Map::new(), BTreeMap::new(), Vec::new());
        for (key, value) in table {
            let (line, key) = (source.line_number(key.span().start), key.get_ref().to_string());
            location.fields.insert(key.clone(), line);
            let mut fail =
                |problem: String| errors.push((location.field_location(&key), format!("{kind} {name}: {problem}")));
            match (keys.get(&key), to_json(value.get_ref())) {
                (None, _) if self.errors.len() >= MAX_PROBLEMS => {}
                (None, _) => fail(unknown_key_message((kind, name.as_str()), &key, value.get_ref(), keys)),
                (_, None) => fail(format!("{key}: the number is out of range")),
                (Some(false), Some(value)) if key == "scope" => {
                    _ = fields.insert(key.clone(), join_scope_list(value))
                }
                (Some(false), Some(value)) => _ = fields.insert(key.clone(), value),
                (Some(true), Some(reference)) => match self.secrets.resolve_secret(&reference, source.path) {
                    Ok(secret) => _ = secrets.insert(key.clone(), secret),
                    Err(problem) => fail(format!("{key}: {problem}")),
                },
            }
        }
        let describes_app = ["redirect_uris", "grant_types"].iter().any(|key| fields.contains_key(*key));
        if kind == "app" && fields.contains_key("recipe") && !describes_app && protocol_from_fields(&fields).is_none()
        {
            let problem = "recipe only records how an app was added, and configures nothing: run `symbolon app add`, \
                           and copy the app from `symbolon export`";
            errors.push((location.field_location("recipe"), format!("{kind} {name}: {problem}")));
        }
        let at = location.field_location(METADATA_FIELD);
        match import_metadata_file(&mut fields, source.path) {
            Ok(warnings) => warnings.iter().for_each(|it| eprintln!("symbolon: warning: {at}: {}", printable(it))),
            Err(problem) => errors.push((at, format!("{kind} {name}: {METADATA_FIELD}: {problem}"))),
        }
        errors.iter().for_each(|(at, problem)| self.add_error(at, problem));
        self.seen.insert(id, self.configuration.objects.len());
        self.configuration.locations.push(location);
        let object =
            ConfigurationObject { kind: kind.into(), name, fields: Some(fields), secrets, current_name: None };
        self.configuration.objects.push(object);
    }
}

/// `None` if a number cannot be represented. A date becomes a string.
fn to_json(value: &DeValue<'_>) -> Option<Value> {
    Some(match value {
        DeValue::String(text) => Value::String(text.to_string()),
        DeValue::Integer(number) => match i64::from_str_radix(number.as_str(), number.radix()) {
            Ok(number) => json!(number),
            Err(_) => json!(u64::from_str_radix(number.as_str(), number.radix()).ok()?),
        },
        DeValue::Float(number) => Value::Number(serde_json::Number::from_f64(number.as_str().parse().ok()?)?),
        DeValue::Boolean(flag) => json!(flag),
        DeValue::Datetime(date) => json!(date.to_string()),
        DeValue::Array(items) => Value::Array(items.iter().map(|it| to_json(it.get_ref())).collect::<Option<_>>()?),
        DeValue::Table(table) => {
            let entries =
                table.iter().map(|(key, value)| Some((key.get_ref().to_string(), to_json(value.get_ref())?)));
            Value::Object(entries.collect::<Option<_>>()?)
        }
    })
}
