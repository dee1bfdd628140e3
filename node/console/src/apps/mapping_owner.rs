//! The differences between apps and scopes that the form for a claim mapping has to know.

use std::collections::BTreeMap;

use axum::response::Response;
use serde_json::Value;
use symbolon_core::admin::{EditClient, EditTarget, PutItem};
use symbolon_core::state::{ClaimMapping, ClaimSource, Scope, View};
use symbolon_http::edit_form::{SaveAttempt, Snapshot};
use symbolon_http::middleware::error::ApiError;

use super::claims::{claims_path, find_mappable_app};
use super::launch_url::path_segment;
use super::settings::app_not_found;
use crate::Console;
use crate::advanced::{not_found_page, scope_collection};
use crate::frame::MenuItem;

/// An app by its ID, or a scope by its name.
#[derive(Clone, Copy)]
pub(super) enum MappingOwner<'a> {
    App(&'a str),
    Scope(&'a str),
}

/// The mappings that an owner has in one view.
pub(super) struct StoredMappings<'a> {
    pub owner: MappingOwner<'a>,
    pub owner_name: &'a str,
    pub by_name: &'a BTreeMap<String, ClaimMapping>,
    /// The facts about the owner that must not change while a form is open.
    pub assumptions: Snapshot,
}

/// The scope with this name, if it can have mappings.
pub(super) fn find_mappable_scope<'a>(view: &'a View, name: &str) -> Option<&'a Scope> {
    view.get::<Scope>(name).filter(|_| !Scope::is_standard(name))
}

impl<'a> MappingOwner<'a> {
    /// `None` if the owner does not exist, or cannot have mappings.
    pub fn find(self, view: &'a View) -> Option<StoredMappings<'a>> {
        match self {
            Self::App(id) => find_mappable_app(view, id).map(|app| StoredMappings {
                owner: self,
                owner_name: &app.name,
                by_name: &app.claim_mappings,
                assumptions: Snapshot::for_app(app),
            }),
            Self::Scope(name) => find_mappable_scope(view, name).map(|scope| StoredMappings {
                owner: self,
                owner_name: name,
                by_name: &scope.claim_mappings,
                assumptions: Snapshot::default(),
            }),
        }
    }

    pub(crate) fn accepts_source(self, source: ClaimSource) -> bool {
        matches!(self, Self::App(_)) || Scope::accepts_source(source)
    }

    pub(crate) fn accepts_field(self, source: ClaimSource, field: &str) -> bool {
        source.accepts(field) && (matches!(self, Self::App(_)) || field != "scope")
    }

    /// The path of the page that lists the mappings.
    pub(crate) fn list_path(self) -> String {
        match self {
            Self::App(id) => claims_path(id),
            Self::Scope(name) => format!("/ui/advanced/scopes/{}/claims", path_segment(name)),
        }
    }

    pub(crate) fn menu_item(self) -> MenuItem {
        match self {
            Self::App(_) => MenuItem::Apps,
            Self::Scope(_) => MenuItem::Advanced,
        }
    }

    pub fn not_found(self, console: &Console) -> Response {
        match self {
            Self::App(_) => app_not_found(console),
            Self::Scope(_) => not_found_page(console),
        }
    }

    pub(crate) fn edit_target(self) -> Result<EditTarget, ApiError> {
        Ok(match self {
            Self::App(id) => EditTarget::App(id.to_owned()),
            Self::Scope(name) => EditTarget::Plain(scope_collection()?, name.to_owned()),
        })
    }

    /// Applies a merge patch to the owner, and redirects to the list of mappings.
    pub async fn save(self, console: &Console, edit: &SaveAttempt, patch: Value) -> Result<Response, ApiError> {
        let receipt = match self {
            Self::App(id) => console.save(edit, EditClient { id: id.to_owned(), profile: patch }).await?.1,
            Self::Scope(name) => {
                let request = PutItem { kind: scope_collection()?, id: name.to_owned(), fields: patch };
                console.save(edit, request).await?.1
            }
        };
        Ok(console.redirect_with_notice(&self.list_path(), "saved", &receipt))
    }
}
