//! Measures what open grants cost: the memory of both nodes, the gossip between them, and the time of a refresh. The
//! app is a public client, so each of its refresh tokens works once, and all nodes remember how far the rotation of
//! each grant has come.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};

use super::figure::Figure;
use super::{Pace, allowed, spread, together};
use crate::numbers::quantile;
use crate::plan::verb::{Auth, CreateClient};
use crate::report::remark;
use crate::worlds::live::api::{Api, Client, GossipStats, Session};
use crate::worlds::live::{Cluster, Layout, proc};
use crate::worlds::{Heard, redemption, refreshing};

/// The number of people who sign in at the app. There are so many because codes and refresh tokens of one person may be
/// used only 16,384 times a day.
const PEOPLE: usize = 128;
/// The number of people who refresh at the same time while refreshes are timed. There are so few that none waits for
/// another.
const FEW: usize = 2;
/// The second node must hold all grants within this time.
const SETTLES_WITHIN: Duration = Duration::from_secs(120);

/// Somebody who is signed in, and the last refresh token that the app has for them.
struct GrantHolder {
    api: Api,
    client: Arc<Client>,
    session: Session,
    refresh: String,
}

/// Measures two nodes at each of these numbers of open grants.
pub(super) async fn measure(pace: &Pace) -> Result<Vec<Figure>> {
    let layout = Layout { tls: false, ..Layout::of(2) };
    let mut cluster = Cluster::lay_out(&layout).await?;
    cluster.start().await?;
    let admins = cluster.join().await?;
    let mut people = sign_in(&cluster, &admins[0]).await?;
    spread::settled(&cluster, &admins, SETTLES_WITHIN).await?;
    let (mut figures, mut open) = (Vec::new(), 0);
    for wanted in pace.grants {
        remark(&format!("measuring {wanted} active grants …"));
        let before = GossipStats::of(&cluster.nodes()[0].api.stats(&admins[0]).await?);
        let (begin, added) = (Instant::now(), wanted - open);
        people = together(PEOPLE, people, |person| person.open_grants(added / PEOPLE)).await?;
        let opened_per_s = added as f64 / begin.elapsed().as_secs_f64();
        open = *wanted;
        agreed(&cluster, &admins).await?;
        let after = GossipStats::of(&cluster.nodes()[0].api.stats(&admins[0]).await?);
        let bytes = (after.bytes_out - before.bytes_out) as f64 / added as f64;
        let until = Instant::now() + pace.slice;
        let few = people.split_off(PEOPLE - FEW);
        let (few, latencies_us): (Vec<_>, Vec<_>) =
            together(FEW, few, |person| person.refresh_until(until)).await?.into_iter().unzip();
        people.extend(few);
        let mut latencies_us = latencies_us.concat();
        latencies_us.sort_unstable();
        let name = |figure: &str| format!("grants.{wanted}.{figure}");
        let ms = |share| f64::from(quantile(&latencies_us, share).unwrap_or_default()) / 1000.0;
        for (node, which) in cluster.nodes().iter().zip(["resident", "resident_elsewhere"]) {
            let resident = proc::resident(node.pid().await?).context("cannot read the node's memory usage")?;
            figures.push(Figure::new(name(which), resident as f64 / f64::from(1 << 20), "MiB"));
        }
        figures.extend([
            Figure::new(name("gossip"), bytes, "B"),
            Figure::new(name("refresh.p50"), ms(0.5), "ms"),
            Figure::new(name("refresh.p99"), ms(0.99), "ms"),
            Figure::new(name("opened"), opened_per_s, "1/s"),
        ]);
    }
    cluster.end().await?;
    Ok(figures)
}

/// Adds the people, and signs them in at the first node.
async fn sign_in(cluster: &Cluster, admin: &Session) -> Result<Vec<GrantHolder>> {
    let api = &cluster.nodes()[0].api;
    let app = CreateClient { client: "bench".into(), auth: Auth::None, ..CreateClient::default() };
    let client = Arc::new(api.create(admin, &app).await?);
    let mut people = Vec::with_capacity(PEOPLE);
    for number in 0..PEOPLE {
        let (name, password) = (format!("person-{number}"), format!("password for user {number}"));
        api.add_user(admin, &name, Some(&password), false).await?;
        let session = api.login(&name, &password).await?;
        people.push(GrantHolder { api: api.clone(), client: client.clone(), session, refresh: String::new() });
    }
    Ok(people)
}

/// Waits until both nodes report the same number of entries in which they store grants.
async fn agreed(cluster: &Cluster, admins: &[Session]) -> Result<()> {
    let begin = Instant::now();
    while begin.elapsed() < SETTLES_WITHIN {
        let mut known = Vec::new();
        for (node, admin) in cluster.nodes().iter().zip(admins) {
            known.push(
                node.api.stats(admin).await?["counts"]["revoked"]
                    .as_u64()
                    .context("the response contains no revocation count")?,
            );
        }
        if known.iter().all(|count| *count == known[0]) {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    bail!("not all grants were replicated to the second node")
}

impl GrantHolder {
    /// Opens this many grants, each as if the app were on another device, and refreshes the tokens of each grant once.
    async fn open_grants(mut self, count: usize) -> Result<GrantHolder> {
        for _ in 0..count {
            let code = self.api.authorize(&self.client, &self.session, &allowed()).await?;
            self.refresh = self.asks(redemption(&code)).await?;
            self.refresh = self.asks(refreshing(&self.refresh)).await?;
        }
        Ok(self)
    }

    async fn refresh_until(mut self, until: Instant) -> Result<(GrantHolder, Vec<u32>)> {
        let mut latencies_us = Vec::new();
        while Instant::now() < until {
            let begin = Instant::now();
            self.refresh = self.asks(refreshing(&self.refresh)).await?;
            latencies_us.push(u32::try_from(begin.elapsed().as_micros())?);
        }
        Ok((self, latencies_us))
    }

    /// Sends this token request, and returns the new refresh token.
    async fn asks(&self, form: Vec<(&str, &str)>) -> Result<String> {
        match self.api.tokens(&self.client, form).await? {
            Heard::Tokens { refresh: Some(refresh), .. } => Ok(refresh),
            other => bail!("expected a new refresh token for a public client, but received {other:?}"),
        }
    }
}
