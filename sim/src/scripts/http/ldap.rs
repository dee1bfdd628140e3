//! A script for an LDAP app over real connections. It checks what the bind account and users can read, and that
//! revocations apply on every node.

use ldap3_proto::control::LdapControl;
use ldap3_proto::proto::{
    LdapBindCred, LdapBindRequest, LdapDerefAliases, LdapFilter, LdapMsg, LdapOp, LdapResultCode, LdapSearchRequest,
    LdapSearchScope,
};
use symbolon_core::admin::{
    ClientOptions, CreateClientWithOptions, DeleteClient, DeleteGroup, EditGroup, EndSessions, SetDenial,
    SetDisabled, new_client,
};
use symbolon_core::apps::ldap::{Bind, BindFault, ConfirmBind, Dn};
use symbolon_core::login::{CreateAppPassword, LogIn};

use super::roles::TEST_USER_PASSWORD;
use super::*;
use crate::client::LdapConnection;

/// The wrong passwords that a node allows for one user.
const MAX_GUESSES: usize = 10;

/// A temporary LDAP app that allows two of three users.
struct LdapFixture {
    node: HttpNode,
    id: String,
    secret: String,
    member: String,
    colleague: String,
    outsider: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RevocationCause {
    SignOut,
    Disabling,
    Denial,
}

pub(crate) fn user_dn(app: &str, user: &str) -> String {
    format!("uid={user},ou=people,dc={app},dc=symbolon")
}

pub(crate) fn bind_request(dn: String, password: &str) -> LdapMsg {
    let request = LdapBindRequest { version: 3, dn, cred: LdapBindCred::Simple(password.to_owned()) };
    LdapMsg { msgid: 1, op: LdapOp::BindRequest(request), ctrl: Vec::new() }
}

/// The result code, the DNs of the entries, and the paging cookie.
type Response = (LdapResultCode, Vec<String>, Vec<u8>);

pub(crate) async fn send_once(on: &LdapConnection, request: LdapMsg) -> Result<Response> {
    let (mut code, mut dns, mut next) = (LdapResultCode::Other, Vec::new(), Vec::new());
    for response in on.send(request).await? {
        match response.op {
            LdapOp::SearchResultEntry(entry) => dns.push(entry.dn),
            LdapOp::SearchResultDone(result) => code = result.code,
            LdapOp::BindResponse(response) => code = response.res.code,
            _ => bail!("an LDAP response has an unexpected type"),
        }
        if let [LdapControl::SimplePagedResults { cookie, .. }] = &response.ctrl[..] {
            next.clone_from(cookie);
        }
    }
    Ok((code, dns, next))
}

impl LdapFixture {
    fn connect(&self, node: usize) -> LdapConnection {
        self.node.gateway.connect_ldap(node)
    }

    /// Sends a request until the node is available.
    async fn send(&self, on: &LdapConnection, request: LdapMsg) -> Result<Response> {
        for _ in 0..RETRIES {
            let response = send_once(on, request.clone()).await?;
            if response.0 != LdapResultCode::Unavailable {
                return Ok(response);
            }
            self.node.gateway.sleep(RETRY_MS).await;
        }
        bail!("the LDAP server stays unavailable")
    }

    /// Tries a bind that must fail. It is not repeated, because each attempt may count as a guess.
    async fn accepts_bind(&self, on: &LdapConnection, user: &str, password: &str) -> Result<bool> {
        Ok(send_once(on, bind_request(user_dn(&self.id, user), password)).await?.0 == LdapResultCode::Success)
    }

    async fn connect_and_bind(&self, node: usize, dn: String, password: &str) -> Result<LdapConnection> {
        let connection = self.connect(node);
        let (code, ..) = self.send(&connection, bind_request(dn, password)).await?;
        ensure!(code == LdapResultCode::Success, "a valid LDAP bind is rejected");
        Ok(connection)
    }

    async fn bind_as_user(&self, node: usize, user: &str, password: &str) -> Result<LdapConnection> {
        self.connect_and_bind(node, user_dn(&self.id, user), password).await
    }

    async fn bind_as_service(&self, node: usize) -> Result<LdapConnection> {
        self.connect_and_bind(node, format!("cn=service,dc={},dc=symbolon", self.id), &self.secret).await
    }

    fn search_request(&self, ctrl: Vec<LdapControl>) -> LdapMsg {
        let request = LdapSearchRequest {
            base: format!("dc={},dc=symbolon", self.id),
            scope: LdapSearchScope::Subtree,
            aliases: LdapDerefAliases::Never,
            sizelimit: 0,
            timelimit: 0,
            typesonly: false,
            filter: LdapFilter::Equality("objectClass".into(), "inetOrgPerson".into()),
            attrs: Vec::new(),
        };
        LdapMsg { msgid: 200, op: LdapOp::SearchRequest(request), ctrl }
    }

    /// The DNs of the users that a connection can list; `None` if the search is refused.
    async fn list_user_dns(&self, on: &LdapConnection) -> Result<Option<Vec<String>>> {
        let (code, dns, _) = self.send(on, self.search_request(Vec::new())).await?;
        Ok((code == LdapResultCode::Success).then_some(dns))
    }

    fn user_dns(&self, users: &[&String]) -> Option<Vec<String>> {
        Some(users.iter().map(|user| user_dn(&self.id, user)).collect())
    }

    async fn check_read_access(&self) -> Result<()> {
        let (here, both) = (self.node.index, self.user_dns(&[&self.colleague, &self.member]));
        let service = self.bind_as_service(here).await?;
        ensure!(
            self.list_user_dns(&service).await? == both,
            "an LDAP app does not list exactly the users that it admits"
        );
        let page = |cookie| self.search_request(vec![LdapControl::SimplePagedResults { size: 1, cookie }]);
        let (_, first, cookie) = self.send(&service, page(Vec::new())).await?;
        let elsewhere = self.bind_as_service((here + 1) % self.node.gateway.node_count()).await?;
        let (_, second, _) = self.send(&elsewhere, page(cookie)).await?;
        ensure!(Some([first, second].concat()) == both, "a paged listing cannot continue on another node");

        for password in ["", "a guess", &self.secret] {
            let is_bound = self.accepts_bind(&service, &self.member, password).await?;
            ensure!(!is_bound, "an LDAP bind succeeds with an incorrect password");
            ensure!(
                self.list_user_dns(&service).await?.is_none(),
                "a connection keeps its identity after a failed bind"
            );
        }
        let is_bound = self.accepts_bind(&service, &self.outsider, TEST_USER_PASSWORD).await?;
        ensure!(!is_bound, "an LDAP bind bypasses the app's access rule");
        let own = self.bind_as_user(here, &self.member, TEST_USER_PASSWORD).await?;
        ensure!(
            self.list_user_dns(&own).await? == self.user_dns(&[&self.member]),
            "a user does not read exactly their own entry"
        );
        Ok(())
    }
}

impl ScriptRunner {
    pub(crate) async fn use_ldap(&mut self) -> Result<()> {
        let node = self.http()?.clone();
        let [id, member, colleague, outsider] =
            ["postbox", "member", "colleague", "outsider"].map(|prefix| node.unique_name(prefix));
        self.request(EditGroup { name: id.clone(), fields: json!({}) }).await?;
        node.add_test_user(&member, &[&id]).await?;
        node.add_test_user(&colleague, &[&id]).await?;
        node.add_test_user(&outsider, &[]).await?;
        let secret = self.create_ldap_app(&id, json!({ "for": [id] })).await?;
        let site = LdapFixture { node, id, secret, member, colleague, outsider };
        site.node.await_agreement().await;
        site.check_read_access().await?;
        for ending in [RevocationCause::SignOut, RevocationCause::Disabling, RevocationCause::Denial] {
            self.end_ldap_access(&site, ending).await.with_context(|| format!("after {ending:?}"))?;
        }
        self.guess_over_ldap(&site).await?;

        site.node.add_own_authenticator(&site.member).await?;
        let is_bound = site.accepts_bind(&site.connect(site.node.index), &site.member, TEST_USER_PASSWORD).await?;
        ensure!(!is_bound, "an LDAP bind bypasses the second factor");

        let service = site.bind_as_service(site.node.index).await?;
        self.request(DeleteClient { id: site.id.clone() }).await?;
        ensure!(site.list_user_dns(&service).await?.is_none(), "the bind account of a deleted app still searches");
        self.request(DeleteGroup { name: site.id.clone() }).await?;
        self.track_ldap_password(&site.node.unique_name("contacts")).await
    }

    /// Returns the app's secret.
    async fn create_ldap_app(&self, id: &str, rule: Value) -> Result<String> {
        let client = new_client(&json!({ "client_name": id, "ldap": true }))?;
        let created = self
            .request(CreateClientWithOptions(client, ClientOptions { id: Some(id.to_owned()), rule, secret: None }))
            .await?;
        Ok(created.secret.context("an LDAP app has no secret")?.to_string())
    }

    async fn sign_in_for_app_password(&self, site: &LdapFixture, user: &str) -> Result<String> {
        let passed =
            self.request(LogIn { username: user.to_owned(), password: TEST_USER_PASSWORD.to_owned().into() }).await?;
        let session = passed.signed_in().context("a second factor is required, but the user has none")?.session;
        let name = format!("phone-{}", self.probe().unique_string());
        let created =
            self.request(CreateAppPassword { session, client: site.id.clone(), name, lifetime: None }).await?;
        Ok(created.password.to_string())
    }

    /// Each ending closes the user's open connections on every node, and refuses their app password.
    async fn end_ldap_access(&self, site: &LdapFixture, ending: RevocationCause) -> Result<()> {
        let (user, nodes) = (&site.member, 0..site.node.gateway.node_count());
        let app_password = self.sign_in_for_app_password(site, user).await?;
        site.node.await_agreement().await;
        let mut open = Vec::new();
        for node in nodes.clone() {
            for password in [TEST_USER_PASSWORD, &app_password] {
                open.push(site.bind_as_user(node, user, password).await?);
            }
        }
        let set = async |is_set: bool| match ending {
            RevocationCause::SignOut => self.request(EndSessions { user: user.clone() }).await,
            RevocationCause::Disabling => self.request(SetDisabled { name: user.clone(), disabled: is_set }).await,
            RevocationCause::Denial => {
                let (user, client) = (user.clone(), site.id.clone());
                self.request(SetDenial { user, client, denied: is_set, by: "operator".into() }).await
            }
        };
        set(true).await?;
        site.node.await_agreement().await;
        for connection in &open {
            ensure!(site.list_user_dns(connection).await?.is_none(), "an open LDAP connection keeps its access");
        }
        for node in nodes {
            let connection = site.connect(node);
            ensure!(
                !site.accepts_bind(&connection, user, &app_password).await?,
                "a revoked app password still binds"
            );
            if ending != RevocationCause::SignOut {
                ensure!(
                    !site.accepts_bind(&connection, user, TEST_USER_PASSWORD).await?,
                    "a blocked user still binds"
                );
                let listed = site.list_user_dns(&site.bind_as_service(node).await?).await?;
                ensure!(listed == site.user_dns(&[&site.colleague]), "an LDAP app still lists a blocked user");
            }
        }
        if ending == RevocationCause::SignOut { Ok(()) } else { set(false).await }
    }

    /// Failed binds block further guesses, but neither the sign-in page nor an app password.
    async fn guess_over_ldap(&self, site: &LdapFixture) -> Result<()> {
        let (here, user) = (site.node.index, &site.colleague);
        site.node.await_agreement().await;
        let connection = site.connect(here);
        for _ in 0..MAX_GUESSES {
            let is_bound = site.accepts_bind(&connection, &user.to_uppercase(), "a guess").await?;
            ensure!(!is_bound, "an LDAP bind succeeds with an incorrect password");
        }
        let is_bound = site.accepts_bind(&connection, user, TEST_USER_PASSWORD).await?;
        ensure!(!is_bound, "a password is still checked after ten failed LDAP binds");
        let app_password = self.sign_in_for_app_password(site, user).await.context("after failed LDAP binds")?;
        site.bind_as_user(here, user, &app_password)
            .await
            .map(drop)
            .context("an app password after failed LDAP binds")
    }

    /// Records the user's password for an LDAP app in the ledger, so that later scripts present it.
    async fn track_ldap_password(&mut self, app: &str) -> Result<()> {
        self.create_ldap_app(app, json!({})).await?;
        let (who, password) = (self.who, self.account().password.clone());
        let dn = Dn::parse(&user_dn(app, &self.name())).context("a DN is invalid")?;
        let credential = Credential::new(format!("{who}'s password over LDAP"), move |probe, ledger| {
            let bound = probe.evaluate(Bind { dn: dn.clone(), password: password.clone().into() });
            let bound = bound.and_then(|unconfirmed| probe.evaluate(ConfirmBind(unconfirmed)));
            let has_factor = ledger.users.get(&who).is_some_and(|account| account.authenticator.is_some());
            if !has_factor && !ledger.requires_two_factors && !matches!(bound, Err(BindFault::Unavailable)) {
                return Ok(bound.is_ok());
            }
            ensure!(bound.is_err(), "an LDAP bind bypasses the second factor");
            Ok(probe.log_in(who, &password).is_some())
        });
        self.track(
            credential
                .revoked_with([Dependency::Password(who), Dependency::Account(who)])
                .requires(Precondition::Enabled(who)),
        )
        .map(drop)
    }
}
