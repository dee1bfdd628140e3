//! Generates docs/integrate/apps.md from the recipes, so that the two cannot differ.

use super::{Addresses, Recipe, all};

const HEAD: &str = "\
# Apps

`symbolon app add NAME ADDRESS` connects an app: it registers the app with all that it needs, makes the groups of its roles, and
prints the app's own settings, with id and secret filled in. `symbolon app settings NAME` prints them again, `--as env` or
`--as compose` in another form. An app without a recipe is connected the same way, by the address to which people come back.

A recipe is a file in `node/recipes`. `symbolon app add NAME ADDRESS recipe=./FILE.toml` takes one of your own.

*Tried* names the version of the app with which `.ci/apps` signed somebody in, by nothing but the printed settings,
and the day. The others follow the guides of their makers.

This page is printed by `symbolon recipe docs`.

| app | what for | tried |
|---|---|---|
";

pub fn markdown() -> String {
    let mut recipes: Vec<(&str, Recipe)> = all().collect();
    recipes.sort_by_key(|(_, recipe)| recipe.title.to_lowercase());
    let rows = recipes.iter().map(|(_, recipe)| {
        let anchor = recipe.title.to_lowercase().replace(' ', "-").replace(['.', '/'], "");
        format!("| [{}](#{anchor}) | {} | {} |\n", recipe.title, recipe.about, recipe.tried)
    });
    let sections = recipes.iter().map(|(name, recipe)| section(name, recipe));
    HEAD.to_owned() + &rows.collect::<String>() + &sections.collect::<String>()
}

fn section(name: &str, recipe: &Recipe) -> String {
    let addresses = match recipe.addresses {
        Addresses::None => String::new(),
        Addresses::One => format!(" https://{name}.example.org"),
        Addresses::Several => format!(" https://{name}-1.example.org https://{name}-2.example.org"),
    };
    let roles = recipe.role.iter().map(|role| match role.fixed {
        true => format!("The group `{}` {}.", role.group, role.about),
        false => format!("`{}={}`: the group that {}.", role.name, role.group, role.about),
    });
    let asked = recipe.ask.iter().map(|(name, ask)| match &ask.default {
        Some(default) => format!("`{name}={default}`: {}.", ask.about),
        None => format!("`{name}=…` has to be given: {}.", ask.about),
    });
    let notes = recipe.notes(&recipe.usual());
    let lines = roles.chain(asked).chain(notes).map(|line| format!("* {line}\n"));
    let guides: Vec<String> = recipe.guide.iter().map(|guide| format!("<{guide}>")).collect();
    format!(
        "\n## {}\n\n```sh\nsymbolon app add {name}{addresses}{}\n```\n\n{}* Guide: {}, read {}\n",
        recipe.title,
        recipe.required(),
        lines.collect::<String>(),
        guides.join(", "),
        recipe.read
    )
}
