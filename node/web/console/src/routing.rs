//! Declares console routes. Each handler has an access [`Requirement`], which is checked when the signed-in user is
//! extracted from the request.

pub(crate) use symbolon_server_http::commit::requirement::Requirement;
use symbolon_server_http::middleware::routing::{self, Endpoint};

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

pub(crate) fn post<T>(handler: impl Endpoint<T>, requirement: Requirement) -> Methods {
    Methods(routing::post(handler).with_extension(requirement))
}

impl Methods {
    pub(super) fn post<T>(self, handler: impl Endpoint<T>, requirement: Requirement) -> Methods {
        Methods(self.0.post(handler).with_extension(requirement))
    }
}
