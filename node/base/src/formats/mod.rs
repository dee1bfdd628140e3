//! Parses and formats dates, distinguished names, mail messages and URLs, without I/O.

pub mod date;
pub mod dn;
pub mod mail_message;
pub mod urls;
