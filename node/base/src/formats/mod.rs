//! Parses and formats dates, distinguished names, HTTP headers, mail messages and URLs, without I/O.

pub mod date;
pub mod dn;
pub mod headers;
pub mod mail_message;
pub mod urls;
