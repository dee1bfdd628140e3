//! Explains whether a user can sign in or access an app, with the reason and a button that fixes it. For an app the
//! verdict is that of `symbolon why`, even for directory users who have never signed in here. The help desk sees
//! nothing about apps or the directory.

use askama::Template;
use axum::extract::{RawQuery, Request};
use axum::response::{IntoResponse, Response};
use symbolon_core::admin::{AccessExplanation, ExplainAccess, SignInObstacle};
use symbolon_core::request::Actor;
use symbolon_core::state::{Client, DenialReason, Enrolment, PasskeyLockout, View};
use symbolon_http::i18n::sentence::SafeHtml;
use symbolon_http::login::access_denied::can_use_passkey;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::{self, PathParams};
use symbolon_http::pages::dates::time_element;
use symbolon_http::pages::problem::unavailable_page;
use symbolon_http::pages::response::render;
use symbolon_recipes::roles::missing_groups;

use super::super::apps::{inaccessible_apps, set_denial};
use super::super::audit_format::encode_path_segment;
use super::super::cluster::format_time;
use super::super::frame::{Frame, MenuItem};
use super::super::{Console, query_param};
use super::{display_name, is_in_directory, sign_in_methods, url_encode, user_not_found, user_path};

/// The maximum number of denied apps that are listed for a user.
const MAX_DENIED_APPS_SHOWN: usize = 10;
/// The maximum number of groups that are proposed, each with a button that adds the user.
const MAX_SUGGESTED_GROUPS: usize = 5;

#[derive(Template)]
#[template(path = "console/users/why.html")]
struct AccessCheckPage<'a> {
    frame: Frame,
    name: &'a str,
    /// The page of the user, if they have an account here.
    page: Option<String>,
    headline: SafeHtml<'a>,
    /// The message for an app name that matches no app.
    unknown_app: Option<SafeHtml<'a>>,
    reasons: Vec<SafeHtml<'a>>,
    remedies: Vec<AccessRemedy<'a>>,
}

/// Whether a user has access, the reasons, and the remedies.
struct AccessVerdict<'a> {
    headline: SafeHtml<'a>,
    reasons: Vec<SafeHtml<'a>>,
    remedies: Vec<AccessRemedy<'a>>,
}

/// A button that would give the user access.
struct AccessRemedy<'a> {
    label: SafeHtml<'a>,
    address: String,
    /// The form field that the button submits. Without one, the button is a link.
    field: Option<(&'static str, String)>,
}

impl<'a> AccessRemedy<'a> {
    fn link_to_page(label: SafeHtml<'a>, address: String) -> AccessRemedy<'a> {
        AccessRemedy { label, address, field: None }
    }
}

impl<'a> AccessVerdict<'a> {
    /// Adds the problems that make a sign-in fail although the user has a way around them.
    fn with_sign_in_warnings(mut self, console: &'a Console, view: &View, name: &str) -> AccessVerdict<'a> {
        let (text, at) =
            (&console.app.text, |page: &str| console.app.site().url_for(&format!("{}/{page}", user_path(name))));
        let mut remedies = Vec::new();
        if let Some(address) = unverified_address(view, name) {
            self.reasons.push(text.why.unverified_address(address, view.user_name(name)));
            remedies.push(AccessRemedy::link_to_page(text.why.verify_address(), at("edit")));
        }
        if view.passwords(name).len() > 1 && SignInObstacle::of_account(view, name).is_none() {
            self.reasons.push(text.why.two_passwords());
        }
        if lacks_second_factor(view, name) {
            self.reasons.push(text.why.unusable_second_factor(recovery_codes_left(view, name)));
            remedies.push(AccessRemedy::link_to_page(text.person.reset_factors(), at("factors")));
        }
        self.remedies.extend(remedies.into_iter().filter(|_| console.is_admin()));
        self
    }
}

/// The email address that the user may enter with their password, but that does not work as a user name.
fn unverified_address<'a>(view: &'a View, name: &str) -> Option<&'a str> {
    let profile = view.user(name)?.profile;
    let has_password = view.credential(name).is_some() && !is_in_directory(view, name);
    profile.email.as_deref().filter(|_| has_password && profile.verified_address().is_none())
}

/// Whether two-factor authentication is on, but neither an authenticator app nor a usable passkey is left.
fn lacks_second_factor(view: &View, name: &str) -> bool {
    matches!(view.passkey_lockout(name), Some(PasskeyLockout::SecondFactor | PasskeyLockout::Both))
}

fn recovery_codes_left(view: &View, name: &str) -> usize {
    view.recovery_codes(name).map_or(0, |codes| codes.len())
}

/// Finds an app by its id, or by its name if that is unique.
pub(crate) fn find_app<'a>(view: &'a View, typed: &str) -> Option<(&'a str, &'a str)> {
    let all = || view.all::<Client>("").map(|(id, client)| (&**id, client.name.as_str()));
    let mut named = all().filter(|(_, name)| name.eq_ignore_ascii_case(typed));
    let by_id = all().find(|(id, _)| *id == typed);
    by_id.or_else(|| named.next().filter(|_| named.next().is_none()))
}

/// The path of the page that explains why a user cannot sign in.
pub(crate) fn explanation_path(name: &str) -> String {
    format!("{}/why", user_path(name))
}

pub(super) async fn show(
    console: Console,
    PathParams(name): PathParams,
    RawQuery(query): RawQuery,
) -> Result<Response, Response> {
    let (view, query) = (console.view(), query.unwrap_or_default());
    // Any name with which the user can sign in, or may have tried to, is accepted here too.
    let found = view.find_user(&name).or_else(|| view.find_by_unverified_address(&name));
    let name = found.map_or(name, |user| user.to_string());
    let typed = query_param(&query, "app").map(|typed| typed.trim().to_owned());
    let typed = typed.filter(|typed| !typed.is_empty() && console.is_admin());
    let app = typed.as_deref().and_then(|typed| find_app(&view, typed));
    let has_account = view.user(&name).is_some();
    let AccessVerdict { headline, reasons, remedies } = match has_account {
        true => user_verdict(&console, &view, &name, app).await?,
        false => directory_user_verdict(&console, &view, &name, app).await?,
    };
    let unknown_app = typed.filter(|_| app.is_none()).map(|typed| console.app.text.why.no_app(typed));
    Ok(render(&AccessCheckPage {
        frame: console.frame(MenuItem::People, &query),
        name: display_name(&view, &name),
        page: has_account.then(|| super::user_page_path(&name)),
        headline,
        unknown_app,
        reasons,
        remedies,
    }))
}

/// The verdict on whether an existing user can sign in, or use this app.
async fn user_verdict<'a>(
    console: &'a Console,
    view: &View,
    name: &str,
    app: Option<(&str, &str)>,
) -> Result<AccessVerdict<'a>, Response> {
    let (text, shown) = (&console.app.text.why, display_name(view, name));
    let general = sign_in_obstacle(console, view, name).await;
    let Some((id, app)) = app else {
        let Some((reason, remedies)) = general else { return Ok(can_sign_in_verdict(console, view, name)) };
        let verdict = AccessVerdict { headline: text.no(shown), reasons: vec![reason], remedies };
        return Ok(verdict.with_sign_in_warnings(console, view, name));
    };
    let verdict = check_access(console, name, id).await?;
    // The sign-in page's problems do not affect an app password.
    let general = general.filter(|_| !(verdict.may_use() && verdict.needs_app_password));
    let is_repeated =
        |barred: &DenialReason| general.is_some() && matches!(barred, DenialReason::Disabled | DenialReason::Ended);
    let denial =
        verdict.barred.filter(|it| !is_repeated(it)).map(|barred| explain_denial(console, view, name, id, barred));
    let obstacle = verdict
        .obstacle
        .filter(|it| general.is_none() || SignInObstacle::of_account(view, name).as_ref() != Some(it));
    let obstacle = obstacle.map(|obstacle| explain_obstacle(console, view, name, &obstacle));
    let (mut reasons, remedies): (Vec<_>, Vec<_>) = [general, denial, obstacle].into_iter().flatten().unzip();
    let headline = if !reasons.is_empty() {
        text.no_to_app(shown, app)
    } else if let Some(groups) = missing_groups(view, name, id) {
        reasons.push(console.app.text.app_access.no_role(shown, groups.join(", ")));
        text.title(shown)
    } else {
        reasons.push(if verdict.needs_app_password { text.needs_app_password() } else { text.may_use() });
        text.yes_app(shown, app)
    };
    let remedies = remedies.into_iter().flatten().collect();
    Ok(AccessVerdict { headline, reasons, remedies }.with_sign_in_warnings(console, view, name))
}

/// The verdict on a user who can sign in. A forgotten password is only a guess, so it follows the known causes.
fn can_sign_in_verdict<'a>(console: &'a Console, view: &View, name: &str) -> AccessVerdict<'a> {
    let (text, shown) = (&console.app.text.why, display_name(view, name));
    let (headline, reasons) = match denied_app_links(console, view, name) {
        Some(apps) => (text.yes_but(shown), vec![text.closed_apps(apps)]),
        None => (text.yes(shown), Vec::new()),
    };
    let mut verdict =
        AccessVerdict { headline, reasons, remedies: Vec::new() }.with_sign_in_warnings(console, view, name);
    verdict.reasons.push(if verdict.reasons.is_empty() { text.nothing_known() } else { text.else_forgotten() });
    verdict.remedies.extend(new_link_remedy(console, view, name));
    verdict
}

/// The first apps that a user may not use, each as a link to the reason. `None` if there is none, and for helpers.
fn denied_app_links(console: &Console, view: &View, name: &str) -> Option<SafeHtml<'static>> {
    let page = console.app.site().url_for(&explanation_path(name));
    let mut closed = inaccessible_apps(view, name).filter(|_| console.is_admin());
    let link = |(id, app)| SafeHtml::link(&format!("{page}?app={}", encode_path_segment(id)), app);
    let mut links: Vec<SafeHtml<'_>> = closed.by_ref().take(MAX_DENIED_APPS_SHOWN).map(link).collect();
    links.extend(closed.next().map(|_| SafeHtml::escape("…")));
    (!links.is_empty()).then(|| SafeHtml::join(links, ", "))
}

/// Whether the directory can be queried for a user with this name, who has no account here.
pub(super) fn can_query_directory(console: &Console, view: &View, name: &str) -> bool {
    let has_apps = view.all::<Client>("").next().is_some();
    console.is_admin() && view.directory().is_some() && has_apps && !name.is_empty() && view.find_user(name).is_none()
}

/// The verdict for a user who never signed in here and may exist only in the directory.
async fn directory_user_verdict<'a>(
    console: &'a Console,
    view: &View,
    name: &str,
    app: Option<(&str, &str)>,
) -> Result<AccessVerdict<'a>, Response> {
    // Any app will do to find out whether the directory has the user.
    let any = || view.all::<Client>("").next().map(|(id, client)| (&**id, client.name.as_str()));
    let asked = app.or_else(any).filter(|_| can_query_directory(console, view, name));
    let Some((id, _)) = asked else { return Err(user_not_found(name)) };
    let text = &console.app.text.why;
    let explained = |barred| explain_denial(console, view, name, id, barred);
    let AccessExplanation { barred, obstacle, .. } = check_access(console, name, id).await?;
    let (headline, (reason, remedies)) = match (barred, app) {
        (Some(barred @ (DenialReason::Unknown | DenialReason::Ended)), _) => (text.no(name), explained(barred)),
        (Some(DenialReason::DirectorySilent), _) => (text.title(name), explained(DenialReason::DirectorySilent)),
        (Some(barred), Some((_, app))) => (text.no_to_app(name, app), explained(barred)),
        (None, Some((_, app))) => match obstacle {
            Some(obstacle) => (text.no_to_app(name, app), explain_obstacle(console, view, name, &obstacle)),
            None => (text.yes_app(name, app), (text.newcomer(), Vec::new())),
        },
        (Some(_) | None, None) => (text.yes(name), (text.newcomer(), Vec::new())),
    };
    Ok(AccessVerdict { headline, reasons: vec![reason], remedies })
}

/// Evaluates a user's access to an app, as `symbolon why` does.
pub(crate) async fn check_access(console: &Console, user: &str, client: &str) -> Result<AccessExplanation, Response> {
    let actor = Actor::User(console.session.user.clone());
    let question = ExplainAccess { user: user.to_owned(), client: client.to_owned() };
    match console.app.execute(actor, question, None).await {
        Ok((Ok(verdict), _)) => Ok(verdict),
        Ok((Err(refusal), _)) => Err(ApiError::from(refusal).into_response()),
        Err(unavailable) => Err(unavailable_page(&console.app, &unavailable.to_string())),
    }
}

/// The button for a new link, unless the caller cannot restore the user's access.
fn new_link_remedy<'a>(console: &'a Console, view: &View, name: &str) -> Vec<AccessRemedy<'a>> {
    let is_allowed = view.may_let_in(&console.session.user, name) && !is_in_directory(view, name);
    let address = || console.app.site().url_for(&format!("{}/link", user_path(name)));
    is_allowed.then(|| AccessRemedy::link_to_page(console.app.text.why.new_link(), address())).into_iter().collect()
}

/// The obstacle that keeps a user out of every app, if this node or the directory has one.
async fn sign_in_obstacle<'a>(
    console: &'a Console,
    view: &View,
    name: &str,
) -> Option<(SafeHtml<'a>, Vec<AccessRemedy<'a>>)> {
    let known = local_sign_in_obstacle(console, view, name);
    let is_disabled = view.user(name).is_some_and(|user| user.is_disabled);
    match !is_disabled && is_locked_in_directory(console, view, name).await {
        true => Some((console.app.text.why.ended(), Vec::new())),
        false => known,
    }
}

/// Whether the directory has locked the account of one of its users. The lookup has a short timeout.
async fn is_locked_in_directory(console: &Console, view: &View, name: &str) -> bool {
    let actor = Actor::User(console.session.user.clone());
    console.is_admin() && is_in_directory(view, name) && console.app.is_locked_in_directory(actor, name).await
}

/// One sentence on why a user can no longer sign in; `None` if no reason is found.
pub(super) async fn lockout_reason<'a>(console: &'a Console, view: &View, name: &str) -> Option<SafeHtml<'a>> {
    let had_method = !sign_in_methods(console, view, name).is_empty() || view.passkey_lockout(name).is_some();
    let was_active = had_method && view.user(name).is_some_and(|user| !user.is_disabled);
    if was_active { Some(sign_in_obstacle(console, view, name).await?.0) } else { None }
}

fn local_sign_in_obstacle<'a>(
    console: &'a Console,
    view: &View,
    name: &str,
) -> Option<(SafeHtml<'a>, Vec<AccessRemedy<'a>>)> {
    let text = &console.app.text.why;
    if view.user(name).is_some_and(|user| user.is_disabled) {
        if !console.is_admin() {
            return Some((console.app.text.helping.disabled(), Vec::new()));
        }
        let address = console.app.site().url_for(&format!("{}/enable", user_path(name)));
        let enable = AccessRemedy::link_to_page(console.app.text.person_questions.enable_now(), address);
        let conflict = view.user_conflicts(name).pop_first().filter(|_| console.is_admin());
        let reason = conflict.map(|conflict| super::duplicates::describe_conflict(console, view, name, &conflict));
        return Some((reason.unwrap_or_else(|| text.disabled()), vec![enable]));
    }
    if let Some(obstacle) = SignInObstacle::of_account(view, name) {
        return Some(explain_obstacle(console, view, name, &obstacle));
    }
    if sign_in_methods(console, view, name).is_empty() {
        return Some((text.no_password(), new_link_remedy(console, view, name)));
    }
    if view.enrolment(name, console.app.now()).is_some_and(Enrolment::needs_link) {
        let (text, address) = (&console.app.text.enrolment, format!("{}/enrollment-link", user_path(name)));
        let remedy = AccessRemedy::link_to_page(text.create_link(), console.app.site().url_for(&address));
        return Some((text.why_needs_link(), console.is_admin().then_some(remedy).into_iter().collect()));
    }
    let next = format_time(&console.app.text, console.app.next_guess_at(name)?);
    let link = new_link_remedy(console, view, name);
    Some((if link.is_empty() { text.too_many_guesses(next) } else { text.too_many_or_link(next) }, link))
}

fn explain_obstacle<'a>(
    console: &'a Console,
    view: &View,
    name: &str,
    obstacle: &SignInObstacle,
) -> (SafeHtml<'a>, Vec<AccessRemedy<'a>>) {
    let text = &console.app.text;
    match obstacle {
        SignInObstacle::UnusablePasskeys(_) => (text.why.unusable_passkeys(), new_link_remedy(console, view, name)),
        SignInObstacle::NoFactorLeft(_) => (text.why.no_factor_left(), Vec::new()),
        SignInObstacle::PasswordConflict(_) => (text.why.two_passwords(), new_link_remedy(console, view, name)),
        other => (text.why.refused(SafeHtml::with_code(&text.localize_text(&other.to_string()))), Vec::new()),
    }
}

/// The reason why a user may not use an app, and what would change that.
fn explain_denial<'a>(
    console: &'a Console,
    view: &View,
    name: &str,
    id: &str,
    barred: DenialReason,
) -> (SafeHtml<'a>, Vec<AccessRemedy<'a>>) {
    let (text, site) = (&console.app.text.why, console.app.site());
    let change_app = || {
        AccessRemedy::link_to_page(text.change_app(), site.url_for(&format!("/ui/apps/{}/access", url_encode(id))))
    };
    match barred {
        DenialReason::Unknown => (text.unknown(), Vec::new()),
        DenialReason::Disabled => (text.disabled(), Vec::new()),
        DenialReason::Ended => (text.ended(), Vec::new()),
        DenialReason::DirectorySilent => (text.directory_silent(), Vec::new()),
        DenialReason::Denied { by, since } => {
            let reason = match by.is_empty() {
                true => text.kept_out(),
                false => text.kept_out_by(by, time_element(&console.app.text, since)),
            };
            let (address, field) = (site.url_for(&explanation_path(name)), Some(("app", id.to_owned())));
            (reason, vec![AccessRemedy { label: text.let_in(), address, field }])
        }
        DenialReason::Unreadable => (text.unreadable(), Vec::new()),
        DenialReason::InNoGroup(groups) if groups.is_empty() => (text.for_nobody(), vec![change_app()]),
        DenialReason::InNoGroup(groups) => {
            let join = |group: &String| AccessRemedy {
                label: text.add_to(view.group_name(group)),
                address: site.url_for(&format!("{}/groups", user_path(name))),
                field: Some(("join", group.clone())),
            };
            let all: Vec<&str> = groups.iter().map(|group| view.group_name(group)).collect();
            // A user without an account gets their first groups from the directory, so none are proposed.
            let proposed = if view.user(name).is_some() { MAX_SUGGESTED_GROUPS } else { 0 };
            let remedies = groups.iter().take(proposed).map(join).chain([change_app()]).collect();
            (text.in_no_group(all.join(", ")), remedies)
        }
        DenialReason::NoSecondFactor if view.must_enrol(name) => {
            (console.app.text.enrolment.why_required(), Vec::new())
        }
        DenialReason::NoSecondFactor if view.needs_app_password(name, id) => (text.ldap_needs_factor(), Vec::new()),
        DenialReason::NoSecondFactor if can_use_passkey(view, name) => (text.passkey_unasked(), Vec::new()),
        DenialReason::NoSecondFactor => (text.no_second_step(), Vec::new()),
    }
}

/// Lifts the denial that kept a user out of an app.
pub(super) async fn remove_denial(
    console: Console,
    PathParams(name): PathParams,
    request: Request,
) -> Result<Response, Response> {
    let form = read::form(request.into_body()).await.map_err(IntoResponse::into_response)?;
    match set_denial(&console, &name, form.get("app").unwrap_or_default(), false).await {
        Ok(receipt) => Ok(console.redirect_with_notice(&super::user_page_path(&name), "saved", &receipt)),
        Err(error) => Err(error.into_response()),
    }
}
