//! Runs the manual's procedures over HTTP and LDAP, on scratch objects. Each is a text file with one command per line.
//!
//! | Command | Meaning |
//! |---|---|
//! | `METHOD PATH [BODY]` | Sends JSON or a form. The operator signs a relative path, which is below `/api/admin/` |
//! | `SUBMIT PATH [FIELDS]` | Submits a form of the latest page, with changed fields |
//! | `UPLOAD PATH FIELD TEXT` | Uploads a file |
//! | `FOLLOW [TEXT]` | Follows the redirect, or a random link that contains the text |
//! | `APPLY JSON` | Plans and applies a configuration |
//! | `LDAP …` | See [`ldap_request`] |
//! | `HEADERS`, `TEXT TEXT` | Yields the latest status and headers, or the text |
//! | `MAIL PREFIX`, `LOGOUTS` | Yields the new email for an address, or the claims of the node's logout tokens |
//! | `RECEIVED HOST [TEXT]` | Yields what a SCIM app or a webhook receiver has, after waiting for the text |
//! | `ACCOUNT HOST NAME` | A SCIM app creates an account itself |
//! | `as NAME` | Switches to another browser. That of `root` has the administrator's session |
//! | `isolate`, `rejoin` | Cuts the links of the step's node, or restores them and waits for convergence |
//! | `on peer`, `on self` | Sends the following requests to another node, if there is one, or to the step's node |
//! | `needs peer` | Skips the rest of the procedure unless another node runs |
//! | `track …` | Has a password or a client secret probed from now on; see [`tracked_secrets::track`] |
//! | `wait MS` | Lets time pass |
//! | `header NAME VALUE` | Adds a header to the next request |
//! | `let NAME FUNCTION ARGUMENT` | Sets `$NAME`; see [`ProcedureRunner::evaluate`]. `$id` is unique, and `$key` is a public JWK |
//!
//! A line with `<<a|b>>` runs once for each alternative. Expectations follow a request, each after ` ; `: `fails STATUS`
//! (first), `has TEXT`, `lacks TEXT`, `shows TEXT`, and `NAME BEFORE...AFTER`, which sets a variable. A refusal, or a
//! failed `shows`, fails the run. If a fault or another operation can explain it, it only ends the procedure; see
//! [`disturbances`].

use std::collections::BTreeMap;

use data_encoding::{BASE32_NOPAD, BASE64};
use ldap3_proto::proto::*;
use symbolon_core::login::totp;
use symbolon_core::testkit::ISSUER;

use super::disturbances::{Dependencies, Symptom, saved_section};
use super::*;
use crate::client::LdapConnection;
use crate::client::browser::text_between;
use crate::client::jwt::{Jwt, Key, base64url, unverified_claims};
use crate::client::passkey::Ceremony;
use crate::client::passkey::credential_json;
use crate::client::response_rules;
use crate::client::saml::deflate;
use crate::workload::client::TIMEOUT;

/// The maximum length of a request in a failure report.
const MAX_REQUEST_CHARS: usize = 80;
/// Ends the refusal for a response that lacks something.
const MISSING: &str = " is missing";

macro_rules! procedures {
    ($list:ident: $($name:literal $title:literal,)*) => {
        pub(super) const $list: &[Operation] = &[$(
            operation($name, 1, $title, |cx| {
                Box::pin(run(cx, $name, include_str!(concat!("procedures/", $name, ".txt"))))
            })
            .over_http(),
        )*];
    };
}

procedures! { OPERATIONS:
    "connect-recipe" "an administrator adds an app from a recipe",
    "connect-proxy" "an administrator protects a site",
    "connect-saml" "an administrator connects a SAML app and replaces its certificate",
    "connect-ldap" "an LDAP app searches and compares entries",
    "connect-mcp" "an administrator adds an MCP server",
    "connect-provider" "an administrator connects GitHub, and a user signs in with it",
    "connect-realm" "an app uses the URLs of a Keycloak realm",
    "troubleshoot-app" "an administrator finds out why sign-ins fail",
    "manage-user" "an administrator manages a user and a group in the console",
    "offboard-user" "an administrator schedules, cancels and carries out an offboarding",
    "review-access" "an administrator reviews who can use an app and who has a role",
    "manage-objects" "a script creates, reads and deletes objects",
    "manage-settings" "an administrator tests and saves settings",
    "inspect-cluster" "an administrator reads the status and the audit log",
    "import-records" "an administrator imports users, groups and apps",
    "apply-objects" "a pipeline applies and exports a configuration",
    "send-invalid-input" "a script sends invalid input",
    "use-account" "a new user sets up an account",
    "use-factors" "a user sets up, uses and removes second factors",
    "use-enrollment" "a policy makes new users set up a second factor",
    "register-app" "an app registers itself, and a script signs a user in",
    "use-grants" "apps use pushed requests, assertions and token exchange",
    "use-claims" "an app receives the claims of its scopes",
    "map-claims" "an app receives the claims of its mappings",
    "edit-mappings" "an administrator, a pipeline and an API token edit claim mappings",
    "use-exchange" "a service introspects and exchanges tokens",
    "use-consent" "a user approves and denies the requests of apps",
    "use-sessions" "two users share a browser, and an app signs them out",
    "use-proxy" "a proxy checks requests for a protected site",
    "use-ldap" "an LDAP app and a user see only their own entries",
    "use-saml" "a SAML app requests assertions",
    "use-mcp" "an MCP client connects and is blocked",
    "use-realm" "an app receives tokens in Keycloak's format",
    "use-provider" "a user's profile and groups follow a provider",
    "misuse-requests" "an app sends invalid authorization requests",
    "misuse-provider" "users present invalid provider responses and link accounts",
    "misuse-factors" "a user tries to skip the second factor",
    "limit-tokens" "an API token is limited by its role and its owner",
    "withhold-grants" "an API token attempts changes that require a grant",
    "assist-user" "the help desk revokes an app password and sends a link",
    "reserve-names" "an administrator renames a user and a group, and reuses their names",
    "claim-names" "a visitor and a script try names that belong to others",
    "patch-objects" "a script patches objects and pages through lists",
    "invite-visitors" "visitors use up an invitation link",
    "email-links" "a user receives links by email and changes the address",
    "replace-app" "an administrator rotates an app's secret and recreates the app",
    "read-audit-entries" "an administrator reads old and new values in the audit log",
    "search-audit-log" "an administrator filters and exports the audit log",
    "repeat-import" "an administrator repeats an import after local changes",
    "manage-in-bulk" "an administrator invites, exports and disables users in bulk",
    "import-hashes" "an administrator imports hashes, and their first use upgrades them",
    "keep-manual-edits" "a pipeline applies a configuration after an administrator's changes",
    "adopt-objects" "two configurations adopt, move and remove objects",
    "recreate-objects" "an import and an administrator reuse the names of deleted objects",
    "release-objects" "an administrator releases objects from a configuration",
    "guard-settings" "a script tests invalid settings and changes a provider's issuer",
    "notify-user" "an administrator turns on security notifications and backups",
    "mistype-forms" "an administrator submits forms with mistakes",
    "use-dpop" "a native app binds its tokens to a key",
}

// Only plans with integrations run these.
procedures! { INTEGRATIONS:
    "provision-app" "an administrator provisions an app and offboards its user",
    "manage-integrations" "an administrator adds, edits and removes integrations in the console",
    "receive-scim" "a SCIM source provisions a user and a group",
    "use-webhook" "an administrator adds a webhook, redelivers a message and rotates the secret",
    "receive-alarms" "a chat receives an alarm, and then a cause that replaces the first",
    "manage-scim-source" "an administrator creates tokens for a SCIM source and removes it",
}

// Only sequences run these.
procedures! { SEQUENCE_OPERATIONS:
    // Apps
    "follow-redirects" "a browser follows the redirects from an app through two nodes and back",
    "limit-ldap-binds" "failed binds and a second factor block a password over LDAP",
    "switch-realm-urls" "an administrator turns the URLs of a Keycloak realm on and off",

    // Accounts
    "guess-credentials" "an attacker guesses passwords and codes until rate limited",
    "share-tabs" "two users submit forms in two tabs of one browser",

    // Administration
    "merge-providers" "two nodes change the trust settings of a provider concurrently",
    "remove-edited-provider" "a node removes a provider while another edits it and signs its user in",
    "apply-concurrently" "two nodes apply configurations concurrently",
    "keep-disablings" "a pipeline applies a configuration after an administrator has disabled its objects",
    "upgrade-passwords" "imported users sign in while another node changes their passwords",
    "upgrade-secrets" "imported apps use their secrets while another node revokes them",
    "import-factors" "an administrator imports users with their subjects and second factors",
    "share-subject" "two nodes import the same sub concurrently",
    "import-deleted-records" "two nodes repeat an import whose records were deleted",
    "import-administrators" "an administrator imports administrators with and without the option",
    "import-namesakes" "two nodes import the same name from different sources",
    "import-incomplete-records" "an administrator imports records that lose a factor or an access rule",

    // Routes
    "try-roles" "callers in several roles request a sample of routes",
}

struct ProcedureRunner<'a> {
    /// The client that sends the next request: `home` or `peer`.
    cx: &'a Client,
    home: &'a Client,
    peer: &'a Client,
    text: &'static str,
    dependencies: Dependencies,
    key: Key,
    variables: BTreeMap<String, String>,
    /// The administrator's session, while that browser is in use.
    session: Option<Arc<Credential>>,
    browser: String,
    /// By browser and name.
    cookies: BTreeMap<(String, String), String>,
    headers: Vec<(&'static str, String)>,
    page: Option<Page>,
    ldap: Option<LdapConnection>,
    /// The expected and the actual status of the latest command, if they differ.
    wrong_status: Option<String>,
}

pub(super) async fn run(cx: &Client, file: &str, text: &'static str) -> Outcome {
    let (key, (session, cookies, headers, page, ldap)) = (Key(cx.next_serial() as usize), Default::default());
    let variables =
        [("id", format!("x{}x", key.0)), ("key", key.jwk().to_string()), ("cose", base64url(key.to_cose()))];
    if text.contains("$id") {
        cx.title.set_note(format!(" [scratch name: {}]", variables[0].1));
    }
    let variables = variables.map(|(name, value)| (name.to_owned(), value)).into();
    let peer = cx.at_peer();
    let mut run = ProcedureRunner {
        cx,
        home: cx,
        peer: &peer,
        text,
        dependencies: Dependencies::new(cx, text),
        key,
        variables,
        session,
        browser: "visitor".into(),
        cookies,
        headers,
        page,
        ldap,
        wrong_status: None,
    };
    for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
        let alternatives = text_between(line, "<<", ">>").unwrap_or_default();
        for alternative in alternatives.split('|') {
            let written = line.replace(&format!("<<{alternatives}>>"), alternative);
            let line = written.replace("\\n", "\n");
            let line =
                run.variables.iter().rfold(line, |line, (name, value)| line.replace(&format!("${name}"), value));
            let why = match Box::pin(run.run_line(&line)).await {
                Ok(()) => continue,
                Err(OperationError::Malformed(why)) => why,
                Err(OperationError::Refused(why)) => match run.explain_refusal(&line, &why) {
                    None => why,
                    Some(cause) => {
                        let error = OperationError::Refused(format!("line {number}: {why}"));
                        return Err(run.report_stop(&written, &why, cause, error));
                    }
                },
                Err(error @ OperationError::Unavailable(_)) => {
                    return Err(run.report_stop(&written, &error.to_string(), "a fault can cause that", error));
                }
                Err(other) => return Err(other),
            };
            // The returned error is part of the trace hash, so the report is stored separately.
            let (request, problem) = (describe_request(&written), run.wrong_status.as_ref().unwrap_or(&why));
            let report = format!("{}: procedures/{file}.txt:{number}: {request}: {problem}", cx.title.get());
            cx.workload.model().malformed.get_or_insert((cx.node, report));
            return Err(OperationError::Malformed(format!("line {number}: {why}")));
        }
    }
    Ok(())
}

/// A line's command without its expectations. Variables are not expanded, because shrinking compares the words of
/// failures, and their values differ between runs.
fn describe_request(line: &str) -> String {
    let request = line.split(" ; ").next().unwrap_or(line);
    match request.char_indices().nth(MAX_REQUEST_CHARS) {
        Some((end, _)) => format!("{}…", &request[..end]),
        None => request.to_owned(),
    }
}

fn split_word(text: &str) -> (&str, &str) {
    text.split_once(' ').unwrap_or((text, ""))
}

fn require_present<T>(value: Option<T>, what: &str) -> Outcome<T> {
    value.ok_or_else(|| OperationError::Refused(format!("{what}{MISSING}")))
}

impl ProcedureRunner<'_> {
    /// What can explain the refusal of this line, if anything.
    fn explain_refusal(&self, line: &str, why: &str) -> Option<&'static str> {
        let symptom = match &self.page {
            Some(page) if page.status == 429 || page.text.contains("Too many") => Symptom::RateLimit,
            _ if why.ends_with(MISSING) => Symptom::MissingText,
            _ if why == "status Unavailable" => Symptom::LdapUnavailable,
            _ => Symptom::Other,
        };
        let cause = self.dependencies.explain(self.cx, line, symptom)?;
        self.cx.workload.model().tally.increment("outcome", &format!("excuse-refusal {}", cause.replace(' ', "-")));
        Some(cause)
    }

    /// Reports the line at which a permitted refusal ends the procedure. Returns the error.
    fn report_stop(&self, line: &str, reason: &str, cause: &str, error: OperationError) -> OperationError {
        let (command, (target, _)) = (split_word(line).0, split_word(split_word(line).1));
        let target = target.split('?').next().unwrap_or(target).replace("$id", "{name}");
        let request = match command {
            "as" => format!("the sign-in of {target}"),
            "APPLY" => "POST configuration/apply".to_owned(),
            "FOLLOW" => "a link or redirect".to_owned(),
            "SUBMIT" | "UPLOAD" => format!("POST {target}"),
            "TEXT" | "HEADERS" | "LOGOUTS" | "let" => "a check of the last response".to_owned(),
            _ => format!("{command} {target}"),
        };
        let reason = self.cx.title.explain(self.wrong_status.as_deref().unwrap_or(reason));
        let text = format!("stopped at {request}: {reason} (allowed because {cause})");
        self.cx.title.set_explanation(error.to_string(), text);
        error
    }

    async fn run_line(&mut self, line: &str) -> Outcome {
        let mut parts = line.split(" ; ").map(split_word).peekable();
        let (command, rest) = parts.next().unwrap_or_default();
        let (name, value) = split_word(rest);
        match command {
            "as" if name == ROOT => {
                self.session = Some(self.cx.session_of(ROOT).await?);
                self.dependencies.sessions.extend(self.session.clone());
            }
            "as" => (self.session, self.browser) = (None, name.into()),
            "on" => self.cx = if name == "peer" { self.peer } else { self.home },
            "isolate" => self.home.connection.isolate(),
            "rejoin" => self.home.connection.rejoin().await,
            "needs" if self.peer.node == self.home.node => {
                return Err(OperationError::Skipped("it requires two nodes".into()));
            }
            "needs" => {}
            "track" => tracked_secrets::track(self.cx, rest).await?,
            "wait" => self.cx.gateway().sleep(name.parse()?).await,
            "header" => self.headers.push((require_present(self.text.matches(name).next(), name)?, value.into())),
            "let" => drop(self.variables.insert(name.into(), self.evaluate(value)?)),
            _ => {
                let expected = parts.next_if(|(check, _)| *check == "fails").map(|(_, status)| status);
                let (failure, text) = self.run_command(command, rest).await?;
                // Another operation may have ended the session. The redirect that follows is a refusal, not a success.
                let next_url = self.page.as_ref().and_then(Page::next_url);
                let is_signed_out = next_url.is_some_and(|url| url.contains("/ui/sign-in?"))
                    && self.cookies.keys().any(|(browser, _)| *browser == self.browser);
                if failure.as_deref() != expected {
                    let status = self.page.as_ref().filter(|_| command != "LDAP").map(|page| page.status.to_string());
                    let actual = failure.clone().or(status).unwrap_or_else(|| "Success".into());
                    let expected = expected.map_or("success".into(), |status| format!("status {status}"));
                    self.wrong_status = Some(format!("expected {expected}, got status {actual}"));
                }
                verify(failure.is_some() || expected.is_none() || is_signed_out, "an invalid request succeeds")?;
                refuse_unless(failure.as_deref() == expected, format!("status {}", failure.unwrap_or_default()))?;
                parts.try_for_each(|(check, argument)| self.check_expectation(&text, check, argument))?;
            }
        }
        Ok(())
    }

    fn check_expectation(&mut self, text: &str, check: &str, argument: &str) -> Outcome {
        match check {
            "has" => verify(text.contains(argument), &format!("the response lacks {argument}")),
            "lacks" => verify(!text.contains(argument), &format!("the response contains {argument}")),
            "shows" => require_present(text.find(argument), argument).map(drop),
            name => {
                let found = argument.split_once("...").and_then(|(before, after)| text_between(text, before, after));
                self.variables.insert(name.into(), require_present(found, argument)?.into());
                Ok(())
            }
        }
    }

    fn evaluate(&self, expression: &str) -> Outcome<String> {
        let (cx, (function, argument)) = (self.cx, split_word(expression));
        Ok(match function {
            "any" => cx.choose(&Vec::from_iter(argument.split('|'))).to_owned(),
            "base64" => BASE64.encode(argument.as_bytes()),
            "decode" => String::from_utf8(require_present(BASE64.decode(argument.as_bytes()).ok(), "Base64")?)?,
            "claims" => unverified_claims(argument).to_string(),
            "saml" => serde_urlencoded::to_string([("SAMLRequest", BASE64.encode(&deflate(argument)))])?,
            "time" => cx.now().wall.seconds().saturating_add_signed(argument.parse()?).to_string(),
            "minus" => (split_word(argument).0.parse::<i64>()? - split_word(argument).1.parse::<i64>()?).to_string(),
            "totp" => {
                totp::code(&BASE32_NOPAD.decode(argument.replace(' ', "").as_bytes())?, cx.now().wall).to_string()
            }
            "kerberos" => BASE64.encode(&directory::negotiate_token(cx, argument)),
            "proof" => self.key.dpop_proof(&cx.snapshot(), argument).to_signed(),
            "jwt" | "provider-jwt" => {
                let claims: BTreeMap<String, Value> = serde_json::from_str(argument)?;
                let jwt = Jwt::new(&cx.snapshot(), "", "");
                let jwt = if function == "jwt" { Jwt { key: self.key, ..jwt } } else { jwt };
                claims.into_iter().fold(jwt, |jwt, (name, value)| jwt.with_claim(&name, value)).to_signed()
            }
            "attestation" | "assertion" => {
                let ceremony = Ceremony::new(self.key, &json!({ "challenge": argument }), "");
                let answer = if function == "assertion" { ceremony } else { ceremony.for_registration() }.response();
                credential_json(&answer).to_string()
            }
            _ => return Err(OperationError::Malformed(format!("unknown function {function}"))),
        })
    }

    /// Returns the status if it is an error, and the text of the response, which begins with its redirect.
    async fn run_command(&mut self, command: &str, rest: &str) -> Outcome<(Option<String>, String)> {
        let (cx, (path, body), page) = (self.cx, split_word(rest), require_present(self.page.as_ref(), "a page"));
        let fields = Vec::from_iter(body.split('&').filter_map(|field| field.split_once('=')));
        let request = match command {
            "TEXT" => return Ok((None, rest.to_owned())),
            "HEADERS" => return page.map(|page| (None, format!("status {} {:?}", page.status, page.headers))),
            "MAIL" => return Ok((None, email::receive_mail(cx, path).await)),
            "RECEIVED" => return Ok((None, integrations::await_received(cx, path, body).await)),
            "ACCOUNT" => return Ok((None, integrations::create_own_account(cx, path, body))),
            "LOGOUTS" => {
                let tokens = cx.gateway().external_services(cx.node).logout_tokens();
                return Ok((None, tokens.iter().map(|token| unverified_claims(token).to_string()).collect()));
            }
            "LDAP" => {
                let connection = self.ldap.get_or_insert_with(|| cx.gateway().connect_ldap(cx.node));
                let text = format!(
                    "{:?}",
                    connection.send(ldap_request(rest)?).await.map_err(|_| OperationError::Unanswered)?
                );
                let code = require_present(text_between(&text, "code: ", ","), "a result")?.to_owned();
                return Ok(((code != "Success").then_some(code), text));
            }
            "SUBMIT" => require_present(page?.form(path).ok(), "the form")?.submit(path, &fields),
            "FOLLOW" if path.is_empty() => {
                get(require_present(page?.next_url(), "a redirect")?.trim_start_matches(ISSUER))
            }
            "FOLLOW" => {
                let links = Vec::from_iter(page?.links().filter(|link| link.starts_with('/') && link.contains(path)));
                get(require_present(links.get(cx.random_below(links.len().max(1))), "the link")?)
            }
            "UPLOAD" => {
                let (name, text) = split_word(body);
                let head = format!("Content-Disposition: form-data; name=\"{name}\"; filename=\"upload\"");
                let body = format!("--part\r\n{head}\r\n\r\n{text}\r\n--part--\r\n").into_bytes();
                HttpRequest { body: Some(("multipart/form-data; boundary=part", body)), ..post_form(path, &[]) }
            }
            "APPLY" => self.plan_configuration(rest).await?,
            _ if body.is_empty() => HttpRequest { method: command.parse()?, ..get(path) },
            _ if body.starts_with(['{', '[', '<']) => {
                HttpRequest { method: command.parse()?, ..post_request(path, body) }
            }
            _ => post_form(path, &fields),
        };
        let page = self.send(request).await?;
        let text = format!("{}& {}", page.next_url().unwrap_or_default(), page.text);
        Ok(((page.status >= 400).then(|| page.status.to_string()), text))
    }

    /// Plans a configuration, and returns the request that applies it.
    async fn plan_configuration(&mut self, configuration: &str) -> Outcome<HttpRequest> {
        let given: Value = serde_json::from_str(configuration)?;
        let plan = self.send(post_request("configuration/plan", configuration)).await?.json().unwrap_or_default();
        refuse_unless(plan["problems"] == json!([]), "the configuration is refused")?;
        let steps = Vec::from_iter(plan["steps"].as_array().into_iter().flatten().map(|step| {
            let removed = json!({ "kind": step["kind"], "name": step["name"] });
            let object = step["index"].as_u64().map_or(&removed, |index| &given["objects"][index as usize]);
            json!({ "object": object, "digest": step["digest"] })
        }));
        let body = json!({ "name": given["name"], "options": given["options"], "steps": steps });
        Ok(post_request("configuration/apply", &body.to_string()))
    }

    async fn send(&mut self, mut request: HttpRequest) -> Outcome<&Page> {
        let (cx, mut terms) = (self.cx, self.cx.request());
        request.headers = std::mem::take(&mut self.headers);
        let has = |name| request.headers.iter().any(|(given, _)| *given == name);
        let (has_origin, is_for_site) = (has("origin"), has("x-forwarded-host"));
        request
            .headers
            .extend((request.path.starts_with("/ui/") && !has_origin).then(|| ("origin", ISSUER.to_owned())));
        if request.path == "settings/policies" {
            // Procedures save no other policy.
            terms = terms.sets(staff_requires_mfa(), true).sets(admins_require_mfa(), None);
        }
        terms = saved_section(&request).into_iter().fold(terms, |terms, fact| terms.sets(fact, true));
        if !request.path.starts_with('/') {
            request.path.insert_str(0, "/api/admin/");
            request.authorization = Some(cx.gateway().sign_with_nonce(cx.node, &request, 0, cx.next_serial()));
        } else if let Some(session) = self.session.as_ref().filter(|_| !request.path.starts_with("/ui/assets/")) {
            request.cookie = Some(format!("symbolon_session={}", session.secret));
            terms = terms.presenting(session).needs(is_member(ROOT, ADMINS) | is_member(ROOT, HELPERS) & UNKNOWN);
        } else {
            let cookies =
                self.cookies.iter().filter(|((browser, _), value)| *browser == self.browser && !value.is_empty());
            request.cookie = cookies.map(|((_, name), value)| format!("{name}={value}")).reduce(|a, b| a + "; " + &b);
        }
        self.page = None;
        let exchange = async {
            let reply = cx
                .gateway()
                .send_within(cx.node, request.clone(), TIMEOUT)
                .await
                .map_err(|_| OperationError::Unanswered)?;
            let page = &*self.page.insert(Page::new(&request, reply));
            if !is_for_site && page.status != 502 {
                response_rules::check_response(&request, page).map_err(|error| error.context(page.summary()))?;
            }
            let is_sent_away = ["/ui/sign-in", "/ui/account", "/ui/my-apps"].iter().any(|path| page.leads_to(path));
            match page.status {
                503 => Err(OperationError::Unavailable(page.redacted_summary())),
                400.. => Err(OperationError::Inconclusive(page.redacted_summary())),
                // A corrected clock can end the browser's session.
                _ if request.path.starts_with("/ui/account")
                    && page.leads_to("/ui/sign-in")
                    && cx.workload.model().conditions.has_clock_fault_since(0) =>
                {
                    Err(OperationError::Refused("the browser is sent to the sign-in page".into()))
                }
                _ => refuse_unless(self.session.is_none() || !is_sent_away, "the console refuses the session"),
            }
        };
        let outcome = terms.send(exchange).await;
        self.dependencies.events.push(cx.event.get());
        match outcome {
            Ok(()) | Err(OperationError::Inconclusive(_)) => {}
            Err(stop) => return Err(stop),
        }
        let page = require_present(self.page.as_ref(), "a page")?;
        let cookies = page.headers.get_all("set-cookie").iter().filter(|_| self.session.is_none());
        let cookies = cookies.filter_map(|header| header.to_str().ok()?.split(';').next()?.split_once('='));
        self.cookies.extend(cookies.map(|(name, value)| ((self.browser.clone(), name.to_owned()), value.to_owned())));
        Ok(page)
    }
}

fn post_request(path: &str, body: &str) -> HttpRequest {
    let media_type = if body.starts_with('<') { "image/svg+xml" } else { "application/json" };
    HttpRequest { body: Some((media_type, body.into())), ..post_form(path, &[]) }
}

/// Parses `bind DN PASSWORD`, `compare DN ATTRIBUTE VALUE`, `delete DN`, `extended OID`, or `base|one|sub DN FILTER`.
fn ldap_request(text: &str) -> Outcome<LdapMsg> {
    let (verb, (dn, rest)) = (split_word(text).0, split_word(split_word(text).1));
    let (dn, (attribute, value)) = (dn.to_owned(), split_word(rest));
    let op = match verb {
        "bind" => return Ok(crate::client::ldap::bind_request(dn, rest)),
        "compare" => LdapOp::CompareRequest(LdapCompareRequest { dn, atype: attribute.into(), val: value.into() }),
        "delete" => LdapOp::DelRequest(dn),
        "extended" => LdapOp::ExtendedRequest(LdapExtendedRequest { name: dn, value: None }),
        _ => LdapOp::SearchRequest(LdapSearchRequest {
            base: dn,
            scope: match verb {
                "base" => LdapSearchScope::Base,
                "one" => LdapSearchScope::OneLevel,
                _ => LdapSearchScope::Subtree,
            },
            aliases: LdapDerefAliases::Never,
            sizelimit: 0,
            timelimit: 0,
            typesonly: false,
            filter: ldap3_proto::parse_ldap_filter_str(rest)?,
            attrs: vec!["*".into(), "+".into()],
        }),
    };
    Ok(LdapMsg { msgid: 2, op, ctrl: Vec::new() })
}
