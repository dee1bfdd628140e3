//! The overview's notice after a database was accepted. It stays until an administrator has reviewed the data.

use axum::response::Response;
use symbolon_core::admin::CompleteReview;
use symbolon_core::provisioning::TargetMark;
use symbolon_core::state::View;
use symbolon_core::time::Wall;
use symbolon_http::middleware::error::ApiError;
use symbolon_http::middleware::read::WaitParams;

use super::delivery_links::DeliveryLink;
use crate::Console;
use crate::routing::{Requirement, Routes, post};

pub(super) fn routes() -> Routes {
    Routes::new().route("/ui/overview/reviewed", post(complete_review, Requirement::CHANGE))
}

pub(super) struct RestoreNotice {
    pub(super) since: Wall,
    /// The apps whose activations wait for an approval.
    pub(super) held_apps: Vec<DeliveryLink>,
}

impl RestoreNotice {
    pub(super) fn from_view(view: &View) -> Option<RestoreNotice> {
        let since = view.pending_review()?;
        let held = view.provisioning_targets().filter(|it| TargetMark::ActivationsHeld.get(view, it).is_some());
        let held_apps = held.map(|target| DeliveryLink::to_provisioning(view, &target.app)).collect();
        Some(RestoreNotice { since, held_apps })
    }
}

async fn complete_review(console: Console) -> Result<Response, ApiError> {
    let ((), receipt) = console.apply_change(CompleteReview, &WaitParams::default()).await?;
    Ok(console.redirect_with_notice("/ui/overview", "saved", &receipt))
}
