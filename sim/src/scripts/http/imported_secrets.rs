//! A script for imported client secrets: the first use upgrades the hash, but never restores a revoked secret.

use super::imported_hashes::salted_sha256;
use super::*;
use crate::scripts::request::Request;

const IMPORTED_SECRET: &str = "the-secret-at-the-former-server";
const REIMPORTED_SECRET: &str = "the-secret-at-another-server";

/// What happens to an app on the other side of the partition, while it first uses its secret.
#[derive(Clone, Copy)]
enum ConcurrentChange {
    RotatesTwice,
    Rotates,
    Deletes,
    /// The app is deleted, and imported from another source with [`REIMPORTED_SECRET`].
    Reimports,
    /// The app uses its secret there too.
    Upgrades,
}

/// An imported app.
struct ImportedService {
    id: String,
    concurrent_change: ConcurrentChange,
    /// Whether the upgrade has a later timestamp than the concurrent change.
    upgrades_last: bool,
}

fn import_record(id: &str, secret: &str) -> Value {
    let profile = json!({ "client_name": id, "grant_types": ["client_credentials"] });
    json!({ "client_id": id, "profile": profile, "secret_hash": salted_sha256(secret, id), "everyone": true })
}

fn token_request(id: &str, secret: &str) -> Request {
    Request::default().with("grant_type", "client_credentials").with("client_id", id).with("client_secret", secret)
}

fn secret_credential(id: &str, secret: &str, kind: &str) -> Credential {
    let request = token_request(id, secret);
    Credential::new(format!("the {kind} secret of {id}"), move |probe, _| Ok(probe.issues_tokens(&request)))
}

impl HttpNode {
    /// Whether the token endpoint accepts a secret. Unlike a probe, this checks and upgrades a foreign hash.
    async fn accepts_secret(&self, id: &str, secret: &str) -> Result<bool> {
        let page = self.send(post_encoded("/token", token_request(id, secret).query())).await?;
        if page.status == 401 { Ok(false) } else { page.expect(200).map(|_| true) }
    }

    async fn use_imported_secret(&self, id: &str) -> Result<()> {
        ensure!(self.accepts_secret(id, IMPORTED_SECRET).await?, "the imported secret of {id} is rejected");
        Ok(())
    }

    async fn rotate_secret_of(&self, id: &str) -> Result<String> {
        let page = self.admin_api(Method::POST, &format!("clients/{id}/secret"), &Value::Null).await?;
        string_field(&page.json()?, "client_secret")
    }

    /// Makes the concurrent change. Returns the app's new secret, if it gets one.
    async fn change_concurrently(
        &self,
        ImportedService { id, concurrent_change: rival, .. }: &ImportedService,
    ) -> Result<Option<String>> {
        match rival {
            ConcurrentChange::RotatesTwice => {
                self.rotate_secret_of(id).await?;
                self.rotate_secret_of(id).await.map(Some)
            }
            ConcurrentChange::Rotates => self.rotate_secret_of(id).await.map(Some),
            ConcurrentChange::Deletes => self.delete(&format!("clients/{id}")).await.map(|()| None),
            ConcurrentChange::Reimports => {
                self.delete(&format!("clients/{id}")).await?;
                self.import(json!({ "source": id }), json!({ "apps": [import_record(id, REIMPORTED_SECRET)] }))
                    .await?
                    .json()?;
                Ok(Some(REIMPORTED_SECRET.to_owned()))
            }
            ConcurrentChange::Upgrades => self.use_imported_secret(id).await.map(|()| None),
        }
    }
}

impl ScriptRunner {
    /// Imported apps first use their secrets during a partition, before and after each kind of [`ConcurrentChange`] change.
    pub(crate) async fn upgrade_imported_secret(&mut self) -> Result<()> {
        if !self.replica.has_peer() {
            return self.skip(SINGLE_NODE);
        }
        let node = self.http()?.clone();
        let peer = node.next_node(1);
        let rivals = [
            ConcurrentChange::RotatesTwice,
            ConcurrentChange::Rotates,
            ConcurrentChange::Deletes,
            ConcurrentChange::Reimports,
            ConcurrentChange::Upgrades,
        ];
        let cases = [true, false].into_iter().flat_map(|upgrades_last| rivals.map(|rival| (rival, upgrades_last)));
        let service = |(number, (rival, upgrades_last))| ImportedService {
            id: node.unique_name(&format!("service{number}-")),
            concurrent_change: rival,
            upgrades_last,
        };
        let services: Vec<ImportedService> = cases.enumerate().map(service).collect();
        let apps: Vec<Value> = services.iter().map(|service| import_record(&service.id, IMPORTED_SECRET)).collect();
        node.import(json!({ "source": node.unique_name("services") }), json!({ "apps": apps })).await?.json()?;
        node.await_agreement().await;
        // Until the rounds of an earlier partition time out, a wrong secret gets 503, and retries use up its attempts.
        node.gateway.sleep(5_000).await;
        ensure!(
            !node.accepts_secret(&services[0].id, REIMPORTED_SECRET).await?,
            "an imported hash matches a wrong secret"
        );

        self.replica.isolate();
        let mut new_secrets = Vec::new();
        for service in &services {
            if !service.upgrades_last {
                node.use_imported_secret(&service.id).await?;
            }
            new_secrets.push((peer.change_concurrently(service).await?, peer.now_s()));
            if service.upgrades_last {
                node.use_imported_secret(&service.id).await?;
            }
        }
        node.rejoin().await;

        for (service, (new_secret, changed_s)) in services.iter().zip(new_secrets) {
            self.expect_secret_validity([&node, &peer], service, new_secret, changed_s).await?;
        }
        Ok(())
    }

    /// Checks an app's secrets after the partition, and records them in the ledger.
    async fn expect_secret_validity(
        &mut self,
        nodes: [&HttpNode; 2],
        ImportedService { id, concurrent_change: rival, .. }: &ImportedService,
        new_secret: Option<String>,
        changed_s: u64,
    ) -> Result<()> {
        let imported = secret_credential(id, IMPORTED_SECRET, "imported");
        let imported = match rival {
            ConcurrentChange::Upgrades => imported,
            // The previous secret stays valid for an hour.
            ConcurrentChange::Rotates => imported.expires_at(changed_s + HOUR_S),
            ConcurrentChange::RotatesTwice => imported.revoked_by(self.ledger.script_count, "it was rotated twice"),
            ConcurrentChange::Deletes | ConcurrentChange::Reimports => {
                imported.revoked_by(self.ledger.script_count, "the app was deleted")
            }
        };
        let number = self.track(imported)?;
        for node in nodes {
            match self.is_valid(number) {
                true => node.use_imported_secret(id).await?,
                false => ensure!(
                    !node.accepts_secret(id, IMPORTED_SECRET).await?,
                    "the revoked secret of {id} is accepted"
                ),
            }
        }
        let Some(secret) = new_secret else { return Ok(()) };
        ensure!(nodes[0].accepts_secret(id, &secret).await?, "a hash upgrade disabled the new secret of {id}");
        self.track(secret_credential(id, &secret, "new")).map(drop)
    }
}
