//! Reports of a run, for people and for programs: a timeline, a story and a page. Nothing here decides whether a run passed.

pub mod causes;
pub mod html;
mod out;
pub mod overview;
pub mod skipped;
pub mod story;
pub mod timeline;
pub mod words;

pub use out::{Out, Unread, is_unread, out, remark};
