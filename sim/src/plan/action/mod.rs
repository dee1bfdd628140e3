//! The actions of the plan language. An action is a table whose first key is its name: `{ create-client = "shop" }`.
//!
//! A submodule defines each action's syntax, and the module of the same name in `runner/actions` defines its
//! effect. The table below lists all actions.
//!
//! A fault ends after its `for` duration. Without one, it lasts until a step ends it or the cluster heals.

mod access;
mod client;
mod clock;
mod cluster;
mod code;
mod collections;
mod configuration;
mod device;
mod disk;
mod flag;
mod host;
mod hostile;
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
mod repeat;
mod sequence;
mod session;
mod store;
mod token;
mod traffic;
mod user;

use serde::{Deserialize, Serialize};
use toml::de::{Error, ValueDeserializer};

use super::Span;

pub use access::*;
pub use client::*;
pub use clock::*;
pub use cluster::*;
pub use code::*;
pub use collections::*;
pub use configuration::*;
pub use device::*;
pub use disk::*;
pub use flag::TrueFlag;
pub use host::*;
pub use hostile::*;
pub use join::*;
pub use link::*;
pub use message::*;
pub use network::*;
pub use objects::*;
pub use outage::*;
pub use password_link::*;
pub use perform::*;
pub use process::*;
pub use recovery::*;
pub use repeat::*;
pub use sequence::*;
pub use session::*;
pub use store::*;
pub use token::*;
pub use traffic::*;
pub use user::*;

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

macro_rules! declare_actions {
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
            /// The same names, each after the engine's prefix for the counters of faults.
            pub(crate) const FAULT_COUNTERS: &[&str] = &[$(concat!("faults:", $key)),*];

            /// Parses the named action from its table.
            pub(super) fn read(key: &str, table: ValueDeserializer<'_>) -> Result<StepAction, Error> {
                match key {
                    $($key => $name::deserialize(table).map(StepAction::$name),)*
                    unknown => unreachable!("{unknown} is missing from StepAction::KEYS"),
                }
            }

            /// The names of the actions that inject a fault.
            pub fn fault_keys() -> impl Iterator<Item = &'static str> {
                let kinds = [$(($key, ActionKind::$kind)),*].into_iter();
                kinds.filter(|(_, kind)| matches!(kind, ActionKind::Fault | ActionKind::Lie)).map(|(key, _)| key)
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
        }
    };
}

/// Passes the table of all actions, with their keys, types and kinds, to another macro.
macro_rules! with_actions {
    ($consumer:ident) => {
        $consumer! {
            "login" Login Request,
            "logout" Logout Request,
            "set-wrapping-key" SetClusterKey Request,
            "seed-all" SeedAll Care,
            "invite-node" InviteNode Request,
            "revoke-node-invitation" RevokeNodeInvitation Request,
            "join" Join Request,
            "expel" Expel Request,
            "leave" Leave Request,
            "replace-cluster-key" ReplaceClusterKey Request,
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
            "edit" EditObjects Command,
            "inspect" InspectObjects Command,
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
            "operation" RunSequence Request,
            "perform" Perform Request,
            "repeat" Repeat Request,
            "traffic" Traffic Care,
            "wait" Wait Care,
            "partition" Partition Fault,
            "cut" Cut Fault,
            "clog" Clog Fault,
            "drop-message" DropMessage Fault,
            "delay-message" DelayMessage Fault,
            "corrupt-message" CorruptMessage Fault,
            "slow-link" SlowLink Fault,
            "silence" Silence Fault,
            "block-inbound" BlockInbound Fault,
            "change-address" ChangeAddress Fault,
            "share-address" ShareAddress Fault,
            "reconfigure" Reconfigure Fault,
            "blackhole-links" BlackholeLinks Fault,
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
            "stall-disk" StallDisk Fault,
            "fail-disk" FailDisk Fault,
            "tear-disk" TearDisk Fault,
            "crash-at" CrashAt Fault,
            "fail-at" FailAt Fault,
            "damage-database" DamageDatabase Fault,
            "step-clock" StepClock Fault,
            "freeze-clock" FreezeClock Fault,
            "boot-clock" BootClock Fault,
            "skip-time" SkipTime Fault,
            "accept-clock" AcceptClock Command,
            "verify-clock" VerifyClock Care,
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
    };
}
pub(crate) use with_actions;

with_actions!(declare_actions);

impl StepAction {
    pub fn is_fault(&self) -> bool {
        matches!(self.kind(), ActionKind::Fault | ActionKind::Lie)
    }

    /// The kind under which pairs count this fault. It is the action's name, but only a forward step of a clock is a
    /// gap, so each direction is a kind of its own.
    pub(crate) fn fault_kind(&self) -> &'static str {
        match self {
            StepAction::StepClock(step) if step.by.0 < 0 => "step-clock back",
            _ => self.key(),
        }
    }

    /// The value of the option `for`.
    pub(crate) fn duration(&self) -> Option<Span> {
        Span::parse(toml::Table::try_from(self).ok()?.get("for")?.as_str()?)
    }

    /// Whether the node has no process until this fault ends.
    pub(crate) fn ends_process(&self) -> bool {
        self.loses_data() || ["kill", "stop", "lose-file", "change-address"].contains(&self.key())
    }

    /// Whether this action is an attack that requires a member's keys.
    pub(crate) fn is_hostile(&self) -> bool {
        self.kind() == ActionKind::Lie
    }

    /// Whether a node may reject this action.
    pub(crate) fn can_be_refused(&self) -> bool {
        matches!(self.kind(), ActionKind::Request | ActionKind::Command)
    }
}
