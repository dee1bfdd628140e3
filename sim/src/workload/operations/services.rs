//! Workload operations that add and delete service clients, which authenticate with a client secret.

use symbolon_core::admin::{ClientOptions, CreateClientWithOptions, DeleteClient, new_client};

use super::admin::api_route;
use super::app_profiles::SECRET;
use super::*;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("connect-service", 1, "CALLER adds a service", |cx| Box::pin(add_service(cx))).routine(),
    operation("delete-service", 1, "CALLER deletes a service", |cx| Box::pin(delete(cx))).after(&["connect-service"]),
];

/// A service's client secret. The credential's details contain the client ID.
pub(super) static CLIENT_SECRET: CredentialType =
    CredentialType::secret("client secret", |cx, it| Box::pin(present_secret(cx, it)));

async fn present_secret(cx: &Client, secret: &Credential) -> Outcome {
    oauth::request_tokens(cx, secret.details::<String>(), "grant_type=client_credentials").await.map(drop)
}

async fn add_service(cx: &Client) -> Outcome {
    let (admin, id) = (cx.admin().await?, format!("service{}", cx.next_serial()));
    let mut body = json!({ "client_id": id, "client_name": id, "client_secret": SECRET });
    let route = api_route("POST clients", body.clone());
    let given = ClientOptions::take(&mut body)?;
    admin.request().send(admin.send_change(CreateClientWithOptions(new_client(&body)?, given), route)).await?;
    cx.record_issued(CLIENT_SECRET.issued_to("", SECRET).with_details(id));
    Ok(())
}

async fn delete(cx: &Client) -> Outcome {
    let (admin, secret) = (cx.admin().await?, cx.pick_of_type(&CLIENT_SECRET)?);
    let id: &String = secret.details();
    admin.request().revokes([secret.scope()]).send(admin.change(DeleteClient { id: id.clone() })).await
}
