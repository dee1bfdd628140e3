//! Carries out the steps of a plan on real nodes, one node after the other. Each returns its result in a few words.

use std::sync::Arc;

use anyhow::{Context, Result, bail};

use super::cluster::random_key;
use super::context::{AdminLogin, LiveContext};
use super::traffic::{Progress, TrafficLoops, TrafficSource, TrafficTally};
use crate::client::CallResult;
use crate::plan::action::{ActionKind, Login, Traffic};
use crate::plan::{Step, StepAction};
use crate::runner::actions::no_effect_warning;

impl LiveContext {
    pub(super) async fn execute_step(self: &Arc<Self>, step: &Step, progress: &dyn Progress) -> Result<String> {
        if let Some(why) = super::support::unsupported_reason(&step.verb) {
            bail!("{why}");
        }
        let indices = self.resolve_nodes(&step.on)?;
        match &step.verb {
            StepAction::Traffic(traffic) => return self.traffic_step(traffic, &indices, progress).await,
            StepAction::Wait(wait) => {
                tokio::time::sleep(wait.span.0).await;
                return Ok(String::new());
            }
            once if once.describe().action().is_once => return self.apply_action(once, 0).await,
            _ => {}
        }
        let mut summaries = Vec::new();
        for index in indices {
            let seen = match step.verb.kind() {
                ActionKind::Request => self.send_call(&step.verb, index).await,
                ActionKind::Command | ActionKind::Care | ActionKind::Fault | ActionKind::Lie => {
                    self.apply_action(&step.verb, index).await
                }
            };
            let seen = seen.with_context(|| self.node(index).name.clone())?;
            if !summaries.contains(&seen) {
                summaries.push(seen);
            }
        }

        // A step is without effect only if it had none on any node.
        let has_effect = |summary: &String| no_effect_warning("", summary).is_none();
        if summaries.iter().any(has_effect) {
            summaries.retain(has_effect);
        }
        Ok(summaries.join(" · "))
    }

    /// Sends the call of a step to a node.
    async fn send_call(&self, action: &StepAction, index: usize) -> Result<String> {
        match action {
            StepAction::CreateClients(create) => {
                for one in create.individual_steps() {
                    Box::pin(self.send_call(&one.into(), index)).await?;
                }
                return Ok(format!("{} created", create.count));
            }
            StepAction::SetClusterKey(set) => {
                let fresh = random_key()?;
                self.state().names.keys.entry(set.key.clone()).or_insert(fresh);
            }
            StepAction::WithdrawKey(withdraw) => {
                let signer = self.active_signing_kid(&withdraw.of).await?;
                self.state().names.signer = Some(signer);
            }
            _ => {}
        }
        let ask = action
            .describe()
            .ask(&self.state().names)
            .context("the step refers to an object that no earlier step created")?;
        let (call, _, requests, bind_names) = ask.into_parts();
        let admin = if requests.need_admin() { Some(self.admin_session(index)?) } else { None };
        let result = requests.send(&self.node(index).api, admin.as_ref()).await?;
        bind_names(&mut self.state().names, &result);
        // The plan may end any session that it names, so the world acts only in sessions without a name.
        if let (StepAction::Login(login @ Login { name: None, .. }), CallResult::Session(session)) = (action, &result)
            && session.admin
        {
            let (user, password) = (login.user.clone(), crate::plan::action::sent_password(&login.password));
            self.state().operators.insert(index, AdminLogin { user, password, session: session.clone() });
        }
        if let Some(user) = call.ends_sessions_of() {
            self.replace_admin(user).await?;
        }
        Ok(match (action, &result) {
            (_, CallResult::Client(client)) => format!("ID {}", client.id),
            (StepAction::SetClusterKey(set), _) => format!("{}, identical on each node", set.key),
            _ => result.summary(),
        })
    }

    /// Asks the named node for the `kid` of its active signing key.
    async fn active_signing_kid(&self, name: &str) -> Result<String> {
        let signer = self.plan.node_index(name).with_context(|| format!("there is no node {name}"))?;
        let stats = self.node(signer).api.stats(&self.admin_session(signer)?).await?;
        let kid =
            stats["active_signing_kid"].as_str().with_context(|| format!("{name} has no active signing key"))?;
        Ok(kid.to_owned())
    }

    async fn traffic_step(&self, traffic: &Traffic, indices: &[usize], progress: &dyn Progress) -> Result<String> {
        let clients = traffic.clients.iter().map(|name| self.client(name)).collect::<Result<Vec<_>>>()?;
        let nodes = indices.iter().map(|index| (*index, self.node(*index).api.clone())).collect();
        let source = Arc::new(TrafficSource { settings: traffic.clone(), nodes, clients });
        let earlier = self.state().running_traffic.take();
        let tally = match earlier {
            Some(loops) => loops.stop().await,
            None => TrafficTally::new(self.plan.nodes.len()),
        };
        let report = TrafficLoops::start(&source, tally).run_for(traffic.duration(self.short).0, progress).await;
        let mut state = self.state();
        state.traffic.iter_mut().zip(&report.nodes).for_each(|(total, node)| total.merge(node));
        let summary = report.summarize(&source)?;
        if traffic.keep_running {
            state.running_traffic = Some(TrafficLoops::start(&source, TrafficTally::new(self.plan.nodes.len())));
        }
        Ok(summary)
    }
}
