//! Sends administrative requests as the step's caller: the operator, a signed-in user, or a script with an API token.

use symbolon_core::admin::{AuthenticateApiToken, OnBehalfOf, Principal};
use symbolon_core::request::{
    self, Actor, AuditDetails, Change, Context, Question, Refusal, SideEffect, SubjectParts, UserDenial,
};
use symbolon_core::state::{TokenRole, View, WriteKind};
use symbolon_core::testkit::confirmations;

use super::api_tokens::{self, API_TOKEN};
use super::*;
use crate::client::admin_routes::{AdminRoute, ApiCall};
use crate::client::http::with_json;

pub(super) struct Admin<'a> {
    pub cx: &'a Client,
    /// A session or an API token. `None` for the operator.
    pub credential: Option<Arc<Credential>>,
}

/// The HTTP forms of an administrative request.
pub(super) struct Route {
    api: HttpRequest,
    form: Option<ConsoleForm>,
}

/// A form of the console that has the same effect as a request to the API.
pub(super) struct ConsoleForm {
    path: String,
    /// `None` if the browser opens the page at that path, and submits its form unchanged.
    fields: Option<String>,
}

impl ConsoleForm {
    /// A page below `/ui/` that asks for confirmation.
    pub fn page(path: String) -> ConsoleForm {
        ConsoleForm { path: format!("/ui/{path}"), fields: None }
    }

    /// A button that posts these fields to a path below `/ui/`.
    pub fn button(path: String, fields: String) -> ConsoleForm {
        ConsoleForm { path: format!("/ui/{path}"), fields: Some(fields) }
    }
}

pub(super) enum Response<T> {
    Core(T),
    Http(Value),
}

/// Adds to the answer of a request whether it changes or issues anything.
struct ReportEffect<Q>(OnBehalfOf<Q, Principal>);

impl<T: Send + 'static, Q: Question<Answer = Result<T, Refusal>>> Question for ReportEffect<Q> {
    type Answer = (Q::Answer, bool);

    const NAME: &'static str = Q::NAME;

    fn subject(&self) -> String {
        self.0.subject()
    }

    fn subject_parts(&self) -> Option<SubjectParts> {
        self.0.subject_parts()
    }

    fn details(&self, before: &View) -> AuditDetails {
        self.0.details(before)
    }

    fn write_kind(&self) -> WriteKind {
        self.0.write_kind()
    }

    fn is_audited((answer, _): &Self::Answer) -> bool {
        Q::is_audited(answer)
    }

    fn decide(&self, on: &Context<'_>) -> request::Outcome<Self::Answer> {
        let outcome = self.0.decide(on);
        let is_change = |change: &Change| !matches!(change, Change::Audit);
        let has_effect = self.0.1.answer_permission(on.state).is_some()
            || matches!(&outcome, request::Outcome::Done { changes, .. } if changes.iter().any(is_change));
        outcome.map(|answer| (answer, has_effect))
    }
}

/// A method and a path below `/api/admin/`, such as `DELETE users/jan`.
pub(super) fn api_route(line: impl AsRef<str>, body: Value) -> Route {
    let (method, path) = line.as_ref().split_once(' ').expect("a route has a method");
    let api = with_json(method.parse().expect("a valid method"), &format!("/api/admin/{path}"), &body);
    Route { api, form: None }
}

impl Route {
    /// Confirms only this side effect.
    pub(crate) fn confirming(mut self, effect: SideEffect) -> Route {
        self.api.headers.push(("symbolon-confirm", effect.name().to_owned()));
        self
    }

    pub(crate) fn or_console(self, form: ConsoleForm) -> Route {
        Route { form: Some(form), ..self }
    }

    /// The route that the fields of a core request determine.
    pub(crate) fn of(request: &impl AdminRoute) -> Route {
        let ApiCall { method, path, body } = request.api_call();
        Route { api: with_json(method, &path, &body), form: None }
    }
}

impl Client {
    pub(super) async fn admin(&self) -> Outcome<Admin<'_>> {
        let credential = match self.caller {
            "" => None,
            SCRIPT => Some(match self.latest_usable(&API_TOKEN, ROOT) {
                Ok(token) => token,
                Err(_) => self.create_caller_token().await?,
            }),
            BOT => Some(self.create_caller_token().await?),
            user => {
                let report = |error: &_| self.report_failed_preparation(&format!("sign-in of {user}"), error);
                Some(self.session_of(user).await.inspect_err(report)?)
            }
        };
        Ok(Admin { cx: self, credential })
    }

    /// Has the operator create the API token with which the caller authenticates.
    async fn create_caller_token(&self) -> Outcome<Arc<Credential>> {
        let report = |error: &_| self.report_failed_preparation(&format!("request for {ROOT}'s API token"), error);
        let operator = Admin { cx: self, credential: None };
        let token = api_tokens::create(&operator, ROOT, TokenRole::Admin).await.inspect_err(report)?;
        self.title.add_setup(format!("{} gets an API token of {ROOT}", self.caller));
        Ok(token)
    }
}

impl Admin<'_> {
    pub fn user(&self) -> Option<&'static str> {
        self.credential.as_ref().map(|credential| credential.user)
    }

    /// The caller's session, if the mode has a console.
    pub(crate) fn console_session(&self) -> Option<&Credential> {
        self.credential.as_deref().filter(|_| self.cx.is_http() && self.token_role().is_none())
    }

    pub(crate) fn token_role(&self) -> Option<TokenRole> {
        self.credential.as_ref().filter(|it| it.of.name == API_TOKEN.name).map(|token| *token.details())
    }

    /// The condition that the caller may do this, given that the help desk may under the condition `help_desk`.
    pub fn is_permitted(&self, help_desk: Condition) -> Condition {
        let Some(user) = self.user() else { return true.into() };
        let by_token = match self.token_role() {
            None | Some(TokenRole::Admin) => true.into(),
            Some(TokenRole::HelpDesk) => help_desk.clone(),
            Some(TokenRole::ReadOnly | TokenRole::Scim) => false.into(),
        };
        by_token & (has_role(user, ADMINS) | has_role(user, HELPERS) & help_desk)
    }

    /// Begins a request that requires an administrator.
    pub fn request(&self) -> Request<'_> {
        self.request_requiring(self.is_permitted(false.into()))
    }

    /// Begins a request that the help desk may make for a user without a role.
    pub(crate) fn request_for(&self, user: &str) -> Request<'_> {
        self.request_requiring(self.is_permitted(has_no_role(user)))
    }

    pub(crate) fn request_requiring(&self, is_permitted: Condition) -> Request<'_> {
        let Some(credential) = &self.credential else { return self.cx.request() };
        self.cx.request_with(credential).needs(is_permitted)
    }

    /// What revokes the node invitations that this caller creates.
    pub(crate) fn invitation_scopes(&self) -> Vec<RevocationScope> {
        match &self.credential {
            Some(token) if self.token_role().is_some() => token.scopes.clone(),
            Some(session) => vec![cluster_scope(), account(session.user)],
            None => Vec::new(),
        }
    }

    /// What revokes the links that this caller creates.
    pub(crate) fn link_scopes(&self) -> Vec<RevocationScope> {
        let of_user =
            |user| [created_links(user), membership(user, if user == HELP_DESK { HELPERS } else { ADMINS })];
        self.user().into_iter().flat_map(of_user).chain(self.invitation_scopes()).collect()
    }

    /// Sends a change, and ignores the contents of the response.
    pub(crate) async fn change<T: Send + 'static>(
        &self,
        request: impl Question<Answer = Result<T, Refusal>> + AdminRoute,
    ) -> Outcome {
        let route = Route::of(&request);
        self.send_change(request, route).await
    }

    /// Like [`Admin::change`], but a caller with a session may use the console instead.
    pub(crate) async fn change_or_submit<T: Send + 'static>(
        &self,
        request: impl Question<Answer = Result<T, Refusal>> + AdminRoute,
        form: ConsoleForm,
    ) -> Outcome {
        let route = Route::of(&request).or_console(form);
        self.send_change(request, route).await
    }

    /// Like [`Admin::change`], for a request whose fields do not determine its route.
    pub(crate) async fn send_change<T: Send + 'static>(
        &self,
        request: impl Question<Answer = Result<T, Refusal>>,
        route: Route,
    ) -> Outcome {
        self.call(|_| request, route).await.map(drop)
    }

    pub async fn call<T: Send + 'static, Q>(
        &self,
        request: impl FnOnce(Actor) -> Q,
        route: Route,
    ) -> Outcome<Response<T>>
    where
        Q: Question<Answer = Result<T, Refusal>>,
    {
        if self.cx.is_http() {
            return Box::pin(self.send_http(route)).await.map(Response::Http);
        }
        self.call_core(request).await.map(Response::Core)
    }

    pub(crate) async fn call_core<T: Send + 'static, Q>(&self, request: impl FnOnce(Actor) -> Q) -> Outcome<T>
    where
        Q: Question<Answer = Result<T, Refusal>>,
    {
        let (cx, principal) = (self.cx, self.principal().await?);
        let is_administrator = || cx.expected_value(self.is_permitted(false.into())) == Some(true);
        let was_administrator = is_administrator();
        // The role can be withdrawn between the node's decision and its response.
        let may_have_had_role = self.may_have_role();
        let request = request(principal.actor());
        let (answer, has_effect) = cx.execute(ReportEffect(OnBehalfOf(principal, request))).await?;
        match answer {
            Err(Refusal::Denied(UserDenial::Role)) if was_administrator && is_administrator() => {
                Err(OperationError::Malformed("an administrator is refused for lack of a role".into()))
            }
            Err(refusal) => Err(refusal.to_operation_error()),
            // The core authorizes changes. Only the HTTP routes refuse a limited role's request that makes none.
            Ok(_) if !has_effect && !was_administrator && (may_have_had_role || self.may_have_role()) => {
                Err(OperationError::Inconclusive("the request changes nothing".into()))
            }
            Ok(answer) => Ok(answer),
        }
    }

    fn may_have_role(&self) -> bool {
        self.token_role().is_some()
            || self.user().is_some_and(|user| self.cx.expected_value(has_no_role(user)) != Some(true))
    }

    /// Authenticates the caller.
    pub async fn principal(&self) -> Outcome<Principal> {
        Ok(match &self.credential {
            None => Actor::Operator.into(),
            Some(token) if self.token_role().is_some() => {
                let access = self.cx.try_execute(AuthenticateApiToken { token: token.secret.clone().into() }).await?;
                Actor::ApiToken(access.into()).into()
            }
            Some(session) => Principal::Session(self.cx.open_session(session).await?.into()),
        })
    }

    pub(crate) async fn send_http(&self, Route { mut api, form }: Route) -> Outcome<Value> {
        let cx = self.cx;
        match (&self.credential, form.filter(|_| cx.one_in(2))) {
            (None, _) => api.authorization = Some(cx.gateway().sign_with_nonce(cx.node, &api, 0, cx.next_serial())),
            (Some(token), _) if self.token_role().is_some() => {
                api.authorization = Some(format!("Bearer {}", token.secret))
            }
            (Some(session), None) => return Ok(cx.browse(session, api).await?.json()?),
            (Some(session), Some(ConsoleForm { path, fields })) => {
                let mut request = match fields {
                    Some(fields) => post_encoded(&path, fields),
                    None => {
                        let page = cx.browse(session, get(&path)).await?;
                        let form = page.form(&path).map_err(|_| OperationError::Refused(page.redacted_summary()))?;
                        form.submit(&path, &[])
                    }
                };
                if let Some((_, fields)) = &mut request.body {
                    let confirm = |effect: SideEffect| format!("&confirm_effect={}", effect.name()).into_bytes();
                    fields.extend(confirmations().iter().flat_map(confirm));
                }
                let page = cx.browse(session, request).await?;
                return if page.confirms_change() {
                    Ok(Value::Null)
                } else {
                    Err(OperationError::Inconclusive(page.redacted_summary()))
                };
            }
        }
        Ok(cx.send(api).await?.json()?)
    }
}
