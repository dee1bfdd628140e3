//! Workload operations in which an LDAP app checks passwords and lists users over long-lived connections.

use std::sync::atomic::{AtomicBool, Ordering};

use ldap3_proto::proto::*;
use symbolon_core::apps::ldap::{Bind, Binding, ConfirmBind, Dn};

use super::app_passwords::APP_PASSWORD;
use super::sessions::PASSWORD;
use super::*;
use crate::client::LdapConnection;
use crate::client::ldap::{self, send_once, user_dn};

pub(super) const OPERATIONS: &[Operation] = &[
    operation("ldap-bind", 3, "USER binds to APP over LDAP", |cx| Box::pin(connect(cx)))
        .routine()
        .for_users(USERS)
        .for_apps(&[MAIL]),
    operation("ldap-search", 3, "APP lists its users over LDAP", |cx| Box::pin(list_users(cx)))
        .routine()
        .for_apps(&[MAIL])
        .over_http(),
];

pub(super) const SEQUENCE_OPERATIONS: &[Operation] =
    &[operation("ldap-reuse", 0, "USER uses an open LDAP connection", |cx| {
        Box::pin(async { cx.present(&cx.latest_issued(&CONNECTION, |it| it.user == cx.user)?).await })
    })
    .for_users(USERS)];

/// Filters that match every user.
const FILTERS: [&str; 6] = [
    "(objectClass=inetOrgPerson)",
    "(uid=*)",
    "(&(objectClass=person)(!(uid=unknown)))",
    "(|(uid=j*n*)(uid=*t)(uid=DESK)(uid=e*)(mail=*@example.org))",
    "(|(uid=jan)(uid=jana)(uid=root)(uid=desk)(uid=guest)(uid=employee)(mail=jan@example.org))",
    "(|(memberOf=\"cn=staff,ou=groups,dc=mail,dc=symbolon\")(!(memberOf=\"cn=staff,ou=groups,dc=mail,dc=symbolon\")))",
];

static CONNECTION: CredentialType = CredentialType::new("LDAP connection", CredentialKind::LdapBinding, |cx, it| {
    Box::pin(reuse_connection(cx, it.details()))
});

pub(super) enum BoundConnection {
    Core(Binding),
    Socket { connection: LdapConnection, node: usize, was_rejected: AtomicBool },
}

/// Sends a request, and returns the DNs in its response.
async fn send(connection: &LdapConnection, request: LdapMsg) -> Outcome<Vec<String>> {
    let (code, dns, _) =
        send_once(connection, request).await.map_err(|error| OperationError::Inconclusive(error.to_string()))?;
    require_success(code).map(|()| dns)
}

fn require_success(code: LdapResultCode) -> Outcome {
    match code {
        LdapResultCode::Success => Ok(()),
        LdapResultCode::Unavailable => Err(OperationError::Unavailable("LDAP result 52".into())),
        LdapResultCode::Busy | LdapResultCode::UnwillingToPerform => {
            Err(OperationError::Inconclusive(variant_in_words(code)))
        }
        _ => Err(OperationError::Refused(variant_in_words(code))),
    }
}

fn search_request(filter: &str, attributes: &[&str]) -> Outcome<LdapMsg> {
    let request = LdapSearchRequest {
        base: format!("dc={MAIL},dc=symbolon"),
        scope: LdapSearchScope::Subtree,
        aliases: LdapDerefAliases::Never,
        sizelimit: 0,
        timelimit: 0,
        typesonly: false,
        filter: ldap3_proto::parse_ldap_filter_str(filter)?,
        attrs: attributes.iter().map(|name| (*name).to_owned()).collect(),
    };
    Ok(LdapMsg { msgid: 2, op: LdapOp::SearchRequest(request), ctrl: Vec::new() })
}

pub(super) async fn bind(cx: &Client, credential: &Credential) -> Outcome<BoundConnection> {
    let dn = user_dn(MAIL, credential.user);
    if cx.is_http() {
        let connection = cx.gateway().connect_ldap(cx.node);
        return send(&connection, ldap::bind_request(dn, &credential.secret))
            .await
            .map(|_| BoundConnection::Socket { connection, node: cx.node, was_rejected: false.into() });
    }
    let bind = Bind { dn: Dn::parse(&dn).expect("a valid DN"), password: credential.secret.clone().into() };
    cx.try_execute(ConfirmBind(cx.try_execute(bind).await?)).await.map(BoundConnection::Core)
}

async fn reuse_connection(cx: &Client, bound: &BoundConnection) -> Outcome {
    match bound {
        BoundConnection::Core(binding) => {
            binding.recheck(&cx.snapshot().view, cx.now().wall).map(drop).map_err(|it| it.to_operation_error())
        }
        BoundConnection::Socket { connection, node, was_rejected } if cx.is_http() && *node == cx.node => {
            match use_socket(cx, connection).await {
                // A connection that was rejected during a suspension stays anonymous.
                Err(OperationError::Refused(why)) if was_rejected.swap(true, Ordering::Relaxed) => {
                    Err(OperationError::Inconclusive(why))
                }
                outcome => outcome,
            }
        }
        BoundConnection::Socket { .. } => {
            Err(OperationError::Inconclusive("the connection is to another node".into()))
        }
    }
}

async fn use_socket(cx: &Client, connection: &LdapConnection) -> Outcome {
    if !cx.one_in(2) {
        let dns = send(connection, search_request(FILTERS[0], &[])?).await?;
        return refuse_unless(!dns.is_empty(), "the user's entry is hidden");
    }
    let request = LdapMsg { msgid: 2, op: LdapOp::ExtendedRequest(LdapWhoamiRequest {}.into()), ctrl: Vec::new() };
    let mut replies =
        connection.send(request).await.map_err(|error| OperationError::Inconclusive(error.to_string()))?;
    let Some(LdapOp::ExtendedResponse(response)) = replies.pop().map(|reply| reply.op) else {
        return Err(OperationError::Inconclusive("the connection is closed".into()));
    };
    require_success(response.res.code)?;
    refuse_unless(response.value.is_some_and(|name| !name.is_empty()), "the connection is anonymous")
}

async fn connect(cx: &Client) -> Outcome {
    let user = cx.user;
    let (credential, condition) = match cx.latest_usable(&APP_PASSWORD, user) {
        Ok(password) => (password.clone(), Condition::from(password.app == MAIL)),
        Err(_) => (cx.latest_usable(&PASSWORD, user)?, exists(MAIL) & !has_factor(user) & may_use(user, MAIL, false)),
    };
    why::compare_bind(cx, &credential)?;
    let bound = cx.request_with(&credential).needs(condition).send(bind(cx, &credential)).await?;
    // "Every operation checks access again."
    let has_access = match credential.of.name == APP_PASSWORD.name {
        true => Condition::Valid(credential.clone()),
        false => may_use(user, MAIL, false),
    };
    let connection = CONNECTION.issued_to(user, "").with_details(bound).for_app(MAIL, true).requires(has_access);
    cx.record_issued(connection.revoked_with(credential.scopes.clone()));
    Ok(())
}

async fn list_users(cx: &Client) -> Outcome {
    let request = search_request(cx.choose(&FILTERS), cx.choose(&[&[][..], &["*", "+"], &["uid", "memberOf"]]))?;
    let exchange = async {
        let connection = cx.gateway().connect_ldap(cx.node);
        send(&connection, ldap::bind_request(format!("cn=service,dc={MAIL},dc=symbolon"), app_profiles::SECRET))
            .await?;
        send(&connection, request).await
    };
    let dns = cx.request().needs(exists(MAIL)).send(exchange).await?;
    for user in USERS {
        let (is_listed, is_admitted) =
            (dns.contains(&user_dn(MAIL, user)), is_active(user) & !is_locked(user) & has_app_access(user, MAIL));
        cx.response_implies(
            is_admitted.equals(is_listed),
            format!("{user} is {}", if is_listed { "listed" } else { "missing" }),
        );
    }
    Ok(())
}
