//! Builds the client profile of an LDAP app, and the connection settings to enter in that app.

use serde_json::{Map, Value};
use symbolon_core::apps::ldap::{DnBuilder, TreePosition};

use super::{ConnectedApp, NewApp, ProtocolSetup, SettingsFormat, file_setting};
use crate::FilledSetting;
use crate::quote::{QuoteContext, Syntax};

/// Where the settings expect the certificate of a private CA.
const CA_FILE: &str = "/etc/ssl/symbolon-ca.pem";
/// Where Debian and Alpine keep the public CAs. OpenLDAP's library trusts none unless it is given a file.
const SYSTEM_CA_FILE: &str = "/etc/ssl/certs/ca-certificates.crt";
/// The stand-in for the URLs while no node serves LDAP.
const URL_PLACEHOLDER: &str = "ldaps://NODE:6636";
const NO_LISTENER_NOTE: &str = "No node serves LDAP yet. Set ldap.listen on each node and restart it.";
const USER_FILTER: &str = "(objectClass=inetOrgPerson)";
const GROUP_FILTER: &str = "(objectClass=groupOfNames)";

pub(super) struct LdapSetup;

impl ProtocolSetup for LdapSetup {
    fn profile(&self, app: NewApp<'_>) -> Result<Map<String, Value>, String> {
        match app.addresses.is_empty() {
            true => Ok(app.fields),
            false => Err("an LDAP app has no address: omit it".to_owned()),
        }
    }

    fn formats(&self) -> &'static [SettingsFormat] {
        &[
            SettingsFormat { name: "generic", title: "Generic" },
            SettingsFormat { name: "dovecot", title: "Dovecot 2.3" },
            SettingsFormat { name: "dovecot-2.4", title: "Dovecot 2.4" },
            SettingsFormat { name: "gitea", title: "Gitea" },
            SettingsFormat { name: "ldapsearch", title: "ldapsearch" },
        ]
    }

    fn settings(&self, connection: &ConnectedApp<'_>, format: &str) -> Result<Vec<FilledSetting>, String> {
        let server = LdapParameters::from_connection(connection);
        let mut settings = match format {
            "dovecot" => server.dovecot_2_3_settings(),
            "dovecot-2.4" => vec![server.dovecot_2_4_settings()],
            "gitea" => vec![server.gitea_settings()],
            "ldapsearch" => vec![server.ldapsearch_command()],
            _ => vec![server.generic_settings()],
        };
        // Gitea trusts only the system's CAs.
        let ca_file = if format == "gitea" { "/etc/ssl/certs/symbolon-ca.pem" } else { CA_FILE };
        settings.extend(connection.ca.map(|pem| file_setting(ca_file, Syntax::Text, pem.to_owned())));
        // The certificate depends on the node's name and on whether the client sends it, so the app must trust both CAs.
        if connection.ca.is_some() && connection.facts.contains_key("acme") && format != "gitea" {
            settings.push(file_setting("Shell", Syntax::Sh, format!("cat {SYSTEM_CA_FILE} >> {CA_FILE}\n")));
        }
        Ok(settings)
    }

    fn prerequisite(&self, connection: &ConnectedApp<'_>) -> Option<&'static str> {
        server_urls(connection).is_empty().then_some(NO_LISTENER_NOTE)
    }

    fn notes(&self, connection: &ConnectedApp<'_>, format: &str) -> Vec<String> {
        let notes = [
            (server_urls(connection).is_empty(), NO_LISTENER_NOTE),
            (format == "dovecot", "These files are for Dovecot 2.3. For later versions, use the format dovecot-2.4."),
            (true, "Users with a second factor must create an app password on their account page."),
            (
                format == "gitea",
                "Gitea connects to one host only. For failover, use a DNS name or a load balancer for all nodes.",
            ),
        ];
        notes.into_iter().filter(|(applies, _)| *applies).map(|(_, note)| note.to_owned()).collect()
    }
}

fn server_urls<'a>(connection: &ConnectedApp<'a>) -> Vec<&'a str> {
    connection.facts.get("urls").map(|urls| urls.split_whitespace().collect()).unwrap_or_default()
}

fn shell_quote(word: &str) -> String {
    Syntax::Sh.quote(word, QuoteContext::Nothing)
}

fn dovecot_string(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""))
}

/// What every format needs.
struct LdapParameters<'a> {
    /// At least one URL. All have the same scheme, because apps have one TLS setting for all servers.
    urls: Vec<&'a str>,
    uses_starttls: bool,
    names: DnBuilder,
    secret: &'a str,
    ca_file: &'static str,
}

impl<'a> LdapParameters<'a> {
    fn from_connection(connection: &ConnectedApp<'a>) -> LdapParameters<'a> {
        let (implicit, starttls): (Vec<_>, Vec<_>) =
            server_urls(connection).into_iter().partition(|url| url.starts_with("ldaps:"));
        let uses_starttls = implicit.is_empty() && !starttls.is_empty();
        LdapParameters {
            urls: [implicit, starttls]
                .into_iter()
                .find(|urls| !urls.is_empty())
                .unwrap_or_else(|| vec![URL_PLACEHOLDER]),
            uses_starttls,
            names: DnBuilder::for_app(connection.id),
            secret: connection.secret,
            ca_file: if connection.ca.is_some() { CA_FILE } else { SYSTEM_CA_FILE },
        }
    }

    fn generic_settings(&self) -> FilledSetting {
        let dn = |location| self.names.dn(&location);
        let fields = [
            ("Server URLs", self.urls.join(" ")),
            ("TLS", if self.uses_starttls { "StartTLS" } else { "LDAPS" }.to_owned()),
            ("Bind DN", dn(TreePosition::Service)),
            ("Bind password", self.secret.to_owned()),
            ("Base DN", dn(TreePosition::Base)),
            ("User base DN", dn(TreePosition::People)),
            ("User filter", USER_FILTER.to_owned()),
            ("Username attribute", "uid".to_owned()),
            ("Display name attribute", "cn".to_owned()),
            ("Email attribute", "mail".to_owned()),
            ("Unique ID attribute", "entryUUID".to_owned()),
            ("Membership attribute", "memberOf".to_owned()),
            ("Group base DN", dn(TreePosition::Groups)),
            ("Group filter", GROUP_FILTER.to_owned()),
            ("Group member attribute", "member".to_owned()),
        ];
        let fields = fields.into_iter().map(|(label, value)| (label.to_owned(), value)).collect();
        FilledSetting { fields, ..file_setting("Settings to enter in the app", Syntax::Text, String::new()) }
    }

    fn ldapsearch_command(&self) -> FilledSetting {
        let text = format!(
            "LDAPTLS_CACERT={} ldapsearch -x{} -H {} \\\n  -D {} -w {} \\\n  -b {} '{USER_FILTER}' uid cn mail memberOf\n",
            self.ca_file,
            if self.uses_starttls { " -ZZ" } else { "" },
            shell_quote(&self.urls.join(" ")),
            self.names.dn(&TreePosition::Service),
            shell_quote(self.secret),
            self.names.dn(&TreePosition::People),
        );
        file_setting("Shell", Syntax::Sh, text)
    }

    /// The syntax of Dovecot 2.3. Mailboxes are named after `entryUUID`, so that a later user with the same name gets a new one.
    fn dovecot_2_3_settings(&self) -> Vec<FilledSetting> {
        const LDAP_FILE: &str = "/etc/dovecot/dovecot-ldap.conf.ext";
        let filter = format!("(&{USER_FILTER}(|(uid=%u)(mail=%u)))");
        let lines = [
            ("uris", self.urls.join(" ")),
            ("tls", if self.uses_starttls { "yes" } else { "no" }.to_owned()),
            ("tls_ca_cert_file", self.ca_file.to_owned()),
            ("tls_require_cert", "hard".to_owned()),
            ("dn", self.names.dn(&TreePosition::Service)),
            ("dnpass", dovecot_string(self.secret)),
            ("base", self.names.dn(&TreePosition::People)),
            ("auth_bind", "yes".to_owned()),
            ("pass_filter", filter.clone()),
            ("pass_attrs", "=user=%{ldap:uid}".to_owned()),
            ("user_filter", filter),
            ("user_attrs", "=user=%{ldap:uid}, =home=/var/vmail/%{ldap:entryUUID}".to_owned()),
            ("iterate_filter", USER_FILTER.to_owned()),
            ("iterate_attrs", "=user=%{ldap:uid}".to_owned()),
        ];
        let databases = format!(
            "passdb {{\n  driver = ldap\n  args = {LDAP_FILE}\n}}\nuserdb {{\n  driver = ldap\n  args = {LDAP_FILE}\n  \
             default_fields = uid=vmail gid=vmail\n}}\n"
        );
        let ldap = lines.map(|(name, value)| format!("{name} = {value}\n")).concat();
        vec![
            file_setting(LDAP_FILE, Syntax::Text, ldap),
            file_setting("/etc/dovecot/conf.d/auth-ldap.conf.ext", Syntax::Text, databases),
        ]
    }

    /// The same lookups and home directories in the syntax of Dovecot 2.4.
    fn dovecot_2_4_settings(&self) -> FilledSetting {
        let shared = [
            ("ldap_uris", self.urls.join(" ")),
            ("ldap_starttls", if self.uses_starttls { "yes" } else { "no" }.to_owned()),
            ("ssl_client_ca_file", self.ca_file.to_owned()),
            ("ssl_client_require_valid_cert", "yes".to_owned()),
            ("ldap_auth_dn", self.names.dn(&TreePosition::Service)),
            ("ldap_auth_dn_password", dovecot_string(&self.secret.replace("%{", "%%{"))),
            ("ldap_base", self.names.dn(&TreePosition::People)),
            ("filter", format!("(&{USER_FILTER}(|(uid=%{{user}})(mail=%{{user}})))")),
        ];
        let shared = shared.map(|(name, value)| format!("  {name} = {value}\n")).concat();
        let ca_file = self.ca_file;
        let text = format!(
            "# Dovecot 2.4.1 ignores ssl_client_ca_file for LDAP.
import_environment {{
  LDAPTLS_CACERT = {ca_file}
}}
passdb ldap {{
{shared}  bind = yes
  fields {{
    user = %{{ldap:uid}}
  }}
}}
userdb ldap {{
{shared}  fields {{
    user = %{{ldap:uid}}
    home = /var/vmail/%{{ldap:entryUUID}}
    uid = vmail
    gid = vmail
  }}
  iterate_filter = {USER_FILTER}
  iterate_fields {{
    user = %{{ldap:uid}}
  }}
}}
"
        );
        file_setting("/etc/dovecot/conf.d/auth-ldap.conf.ext", Syntax::Text, text)
    }

    fn gitea_settings(&self) -> FilledSetting {
        let url = url::Url::parse(self.urls[0]).ok();
        let host = url.as_ref().and_then(url::Url::host_str).unwrap_or_default().trim_matches(['[', ']']);
        let port = url.as_ref().and_then(url::Url::port).unwrap_or(if self.uses_starttls { 389 } else { 636 });
        let options = [
            ("name", "Symbolon".to_owned()),
            ("security-protocol", if self.uses_starttls { "StartTLS" } else { "LDAPS" }.to_owned()),
            ("host", host.to_owned()),
            ("port", port.to_string()),
            ("bind-dn", self.names.dn(&TreePosition::Service)),
            ("bind-password", self.secret.to_owned()),
            ("user-search-base", self.names.dn(&TreePosition::People)),
            ("user-filter", format!("(&{USER_FILTER}(|(uid=%[1]s)(mail=%[1]s)))")),
            ("username-attribute", "uid".to_owned()),
            ("firstname-attribute", "cn".to_owned()),
            ("email-attribute", "mail".to_owned()),
            ("group-search-base-dn", self.names.dn(&TreePosition::Groups)),
            ("group-member-attribute", "member".to_owned()),
            ("group-user-attribute", "dn".to_owned()),
            ("page-size", "500".to_owned()),
        ];
        let options = options.map(|(name, value)| format!(" \\\n  --{name}={}", shell_quote(&value))).concat();
        file_setting(
            "Shell",
            Syntax::Sh,
            format!("gitea admin auth add-ldap --synchronize-users --enable-groups{options}\n"),
        )
    }
}
