//! The actions of the plan language. An action is a table whose first key is its name: `{ create-client = "shop" }`.
//!
//! A submodule defines each action's syntax, title, referenced names and effect. All modes execute that one
//! definition. The table below lists all actions.
//!
//! A fault ends after its `for` duration. Without one, it lasts until a step ends it or the cluster heals.

mod access;
mod client;
mod clock;
mod cluster;
mod code;
mod collections;
mod device;
mod disk;
mod flag;
mod host;
mod hostile;
mod join;
mod link;
mod network;
mod outage;
mod password_link;
mod perform;
mod process;
mod recovery;
mod script;
mod session;
mod token;
mod traffic;
mod user;

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use toml::de::{Error, ValueDeserializer};

pub use access::*;
pub use client::*;
pub use clock::*;
pub use cluster::*;
pub use code::*;
pub use collections::*;
pub use device::*;
pub use disk::*;
pub use flag::TrueFlag;
pub use host::*;
pub use hostile::*;
pub use join::*;
pub use link::*;
pub use network::*;
pub use outage::*;
pub use password_link::*;
pub use perform::*;
pub use process::*;
pub use recovery::*;
pub use script::*;
pub use session::*;
pub use token::*;
pub use traffic::*;
pub use user::*;

use crate::modes::{NameBindings, Nodes, StepRequest};
use crate::plan::{NodeSelector, Plan, Span};

/// Defines an action of the plan language.
pub trait ActionDefinition {
    /// Returns the action's title, the names that it refers to, and its effect if it is not a request.
    fn action(&self) -> Action<'_>;

    /// The call that a [`ActionKind::Request`] makes. `None` if it names something that does not exist now.
    fn ask(&self, _names: &NameBindings) -> Option<StepRequest> {
        None
    }

    /// The reason why the step is invalid on these nodes of this plan, if it is. Names are checked elsewhere.
    fn problem(&self, _plan: &Plan, _on: &NodeSelector) -> Option<String> {
        None
    }
}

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
    effect: Box<dyn Fn(&mut dyn Nodes, usize) + 'a>,
}

impl<'a> Action<'a> {
    fn new(title: impl Into<String>) -> Action<'a> {
        let (subject, names, unreal) = (None, Vec::new(), None);
        Action { title: title.into(), subject, names, unreal, is_once: false, effect: Box::new(|_, _| {}) }
    }

    fn with_subject(self, subject: String) -> Action<'a> {
        Action { subject: Some(subject), ..self }
    }

    fn node(self, name: &'a str) -> Action<'a> {
        self.names(vec![NameRef::Node(name)])
    }

    fn needs_port(self) -> Action<'a> {
        self.names(vec![NameRef::Port])
    }

    fn needs(self, kind: &'static str, name: &'a str) -> Action<'a> {
        self.names(vec![NameRef::Needs(kind, name)])
    }

    fn creates(self, kind: &'static str, name: &'a str) -> Action<'a> {
        self.names(vec![NameRef::Makes(kind, name.into())])
    }

    fn names(mut self, names: Vec<NameRef<'a>>) -> Action<'a> {
        self.names.extend(names);
        self
    }

    fn simulated_only(self, reason: Option<&'static str>) -> Action<'a> {
        Action { unreal: reason, ..self }
    }

    fn once(self) -> Action<'a> {
        Action { is_once: true, ..self }
    }

    fn with_effect(self, act: impl Fn(&mut dyn Nodes, usize) + 'a) -> Action<'a> {
        Action { effect: Box::new(act), ..self }
    }

    pub fn act(&self, nodes: &mut dyn Nodes, node: usize) {
        (self.effect)(nodes, node);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActionKind {
    /// A client, user or operator sends a request, which the node may reject.
    Request,
    /// An operator runs a command on the machine of the node, which may refuse.
    Command,
    /// A step that is neither a fault nor a single request, such as a restart, a backup or a wait. No node can refuse
    /// it.
    Care,
    Fault,
    /// A fault that requires the keys of a member: a hostile member causes it, or an attacker who stole them.
    Lie,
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

macro_rules! verbs {
    ($($key:literal $name:ident $kind:ident,)*) => {
        /// What a step does.
        #[derive(std::clone::Clone, Debug, PartialEq, Serialize)]
        #[serde(untagged)]
        pub enum StepAction {
            $($name($name),)*
        }

        $(impl From<$name> for StepAction {
            fn from(verb: $name) -> StepAction {
                StepAction::$name(verb)
            }
        })*

        impl StepAction {
            /// The names of all actions.
            pub const KEYS: &[&str] = &[$($key),*];

            /// Parses the named action from its table.
            pub(super) fn read(key: &str, table: ValueDeserializer<'_>) -> Result<StepAction, Error> {
                match key {
                    $($key => $name::deserialize(table).map(StepAction::$name),)*
                    unknown => unreachable!("{unknown} is missing from StepAction::KEYS"),
                }
            }

            pub fn key(&self) -> &'static str {
                match self {
                    $(StepAction::$name(_) => $key,)*
                }
            }

            pub fn kind(&self) -> ActionKind {
                match self {
                    $(StepAction::$name(_) => ActionKind::$kind,)*
                }
            }

            pub fn describe(&self) -> &dyn ActionDefinition {
                match self {
                    $(StepAction::$name(verb) => verb,)*
                }
            }
        }
    };
}

verbs! {
    "login" Login Request,
    "logout" Logout Request,
    "set-wrapping-key" SetClusterKey Request,
    "seed-all" SeedAll Care,
    "invite-node" InviteNode Request,
    "revoke-node-invitation" RevokeNodeInvitation Request,
    "join" Join Request,
    "expel" Expel Request,
    "leave" Leave Request,
    "end-sessions" EndSessions Request,
    "end-everything" EndEverything Request,
    "add-user" AddUser Request,
    "set-password" SetPassword Request,
    "disable-user" DisableUser Request,
    "enable-user" EnableUser Request,
    "delete-user" DeleteUser Request,
    "invite" Invite Request,
    "reset" Reset Request,
    "open-link" OpenLink Request,
    "use-link" UseLink Request,
    "add-factor" AddFactor Request,
    "deny-app" DenyApp Request,
    "allow-app" AllowApp Request,
    "restrict-app" RestrictApp Request,
    "create-client" CreateClient Request,
    "create-clients" CreateClients Request,
    "edit-client" EditClient Request,
    "rotate-secret" RotateSecret Request,
    "delete-client" DeleteClient Request,
    "define-scope" DefineScope Request,
    "remove-scope" RemoveScope Request,
    "put" Put Request,
    "remove" Remove Request,
    "token" Token Request,
    "authorize" Authorize Request,
    "redeem" Redeem Request,
    "refresh" Refresh Request,
    "revoke-consent" TakeBack Request,
    "device" Device Request,
    "answer-device" AnswerDevice Request,
    "poll-device" PollDevice Request,
    "introspect" Introspect Request,
    "revoke" Revoke Request,
    "rotate-key" RotateKey Request,
    "withdraw-key" WithdrawKey Request,
    "operation" Errand Request,
    "perform" Perform Request,
    "traffic" Traffic Care,
    "wait" Wait Care,
    "partition" Partition Fault,
    "cut" Cut Fault,
    "clog" Clog Fault,
    "slow-link" SlowLink Fault,
    "silence" Silence Fault,
    "app-down" AppDown Fault,
    "heal" Heal Care,
    "kill" Kill Fault,
    "stop" Stop Fault,
    "restart" Restart Care,
    "pause" Pause Fault,
    "resume" Resume Care,
    "lose-disk" LoseDisk Fault,
    "lose-file" LoseFile Fault,
    "backup" Backup Care,
    "restore-backup" RestoreBackup Fault,
    "restore" Restore Fault,
    "accept-database" AcceptDatabase Command,
    "resume-node" ResumeNode Command,
    "fill-disk" FillDisk Fault,
    "slow-disk" SlowDisk Fault,
    "fail-disk" FailDisk Fault,
    "tear-disk" TearDisk Fault,
    "step-clock" StepClock Fault,
    "freeze-clock" FreezeClock Fault,
    "boot-clock" BootClock Fault,
    "skip-time" SkipTime Fault,
    "accept-clock" AcceptClock Command,
    "replay" Replay Fault,
    "forge" Forge Fault,
    "forge-dots" ForgeDots Lie,
    "equivocate" Equivocate Lie,
    "lie-about-time" LieAboutTime Lie,
    "roll-secret" RollSecret Care,
    "lose-secret" LoseSecret Fault,
    "relay" Relay Fault,
    "intrude" Intrude Fault,
    "clone" Clone Lie,
}

/// Alternative spellings of actions, each with its name in [`StepAction::KEYS`]. Each is also a serde alias.
const ALIASES: [(&str, &str); 3] =
    [("set-cluster-key", "set-wrapping-key"), ("take-back", "revoke-consent"), ("errand", "operation")];

impl StepAction {
    /// The entry of [`StepAction::KEYS`] that a key in a scenario names, directly or by an alias.
    pub(super) fn canonical_key(written: &str) -> Option<&'static str> {
        let name = ALIASES.iter().find(|(alias, _)| *alias == written).map_or(written, |(_, name)| *name);
        StepAction::KEYS.iter().copied().find(|key| *key == name)
    }

    /// Describes the action for reports.
    pub fn title(&self) -> String {
        self.describe().action().title
    }

    pub fn is_fault(&self) -> bool {
        matches!(self.kind(), ActionKind::Fault | ActionKind::Lie)
    }

    /// Whether this action is an attack that requires a member's keys.
    pub fn is_hostile(&self) -> bool {
        self.kind() == ActionKind::Lie
    }

    /// Whether a node may reject this action.
    pub fn can_be_refused(&self) -> bool {
        matches!(self.kind(), ActionKind::Request | ActionKind::Command)
    }

    /// Whether this action requires the replica link.
    pub fn needs_replica_link(&self) -> bool {
        self.describe().action().names.iter().any(|name| matches!(name, NameRef::Port))
    }

    /// The nodes that this action names, besides those of the step.
    pub fn nodes(&self) -> Vec<&str> {
        let node = |name| if let NameRef::Node(node) = name { Some(node) } else { None };
        self.describe().action().names.into_iter().filter_map(node).collect()
    }
}

/// The duration of a fault as a suffix for its title, such as ` for 2s`. Empty if there is no duration.
fn for_suffix(span: Option<Span>) -> String {
    span.map(|span| format!(" for {span}")).unwrap_or_default()
}

// Released names.
#[doc(hidden)]
pub use self::{
    ActionDefinition as Describe, ActionKind as Kind, MAX_DISK_DELAY as MOST_SLOW, NameRef as Name,
    StepAction as Verb, TrueFlag as Yes, flip_bit as flip, poll_form as polling,
};
