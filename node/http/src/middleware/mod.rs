//! What all routes share: routing, request parsing, errors and CSRF protection.

pub mod cors;
pub mod error;
pub mod form_id;
pub mod origin;
pub mod read;
pub mod reply;
pub mod routing;
