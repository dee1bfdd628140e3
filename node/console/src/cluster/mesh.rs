//! The overview's diagram: the nodes on a circle with their statuses, and this node's connections to its peers.

use std::f64::consts::TAU;

use askama::Template;
use symbolon_api::health::Health;
use symbolon_http::i18n::Texts;

use super::render::NodeRow;
use super::status::StatusBadge;

/// The maximum number of nodes in the diagram. The table always lists all nodes.
pub(super) const MAX_DIAGRAM_NODES: usize = 12;
/// The maximum number of nodes whose status labels fit into the diagram. With more, it shows only the icons.
const MAX_LABELED_NODES: usize = 6;
/// How many characters of a node's name fit into the diagram.
const MAX_NAME_CHARS: usize = 16;
/// The center of the diagram, and the distance of the nodes from it.
const CENTER: (f64, f64) = (130.0, 124.0);
const RADIUS: f64 = 78.0;
/// The distance between the baselines of a node's name and its status.
const LINE_HEIGHT: f64 = 13.0;

#[derive(Template)]
#[template(path = "console/cluster/mesh.html")]
pub(super) struct MeshDiagram<'a> {
    label: String,
    /// The position of this node, where all lines start. It has no data on connections between other nodes.
    own: Point,
    nodes: Vec<NodeMarker<'a>>,
    has_words: bool,
}

/// SVG coordinates.
#[derive(Clone)]
struct Point {
    x: String,
    y: String,
}

struct NodeMarker<'a> {
    status: &'a StatusBadge,
    is_self: bool,
    at: Point,
    name: String,
    name_y: String,
    word_y: String,
}

impl<'a> MeshDiagram<'a> {
    /// Lays out the diagram. `None` for a single node, and for more than [`MAX_DIAGRAM_NODES`].
    pub(super) fn new(text: &Texts, rows: &'a [NodeRow]) -> Option<MeshDiagram<'a>> {
        if !(2..=MAX_DIAGRAM_NODES).contains(&rows.len()) {
            return None;
        }
        let has_words = rows.len() <= MAX_LABELED_NODES;
        // The first node is at the top.
        let angle = |index: usize| index as f64 * TAU / rows.len() as f64 - TAU / 4.0;
        let nodes: Vec<NodeMarker<'a>> =
            rows.iter().enumerate().map(|(index, row)| NodeMarker::new(row, angle(index), has_words)).collect();
        let own = rows.iter().position(|row| row.is_self)?;
        let reachable = nodes.iter().filter(|node| !node.is_self && node.is_reachable()).count();
        let label = text.cluster.links(&rows[own].name, reachable, rows.len() - 1).to_plain_text();
        Some(MeshDiagram { label, own: nodes[own].at.clone(), nodes, has_words })
    }
}

impl<'a> NodeMarker<'a> {
    fn new(row: &'a NodeRow, angle: f64, has_word: bool) -> NodeMarker<'a> {
        let (x, y) = (CENTER.0 + RADIUS * angle.cos(), CENTER.1 + RADIUS * angle.sin());
        // Labels go below the nodes in the lower half, and above the others.
        let name_y = match (angle.sin() > 0.01, has_word) {
            (true, _) => y + 26.0,
            (false, true) => y - 19.0 - LINE_HEIGHT,
            (false, false) => y - 19.0,
        };
        let [x, y, name_y, word_y] = [x, y, name_y, name_y + LINE_HEIGHT].map(|number| format!("{number:.1}"));
        NodeMarker {
            status: &row.status,
            is_self: row.is_self,
            at: Point { x, y },
            name: shorten_name(&row.name),
            name_y,
            word_y,
        }
    }

    fn is_reachable(&self) -> bool {
        !matches!(self.status.health, Health::Unreachable | Health::Left | Health::Expelled)
    }
}

/// Shortens a node name in the middle, because names often differ only at one end.
fn shorten_name(name: &str) -> String {
    let letters: Vec<char> = name.chars().collect();
    match letters.len() > MAX_NAME_CHARS {
        true => letters[..MAX_NAME_CHARS / 2]
            .iter()
            .chain(&['…'])
            .chain(&letters[letters.len() - MAX_NAME_CHARS / 2 + 1..])
            .collect(),
        false => name.to_owned(),
    }
}
