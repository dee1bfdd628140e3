//! Defines the columns of the table of app fields, and the macro that derives [`Client`] and its rules from the rows.

use super::Client;
use super::fields::APP_FIELDS;
use crate::fault::Invalid;
use crate::state::AppProtocol;

/// One row of the table, for code that handles fields by name.
pub(crate) struct AppField {
    /// The name in JSON, in errors and in stored edit histories.
    pub name: &'static str,
    pub protocols: Protocols,
    pub set_by: SetBy,
    pub(super) limit: Option<Limit>,
}

/// The protocols whose apps have a field.
#[derive(Clone, Copy)]
pub(crate) enum Protocols {
    /// Every protocol.
    All,
    /// The protocols whose apps receive a user's identity. An MCP server receives the tokens of other clients instead.
    WithIdentity,
    /// The listed protocols.
    Only(&'static [AppProtocol]),
}

/// The least privileged party that may set a field.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SetBy {
    /// An app that registers itself (RFC 7591).
    App,
    /// An administrator.
    Admin,
    /// Only the node. The field has no JSON form.
    Node,
}

/// A check that every value of a field must pass. A stored app that fails it cannot be read.
pub(super) struct Limit {
    /// If several fields are invalid, the error names the one with the lowest rank, and among those the first.
    pub rank: u8,
    /// Receives the name of the field.
    pub check: fn(&'static str, &Client) -> Result<(), Invalid>,
}

/// Fields that only make sense together, so that a merge takes all of them from the same edit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::state) enum Bundle {
    /// The client authentication method, with its keys and certificate names.
    Authentication,
    /// What determines the subject identifiers that the app receives.
    Subject,
}

impl AppField {
    /// All fields, in the order of their declaration.
    pub(crate) fn all() -> impl Iterator<Item = &'static AppField> {
        APP_FIELDS.iter()
    }

    /// The field with this JSON name.
    pub(crate) fn named(name: &str) -> Option<&'static AppField> {
        AppField::all().find(|field| field.name == name)
    }
}

impl Protocols {
    /// Whether apps of this protocol have the field.
    pub(crate) fn contains(self, protocol: AppProtocol) -> bool {
        match self {
            Protocols::All => true,
            Protocols::WithIdentity => protocol != AppProtocol::Mcp,
            Protocols::Only(listed) => listed.contains(&protocol),
        }
    }
}

/// Checks every field of an app against its limit.
pub(super) fn check_limits(client: &Client) -> Result<(), Invalid> {
    let failures = AppField::all().filter_map(|field| {
        let limit = field.limit.as_ref()?;
        let error = (limit.check)(field.name, client).err()?;
        Some((limit.rank, error))
    });

    match failures.min_by_key(|(rank, _)| *rank) {
        Some((_, error)) => Err(error),
        None => Ok(()),
    }
}

/// Declares the struct, the constant `APP_FIELDS`, and the methods that visit the fields with their types.
/// [`fields`](super::fields) describes a row.
///
/// A type is matched in two parts, because the CBOR derive does not recognize an `Option` inside a `ty` fragment.
macro_rules! app_fields {
    (
        $(#[$($struct_attribute:tt)*])*
        pub struct $client:ident {$(
            $(#[$($attribute:tt)*])*
            $field:ident $(as $json:tt)?: $outer:ident $(<$($inner:ty),+>)? => {
                protocols: $protocols:expr,
                set_by: $set_by:ident,
                merge: $rule:ident $(($bundle:ident))?
                $(, limit: $limit:ident $(($($bound:expr),+))?, rank: $rank:literal)? $(,)?
            }
        )+}
    ) => {
        $(#[$($struct_attribute)*])*
        pub struct $client {$(
            $(#[$($attribute)*])*
            $(#[serde(rename = $json)])?
            pub $field: $outer $(<$($inner),+>)?,
        )+}

        pub(super) static APP_FIELDS: &[AppField] = &[$(
            AppField {
                name: app_fields!(@name $field $($json)?),
                protocols: $protocols,
                set_by: SetBy::$set_by,
                limit: app_fields!(@optional $(Limit {
                    rank: $rank,
                    check: |name, client| limits::$limit(name, &client.$field $($(, $bound)+)?),
                })?),
            },
        )+];

        impl $client {
            /// Merges each field whose row names a method of [`Merger`].
            pub(in crate::state) fn merge_single_fields(&mut self, theirs: &Self, merger: &mut Merger<'_>) {
                $(app_fields!(@merge $rule, merger,
                    app_fields!(@name $field $($json)?), &mut self.$field, &theirs.$field);)+
            }

            /// Replaces the fields of one bundle with those of `source`.
            pub(in crate::state) fn copy_bundle(&mut self, source: &Self, bundle: Bundle) {
                $($(if bundle == Bundle::$bundle {
                    self.$field.clone_from(&source.$field);
                })?)+
            }

            /// The fields whose limit is `url`, with their names.
            pub(crate) fn url_fields(&self) -> impl Iterator<Item = (&'static str, &Option<String>)> {
                [$(app_fields!(@if_url [$($limit)?] (app_fields!(@name $field $($json)?), &self.$field))),+]
                    .into_iter()
                    .flatten()
            }
        }
    };

    (@name $field:ident) => { stringify!($field) };
    (@name $field:ident $json:literal) => { $json };

    (@optional) => { None };
    (@optional $value:expr) => { Some($value) };

    (@merge bundle, $($unused:tt)*) => {};
    (@merge separately, $($unused:tt)*) => {};
    (@merge $rule:ident, $merger:ident, $($argument:expr),+) => { $merger.$rule($($argument),+) };

    (@if_url [url] $value:expr) => { Some($value) };
    (@if_url [$($other:ident)?] $value:expr) => { None };
}
pub(super) use app_fields;
