//! Decides a SAML sign-in: whether the user signs in first, is denied, or returns to the app with a response.
//!
//! A passive request gets `NoPassive` or `RequestDenied` instead of a page, and a context that cannot be met gets
//! `NoAuthnContext`. A user who cancels an IdP-initiated sign-in returns to My apps instead of the app.

use zeroize::Zeroizing;

use super::claims::{self, NameIdSource, TRANSIENT_FORMAT};
use super::request::{Rejection, SignOnRequest, invalid_request_page, malformed_query, reject_after_lookup};
use super::response::{AssertionContent, ResponseBuilder, Status, UnsignedResponse, random_id};
use super::subject::name_id;
use crate::apps::AppIdentity;
use crate::login::{OpenSession, Session, SessionFault};
use crate::oauth::{Authorization, Authorize, Form, SamlHandover};
use crate::request::{Change, Context, Outcome, Question};
use crate::state::{
    Activity, AppListing, AppProtocol, DenialReason, RevocationMark, SamlCertificate, View, list_entry_expiry,
    list_entry_id,
};

/// Continues the sign-in that [`super::AcceptRequest`] started.
pub struct SignOn {
    /// The app's client ID.
    pub app: String,
    /// The query, with any progress that the sign-in pages have added.
    pub query: String,
    /// The browser's session cookie.
    pub cookie: Option<Zeroizing<String>>,
}

/// What the browser does next.
#[derive(Debug)]
pub enum SignOnStep {
    /// It posts a response to the app.
    Respond(Box<UnsignedResponse>),
    /// It shows that the user lacks the value by which the app identifies users.
    NoNameId {
        /// The app's display name.
        app: String,
        /// The user's key.
        user: String,
        /// The missing value.
        source: NameIdSource,
    },
    /// It continues as for an OpenID Connect app: to the sign-in page, a denial or an error.
    Page(Box<Authorization>),
}

/// One sign-in with a valid request.
struct SignOnAttempt<'a> {
    responses: ResponseBuilder<'a>,
    handover: SamlHandover<'a>,
    name_id_source: NameIdSource,
    name_id_format: &'static str,
}

impl Question for SignOn {
    type Answer = SignOnStep;

    const NAME: &'static str = Authorize::NAME;

    fn subject(&self) -> String {
        self.app.clone()
    }

    fn decide(&self, on: &Context<'_>) -> Outcome<SignOnStep> {
        self.decide_next_step(on).unwrap_or_else(|exit| exit.into_outcome(SignOnStep::Page))
    }
}

/// Whether this is the query of a SAML sign-in that needs a second factor, even in a trusted browser.
pub fn requests_second_factor(view: &View, query: &str) -> bool {
    let Ok(form) = Form::parse(SamlHandover::new(query).query.as_bytes()) else { return false };
    form.get("client_id").is_some_and(|app| view.app_using(AppProtocol::Saml, app).is_some())
        && claims::needs_two_factors(&Vec::from_iter(form.get("acr_values").unwrap_or_default().split_whitespace()))
}

fn page_step(answer: Authorization) -> SignOnStep {
    SignOnStep::Page(Box::new(answer))
}

fn response_step(response: UnsignedResponse) -> SignOnStep {
    SignOnStep::Respond(Box::new(response))
}

impl SignOn {
    fn decide_next_step(&self, on: &Context<'_>) -> Result<Outcome<SignOnStep>, Rejection> {
        let (view, app) = (on.state, self.app.as_str());
        if !view.may(Activity::Issue(on.now)) {
            return Ok(Outcome::answer(page_step(Authorization::NotNow("this node is not ready"))));
        }
        let handover = SamlHandover::new(&self.query);
        let form = Form::parse(handover.query.as_bytes()).map_err(|_| malformed_query())?;
        let request = SignOnRequest::read(on, app, &form)?;
        let certificate = view.app_certificates(app).and_then(|it| view.get::<SamlCertificate>(&it.signing));
        let certificate = certificate.ok_or_else(|| {
            let problem = "the app's SAML certificate is missing: activate another one";
            reject_after_lookup(on, app, invalid_request_page(Some(request.client), problem, ""))
        })?;
        let responses = ResponseBuilder { on, app, request: &request, certificate };
        if handover.is_cancelled() {
            return Ok(Outcome::answer(match request.in_response_to {
                Some(_) => response_step(responses.status_response(Status::RequestDenied)),
                // The app did not start this sign-in, so it does not expect an error.
                None => page_step(Authorization::Back(SamlHandover::root_relative_url(view, "/ui/my-apps"))),
            }));
        }
        let source = NameIdSource::for_client(request.client);
        let Some((source, name_id_format)) =
            source.zip(source.and_then(|it| it.negotiate_format(request.name_id_format)))
        else {
            return Ok(Outcome::answer(response_step(responses.status_response(Status::InvalidNameIdPolicy))));
        };
        let attempt = SignOnAttempt { responses, handover, name_id_source: source, name_id_format };
        let Some(cookie) = self.cookie.clone() else { return Ok(Outcome::answer(attempt.require_sign_in())) };
        Ok(match (OpenSession { cookie }).decide(on) {
            Outcome::Done { answer: Ok(session), .. } => attempt.decide_for_session(&session),
            Outcome::Done { answer: Err(SessionFault::Void(_)), .. } => Outcome::answer(attempt.require_sign_in()),
            Outcome::Done { answer: Err(SessionFault::NotYet), .. } => {
                Outcome::answer(page_step(Authorization::NotNow("this node is waiting for data from its peers")))
            }
            Outcome::Missing(missing, _) => Outcome::Missing(missing, attempt.require_sign_in()),
            Outcome::Work(work) => Outcome::Work(work),
        })
    }
}

impl SignOnAttempt<'_> {
    /// Shows a page, or returns the status if the request is passive.
    fn prompt_unless_passive(&self, step: SignOnStep, status: Status) -> SignOnStep {
        if self.responses.request.is_passive { response_step(self.responses.status_response(status)) } else { step }
    }

    fn require_sign_in(&self) -> SignOnStep {
        let ResponseBuilder { app, request, .. } = self.responses;
        self.prompt_unless_passive(page_step(self.handover.sign_in_response(app, request.client)), Status::NoPassive)
    }

    /// The step for a session without the requested authentication context. A user who has no second factor returns to
    /// the app, which may then request a weaker context.
    fn step_up(&self, session: &Session) -> SignOnStep {
        let ResponseBuilder { on, app, request, .. } = self.responses;
        let can_step_up = claims::needs_two_factors(&request.context_classes) && on.state.is_enrolled(&session.user);
        if !can_step_up || request.is_passive {
            return response_step(self.responses.status_response(Status::NoAuthnContext));
        }
        page_step(match on.state.asks_second_factor(&session.user) {
            true => self.handover.sign_in_response(app, request.client),
            // A password would not lead to a second factor. This page offers the user's passkey.
            false => self.handover.denial_response(app, request.client, session, DenialReason::NoSecondFactor),
        })
    }

    fn decide_for_session(&self, session: &Session) -> Outcome<SignOnStep> {
        let ResponseBuilder { on, app, request, .. } = self.responses;
        let (view, client, user) = (on.state, request.client, session.user.as_str());
        if request.force_authn && !(session.can_be_fresh() && self.handover.proves_sign_in(on, session)) {
            return Outcome::answer(self.require_sign_in());
        }
        if let Some(reason) = session.may_use(view, app).err() {
            let status =
                if reason == DenialReason::NoSecondFactor { Status::NoPassive } else { Status::RequestDenied };
            let step = self.prompt_unless_passive(
                page_step(self.handover.denial_response(app, client, session, reason)),
                status,
            );
            // Access may have been granted on another node, so peers are consulted before the user is denied.
            return Outcome::Missing(view.app_access_lookup(user, app), step);
        }
        let Some(identity) = AppIdentity::for_user(view, client, user) else {
            return Outcome::answer(self.require_sign_in());
        };
        let sub = identity.subject(view, app, user);
        let name_id = match self.name_id_format {
            TRANSIENT_FORMAT => Some(random_id(on)),
            _ => name_id(view, app, user).ok(),
        };
        let Some(name_id) = name_id else {
            let step =
                SignOnStep::NoNameId { app: client.name.clone(), user: user.to_owned(), source: self.name_id_source };
            return Outcome::Missing(
                view.app_access_lookup(user, app),
                self.prompt_unless_passive(step, Status::RequestDenied),
            );
        };
        let Some(context_class) = claims::context_class(session, &request.context_classes) else {
            return Outcome::answer(self.step_up(session));
        };
        let attributes = claims::user_attributes(view, client, user, &identity, &sub);
        let statements =
            AssertionContent { session, name_id, name_id_format: self.name_id_format, context_class, attributes };
        Outcome::Done {
            answer: response_step(self.responses.success_response(&statements)),
            changes: vec![record_app_session(on, app, session)],
        }
    }
}

/// Adds the app to the user's list of sessions and apps, until the session ends.
fn record_app_session(on: &Context<'_>, app: &str, session: &Session) -> Change {
    let listing = AppListing { client: app, sid: session.sid, ..AppListing::default() };
    let value =
        listing.write(on.now.wall, session.expires, &on.state.stamp(&RevocationMark::of_access(&session.user, app)));
    Change::InsertEntry {
        entry: list_entry_id(session.sub),
        value,
        expiry: list_entry_expiry(session.expires),
        owner: None,
    }
}

impl std::fmt::Debug for SignOn {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SignOn").field("app", &self.app).finish_non_exhaustive()
    }
}
