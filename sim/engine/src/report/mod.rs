//! Reports about a run: a text timeline, an explanation of its failure (the story), a picture (the strip), and an
//! HTML page. Reports never decide whether a run passed.

pub mod causes;
pub mod describe;
pub(crate) mod exposure;
pub mod html;
mod out;
pub mod overview;
pub mod skipped;
pub mod story;
pub(crate) mod strip;
pub mod timeline;

pub use out::{CommandOutput, OutputClosed, is_output_closed, out, print_note};
