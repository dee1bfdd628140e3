//! Extracts `database.json` from Pocket ID's export, with a limit on its size.

use miniz_oxide::inflate::decompress_to_vec_with_limit;
use rawzip::{CompressionMethod, ZipArchive};
use symbolon_api::import::Note;
use zeroize::Zeroizing;

use crate::{InputFile, note_at};

/// The file `database.json` in the archive, or in a folder of it if the export was extracted and compressed again.
pub(crate) fn extract_database(file: &InputFile, max_bytes: usize) -> Result<InputFile, Note> {
    let damaged = || note_at(&file.name, "the ZIP archive is incomplete or damaged: run `pocket-id export` again");
    let too_large = || note_at(&file.name, format!("database.json is larger than {} MiB", max_bytes >> 20));
    let archive = ZipArchive::from_slice(file.bytes.as_slice()).map_err(|_| damaged())?;
    let mut entries = archive.entries();
    let mut found = None;
    while let Some(header) = entries.next_entry().map_err(|_| damaged())? {
        let path = header.file_path();
        let is_database = path.as_ref().rsplit(|byte| b"/\\".contains(byte)).next() == Some(b"database.json");
        if is_database && found.replace(header).is_some() {
            return Err(note_at(&file.name, "the archive contains several exports: extract one database.json"));
        }
    }
    let header = found
        .ok_or_else(|| note_at(&file.name, "the archive has no database.json, so it is not a Pocket ID export"))?;
    let size = usize::try_from(header.uncompressed_size_hint())
        .ok()
        .filter(|size| *size <= max_bytes)
        .ok_or_else(too_large)?;
    let data = archive.get_entry(header.wayfinder()).map_err(|_| damaged())?.data();
    let bytes = Zeroizing::new(match header.compression_method() {
        CompressionMethod::STORE if !header.flags().is_encrypted() => data.to_vec(),
        CompressionMethod::DEFLATE if !header.flags().is_encrypted() => {
            decompress_to_vec_with_limit(data, size).map_err(|_| damaged())?
        }
        _ => {
            return Err(note_at(
                &file.name,
                "the archive is encrypted or uses an unsupported method: extract it first",
            ));
        }
    });
    if bytes.len() != size || rawzip::crc32(&bytes) != header.crc32() {
        return Err(damaged());
    }
    Ok(InputFile { name: format!("{}/database.json", file.name), bytes })
}
