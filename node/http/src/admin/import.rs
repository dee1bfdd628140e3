//! Plans and writes imports: one batch for the admin API, and a whole import for the console.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use serde_json::json;
use symbolon_api::import::{ImportOptions, ImportReport, ImportRequest, Records};
use symbolon_core::admin::OnBehalfOf;
use symbolon_core::admin::import::{Import, Report};
use symbolon_core::config::MAX_IMPORT_BATCH;
use symbolon_core::fault::{Invalid, Message};
use symbolon_core::request::{
    Actor, Confirmed, Context, Question, Receipt, Refusal, Unavailable, Work, WorkResult, WorkResults,
};
use symbolon_core::state::{Permission, TokenGrant};

use super::import_batches::{
    MAX_BODY_BYTES, MAX_PLAIN_PASSWORDS, report_shared_emails, split_import, to_api_report, to_core_import,
};
use super::routing::Routes;
use super::{require_current_view, with_receipt};
use crate::api_schema::response;
use crate::app::App;
use crate::commit::Admin;
use crate::commit::requirement::Requirement;
use crate::middleware::error::ApiError;
use crate::middleware::read::{self, Params, WaitParams};
use crate::middleware::reply::to_json;

/// The path below which request bodies may have [`MAX_BODY_BYTES`].
pub(super) const PATH: &str = "/api/admin/import";

pub(super) fn routes() -> Routes {
    let example = || json!({ "options": { "source": "csv" }, "records": { "users": [{ "name": "grace" }] } });
    Routes::new()
        .at("/api/admin/import")
        .post(write_route, Requirement::CHANGE, move |op| {
            op.summary("Imports up to 250 records in one write, or none if any of them has an error.")
                .body::<ImportRequest>(example())
                .errors(&[502])
                .with_receipt(200, response::<ImportReport>())
        })
        .at("/api/admin/import/plan")
        .post(plan_route, Requirement::CHANGE, move |op| {
            op.summary("Reports what importing a batch of records would do, including its errors.")
                .body::<ImportRequest>(example())
                .errors(&[502])
                .returns::<ImportReport>(200)
        })
}

async fn plan_route(State(app): State<Arc<App>>, admin: Admin, request: Request) -> Result<Response, ApiError> {
    let (_, report) = plan_batch(&app, &admin, to_core_import(read::json(request, MAX_BODY_BYTES).await?)).await?;
    Ok(to_json(to_api_report(report)).into_response())
}

async fn write_route(
    State(app): State<Arc<App>>,
    admin: Admin,
    Params(wait): Params<WaitParams>,
    request: Request,
) -> Result<Response, ApiError> {
    let (report, receipt) = write_batch(&app, &admin, read::json(request, MAX_BODY_BYTES).await?, &wait).await?;
    Ok(with_receipt(report, &receipt))
}

/// What importing any number of records would do.
pub async fn plan(
    app: &Arc<App>,
    admin: &Admin,
    records: Records,
    options: &ImportOptions,
) -> Result<ImportReport, ApiError> {
    Ok(plan_all(app, admin, records, options).await?.1)
}

/// Imports any number of records. If the report has errors, nothing was written.
pub async fn run(
    app: &Arc<App>,
    admin: &Admin,
    records: Records,
    options: &ImportOptions,
) -> Result<ImportReport, ApiError> {
    let (batches, planned) = plan_all(app, admin, records, options).await?;
    if !planned.errors.is_empty() {
        return Ok(planned);
    }
    let mut report = ImportReport::default();
    for batch in batches {
        // Another node may receive the request that invites these users.
        report.add(write_batch(app, admin, batch, &WaitParams::default().or_brief_wait()).await?.0);
    }
    Ok(report)
}

async fn plan_all(
    app: &App,
    admin: &Admin,
    records: Records,
    options: &ImportOptions,
) -> Result<(Vec<ImportRequest>, ImportReport), ApiError> {
    let options = options.clone();
    let split = app.blocking_pool.compute(move || split_import(records, &options)).await;
    let batches = match split.ok_or(Unavailable::Busy)? {
        Ok(batches) => batches,
        Err(errors) => return Ok((Vec::new(), ImportReport { errors, ..ImportReport::default() })),
    };
    let mut report = ImportReport::default();
    for batch in &batches {
        report.add(to_api_report(plan_batch(app, admin, to_core_import(batch.clone())).await?.1));
    }
    report_shared_emails(&batches, &mut report);
    Ok((batches, report))
}

/// Plans a batch on the published view, on a thread that serves no requests.
async fn plan_batch(app: &App, admin: &Admin, mut import: Import) -> Result<(Import, Report), ApiError> {
    // The write is authorized as well, but by then earlier batches may be written.
    // The directory can give a role to any user for whom the import stores a passkey.
    if import.options.administrators || import.options.directory {
        let needed = [Permission::Granted(TokenGrant::Administrators)];
        let allowed = admin.principal().require(&app.handle.view(), app.now(), &needed);
        allowed.map_err(|refusal| audit_import_refusal(app, &admin.0, import.subject(), refusal))?;
    }
    if import.records.users.iter().filter(|user| user.password.is_some()).count() > MAX_PLAIN_PASSWORDS {
        let problem = format!("a batch can have at most {MAX_PLAIN_PASSWORDS} plain passwords");
        return Err(Refusal::from(Invalid::new("records", problem)).into());
    }
    look_up_directory_users(app, &mut import).await?;
    let (view, now, crypto) = (require_current_view(app)?, app.clock.now(), app.crypto.clone());
    let confirmed = admin.confirmed();
    let planned = app.blocking_pool.compute(move || {
        let report = import.plan(&Context { confirmed, ..Context::new(&view, WorkResults::none(), now, &crypto) });
        report.map(|report| (import, report))
    });
    Ok(planned.await.ok_or(Unavailable::Busy)?.map_err(Refusal::from)?)
}

/// Adds the directory's responses to the records that need one.
async fn look_up_directory_users(app: &App, import: &mut Import) -> Result<(), ApiError> {
    let (positions, names): (Vec<_>, Vec<_>) = import.directory_lookups(&app.handle.view()).into_iter().unzip();
    // The plan refuses an oversized batch, and records without a response.
    let directory = app.settings.directory().filter(|_| (1..=MAX_IMPORT_BATCH).contains(&names.len()));
    let Some(directory) = directory else { return Ok(()) };

    let responses = directory.look_up_names(names).await.map_err(|problem| {
        let message = Message::new(
            "import_directory_unavailable",
            "cannot look up the users in the directory ({problem}): run `symbolon settings test directory`, and \
             repeat the import",
            &[&problem],
        );
        // Clients retry after a 503, and each attempt would wait for a hanging directory again.
        ApiError::with_message(502, "directory_silent", message)
    })?;
    for (position, response) in positions.into_iter().zip(responses) {
        import.records.users[position].directory_account = Some(response);
    }
    Ok(())
}

async fn write_batch(
    app: &App,
    admin: &Admin,
    request: ImportRequest,
    wait: &WaitParams,
) -> Result<(ImportReport, Receipt), ApiError> {
    let (mut import, planned) = plan_batch(app, admin, to_core_import(request)).await?;
    // One password at a time, so that sign-ins never queue behind an import.
    for position in planned.unhashed.into_iter().filter(|_| planned.errors.is_empty()) {
        let user = &mut import.records.users[position];
        let Some(password) = user.password.clone() else { continue };
        match app.blocking_pool.work(Work::HashPassword { password }).await {
            Some(WorkResult::Hashed(hash)) => user.own_hash = Some(hash),
            _ => return Err(Unavailable::Busy.into()),
        }
    }
    let (actor, source) = (&admin.0, import.subject());
    let request = Confirmed(admin.confirmed(), OnBehalfOf(admin.principal(), import));
    let (answer, receipt) = app.execute_on_replica(actor.clone(), request, wait.write_concern()).await?;
    Ok((to_api_report(answer.map_err(|refusal| audit_import_refusal(app, actor, source, refusal))?), receipt))
}

/// Records a refusal in the audit log.
fn audit_import_refusal(app: &App, actor: &Actor, source: String, refusal: Refusal) -> ApiError {
    app.audit_refusal_message(actor, Import::NAME, source, &refusal.message());
    refusal.into()
}
