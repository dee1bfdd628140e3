//! Embeds the recipes of `data/` in the program, so that adding a recipe changes no source file.

use std::path::Path;
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=data");
    embed_recipes("data", "openid.rs")?;
    embed_recipes("data/forward-auth", "forward-auth.rs")?;
    embed_recipes("data/saml", "saml.rs")
}

/// Writes a table of the names and contents of the folder's recipes to the file `output`.
fn embed_recipes(folder: &str, output: &str) -> io::Result<()> {
    let mut names = Vec::new();
    for entry in fs::read_dir(folder)? {
        names.extend(entry?.file_name().to_string_lossy().strip_suffix(".toml").map(str::to_owned));
    }
    names.sort();

    // The generated code omits this checkout's path, because another checkout may share the build output.
    let mut table = String::new();
    for name in names {
        let path = format!("/{folder}/{name}.toml");
        table += &format!("    ({name:?}, include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {path:?}))),\n");
    }

    let out_dir = env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR");
    fs::write(Path::new(&out_dir).join(output), format!("&[\n{table}]\n"))
}
