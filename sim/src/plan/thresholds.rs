//! Lower values for a node's internal thresholds, with which a small plan reaches the code for large or old data.

use std::num::{NonZeroU32, NonZeroUsize};

use serde::{Deserialize, Serialize};
use symbolon_core::config::Thresholds;

use super::Span;
use super::write::inline_toml;

/// The table `gossip.thresholds`. Each key overrides the field of [`Thresholds`] with the same name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case", default)]
pub struct ThresholdSettings {
    pub large_delta_cells: Option<NonZeroUsize>,
    pub delta_stall_timeout: Option<Span>,
    pub entry_bytes: Option<NonZeroUsize>,
    pub peer_requests: Option<NonZeroU32>,
    pub incarnations: Option<usize>,
    pub tombstone_batch: Option<NonZeroUsize>,
    pub deletion_marker_ttl: Option<Span>,
    pub cell_bytes: Option<NonZeroUsize>,
    pub part_marks: Option<NonZeroUsize>,
    pub epoch_digests: Option<NonZeroUsize>,
    pub wrapping_keys: Option<NonZeroUsize>,
    pub session_apps: Option<NonZeroUsize>,
}

impl ThresholdSettings {
    pub(crate) fn config(&self) -> Thresholds {
        let mut config = Thresholds::DEFAULT;
        config.large_delta_cells = self.large_delta_cells.map_or(config.large_delta_cells, NonZeroUsize::get);
        config.delta_stall_timeout = self.delta_stall_timeout.map_or(config.delta_stall_timeout, |span| span.0);
        config.entry_bytes = self.entry_bytes.map_or(config.entry_bytes, NonZeroUsize::get);
        config.peer_requests = self.peer_requests.map_or(config.peer_requests, NonZeroU32::get);
        config.incarnations = self.incarnations.unwrap_or(config.incarnations);
        config.tombstone_batch = self.tombstone_batch.map_or(config.tombstone_batch, NonZeroUsize::get);
        config.deletion_marker_ttl = self.deletion_marker_ttl.map_or(config.deletion_marker_ttl, |span| span.0);
        config.cell_bytes = self.cell_bytes.map_or(config.cell_bytes, NonZeroUsize::get);
        config.part_marks = self.part_marks.map_or(config.part_marks, NonZeroUsize::get);
        config.epoch_digests = self.epoch_digests.map_or(config.epoch_digests, NonZeroUsize::get);
        config.wrapping_keys = self.wrapping_keys.map_or(config.wrapping_keys, NonZeroUsize::get);
        config.session_apps = self.session_apps.map_or(config.session_apps, NonZeroUsize::get);
        config
    }

    /// Checks the ranges. An error has the dotted path of the key, and the problem.
    pub(crate) fn validate(&self) -> Result<(), (String, String)> {
        let config = self.config();
        let ranges = [
            ("large-delta-cells", config.large_delta_cells, 1, Thresholds::DEFAULT.large_delta_cells),
            ("incarnations", config.incarnations, 2, Thresholds::DEFAULT.incarnations),
            ("cell-bytes", config.cell_bytes, 1, Thresholds::DEFAULT.cell_bytes),
            ("part-marks", config.part_marks, 1, Thresholds::DEFAULT.part_marks),
            ("epoch-digests", config.epoch_digests, 1, Thresholds::DEFAULT.epoch_digests),
            ("wrapping-keys", config.wrapping_keys, 1, Thresholds::DEFAULT.wrapping_keys),
            ("session-apps", config.session_apps, 1, Thresholds::DEFAULT.session_apps),
        ];

        for (key, value, min, max) in ranges {
            if !(min..=max).contains(&value) {
                return Err((format!("gossip.thresholds.{key}"), format!("`{key}` must be from {min} to {max}")));
            }
        }
        Ok(())
    }

    /// A line for reports, unless all thresholds have their defaults.
    pub(crate) fn describe(&self) -> Option<String> {
        (*self != ThresholdSettings::default()).then(|| format!("thresholds overridden: {}", inline_toml(self)))
    }
}
