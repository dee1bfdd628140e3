//! A promise is a scenario that checks a statement of the manual, and that seeds splice into the mixed workload.
//!
//! Its file is a template: each seed chooses one value for every key of `[vary]`. In a spliced plan, the steps with
//! `at` are the surrounding workload, and all other entries belong to the promise.

use std::cmp::Reverse;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::write::inline_toml;
use super::{KeyedRng, Plan, PlanEntry, PlanItem, Span, is_default};

const VARY_RNG_KEY: u64 = 74;

/// The table `[promise]` of a plan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Promise {
    /// In a generated plan, the name of the promise's file, without its extension.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// The page below `docs/` that makes the promise, with an anchor.
    pub manual: String,
    /// A seed that always runs this promise: in turmoil mode if it is `turmoil-only`, and otherwise in core mode.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fixed_seed: Option<u64>,
    /// The IDs of the statements that the plan checks. The manual declares each as `<!-- id: NAME -->`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub covers: Vec<String>,
    /// The greatest number of members that a seed may add. No entry of the promise applies to them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub spare_nodes: u8,
    /// The longest time that a seed may add before each `heal`, so that the partition outlasts retention periods.
    #[serde(default, skip_serializing_if = "is_default")]
    pub longest_partition: Span,
    /// Whether the promise needs HTTP or the driver.
    #[serde(default, skip_serializing_if = "is_default")]
    pub turmoil_only: bool,
    /// `false` keeps the mixed workload out of the plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<bool>,
    /// Whether a seed has already added the workload. Only the simulator sets this.
    #[serde(default, skip_serializing_if = "is_default")]
    pub spliced: bool,
    /// The text of the file, unless the plan was already spliced.
    #[serde(skip)]
    pub(crate) template: Option<Arc<str>>,
}

impl Promise {
    /// The sentences that follow the description of a failed entry.
    pub(crate) fn citation(&self, story: &str) -> String {
        let file = self.id.as_ref().map(|id| format!(" (scenarios/promises/{id}.toml)"));
        format!(
            ". Broken promise{}, from docs/{}: {}",
            file.unwrap_or_default(),
            self.manual,
            story.replace('\n', " ")
        )
    }
}

impl Plan {
    /// Fills in what a promise's file may omit. The short timeouts keep the simulated time short.
    pub(super) fn complete_promise(&mut self, text: &str) {
        let Some(promise) = self.promise.as_mut().filter(|promise| !promise.spliced) else { return };
        promise.template = Some(text.into());
        self.gossip.heartbeat.get_or_insert(Span::from_ms(2_000));
        self.gossip.round_timeout.get_or_insert(Span::from_ms(1_000));
        self.gossip.max_clock_drift.get_or_insert(Span::from_ms(10_000));
    }

    /// Whether an entry belongs to a promise, and so must succeed even in a lenient plan.
    pub(crate) fn is_promised(&self, entry: &PlanEntry) -> bool {
        self.promise.is_some() && !matches!(&entry.what, PlanItem::Step(step) if step.at.is_some())
    }
}

/// Selects a value from each list of `[vary]`.
#[derive(Clone, Copy)]
pub(crate) enum Variation {
    /// The value at this position, or the last one.
    Position(usize),
    Seed(u64),
}

/// The length of the longest list of `[vary]`.
pub(crate) fn longest_variation(text: &str) -> usize {
    variations(text).values().filter_map(|values| Some(values.as_array()?.len())).max().unwrap_or(0)
}

/// The table `[vary]`. It is empty after a syntax error, which the plan's parser reports with its line.
fn variations(text: &str) -> toml::Table {
    #[derive(Deserialize)]
    struct Template {
        vary: toml::Table,
    }
    let template = text.contains("vary").then(|| toml::from_str::<Template>(text).ok());
    template.flatten().map(|template| template.vary).unwrap_or_default()
}

/// Replaces each `"$key"` and `"$key.field"` by the selected value of `[vary]`. Lines keep their numbers.
///
/// # Errors
/// A key of `[vary]` is not a list of values, or is never used.
pub(super) fn choose_variation(text: &str, variation: Variation) -> Result<String, String> {
    let mut choices = Vec::new();
    for (index, (key, values)) in (0..).zip(&variations(text)) {
        let values = values.as_array().filter(|values| !values.is_empty());
        let values = values.ok_or_else(|| format!("`vary.{key}` must be a list with at least one value"))?;
        if !text.contains(&format!("\"${key}")) {
            return Err(format!("`vary.{key}` is not used; refer to it as \"${key}\""));
        }
        let value = &values[match variation {
            Variation::Position(position) => position.min(values.len() - 1),
            Variation::Seed(seed) => KeyedRng::new(seed, VARY_RNG_KEY).at(index).below(values.len() as u64) as usize,
        }];
        let fields = value.as_table().into_iter().flatten();
        choices.extend(fields.map(|(field, value)| (format!("\"${key}.{field}\""), inline_toml(value))));
        choices.push((format!("\"${key}\""), inline_toml(value)));
    }
    // A chosen value can refer to another key.
    choices.sort_by_key(|(_, value)| Reverse(value.contains("\"$")));
    Ok(choices.iter().fold(text.to_owned(), |text, (reference, value)| text.replace(reference, value)))
}
