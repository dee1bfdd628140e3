//! A counter on several nodes, tested by the engine. Each node counts its additions and sends the counts to the others.
//! `cargo run -p symbolon-engine --example counter -- fuzz` looks for seeds at which the sum over all nodes is wrong.

use std::collections::VecDeque;
use std::process::ExitCode;

use serde::{Deserialize, Serialize};
use symbolon_engine::cluster::{Check, Effect, Event, Machine, Request, Simulation, System};
use symbolon_engine::{Bug, KeyedRng, cli};

/// How often a node sends its counts to the other nodes.
const GOSSIP_MS: u64 = 200;

/// One node of the counter. It stores, for each node, the sum of what that node added.
pub struct Counter {
    node_index: usize,
    sums: Vec<u64>,
    /// The counts on the disk. Only these are sent to other nodes, since a crash loses the rest.
    durable: Vec<u64>,
    /// The counts that this node last sent to the other nodes.
    last_sent: Vec<u64>,
    /// Writes that are under way, each with the call that it answers.
    pending_writes: VecDeque<(Vec<u64>, Option<u64>)>,
    mutant: Option<&'static str>,
}

/// A client request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CounterRequest {
    /// Adds this to the counter.
    Add(u64),
}

impl Counter {
    fn write(&mut self, answers: Option<u64>) -> Effect<Counter> {
        self.pending_writes.push_back((self.sums.clone(), answers));
        Effect::Write(self.sums.clone())
    }
}

impl Machine for Counter {
    type Message = Vec<u64>;
    type Call = CounterRequest;
    type Answer = ();
    type Disk = Vec<u64>;
    type State = Vec<u64>;

    fn handle(&mut self, now_ms: u64, event: Event<Counter>) -> Vec<Effect<Counter>> {
        match event {
            Event::Begins | Event::Tick => {
                let told = std::mem::replace(&mut self.last_sent, self.durable.clone());
                let is_silent = self.mutant == Some("tell-once") && told == self.last_sent;
                let others = (0..self.sums.len()).filter(|node| *node != self.node_index && !is_silent);
                let sends = others.map(|to| Effect::Send { to, message: self.last_sent.clone() });
                sends.chain([Effect::Wake { at_ms: now_ms + GOSSIP_MS }]).collect()
            }
            Event::Message { message, .. } => {
                let before = self.sums.clone();
                for (known, told) in self.sums.iter_mut().zip(message) {
                    *known = if self.mutant == Some("last-one-wins") { told } else { told.max(*known) };
                }
                if self.sums == before { Vec::new() } else { vec![self.write(None)] }
            }
            Event::Call { number, call: CounterRequest::Add(count) } => {
                self.sums[self.node_index] += count;
                if self.mutant == Some("answer-too-early") {
                    return vec![Effect::Answer { number, answer: () }, self.write(None)];
                }
                vec![self.write(Some(number))]
            }
            Event::Written => {
                let Some((sums, number)) = self.pending_writes.pop_front() else { return Vec::new() };
                self.durable = sums;
                number.map(|number| Effect::Answer { number, answer: () }).into_iter().collect()
            }
        }
    }

    fn state(&self) -> Vec<u64> {
        self.sums.clone()
    }
}

/// The replicated counter, as a system under test.
#[derive(Clone)]
pub struct CounterSystem;

impl System for CounterSystem {
    type Machine = Counter;

    const PROGRAM: &'static str = "counter";
    const BUGS: &'static [Bug] = &[
        Bug { name: "answer-too-early", does: "A node responds before the addition is written to disk." },
        Bug { name: "tell-once", does: "A node sends each change only once, although messages can be lost." },
        Bug { name: "last-one-wins", does: "A delayed message overwrites newer state." },
    ];

    fn begin(&self, (own, nodes): (usize, usize), disk: Option<Vec<u64>>, bug: Option<&'static str>) -> Counter {
        let sums = disk.unwrap_or_else(|| vec![0; nodes]);
        Counter {
            node_index: own,
            durable: sums.clone(),
            sums,
            last_sent: Vec::new(),
            pending_writes: VecDeque::new(),
            mutant: bug,
        }
    }

    fn draw(&self, rng: KeyedRng) -> CounterRequest {
        CounterRequest::Add(rng.between(1, 9))
    }

    fn check(&self) -> Box<dyn Check<Counter>> {
        Box::new(SumCheck { requested: 0, acknowledged: 0 })
    }
}

/// Checks that the counter includes every acknowledged addition, and none that nobody requested.
struct SumCheck {
    requested: u64,
    acknowledged: u64,
}

impl Check<Counter> for SumCheck {
    fn on_request(&mut self, request: &Request<CounterRequest>) {
        let CounterRequest::Add(count) = &request.call;
        self.requested += count;
    }

    fn on_response(&mut self, request: &Request<CounterRequest>, _at_ms: u64, (): &()) -> Result<(), String> {
        let CounterRequest::Add(count) = &request.call;
        self.acknowledged += count;
        Ok(())
    }

    fn end(&mut self, state: &Vec<u64>) -> Result<(), String> {
        let (SumCheck { requested: asked, acknowledged: promised }, counter) = (self, state.iter().sum::<u64>());
        match (*promised..=*asked).contains(&counter) {
            true => Ok(()),
            false => Err(format!("the counter is {counter}; {promised} was acknowledged, and {asked} was requested")),
        }
    }
}

fn main() -> ExitCode {
    cli::main(&Simulation::new(CounterSystem))
}
