//! Decodes an input file, and locates the error if it is not text.

use std::borrow::Cow;

use symbolon_api::import::Note;

use crate::{InputFile, note_at};

/// The text of a file, as [`symbolon_core::text::decode`] returns it.
pub fn decode(file: &InputFile) -> Result<Cow<'_, str>, Note> {
    symbolon_core::text::decode(&file.bytes)
        .map_err(|error| note_at(format!("{}, line {}", file.name, error.line), error.to_string()))
}
