//! Validates what deserialization cannot: a plan may refer only to nodes that exist, and to objects that an earlier
//! step created.

use std::borrow::Cow;
use std::collections::BTreeSet;

use symbolon_core::state::name::normalize_name;

use super::actions::NameRef;
use crate::plan::action::{ActionKind, StepAction};
use crate::plan::names::numbered_names;
use crate::plan::promise::{Variation, longest_variation};
use crate::plan::read::{self, line_of_key};
use crate::plan::{Expect, LinkSetting, Plan, PlanEntry, PlanError, PlanItem, Presence, Span, Step, UserStatus};

struct KnownNames<'p> {
    plan: &'p Plan,
    /// The latest `at` time of the steps so far.
    at: Span,
    /// The kind and name of each object that the steps so far have created.
    objects: BTreeSet<(&'static str, Cow<'p, str>)>,
}

/// Checks the plan's settings, then its entries in order.
pub(crate) fn validate_plan(file: &str, text: &str, plan: &Plan) -> Result<(), PlanError> {
    let error = |line: usize, problem: String| PlanError { file: file.into(), line, problem };
    check_settings(plan).map_err(|(key, problem)| error(line_of_key(text, &key), problem))?;
    let mut names = KnownNames { plan, at: Span::default(), objects: BTreeSet::new() };
    plan.acts.iter().try_for_each(|entry| names.check_entry(entry).map_err(|problem| error(entry.line, problem)))
}

/// Checks everything but the entries. An error has the dotted path of the key, and the problem.
fn check_settings(plan: &Plan) -> Result<(), (String, String)> {
    let mut names = BTreeSet::new();
    for name in &plan.nodes {
        let plain = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        if !plain || name == "all" || !names.insert(name) {
            let rule = "names must be unique, contain only letters, digits and `-`, and not be `all`";
            return Err(("nodes".into(), format!("invalid node name `{name}`: {rule}")));
        }
    }
    if plan.patterns && !plan.forgiving {
        let problem = "`patterns = true` requires `lenient = true`, because a pattern may match nothing";
        return Err(("patterns".to_owned(), problem.into()));
    }
    if plan.promise.as_ref().is_some_and(|promise| !promise.spliced) {
        if plan.nodes != numbered_names(plan.nodes.len()) {
            return Err(("nodes".into(), "a promise cannot name its nodes; give their number".into()));
        } else if plan.forgiving || plan.steps().any(|step| !step.is_awaited()) {
            let problem = "every step of a promise must be awaited and succeed; remove `lenient`, `at` and `when`";
            return Err(("promise".into(), problem.into()));
        }
    }
    if plan.real_cryptography && plan.has_sequences() {
        let problem = "`operation` steps require simulated cryptography; remove `real-cryptography`";
        return Err(("real-cryptography".to_owned(), problem.into()));
    }
    let lists = [
        ("heals", &plan.heals),
        ("absent", &plan.absent),
        ("uninvited", &plan.uninvited),
        ("allowed-nodes", &plan.allowed_nodes),
        ("newcomers", &plan.newcomers),
    ];
    for (key, names) in lists {
        names.iter().try_for_each(|name| require_node(plan, name)).map_err(|problem| (key.to_owned(), problem))?;
    }
    for name in plan.clocks.keys() {
        require_node(plan, name).map_err(|problem| (format!("clocks.{name}"), problem))?;
    }
    plan.gossip.thresholds.validate()?;
    plan.faults.validation_error().map_or(Ok(()), Err)
}

/// Whether a step deletes this client, so that another may create it again.
fn deletes_client(plan: &Plan, name: &str) -> bool {
    plan.steps().any(|step| matches!(&step.verb, StepAction::DeleteClient(delete) if delete.client == name))
}

fn require_node(plan: &Plan, name: &str) -> Result<(), String> {
    let known = || format!("unknown node `{name}`; the nodes are {}", plan.nodes.join(", "));
    plan.node_index(name).map(drop).ok_or_else(known)
}

impl<'p> KnownNames<'p> {
    fn check_entry(&mut self, entry: &'p PlanEntry) -> Result<(), String> {
        let on = match &entry.what {
            PlanItem::Step(step) => &step.on,
            PlanItem::Expect(expect) => &expect.on,
        };
        let nodes =
            on.resolve(&self.plan.nodes).or_else(|name| require_node(self.plan, &name).map(|()| Vec::new()))?;
        if nodes.is_empty() {
            return Err("`on` must name at least one node".into());
        }
        match &entry.what {
            PlanItem::Step(step) => self.check_step(step),
            PlanItem::Expect(expect) => {
                self.check_expectation(expect)?;
                let Some(user) = expect.user.as_ref().filter(|user| user.is == UserStatus::Gone) else {
                    return Ok(());
                };
                let name = normalize_name(&user.id);
                require_creation(
                    self.plan,
                    entry,
                    ("user", &user.id),
                    |action| matches!(action, StepAction::AddUser(add) if normalize_name(&add.user) == name),
                )
            }
        }
    }

    fn check_step(&mut self, step: &'p Step) -> Result<(), String> {
        if let Some(at) = step.at {
            if at < self.at {
                return Err(format!(
                    "steps must be in time order: this step is at {at}, but an earlier step is at {}",
                    self.at
                ));
            }
            self.at = at;
        }
        if step.refused && (step.at.is_some() || !step.verb.can_be_refused()) {
            return Err("`refused` is only valid for requests to a node, and not together with `at`, because \
                 the run does not wait for the response to such a step"
                .into());
        }
        if step.because.is_some() && !step.refused {
            return Err("`because` requires `refused = true`".into());
        }
        if step.within.is_some() && step.at.is_some() {
            return Err(
                "`within` is not valid together with `at`, because the run does not wait for such a step".into()
            );
        }
        self.check_anchor(step)?;
        self.reject_self_link(step)?;
        step.verb.describe().problem(self.plan, &step.on).map_or(Ok(()), Err)?;
        step.verb.describe().action().names.into_iter().try_for_each(|name| match name {
            NameRef::Node(name) => require_node(self.plan, name),
            NameRef::Port if self.plan.link == LinkSetting::None => {
                Err(format!("`{}` requires the replica link; add link = \"required\"", step.verb.key()))
            }
            NameRef::Port => Ok(()),
            NameRef::Needs(kind, name) => self.require_object(kind, name),
            NameRef::Makes(kind, name) => {
                let is_repeated = !self.objects.insert((kind, name.clone()));
                if is_repeated && kind == "client" && !self.plan.forgiving && !deletes_client(self.plan, &name) {
                    return Err(format!("an earlier step already creates the client `{name}`; use a different name"));
                }
                Ok(())
            }
        })
    }

    fn check_anchor(&self, step: &Step) -> Result<(), String> {
        let Some(anchor) = &step.when else { return Ok(()) };
        if step.refused || step.within.is_some() || matches!(step.verb, StepAction::Wait(_)) {
            return Err("`when` is not valid together with `refused`, `within` or `wait`, because the run does not \
                 wait for such a step"
                .into());
        }

        match anchor.on.as_ref().unwrap_or(&step.on).resolve(&self.plan.nodes) {
            Ok(nodes) if nodes.is_empty() => Err("`when.on` must name at least one node".into()),
            Ok(_) => Ok(()),
            Err(name) => require_node(self.plan, &name),
        }
    }

    /// Rejects a fault on the link from a node to itself, which would have no effect. Generated plans are lenient, and
    /// may have one if they have a single node.
    fn reject_self_link(&self, step: &Step) -> Result<(), String> {
        let is_link_fault = matches!(
            step.verb,
            StepAction::Cut(_) | StepAction::Clog(_) | StepAction::Relay(_) | StepAction::Intrude(_)
        );
        let Some(to) = step.verb.nodes().pop().filter(|_| is_link_fault && !self.plan.forgiving) else {
            return Ok(());
        };
        let senders = step.on.resolve(&self.plan.nodes).unwrap_or_default();
        match senders.iter().all(|sender| self.plan.nodes[*sender] == to) {
            true => Err(format!(
                "`{}` names the link from {to} to itself: `on` is the sender, and `{0}` is the receiver. \
                 To isolate {to}, use `partition`",
                step.verb.key()
            )),
            false => Ok(()),
        }
    }

    /// Requires that an earlier step created the object. A lenient plan is exempt, because it skips steps whose
    /// target is missing.
    fn require_object(&self, kind: &'static str, name: &'p str) -> Result<(), String> {
        match self.plan.forgiving || self.objects.contains(&(kind, name.into())) {
            true => Ok(()),
            false => Err(format!("no earlier step creates the {kind} `{name}`")),
        }
    }

    fn check_expectation(&self, expect: &'p Expect) -> Result<(), String> {
        let selected = BTreeSet::from_iter(expect.on.resolve(&self.plan.nodes).unwrap_or_default());
        // Shrinking may remove nodes from a lenient plan.
        if expect.converged == Some(false) && selected.len() < 2 && !self.plan.forgiving {
            return Err("`converged = false` compares the nodes in `on`; list at least two".into());
        }
        if expect.title().is_empty() {
            let keys = "client, scope, token, session, user, alarm, api, status, ready or converged";
            return Err(format!("the expectation is empty; add {keys}"));
        }
        if let Some(alarm) = &expect.alarm {
            alarm.validate()?;
        }
        if let Some(status) = &expect.status {
            status.validate()?;
        }
        if let Some(api) = &expect.api {
            api.validate()?;
            api.require_route(crate::client::route_list().iter().map(|(_, pattern)| pattern.as_str()))?;
            api.clients().try_for_each(|name| self.require_object("client", name))?;
        }
        let client = expect.client.as_ref().map(|client| ("client", &client.id));
        let token = expect.token.as_ref().map(|token| ("token", &token.id));
        let by = expect.token.as_ref().and_then(|token| Some(("client", token.by.as_ref()?)));
        let session = expect.session.as_ref().map(|session| ("session", &session.id));
        let named = [client, token, by, session].into_iter().flatten();
        named.into_iter().try_for_each(|(kind, name)| self.require_object(kind, name))
    }
}

/// Requires that a step before `entry` can create a user or scope, which is otherwise always gone. Operations choose
/// the names of their objects at run time, so they can create any.
fn require_creation(
    plan: &Plan,
    entry: &PlanEntry,
    (kind, name): (&str, &str),
    creates: impl Fn(&StepAction) -> bool,
) -> Result<(), String> {
    let can_create = |action: &StepAction| {
        matches!(action, StepAction::RunSequence(_) | StepAction::Perform(_)) || creates(action)
    };
    let mut earlier = plan.acts.iter().take_while(|other| !std::ptr::eq(*other, entry));
    match plan.forgiving || earlier.any(|other| matches!(&other.what, PlanItem::Step(step) if can_create(&step.verb)))
    {
        true => Ok(()),
        false => Err(format!("no earlier step creates the {kind} `{name}`")),
    }
}

impl Plan {
    /// Describes the expectations that are probably mistakes. The scenario can still run, so they are not errors.
    pub(crate) fn warnings(&self, file: &str) -> Vec<String> {
        let mut warnings = Vec::new();
        for (index, entry) in self.acts.iter().enumerate() {
            let PlanItem::Expect(expect) = &entry.what else { continue };
            let mut warn = |problem: String| warnings.push(format!("warning: {file}:{}: {problem}", entry.line));
            if let Some(PlanEntry { line, what: PlanItem::Step(step), .. }) = self.acts[..index].last()
                && step.at.is_some()
                && matches!(step.verb.kind(), ActionKind::Request)
                && expect.within.is_none()
            {
                warn(format!(
                    "the step on line {line} has `at` and is not awaited, so this expectation may see the state \
                     before it; add `within`, or remove `at`"
                ));
            }
            if let Some(scope) = expect.scope.as_ref().filter(|scope| scope.is == Presence::Gone) {
                let creates = |action: &StepAction| match action {
                    StepAction::DefineScope(define) => define.scope == scope.id,
                    StepAction::Equivocate(equivocate) => equivocate.scope == scope.id,
                    StepAction::EditObjects(edit) => edit.objects.contains_key(&format!("scopes/{}", scope.id)),
                    StepAction::Put(put) => put.member.strip_prefix("scopes/") == Some(scope.id.as_str()),
                    _ => false,
                };
                require_creation(self, entry, ("scope", &scope.id), creates).unwrap_or_else(&mut warn);
            }
            let selected = BTreeSet::from_iter(expect.on.resolve(&self.nodes).unwrap_or_default());
            if expect.converged == Some(true) && selected.len() == 1 && self.nodes.len() > 1 {
                warn(
                    "`converged` compares only the nodes in `on`, so it is always true here; list at least two"
                        .into(),
                );
            }
        }
        warnings
    }

    /// Reads and checks a plan. `file` is used only in error messages.
    ///
    /// # Errors
    /// The file, the line, what is wrong there and what would be right.
    pub fn parse(file: &str, text: &str) -> Result<Plan, PlanError> {
        let text = symbolon_engine::text::normalize(text);
        let plan = read::read(file, &text)?;
        validate_plan(file, &text, &plan)?;
        // Seeds must not be the first to find a mistake in a rarely chosen value.
        for variation in (1..longest_variation(&text)).map(Variation::Position) {
            validate_plan(file, &text, &read::read_variation(file, &text, variation)?)?;
        }
        Ok(plan)
    }
}
