//! References to nodes and clients in steps and expectations.

use serde::{Deserialize, Serialize};

/// The nodes that a step acts on, or that an expectation looks at: a name, a list of names, or `"all"`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "`on` must be a node name, a list of node names, or \"all\"")]
pub enum NodeSelector {
    /// One node, or `"all"`.
    One(String),
    Many(Vec<String>),
}

/// The client that introspects a token. `None` stands for the client that got the token.
pub type IntrospectingClient = Option<String>;

impl Default for NodeSelector {
    fn default() -> NodeSelector {
        NodeSelector::One("all".into())
    }
}

impl NodeSelector {
    /// The positions of the named nodes in `nodes`.
    ///
    /// # Errors
    /// The first name that is not in `nodes`.
    pub fn resolve(&self, nodes: &[String]) -> Result<Vec<usize>, String> {
        let names = match self {
            NodeSelector::One(all) if all == "all" => return Ok((0..nodes.len()).collect()),
            NodeSelector::One(name) => std::slice::from_ref(name),
            NodeSelector::Many(names) => names,
        };
        names.iter().map(|name| nodes.iter().position(|node| node == name).ok_or_else(|| name.clone())).collect()
    }

    /// True if the node itself is named. `"all"` names no single node.
    pub(crate) fn names_node(&self, node: &str) -> bool {
        match self {
            NodeSelector::One(name) => name == node,
            NodeSelector::Many(names) => names.iter().any(|name| name == node),
        }
    }

    /// The names, formatted for reports.
    pub fn label(&self) -> String {
        match self {
            NodeSelector::One(name) => name.clone(),
            NodeSelector::Many(names) => names.join(" "),
        }
    }
}

/// The names `n1`, `n2` and so on.
pub(crate) fn numbered_names(count: usize) -> Vec<String> {
    (0..count as u64).map(default_node_name).collect()
}

/// The name of the node with this index, unless the plan names its nodes itself.
pub(crate) fn default_node_name(index: u64) -> String {
    format!("n{}", index + 1)
}

/// Reads and writes the nodes of a plan: `nodes = 3`, or `nodes = ["n1", "n2"]`.
pub(super) mod nodes {
    use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error};

    use super::numbered_names;
    use crate::plan::MAX_NODES;

    #[derive(Serialize, Deserialize)]
    #[serde(untagged, expecting = "`nodes` must be a number or a list of names")]
    enum Nodes {
        Count(usize),
        Names(Vec<String>),
    }

    pub(crate) fn serialize<S: Serializer>(nodes: &[String], serializer: S) -> Result<S::Ok, S::Error> {
        let repr = match nodes == numbered_names(nodes.len()) {
            true => Nodes::Count(nodes.len()),
            false => Nodes::Names(nodes.to_vec()),
        };
        repr.serialize(serializer)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
        match Nodes::deserialize(deserializer)? {
            Nodes::Count(count) if (1..=MAX_NODES).contains(&count) => Ok(numbered_names(count)),
            Nodes::Names(names) if (1..=MAX_NODES).contains(&names.len()) => Ok(names),
            Nodes::Count(_) | Nodes::Names(_) => Err(D::Error::custom(format!(
                "`nodes` must be a number from 1 to {MAX_NODES}, or a list of that many names"
            ))),
        }
    }
}
