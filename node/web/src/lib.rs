//! The web layer of a node: HTTP routes and pages, with their translations, branding and app recipes.

// Only `symbolon-server` uses this crate.
#![allow(missing_docs)]

#[rustfmt::skip]
mod compat;
pub mod http;
pub mod i18n;
pub mod recipes;
pub mod saml;
pub mod settings;
pub mod setup;
