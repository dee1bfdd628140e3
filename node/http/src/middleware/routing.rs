//! A thin wrapper around axum's router that reduces build time. Axum instantiates its whole service stack for each
//! handler type, which takes longer to compile than most handlers do. This module erases the handlers' types first.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use axum::routing::MethodRouter;
use hyper::Method;
use symbolon_base::ports::BoxFuture;

use crate::app::App;

/// Paths with their handlers.
#[derive(Default)]
pub struct Routes {
    router: Router<Arc<App>>,
    /// The method and the path pattern of each route.
    list: Vec<(Method, String)>,
}

/// The handlers of one path, by method.
pub struct MethodHandlers(Vec<(Method, AddMethod, AnyHandler)>);

/// A method of axum's router, such as `MethodRouter::get`.
type AddMethod = fn(MethodRouter<Arc<App>>, AnyHandler) -> MethodRouter<Arc<App>>;

/// A handler whose type is erased. Axum has boxed its future already, so a request allocates nothing more.
#[derive(Clone)]
struct AnyHandler(Arc<dyn Fn(Request, Arc<App>) -> BoxFuture<Response> + Send + Sync>);

/// An async function with the extractors `T` as its arguments.
pub trait Endpoint<T>: Handler<T, Arc<App>, Future = BoxFuture<Response>> {}

impl<T, H: Handler<T, Arc<App>, Future = BoxFuture<Response>>> Endpoint<T> for H {}

impl Routes {
    pub fn new() -> Routes {
        Routes::default()
    }

    pub fn route(mut self, path: &str, methods: MethodHandlers) -> Routes {
        self.list.extend(methods.0.iter().map(|(method, ..)| (method.clone(), path.to_owned())));
        let methods =
            methods.0.into_iter().fold(MethodRouter::new(), |router, (_, add, handler)| add(router, handler));
        Routes { router: self.router.route(path, methods), ..self }
    }

    pub fn merge(mut self, other: Routes) -> Routes {
        self.list.extend(other.list);
        Routes { router: self.router.merge(other.router), ..self }
    }

    /// Wraps the routes that were added so far, usually in a layer of middleware. Routes that are only listed have no
    /// `app`, and need no middleware.
    pub fn wrap(
        self,
        app: Option<&Arc<App>>,
        wrap: impl FnOnce(Router<Arc<App>>, Arc<App>) -> Router<Arc<App>>,
    ) -> Routes {
        let Some(app) = app else { return self };
        Routes { router: wrap(self.router, app.clone()), ..self }
    }

    pub fn into_router(self) -> Router<Arc<App>> {
        self.router
    }

    pub fn into_list(self) -> Vec<(Method, String)> {
        self.list
    }
}

pub fn get<T>(handler: impl Endpoint<T>) -> MethodHandlers {
    MethodHandlers(Vec::new()).with_handler(Method::GET, MethodRouter::get, AnyHandler::new(handler))
}

pub fn post<T>(handler: impl Endpoint<T>) -> MethodHandlers {
    MethodHandlers(Vec::new()).with_handler(Method::POST, MethodRouter::post, AnyHandler::new(handler))
}

pub(crate) fn put<T>(handler: impl Endpoint<T>) -> MethodHandlers {
    MethodHandlers(Vec::new()).with_handler(Method::PUT, MethodRouter::put, AnyHandler::new(handler))
}

pub(crate) fn patch<T>(handler: impl Endpoint<T>) -> MethodHandlers {
    MethodHandlers(Vec::new()).with_handler(Method::PATCH, MethodRouter::patch, AnyHandler::new(handler))
}

pub(crate) fn delete<T>(handler: impl Endpoint<T>) -> MethodHandlers {
    MethodHandlers(Vec::new()).with_handler(Method::DELETE, MethodRouter::delete, AnyHandler::new(handler))
}

impl MethodHandlers {
    pub fn post<T>(self, handler: impl Endpoint<T>) -> MethodHandlers {
        self.with_handler(Method::POST, MethodRouter::post, AnyHandler::new(handler))
    }

    pub(crate) fn put<T>(self, handler: impl Endpoint<T>) -> MethodHandlers {
        self.with_handler(Method::PUT, MethodRouter::put, AnyHandler::new(handler))
    }

    pub(crate) fn patch<T>(self, handler: impl Endpoint<T>) -> MethodHandlers {
        self.with_handler(Method::PATCH, MethodRouter::patch, AnyHandler::new(handler))
    }

    pub(crate) fn delete<T>(self, handler: impl Endpoint<T>) -> MethodHandlers {
        self.with_handler(Method::DELETE, MethodRouter::delete, AnyHandler::new(handler))
    }

    pub(crate) fn options<T>(self, handler: impl Endpoint<T>) -> MethodHandlers {
        self.with_handler(Method::OPTIONS, MethodRouter::options, AnyHandler::new(handler))
    }

    /// Adds an extension to the requests of the handler that was added last.
    pub fn with_extension(mut self, value: impl Copy + Send + Sync + 'static) -> MethodHandlers {
        let (method, add, AnyHandler(inner)) = self.0.pop().expect("every constructor adds a handler");
        let handler = move |mut request: Request, app| {
            request.extensions_mut().insert(value);
            inner(request, app)
        };
        self.with_handler(method, add, AnyHandler(Arc::new(handler)))
    }

    fn with_handler(mut self, method: Method, add: AddMethod, handler: AnyHandler) -> MethodHandlers {
        self.0.push((method, add, handler));
        self
    }
}

impl AnyHandler {
    fn new<T>(handler: impl Endpoint<T>) -> AnyHandler {
        AnyHandler(Arc::new(move |request, app| handler.clone().call(request, app)))
    }
}

impl Handler<(), Arc<App>> for AnyHandler {
    type Future = BoxFuture<Response>;

    fn call(self, request: Request, app: Arc<App>) -> BoxFuture<Response> {
        self.0(request, app)
    }
}
