//! Fills in recipes: produces the client registrations for an app at its addresses, and the app's own settings.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::quote::{QuoteContext, Syntax};
use super::{Recipe, RecipeSetting, SettingCondition};

/// The configuration method that renders environment variables as lines of a Compose file.
const COMPOSE_METHOD: &str = "compose";
const ENV_METHOD: &str = "env";

/// The key under which a Compose file lists a service's environment variables.
const COMPOSE_ENVIRONMENT_KEY: &str = "environment:\n";

#[derive(Clone, Debug, Default)]
pub struct RenderContext {
    /// The values of the placeholders between `<<` and `>>`, by name.
    pub values: BTreeMap<String, String>,
    /// The chosen method of configuring the app. The default is the recipe's first method.
    pub way: Option<String>,
    /// Generates a new value for each `<<random>>`. If `None`, the value named `random` is used instead.
    pub draw: Option<fn() -> String>,
    /// Whether this server's certificate comes from a CA that apps do not trust by default.
    pub has_private_ca: bool,
}

/// A rendered setting, ready to be entered in the app.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FilledSetting {
    /// The file, page or shell in which the setting is entered.
    pub place: String,
    pub syntax: Syntax,
    pub text: String,
    /// For a settings page of the app: each form field, and the value to enter.
    pub fields: Vec<(String, String)>,
}

impl RenderContext {
    fn placeholder_value(&self, name: &str) -> Option<String> {
        match self.draw.filter(|_| name == "random") {
            Some(generate) => Some(generate()),
            None => self.values.get(name).cloned(),
        }
    }
}

impl Recipe {
    /// The alternative methods of configuring the app, the usual one first.
    pub fn config_methods(&self) -> Vec<&str> {
        let mut seen = BTreeSet::new();
        let named = self.setting.iter().filter_map(|setting| setting.way.as_deref());
        let mut methods: Vec<&str> = named.filter(|method| seen.insert(*method)).collect();
        if self.setting.iter().any(|setting| setting.syntax == Syntax::Env) {
            methods.push(COMPOSE_METHOD);
        }
        methods
    }

    /// The default configuration method; `None` if the recipe has only one, unnamed method.
    pub fn default_method(&self) -> Option<&str> {
        self.config_methods().into_iter().find(|method| *method != COMPOSE_METHOD)
    }

    /// Whether `method` is `env` in a recipe whose unnamed default method is already environment variables.
    fn is_implicit_env(&self, method: &str) -> bool {
        let methods = self.config_methods();
        method == ENV_METHOD && !methods.contains(&ENV_METHOD) && methods.contains(&COMPOSE_METHOD)
    }

    /// Checks that the recipe offers the chosen configuration method.
    ///
    /// # Errors
    /// A message that lists the available methods.
    pub fn check_method(&self, method: Option<&str>) -> Result<(), String> {
        let methods = self.config_methods();
        let Some(method) = method.filter(|method| !methods.contains(method) && !self.is_implicit_env(method)) else {
            return Ok(());
        };
        let known = if methods.is_empty() { "only the default".to_owned() } else { methods.join(", ") };
        Err(format!("settings for {} are not available as {method}; available formats: {known}", self.title))
    }

    /// The settings of the app.
    ///
    /// # Errors
    /// The recipe has no such configuration method, or a placeholder has no value.
    pub fn settings(&self, context: &RenderContext) -> Result<Vec<FilledSetting>, String> {
        self.check_method(context.way.as_deref())?;
        let chosen = match context.way.as_deref() {
            Some(COMPOSE_METHOD) => {
                let env_setting = self.setting.iter().find(|setting| setting.syntax == Syntax::Env);
                env_setting.and_then(|setting| setting.way.as_deref())
            }
            Some(method) if !self.is_implicit_env(method) => Some(method),
            Some(_) | None => self.default_method(),
        };
        let is_needed = |setting: &&RecipeSetting| {
            (setting.way.is_none() || setting.way.as_deref() == chosen)
                && (setting.when == SettingCondition::Always || context.has_private_ca)
        };
        let is_compose = context.way.as_deref() == Some(COMPOSE_METHOD);
        let needed = self.setting.iter().filter(is_needed);
        let mut all =
            needed.map(|setting| render_setting(setting, context, is_compose)).collect::<Result<Vec<_>, _>>()?;
        // A Compose service has only one `environment` key, to which further lines are added.
        for further in all.iter_mut().filter(|filled| filled.text.starts_with(COMPOSE_ENVIRONMENT_KEY)).skip(1) {
            further.text.drain(..COMPOSE_ENVIRONMENT_KEY.len());
        }
        Ok(all)
    }
}

impl Recipe {
    /// The app's URL that starts a sign-in; `None` if a link cannot start one.
    pub fn sign_in_url(&self, address: &str, values: &BTreeMap<String, String>) -> Option<String> {
        let path = substitute(&self.start, |name| values.get(name).cloned(), |_, value| value.to_owned()).ok()?;
        (!path.is_empty() && !address.is_empty()).then(|| format!("{address}{path}"))
    }

    /// Notes for the person who connects the app: on its existing accounts, other ways to sign in, limitations, how
    /// users lose a role, and how long leavers keep access.
    pub fn notes(&self, values: &BTreeMap<String, String>) -> Vec<String> {
        let all = [&self.accounts, &self.fallback].into_iter().chain(&self.limits).chain([&self.demotion_note]);
        let all = all.filter(|note| !note.is_empty());
        // A placeholder without a value is left as the recipe writes it.
        let value_of = |name: &str| values.get(name).cloned();
        all.map(|note| substitute(note, value_of, |_, value| value.to_owned()).unwrap_or_else(|_| note.clone()))
            .chain(self.leaver.clone().unwrap_or_default().notes())
            .collect()
    }
}

/// The clients to register for an app, each as its id suffix and its profile.
///
/// # Errors
/// A placeholder has no value.
pub fn registrations(
    recipe: &Recipe,
    addresses: &[String],
    values: &BTreeMap<String, String>,
) -> Result<Vec<(String, Map<String, Value>)>, String> {
    let plain = |text: &str| substitute(text, |name| values.get(name).cloned(), |_, value| value.to_owned());
    let first = addresses.first().map_or("", String::as_str);
    let is_path = |text: &str| text.is_empty() || text.starts_with('/');
    let filled = |(name, value): (&String, &Value)| {
        let value = match value {
            Value::String(text) if name.ends_with("_uri") && is_path(text) => {
                format!("{first}{}", plain(text)?).into()
            }
            Value::String(text) => plain(text)?.into(),
            Value::Array(items) => {
                let mut all = Vec::new();
                for item in items {
                    match item.as_str() {
                        Some(text) if name.ends_with("_uris") && is_path(text) => {
                            let path = plain(text)?;
                            all.extend(addresses.iter().map(|address| Value::from(format!("{address}{path}"))));
                        }
                        Some(text) => all.push(plain(text)?.into()),
                        None => all.push(item.clone()),
                    }
                }
                all.into()
            }
            other => other.clone(),
        };
        Ok((name.clone(), value))
    };
    let clients = recipe.client.iter();
    clients
        .map(|client| Ok((client.suffix.clone(), client.profile.iter().map(filled).collect::<Result<_, String>>()?)))
        .collect()
}

fn render_setting(
    setting: &RecipeSetting,
    context: &RenderContext,
    as_compose: bool,
) -> Result<FilledSetting, String> {
    let RecipeSetting { place, syntax, inner, text, fields, .. } = setting;
    let value_of = |name: &str| context.placeholder_value(name);
    let plain = |text: &str| substitute(text, value_of, |_, value| value.to_owned());
    let write = |line: &str, value: &str| quote_value(*syntax, *inner, line, value);
    let fields =
        fields.iter().map(|(label, value)| Ok((label.clone(), plain(value)?))).collect::<Result<_, String>>()?;
    let place = plain(place)?;
    if as_compose && *syntax == Syntax::Env {
        let mut lines = Vec::new();
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            let Some((name, value)) = line.split_once('=') else { continue };
            let value = substitute(value, value_of, |line, value| escape_in_variable(*inner, line, value))?;
            lines.push(format!("  {name}: {}", Value::from(value.replace('$', "$$"))));
        }
        return Ok(FilledSetting {
            place,
            syntax: Syntax::Yaml,
            text: COMPOSE_ENVIRONMENT_KEY.to_owned() + &lines.join("\n") + "\n",
            fields,
        });
    }

    let text = match syntax {
        Syntax::Env => {
            let lines = text.split('\n').map(|line| render_env_line(line, *inner, context));
            lines.collect::<Result<Vec<_>, _>>()?.join("\n")
        }
        _ => substitute(text, value_of, write)?,
    };
    Ok(FilledSetting { place, syntax: *syntax, text, fields })
}

/// Escapes a value for the syntax inside an environment variable, but not for the file that sets the variable.
fn escape_in_variable(inner: Option<Syntax>, line: &str, value: &str) -> String {
    match QuoteContext::at_end_of(line) {
        QuoteContext::Nothing => value.to_owned(),
        within => inner.unwrap_or(Syntax::Env).quote(value, within),
    }
}

/// Renders a line of an environment file. Parsers remove only quotes that enclose a variable's whole value.
fn render_env_line(line: &str, inner: Option<Syntax>, context: &RenderContext) -> Result<String, String> {
    let value_of = |name: &str| context.placeholder_value(name);
    let unquoted = line.split_once('=').filter(|(_, template)| !template.starts_with(['"', '\'']));
    let Some((name, template)) = unquoted else {
        return substitute(line, value_of, |line, value| quote_value(Syntax::Env, inner, line, value));
    };

    // `docker run --env-file` keeps all quotes, so they are added only if an inserted value requires them.
    let needs_quotes = Cell::new(false);
    let mut value = substitute(template, value_of, |line, value| {
        let escaped = escape_in_variable(inner, line, value);
        let is_special = match QuoteContext::at_end_of(line) {
            QuoteContext::Nothing => Syntax::Env.quote(value, QuoteContext::Nothing) != value,
            _ => escaped.contains(['#', '$', '\\']),
        };
        needs_quotes.set(needs_quotes.get() || is_special);
        escaped
    })?;
    if needs_quotes.get() {
        value = Syntax::Env.quote(&value, QuoteContext::Nothing);
    }

    let name = substitute(name, value_of, |_, value| value.to_owned())?;
    Ok(format!("{name}={value}"))
}

/// Quotes a value for insertion after `line`, the text of the line so far.
pub(super) fn quote_value(syntax: Syntax, inner: Option<Syntax>, line: &str, value: &str) -> String {
    let within = QuoteContext::at_end_of(line);
    // A certificate has several lines, and each is indented like the first.
    if value.contains('\n') {
        let indent: String = line.chars().take_while(|char| char.is_whitespace()).collect();
        return value.trim_end().replace('\n', &format!("\n{indent}"));
    }
    match inner {
        None => syntax.quote(value, within),
        Some(inner) => {
            let value = inner.quote(value, QuoteContext::Double);
            if matches!(syntax, Syntax::Env | Syntax::Ini | Syntax::Text) {
                value
            } else {
                syntax.quote(&value, within)
            }
        }
    }
}

/// Replaces each placeholder between `<<` and `>>` with its value. `write` formats the value, given the line so far.
pub(super) fn substitute(
    text: &str,
    value_of: impl Fn(&str) -> Option<String>,
    write: impl Fn(&str, &str) -> String,
) -> Result<String, String> {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    // The line without the inserted values: a value must not open or close quotes.
    let mut line = String::new();
    while let Some((before, name, after)) = next_placeholder(rest) {
        match before.rsplit_once('\n') {
            Some((_, last)) => line = last.to_owned(),
            None => line.push_str(before),
        }
        let value = value_of(name).ok_or_else(|| format!("the placeholder <<{name}>> has no value"))?;
        out.push_str(before);
        // Adjacent `<<random>>` placeholders form one key, so the key's stand-in text is written only once.
        if !(name == "random" && before.is_empty() && out.ends_with(&value)) {
            out.push_str(&write(&line, &value));
        }
        rest = after;
    }
    out.push_str(rest);
    Ok(out)
}

/// The next placeholder name between `<<` and `>>`, with the text before and after it.
pub(super) fn next_placeholder(text: &str) -> Option<(&str, &str, &str)> {
    let is_name = |name: &str| {
        let is_name_byte = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte);
        !name.is_empty() && name.bytes().all(is_name_byte)
    };
    let mut from = 0;
    while let Some(at) = text[from..].find("<<").map(|at| from + at) {
        match text[at + 2..].split_once(">>").filter(|(name, _)| is_name(name)) {
            Some((name, after)) => return Some((&text[..at], name, after)),
            None => from = at + 1,
        }
    }
    None
}
