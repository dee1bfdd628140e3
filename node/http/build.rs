//! Embeds the files of the folders `../web/recipes/` and `../web/logos/` in the program, by their names, and lists the keys of
//! the English texts.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

fn main() {
    embed_folder("recipes", "toml");
    embed_folder("recipes/forward-auth", "toml");
    embed_folder("recipes/saml", "toml");
    embed_folder("logos", "svg");
    list_text_keys();
}

/// Writes `texts.rs`, which calls the `texts!` macro of the `i18n` module with every key of `en.toml`.
fn list_text_keys() {
    println!("cargo::rerun-if-changed=../web/texts/en.toml");
    let english = fs::read_to_string("../web/texts/en.toml").expect("en.toml can be read");
    let sections: BTreeMap<String, BTreeMap<String, String>> =
        toml::from_str(&english).unwrap_or_else(|error| panic!("en.toml is invalid: {error}"));
    let mut code = String::new();
    for (section, texts) in sections {
        let type_name: String = section.split('_').map(|word| word[..1].to_uppercase() + &word[1..]).collect();
        let keys = Vec::from_iter(texts.iter().map(|(key, text)| match placeholders(text).join(", ") {
            names if names.is_empty() => key.clone(),
            names => format!("{key}({names})"),
        }));
        code += &format!("    {section}: {type_name}Texts {{ {} }}\n", keys.join(", "));
    }
    write_output("texts.rs", &format!("texts! {{\n{code}}}\n"));
}

/// The names of a text's placeholders, in the order in which they first appear. That of `<a>` is `link`.
fn placeholders(text: &str) -> Vec<String> {
    let mut names = Vec::new();
    for part in text.replace("<a>", "{link}").split('{').skip(1) {
        let name = part.split_once('}').unwrap_or_else(|| panic!("{text:?} lacks a closing brace")).0.to_owned();
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

/// Writes `FOLDER.rs`, a table of the names and contents of the folder's files with this extension. A slash in the
/// folder's path becomes a dash.
fn embed_folder(folder: &str, extension: &str) {
    println!("cargo::rerun-if-changed=../web/{folder}");
    let package = std::env::var_os("CARGO_MANIFEST_DIR").expect("cargo names the folder of the package");
    let files = fs::read_dir(Path::new(&package).join("../web").join(folder)).expect("the folder can be read");
    let mut names: Vec<String> = files
        .map(|file| file.expect("a file of the folder can be read").path())
        .filter(|path| path.extension().is_some_and(|kind| kind == extension))
        .filter_map(|path| Some(path.file_stem()?.to_str()?.to_owned()))
        .collect();
    names.sort();
    // The generated code omits this checkout's path, because another checkout may share the build output.
    let line = |name: &String| {
        let path = format!("/../web/{folder}/{name}.{extension}");
        format!("    ({name:?}, include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {path:?}))),\n")
    };
    let table: String = names.iter().map(line).collect();
    write_output(&format!("{}.rs", folder.replace('/', "-")), &format!("&[\n{table}]\n"));
}

fn write_output(name: &str, code: &str) {
    let out = std::env::var_os("OUT_DIR").expect("cargo sets OUT_DIR");
    fs::write(Path::new(&out).join(name), code).expect("OUT_DIR can be written");
}
