//! A script for imported password hashes: a sign-in upgrades the hash, but never restores a previous password.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest, Sha256};
use symbolon_core::admin::DeleteUser;
use symbolon_core::login::{FirstFactorResult, LogIn};

use super::*;
use crate::scripts::accounts::{new_password, new_user};

fn login_request(name: &str, password: &str) -> LogIn {
    LogIn { username: name.to_owned(), password: password.to_owned().into() }
}

/// The hash that an LDAP server would export.
pub(crate) fn salted_sha256(password: &str, salt: &str) -> String {
    let digest = Sha256::digest(format!("{password}{salt}"));
    format!("{{SSHA256}}{}", STANDARD.encode([digest.as_slice(), salt.as_bytes()].concat()))
}

impl ScriptRunner {
    /// Three imported users first sign in during a partition. On the other side, the first gets a new password, the
    /// second is deleted and created again, and the third signs in too.
    pub(crate) async fn upgrade_imported_hash(&mut self) -> Result<()> {
        if !self.replica.has_peer() {
            return self.skip(SINGLE_NODE);
        }
        let names = ["changed", "replaced", "kept"].map(|prefix| format!("{prefix}{}", self.ledger.script_count));
        let [changed, replaced, kept] = &names;
        let (old, new) = (self.probe().unique_string(), self.probe().unique_string());
        let users = names.each_ref().map(|name| json!({ "name": name, "password_hash": salted_sha256(&old, name) }));
        let body = json!({ "options": { "source": "ldif" }, "records": { "users": users } });
        let page = self.http()?.admin_api(Method::POST, "import", &body).await?;
        ensure!(page.is_success(), "a valid import is rejected: {}", page.summary());
        self.replica.await_agreement().await;
        ensure!(self.probe().log_in(kept, &new).is_none(), "an imported hash matches a wrong password");

        self.replica.isolate();
        // Either write may have the later timestamp.
        let signs_in_first = self.once_in(2);
        if signs_in_first {
            self.request(login_request(changed, &old)).await?;
        }
        self.replica.spawn_at_peer(new_password(changed.clone(), &new));
        self.replica.spawn_at_peer(DeleteUser { name: replaced.clone() });
        self.replica.spawn_at_peer(new_user(replaced, &new, json!({})));
        self.replica.spawn_at_peer(login_request(kept, &old));
        let passed = self.request(login_request(kept, &old)).await?;
        self.request(login_request(replaced, &old)).await?;
        if !signs_in_first {
            self.request(login_request(changed, &old)).await?;
        }
        self.replica.rejoin().await;

        if let FirstFactorResult::In(logged_in) = passed {
            ensure!(self.probe().accepts_cookie(&logged_in.cookie), "upgrading the hash of {kept} ended a session");
        }
        for (name, valid, invalid) in [(changed, &new, &old), (replaced, &new, &old), (kept, &old, &new)] {
            let probe = self.probe();
            ensure!(probe.log_in(name, invalid).is_none(), "a hash upgrade revived a former password of {name}");
            ensure!(probe.log_in(name, valid).is_some(), "a hash upgrade disabled the current password of {name}");
        }
        // Every later script checks the first user again, on any node.
        let name = changed.clone();
        let credential = Credential::new(format!("{name}'s new password"), move |probe, _| {
            ensure!(probe.log_in(&name, &old).is_none(), "a hash upgrade revived a former password of {name}");
            Ok(probe.log_in(&name, &new).is_some())
        });
        self.track(credential).map(drop)
    }
}
