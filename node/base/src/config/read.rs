//! Parses the configuration. A single pass reports every problem, with its location and the expected form.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

use symbolon_core::characters::{SuspiciousChar, explain_name};
use toml::Spanned;
use toml::de::DeValue;
use zeroize::Zeroizing;

use super::options::{self, ConfigOption, OptionKind, OptionValue, find};
use super::suspect_characters::{self, CharSeverity};
use super::upstreams::{self, SECTION, UpstreamDraft};
use super::{ConfigProblem, IssuerLocation, ProblemLocation, ProxySettings, Settings, text_files};

/// The prefix of the environment variables that set options.
pub(crate) const ENV_PREFIX: &str = "SYMBOLON_";

/// Reads this program's variables from a systemd environment file. Each line is `NAME=value`, and the value may be
/// quoted.
pub fn parse_env_file(text: &str) -> BTreeMap<String, String> {
    let lines = text.lines().filter_map(|line| line.trim_ascii().split_once('='));
    let ours = lines.filter(|(name, _)| is_config_variable(name));
    ours.map(|(name, value)| (name.to_owned(), without_quotes(value.trim_ascii()).to_owned())).collect()
}

/// Whether an environment variable is meant for this program. An editor may have put an invisible character, such as a
/// byte order mark, before its name.
pub fn is_config_variable(name: &str) -> bool {
    name.chars().filter(char::is_ascii).take(ENV_PREFIX.len()).eq(ENV_PREFIX.chars())
}

fn without_quotes(value: &str) -> &str {
    let inner = |quote: char| value.strip_prefix(quote)?.strip_suffix(quote);
    inner('"').or_else(|| inner('\'')).unwrap_or(value)
}
/// The key of the option for the issuer URL.
const ISSUER_KEY: &str = "cluster.issuer";
/// Short aliases of environment variables, as (alias, full name), both without the prefix.
const VARIABLE_ALIASES: [(&str, &str); 1] = [("ISSUER", "CLUSTER__ISSUER")];
/// The least similarity between an unknown key and a suggested one, from 0 to 1.
const MIN_SIMILARITY: f64 = 0.75;
/// The longest configuration file, in bytes.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// Reads the file and applies the environment variables, which take precedence.
pub fn read(
    path: &Path,
    environment: impl IntoIterator<Item = (String, String)>,
) -> Result<Settings, Vec<ConfigProblem>> {
    let file_error = |message: String| {
        vec![ConfigProblem { place: ProblemLocation::File { path: path.to_owned(), line: None }, key: None, message }]
    };
    let length = std::fs::metadata(path).map_err(|e| file_error(format!("cannot be read: {e}")))?.len();
    if length > MAX_FILE_BYTES {
        return Err(file_error(format!("is larger than {MAX_FILE_BYTES} bytes")));
    }
    let bytes = Zeroizing::new(std::fs::read(path).map_err(|e| file_error(format!("cannot be read: {e}")))?);
    let text = text_files::decode(&bytes).map_err(|(line, message)| {
        vec![ConfigProblem {
            place: ProblemLocation::File { path: path.to_owned(), line: Some(line) },
            key: None,
            message,
        }]
    })?;
    let mut settings = parse_with(path, &text, environment, Path::exists)?;
    settings.notices.extend(suspect_characters::find_in_secret_files(&settings));
    Ok(settings)
}

/// Parses the text of the file at `path` and applies the environment variables, which take precedence.
pub fn parse(
    path: &Path,
    text: &str,
    environment: impl IntoIterator<Item = (String, String)>,
) -> Result<Settings, Vec<ConfigProblem>> {
    parse_with(path, text, environment, |_| true)
}

/// Compose files pass optional settings as empty variables, so an empty variable counts as unset if it would cause an
/// error. Otherwise it overrides the file, for example to clear a list.
fn parse_with(
    path: &Path,
    text: &str,
    environment: impl IntoIterator<Item = (String, String)>,
    exists: fn(&Path) -> bool,
) -> Result<Settings, Vec<ConfigProblem>> {
    let mut environment: Vec<(String, String)> = environment.into_iter().collect();
    // An empty path for these files would cause an error only when they are loaded.
    environment
        .retain(|(name, value)| !value.is_empty() || !["SYMBOLON_TLS__CERT", "SYMBOLON_TLS__KEY"].contains(&&**name));
    loop {
        let problems = match parse_once(path, text, &environment, exists) {
            Ok(settings) => return Ok(settings),
            Err(problems) => problems,
        };
        // Conflicts between options do not always name the variable, so each one is tested by omitting it.
        let causes_problem = |index: &usize| {
            let others = [&environment[..*index], &environment[index + 1..]].concat();
            let remaining = parse_once(path, text, &others, exists).err().unwrap_or_default();
            problems.iter().any(|problem| !remaining.contains(problem))
        };
        let found = (0..environment.len()).filter(|index| environment[*index].1.is_empty()).find(causes_problem);
        let Some(index) = found else { return Err(problems) };
        environment.remove(index);
    }
}

fn parse_once(
    path: &Path,
    text: &str,
    environment: &[(String, String)],
    exists: fn(&Path) -> bool,
) -> Result<Settings, Vec<ConfigProblem>> {
    let (problems, given, upstreams, settings) = (Vec::new(), Vec::new(), Vec::new(), Settings::blank());
    let mut reader = ConfigReader {
        path,
        text,
        path_exists: exists,
        problems,
        key_locations: given,
        upstreams,
        has_cluster_table: false,
        settings,
    };
    reader.apply_defaults();
    reader.read_file();
    // Variables arrive in any order, so providers are declared before their fields are set.
    environment.iter().for_each(|(variable, _)| reader.declare_upstream(variable));
    for (variable, value) in environment {
        reader.read_variable(variable.clone(), value);
    }
    reader.finish()
}

struct ConfigReader<'a> {
    path: &'a Path,
    text: &'a str,
    /// Whether a file or directory exists.
    path_exists: fn(&Path) -> bool,
    problems: Vec<ConfigProblem>,
    /// The places where keys were set. For each key the last one counts.
    key_locations: Vec<(&'static str, ProblemLocation)>,
    /// The upstream providers that were read so far.
    upstreams: Vec<UpstreamDraft>,
    /// Whether the file has a `[cluster]` table, even an empty one.
    has_cluster_table: bool,
    settings: Settings,
}

impl ConfigReader<'_> {
    fn apply_defaults(&mut self) {
        for option in options::all() {
            let Some(default) = option.default else { continue };
            option
                .kind
                .parse(default)
                .and_then(|given| self.set_option(option, given))
                .expect("the default of an option is right");
        }
    }

    fn read_file(&mut self) {
        match text_files::parse_toml(self.text) {
            Ok(table) => table.iter().for_each(|(name, value)| self.read_section(name, value)),
            Err((offset, message)) => {
                let location = self.location_of(offset..offset);
                self.problems.push(ConfigProblem { place: location, key: None, message });
            }
        }
    }

    fn read_section(&mut self, name: &Spanned<std::borrow::Cow<'_, str>>, value: &Spanned<DeValue<'_>>) {
        let section = name.get_ref();
        let known = options::all().any(|option| option.key.split_once('.').is_some_and(|(s, _)| s == section));
        match value.get_ref() {
            DeValue::Array(tables) if section == SECTION => {
                tables.iter().for_each(|table| self.read_upstream(name.span(), table));
            }
            DeValue::Table(table) if known => {
                self.has_cluster_table |= section == "cluster";
                for (key, value) in table {
                    self.read_entry(format!("{section}.{}", key.get_ref()), key.span(), value);
                }
            }
            _ => {
                let location = self.location_of(name.span());
                self.add_problem(location, section, unknown_key_message(section));
            }
        }
    }

    fn read_entry(&mut self, key: String, span: Range<usize>, value: &Spanned<DeValue<'_>>) {
        let location = self.location_of(span);
        let Some(option) = find(&key) else { return self.add_problem(location, &key, unknown_key_message(&key)) };
        let checked = option_value(option.kind, value.get_ref()).and_then(|given| self.set_option(option, given));
        match self.check_value(&location, &key, option.kind, value, checked) {
            Ok(()) => self.key_locations.push((option.key, location)),
            Err(message) => self.add_problem(location, &key, message),
        }
    }

    fn read_upstream(&mut self, span: Range<usize>, value: &Spanned<DeValue<'_>>) {
        let DeValue::Table(table) = value.get_ref() else {
            let location = self.location_of(span);
            return self.add_problem(
                location,
                SECTION,
                "expected a separate [[upstream]] table for each provider".to_owned(),
            );
        };
        // The span of a table under [[upstream]] begins with its header.
        let mut draft = UpstreamDraft::new(self.location_of(value.span()));
        for (key, value) in table {
            let (location, name) = (self.location_of(key.span()), format!("{SECTION}.{}", key.get_ref()));
            let field = upstreams::find_field(key.get_ref()).map_err(|message| explain_name(key.get_ref(), message));
            let set = field.and_then(|field| {
                let given = option_value(field.kind, value.get_ref());
                // The message must not repeat the value, which may be the secret itself.
                let given = if field.key == "client_secret" {
                    given.map_err(|_| "expected a string".to_owned())
                } else {
                    given
                };
                let outcome = given.and_then(|given| draft.set_field(field, given));
                self.check_value(&location, &name, field.kind, value, outcome)
            });
            if let Err(message) = set {
                self.add_problem(location, &name, message);
            }
        }
        self.upstreams.push(draft);
    }

    /// Defines a provider that is not in the file, if this variable sets its client ID. Other variables with an unknown
    /// name are probably misspelled, and are reported.
    fn declare_upstream(&mut self, variable: &str) {
        let name = variable.strip_prefix("SYMBOLON_UPSTREAM__").and_then(|rest| rest.strip_suffix("__CLIENT_ID"));
        let Some(name) = name.map(upstreams::provider_name_from_env) else { return };
        if self.upstreams.iter().all(|draft| draft.name() != name) {
            let location = ProblemLocation::Environment { variable: variable.to_owned() };
            let mut draft = UpstreamDraft::new(location.clone());
            match upstreams::find_field("name").and_then(|field| draft.set_field(field, OptionValue::Text(name))) {
                Ok(()) => self.upstreams.push(draft),
                Err(message) => self.add_problem(location, SECTION, message),
            }
        }
    }

    /// A field of one upstream provider, as in `SYMBOLON_UPSTREAM__WORK__CLIENT_SECRET`.
    fn read_upstream_variable(
        &mut self,
        location: &ProblemLocation,
        name: &str,
        field: &str,
        value: &str,
    ) -> Result<(), String> {
        let name = upstreams::provider_name_from_env(name);
        let draft = self.upstreams.iter_mut().find(|draft| draft.name() == name);
        let draft = draft.ok_or_else(|| format!("no [[upstream]] is named {name:?}"))?;
        let field = upstreams::find_field(&field.to_lowercase())?;
        let value = without_brackets(field.kind, value);
        let outcome = field.kind.parse(value).and_then(|given| draft.set_field(field, given));
        self.check_variable(location, &format!("{SECTION}.{}", field.key), field.kind, value, outcome)
    }

    fn read_variable(&mut self, variable: String, value: &str) {
        if ProxySettings::is_variable(&variable) {
            return self.settings.notices.extend(self.settings.proxies.set_variable(&variable, value).err());
        }
        if let Some(suspect) = SuspiciousChar::in_invalid_text(&variable).filter(|_| is_config_variable(&variable)) {
            let (location, message) =
                (ProblemLocation::Environment { variable }, format!("the name contains {suspect}"));
            return self.problems.push(ConfigProblem { place: location, key: None, message });
        }
        let Some(name) = variable.strip_prefix(ENV_PREFIX) else { return };
        let name = VARIABLE_ALIASES.iter().find(|(short, _)| *short == name).map_or(name, |(_, full)| full);
        let Some((section, key)) = name.split_once("__") else { return self.warn_if_misspelled(&variable, name) };
        let location = ProblemLocation::Environment { variable: variable.clone() };
        if let Some((name, field)) = key.split_once("__").filter(|_| section.eq_ignore_ascii_case(SECTION)) {
            if let Err(message) = self.read_upstream_variable(&location, name, field, value) {
                self.add_problem(location, SECTION, message);
            }
            return;
        }
        let key = format!("{section}.{key}").to_lowercase();
        if let Some(stored) = self.settings.link.set_secret(&key, value) {
            let stored = self.check_variable(&location, &key, OptionKind::Text, value, stored);
            return stored.unwrap_or_else(|message| self.add_problem(location, &key, message));
        }
        let Some(option) = find(&key) else { return self.add_problem(location, &key, unknown_key_message(&key)) };
        let before = self.settings.given.get(option.key).cloned();
        let other = self.key_locations.iter().find_map(|(given, location)| match location {
            ProblemLocation::Environment { variable } if *given == option.key => Some(variable.clone()),
            _ => None,
        });
        let value = without_brackets(option.kind, value);
        let outcome = option.kind.parse(value).and_then(|given| self.set_option(option, given));
        match self.check_variable(&location, &key, option.kind, value, outcome) {
            Ok(()) => self.key_locations.push((option.key, location)),
            Err(message) => return self.add_problem(location, &key, message),
        }
        // A variable and its alias may both be set, but only to the same value.
        if let Some(other) = other.filter(|_| self.settings.given.get(option.key) != before.as_ref()) {
            let location = ProblemLocation::Environment { variable };
            self.add_problem(location, &key, format!("conflicts with {other}: set only one of the two"));
        }
    }

    /// Adds a warning about a variable that would set an option if it had two underscores. Other unknown variables may have nothing to do with this
    /// server.
    fn warn_if_misspelled(&mut self, variable: &str, name: &str) {
        let is_intended = |option: &&ConfigOption| option.key.replace('.', "_").eq_ignore_ascii_case(name);
        if let Some((section, key)) = options::all().find(is_intended).and_then(|option| option.key.split_once('.')) {
            let suggestion = format!("{ENV_PREFIX}{section}__{key}").to_uppercase();
            self.settings
                .notices
                .push(format!("the environment variable {variable} is ignored; did you mean {suggestion}?"));
        }
    }

    /// Applies [`ConfigReader::report_suspicious_char`] to a value in the file.
    fn check_value(
        &mut self,
        location: &ProblemLocation,
        key: &str,
        kind: OptionKind,
        value: &Spanned<DeValue<'_>>,
        outcome: Result<(), String>,
    ) -> Result<(), String> {
        let strings: Vec<&str> = match value.get_ref() {
            DeValue::Array(items) => items.iter().filter_map(|item| item.get_ref().as_str()).collect(),
            other => other.as_str().into_iter().collect(),
        };
        let found =
            suspect_characters::find_in_value(key, kind, &strings, self.text.get(value.span()).unwrap_or_default());
        self.report_suspicious_char(location, key, found, outcome)
    }

    /// Applies [`ConfigReader::report_suspicious_char`] to the value of an environment variable.
    fn check_variable(
        &mut self,
        location: &ProblemLocation,
        key: &str,
        kind: OptionKind,
        value: &str,
        outcome: Result<(), String>,
    ) -> Result<(), String> {
        let list = (kind == OptionKind::List).then(|| kind.parse(value));
        let strings: Vec<&str> = match &list {
            Some(Ok(OptionValue::List(items))) => items.iter().map(String::as_str).collect(),
            _ => vec![value],
        };
        self.report_suspicious_char(
            location,
            key,
            suspect_characters::find_in_variable(key, kind, &strings, value),
            outcome,
        )
    }

    /// Names an unintended character in a value: as the cause if setting the option failed, and otherwise as an error or
    /// a warning of its own.
    fn report_suspicious_char(
        &mut self,
        location: &ProblemLocation,
        key: &str,
        found: Option<(SuspiciousChar, CharSeverity)>,
        outcome: Result<(), String>,
    ) -> Result<(), String> {
        let Some((suspect, severity)) = found else { return outcome };
        let message = format!("the value contains {suspect}");
        outcome.map_err(|problem| format!("{problem} ({message})"))?;
        match severity {
            CharSeverity::ErrorUnlessExists(path)
                if (self.path_exists)(&self.path.with_file_name("").join(&path)) =>
            {
                Ok(())
            }
            CharSeverity::Error | CharSeverity::ErrorUnlessExists(_) => Err(message),
            CharSeverity::Warning => {
                let warning = ConfigProblem { place: location.clone(), key: Some(key.to_owned()), message };
                self.settings.notices.push(warning.to_string());
                Ok(())
            }
        }
    }

    fn set_option(&mut self, option: &ConfigOption, given: OptionValue) -> Result<(), String> {
        (option.set)(&mut self.settings, given.clone())?;
        self.settings.given.insert(option.key, given);
        Ok(())
    }

    fn finish(mut self) -> Result<Settings, Vec<ConfigProblem>> {
        // An invalid option keeps its default, which could cause misleading conflicts.
        if self.problems.is_empty() {
            for (key, message) in self.settings.find_conflicts() {
                let location = self
                    .key_locations
                    .iter()
                    .rev()
                    .find(|(given, _)| *given == key)
                    .map(|(_, location)| location.clone());
                let location = location.unwrap_or(ProblemLocation::File { path: self.path.to_owned(), line: None });
                self.add_problem(location, key, message);
            }
            for draft in std::mem::take(&mut self.upstreams) {
                self.problems.extend(draft.add_to_settings(&mut self.settings));
            }
        }
        if !self.problems.is_empty() {
            return Err(self.problems);
        }
        self.settings.issuer_place = self.issuer_location();
        self.settings.resolve_paths(self.path.parent().unwrap_or(Path::new("")));
        self.settings.file = self.path.to_owned();
        Ok(self.settings)
    }

    fn issuer_location(&self) -> IssuerLocation {
        let is_in_file = |location: &ProblemLocation| matches!(location, ProblemLocation::File { .. });
        let places = || self.key_locations.iter().filter(|(key, _)| *key == ISSUER_KEY).map(|(_, location)| location);
        let variable = places().find_map(|location| match location {
            ProblemLocation::Environment { variable } => Some(variable.clone()),
            ProblemLocation::File { .. } => None,
        });
        IssuerLocation {
            file: std::path::absolute(self.path).unwrap_or_else(|_| self.path.to_owned()).display().to_string(),
            is_in_file: places().any(is_in_file),
            has_section: self.has_cluster_table,
            variable,
        }
    }

    fn add_problem(&mut self, location: ProblemLocation, key: &str, message: String) {
        self.problems.push(ConfigProblem { place: location, key: Some(key.to_owned()), message });
    }

    fn location_of(&self, span: Range<usize>) -> ProblemLocation {
        let line = text_files::line_at(self.text.as_bytes(), span.start);
        ProblemLocation::File { path: self.path.to_owned(), line: Some(line) }
    }
}

/// Removes the brackets of a list that is not JSON, such as `[a, b]`, so that they do not become part of its items.
fn without_brackets(kind: OptionKind, value: &str) -> &str {
    let inner = value.trim().strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    inner.filter(|_| kind == OptionKind::List && serde_json::from_str::<Vec<String>>(value).is_err()).unwrap_or(value)
}

fn option_value(kind: OptionKind, value: &DeValue<'_>) -> Result<OptionValue, String> {
    match value {
        DeValue::String(text) => kind.check(OptionValue::Text(text.to_string())),
        DeValue::Boolean(flag) => kind.check(OptionValue::Flag(*flag)),
        DeValue::Integer(digits) => u64::from_str_radix(digits.as_str(), digits.radix())
            .map_err(|_| kind.mismatch_message(digits.as_str()))
            .and_then(|number| kind.check(OptionValue::Number(number))),
        DeValue::Array(items) => {
            let texts: Option<Vec<String>> =
                items.iter().map(|item| item.get_ref().as_str().map(str::to_owned)).collect();
            kind.check(OptionValue::List(
                texts.ok_or_else(|| kind.mismatch_message("an array with non-string values"))?,
            ))
        }
        DeValue::Float(_) | DeValue::Datetime(_) | DeValue::Table(_) => {
            Err(kind.mismatch_message(format!("a {}", value.type_str())))
        }
    }
}

fn unknown_key_message(key: &str) -> String {
    if let Some(suspect) = SuspiciousChar::in_invalid_text(key) {
        return format!("unknown key: it contains {suspect}");
    }
    let sections = options::all().filter_map(|option| option.key.split_once('.')).map(|(section, _)| section);
    let keys = options::all().map(|option| option.key);
    let candidates: Vec<&str> = if key.contains('.') { keys.collect() } else { sections.chain(keys).collect() };
    let similarity = |candidate: &str| {
        let full = strsim::jaro_winkler(key, candidate);
        let last = |key: &str| key.rsplit('.').next().unwrap_or_default().to_owned();
        // A valid key in the wrong section is the best suggestion.
        let tail = if last(key) == last(candidate) { 1.0 } else { 0.0 };
        f64::max(full, tail)
    };
    let nearest = candidates.into_iter().map(|candidate| (similarity(candidate), candidate));
    match nearest.max_by(|a, b| a.0.total_cmp(&b.0)).filter(|(similarity, _)| *similarity >= MIN_SIMILARITY) {
        Some((_, candidate)) => format!("unknown key; did you mean {candidate}?"),
        None => "unknown key; run `symbolon config docs` to list the valid keys".to_owned(),
    }
}
