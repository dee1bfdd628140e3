//! Defines each action that a simulation plan can contain: its title in reports, the objects that it refers to, and
//! its effect. All simulation modes share these definitions.

mod access;
mod client;
mod clock;
mod cluster;
mod code;
mod collections;
mod configuration;
mod device;
mod disk;
mod host;
mod hostile;
mod impact;
mod join;
mod link;
mod message;
mod network;
mod objects;
mod outage;
mod password_link;
mod perform;
mod process;
mod recovery;
pub(super) mod repeat;
mod sequence;
mod session;
mod store;
mod token;
mod traffic;
mod user;

use std::borrow::Cow;

pub(crate) use self::clock::CLOCK_FAULTS_UNSUPPORTED;
pub(crate) use self::impact::{Impact, no_effect_warning};
pub(crate) use self::network::flip_bit;
use super::names::NameBindings;
use super::nodes::Nodes;
use super::request::StepRequest;
use crate::plan::action::{StepAction, with_actions};
use crate::plan::{NodeSelector, Plan, Span};

/// Defines an action of the plan language.
pub trait ActionDefinition {
    /// Returns the action's title, the names that it refers to, and its effect if it is not a request.
    fn action(&self) -> Action<'_>;

    /// Builds the request that a `Request` action sends. `None` if it names an object that does not exist now.
    fn ask(&self, _names: &NameBindings) -> Option<StepRequest> {
        None
    }

    /// The reason why the step is invalid on these nodes of this plan, if it is. Names are checked elsewhere.
    fn problem(&self, _plan: &Plan, _on: &NodeSelector) -> Option<String> {
        None
    }
}

type EffectFn<'a> = Box<dyn Fn(&mut dyn Nodes, usize) -> Impact + 'a>;

/// The description of an action, and the function that applies it to a node.
pub struct Action<'a> {
    /// A description of the step for reports.
    pub title: String,
    /// A further subject under which the history files the step, besides those that its title names.
    pub subject: Option<String>,
    pub names: Vec<NameRef<'a>>,
    /// The reason why live mode does not support the action, if it does not.
    pub unreal: Option<&'static str>,
    /// Whether the action happens once, and not on each node of the step.
    pub is_once: bool,
    effect: EffectFn<'a>,
}

impl<'a> Action<'a> {
    fn new(title: impl Into<String>) -> Action<'a> {
        let (subject, names, unreal) = (None, Vec::new(), None);
        let effect: EffectFn<'a> = Box::new(|_, _| Impact::NoEffect("this mode does not support it"));
        Action { title: title.into(), subject, names, unreal, is_once: false, effect }
    }

    fn with_subject(self, subject: String) -> Action<'a> {
        Action { subject: Some(subject), ..self }
    }

    fn with_node(self, name: &'a str) -> Action<'a> {
        self.with_names(vec![NameRef::Node(name)])
    }

    fn needs_link_port(self) -> Action<'a> {
        self.with_names(vec![NameRef::Port])
    }

    fn needs_object(self, kind: &'static str, name: &'a str) -> Action<'a> {
        self.with_names(vec![NameRef::Needs(kind, name)])
    }

    fn creates_object(self, kind: &'static str, name: &'a str) -> Action<'a> {
        self.with_names(vec![NameRef::Makes(kind, name.into())])
    }

    fn with_names(mut self, names: Vec<NameRef<'a>>) -> Action<'a> {
        self.names.extend(names);
        self
    }

    fn simulated_only(self, reason: Option<&'static str>) -> Action<'a> {
        Action { unreal: reason, ..self }
    }

    fn once(self) -> Action<'a> {
        Action { is_once: true, ..self }
    }

    fn with_effect(self, act: impl Fn(&mut dyn Nodes, usize) -> Impact + 'a) -> Action<'a> {
        Action { effect: Box::new(act), ..self }
    }

    pub fn apply(&self, nodes: &mut dyn Nodes, node: usize) {
        self.execute(nodes, node);
    }

    /// Applies the action, and returns whether it had an effect.
    pub(crate) fn execute(&self, nodes: &mut dyn Nodes, node: usize) -> Impact {
        (self.effect)(nodes, node)
    }
}

/// A name in a step.
pub enum NameRef<'a> {
    Node(&'a str),
    /// The port for replica links. Only some plans have it.
    Port,
    /// The kind and name of an object that an earlier step created.
    Needs(&'static str, &'a str),
    /// The kind and name of an object that this step creates.
    Makes(&'static str, Cow<'a, str>),
}

/// The duration of a fault as a suffix for its title, such as ` for 2s`. Empty if there is no duration.
pub(crate) fn duration_suffix(span: Option<Span>) -> String {
    span.map(|span| format!(" for {span}")).unwrap_or_default()
}

impl StepAction {
    pub fn describe(&self) -> &dyn ActionDefinition {
        macro_rules! dispatch {
            ($($key:literal $name:ident $kind:ident,)*) => {
                match self { $(StepAction::$name(action) => action,)* }
            };
        }
        with_actions!(dispatch)
    }

    /// Describes the action for reports.
    pub fn title(&self) -> String {
        self.describe().action().title
    }

    /// Whether this action requires the replica link.
    pub(crate) fn needs_replica_link(&self) -> bool {
        self.describe().action().names.iter().any(|name| matches!(name, NameRef::Port))
    }

    /// The nodes that this action names, besides those of the step.
    pub fn nodes(&self) -> Vec<&str> {
        let node = |name| if let NameRef::Node(node) = name { Some(node) } else { None };
        self.describe().action().names.into_iter().filter_map(node).collect()
    }
}
