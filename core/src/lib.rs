//! The pure state machine of Symbolon.
//!
//! A [`replica::Replica`] turns events into effects: it issues, introspects and revokes tokens, and keeps one replicated
//! state with its peers by gossip. This crate never opens a socket or a file, never reads a clock, the environment or the
//! operating system's randomness, never spawns a thread, and never awaits. The program that embeds it passes in time,
//! entropy and bytes, and carries out the effects.

pub mod admin;
pub mod admission;
pub mod apps;
pub mod characters;
mod codec;
mod compact;
pub mod config;
pub mod crdt;
pub mod crypto;
pub mod delivery;
pub mod dn;
pub mod envelope;
pub mod fault;
pub mod gossip;
pub mod hex;
pub mod keys;
pub mod link;
pub mod login;
pub mod mutants;
pub mod oauth;
pub mod provisioning;
pub mod query;
pub mod replica;
pub mod request;
pub mod state;
pub mod testkit;
pub mod text;
pub mod time;
pub mod uri;
pub mod wire;

/// Whether this is a `dev` build. Other crates cannot detect that, because only the core has debug assertions.
pub const IS_DEV_BUILD: bool = cfg!(debug_assertions);
