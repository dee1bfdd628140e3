//! Workload operations in which an import races with the first sign-ins of directory users.
//!
//! In every order, each account must end up with one user, who has the imported factor and `sub`, and none of the
//! sessions that the password alone opened.

use symbolon_core::admin::import::{Import, Options, Records, TotpRecord, UserRecord};
use symbolon_core::request::DirectoryQuery;

use super::admin::Response;
use super::sessions::{Browser, SignInProgress, enter_password};
use super::*;
use crate::environment::directory::{DIRECTORY_PASSWORD, MIGRATED_USERS, directory_response};

const SOURCE: &str = "authelia-ldap";
const TOTP_SECRET: &[u8; 20] = b"12345678901234567890";

pub(super) const OPERATIONS: &[Operation] = &[
    operation("import-directory-user", 2, "the operator imports a directory user", |cx| Box::pin(import_user(cx))),
    operation("migrated-sign-in", 4, "a migrating directory user signs in", |cx| Box::pin(sign_in(cx))),
];

fn former_subject(user: &str) -> String {
    format!("former-{user}")
}

async fn import_user(cx: &Client) -> Outcome {
    let user = cx.choose(MIGRATED_USERS);
    cx.retitle(format!("the operator imports the directory user {user} with a second factor"));
    let admin = cx.admin().await?;

    let secret = data_encoding::BASE32_NOPAD.encode(TOTP_SECRET);
    let totp = json!({ "secret": secret, "algorithm": "SHA1", "digits": 6, "period": 30 });
    let body = json!({
        "options": { "source": SOURCE, "directory": true },
        "records": { "users": [{ "name": user, "sub": former_subject(user), "totp": totp }] },
    });
    let record = UserRecord {
        name: user.into(),
        sub: Some(former_subject(user)),
        totp: Some(TotpRecord { secret: secret.into(), algorithm: "SHA1".into(), digits: 6, period_s: 30 }),
        directory_account: Some(directory_response(&DirectoryQuery::Named { username: user.into() })),
        ..UserRecord::default()
    };
    let import = Import {
        options: Options { source: SOURCE.into(), directory: true, ..Options::default() },
        records: Records { users: vec![record], ..Records::default() },
        is_partial: false,
    };

    let send = async {
        let has_changes = match admin.call(|_| import, api_route("POST import", body)).await? {
            Response::Core(report) => report.has_changes,
            Response::Http(report) => report["has_changes"] == true,
        };
        refuse_unless(has_changes, "the user was imported before")
    };
    let request = admin.request().needs(!has_factor(user)).sets(exists(user), true).sets(has_factor(user), true);
    request.revokes(sign_out_scopes(user)).send(send).await
}

async fn sign_in(cx: &Client) -> Outcome {
    let user = cx.choose(MIGRATED_USERS);
    cx.retitle(format!("the directory user {user} enters their password"));

    let browser = Browser { is_present: true, ..Browser::default() };
    let request = cx.request().sets(exists(user), true);
    match request.send(enter_password(cx, user, DIRECTORY_PASSWORD, &browser)).await? {
        SignInProgress::Session(cookie) => {
            cx.response_implies(!has_factor(user), "the directory password alone opens a session");
            cx.issue_session(user, &cookie, &browser, false);
        }
        SignInProgress::Ticket(_) => cx.response_implies(has_factor(user), "a second factor is demanded"),
    }

    let view = cx.snapshot().view;
    let subject = view.user(user).map(|found| view.public_subject(user, found.sub));
    if subject != Some(former_subject(user)) || view.totp_secret(user) != Some(TOTP_SECRET) {
        cx.response_implies(!has_factor(user), "the user lacks the imported sub or TOTP secret");
    }
    verify(view.user(&format!("{user}-2")).is_none(), "one directory account has two users")
}
