//! Embeds the files of the folders `../recipes/` and `../logos/` in the program, by their names.

use std::fs;
use std::path::Path;

fn main() {
    embed_folder("recipes", "toml");
    embed_folder("recipes/forward-auth", "toml");
    embed_folder("recipes/saml", "toml");
    embed_folder("logos", "svg");
}

/// Writes `FOLDER.rs`, a table of the names and contents of the folder's files with this extension. A slash in the
/// folder's path becomes a dash.
fn embed_folder(folder: &str, extension: &str) {
    println!("cargo::rerun-if-changed=../{folder}");
    let package = std::env::var_os("CARGO_MANIFEST_DIR").expect("cargo names the folder of the package");
    let files = fs::read_dir(Path::new(&package).join("..").join(folder)).expect("the folder can be read");
    let mut names: Vec<String> = files
        .map(|file| file.expect("a file of the folder can be read").path())
        .filter(|path| path.extension().is_some_and(|kind| kind == extension))
        .filter_map(|path| Some(path.file_stem()?.to_str()?.to_owned()))
        .collect();
    names.sort();
    // The generated code omits this checkout's path, because another checkout may share the build output.
    let line = |name: &String| {
        let path = format!("/../{folder}/{name}.{extension}");
        format!("    ({name:?}, include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {path:?}))),\n")
    };
    let table: String = names.iter().map(line).collect();
    let out = std::env::var_os("OUT_DIR").expect("cargo names a folder for what is made");
    let file = Path::new(&out).join(format!("{}.rs", folder.replace('/', "-")));
    fs::write(file, format!("&[\n{table}]\n")).expect("that folder can be written");
}
