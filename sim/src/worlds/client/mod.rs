//! A client for the endpoints of a node in any world, and the HTTP client under it. It decides nothing.

pub mod api;
pub mod browser;
pub mod http;
