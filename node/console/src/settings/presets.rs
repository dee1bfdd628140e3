//! The choice of a preset, which fills in the form of a provider or of the directory.

use std::collections::BTreeMap;

use serde_json::Value;
use symbolon_api::presets::{PRESETS, Preset};
use symbolon_http::i18n::Texts;
use symbolon_http::i18n::sentence::SafeHtml;

use crate::query_param;

/// A preset with its input field, if it has one.
pub(super) struct PresetCard<'a> {
    pub(super) preset: &'static Preset,
    pub(super) label: SafeHtml<'a>,
    pub(super) value: String,
    pub(super) problem: String,
}

/// The values of a preset for the parameter in a query string.
pub(super) fn preset_values(preset: &Preset, query: &str) -> Result<BTreeMap<String, Value>, String> {
    preset.values(&query_param(query, "parameter").unwrap_or_default())
}

/// The presets of a section. The one that the query string selects shows its input and its error.
pub(super) fn preset_cards<'a>(text: &'a Texts, section: &str, query: &str) -> Vec<PresetCard<'a>> {
    let card = |preset: &'static Preset| {
        let query = Some(query).filter(|query| query_param(query, "preset").as_deref() == Some(preset.name));
        let invalid = preset.parameter.filter(|_| query.is_some_and(|query| preset_values(preset, query).is_err()));
        let label = match preset.parameter.map(|parameter| parameter.name) {
            Some("tenant") => text.settings_provider.tenant(),
            Some("organization") => text.settings_provider.organization(),
            _ => text.settings_directory.domain(),
        };
        PresetCard {
            preset,
            label,
            value: query.and_then(|query| query_param(query, "parameter")).unwrap_or_default(),
            problem: invalid.map(|parameter| text.localize_text(parameter.problem).into_owned()).unwrap_or_default(),
        }
    };
    PRESETS.iter().filter(|preset| preset.section == section).map(card).collect()
}
