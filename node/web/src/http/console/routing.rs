//! Declares console routes. Each handler has a [`Need`], which the [`Reader`](super::Reader) extractor checks.

pub(super) use crate::http::admin::Need;
use crate::http::middleware::routing::{self, Endpoint};

/// Paths whose handlers all have a need.
pub(super) struct Routes(routing::Routes);

/// The handlers of one path, each with its need.
pub(super) struct Methods(routing::Methods);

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

pub(super) fn get<T>(handler: impl Endpoint<T>, need: Need) -> Methods {
    Methods(routing::get(handler).with_extension(need))
}

pub(super) fn post<T>(handler: impl Endpoint<T>, need: Need) -> Methods {
    Methods(routing::post(handler).with_extension(need))
}

impl Methods {
    pub(super) fn post<T>(self, handler: impl Endpoint<T>, need: Need) -> Methods {
        Methods(self.0.post(handler).with_extension(need))
    }
}
