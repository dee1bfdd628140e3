//! Scripts that change replicated settings through the admin API: saving, concurrent edits and removing a provider.

use symbolon_core::login::{ExternalIdentity, LogInFromUpstream, OpenSession};

use super::*;

/// The beginning of every secret in the settings. No response may contain it.
pub(super) const SECRET: &str = "write-only-secret";
/// A pause that orders two writes, whatever the nodes' clock errors are.
const WRITE_ORDERING_PAUSE_MS: u64 = 200;

/// The secret that belongs to a host. The host names it, so that a secret at the wrong host is recognizable.
fn secret_for_host(host: &str) -> String {
    format!("{SECRET} of {host}")
}

fn mail_settings(host: &str) -> Value {
    json!({
        "server": format!("smtps://{host}"),
        "from": "login@example.org",
        "user": "login",
        "password": secret_for_host(host),
    })
}

fn provider_settings(host: &str) -> Value {
    json!({
        "issuer": format!("https://{host}"),
        "client_id": "symbolon",
        "client_secret": secret_for_host(host),
        "new_users": true,
    })
}

/// An administrator who has just signed in, with access to every node.
struct Administrator {
    /// All nodes, starting with the script's own.
    nodes: Vec<HttpNode>,
    browser: Browser,
}

impl Administrator {
    async fn sign_in_at(node: &HttpNode) -> Result<Administrator> {
        let count = node.gateway.node_count();
        let nodes = (0..count).map(|offset| HttpNode { index: (node.index + offset) % count, ..node.clone() });
        let running = nodes.filter(|node| node.gateway.view(node.index).is_some());
        let admin = Administrator { nodes: running.collect(), browser: node.console_browser().await? };
        node.await_agreement().await;
        Ok(admin)
    }

    async fn call(&self, node: usize, method: Method, path: &str, body: &Value) -> Result<Page> {
        let request = with_json(method, &format!("/api/admin/{path}"), body);
        self.nodes[node].browse(&mut self.browser.clone(), request).await
    }

    async fn write(&self, node: usize, method: Method, section: &str, values: Value) -> Result<Page> {
        self.call(node, method, &format!("settings/{section}"), &json!({ "values": values })).await
    }

    async fn read(&self, node: usize, section: &str) -> Result<Page> {
        self.call(node, Method::GET, &format!("settings/{section}"), &Value::Null).await
    }

    async fn remove(&self, node: usize, section: &str) -> Result<()> {
        self.call(node, Method::DELETE, &format!("settings/{section}"), &Value::Null).await?.json().map(drop)
    }

    /// Waits until the nodes agree, and returns the values of a section, which must be the same on all of them.
    async fn converged_section(&self, section: &str) -> Result<Value> {
        self.nodes[0].rejoin().await;
        let mut all = Vec::new();
        for node in 0..self.nodes.len() {
            let page = self.read(node, section).await?;
            all.push(if page.status == 404 { Value::Null } else { page.json()?["values"].take() });
        }
        ensure!(all.iter().all(|values| *values == all[0]), "the nodes apply different values of {section}: {all:?}");
        Ok(all.swap_remove(0))
    }

    /// Isolates the script's node. Returns the two sides in random order.
    fn partition(&self) -> [usize; 2] {
        let node = &self.nodes[0];
        node.gateway.set_links(node.choose(&[PeerLinks::Cut, PeerLinks::Delayed]));
        node.choose(&[[0, 1], [1, 0]])
    }

    /// Requires that every node sends mail through this host, and has never used a password with another host.
    async fn expect_mail_at(&self, host: &str) -> Result<()> {
        let values = self.converged_section("mail").await?;
        ensure!(values["server"] == format!("smtps://{host}"), "the mail server is {values}, expected {host}");
        for (index, node) in self.nodes.iter().enumerate() {
            self.call(index, Method::POST, "mail/test", &json!({ "to": "reader@example.org" })).await?.json()?;
            node.take_mails();
            let accounts = node.gateway.external_services(node.index).mail_accounts();
            for (used, password) in &accounts {
                ensure!(*password == secret_for_host(used), "a node uses another server's password for {used}");
            }
            let last = accounts.last().map(|(used, _)| used.as_str());
            ensure!(last == Some(host), "a node uses the mail server {last:?}, expected {host}");
        }
        Ok(())
    }

    /// Sends changes that must be refused by a save and by a test alike.
    async fn expect_refusals(&self, section: &str, changes: &[(&str, Value)]) -> Result<()> {
        let before = self.converged_section(section).await?;
        for (flaw, values) in changes {
            for (method, path) in [(Method::PATCH, section.to_owned()), (Method::POST, format!("{section}/test"))] {
                let page =
                    self.write(self.nodes[0].random_below(self.nodes.len()), method, &path, values.clone()).await?;
                page.expect(400).with_context(|| format!("changing {section} {flaw}"))?;
            }
        }
        ensure!(self.converged_section(section).await? == before, "a refused change altered {section}");
        Ok(())
    }

    /// Signs in through a provider at this node, and returns the session cookie.
    async fn sign_in(&self, node: usize, provider: &str) -> Result<String> {
        let claims = [("preferred_username".to_owned(), json!(provider))].into_iter().collect();
        let who = ExternalIdentity { upstream: provider.into(), subject: "1".into(), claims, authenticated: None };
        let passed = self.nodes[node].request(LogInFromUpstream(who)).await?;
        let passed = passed.context("a sign-in through a saved provider is rejected")?;
        Ok(passed.signed_in().context("a user without a second factor is asked for one")?.cookie.to_string())
    }

    /// The number of nodes that accept a session cookie.
    fn count_accepting_nodes(&self, cookie: &str) -> usize {
        let accepts =
            |node: &&HttpNode| node.probe().evaluate(OpenSession { cookie: cookie.to_owned().into() }).is_ok();
        self.nodes.iter().filter(accepts).count()
    }
}

impl ScriptRunner {
    /// Saves a mail server, which must apply on every node until the next one is saved, also across restarts.
    pub(crate) async fn save_settings(&mut self) -> Result<()> {
        let node = self.http()?.clone();
        let admin = Administrator::sign_in_at(&node).await?;
        if let Some(earlier) = &self.ledger.mail_host {
            admin.expect_mail_at(earlier).await.context("checking the settings of an earlier operation")?;
        }
        let host = format!("{}.example", node.unique_name("mail"));
        admin.write(0, Method::PUT, "mail", mail_settings(&host)).await?.json()?;
        let refused = [
            ("to an invalid value", json!({ "from": "not an address" })),
            ("with an unknown key", json!({ "password_file": "mail.password" })),
            ("to another host without the password", json!({ "server": "smtps://evil.example" })),
            ("to another port without the password", json!({ "server": format!("smtps://{host}:2465") })),
            ("to another account without the password", json!({ "user": "other" })),
        ];
        admin.expect_refusals("mail", &refused).await?;
        admin.expect_mail_at(&host).await?;
        let tested = admin.write(0, Method::POST, "mail/test", json!({})).await?.json()?;
        let results = tested["nodes"].as_array().map_or(0, Vec::len);
        ensure!(results == node.gateway.node_count(), "a test has results for {results} nodes: {tested}");
        ensure!(tested["nodes"][0]["status"] == "passed", "a test of valid settings fails: {tested}");
        // Every response is checked for secrets.
        for path in ["settings", "audit"] {
            admin.call(0, Method::GET, path, &Value::Null).await?.json()?;
        }
        self.ledger.mail_host = Some(host);
        Ok(())
    }

    /// Two sides of a partition save different mail servers, and different trust settings of one provider. The later
    /// provider settings are the laxer ones.
    pub(crate) async fn settings_conflict(&mut self) -> Result<()> {
        let node = self.http()?.clone();
        let admin = Administrator::sign_in_at(&node).await?;
        if admin.nodes.len() < 2 {
            return self.skip("it requires an administrator's session on two nodes");
        }
        let name = node.unique_name("idp");
        let (section, hosts) = (format!("upstream.{name}"), ["a", "b"].map(|side| format!("{side}.{name}.example")));
        admin.write(0, Method::PUT, &section, provider_settings(&format!("{name}.example"))).await?.json()?;
        let strict = json!({
            "new_users": false, "trust_email": false, "pkce": true, "groups": ["it = wiki"],
            "allowed_groups": ["staff"],
        });
        let lax = json!({
            "trust_email": true,
            "pkce": false,
            "groups": ["it = wiki", "all = admins"],
            "allowed_groups": ["staff", "guests"],
        });
        admin.write(0, Method::PATCH, &section, lax).await?.json()?;
        admin.converged_section(&section).await?;
        for ((side, host), trust) in
            admin.partition().into_iter().zip(&hosts).zip([&strict, &json!({ "title": "Edited" })])
        {
            admin.write(side, Method::PUT, "mail", mail_settings(host)).await?.json()?;
            admin.write(side, Method::PATCH, &section, trust.clone()).await?.json()?;
            node.gateway.sleep(WRITE_ORDERING_PAUSE_MS).await;
        }
        let merged = admin.converged_section(&section).await?;
        let is_strict = ["new_users", "groups", "allowed_groups"].iter().all(|key| merged[key] == strict[key]);
        ensure!(
            is_strict && merged["trust_email"] != true && merged["pkce"] != false,
            "concurrent edits of a provider result in settings that one side did not allow: {merged}"
        );
        let mail = admin.converged_section("mail").await?;
        let winner = hosts.into_iter().find(|host| mail["server"] == format!("smtps://{host}"));
        let winner = winner.with_context(|| format!("concurrent edits result in a third mail server: {mail}"))?;
        admin.expect_mail_at(&winner).await?;
        self.ledger.mail_host = Some(winner);
        admin.remove(0, &section).await
    }

    /// Removes a provider while the other side of a partition edits it and signs its user in.
    pub(crate) async fn remove_provider(&mut self) -> Result<()> {
        let node = self.http()?.clone();
        let admin = Administrator::sign_in_at(&node).await?;
        let name = node.unique_name("idp");
        let section = format!("upstream.{name}");
        admin.write(0, Method::PUT, &section, provider_settings(&format!("{name}.example"))).await?.json()?;
        let refused = [("to another issuer without the secret", json!({ "issuer": "https://evil.example" }))];
        admin.expect_refusals(&section, &refused).await?;
        let mut cookies = vec![admin.sign_in(admin.nodes.len() - 1, &name).await?];
        node.await_agreement().await;
        ensure!(
            admin.count_accepting_nodes(&cookies[0]) == admin.nodes.len(),
            "a node rejects the session of a provider's user"
        );
        if admin.nodes.len() > 1 {
            let [removing, editing] = admin.partition();
            admin.remove(removing, &section).await?;
            node.gateway.sleep(WRITE_ORDERING_PAUSE_MS).await;
            admin.write(editing, Method::PATCH, &section, json!({ "title": "Edited" })).await?.json()?;
            cookies.push(admin.sign_in(editing, &name).await?);
        } else {
            admin.remove(0, &section).await?;
        }
        ensure!(admin.converged_section(&section).await?.is_null(), "a concurrent edit restored a removed provider");
        ensure!(
            cookies.iter().all(|cookie| admin.count_accepting_nodes(cookie) == 0),
            "a session from a removed provider is still accepted"
        );
        ensure!(admin.sign_in(0, &name).await.is_err(), "a user signed in through a removed provider");
        Ok(())
    }
}
