//! Generates the commands for CRUD collections, such as `symbolon scope`, from the core's table of collections.

use clap::{Arg, ArgMatches, Args as _, Command as Clap, FromArgMatches as _};
use symbolon_api::plain::PlainEntry;
use symbolon_core::state::{CollectionInfo, CrudOperations};

use super::connection::{RemoteNode, path_segment};
use super::fields::FieldSchema;
use super::show::field;
use super::{WaitArgs, apply_change, edit, fields, list, show_one};
use crate::cli::Failure;

/// The entries of this collection are named by the ids of clients.
const KEYED_BY_CLIENT: &str = "exchange-rule";

/// A command on one collection.
pub(super) struct CollectionCommand {
    kind: &'static CollectionInfo,
    operations: &'static CrudOperations,
    action: CollectionAction,
}

enum CollectionAction {
    List,
    Show(String),
    Add(String, Vec<String>, WaitArgs),
    Set(String, Vec<String>, WaitArgs),
    Delete(String, WaitArgs),
}

/// A command for each plain collection.
pub(in crate::cli) fn commands() -> impl Iterator<Item = Clap> {
    CollectionInfo::crud_collections().map(|(kind, plain)| {
        let (singular, plural) = (plain.noun.replace('-', " "), kind.name.replace('_', " "));
        let article = if singular.starts_with(['a', 'e', 'i', 'o', 'u']) { "an" } else { "a" };
        let one = format!("{article} {singular}");
        let name_help = match plain.noun {
            KEYED_BY_CLIENT => "The ID of the client that the rule applies to".to_owned(),
            _ => format!("The name of the {singular}"),
        };
        let name = Arg::new("name").value_name("NAME").required(true).help(name_help);
        let field = Arg::new("fields").value_name("FIELD").num_args(0..).help(fields::HELP);
        // `augment_args` overwrites the command's description, so that is set afterwards.
        let changing = |action: &'static str, about: String| {
            WaitArgs::augment_args(Clap::new(action).arg(name.clone())).about(about)
        };
        let with_fields = |action: &'static str, about: String| {
            changing(action, about)
                .arg(field.clone())
                .after_help(FieldSchema::from_schema(&(plain.schema)(), &[]).help())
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
pub(super) fn from_matches(matches: &ArgMatches) -> Option<CollectionCommand> {
    let (noun, matches) = matches.subcommand()?;
    let (kind, plain) = CollectionInfo::crud_collections().find(|(_, plain)| plain.noun == noun)?;
    let (action, matches) = matches.subcommand()?;
    let name = || matches.get_one::<String>("name").cloned().unwrap_or_default();
    let action = match action {
        "list" => CollectionAction::List,
        "show" => CollectionAction::Show(name()),
        "add" | "set" => {
            let fields = matches.get_many::<String>("fields").into_iter().flatten().cloned().collect();
            let wait = WaitArgs::from_arg_matches(matches).ok()?;
            if action == "add" {
                CollectionAction::Add(name(), fields, wait)
            } else {
                CollectionAction::Set(name(), fields, wait)
            }
        }
        _ => CollectionAction::Delete(name(), WaitArgs::from_arg_matches(matches).ok()?),
    };
    Some(CollectionCommand { kind, operations: plain, action })
}

impl CollectionCommand {
    pub(super) async fn run(self, node: &RemoteNode) -> Result<(), Failure> {
        let CollectionCommand { kind, operations: plain, action } = self;
        let all = format!("/api/admin/{}", kind.name);
        let path = |name: &str| format!("{all}/{}", path_segment(name));
        let fields = FieldSchema::from_schema(&(plain.schema)(), &[]);
        match action {
            CollectionAction::List => {
                let sample = (plain.sample)(0);
                let names = sample.as_object().into_iter().flat_map(|fields| fields.keys().cloned());
                let columns: Vec<_> =
                    std::iter::once("id".to_owned()).chain(names).map(|name| field(name.leak())).collect();
                list::<PlainEntry>(node, kind.name, &columns).await
            }
            CollectionAction::Show(name) => show_one::<PlainEntry>(node, &path(&name)).await,
            CollectionAction::Add(name, typed, wait) => {
                let body = || fields.parse_new(&typed).map(Into::into);
                edit::create_object(node, &path(&name), body, &wait, &format!("{} {name}", plain.noun)).await
            }
            CollectionAction::Set(name, typed, wait) => {
                edit::update_object(
                    node,
                    &path(&name),
                    &fields.read(&typed)?,
                    &wait,
                    &format!("{} {name}", plain.noun),
                )
                .await?;
                if plain.noun == KEYED_BY_CLIENT {
                    let client = format!("/api/admin/clients/{}", path_segment(&name));
                    if node.call(("GET", &client), None).await.is_err() {
                        eprintln!(
                            "symbolon: warning: this {} refers to client {name}, which does not exist",
                            plain.noun
                        );
                    }
                }
                Ok(())
            }
            CollectionAction::Delete(name, wait) => {
                let done = format!("deleted {} {name}", plain.noun);
                apply_change(node, ("DELETE", &path(&name)), None, &wait, &done).await.map(drop)
            }
        }
    }
}
