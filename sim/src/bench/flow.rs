//! Measures the code flow of people who are signed in, and the refresh of their tokens, over TLS: a node against bare
//! handlers. Only processor time is compared, since the clients work more than either server.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use tokio::task::JoinSet;

use super::Pace;
use super::figure::{Figure, Wanted};
use super::tokens::{bare_client, launch_bare};
use crate::plan::verb::{Auth, Authorize, CreateClient};
use crate::worlds::live::api::{Api, Client, Session};
use crate::worlds::live::cluster::{PASSWORD, USER};
use crate::worlds::live::dial::{Trust, loopback};
use crate::worlds::live::{Cluster, Layout, proc};
use crate::worlds::{Heard, redemption, refreshing};

/// The number of people, each with a connection. One person alone would be signed out after 16,384 codes.
const PEOPLE: usize = 16;

/// A server under measurement, and the people who sign in to an app through it.
struct FlowServer {
    pid: u32,
    people: Vec<Person>,
}

/// Somebody who is signed in, and the refresh token that the app has for them.
struct Person {
    api: Api,
    app: Arc<Client>,
    session: Session,
    refresh: String,
}

/// How often something was done, and the processor time that the server needed for it.
#[derive(Default)]
struct FlowCost {
    count: usize,
    cpu: Duration,
}

/// Measures the node and the bare handlers in turns, and compares them.
pub(super) async fn measure(pace: &Pace) -> Result<Vec<Figure>> {
    let mut cluster = Cluster::lay_out(&Layout::of(1)).await?;
    cluster.start().await?;
    let node = cluster.nodes().first().context("the cluster has no nodes")?;
    let mut ours =
        FlowServer { pid: node.pid().await?, people: sign_in(&node.api, register(&node.api).await?).await? };
    let dir = cluster.dir().to_str().context("the directory path is not valid UTF-8")?;
    let (process, port) = launch_bare(&["--flows", dir], None, &cluster.dir().join("bare.log")).await?;
    let trust = Trust::pinned(CertificateDer::from_pem_file(
        cluster.ca_file().context("the cluster has no CA certificate")?,
    )?)?;
    let mut bare =
        FlowServer { pid: process.pid(), people: sign_in(&Api::new(loopback(port, trust)), bare_client()).await? };
    let mut figures = Vec::new();
    for (name, is_refresh, goal) in [("code_flow", false, Some(Wanted::AtMost(1.6))), ("refresh", true, None)] {
        let (mut our_sum, mut bare_sum) = (FlowCost::default(), FlowCost::default());
        for turn in 0..pace.slices * 2 {
            let (side, sum) =
                if turn % 4 == 0 || turn % 4 == 3 { (&mut bare, &mut bare_sum) } else { (&mut ours, &mut our_sum) };
            side.slice(is_refresh, pace.slice, sum).await?;
        }
        let cpu = Figure::new(format!("{name}.cpu"), our_sum.cpu_us(), "µs");
        let cpu = cpu.under(format!("bare.{name}.cpu"), bare_sum.cpu_us());
        figures.push(Figure { wanted: goal, ..cpu });
    }
    process.stop().await?;
    cluster.end().await?;
    Ok(figures)
}

/// Adds the people and the app to the node.
async fn register(api: &Api) -> Result<Client> {
    let admin = api.login(USER, PASSWORD).await?;
    for number in 0..PEOPLE {
        api.add_user(&admin, &name(number), Some(PASSWORD), false).await?;
    }
    let auth = Auth::ClientSecretBasic;
    api.create(&admin, &CreateClient { client: "bench".into(), auth, app: true, ..CreateClient::default() }).await
}

async fn sign_in(api: &Api, app: Client) -> Result<Vec<Person>> {
    let (app, mut people) = (Arc::new(app), Vec::with_capacity(PEOPLE));
    for number in 0..PEOPLE {
        let session = api.login(&name(number), PASSWORD).await?;
        people.push(Person { api: api.clone(), app: app.clone(), session, refresh: String::new() });
    }
    Ok(people)
}

fn name(number: usize) -> String {
    format!("person-{number}")
}

impl FlowServer {
    /// Has all people get tokens at the same time, again and again for this long.
    async fn slice(&mut self, by_refresh: bool, lasts: Duration, sum: &mut FlowCost) -> Result<()> {
        let cpu = || proc::cpu(self.pid).context("cannot read the server's CPU time");
        let (before, until) = (cpu()?, Instant::now() + lasts);
        let mut tasks = JoinSet::new();
        for mut person in self.people.drain(..) {
            tasks.spawn(async move {
                let mut count = 0;
                while Instant::now() < until {
                    person.get_tokens(by_refresh).await?;
                    count += 1;
                }
                anyhow::Ok((person, count))
            });
        }
        while let Some(done) = tasks.join_next().await {
            let (person, count) = done??;
            self.people.push(person);
            sum.count += count;
        }
        sum.cpu += cpu()?.saturating_sub(before);
        Ok(())
    }
}

impl Person {
    /// The app gets tokens for this person: by a code, or by the refresh token that it has.
    async fn get_tokens(&mut self, by_refresh: bool) -> Result<()> {
        let code;
        let form = if by_refresh {
            refreshing(&self.refresh)
        } else {
            let how = Authorize {
                code: String::new(),
                client: String::new(),
                session: String::new(),
                allows: false,
                offline: false,
            };
            code = self.api.authorize(&self.app, &self.session, &how).await?;
            redemption(&code)
        };
        let Heard::Tokens { refresh, id: Some(_), .. } = self.api.tokens(&self.app, form).await? else {
            bail!("the response contains no ID token");
        };
        self.refresh = refresh.unwrap_or_else(|| std::mem::take(&mut self.refresh));
        Ok(())
    }
}

impl FlowCost {
    fn cpu_us(&self) -> f64 {
        self.cpu.as_micros() as f64 / self.count.max(1) as f64
    }
}
