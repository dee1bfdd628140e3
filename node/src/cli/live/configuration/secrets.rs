//! Resolves the references to secrets in a configuration. The files cannot read anything that the command line does
//! not allow, because a pipeline may run them before they are reviewed.

use std::io::Read;
use std::path::{Path, PathBuf};

use serde_json::Value;
use symbolon_server::config::decode_text;
use zeroize::Zeroizing;

use crate::cli::env_var;
use crate::cli::live::connection::TOKEN_VARIABLE;

/// The largest file with a secret.
const MAX_SECRET_BYTES: u64 = 64 << 10;

/// The secrets that the files may refer to.
#[derive(clap::Args)]
pub(super) struct SecretArgs {
    /// Allow references to this environment variable. A trailing * matches any suffix. Can be repeated.
    #[arg(long, value_name = "NAME")]
    allow_env: Vec<String>,
    /// Allow references to this file, or to the files below this directory. Can be repeated.
    #[arg(long, value_name = "PATH")]
    allow_file: Vec<PathBuf>,
    /// With --plan: do not read or compare secrets.
    #[arg(long, requires = "plan", conflicts_with_all = ["allow_env", "allow_file"])]
    no_secrets: bool,
}

impl SecretArgs {
    /// The secret that a reference in `file` names; `None` with `--no-secrets`. No error repeats a secret.
    pub(super) fn resolve_secret(&self, reference: &Value, file: &Path) -> Result<Option<Zeroizing<String>>, String> {
        let entry = reference.as_object().filter(|table| table.len() == 1).and_then(|table| table.iter().next());
        let secret = match entry.map(|(source, name)| (source.as_str(), name.as_str())) {
            Some(("env" | "file", Some(_))) if self.no_secrets => return Ok(None),
            Some(("env", Some(name))) => self.read_variable(name)?,
            Some(("file", Some(path))) => self.read_file(&file.parent().unwrap_or(Path::new("")).join(path))?,
            _ => return Err("a secret must be a reference: use { env = \"NAME\" } or { file = \"PATH\" }".into()),
        };
        match secret.trim_end_matches(['\r', '\n']) {
            "" => Err("the secret is empty".into()),
            secret => Ok(Some(Zeroizing::new(secret.to_owned()))),
        }
    }

    fn read_variable(&self, name: &str) -> Result<Zeroizing<String>, String> {
        let matches = |allowed: &String| allowed.strip_suffix('*').map_or(allowed == name, |it| name.starts_with(it));
        if name == TOKEN_VARIABLE {
            return Err(format!("{name} contains the API token, and cannot be used as a secret"));
        }
        if !self.allow_env.iter().any(matches) {
            return Err(format!("this variable is not allowed: pass --allow-env {name}"));
        }
        env_var(name).map(Zeroizing::new).ok_or_else(|| format!("the variable {name} is empty or not set"))
    }

    fn read_file(&self, path: &Path) -> Result<Zeroizing<String>, String> {
        let failed = |problem: &dyn std::fmt::Display| format!("{}: {problem}", path.display());
        // Symbolic links and `..` must not lead out of an allowed directory.
        let real = path.canonicalize().map_err(|problem| failed(&problem))?;
        if !self.allow_file.iter().any(|allowed| allowed.canonicalize().is_ok_and(|it| real.starts_with(it))) {
            return Err(format!("this file is not allowed: pass --allow-file {}", real.display()));
        }
        if !real.is_file() {
            return Err(failed(&"not a regular file"));
        }
        let mut bytes = Zeroizing::new(Vec::new());
        let read =
            std::fs::File::open(&real).and_then(|file| file.take(MAX_SECRET_BYTES + 1).read_to_end(&mut bytes));
        if read.map_err(|problem| failed(&problem))? as u64 > MAX_SECRET_BYTES {
            return Err(failed(&format!("larger than {} KiB", MAX_SECRET_BYTES >> 10)));
        }
        let secret = decode_text(&bytes).map(Zeroizing::new).map_err(|problem| failed(&problem))?;
        // Converting a file that has a byte order mark can add another, which would become part of the secret.
        if secret.starts_with('\u{feff}') {
            return Err(failed(&"starts with two byte order marks: save the file as UTF-8 without one"));
        }
        Ok(secret)
    }
}
