//! Records steps, and the responses that callers received, in the run's history. Recording does not affect the run.

use crate::history::Recorder;
use crate::observation::MintedToken;
use crate::plan::action::StepAction;

/// The kinds of things that the title of a step can name.
const SUBJECT_KINDS: [&str; 5] = ["client", "scope", "token", "session", "user"];

/// Records a step of the plan, with the things that its title names.
pub(crate) fn record_step(recorder: &mut Recorder, node: Option<usize>, action: &StepAction) {
    let title = action.title();
    let words: Vec<&str> = title.split([' ', ':']).collect();
    // The title of a sequence is a sentence, in which these words are not followed by names.
    let is_sequence = matches!(action, StepAction::RunSequence(_));
    let named = words.windows(2).filter(|pair| !is_sequence && SUBJECT_KINDS.contains(&pair[0]));
    let mut about: Vec<String> = named.map(|pair| pair.join(" ")).collect();
    about.extend(action.describe().action().subject);
    recorder.begin_step(node, action, title, &about);
}

pub(crate) fn token_issued(recorder: &mut Recorder, node: usize, token: &MintedToken) {
    let name = recorder.name(&format!("{:?}", token.id), &format!("token {}", token.name));
    let client = recorder.lookup_name(&token.client).unwrap_or_default();
    recorder.record_result(node, format!("issue {name} to {client}: ok"), &[name, client]);
}

pub(crate) fn token_introspected(recorder: &mut Recorder, node: usize, token: &MintedToken, active: bool) {
    let name = recorder.lookup_name(&format!("{:?}", token.id)).unwrap_or_default();
    let client = recorder.lookup_name(&token.client).unwrap_or_default();
    let verdict = if active { "valid" } else { "not valid" };
    recorder.record_result(node, format!("{name} is {verdict}"), &[name, client]);
}

/// Records the response to a client that has no permission to introspect the token.
pub(super) fn foreign_token_introspected(recorder: &mut Recorder, node: usize, token: &MintedToken, active: bool) {
    let name = recorder.lookup_name(&format!("{:?}", token.id)).unwrap_or_default();
    let outcome = if active { "reported as active" } else { "reported as inactive" };
    recorder.record_result(node, format!("an unrelated client introspects {name}: {outcome}"), &[name]);
}

/// Records that a node notified an app that a session has ended.
pub(crate) fn logout_sent(recorder: &mut Recorder, node: usize, app: &str) {
    let client = recorder.lookup_name(app).unwrap_or_default();
    recorder.record_result(node, format!("send a logout token to {client}"), &[client]);
}
