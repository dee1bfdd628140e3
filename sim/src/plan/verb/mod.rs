//! The verbs of the plan language. A verb is a table whose first key is its name: `{ create-client = "shop" }`.
//!
//! Each verb is defined entirely in a file beside this one: how it is written, its title, the names in it, and what it
//! does to a node. Every world carries out that definition. The table below names all verbs.
//!
//! Faults have `for`, the time after which they end. Without it they last until a step ends them, or the heal.

mod access;
mod client;
mod clock;
mod cluster;
mod code;
mod device;
mod disk;
mod errand;
mod host;
mod hostile;
mod join;
mod link;
mod network;
mod outage;
mod password_link;
mod perform;
mod plain;
mod process;
mod recovery;
mod session;
mod token;
mod traffic;
mod user;
mod yes;

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use toml::de::{Error, ValueDeserializer};

pub use access::*;
pub use client::*;
pub use clock::*;
pub use cluster::*;
pub use code::*;
pub use device::*;
pub use disk::*;
pub use errand::*;
pub use host::*;
pub use hostile::*;
pub use join::*;
pub use link::*;
pub use network::*;
pub use outage::*;
pub use password_link::*;
pub use perform::*;
pub use plain::*;
pub use process::*;
pub use recovery::*;
pub use session::*;
pub use token::*;
pub use traffic::*;
pub use user::*;
pub use yes::Yes;

use crate::plan::{On, Plan, Span};
use crate::worlds::{Ask, Names, Nodes};

/// A verb of the language.
pub trait Describe {
    /// The verb's title, the names in it, and what the verb does to a node unless it makes a call.
    fn action(&self) -> Action<'_>;

    /// The call that a [`Kind::Request`] makes. `None` if it names something that does not exist now.
    fn ask(&self, _names: &Names) -> Option<Ask> {
        None
    }

    /// The reason why the step is invalid on these nodes of this plan, if it is. Names are checked elsewhere.
    fn problem(&self, _plan: &Plan, _on: &On) -> Option<String> {
        None
    }
}

/// The description of a verb, and the function that carries it out on a node.
pub struct Action<'a> {
    /// A description of the step for reports.
    pub title: String,
    /// A further subject under which the history files the step, besides those that its title names.
    pub subject: Option<String>,
    pub names: Vec<Name<'a>>,
    /// The reason why real processes cannot carry out the verb, if they cannot.
    pub unreal: Option<&'static str>,
    /// Whether the action happens once, and not on each node of the step.
    pub is_once: bool,
    act: Box<dyn Fn(&mut dyn Nodes, usize) + 'a>,
}

impl<'a> Action<'a> {
    fn new(title: impl Into<String>) -> Action<'a> {
        let (subject, names, unreal) = (None, Vec::new(), None);
        Action { title: title.into(), subject, names, unreal, is_once: false, act: Box::new(|_, _| {}) }
    }

    fn about(self, subject: String) -> Action<'a> {
        Action { subject: Some(subject), ..self }
    }

    fn node(self, name: &'a str) -> Action<'a> {
        self.names(vec![Name::Node(name)])
    }

    fn needs_port(self) -> Action<'a> {
        self.names(vec![Name::Port])
    }

    fn needs(self, kind: &'static str, name: &'a str) -> Action<'a> {
        self.names(vec![Name::Needs(kind, name)])
    }

    fn makes(self, kind: &'static str, name: &'a str) -> Action<'a> {
        self.names(vec![Name::Makes(kind, name.into())])
    }

    fn names(mut self, names: Vec<Name<'a>>) -> Action<'a> {
        self.names.extend(names);
        self
    }

    fn unreal(self, reason: Option<&'static str>) -> Action<'a> {
        Action { unreal: reason, ..self }
    }

    fn once(self) -> Action<'a> {
        Action { is_once: true, ..self }
    }

    fn acts(self, act: impl Fn(&mut dyn Nodes, usize) + 'a) -> Action<'a> {
        Action { act: Box::new(act), ..self }
    }

    pub fn act(&self, nodes: &mut dyn Nodes, node: usize) {
        (self.act)(nodes, node);
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A client, a person or an operator calls a node, which may refuse.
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
pub enum Name<'a> {
    Node(&'a str),
    /// The port for replica links. Only some plans have it.
    Port,
    /// A thing that an earlier step made: its kind and its name.
    Needs(&'static str, &'a str),
    /// A thing that this step makes.
    Makes(&'static str, Cow<'a, str>),
}

macro_rules! verbs {
    ($($key:literal $name:ident $kind:ident,)*) => {
        /// What a step does.
        #[derive(std::clone::Clone, Debug, PartialEq, Serialize)]
        #[serde(untagged)]
        pub enum Verb {
            $($name($name),)*
        }

        $(impl From<$name> for Verb {
            fn from(verb: $name) -> Verb {
                Verb::$name(verb)
            }
        })*

        impl Verb {
            /// The names of all verbs.
            pub const KEYS: &[&str] = &[$($key),*];

            /// Reads the verb with this name from its table.
            pub(super) fn read(key: &str, table: ValueDeserializer<'_>) -> Result<Verb, Error> {
                match key {
                    $($key => $name::deserialize(table).map(Verb::$name),)*
                    unknown => unreachable!("{unknown} is missing from Verb::KEYS"),
                }
            }

            pub fn key(&self) -> &'static str {
                match self {
                    $(Verb::$name(_) => $key,)*
                }
            }

            pub fn kind(&self) -> Kind {
                match self {
                    $(Verb::$name(_) => Kind::$kind,)*
                }
            }

            pub fn describe(&self) -> &dyn Describe {
                match self {
                    $(Verb::$name(verb) => verb,)*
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

/// Other accepted spellings of actions, each with its name in [`Verb::KEYS`]. Each is also a serde alias of its verb.
const ALIASES: [(&str, &str); 3] =
    [("set-cluster-key", "set-wrapping-key"), ("take-back", "revoke-consent"), ("errand", "operation")];

impl Verb {
    /// The entry of [`Verb::KEYS`] that a key in a scenario names, directly or by an alias.
    pub(super) fn canonical_key(written: &str) -> Option<&'static str> {
        let name = ALIASES.iter().find(|(alias, _)| *alias == written).map_or(written, |(_, name)| *name);
        Verb::KEYS.iter().copied().find(|key| *key == name)
    }

    /// Describes the verb in words for people.
    pub fn title(&self) -> String {
        self.describe().action().title
    }

    pub fn is_fault(&self) -> bool {
        matches!(self.kind(), Kind::Fault | Kind::Lie)
    }

    /// Whether a hostile member carries out this verb, or an attacker who has the keys of a member.
    pub fn is_hostile(&self) -> bool {
        self.kind() == Kind::Lie
    }

    /// Whether a node may refuse this verb.
    pub fn is_asked(&self) -> bool {
        matches!(self.kind(), Kind::Request | Kind::Command)
    }

    /// Whether this verb is about the port for replica links.
    pub fn is_of_the_link(&self) -> bool {
        self.describe().action().names.iter().any(|name| matches!(name, Name::Port))
    }

    /// The nodes that this verb names, besides those of the step.
    pub fn nodes(&self) -> Vec<&str> {
        let node = |name| if let Name::Node(node) = name { Some(node) } else { None };
        self.describe().action().names.into_iter().filter_map(node).collect()
    }
}

/// The duration of a fault as a suffix for its title, such as ` for 2s`. Empty if there is no duration.
fn lasting(span: Option<Span>) -> String {
    span.map(|span| format!(" for {span}")).unwrap_or_default()
}
