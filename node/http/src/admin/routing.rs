//! Declares admin routes. The router, the permission check, the OpenAPI document and the refusal of unknown input all
//! derive from one declaration: a handler, its [`Requirement`] and its description.
//!
//! A requirement is the minimum for using a route. The core authorizes the resulting changes, so a route such as
//! `PATCH /api/admin/users/{name}` needs only [`Requirement::CHANGE`], although it can reach an administrator's
//! account.

use crate::api_schema::{DraftOperation, Operation};
use crate::commit::requirement::Requirement;
use crate::middleware::routing::{self, Endpoint};

/// Admin routes. Each handler is added at the path that [`Routes::at`] set last.
pub(super) struct Routes {
    router: routing::Routes,
    path: String,
    /// Evaluated on demand, so that a node derives no schemas when it starts.
    descriptions: Vec<Box<dyn Fn() -> Operation>>,
}

macro_rules! methods {
    ($($method:ident),*) => {$(
        pub(super) fn $method<T>(
            mut self,
            handler: impl Endpoint<T>,
            need: Requirement,
            describe: impl Fn(DraftOperation) -> Operation + 'static,
        ) -> Routes {
            let path = self.path.clone();
            self.router = self.router.route(&path, routing::$method(handler).with_extension(need));
            self.descriptions.push(Box::new(move || describe(DraftOperation::for_admins(stringify!($method), &path))));
            self
        }
    )*};
}

impl Routes {
    pub(super) fn new() -> Routes {
        Routes { router: routing::Routes::new(), path: String::new(), descriptions: Vec::new() }
    }

    pub(super) fn at(self, path: &str) -> Routes {
        Routes { path: path.to_owned(), ..self }
    }

    methods!(get, post, put, patch, delete);

    pub(super) fn put_and_patch<T>(
        self,
        handler: impl Endpoint<T>,
        requirement: Requirement,
        describe: impl Fn(DraftOperation) -> Operation + Copy + 'static,
    ) -> Routes {
        let alias = move |op| describe(op).summary("Equivalent to PUT.");
        self.put(handler.clone(), requirement, describe).patch(handler, requirement, alias)
    }

    pub(super) fn merge(mut self, other: Routes) -> Routes {
        self.descriptions.extend(other.descriptions);
        Routes { router: self.router.merge(other.router), ..self }
    }
}

pub fn routes() -> routing::Routes {
    super::declared_routes().router
}

pub(crate) fn operations() -> Vec<Operation> {
    super::declared_routes().descriptions.iter().map(|describe| describe()).collect()
}

/// Describes a change to an existing object that has no request body, and returns at most a receipt.
pub(super) fn describe_action(summary: &'static str) -> impl Fn(DraftOperation) -> Operation {
    move |op| op.summary(summary).errors(&[404]).empty_or_receipt()
}
