//! Prints the output of `symbolon settings`: sections, warnings, test results and presets.

use serde_json::{Map, Value, json};
use symbolon_api::presets::{PRESETS, Preset};
use symbolon_api::settings::{SettingsList, SettingsSection, SettingsTestResult};

use crate::cli::Failure;
use crate::cli::live::connection::RemoteNode;
use crate::cli::live::show::{self, field};
use crate::cli::reply::Reply;

pub(super) fn print_sections(node: &RemoteNode, reply: &Reply) -> Result<(), Failure> {
    let SettingsList { sections, .. } = reply.decode()?;
    if node.json {
        return show::json(&reply.json["sections"]);
    }
    let row = |section: &SettingsSection| {
        let keys: Vec<&String> = section.values.keys().chain(&section.secrets).collect();
        json!({ "section": section.section, "source": section.source, "keys": keys })
    };
    show::table(&[field("section"), field("source"), field("keys")], &sections.iter().map(row).collect::<Vec<_>>())?;
    sections.iter().for_each(print_warnings);
    Ok(())
}

pub(super) async fn print_section(node: &RemoteNode, reply: &Reply) -> Result<(), Failure> {
    let section: SettingsSection = reply.decode()?;
    if node.json {
        return show::json(&reply.json);
    }
    let mut shown = Map::new();
    for (key, value) in &section.values {
        let value = match (key.as_str(), value) {
            ("ca" | "logo" | "dark_logo" | "background", _) => json!("(set; --json prints it)"),
            // Distinguished names contain commas.
            ("groups", Value::Array(_)) => json!(value.to_string()),
            _ => value.clone(),
        };
        shown.insert(key.clone(), value);
    }
    shown.extend(section.secrets.iter().map(|key| (key.clone(), json!("(secret)"))));
    show::line(&show::printable(&format!("{} (source: {})", section.section, section.source)))?;
    show::fields(&shown.into())?;
    print_warnings(&section);
    print_redirect_uri(node, &section.section).await
}

/// Prints a section's warnings on standard error.
pub(super) fn print_warnings(section: &SettingsSection) {
    for warning in &section.warnings {
        eprintln!("symbolon: warning: {}", show::printable(&format!("{}: {warning}", section.section)));
    }
}

/// Prints what remains to be done after a section was saved.
pub(super) async fn print_next_steps(
    node: &RemoteNode,
    section: &str,
    preset: Option<&Preset>,
) -> Result<(), Failure> {
    if node.json {
        return Ok(());
    }
    print_redirect_uri(node, section).await?;
    if let Some(app) = section.strip_prefix("provisioning.") {
        show::line(&show::printable(&format!("To review what will be sent: symbolon provisioning status {app}")))?;
    }
    let Some(preset) = preset else { return Ok(()) };
    preset.hints.iter().try_for_each(|hint| show::line(&format!("* {hint}")))?;
    show::line(&format!("* To test the section on every node: symbolon settings test {section}"))
}

/// Prints the redirect URI if the section is a provider.
async fn print_redirect_uri(node: &RemoteNode, section: &str) -> Result<(), Failure> {
    let Some(name) = section.strip_prefix("upstream.") else { return Ok(()) };
    let metadata: Value = node.get("/.well-known/openid-configuration").await?;
    let issuer = metadata["issuer"].as_str().unwrap_or_default().trim_end_matches('/');
    show::line(&show::printable(&format!(
        "Redirect URI to register at the provider: {issuer}/ui/upstream/{name}/back"
    )))
}

pub(super) fn print_test_result(result: &SettingsTestResult) -> Result<(), Failure> {
    let mut rows = Vec::new();
    for node in &result.nodes {
        let mut lines = node.detail.lines();
        rows.push(json!({ "node": node.node, "status": node.status, "detail": lines.next() }));
        rows.extend(lines.map(|line| json!({ "node": "", "status": "", "detail": line })));
    }
    show::table(&[field("node"), field("status"), field("detail")], &rows)?;
    for warning in result.warnings.iter().chain(result.deletion.as_ref().map(|deletion| &deletion.message)) {
        eprintln!("symbolon: warning: {}", show::printable(warning));
    }
    Ok(())
}

/// Lists the presets. This needs no node.
pub(in crate::cli::live) fn print_presets(is_json: bool) -> Result<(), Failure> {
    if is_json {
        let describe = |preset: &Preset| {
            json!({
                "name": preset.name,
                "title": preset.title,
                "section": preset.section,
                "parameter": preset.parameter.map(|parameter| parameter.name),
                "required_keys": preset.required_keys,
                "hints": preset.hints,
            })
        };
        return show::json(&PRESETS.iter().map(describe).collect());
    }
    for preset in PRESETS {
        let section = match preset.section {
            "upstream" => format!("upstream.{}", preset.name),
            other => other.to_owned(),
        };
        let mut words = vec![format!("symbolon settings set {section} --preset {}", preset.name)];
        words.extend(preset.parameter.map(|parameter| format!("{}={}", parameter.name, parameter.example)));
        words.extend(preset.required_keys.iter().map(|key| match *key {
            "client_id" => "client_id=ID".to_owned(),
            secret => format!("{secret}=-"),
        }));
        words.extend((preset.name == "entra").then(|| "allowed_groups=GROUP-OBJECT-ID".to_owned()));
        show::line(&format!("{}\n  {}", preset.title, words.join(" ")))?;
        preset.hints.iter().try_for_each(|hint| show::line(&format!("  * {hint}")))?;
        show::line("")?;
    }
    Ok(())
}
