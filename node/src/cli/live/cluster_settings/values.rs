//! Converts the `KEY=VALUE` arguments and the preset of `symbolon settings` to the values of a section.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use symbolon_api::presets::{PRESETS, Preset};
use symbolon_core::state::SectionName;
use symbolon_server::config;
use symbolon_server::config::options::{self, OptionKind};
use symbolon_server::settings::{self, SectionField, UploadKind};

use crate::cli::live::edit::ReadMode;
use crate::cli::live::fields::FieldSchema;
use crate::cli::{Failure, prompt_for_password};

/// The largest image that is read. The node applies the exact limit, which is lower.
const MAX_IMAGE_BYTES: u64 = 128 << 10;
/// The value of a secret that is read from standard input.
const STDIN_PLACEHOLDER: &str = "-";

type SectionValues = BTreeMap<String, Value>;

/// The changes to a section, as they were typed.
#[derive(clap::Args)]
pub(in crate::cli) struct SectionChanges {
    /// Keys as KEY=VALUE. KEY=@FILE reads a certificate, a logo or a secret from a file, and KEY=- reads a secret from
    /// standard input or a prompt. Change a list with KEY+=VALUE or KEY-=VALUE. `KEY=` restores the default,
    /// except that `allowed_groups=` admits no one.
    #[arg(value_name = "KEY=VALUE")]
    arguments: Vec<String>,
    /// Start from the values of a preset. `symbolon settings presets` lists them.
    #[arg(long, value_name = "NAME")]
    preset: Option<String>,
}

/// One argument. `operator` is `=`, `+=` or `-=`.
struct KeyValueArgument<'a> {
    key: String,
    operator: &'static str,
    value: &'a str,
}

/// The keys of one section.
pub(super) struct SectionKeys(Vec<SectionField>);

impl SectionChanges {
    pub(super) fn is_empty(&self) -> bool {
        self.arguments.is_empty() && self.preset.is_none()
    }

    pub(super) fn find_preset(&self) -> Result<Option<&'static Preset>, Failure> {
        let unknown = |name: &str| {
            let names: Vec<&str> = PRESETS.iter().map(|preset| preset.name).collect();
            Failure::Usage(format!("unknown preset {name:?}; use one of {}", names.join(", ")))
        };
        self.preset.as_deref().map(|name| Preset::find(name).ok_or_else(|| unknown(name))).transpose()
    }

    /// Only `+=` and `-=` need the stored section.
    pub(super) fn read_mode(&self) -> ReadMode {
        let edits_list =
            |typed: &String| KeyValueArgument::parse(0, typed).is_ok_and(|argument| argument.operator != "=");
        if self.arguments.iter().any(edits_list) { ReadMode::Optional } else { ReadMode::Nothing }
    }

    /// Refuses to derive `allowed_groups` from a suspended provider's list, which has groups that were removed.
    pub(super) fn check_not_suspended(&self, section: &Value) -> Result<(), Failure> {
        let arguments = self.arguments.iter().filter_map(|typed| KeyValueArgument::parse(0, typed).ok());
        let operators = Vec::from_iter(arguments.filter(|it| it.key == "allowed_groups").map(|it| it.operator));
        if section["suspended"] == true && !operators.is_empty() && !operators.contains(&"=") {
            let problem =
                "conflicting changes have suspended this provider: set the whole list with allowed_groups=…";
            return Err(Failure::Failed(problem.into()));
        }
        Ok(())
    }

    /// The values to send to the node. Arguments take precedence over the preset. `inputs` caches files and secrets,
    /// so that a retry does not prompt again.
    pub(in crate::cli) fn resolve_values(
        &self,
        section: &str,
        stored: &Value,
        inputs: &mut SectionValues,
    ) -> Result<SectionValues, Failure> {
        let keys = SectionKeys::for_section(section)?;
        let arguments = self.arguments.iter().enumerate().map(|(index, typed)| KeyValueArgument::parse(index, typed));
        let mut arguments = arguments.collect::<Result<Vec<_>, _>>()?;
        let mut values = self.preset_values(section, &mut arguments)?;
        let (verbatim, parsed): (Vec<_>, Vec<_>) = arguments.iter().partition(|argument| {
            keys.find(&argument.key).is_some_and(|field| field.is_secret || field.upload.is_some())
        });
        let mut typed: Vec<String> = parsed.iter().map(|argument| keys.normalize_argument(argument)).collect();
        // `+=` and `-=` start from the list of the preset, the stored list or the default, unless an argument sets it.
        for field in keys.0.iter().filter(|field| field.kind == OptionKind::List) {
            let operators: Vec<_> = parsed.iter().filter(|it| it.key == field.key).map(|it| it.operator).collect();
            if !operators.is_empty() && !operators.contains(&"=") {
                let list = values.get(field.key).or(stored.get(field.key)).cloned();
                // An absent `allowed_groups` differs from an empty one, which admits no one.
                let default = if field.key == "allowed_groups" { Value::Null } else { field.default_value() };
                typed.push(format!("{}={}", field.key, list.unwrap_or(default)));
            }
        }
        values.extend(keys.parser().parse_new(&typed)?);
        let mut contents = SectionValues::new();
        for argument in verbatim {
            let field = keys.find(&argument.key).expect("only known keys are read verbatim");
            if argument.operator != "=" || contents.contains_key(field.key) {
                return Err(Failure::Usage(format!("{0} takes one value: use {0}=… once", field.key)));
            }
            let input = match inputs.remove(field.key) {
                Some(input) => input,
                None => read_content(field, argument.value)?.into(),
            };
            contents.insert(field.key.to_owned(), input);
        }
        inputs.clone_from(&contents);
        values.extend(contents);
        Ok(values)
    }

    /// The values of the preset, if there is one. Removes its parameter from the arguments.
    fn preset_values(
        &self,
        section: &str,
        arguments: &mut Vec<KeyValueArgument<'_>>,
    ) -> Result<SectionValues, Failure> {
        let Some(preset) = self.find_preset()? else { return Ok(SectionValues::new()) };
        if section.split('.').next() != Some(preset.section) {
            let expected = if preset.section == "upstream" { "upstream.NAME" } else { preset.section };
            return Err(Failure::Usage(format!("the preset {} is for the section {expected}", preset.name)));
        }
        let name = preset.parameter.map(|parameter| parameter.name);
        let position = arguments.iter().position(|argument| Some(argument.key.as_str()) == name);
        preset.values(position.map_or("", |position| arguments.remove(position).value)).map_err(Failure::Usage)
    }
}

impl KeyValueArgument<'_> {
    /// The error names the argument by its position, because its text could be a secret.
    fn parse(index: usize, typed: &str) -> Result<KeyValueArgument<'_>, Failure> {
        // Unlike other shells, cmd.exe does not strip single quotes.
        let typed = typed.strip_prefix('\'').and_then(|typed| typed.strip_suffix('\'')).unwrap_or(typed);
        let invalid =
            || Failure::Usage(format!("argument {} after the section is not of the form KEY=VALUE", index + 1));
        let (key, value) = typed.split_once('=').filter(|(key, _)| !key.is_empty()).ok_or_else(invalid)?;
        let (key, operator) = match (key.strip_suffix('+'), key.strip_suffix('-')) {
            (Some(key), _) => (key, "+="),
            (_, Some(key)) => (key, "-="),
            (None, None) => (key, "="),
        };
        Ok(KeyValueArgument { key: key.to_ascii_lowercase().replace('-', "_"), operator, value })
    }
}

impl SectionKeys {
    pub(super) fn for_section(section: &str) -> Result<SectionKeys, Failure> {
        if section == "policies" {
            return Ok(SectionKeys(options::all().filter_map(policy_field).collect()));
        }
        SectionName::parse(section).map(|name| SectionKeys(settings::fields(&name))).ok_or_else(|| {
            if let Some((kind @ ("webhook" | "scim"), name)) = section.split_once('.') {
                return Failure::Usage(format!(
                    "invalid {kind} name {name:?}: use 1 to 32 lowercase letters, digits or hyphens"
                ));
            }
            Failure::Usage(format!(
                "unknown section {section:?}: use mail, directory, pages, policies, accounts, lifetimes, backups, \
                 audit, keycloak, notifications, provisioning.APP, webhook.NAME, scim.NAME or upstream.NAME, where \
                 NAME consists of lowercase letters, digits and hyphens"
            ))
        })
    }

    /// The values that restore the defaults of these keys.
    pub(super) fn default_values(&self, keys: &[String]) -> Result<SectionValues, Failure> {
        if keys.iter().any(|key| key.contains('=')) {
            return Err(Failure::Usage(
                "unset takes keys without values; use `symbolon settings set` for values".into(),
            ));
        }
        let typed: Vec<String> = keys.iter().map(|key| format!("{key}=")).collect();
        Ok(self.parser().parse_new(&typed)?.into_iter().collect())
    }

    fn find(&self, key: &str) -> Option<&SectionField> {
        self.0.iter().find(|field| field.key == key)
    }

    /// The parser that all commands use for their fields.
    fn parser(&self) -> FieldSchema {
        let property = |field: &SectionField| {
            let kind = match field.kind {
                OptionKind::Flag => "boolean",
                OptionKind::Number { .. } => "integer",
                OptionKind::List => "array",
                OptionKind::Text | OptionKind::Path | OptionKind::Choice(_) => "string",
            };
            (field.key.to_owned(), json!({ "type": kind, "description": field.description }))
        };
        FieldSchema::from_schema(&json!({ "properties": self.0.iter().map(property).collect::<Map<_, _>>() }), &[])
    }

    /// The argument for the parser, with a list as JSON. Mappings and group names contain spaces, so only commas
    /// separate values. A distinguished name contains commas too, so it is never split.
    fn normalize_argument(&self, KeyValueArgument { key, operator, value }: &KeyValueArgument<'_>) -> String {
        let is_list = self.find(key).is_some_and(|field| field.kind == OptionKind::List);
        // Like `for=`, `allowed_groups=` admits no one.
        let restores_default = *value == "null" || value.is_empty() && key != "allowed_groups";
        if !is_list || value.trim_start().starts_with('[') || restores_default {
            return format!("{key}{operator}{value}");
        }
        let items: Vec<&str> = match key == "groups" && self.find("bind_dn").is_some() {
            true => vec![value.trim()],
            false => value.split(',').map(str::trim).filter(|item| !item.is_empty()).collect(),
        };
        format!("{key}{operator}{}", json!(items))
    }
}

fn policy_field(option: &options::ConfigOption) -> Option<SectionField> {
    let (key, default) = (option.key.strip_prefix("policies.")?, option.default.unwrap_or_default());
    Some(SectionField {
        key,
        kind: option.kind,
        default,
        is_secret: false,
        upload: None,
        types: &[],
        description: option.meaning,
    })
}

/// The value of a secret, a certificate or a logo: from a file, from standard input, or as it was typed.
fn read_content(field: &SectionField, typed: &str) -> Result<String, Failure> {
    let key = field.key;
    let content = match typed.strip_prefix('@') {
        Some(path) => {
            read_file(field, path).map_err(|problem| Failure::Usage(format!("{key}: {path}: {problem}")))?
        }
        None if field.is_secret && typed == STDIN_PLACEHOLDER => prompt_for_password(key)?.to_string(),
        None if !field.is_secret && std::path::Path::new(typed).is_file() => {
            return Err(Failure::Usage(format!("{key}: to use the contents of a file, write {key}=@{typed}")));
        }
        None => {
            if field.is_secret && !typed.is_empty() {
                eprintln!(
                    "symbolon: warning: a secret on the command line is visible in the shell history and the process \
                     list; use {key}=@FILE or {key}=- instead"
                );
            }
            return Ok(typed.to_owned());
        }
    };
    // An empty value would clear the key.
    match content.is_empty() {
        true => Err(Failure::Usage(format!("{key}: the input is empty; nothing was changed"))),
        false => Ok(content),
    }
}

fn read_file(field: &SectionField, path: &str) -> Result<String, String> {
    if !matches!(field.upload, Some(UploadKind::Image)) {
        return config::read_text(path.as_ref()).map_err(|problem| problem.to_string());
    }
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_IMAGE_BYTES + 1).read_to_end(&mut bytes));
    match read.map_err(|problem| problem.to_string())? as u64 > MAX_IMAGE_BYTES {
        true => Err("the image is too large: use one of at most 63 KiB".to_owned()),
        false => Ok(STANDARD.encode(bytes)),
    }
}

/// The help text that lists the keys of all sections.
pub(super) fn keys_help() -> String {
    let describe = |(section, title): (&str, &str)| {
        Some(SectionKeys::for_section(section).ok()?.parser().help().replacen(
            "Fields:",
            &format!("Keys of {title}:"),
            1,
        ))
    };
    let fixed = [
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
    ]
    .map(|section| (section, section));
    let named = [
        ("upstream.any", "upstream.NAME"),
        ("provisioning.any", "provisioning.APP"),
        ("webhook.any", "webhook.NAME"),
        ("scim.any", "scim.NAME"),
    ];
    fixed.into_iter().chain(named).filter_map(describe).collect::<Vec<_>>().join("\n")
}
