//! Workload operations in which administrators restrict profile changes, and set lifetimes and the audit log's
//! retention.

use std::ops::Range;

use symbolon_core::state::{TokenGrant, TokenRole};

use super::admin::Admin;
use super::*;
use crate::workload::knowledge::DeliveryStatus;
use crate::workload::model::delivery_status;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("restrict-addresses", 1, "CALLER toggles whether users may change their email address", |cx| {
        Box::pin(toggle_email_changes(cx))
    })
    .after(&["change-address"]),
    operation("set-lifetime", 1, "CALLER changes the lifetime of sessions", |cx| Box::pin(set_lifetime(cx))),
    operation("shorten-retention", 1, "a token with the settings grant shortens the audit log's retention", |cx| {
        Box::pin(shorten_retention(cx))
    }),
];

pub(super) fn forbids_address_changes() -> Condition {
    Condition::Fact("changing one's own email address is forbidden".to_owned())
}

/// True for 29 days, and false for one hour.
fn has_long_sessions() -> Condition {
    Condition::Fact("the lifetime of sessions is 29 days".to_owned())
}

/// The lifetime of a session that the latest request opened without "Stay signed in".
pub(super) fn session_lifetime_s(cx: &Client) -> Range<u64> {
    let (at, fact) = (cx.knowledge_during_request(), has_long_sessions());
    let model = cx.workload.model();
    let writes = model.possible_writes(fact.name(), &at);
    let may_have_seen = |event: usize, other| delivery_status(&model.events[event].seen, other) != DeliveryStatus::No;
    // "The stricter value wins" over concurrent changes, but "writing the stored value records nothing".
    let prevails = |short: usize| {
        writes.clone().all(|(other, is_long)| match is_long {
            Some(false) => !may_have_seen(short, other),
            _ => !may_have_seen(other, short) && model.is_certain(other, &at),
        })
    };
    let mut certain = writes.clone().filter(|(event, _)| model.is_certain(*event, &at));
    let default_s = certain.clone().next().is_none().then_some(8 * HOUR_S);
    if certain.any(|(event, is_long)| is_long == Some(false) && prevails(event)) {
        return HOUR_S..HOUR_S;
    }
    let written_s = |(_, is_long)| if is_long == Some(true) { 29 * DAY_S } else { HOUR_S };
    let lifetimes_s = BTreeSet::from_iter(model.latest_writes(fact.name(), &at).map(written_s).chain(default_s));
    lifetimes_s.first().map_or(HOUR_S, |it| *it)..lifetimes_s.last().map_or(29 * DAY_S, |it| *it)
}

async fn toggle_email_changes(cx: &Client) -> Outcome {
    let titles = ["CALLER forbids changes of email addresses", "CALLER allows changes of email addresses"];
    let (admin, forbids) = cx.begin_toggle(forbids_address_changes(), titles).await?;
    let save = sections::patch_section(&admin, "accounts", json!({ "allow_email_change": forbids.then_some(false) }));
    admin.request().sets(forbids_address_changes(), forbids).send(save).await
}

/// The shortest and the longest lifetime alternate, so that revocations meet sessions from another setting.
async fn set_lifetime(cx: &Client) -> Outcome {
    let (admin, lifetime_s) = (cx.admin().await?, cx.choose(&[HOUR_S, 29 * DAY_S]));
    cx.retitle(format!("CALLER sets the lifetime of sessions to {} h", lifetime_s / HOUR_S));
    let save = sections::patch_section(&admin, "lifetimes", json!({ "session_minutes": lifetime_s / MINUTE_S }));
    admin
        .request()
        .sets(is_edited("lifetimes"), true)
        .sets(has_long_sessions(), lifetime_s > HOUR_S)
        .send(save)
        .await?;
    // Another change may have arrived in the meantime.
    let shown = sections::read(&cx.snapshot().view, "lifetimes").and_then(|it| it["session_minutes"].as_u64());
    let session = cx.synthetic_session(ROOT)?.session;
    let minutes = session.expires.distance(session.began).as_secs() / MINUTE_S;
    verify(shown.is_none_or(|shown| shown == minutes), "a new session does not have the cluster's lifetime")
}

async fn shorten_retention(cx: &Client) -> Outcome {
    let operator = Admin { cx, credential: None };
    let token = api_tokens::create_with_grants(&operator, ROOT, TokenRole::Admin, &[TokenGrant::Settings]).await?;
    let admin = Admin { cx, credential: Some(token) };
    let save = sections::patch_section(&admin, "audit", json!({ "retention_days": 30 }));
    report_refusal(cx, admin.request().privileged_if(true.into()).send(save).await)
}
