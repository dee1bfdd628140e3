//! The web layer of a node. It assembles the routes of `symbolon-server-http` and the pages of
//! `symbolon-server-console`.

// Only `symbolon-server` uses this crate.
#![allow(missing_docs)]

pub mod http;

pub use symbolon_server_http::{i18n, recipes, saml, settings, setup};
// Templates call this as `crate::glyph`.
pub(crate) use symbolon_server_http::glyph;
