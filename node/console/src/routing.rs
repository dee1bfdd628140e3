//! Declares console routes. Each handler has an access [`Requirement`], which is checked when the signed-in user is
//! extracted from the request.

use axum::extract::State;
pub(crate) use symbolon_http::commit::requirement::Requirement;
use symbolon_http::middleware::routing::{self, Endpoint};

use crate::form_status;

/// Routes whose handlers all have an access requirement.
pub(crate) struct Routes(routing::Routes);

/// The handlers of one path, each with its access requirement.
pub(super) struct Methods(routing::MethodHandlers);

impl Routes {
    pub(super) fn new() -> Routes {
        Routes(routing::Routes::new())
    }

    pub(super) fn route(self, path: &str, methods: Methods) -> Routes {
        Routes(self.0.route(path, methods.0))
    }

    pub(super) fn merge(self, other: Routes) -> Routes {
        Routes(self.0.merge(other.0))
    }

    pub(super) fn into_inner(self) -> routing::Routes {
        self.0
    }
}

pub(crate) fn get<T>(handler: impl Endpoint<T>, requirement: Requirement) -> Methods {
    Methods(routing::get(handler).with_extension(requirement))
}

pub(crate) fn post<T: 'static>(handler: impl Endpoint<T>, requirement: Requirement) -> Methods {
    let submit = move |State(app), request| form_status::submit(handler, app, request);
    Methods(routing::post(submit).with_extension(requirement))
}

impl Methods {
    pub(super) fn post<T: 'static>(self, handler: impl Endpoint<T>, requirement: Requirement) -> Methods {
        let submit = move |State(app), request| form_status::submit(handler, app, request);
        Methods(self.0.post(submit).with_extension(requirement))
    }
}
