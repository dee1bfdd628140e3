//! Parses the files of an export, and selects one realm.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use serde_json::error::Category;
use symbolon_api::import::Note;

use super::model::{BoundedList, Realm, TOO_MANY_ENTRIES_ERROR, User};
use crate::{InputFile, MAX_BYTES, MAX_ERRORS, MAX_USERS, note_at, sniff, text};

/// The realm that contains Keycloak's own administrators.
pub(crate) const MASTER_REALM: &str = "master";
const MAX_REALM_NAME_BYTES: usize = 64;
/// The endings of the keys whose values are booleans or numbers.
#[rustfmt::skip]
const TYPED_KEY_ENDINGS: [&str; 13] = [
    "enabled", "Enabled", "Allowed", "Required", "Verified", "Only", "publicClient", "temporary", "verifyEmail",
    "Lifespan", "Iterations", "Digits", "Period",
];
const EXPORT_HINT: &str = "export the realm with `kc.sh export --realm NAME --dir DIRECTORY`";

/// One realm, with the users from all of its files.
pub struct Export<'a> {
    pub name: String,
    /// The name of the realm file.
    pub file: &'a str,
    /// The realm, without its users.
    pub realm: Realm,
    /// The users, by file.
    pub users: Vec<(&'a str, Vec<User>)>,
    /// The other realms in the files.
    pub others: Vec<String>,
}

impl Export<'_> {
    pub fn all_users(&self) -> impl Iterator<Item = &User> {
        self.users.iter().flat_map(|(_, users)| users)
    }

    /// The users of service accounts, by client ID.
    pub(crate) fn service_accounts(&self) -> BTreeMap<&str, &User> {
        self.all_users().filter_map(|user| Some((user.service_account_client_id.as_deref()?, user))).collect()
    }

    /// The realm's name, limited to the characters and the length that a node serves.
    pub(crate) fn url_name(&self) -> String {
        let plain = |char: char| if char.is_ascii_alphanumeric() || "._~".contains(char) { char } else { '-' };
        self.name.chars().take(MAX_REALM_NAME_BYTES).map(plain).collect()
    }
}

pub fn load<'a>(files: &'a [InputFile], wanted: Option<&str>) -> Result<Export<'a>, Vec<Note>> {
    let first = files.first().map_or("", |file| file.name.as_str());
    if files.iter().map(|file| file.bytes.len()).sum::<usize>() > MAX_BYTES {
        let message = format!("the files are larger than {} MiB: export only one realm", MAX_BYTES >> 20);
        return Err(vec![note_at(first, message)]);
    }
    let (mut documents, mut errors) = (Vec::new(), Vec::new());
    for file in files.iter().filter(|file| !is_hidden(file)) {
        match parse(file) {
            Ok(realms) => documents.extend(realms.into_iter().map(|realm| (file.name.as_str(), realm))),
            Err(error) => errors.push(error),
        }
        if errors.len() == MAX_ERRORS {
            break;
        }
    }
    if !errors.is_empty() {
        return Err(errors);
    }
    let mut names: BTreeSet<String> = documents.iter().filter_map(|(_, realm)| realm.realm.clone()).collect();
    let name = choose_realm(&names, wanted).map_err(|message| vec![note_at(first, message)])?;
    names.remove(&name);
    documents.retain(|(_, realm)| realm.realm.as_ref() == Some(&name));
    combine_documents(name, documents, names).map_err(|error| vec![error])
}

/// Whether a file manager may have added the file to the directory, as with `.DS_Store`.
fn is_hidden(file: &InputFile) -> bool {
    let name = file.name.rsplit(['/', '\\']).next().unwrap_or_default();
    (name.starts_with('.') || sniff::is_system_file(name)) && !file.bytes.starts_with(b"{")
}

fn parse(file: &InputFile) -> Result<Vec<Realm>, Note> {
    let wrong =
        |what: &str| note_at(&file.name, format!("this is {what}, not a Keycloak realm export: {EXPORT_HINT}"));
    if let Some(problem) = sniff::archive_error(&file.bytes) {
        return Err(note_at(&file.name, problem));
    }
    let text = text::decode(file)?;
    let realms = match text.trim_start().as_bytes().first() {
        Some(b'{') => serde_json::from_str(&text).map(|realm| vec![realm]),
        Some(b'[') => serde_json::from_str(&text).map(|realms: BoundedList<Realm>| realms.0),
        _ => return Err(wrong(describe_content(&text))),
    };
    let realms = realms.or_else(|error| parse_leniently(file, &text, &error))?;
    match realms.iter().find(|realm| realm.realm.as_deref().is_none_or(str::is_empty)) {
        Some(realm) if realm.client_id.is_some() => Err(wrong("the export of a client")),
        Some(_) => Err(wrong("JSON without the field \"realm\"")),
        None => Ok(realms),
    }
}

/// Keycloak uses the last value of a repeated key, and accepts booleans and numbers in quotes. Only a file that needs
/// this is loaded as a JSON tree, which takes more memory.
fn parse_leniently(file: &InputFile, text: &str, error: &serde_json::Error) -> Result<Vec<Realm>, Note> {
    let cause = classify_data_error(error);
    if !error.is_data() || cause == DataError::TooManyEntries {
        return Err(json_error(file, error));
    }
    let mut tree: Value = serde_json::from_str(text).map_err(|error| json_error(file, &error))?;
    unquote("", &mut tree);
    let tree = if tree.is_array() { tree } else { Value::Array(vec![tree]) };
    let BoundedList::<Realm>(mut realms) = serde_json::from_value(tree).map_err(|_| json_error(file, error))?;
    realms.iter_mut().for_each(|realm| realm.repeats_key = cause == DataError::RepeatedKey);
    Ok(realms)
}

/// The JSON parser limits the depth of the recursion.
fn unquote(key: &str, value: &mut Value) {
    match value {
        _ if matches!(key, "attributes" | "config") => {}
        Value::Object(fields) => fields.iter_mut().for_each(|(key, value)| unquote(key, value)),
        Value::Array(values) => values.iter_mut().for_each(|value| unquote("", value)),
        Value::String(text) if TYPED_KEY_ENDINGS.iter().any(|ending| key.ends_with(ending)) => {
            if let Ok(typed @ (Value::Bool(_) | Value::Number(_))) = serde_json::from_str(text) {
                *value = typed;
            }
        }
        _ => {}
    }
}

fn describe_content(text: &str) -> &'static str {
    let line = text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'));
    match line {
        None => "an empty file",
        Some(line) if line.starts_with('<') => "XML or HTML",
        Some(line) if line.starts_with("dn:") || line == "version: 1" => "an LDIF file",
        Some(line) if line == "---" || line.ends_with(':') || line.contains(": ") => "a YAML file",
        Some(line) if line.contains(":$") || line.contains(":{") => "an htpasswd file",
        Some(line) if line.contains([',', ';', '\t']) => "a CSV file",
        Some(_) => "plain text",
    }
}

/// Why well-formed JSON is not a realm.
#[derive(PartialEq, Eq)]
enum DataError {
    TooManyEntries,
    RepeatedKey,
    Other,
}

/// `serde_json` reduces every data error to text, including those of our own deserializers.
fn classify_data_error(error: &serde_json::Error) -> DataError {
    match error.to_string() {
        text if text.starts_with(TOO_MANY_ENTRIES_ERROR) => DataError::TooManyEntries,
        text if text.starts_with("duplicate field") => DataError::RepeatedKey,
        _ => DataError::Other,
    }
}

/// The parser's own message is not used, because it can quote a secret.
fn json_error(file: &InputFile, error: &serde_json::Error) -> Note {
    let location = format!("{}, line {}, column {}", file.name, error.line(), error.column());
    let message = match error.classify() {
        Category::Data => match classify_data_error(error) {
            DataError::TooManyEntries => too_many_entries_message(),
            DataError::RepeatedKey => "this key is repeated: remove one".to_owned(),
            DataError::Other => format!("this value is not valid in a Keycloak realm export: {EXPORT_HINT}"),
        },
        Category::Eof => "the file is incomplete: export or copy it again".to_owned(),
        Category::Syntax | Category::Io => "the file is not valid JSON: correct it, or export it again".to_owned(),
    };
    note_at(location, message)
}

fn too_many_entries_message() -> String {
    format!("an import is limited to {MAX_USERS} users, and to as many entries in any other list")
}

fn choose_realm(names: &BTreeSet<String>, wanted: Option<&str>) -> Result<String, String> {
    let all = Vec::from_iter(names.iter().map(String::as_str));
    let ordinary = Vec::from_iter(all.iter().copied().filter(|name| *name != MASTER_REALM));
    match (wanted, all.as_slice(), ordinary.as_slice()) {
        (_, [], _) => Err(format!("the files contain no realm: {EXPORT_HINT}")),
        (Some(name), ..) if names.contains(name) => Ok(name.to_owned()),
        (Some(name), ..) => Err(format!("there is no realm {name:?}: set --realm to one of: {}", all.join(", "))),
        (None, [name], _) | (None, _, [name]) => Ok((*name).to_owned()),
        (None, ..) => Err(format!("the files contain several realms: set --realm to one of: {}", all.join(", "))),
    }
}

fn combine_documents(
    name: String,
    documents: Vec<(&str, Realm)>,
    others: BTreeSet<String>,
) -> Result<Export<'_>, Note> {
    let (mut main, mut users, mut count) = (None, Vec::new(), 0);
    let is_only_file = documents.len() == 1;
    for (file, mut realm) in documents {
        let stands_alone = is_only_file && realm.listed_clients.is_some();
        realm.clients = realm.listed_clients.take().unwrap_or_default();
        let mut list = std::mem::take(&mut realm.users.0);
        list.extend(std::mem::take(&mut realm.federated_users.0).into_iter().map(complete_federated_user));
        count += list.len();
        if count > MAX_USERS {
            return Err(note_at(file, too_many_entries_message()));
        }
        users.push((file, list));
        let is_main = stands_alone || realm.id.is_some() || realm.enabled.is_some() || realm.roles.is_some();
        if (is_main || !realm.clients.is_empty() || !realm.groups.is_empty())
            && let Some((other, _)) = main.replace((file, realm))
        {
            return Err(note_at(file, format!("{other} also contains the realm {name:?}: import only one export")));
        }
    }
    let Some((file, realm)) = main else {
        let message = format!("this file has only users: also pass {name}-realm.json, or the whole directory");
        return Err(note_at(users.first().map_or("", |(file, _)| file), message));
    };
    Ok(Export { name, file, realm, users, others: others.into_iter().collect() })
}

/// Completes a user who exists only in an external store, and whose ID is `f:PROVIDER:USERNAME`.
fn complete_federated_user(mut user: User) -> User {
    let external = user.id.as_deref().and_then(|id| id.splitn(3, ':').nth(2));
    user.username = user.username.or(external.map(str::to_owned));
    user.federation_link.get_or_insert_default();
    user.enabled.get_or_insert(!user.attributes.all_values("ENABLED").iter().any(|value| value == "false"));
    user
}
