//! The client for a node's endpoints, and the HTTP client beneath it.

pub mod api;
pub mod browser;
pub mod http;
