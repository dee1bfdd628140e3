//! Puts the recipes of the folder `recipes/` into the program, by their names.

use std::fs;
use std::path::Path;

fn main() {
    println!("cargo::rerun-if-changed=recipes");
    let package = std::env::var_os("CARGO_MANIFEST_DIR").expect("cargo names the folder of the package");
    let folder = Path::new(&package).join("recipes");
    let files = fs::read_dir(&folder).expect("the folder node/server/recipes can be read");
    let mut names: Vec<String> = files
        .map(|file| file.expect("a file of node/server/recipes can be read").path())
        .filter(|path| path.extension().is_some_and(|kind| kind == "toml"))
        .filter_map(|path| Some(path.file_stem()?.to_str()?.to_owned()))
        .collect();
    names.sort();
    // Without the path of this checkout: another one may share what was built.
    let line = |name: &String| {
        format!("    ({name:?}, include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/recipes/{name}.toml\"))),\n")
    };
    let table: String = names.iter().map(line).collect();
    let out = std::env::var_os("OUT_DIR").expect("cargo names a folder for what is made");
    fs::write(Path::new(&out).join("recipes.rs"), format!("&[\n{table}]\n")).expect("that folder can be written");
}
