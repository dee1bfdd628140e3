//! Administrators add and delete services, which authenticate with a client secret.

use symbolon_core::admin::{ClientOptions, CreateClientWithOptions, DeleteClient, new_client};

use super::admin::api;
use super::*;

pub(super) const OPERATIONS: &[Operation] = &[
    operation("connect-service", 1, "CALLER adds a service", |cx| Box::pin(add(cx))).routine(),
    operation("delete-service", 1, "CALLER deletes a service", |cx| Box::pin(delete(cx))).after(&["connect-service"]),
];

/// Its details are the client ID.
static CLIENT_SECRET: CredentialType = CredentialType::secret("client secret", |cx, it| Box::pin(present(cx, it)));

async fn present(cx: &Client, secret: &Credential) -> Outcome {
    oauth::tokens(cx, secret.details::<String>(), "grant_type=client_credentials").await.map(drop)
}

async fn add(cx: &Client) -> Outcome {
    let (admin, id) = (cx.admin().await?, format!("service{}", cx.serial()));
    let mut body = json!({ "client_id": id, "client_name": id, "client_secret": apps::SECRET });
    let route = api("POST clients", body.clone());
    let given = ClientOptions::take(&mut body)?;
    admin.request().send(admin.change(CreateClientWithOptions(new_client(&body)?, given), route)).await?;
    cx.issue(CLIENT_SECRET.of("", apps::SECRET).with(id));
    Ok(())
}

async fn delete(cx: &Client) -> Outcome {
    let (admin, secret) = (cx.admin().await?, cx.any_of(&CLIENT_SECRET)?);
    let id: &String = secret.details();
    let route = api(format!("DELETE clients/{id}"), Value::Null);
    admin.request().revokes([secret.scope()]).send(admin.change(DeleteClient { id: id.clone() }, route)).await
}
