//! `symbolon failover settings`: generates the configuration that routes the issuer URL to every node.

pub(super) mod interfaces;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use serde_json::json;
use symbolon_api::status::ClusterStatus;
use symbolon_core::state::ProxyOrigin;
use symbolon_recipes::failover::{FloatingOptions, Generated, Layout, Member, NodeTrust, Proxy, ProxyOptions};
use symbolon_server::config::Settings;
use symbolon_server::net::resolver;
use symbolon_server::pki::certificate::CertificateFiles;
use symbolon_server::setup::deployment::Deployment;

use super::connection::{GlobalArgs, RemoteNode};
use super::show;
use crate::cli::node_user::with_settings;
use crate::cli::output_files::write_generated;
use crate::cli::{Failure, print};

/// The `http.drain_s` within which every generated health check moves the traffic.
const MIN_DRAIN: Duration = Duration::from_secs(5);
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Subcommand)]
pub(in crate::cli) enum FailoverCommand {
    /// Generate the configuration of a floating address or a load balancer for the issuer URL.
    ///
    /// The file goes to --output-dir or standard output, and notes to standard error. Test the result with
    /// `symbolon check failover`.
    Settings(SettingsArgs),
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    Keepalived,
    Haproxy,
    Nginx,
    Caddy,
    Traefik,
}

impl Format {
    /// How to make the program load the file from its usual path.
    fn installation_note(self) -> &'static str {
        match self {
            Format::Keepalived => {
                "Add the line `include conf.d/symbolon.conf` to keepalived.conf once, and reload keepalived.\n\
                 Generate the file on each machine, and install keepalived, curl and nftables there."
            }
            Format::Haproxy => "Start HAProxy with a second -f for this file, after the one for haproxy.cfg.",
            Format::Nginx => "Reload nginx after you install the file.",
            Format::Caddy => {
                "Add the line `import symbolon.caddy` to the end of the Caddyfile once, and reload Caddy.\n\
                 Use a current Caddy release, such as 2.11. Caddy 2.6 from Debian 12 and 13 is too old."
            }
            Format::Traefik => "Traefik's file provider must watch the file's directory.",
        }
    }
}

#[derive(Args)]
pub(in crate::cli) struct SettingsArgs {
    /// The program to configure. For keepalived, run the command on each machine.
    #[arg(long = "as", value_name = "PROGRAM")]
    format: Format,
    /// Write the file to this directory instead of printing it. An earlier file is replaced only after success.
    #[arg(long, value_name = "DIR")]
    output_dir: Option<PathBuf>,

    /// For keepalived: an unused address in the machines' network. In a container, include the prefix length.
    #[arg(long, value_name = "IP[/PREFIX]", value_parser = parse_floating_address)]
    floating_address: Option<FloatingAddress>,
    /// For keepalived: the machine's network interface. Required in a container and with --url.
    #[arg(long, value_name = "NAME")]
    interface: Option<String>,
    /// For keepalived: a VRRP router ID that is unique in the network. Defaults to the address's last byte.
    #[arg(long, value_name = "ID", value_parser = clap::value_parser!(u8).range(1..))]
    router_id: Option<u8>,
    /// For keepalived: a proxy on each machine serves the issuer's port.
    #[arg(long)]
    behind_proxy: bool,

    /// The proxy runs on this node's machine, and uses other nodes only while this one is unavailable.
    #[arg(long)]
    local: bool,
    /// For HAProxy: forward TCP connections, so that the nodes terminate TLS.
    #[arg(long)]
    passthrough: bool,
    /// The proxy's certificate chain. Defaults to /etc/ssl/id.pem, or for HAProxy, which reads the key from the same
    /// file, to /etc/ssl/id-and-key.pem.
    #[arg(long, value_name = "PATH")]
    certificate: Option<String>,
    /// The certificate's private key. Defaults to /etc/ssl/id.key.
    #[arg(long, value_name = "PATH")]
    key: Option<String>,
    /// The CA certificate with which the proxy verifies the nodes. Defaults to /etc/symbolon/ca.pem, or to the
    /// system's CAs if the local node's certificate is not from the cluster CA.
    #[arg(long, value_name = "PATH")]
    ca_file: Option<String>,
    /// For Caddy: obtain the certificate automatically.
    #[arg(long, conflicts_with_all = ["certificate", "key"])]
    acme: bool,
    /// For Traefik: obtain the certificate with this resolver.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["certificate", "key"])]
    certificate_resolver: Option<String>,
    /// For Traefik: the entry point on the issuer's port. Defaults to the issuer's scheme, usually `https`.
    #[arg(long, value_name = "NAME")]
    entry_point: Option<String>,
}

#[derive(Clone, Copy)]
struct FloatingAddress {
    ip: IpAddr,
    prefix_len: Option<u32>,
}

fn parse_floating_address(text: &str) -> Result<FloatingAddress, &'static str> {
    let (ip, prefix) = text.split_once('/').map_or((text, None), |(ip, prefix)| (ip, Some(prefix)));
    match (ip.parse::<IpAddr>(), prefix.map(str::parse).transpose()) {
        (Ok(ip), Ok(prefix_len)) => Ok(FloatingAddress { ip: ip.to_canonical(), prefix_len }),
        _ => Err("expected an IP address, such as 192.168.1.10 or 192.168.1.10/24"),
    }
}

/// What the command knows about the cluster and this machine.
struct Environment {
    layout: Layout,
    /// The local node's settings; `None` with `--url`.
    settings: Option<Settings>,
    /// False in a container and with `--url`, where the command cannot see the machine's interfaces.
    is_on_host: bool,
}

impl Environment {
    async fn load(node: &RemoteNode, globals: &GlobalArgs) -> Result<Environment, Failure> {
        let config = globals.url.is_empty().then(|| globals.config_path()).transpose()?;
        let deployment = config.as_deref().map(Deployment::detect);

        let status: ClusterStatus = node.get("/api/admin/status").await?;
        let Some(issuer) = status.issuer else {
            return Err(Failure::Failed(format!("{} does not report its issuer URL: upgrade it", node.origin)));
        };
        let members = status.nodes.into_iter().filter(|it| it.status == "member");
        let members =
            members.map(|it| Member { name: it.name, address: it.address, is_self: it.is_self && config.is_some() });

        Ok(Environment {
            layout: Layout::new(&issuer, &Vec::from_iter(members)).map_err(|problem| Failure::Usage(problem.text))?,
            settings: config.as_deref().map(|config| with_settings(config, Ok)).transpose()?,
            is_on_host: matches!(deployment, Some(Deployment::Machine | Deployment::Elsewhere(_))),
        })
    }
}

impl FailoverCommand {
    pub(super) async fn run(self, node: &RemoteNode, globals: &GlobalArgs) -> Result<(), Failure> {
        let FailoverCommand::Settings(args) = self;
        let environment = Environment::load(node, globals).await?;
        args.check_flags(&environment.layout).map_err(Failure::Usage)?;

        let options = args.proxy_options(environment.settings.as_ref());
        let mut warnings = args.warnings(&environment);
        let generated = match args.proxy() {
            Some(proxy) => environment.layout.proxy(proxy, &options).map_err(|problem| problem.text),
            None => args.keepalived(&environment, &mut warnings).await,
        };
        let Generated { path, text } = generated.map_err(Failure::Usage)?;
        let written = args.output_dir.as_deref().map(|dir| args.write(dir, path, &text)).transpose()?;
        if node.json {
            let path = written.as_deref().unwrap_or(Path::new(path)).to_string_lossy();
            return show::json(&json!({ "path": path, "text": text, "warnings": warnings }));
        }

        match &written {
            Some(file) => print(&format!("Wrote {}.\n", file.display()))?,
            None => print(&text)?,
        }
        for warning in warnings {
            eprintln!("symbolon: warning: {warning}");
        }
        if written.is_none() {
            eprintln!("This configuration belongs in {path}.");
        }
        eprintln!("{}", args.format.installation_note());
        if args.format != Format::Keepalived {
            if options.trust != NodeTrust::PublicCas && text.contains(options.ca_file()) {
                eprintln!("The proxy needs a copy of a node's tls/ca.pem at {}.", options.ca_file());
            }
            eprintln!("Generate it again after you add, remove or move a node.");
        }
        eprintln!("To test failover, run `symbolon check failover`.");
        Ok(())
    }
}

impl SettingsArgs {
    fn proxy(&self) -> Option<Proxy> {
        match self.format {
            Format::Keepalived => None,
            Format::Haproxy if self.passthrough => Some(Proxy::HaproxyPassthrough),
            Format::Haproxy => Some(Proxy::Haproxy),
            Format::Nginx => Some(Proxy::Nginx),
            Format::Caddy => Some(Proxy::Caddy),
            Format::Traefik => Some(Proxy::Traefik),
        }
    }

    /// Writes the file to `dir`, with the name that it has at its usual path.
    fn write(&self, dir: &Path, usual_path: &str, text: &str) -> Result<PathBuf, Failure> {
        if self.format == Format::Keepalived {
            reject_second_instance(dir)?;
        }
        let name = usual_path.rsplit('/').next().unwrap_or(usual_path);
        write_generated(dir, &[(name, text)])?;
        Ok(dir.join(name))
    }

    /// Refuses a flag that would have no effect.
    fn check_flags(&self, layout: &Layout) -> Result<(), String> {
        let keepalived = (self.format == Format::Keepalived, "--as keepalived");
        let traefik = (self.format == Format::Traefik, "--as traefik");
        let is_proxy = self.proxy().is_some();
        let tls = (is_proxy && !self.passthrough && layout.issuer().is_tls, "a proxy that terminates TLS");
        let node_tls = (is_proxy && layout.origins().all(|it| it.is_tls), "a proxy for nodes that use TLS");
        let key_file = (self.format != Format::Haproxy, "other proxies, because HAProxy finds it in --certificate");

        for (flag, is_given, (applies, requirement)) in [
            ("--floating-address", self.floating_address.is_some(), keepalived),
            ("--interface", self.interface.is_some(), keepalived),
            ("--router-id", self.router_id.is_some(), keepalived),
            ("--behind-proxy", self.behind_proxy, keepalived),
            ("--local", self.local, (is_proxy, "a proxy")),
            ("--passthrough", self.passthrough, (self.format == Format::Haproxy, "--as haproxy")),
            ("--certificate", self.certificate.is_some(), tls),
            ("--key", self.key.is_some(), tls),
            ("--key", self.key.is_some(), key_file),
            ("--ca-file", self.ca_file.is_some(), node_tls),
            ("--acme", self.acme, (self.format == Format::Caddy, "--as caddy")),
            ("--acme", self.acme, tls),
            ("--certificate-resolver", self.certificate_resolver.is_some(), traefik),
            ("--certificate-resolver", self.certificate_resolver.is_some(), tls),
            ("--entry-point", self.entry_point.is_some(), traefik),
        ] {
            if is_given && !applies {
                return Err(format!("{flag} applies only to {requirement}: remove the flag"));
            }
        }
        Ok(())
    }

    /// `--ca-file` names the CA of the certificate that the nodes serve for the issuer.
    fn node_trust(&self, settings: Option<&Settings>) -> NodeTrust {
        let Some(settings) = settings else {
            return if self.ca_file.is_some() { NodeTrust::OwnCa } else { NodeTrust::ClusterCa };
        };
        let public = CertificateFiles::from_settings(settings).filter(|_| !settings.has_acme_issuer());
        let verified = match self.ca_file {
            Some(_) => public.clone(),
            None => CertificateFiles::of_cluster_certificate(settings),
        };

        if verified.is_some_and(|files| files.cluster_ca_path().is_some()) {
            NodeTrust::ClusterCa
        } else if public.is_some_and(|files| files.ca_path().is_some()) {
            NodeTrust::OwnCa
        } else {
            NodeTrust::PublicCas
        }
    }

    fn proxy_options(&self, settings: Option<&Settings>) -> ProxyOptions {
        ProxyOptions {
            is_local: self.local,
            certificate: self.certificate.clone(),
            key: self.key.clone(),
            ca_file: self.ca_file.clone(),
            trust: self.node_trust(settings),
            uses_acme: self.acme,
            resolver: self.certificate_resolver.clone(),
            entry_point: self.entry_point.clone(),
        }
    }

    /// Problems that the operator can fix without generating the file again.
    fn warnings(&self, Environment { layout, settings, .. }: &Environment) -> Vec<String> {
        let settings = settings.as_ref();
        let has_http_proxy = self.behind_proxy || (self.proxy().is_some() && !self.passthrough);
        let resolves_once = matches!(self.format, Format::Haproxy | Format::Nginx);

        // A remote node's options are unknown, so each of them gets a reminder.
        let warnings = [
            (
                self.passthrough && settings.is_none_or(|it| it.callers.balancers.is_empty()),
                "http.balancers must list HAProxy's address on every node, or all its connections fail",
            ),
            (
                has_http_proxy && settings.is_none_or(|it| it.callers.proxies.is_empty()),
                "http.proxies must list each proxy's address on every node, or the audit log and rate limits cannot \
                 distinguish clients",
            ),
            (
                !self.passthrough && settings.is_some_and(|it| !it.callers.balancers.is_empty()),
                "this configuration sends no PROXY header: remove its machines from http.balancers on every node",
            ),
            (
                settings.is_none_or(|it| it.drain < MIN_DRAIN),
                "http.drain_s must be at least 5 on every node, or requests can fail during restarts",
            ),
            (
                self.behind_proxy && settings.is_none(),
                "with --url, the check does not cover LDAP or mutual TLS: if you use them, run this on each machine",
            ),
            (layout.is_on_one_machine(), "all nodes run on one machine, and fail with it: add a node elsewhere"),
            (
                resolves_once && layout.origins().any(|origin| origin.ip().is_none()),
                "this proxy resolves the nodes' names only when it starts: add them to /etc/hosts, so that it can \
                 start while DNS is down",
            ),
        ];
        warnings.into_iter().filter(|(applies, _)| *applies).map(|(_, warning)| warning.to_owned()).collect()
    }

    async fn keepalived(&self, environment: &Environment, warnings: &mut Vec<String>) -> Result<Generated, String> {
        let Environment { layout, settings, is_on_host } = environment;
        let floating = self
            .floating_address
            .ok_or("--as keepalived requires --floating-address, with an unused address in the machines' network")?;
        let (interface, prefix_len) = self.interface_and_prefix(floating, *is_on_host, warnings)?;
        if *is_on_host && interfaces::is_gateway(floating.ip) {
            return Err(format!("a router already has the address {}: choose an unused one", floating.ip));
        }

        let mut resolved = BTreeMap::new();
        for origin in layout.origins() {
            resolved.insert(origin.host.clone(), resolve(origin).await);
        }
        let options = FloatingOptions {
            address: floating.ip,
            prefix_len,
            interface,
            router_id: self.router_id,
            is_behind_proxy: self.behind_proxy,
            has_other_listeners: settings
                .as_ref()
                .is_some_and(|it| it.ldap.port_count() > 0 || it.mtls_listen.is_some()),
            listen: settings.as_ref().filter(|_| *is_on_host).map(|settings| settings.listen),
            resolved,
        };
        let generated = layout.keepalived(&options, warnings)?;

        let addresses = resolve(layout.issuer()).await;
        if addresses.is_empty() || addresses.iter().any(|address| *address != floating.ip) {
            let host = &layout.issuer().host;
            warnings.push(format!("{host} must resolve only to {}: update its DNS records", floating.ip));
        }
        Ok(generated)
    }

    fn interface_and_prefix(
        &self,
        FloatingAddress { ip, prefix_len }: FloatingAddress,
        is_on_host: bool,
        warnings: &mut Vec<String>,
    ) -> Result<(String, u32), String> {
        if is_on_host && let Some(route) = interfaces::find_route(ip, self.interface.as_deref()) {
            // With another prefix, the machine may use the floating address as the source of its own connections.
            if prefix_len.is_some_and(|given| given != route.prefix_len) {
                return Err(format!("the network of {ip} has the prefix /{}: omit yours", route.prefix_len));
            }
            return Ok((route.interface, route.prefix_len));
        }

        // Not every container is detected, so both flags together are always sufficient.
        if let (Some(interface), Some(prefix_len)) = (&self.interface, prefix_len) {
            if is_on_host {
                warnings.push(format!("no interface {interface:?} is in the network of {ip} here: check its name"));
            }
            return Ok((interface.clone(), prefix_len));
        }

        let remedy = format!(
            "pass the interface and prefix length that `ip -brief address` shows on the host, as in --interface eth0 \
             --floating-address {ip}/{}",
            if ip.is_ipv4() { 24 } else { 64 }
        );
        Err(match is_on_host {
            true => format!(
                "no matching interface is in the network of {ip}: choose an address in this machine's network. In a \
                 container, {remedy}"
            ),
            false => format!("the host's interfaces are not visible in a container or with --url: {remedy}"),
        })
    }
}

/// Refuses to write keepalived's file if the main file, in `dir` or above it, already defines the same instance.
fn reject_second_instance(dir: &Path) -> Result<(), Failure> {
    let defines_instance = |file: &PathBuf| {
        let text = std::fs::read_to_string(file).unwrap_or_default();
        text.lines().any(|line| line.split_whitespace().take(2).eq(["vrrp_instance", "symbolon"]))
    };
    let dir = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    match dir.ancestors().take(2).map(|dir| dir.join("keepalived.conf")).find(defines_instance) {
        Some(main) => Err(Failure::Failed(format!(
            "nothing was written, because {} already defines the VRRP instance symbolon: remove the generated lines \
             from that file, or rename it if it has no others, and run this command again",
            main.display()
        ))),
        None => Ok(()),
    }
}

/// The IP addresses of a host, or none if it cannot be resolved.
async fn resolve(origin: &ProxyOrigin) -> Vec<IpAddr> {
    if let Some(ip) = origin.ip() {
        return vec![ip];
    }
    match tokio::time::timeout(RESOLVE_TIMEOUT, resolver::resolve(&origin.host, origin.port)).await {
        Ok(Ok(addresses)) => addresses.iter().map(|address| address.ip()).collect(),
        _ => Vec::new(),
    }
}
