//! Carries out the steps of a plan on real nodes, one node after the other. Each returns its result in a few words.

use std::sync::Arc;

use anyhow::{Context, Result, bail};

use super::cluster::random_key;
use super::stage::{LiveStage, Operator};
use super::traffic::{self, Progress};
use crate::plan::verb::{Kind, Login, Traffic};
use crate::plan::{Step, Verb};
use crate::worlds::Heard;

impl LiveStage {
    pub(super) async fn step(self: &Arc<Self>, step: &Step, progress: &dyn Progress) -> Result<String> {
        if let Some(why) = super::refusal::of_verb(&step.verb) {
            bail!("{why}");
        }
        let places = self.resolve(&step.on)?;
        match &step.verb {
            Verb::Traffic(traffic) => return self.traffic_step(traffic, &places, progress).await,
            Verb::Wait(wait) => {
                tokio::time::sleep(wait.span.0).await;
                return Ok(String::new());
            }
            once if once.describe().action().is_once => return self.act(once, 0).await,
            _ => {}
        }
        let mut saw = Vec::new();
        for place in places {
            let seen = match step.verb.kind() {
                Kind::Request => self.ask(&step.verb, place).await,
                Kind::Command | Kind::Care | Kind::Fault | Kind::Lie => self.act(&step.verb, place).await,
            };
            let seen = seen.with_context(|| self.node(place).name.clone())?;
            if !saw.contains(&seen) {
                saw.push(seen);
            }
        }
        Ok(saw.join(" · "))
    }

    /// Sends the call of a step to a node.
    async fn ask(&self, verb: &Verb, place: usize) -> Result<String> {
        match verb {
            Verb::CreateClients(create) => {
                for one in create.each() {
                    Box::pin(self.ask(&one.into(), place)).await?;
                }
                return Ok(format!("{} created", create.count));
            }
            Verb::SetClusterKey(set) => {
                let fresh = random_key()?;
                self.state().names.keys.entry(set.key.clone()).or_insert(fresh);
            }
            Verb::WithdrawKey(withdraw) => {
                let signer = self.signer(&withdraw.of).await?;
                self.state().names.signer = Some(signer);
            }
            _ => {}
        }
        let ask = verb
            .describe()
            .ask(&self.state().names)
            .context("the step refers to an object that no earlier step created")?;
        let (call, _, requests, learn) = ask.parts();
        let admin = if requests.need_admin() { Some(self.operator(place)?) } else { None };
        let heard = requests.send(&self.node(place).api, admin.as_ref()).await?;
        learn(&mut self.state().names, &heard);
        // The plan may end any session that it names, so the world acts only in sessions without a name.
        if let (Verb::Login(login @ Login { name: None, .. }), Heard::Session(session)) = (verb, &heard)
            && session.admin
        {
            let (user, password) = (login.user.clone(), crate::plan::verb::sent_password(&login.password));
            self.state().operators.insert(place, Operator { user, password, session: session.clone() });
        }
        if let Some(user) = call.ends_sessions_of() {
            self.relieve(user).await?;
        }
        Ok(match verb {
            Verb::SetClusterKey(set) => format!("{}, identical on each node", set.key),
            _ => heard.words(),
        })
    }

    /// Asks the named node for the `kid` of its active signing key.
    async fn signer(&self, name: &str) -> Result<String> {
        let signer = self.plan.place(name).with_context(|| format!("there is no node {name}"))?;
        let stats = self.node(signer).api.stats(&self.operator(signer)?).await?;
        let kid =
            stats["active_signing_kid"].as_str().with_context(|| format!("{name} has no active signing key"))?;
        Ok(kid.to_owned())
    }

    async fn traffic_step(&self, traffic: &Traffic, places: &[usize], progress: &dyn Progress) -> Result<String> {
        let clients = traffic.clients.iter().map(|name| self.client(name)).collect::<Result<Vec<_>>>()?;
        let apis: Vec<_> = places.iter().map(|place| self.node(*place).api.clone()).collect();
        let seen = traffic::drive(traffic, traffic.lasts(self.short).0, apis, clients, progress).await;
        for (place, seen) in places.iter().zip(&seen.nodes) {
            self.state().traffic[*place].add(seen);
        }
        seen.verdict()
    }
}
