//! The calls that a plan's steps make to a node. Each has two forms: core requests to a bare replica, and HTTP
//! requests to a node's endpoints. Each mode uses the form that it needs, and the result depends only on the node.

use std::error::Error;
use std::pin::Pin;
use std::sync::Arc;

use anyhow::{Result, anyhow};
use hyper::Method;
use serde_json::Value;
use symbolon_core::oauth::IssueToken;
use symbolon_core::request::Question;

use super::names::NameBindings;
use crate::client::admin_routes::{AdminRoute, ApiCall};
use crate::client::api::{Api, Client, Session};
use crate::client::{AdminRequest, Call, CallResult, ReplicaClient, client_request};

/// A call that a step makes to a node.
pub struct StepRequest {
    /// The description of the call that checks receive.
    pub call: Call,
    pub questions: CoreCall,
    pub requests: HttpCall,
    bind_names: BindNamesFn,
}

/// The call as core requests to a bare replica.
pub type CoreCall = Box<dyn FnOnce(ReplicaClient) -> Pin<Box<dyn Future<Output = Result<CallResult>>>> + Send>;

/// The call as HTTP requests to the endpoints of a node. The requests can be sent more than once.
#[derive(Clone)]
pub enum HttpCall {
    /// A single request to the admin API, which needs an administrator's session.
    Operators(Arc<AdminRequest>),
    /// A function that sends the requests of a client or a user.
    Others(Arc<dyn Fn(Api) -> CallFuture + Send + Sync>),
}

/// The future that sends a call's requests and yields its result.
type CallFuture = Pin<Box<dyn Future<Output = Result<CallResult>> + Send>>;

/// A function that binds names of the plan to the ids, secrets or tokens that a call returned.
pub type BindNamesFn = Box<dyn FnOnce(&mut NameBindings, &CallResult) + Send>;

impl StepRequest {
    /// Builds a call from its data, in both forms: as core requests to a bare replica, and as HTTP requests.
    pub fn new<D, Q, R>(
        data: D,
        questions: impl FnOnce(ReplicaClient, D) -> Q + Send + 'static,
        requests: impl Fn(Api, D) -> R + Send + Sync + 'static,
    ) -> StepRequest
    where
        D: Clone + Send + Sync + 'static,
        Q: Future<Output = Result<CallResult>> + 'static,
        R: Future<Output = Result<CallResult>> + Send + 'static,
    {
        let core_data = data.clone();
        let questions: CoreCall = Box::new(move |replica| Box::pin(questions(replica, core_data)));
        let requests = HttpCall::Others(Arc::new(move |api| Box::pin(requests(api, data.clone()))));
        StepRequest { call: Call::Other, questions, requests, bind_names: Box::new(|_, _| {}) }
    }

    /// A call in which an administrator changes something. Its only result is success or an error.
    pub(crate) fn admin<T, E: Error + Send + Sync + 'static>(
        question: impl Question<Answer = Result<T, E>> + AdminRoute,
    ) -> StepRequest {
        let ApiCall { method, path, body } = question.api_call();
        StepRequest::admin_change(question, method, path, body)
    }

    /// Like [`StepRequest::admin`], for a request whose fields do not determine its HTTP form.
    pub(crate) fn admin_change<T, E: Error + Send + Sync + 'static>(
        question: impl Question<Answer = Result<T, E>>,
        method: Method,
        path: impl Into<String>,
        body: Value,
    ) -> StepRequest {
        let order = AdminRequest { method, path: path.into(), body, read: Box::new(|_| Ok(CallResult::Done)) };
        StepRequest::admin_with_result(question, |_| Ok(CallResult::Done), order)
    }

    /// An administrative call that returns data. A bare replica receives `question`, and `to_result` converts its
    /// response. A node with endpoints receives `order`.
    pub(crate) fn admin_with_result<T, E: Error + Send + Sync + 'static>(
        question: impl Question<Answer = Result<T, E>>,
        to_result: impl FnOnce(T) -> Result<CallResult> + Send + 'static,
        order: AdminRequest,
    ) -> StepRequest {
        let questions: CoreCall =
            Box::new(move |replica| Box::pin(async move { to_result(replica.try_request(question).await?) }));
        StepRequest {
            call: Call::Other,
            questions,
            requests: HttpCall::Operators(order.into()),
            bind_names: Box::new(|_, _| {}),
        }
    }

    /// A call in which an app posts this form to the token endpoint, to get tokens for a user.
    pub fn token_request(client: &Client, form: Vec<(&'static str, &str)>) -> StepRequest {
        type Request = (Client, Vec<(&'static str, String)>);
        fn borrow_form((_, form): &Request) -> Vec<(&str, &str)> {
            form.iter().map(|(name, value)| (*name, value.as_str())).collect()
        }
        let form = form.into_iter().map(|(name, value)| (name, value.to_owned())).collect();
        StepRequest::new(
            (client.clone(), form),
            |replica, request: Request| async move {
                let reply =
                    replica.try_request(IssueToken(client_request(&request.0, borrow_form(&request)))).await?.sign();
                Ok(CallResult::Tokens {
                    access: reply.access_token,
                    refresh: reply.refresh_token,
                    id: reply.id_token,
                })
            },
            |api, request: Request| async move { api.request_user_tokens(&request.0, borrow_form(&request)).await },
        )
    }

    /// Sets the description of this call that checks receive.
    pub(crate) fn observed_as(self, call: Call) -> StepRequest {
        StepRequest { call, ..self }
    }

    /// Adds a function that binds names of the plan to the results of this call.
    pub(crate) fn on_success(
        self,
        bind_names: impl FnOnce(&mut NameBindings, &CallResult) + Send + 'static,
    ) -> StepRequest {
        StepRequest { bind_names: Box::new(bind_names), ..self }
    }

    /// Splits the call into its description for checks, its two forms, and the function that binds names to its result.
    pub fn into_parts(self) -> (Call, CoreCall, HttpCall, BindNamesFn) {
        (self.call, self.questions, self.requests, self.bind_names)
    }
}

impl HttpCall {
    /// Sends the requests, in this administrator's session if they need one.
    pub async fn send(&self, api: &Api, admin: Option<&Session>) -> Result<CallResult> {
        match self {
            HttpCall::Operators(order) => {
                let admin = admin.ok_or_else(|| anyhow!("only an administrator can do this"))?;
                (order.read)(api.send_json(admin, order.method.clone(), &order.path, order.body.clone()).await?)
            }
            HttpCall::Others(send) => send(api.clone()).await,
        }
    }

    /// Adds a query to a request to the admin API. Other requests stay as they are.
    pub(crate) fn with_query(self, query: Option<String>) -> HttpCall {
        let (HttpCall::Operators(order), Some(query)) = (&self, query) else { return self };
        let separator = if order.path.contains('?') { '&' } else { '?' };
        let (path, original) = (format!("{}{separator}{query}", order.path), order.clone());
        let read = Box::new(move |answer| (original.read)(answer));
        HttpCall::Operators(Arc::new(AdminRequest {
            method: order.method.clone(),
            path,
            body: order.body.clone(),
            read,
        }))
    }

    pub(crate) fn need_admin(&self) -> bool {
        matches!(self, HttpCall::Operators(_))
    }
}
