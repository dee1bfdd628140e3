//! Routes, written as with axum. Axum generates its whole stack of services anew for each type of handler, which costs
//! more build time than most handlers do. Here all handlers get one type before axum sees them.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::MethodRouter;

use super::App;
use crate::ports::Pending;

/// Paths with their handlers.
pub(super) struct Routes(Router<Arc<App>>);

/// The handlers of one path, by method.
pub(super) struct Methods(Vec<(AddMethod, AnyHandler)>);

/// A method of axum's router, such as `MethodRouter::get`.
type AddMethod = fn(MethodRouter<Arc<App>>, AnyHandler) -> MethodRouter<Arc<App>>;

/// A handler whose type is erased. Axum has boxed its future already, so a request allocates nothing more.
#[derive(Clone)]
struct AnyHandler(Arc<dyn Fn(Request, Arc<App>) -> Pending<Response> + Send + Sync>);

/// An async function with the extractors `T` as its arguments.
pub(super) trait Endpoint<T>: Handler<T, Arc<App>, Future = Pending<Response>> {}

impl<T, H: Handler<T, Arc<App>, Future = Pending<Response>>> Endpoint<T> for H {}

impl Routes {
    pub(super) fn new() -> Routes {
        Routes(Router::new())
    }

    pub(super) fn route(self, path: &str, methods: Methods) -> Routes {
        let methods = methods.0.into_iter().fold(MethodRouter::new(), |router, (add, handler)| add(router, handler));
        Routes(self.0.route(path, methods))
    }

    pub(super) fn merge(self, other: Routes) -> Routes {
        Routes(self.0.merge(other.0))
    }

    /// Wraps the routes that were added so far, usually in a layer of middleware.
    pub(super) fn wrap(self, wrap: impl FnOnce(Router<Arc<App>>) -> Router<Arc<App>>) -> Routes {
        Routes(wrap(self.0))
    }

    pub(super) fn into_router(self) -> Router<Arc<App>> {
        self.0
    }
}

pub(super) fn get<T>(handler: impl Endpoint<T>) -> Methods {
    Methods(Vec::new()).with(MethodRouter::get, AnyHandler::new(handler))
}

pub(super) fn post<T>(handler: impl Endpoint<T>) -> Methods {
    Methods(Vec::new()).with(MethodRouter::post, AnyHandler::new(handler))
}

pub(super) fn put<T>(handler: impl Endpoint<T>) -> Methods {
    Methods(Vec::new()).with(MethodRouter::put, AnyHandler::new(handler))
}

pub(super) fn delete<T>(handler: impl Endpoint<T>) -> Methods {
    Methods(Vec::new()).with(MethodRouter::delete, AnyHandler::new(handler))
}

impl Methods {
    pub(super) fn post<T>(self, handler: impl Endpoint<T>) -> Methods {
        self.with(MethodRouter::post, AnyHandler::new(handler))
    }

    pub(super) fn put<T>(self, handler: impl Endpoint<T>) -> Methods {
        self.with(MethodRouter::put, AnyHandler::new(handler))
    }

    pub(super) fn patch<T>(self, handler: impl Endpoint<T>) -> Methods {
        self.with(MethodRouter::patch, AnyHandler::new(handler))
    }

    pub(super) fn delete<T>(self, handler: impl Endpoint<T>) -> Methods {
        self.with(MethodRouter::delete, AnyHandler::new(handler))
    }

    pub(super) fn options<T>(self, handler: impl Endpoint<T>) -> Methods {
        self.with(MethodRouter::options, AnyHandler::new(handler))
    }

    fn with(mut self, add: AddMethod, handler: AnyHandler) -> Methods {
        self.0.push((add, handler));
        self
    }
}

impl AnyHandler {
    fn new<T>(handler: impl Endpoint<T>) -> AnyHandler {
        AnyHandler(Arc::new(move |request, app| handler.clone().call(request, app)))
    }
}

impl Handler<(), Arc<App>> for AnyHandler {
    type Future = Pending<Response>;

    fn call(self, request: Request, app: Arc<App>) -> Pending<Response> {
        self.0(request, app)
    }
}
