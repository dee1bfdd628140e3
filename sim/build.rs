//! Lists the files of `scenarios/promises/`, so that adding a promise changes no source file.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::{env, fs};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    const DIRECTORY: &str = "../scenarios/promises";
    println!("cargo::rerun-if-changed={DIRECTORY}");
    let mut names = Vec::new();
    for entry in fs::read_dir(DIRECTORY)? {
        names.extend(entry?.file_name().to_string_lossy().strip_suffix(".toml").map(str::to_owned));
    }
    names.sort();
    let mut list = String::new();
    for name in names {
        let path = format!("/{DIRECTORY}/{name}.toml");
        writeln!(list, "({name:?}, include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {path:?}))),")?;
    }
    Ok(fs::write(PathBuf::from(env::var("OUT_DIR")?).join("promises.rs"), format!("&[{list}]"))?)
}
