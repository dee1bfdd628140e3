//! Embeds the app logos in the program, and lists the keys of the English texts.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

fn main() {
    embed_logos();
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

/// Writes `logos.rs`, a table of the names and contents of the SVG logos.
fn embed_logos() {
    const FOLDER: &str = "../web/logos";
    println!("cargo::rerun-if-changed={FOLDER}");

    let mut names = Vec::new();
    for entry in fs::read_dir(FOLDER).expect("the folder can be read") {
        let file_name = entry.expect("a file of the folder can be read").file_name();
        names.extend(file_name.to_string_lossy().strip_suffix(".svg").map(str::to_owned));
    }
    names.sort();

    // The generated code omits this checkout's path, because another checkout may share the build output.
    let mut table = String::new();
    for name in names {
        let path = format!("/{FOLDER}/{name}.svg");
        table += &format!("    ({name:?}, include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {path:?}))),\n");
    }
    write_output("logos.rs", &format!("&[\n{table}]\n"));
}

fn write_output(name: &str, code: &str) {
    let out = std::env::var_os("OUT_DIR").expect("cargo sets OUT_DIR");
    fs::write(Path::new(&out).join(name), code).expect("OUT_DIR can be written");
}
