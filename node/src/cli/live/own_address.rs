//! `symbolon node set-address`, and the offer to run it before a node with the issuer's address invites another.

use std::io::{self, IsTerminal};
use std::sync::mpsc;
use std::time::Duration;
use std::{fs, thread};

use serde_json::json;
use symbolon_server::config::{self, Settings};
use symbolon_server::net::dial::Target;
use symbolon_server::pki::tls::bare_host;
use symbolon_server::setup::deployment::Deployment;
use symbolon_server::setup::own_address::{self, shares_issuer_host};
use symbolon_server::storage::files::replace_unchanged;
use toml::de::DeTable;

use super::connection::GlobalArgs;
use super::show;
use crate::cli::confirm::prompt_yes_no;
use crate::cli::node_user::{as_node_user, with_settings, write_configured};
use crate::cli::{Failure, parse_settings};

/// An unanswered offer is declined after this time, because a script may have a terminal too, as with `ssh -t`.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs `symbolon node set-address`.
pub(super) fn set_address(globals: &GlobalArgs, typed: Option<&str>) -> Result<(), Failure> {
    let settings = with_settings(&globals.config_path()?, Ok)?;
    let address = choose_address(&settings, typed).map_err(Failure::Usage)?;
    store_address(&settings, &address)?;

    if shares_issuer_host(&address, &settings.issuer) {
        eprintln!(
            "symbolon: warning: {address} has the issuer's host, so the issuer URL cannot move to another machine"
        );
    }
    if settings.gossip_ca.is_some() || !settings.allowed_nodes.is_empty() {
        eprintln!(
            "symbolon: warning: peers check this node's host: before the restart, make sure that its certificate and \
             every member's gossip.allowed_nodes, if set, cover {address}"
        );
    }

    match globals.json {
        true => show::json(&json!({ "address": address, "issuer": settings.issuer })),
        false => show::line(&describe_change(&settings, &address)),
    }
}

fn choose_address(settings: &Settings, typed: Option<&str>) -> Result<String, String> {
    let Some(typed) = typed else {
        let problem =
            "cannot derive this node's address: pass the URL, host name or IP address at which peers reach it";
        return own_address::propose(settings).ok_or_else(|| problem.to_owned());
    };

    let address = own_address::parse(typed, settings).ok_or_else(|| {
        format!("{typed:?} is not a valid node address: use an origin such as https://10.0.0.1:8443")
    })?;

    // A full URL may belong to a proxy or a port forward, but a bare IP address refers to the listener itself.
    let listen = settings.listen;
    if !listen.ip().is_unspecified() && typed.parse().is_ok_and(|ip: std::net::IpAddr| ip != listen.ip()) {
        return Err(format!(
            "this node listens only on {listen}, so peers cannot reach it at {typed}: change http.listen, or pass the \
             full URL of a proxy that leads only to this node"
        ));
    }
    Ok(address)
}

/// Offers to give the local node its own address if it has the issuer's. Returns true if the address was changed; the
/// node must then restart before it invites, because an invitation contains its address.
pub(super) fn offer_correction(globals: &GlobalArgs) -> Result<bool, Failure> {
    // A remote node has no local configuration, and the invitation itself reports an invalid one.
    let Ok(settings) = globals.config_path().and_then(|path| with_settings(&path, Ok)) else { return Ok(false) };
    let Ok(current) = Target::parse(&settings.address) else { return Ok(false) };
    if current.is_loopback() || !shares_issuer_host(&settings.address, &settings.issuer) {
        return Ok(false);
    }

    // If the issuer has the machine's own IP address, the issuer must change instead.
    let proposal = own_address::propose(&settings).filter(|address| !shares_issuer_host(address, &settings.issuer));
    if proposal.is_none() && bare_host(&settings.address).parse::<std::net::IpAddr>().is_ok() {
        return Ok(false);
    }

    eprintln!(
        "symbolon: warning: this node's address {} has the issuer's host. Its peers lose contact with it once that \
         host leads to other nodes too.",
        settings.address
    );
    let is_interactive =
        !globals.json && io::stdin().is_terminal() && io::stdout().is_terminal() && io::stderr().is_terminal();
    if let Some(address) = proposal.filter(|_| is_interactive)
        && confirm_in_time(format!("Change this node's address to {address} first?"))?
    {
        store_address(&settings, &address)?;
        eprintln!("{}\nThen run `symbolon node invite` again.", describe_change(&settings, &address));
        return Ok(true);
    }

    let commands = Deployment::detect(&settings.file).set_address_commands();
    eprintln!("  To give it its own address from its next start, run:\n  {commands}");
    Ok(false)
}

#[allow(clippy::disallowed_methods, reason = "a read of the terminal cannot be canceled, and is never simulated")]
fn confirm_in_time(question: String) -> Result<bool, Failure> {
    let (sender, answer) = mpsc::channel();
    thread::spawn(move || sender.send(prompt_yes_no(&question)).ok());

    answer.recv_timeout(ANSWER_TIMEOUT).unwrap_or_else(|_| {
        eprintln!("(no answer)");
        Ok(false)
    })
}

fn describe_change(settings: &Settings, address: &str) -> String {
    let restart = Deployment::detect(&settings.file).restart_command();
    format!(
        "Set this node's address to {address}. The issuer URL remains {}.\nRestart the node to apply the change{}",
        settings.issuer,
        restart.map_or_else(|| ".".to_owned(), |command| format!(": {command}"))
    )
}

/// Writes the address to the configuration file, unless the result would be invalid or have no effect.
fn store_address(settings: &Settings, address: &str) -> Result<(), Failure> {
    let path = &settings.file;
    let failed = |problem: io::Error| {
        Failure::Failed(format!(
            "cannot update {}: {problem}: run this command as the file's owner, or set \
             SYMBOLON_HTTP__ADDRESS={address} and SYMBOLON_CLUSTER__ISSUER={} for the node",
            path.display(),
            settings.issuer
        ))
    };

    let original = fs::read(path).map_err(failed)?;
    let text = config::decode_text(&original).map_err(io::Error::other).map_err(failed)?;
    let mut text = with_option(&text, "http", "address", address).map_err(failed)?;
    let changed = parse_settings(path, &text)?;
    if changed.address != address {
        return Err(Failure::Usage(format!(
            "SYMBOLON_HTTP__ADDRESS overrides the configuration file: change it to {address} where it is set, such as \
             in /etc/default/symbolon or as SYMBOLON_ADDRESS in Compose's .env, and keep cluster.issuer at {}",
            settings.issuer
        )));
    }

    // An unset issuer follows the address, and a new issuer would invalidate all tokens and passkeys.
    if changed.issuer != settings.issuer {
        text = with_option(&text, "cluster", "issuer", &settings.issuer).map_err(failed)?;
        parse_settings(path, &text)?;
    }
    as_node_user(path, || {
        write_configured(path, path, || replace_unchanged(path, &original, text.as_bytes())).map_err(failed)
    })
}

/// Sets a text option in a TOML document, and preserves its comments and layout.
fn with_option(text: &str, section: &str, name: &str, value: &str) -> io::Result<String> {
    let value = toml::Value::from(value);
    let document = DeTable::parse(text).map_err(io::Error::other)?;
    let Some(table) = document.get_ref().get(section) else {
        return Ok(format!("{text}\n[{section}]\n{name} = {value}\n"));
    };

    let span = table.span();
    let (range, replacement) = match table.get_ref().get(name) {
        Some(current) => (current.span(), value.to_string()),
        None if text[span.start..].starts_with('[') => {
            let line_end = text[span.start..].find(['\r', '\n']).map_or(text.len(), |length| span.start + length);
            (line_end..line_end, format!("\n{name} = {value}"))
        }
        None if text[span.start..].starts_with('{') => (span.start..span.start + 1, format!("{{ {name} = {value},")),
        None => (0..0, format!("{section}.{name} = {value}\n")),
    };

    let mut edited = text.to_owned();
    edited.replace_range(range, &replacement);
    Ok(edited)
}

#[cfg(test)]
mod tests {
    use super::{fs, replace_unchanged, with_option};

    #[test]
    fn file_with_other_contents_is_not_replaced() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "theirs").unwrap();

        replace_unchanged(file.path(), b"ours", b"new").unwrap_err();
        assert_eq!(fs::read(&file).unwrap(), b"theirs");

        replace_unchanged(file.path(), b"theirs", b"new").unwrap();
        assert_eq!(fs::read(&file).unwrap(), b"new");
    }

    #[test]
    fn option_is_set_in_every_toml_layout() {
        for (before, after) in [
            ("[link]\naddress = 'x'", "[link]\naddress = 'x'\n[http]\naddress = \"new\"\n"),
            ("[http]\naddress = 'old' # why\n", "[http]\naddress = \"new\" # why\n"),
            ("[ http ] # why\nplain = true\n", "[ http ] # why\naddress = \"new\"\nplain = true\n"),
            ("http = { plain = true }", "http = { address = \"new\", plain = true }"),
            ("http.plain = true", "http.address = \"new\"\nhttp.plain = true"),
        ] {
            assert_eq!(with_option(before, "http", "address", "new").expect("valid TOML"), after);
        }
    }
}
