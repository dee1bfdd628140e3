//! Commands of plain collections, such as `symbolon scope`. They follow from the table of collections; no collection is named here.

use clap::{Arg, ArgMatches, Args as _, Command as Clap, FromArgMatches as _};
use symbolon_api::plain::PlainEntry;
use symbolon_core::state::{Kind, PlainKind};

use super::fields::Fields;
use super::reach::{RemoteNode, segment};
use super::show::field;
use super::{WaitArgs, change, edit, fields, list, one};
use crate::cli::Failure;

/// The entries of this collection are named by the ids of clients.
const OF_CLIENTS: &str = "exchange-rule";

/// A command on one collection.
pub(super) struct CollectionCommand {
    kind: &'static Kind,
    plain: &'static PlainKind,
    what: What,
}

enum What {
    List,
    Show(String),
    Add(String, Vec<String>, WaitArgs),
    Set(String, Vec<String>, WaitArgs),
    Delete(String, WaitArgs),
}

/// A command for each plain collection.
pub(in crate::cli) fn commands() -> impl Iterator<Item = Clap> {
    Kind::plain().map(|(kind, plain)| {
        let (singular, plural) = (plain.noun.replace('-', " "), kind.name.replace('_', " "));
        let article = if singular.starts_with(['a', 'e', 'i', 'o', 'u']) { "an" } else { "a" };
        let one = format!("{article} {singular}");
        let name_help = match plain.noun {
            OF_CLIENTS => "The ID of the client that the rule applies to".to_owned(),
            _ => format!("The name of the {singular}"),
        };
        let name = Arg::new("name").value_name("NAME").required(true).help(name_help);
        let field = Arg::new("fields").value_name("FIELD").num_args(0..).help(fields::HELP);
        // `augment_args` overwrites the command's description, so that is set afterwards.
        let changing = |verb: &'static str, about: String| {
            WaitArgs::augment_args(Clap::new(verb).arg(name.clone())).about(about)
        };
        let with_fields = |verb: &'static str, about: String| {
            changing(verb, about).arg(field.clone()).after_help(Fields::in_schema(&(plain.schema)(), &[]).help())
        };
        Clap::new(plain.noun)
            .about(format!("Manage {plural}"))
            .subcommand_required(true)
            .arg_required_else_help(true)
            .subcommand(Clap::new("list").about(format!("List all {plural}")))
            .subcommand(Clap::new("show").about(format!("Show {one}")).arg(name.clone()))
            .subcommand(with_fields("add", format!("Add {one}")))
            .subcommand(with_fields("set", format!("Change {one}'s fields, creating the {singular} if needed")))
            .subcommand(changing("delete", format!("Delete {one}")))
    })
}

/// The command, if these arguments name a plain collection.
pub(super) fn matched(matches: &ArgMatches) -> Option<CollectionCommand> {
    let (noun, matches) = matches.subcommand()?;
    let (kind, plain) = Kind::plain().find(|(_, plain)| plain.noun == noun)?;
    let (what, matches) = matches.subcommand()?;
    let name = || matches.get_one::<String>("name").cloned().unwrap_or_default();
    let what = match what {
        "list" => What::List,
        "show" => What::Show(name()),
        "add" | "set" => {
            let fields = matches.get_many::<String>("fields").into_iter().flatten().cloned().collect();
            let wait = WaitArgs::from_arg_matches(matches).ok()?;
            if what == "add" { What::Add(name(), fields, wait) } else { What::Set(name(), fields, wait) }
        }
        _ => What::Delete(name(), WaitArgs::from_arg_matches(matches).ok()?),
    };
    Some(CollectionCommand { kind, plain, what })
}

impl CollectionCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let CollectionCommand { kind, plain, what } = self;
        let all = format!("/api/admin/{}", kind.name);
        let path = |name: &str| format!("{all}/{}", segment(name));
        let fields = Fields::in_schema(&(plain.schema)(), &[]);
        match what {
            What::List => {
                let sample = (plain.sample)(0);
                let names = sample.as_object().into_iter().flat_map(|fields| fields.keys().cloned());
                let columns: Vec<_> =
                    std::iter::once("id".to_owned()).chain(names).map(|name| field(name.leak())).collect();
                list::<PlainEntry>(node, kind.name, &columns).await
            }
            What::Show(name) => one::<PlainEntry>(node, &path(&name)).await,
            What::Add(name, typed, wait) => {
                let body = || fields.new_one(&typed).map(Into::into);
                edit::add(node, &path(&name), body, &wait, &format!("{} {name}", plain.noun)).await
            }
            What::Set(name, typed, wait) => {
                edit::set(node, &path(&name), &fields.read(&typed)?, &wait, &format!("{} {name}", plain.noun))
                    .await?;
                if plain.noun == OF_CLIENTS {
                    let client = format!("/api/admin/clients/{}", segment(&name));
                    if node.ask(("GET", &client), None).await.is_err() {
                        eprintln!(
                            "symbolon: warning: this {} refers to client {name}, which does not exist",
                            plain.noun
                        );
                    }
                }
                Ok(())
            }
            What::Delete(name, wait) => {
                let done = format!("deleted {} {name}", plain.noun);
                change(node, ("DELETE", &path(&name)), None, &wait, &done).await.map(drop)
            }
        }
    }
}
