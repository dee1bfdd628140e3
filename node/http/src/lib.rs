//! The HTTP interface: it parses requests, passes them to the core, and renders the responses. It contains no
//! business logic. Each group of routes has its own module, and `symbolon-server` assembles them.

// Only the console and `symbolon-server` use this crate.
#![allow(missing_docs)]

pub mod account;
pub mod admin;
mod api_schema;
pub mod app;
pub mod apps;
pub mod audit;
pub mod commit;
pub mod edit_form;
pub mod i18n;
pub mod limit;
pub mod login;
pub mod middleware;
pub mod node_name;
pub mod oauth;
pub mod openapi;
pub mod ops;
pub mod pages;
pub mod peer;
pub mod repeated_form;
pub mod scim;
pub mod session;
pub mod settings;
pub mod setup;
pub mod tasks;
pub mod well_known;

// Templates call these as `crate::icon`, so that the macros of `kit.html` work in every crate.
pub use self::pages::icons::{avatar, glyph, icon};
