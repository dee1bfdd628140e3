//! Writes the forward auth files that belong to Symbolon for `--output-dir`. Parts of other files are left to print.

use std::fs;
use std::path::Path;

use symbolon_recipes::FilledSetting;
use symbolon_server::storage::privileges::as_caller;

use crate::cli::Failure;
use crate::cli::output_files::{OWN_FILE_PREFIX, write_generated};

/// The directories in which an app's file has the app's name.
const APP_DIRECTORIES: [&str; 3] = ["/etc/traefik/dynamic", "/etc/caddy/apps", "/etc/nginx/conf.d"];
/// The only proxy with files in several directories.
const NGINX_DIRECTORY: &str = "/etc/nginx";

/// Writes Symbolon's own files below `dir`, and returns the other settings.
pub(super) fn write_own_files(dir: &Path, settings: Vec<FilledSetting>) -> Result<Vec<FilledSetting>, Failure> {
    let mut own = Vec::new();
    let mut others = Vec::new();
    for setting in settings {
        match own_name(dir, &setting)? {
            Some(name) => own.push((name, setting.text)),
            None => others.push(setting),
        }
    }
    if own.is_empty() {
        return Err(Failure::Usage(
            "this format has only parts to merge into the proxy's main file: remove --output-dir".to_owned(),
        ));
    }

    let files = Vec::from_iter(own.iter().map(|(name, text)| (name.as_str(), text.as_str())));
    for path in write_generated(dir, &files)? {
        eprintln!("Wrote {}.", path.display());
    }
    if !others.is_empty() {
        eprintln!("Install the printed settings yourself, unless you already have.");
    }
    Ok(others)
}

/// The setting's path below `dir`; `None` unless it is a whole file for the proxy.
fn own_name(dir: &Path, setting: &FilledSetting) -> Result<Option<String>, Failure> {
    let place = Path::new(&setting.place);
    let (Some(parent), Some(file)) = (place.parent(), place.file_name().and_then(|name| name.to_str())) else {
        return Ok(None);
    };
    let subdirectory = parent.strip_prefix(NGINX_DIRECTORY).unwrap_or(Path::new(""));
    let below = |file: &str| subdirectory.join(file).to_string_lossy().into_owned();

    if file.starts_with(OWN_FILE_PREFIX) {
        return Ok(Some(below(file)));
    }
    if !APP_DIRECTORIES.iter().any(|known| parent == Path::new(known)) {
        return Ok(None);
    }

    // The operator's own routes may have the app's name. If an earlier check does, the proxy could prefer that one.
    let unprefixed = dir.join(below(file));
    if as_caller(|| fs::read_to_string(&unprefixed)).is_ok_and(|text| text.contains("/forward-auth/")) {
        return Err(Failure::Failed(format!(
            "nothing was written, because {} already has this app's check: remove that file, or omit --output-dir",
            unprefixed.display()
        )));
    }
    Ok(Some(below(&format!("{OWN_FILE_PREFIX}-{file}"))))
}
