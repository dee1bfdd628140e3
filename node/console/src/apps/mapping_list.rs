//! The table of an app's or a scope's claim mappings, which `mapping-list.html` renders.

use std::collections::BTreeMap;

use symbolon_core::fault::Message;
use symbolon_core::state::{ClaimMapping, ClaimSource};
use symbolon_http::i18n::sentence::SafeHtml;

use super::mapping::{source_label, target_label, wire_name};
use super::mapping_owner::MappingOwner;
use crate::{Console, message_html};

pub(super) struct MappingList<'a> {
    /// The path of the form for one mapping.
    pub form_path: String,
    pub rows: Vec<MappingRow<'a>>,
    pub warnings: Vec<SafeHtml<'static>>,
    /// The sources that a new mapping can have, with their labels.
    pub sources: Vec<(String, SafeHtml<'a>)>,
}

pub(super) struct MappingRow<'a> {
    pub name: &'a str,
    pub claim: &'a str,
    pub source: SafeHtml<'a>,
    /// The attribute, property, client or constant.
    pub detail: &'a str,
    pub targets: SafeHtml<'a>,
    pub scope: Option<&'a str>,
}

impl<'a> MappingList<'a> {
    pub fn new(
        console: &'a Console,
        owner: MappingOwner<'_>,
        mappings: &'a BTreeMap<String, ClaimMapping>,
        warnings: &[Message],
    ) -> Self {
        let text = &console.app.text;
        let row = |(name, mapping): (&'a String, &'a ClaimMapping)| {
            let targets = mapping.source.targets().iter().filter(|target| mapping.applies_to(**target));
            MappingRow {
                name,
                claim: mapping.claim.as_deref().unwrap_or("aud"),
                source: source_label(text, mapping.source),
                detail: mapping.from.as_deref().or(mapping.value.as_deref()).unwrap_or_default(),
                targets: SafeHtml::join(targets.map(|target| target_label(text, *target)), ", "),
                scope: mapping.scope.as_deref(),
            }
        };

        let sources = ClaimSource::ALL.iter().filter(|source| owner.accepts_source(**source));
        MappingList {
            form_path: format!("{}/mapping", owner.list_path()),
            rows: mappings.iter().map(row).collect(),
            warnings: warnings.iter().map(|warning| message_html::render(text, warning)).collect(),
            sources: sources.map(|source| (wire_name(source), source_label(text, *source))).collect(),
        }
    }
}
