//! Records steps, and the answers that callers received, in the history. It changes nothing in the run.

use crate::checks::MintedToken;
use crate::history::Recorder;
use crate::plan::action::StepAction;

/// The kinds of things that the title of a step can name.
const SUBJECTS: [&str; 5] = ["client", "scope", "token", "session", "user"];

/// Records a step of the plan, with the things that its title names.
pub fn step(recorder: &mut Recorder, node: Option<usize>, verb: &StepAction) {
    let title = verb.title();
    let words: Vec<&str> = title.split([' ', ':']).collect();
    let named = words.windows(2).filter(|pair| SUBJECTS.contains(&pair[0]));
    let mut about: Vec<String> = named.map(|pair| pair.join(" ")).collect();
    about.extend(verb.describe().action().subject);
    recorder.begin_step(node, verb, title, &about);
}

pub fn token_issued(recorder: &mut Recorder, node: usize, token: &MintedToken) {
    let name = recorder.name(&format!("{:?}", token.id), &format!("token {}", token.name));
    let client = recorder.known(&token.client).unwrap_or_default();
    recorder.answer(node, format!("issue {name} to {client}"), &[name, client]);
}

pub fn token_introspected(recorder: &mut Recorder, node: usize, token: &MintedToken, active: bool) {
    let name = recorder.known(&format!("{:?}", token.id)).unwrap_or_default();
    let client = recorder.known(&token.client).unwrap_or_default();
    let verdict = if active { "valid" } else { "not valid" };
    recorder.answer(node, format!("{name} is {verdict}"), &[name, client]);
}

/// Records that a node notified an app that a session has ended.
pub fn logout_sent(recorder: &mut Recorder, node: usize, app: &str) {
    let client = recorder.known(app).unwrap_or_default();
    recorder.answer(node, format!("send a logout token to {client}"), &[client]);
}
