//! The routes of `symbolon apply`, `symbolon export` and `symbolon release`.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use symbolon_api::configuration::{
    ApplyBody, ConfigurationExport, ConfigurationObject, ConfigurationPlan, ExportQuery, MAX_BODY_BYTES, MassRemoval,
    ObjectName, PlanBody, PlanProblem, PlannedStep, ReleaseBody, ReleasedObjects, RunOptions, StepNote,
};
use symbolon_base::crypto::password::{MAX_PASSWORD_BYTES, validate_hash};
use symbolon_core::admin::SectionUpdate;
use symbolon_core::admin::apply::{
    self, ApplyProblem, ApplyRun, ApplySteps, DesiredObject, MAX_OBJECTS, Plan, PlanStep, ReleaseObjects,
    ReleaseSelection,
};
use symbolon_core::fault::Invalid;
use symbolon_core::request::{Actor, Context, Refusal, Unavailable, WorkResults};
use symbolon_core::state::{ObjectKind, SectionName, View, WebhookOptions};

use super::groups::delete_group_in_batches;
use super::routing::Routes;
use super::webhooks::redact_urls;
use super::{deletions, require_current_view, with_receipt};
use crate::api_schema::{response, schema_ref};
use crate::app::App;
use crate::commit::requirement::{Requirement, SETTINGS_REAUTH_MESSAGE};
use crate::commit::{Admin, commit_change};
use crate::middleware::error::{ApiError, to_api_reason};
use crate::middleware::read::{self, Params, WaitParams};
use crate::middleware::reply::to_json;
use crate::settings::candidate::{SectionCandidate, UpdateMode};
use crate::settings::fields;

/// Stands in for a secret without a value while its section is validated. The core never stores it.
/// It is valid for every secret except the headers of a webhook.
const SECRET_PLACEHOLDER: &str = "whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
const HEADERS_PLACEHOLDER: &str = "Authorization: placeholder";

pub(super) fn routes() -> Routes {
    let example = || json!({ "kind": "group", "name": "staff", "fields": { "description": "All employees" } });
    let step = move || json!({ "object": example(), "digest": "create:5d41402abc4b2a76b9719d911017c592" });
    Routes::new()
        .at("/api/admin/configuration")
        .get(export, Requirement::VIEW, |op| {
            op.summary("Exports users, groups, scopes, apps and settings, without secrets.")
                .query_parameters(&[("no_users?", "Whether to leave out all users.", json!(true))])
                .returns::<ConfigurationExport>(200)
        })
        .at("/api/admin/configuration/plan")
        .post(plan, Requirement::VIEW, move |op| {
            op.summary("Lists the steps that would apply a configuration, without making them.")
                .body::<PlanBody>(json!({ "name": "main", "objects": [example()] }))
                .returns::<ConfigurationPlan>(200)
        })
        .at("/api/admin/configuration/apply")
        .post(apply_steps, Requirement::CHANGE, move |op| {
            op.summary("Applies consecutive steps of a plan in one write.")
                .with_write_concern()
                .body::<ApplyBody>(json!({ "name": "main", "steps": [step()] }))
                .errors(&[404, 409])
                .example_response(200, schema_ref("Receipt"))
        })
        .at("/api/admin/configuration/release")
        .post(release, Requirement::CHANGE, |op| {
            op.summary("Releases one object, or all, from a configuration.")
                .body::<ReleaseBody>(json!({ "name": "main", "object": { "kind": "group", "name": "staff" } }))
                .with_receipt(200, response::<ReleasedObjects>())
        })
}

async fn export(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(query): Params<ExportQuery>,
) -> Result<Response, ApiError> {
    let view = require_current_view(&app)?;
    let read = move || {
        let render = |(kind, name, mut fields): (ObjectKind, String, apply::Fields)| {
            redact_urls(&view, &admin.0, &name, fields.get_mut("url").filter(|_| kind == ObjectKind::Settings));
            let current = match kind {
                ObjectKind::User => view.user_name(&name),
                ObjectKind::Group => view.group_name(&name),
                _ => &name,
            };
            let current_name = (current != name).then(|| current.to_owned());
            ConfigurationObject {
                kind: kind.name().into(),
                name,
                fields: Some(fields),
                current_name,
                ..Default::default()
            }
        };
        let wanted = apply::export_objects(&view).filter(|(kind, ..)| !query.no_users || *kind != ObjectKind::User);
        let objects: Vec<_> = wanted.take(MAX_OBJECTS + 1).map(render).collect();
        if objects.len() > MAX_OBJECTS {
            let problem = format!("a configuration can have at most {MAX_OBJECTS} objects: export without users");
            return Err(Refusal::invalid("no_users", problem));
        }
        Ok(to_json(ConfigurationExport { objects }).into_response())
    };
    Ok(app.blocking_pool.compute(read).await.ok_or(Unavailable::Busy)??)
}

async fn plan(State(app): State<Arc<App>>, admin: Admin, request: Request) -> Result<Response, ApiError> {
    let PlanBody { name, options, objects } = read::json(request, MAX_BODY_BYTES).await?;
    let (view, now, crypto, run) =
        (require_current_view(&app)?, app.clock.now(), app.crypto.clone(), to_apply_run(name, options, &admin));
    let confirmed = admin.confirmed();
    let compute = move || {
        let objects = objects.into_iter().map(|object| validate_object(&view, &run.actor, object));
        let objects = objects.collect::<Result<Vec<_>, _>>()?;
        if objects.iter().any(|object| object.fields.is_none()) {
            return Err(Refusal::invalid("fields", "every object in a plan request must have this field"));
        }
        let on = Context { confirmed, ..Context::new(&view, WorkResults::none(), now, &crypto) };
        Ok(render(apply::plan(&on, &run, &objects)?))
    };
    let mut plan = app.blocking_pool.compute(compute).await.ok_or(Unavailable::Busy)??;
    for step in plan.steps.iter_mut().filter(|step| step.kind == ObjectKind::Settings.name()) {
        redact_urls(&app.handle.view(), &admin.0, &step.name, step.changes.get_mut("url").into_iter().flatten());
        note_deletion(&app, step).await?;
    }
    let response = app.blocking_pool.compute(move || to_json(plan).into_response()).await;
    Ok(response.ok_or(Unavailable::Busy)?)
}

/// Adds a note to a step that deletes backups or audit entries.
async fn note_deletion(app: &Arc<App>, step: &mut PlannedStep) -> Result<(), ApiError> {
    let new_value = |(key, change): (&String, &Vec<Value>)| (key.clone(), change.last().cloned().unwrap_or_default());
    let (values, mode) = match step.action.as_str() {
        "delete" => (BTreeMap::new(), UpdateMode::Replace),
        _ => (step.changes.iter().map(new_value).collect(), UpdateMode::Patch),
    };
    let deletion = deletions::preview(app, &step.name, &values, mode).await?;
    step.notes.extend(deletion.map(|deletion| StepNote { code: "deletes_data".into(), subject: deletion.message }));
    Ok(())
}

async fn apply_steps(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    request: Request,
) -> Result<Response, ApiError> {
    let path = request.uri().path().to_owned();
    let ApplyBody { name, options, steps } = read::json(request, MAX_BODY_BYTES).await?;
    if steps.iter().any(|step| step.object.kind == ObjectKind::Settings.name()) {
        admin.require_recent_sign_in(&app, &path, SETTINGS_REAUTH_MESSAGE)?;
    }
    let (view, run) = (require_current_view(&app)?, to_apply_run(name, options, &admin));
    // The core refuses a longer batch.
    let steps = steps.into_iter().take(apply::MAX_BATCH_STEPS + 1);
    let steps = steps.map(|step| Ok((validate_object(&view, &run.actor, step.object)?, step.digest)));
    let steps = steps.collect::<Result<_, Refusal>>()?;
    let (steps, wait) = (ApplySteps { run, steps }, wait.or_brief_wait());
    let result = match steps.split_group_deletion(&view) {
        Some((batch, count)) => delete_group_in_batches(app, admin, batch, count, steps, wait).await,
        None => commit_change(&app, admin, steps, &wait).await.map(|((), receipt)| receipt),
    };
    match result {
        Ok(receipt) => Ok(with_receipt((), &receipt)),
        Err(error) if error.field() == Some(ApplySteps::OUTDATED) => {
            Err(ApiError::with_message(409, "conflict", *error.reason))
        }
        Err(error) => Err(error),
    }
}

async fn release(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    request: Request,
) -> Result<Response, ApiError> {
    let path = request.uri().path().to_owned();
    let ReleaseBody { name, object } = read::json(request, MAX_BODY_BYTES).await?;
    let object = object.map(|it| parse_kind(&it.kind).map(|kind| (kind, it.name))).transpose()?;
    let (view, question) = (require_current_view(&app)?, ReleaseObjects { configuration: name, object });
    if question.select(&view).objects.iter().any(|(kind, _)| *kind == ObjectKind::Settings) {
        admin.require_recent_sign_in(&app, &path, SETTINGS_REAUTH_MESSAGE)?;
    }
    let (ReleaseSelection { objects, has_more }, receipt) =
        commit_change(&app, admin, question, &wait.or_brief_wait()).await?;
    let released = objects.into_iter().map(|(kind, name)| ObjectName { kind: kind.name().into(), name }).collect();
    Ok(with_receipt(ReleasedObjects { released, has_more }, &receipt))
}

fn parse_kind(name: &str) -> Result<ObjectKind, Refusal> {
    ObjectKind::parse(name).ok_or_else(|| Refusal::invalid("kind", "must be user, group, scope, app or settings"))
}

fn to_apply_run(configuration: String, options: RunOptions, admin: &Admin) -> ApplyRun {
    let RunOptions { adopt, delete, overwrite, same_users } = options;
    ApplyRun { configuration, actor: admin.0.clone(), adopt, delete, overwrite, same_users }
}

/// Converts an object, and makes the checks that the core cannot make.
fn validate_object(view: &View, actor: &Actor, sent: ConfigurationObject) -> Result<DesiredObject, Refusal> {
    let kind = parse_kind(&sent.kind)?;
    let mut object = DesiredObject { secrets: sent.secrets, ..DesiredObject::new(kind, &sent.name, sent.fields) };
    if kind == ObjectKind::Settings {
        // A plan would confirm a guessed secret to a token that cannot change the section.
        if let Actor::ApiToken(token) = actor
            && view.section_permissions(&object.name).iter().any(|permission| token.check(*permission).is_err())
        {
            object.secrets.values_mut().for_each(|secret| *secret = None);
        }
        object.checked = section_update(view, &object);
    } else {
        object.checked = check_password(&object).map(|()| None);
    }
    Ok(object)
}

fn section_update(view: &View, object: &DesiredObject) -> Result<Option<SectionUpdate>, Invalid> {
    let (Some(name), Some(stated)) = (SectionName::parse(&object.name), &object.fields) else { return Ok(None) };
    let mut values: BTreeMap<String, Value> = stated.clone().into_iter().collect();
    for field in fields(&name) {
        let is_misplaced = match object.secrets.get(field.key) {
            Some(secret) => !field.is_secret || secret.as_ref().is_some_and(|secret| secret.is_empty()),
            None => false,
        };
        if is_misplaced || (field.is_secret && values.contains_key(field.key)) {
            return Err(Invalid::new(
                field.key,
                "secrets must not be empty, and must be sent apart from other fields",
            ));
        }
    }
    for (key, secret) in &object.secrets {
        let placeholder = if key == WebhookOptions::HEADERS_KEY { HEADERS_PLACEHOLDER } else { SECRET_PLACEHOLDER };
        values.insert(key.clone(), secret.as_ref().map_or(placeholder, |secret| secret.as_str()).into());
    }
    Ok(Some(SectionCandidate::resolve(view, &name, &values, UpdateMode::Replace)?.into_update()))
}

fn check_password(object: &DesiredObject) -> Result<(), Invalid> {
    match (object.secrets.get("password"), object.secrets.get("password_hash")) {
        (Some(_), Some(_)) => Err(Invalid::new("password", "set either password or password_hash, not both")),
        (Some(Some(password)), _) if password.is_empty() || password.len() > MAX_PASSWORD_BYTES => {
            Err(Invalid::new("password", format!("must be 1 to {MAX_PASSWORD_BYTES} bytes long")))
        }
        (_, Some(Some(hash))) => validate_hash(hash).map_err(|problem| Invalid::new("password_hash", problem)),
        _ => Ok(()),
    }
}

fn render(plan: Plan) -> ConfigurationPlan {
    let step = |(index, step): (Option<usize>, PlanStep)| PlannedStep {
        index,
        kind: step.kind.name().into(),
        name: step.name,
        action: step.action.name().into(),
        changes: step.changes.into_iter().map(|change| (change.field, vec![change.from, change.to])).collect(),
        notes: step.notes.into_iter().map(|(code, subject)| StepNote { code: code.into(), subject }).collect(),
        digest: step.digest,
    };
    let problem = |ApplyProblem { index, kind, name, refusal }| {
        let (message, reason) = (refusal.to_string(), to_api_reason(&refusal.message()));
        let missing = match refusal {
            Refusal::NotFound { what: "group" | "user" | "scope", name } => Some(name),
            _ => None,
        };
        PlanProblem { index, kind: kind.name().into(), name, message, reason, missing }
    };
    let removal =
        |(kind, removed, owned): (ObjectKind, _, _)| MassRemoval { kind: kind.name().into(), removed, owned };
    ConfigurationPlan {
        steps: plan.steps.into_iter().map(step).collect(),
        problems: plan.problems.into_iter().map(problem).collect(),
        mass_removals: plan.mass_removals.into_iter().map(removal).collect(),
    }
}
