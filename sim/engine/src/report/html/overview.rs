//! Converts a run's strip and objects to the JSON that `overview.js`, `ring.js` and `grid.js` read.

use std::collections::BTreeMap;

use serde::Serialize;

use super::data::{StringId, StringTable};
use crate::history::{History, RunDetails};
use crate::report::strip::{NodeStatus, Picture, Strip};

/// The strip is laid out for a phone, for half of a desktop window, and for a whole one.
const PICTURE_WIDTHS: [f64; 3] = [350.0, 490.0, 980.0];

/// Time, the index of the node's group if the nodes disagree, and whether the node is not ready.
type AgreementData = (u64, Option<usize>, bool);

/// Time, node, state and version.
type ObjectChangeData = (u64, usize, StringId, Option<usize>);

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct OverviewData {
    summary: Vec<String>,
    pictures: [Picture; 3],
    axis: Vec<(u64, f64)>,
    /// The changes of each node.
    agreement: Vec<Vec<AgreementData>>,
    objects: BTreeMap<String, Vec<ObjectChangeData>>,
    main_objects: Vec<String>,
    main_moment: Option<u64>,
}

impl OverviewData {
    pub(super) fn new(history: &History, details: &RunDetails, texts: &mut StringTable) -> OverviewData {
        let mut objects = BTreeMap::new();
        for (name, changes) in &details.observations.objects {
            let changes = changes.iter().map(|it| (it.at_ms, it.node, texts.intern(&it.state), it.version));
            objects.insert(name.clone(), Vec::from_iter(changes));
        }

        let strip = Strip::new(history, details);
        OverviewData {
            summary: strip.summary(),
            pictures: PICTURE_WIDTHS.map(|width| strip.picture(width)),
            axis: strip.axis().knots,
            agreement: (0..history.nodes.len()).map(|node| agreement_changes(&strip, node)).collect(),
            objects,
            main_objects: strip.main_objects().into_iter().map(str::to_owned).collect(),
            main_moment: strip.main_moment_ms(),
        }
    }
}

fn agreement_changes(strip: &Strip<'_>, node: usize) -> Vec<AgreementData> {
    let phases = strip.phases.iter();
    let mut changes: Vec<AgreementData> = phases
        .map(|phase| (phase.start_ms, phase.group_of(node), phase.statuses[node] == NodeStatus::NotReady))
        .collect();
    changes.dedup_by_key(|(_, group, is_unready)| (*group, *is_unready));
    changes
}
