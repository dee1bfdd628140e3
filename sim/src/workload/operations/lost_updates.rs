//! Workload operations that test for lost updates: an administrator reads an object, and later sends all of it back
//! with one field changed.
//!
//! In turmoil mode, the administrator submits a form that was opened earlier, or writes the object back with
//! `If-Match`. A 409 requires a change to that field, and a 412 a change to the object.

use hyper::Method;

use super::edits::EditedObject::{self, App, Policies, User};
use super::edits::{FieldEdit, PAGES_SECTION};
use super::*;
use crate::client::http::with_json;

const LONGEST_PAUSE_MS: u64 = 4_000;

pub(super) const OPERATIONS: &[Operation] = &[
    slow_operation("submit-app", "root submits an old form for APP", |cx| {
        Box::pin(submit_stale_form(cx, App(cx.app)))
    })
    .for_apps(EDITED_APPS),
    slow_operation("submit-user", "root submits an old form for USER", |cx| {
        Box::pin(submit_stale_form(cx, User(cx.user)))
    })
    .for_users(EDITED_USERS),
    slow_operation("submit-policies", "root submits an old form for the policies", |cx| {
        Box::pin(submit_stale_form(cx, Policies))
    }),
    slow_operation("rewrite-app", "root rewrites APP with If-Match", |cx| {
        Box::pin(write_stale_object(cx, App(cx.app)))
    })
    .for_apps(EDITED_APPS),
    slow_operation("rewrite-user", "root rewrites USER with If-Match", |cx| {
        Box::pin(write_stale_object(cx, User(cx.user)))
    })
    .for_users(EDITED_USERS),
    slow_operation("rewrite-policies", "root rewrites the policies with If-Match", |cx| {
        Box::pin(write_stale_object(cx, Policies))
    }),
    slow_operation("rewrite-pages", "root rewrites the site settings with If-Match", |cx| {
        Box::pin(write_stale_object(cx, PAGES_SECTION))
    }),
];

const fn slow_operation(
    name: &'static str,
    title: &'static str,
    run: fn(&Client) -> OperationFuture<'_>,
) -> Operation {
    Operation { duration_ms: LONGEST_PAUSE_MS, ..operation(name, 1, title, run).over_http() }
}

/// A response that shows an object.
struct StaleRead<'a> {
    cx: &'a Client,
    target: EditedObject,
    session: Arc<Credential>,
    event: usize,
    page: Page,
}

impl<'a> StaleRead<'a> {
    /// Reads the object, and lets time pass.
    async fn new(cx: &'a Client, target: EditedObject, path: &str) -> Outcome<StaleRead<'a>> {
        let pause_ms = cx.choose(&[0, 500, 1_000, LONGEST_PAUSE_MS]);
        let session = cx.session_of(ROOT).await?;
        let page = cx.request_with(&session).send(cx.browse(&session, get(path))).await?;
        refuse_unless(page.status == 200, page.redacted_summary())?;
        cx.gateway().sleep(pause_ms).await;
        Ok(StaleRead { cx, target, session, event: cx.event.get(), page })
    }

    /// Declares a change of only one field, so the edits of all others must survive the request.
    async fn write(&self, key: &'static str, difference: FieldEdit, shown: &Value, request: HttpRequest) -> Outcome {
        let (cx, value) = (self.cx, !difference.is_present_in(shown));
        let send = async {
            let page = cx.browse(&self.session, request).await?;
            let is_saved = page.confirms_change() || page.is_success() && !page.is_html();
            is_saved.then_some(()).ok_or_else(|| OperationError::Inconclusive(page.redacted_summary()))
        };
        let request = cx.request_with(&self.session).may_revoke((key == "email").then(|| address(cx.user)));
        request.edits(self.target.field(key, difference), value).send(send).await
    }

    /// Fails the run if the write got this status although none of the facts has changed since the reading.
    fn check_conflict(&self, outcome: Outcome, status: u16, facts: &[Condition]) -> Outcome {
        let is_conflict =
            matches!(&outcome, Err(OperationError::Refused(why)) if why.starts_with(&format!("HTTP {status}")));
        let (model, requests) = (self.cx.workload.model(), [self.event, self.cx.event.get()]);
        let is_changed = facts.iter().chain([&exists(self.target.name())]).any(|it| model.may_differ(it, requests));
        verify(!is_conflict || is_changed, &format!("the node returns {status} without a conflicting change"))?;
        outcome
    }
}

async fn submit_stale_form(cx: &Client, target: EditedObject) -> Outcome {
    let path = match target {
        App(app) => format!("/ui/apps/{app}"),
        User(user) => format!("/ui/people/{user}/edit"),
        _ => format!("/ui/settings/{}", target.name()),
    };
    let mut differences = target.possible_edits();
    differences.retain(|(key, _)| *key != "nickname");
    let (key, difference) = cx.choose(&differences);
    let (reading, original) = (StaleRead::new(cx, target, &path).await?, &target.original()[key]);
    let (form, input) = (reading.page.form(&path)?, key.trim_start_matches("client_"));
    let shown = match original {
        Value::Array(_) => form.get(input).split_whitespace().collect(),
        Value::Number(_) => json!(form.get(input).parse::<u64>().ok()),
        _ => json!(form.get(input)),
    };
    let typed = as_text(&difference.toggle_patch(&shown, original));
    let button = if target == Policies { "save" } else { "" };
    // Without this, the status 409 would ask to confirm that the new address is unverified.
    let effect = if key == "email" { "unverified-address" } else { "" };
    let request = form.submit(&path, &[(input, &typed), ("action", button), ("confirm_effect", effect)]);
    let outcome = reading.write(key, difference, &shown, request).await;
    let facts = Vec::from_iter(target.fields_for_key(key).map(|field| field.fact));
    reading.check_conflict(outcome, 409, &facts)
}

fn as_text(value: &Value) -> String {
    match value {
        Value::Array(items) => Vec::from_iter(items.iter().map(as_text)).join("\r\n"),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

async fn write_stale_object(cx: &Client, target: EditedObject) -> Outcome {
    let (path, is_section) = match target {
        App(app) => (format!("/api/admin/clients/{app}"), false),
        User(user) => (format!("/api/admin/users/{user}"), false),
        _ => (format!("/api/admin/settings/{}", target.name()), true),
    };

    let (key, difference) = cx.choose(&target.possible_edits());
    let reading = StaleRead::new(cx, target, &path).await?;
    let (body, tag) = (reading.page.json()?, reading.page.header("etag"));
    verify(!tag.is_empty(), "the response has no ETag")?;
    let shown = if is_section { &body["values"] } else { &body };
    let mut fields: Value = target.possible_edits().into_iter().map(|(key, _)| (key, shown[key].clone())).collect();
    fields[key] = difference.toggle_patch(&shown[key], &target.original()[key]);
    let mut request = with_json(Method::PATCH, &path, &if is_section { json!({ "values": fields }) } else { fields });
    request.headers.push(("if-match", tag.to_owned()));
    let outcome = reading.write(key, difference, &shown[key], request).await;
    reading.check_conflict(outcome, 412, &[is_edited(target.name())])
}
