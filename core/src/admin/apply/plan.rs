//! Plans the changes that bring the cluster in line with a declarative configuration. It orders the steps, checks the
//! references between objects, and limits how many objects one run may remove.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use super::draft::{NameSet, read_name_set};
use super::objects::{current_fields, object_identity, object_key, owned_objects};
use super::settings::POLICIES_SECTION;
use super::{Action, ApplyProblem, ApplyRun, DesiredObject, Fields, MAX_OBJECTS, MAX_PROBLEMS, Plan, apps, step};
use crate::compact::CollectTree;
use crate::fault::Invalid;
use crate::request::{Actor, Context, EarlyExit, Refusal};
use crate::state::{ObjectKind, Scope, SectionName, View};

type ObjectKeys = BTreeSet<(ObjectKind, String)>;

/// Computes what a run would do, without writing anything.
///
/// # Errors
/// If the configuration's name is invalid, or if it has too many objects.
pub fn plan(on: &Context<'_>, run: &ApplyRun, objects: &[DesiredObject]) -> Result<Plan, Refusal> {
    ApplyRun::check_name(&run.configuration)?;
    if objects.len() > MAX_OBJECTS {
        return Err(Refusal::invalid("objects", format!("must contain at most {MAX_OBJECTS} entries")));
    }
    let (mut plan, mut listed) = (Plan::default(), ObjectKeys::new());
    let problem = |index, object: &DesiredObject, refusal| ApplyProblem {
        index,
        kind: object.kind,
        name: object.name.clone(),
        refusal,
    };
    let mut order = Vec::new();
    for (index, object) in objects.iter().enumerate() {
        if listed.insert((object.kind, object_key(on.state, object.kind, &object.name))) {
            order.push((Some(index), object));
        } else if plan.problems.len() < MAX_PROBLEMS {
            let text = "another entry names the same object, in another spelling or by a former name: remove one";
            plan.problems.push(problem(Some(index), object, Refusal::invalid("name", text)));
        }
    }
    let owned: ObjectKeys = owned_objects(on.state, &run.configuration).collect_tree();
    let dropped: ObjectKeys = &owned - &listed;
    let removals: Vec<DesiredObject> =
        dropped.iter().map(|(kind, key)| DesiredObject::new(*kind, key, None)).collect();
    order.extend(removals.iter().map(|object| (None, object)));
    order.sort_by_cached_key(|(_, object)| step_order(on.state, run, object, &dropped));
    let mut state = on.state.clone();
    for (index, object) in order {
        if plan.problems.len() >= MAX_PROBLEMS {
            break;
        }
        let references = check_references(&state, object, &listed, &dropped).map_err(EarlyExit::Refused);
        match references.and_then(|()| step::compute_step(&Context { state: &state, ..*on }, run, object, true)) {
            Ok((step, after, _)) => {
                // Later steps may refer to objects that this step creates.
                state = after;
                plan.steps.extend((step.action != Action::None || !step.notes.is_empty()).then_some((index, step)));
            }
            Err(
                EarlyExit::Refused(refusal)
                | EarlyExit::RefusedWithChanges(refusal, _)
                | EarlyExit::Missing(_, refusal),
            ) => {
                plan.problems.push(problem(index, object, refusal));
            }
            Err(EarlyExit::Work(_)) => return Err(Refusal::invalid("objects", "this change cannot be planned")),
        }
    }
    plan.mass_removals = excessive_removals(&plan, &owned, dropped.len() > 1 && dropped == owned);
    Ok(plan)
}

/// Objects are written before those that refer to them, and removed after them. Administrators are appointed before
/// others lose the role, and apps are removed before others can take their URLs.
fn step_order(state: &View, run: &ApplyRun, object: &DesiredObject, dropped: &ObjectKeys) -> u8 {
    let is_administrator = |fields: &Fields| {
        let groups = read_name_set(fields, "groups").unwrap_or_default();
        fields.get("disabled") != Some(&Json::Bool(true))
            && groups.iter().any(|group| state.group_key(group) == state.admin_group())
    };
    match (object.kind, &object.fields) {
        (ObjectKind::Scope | ObjectKind::Group, Some(_)) => 0,
        // A policy that requires two-factor authentication can end the caller's session, but not an API token.
        (ObjectKind::Settings, _) if object.name == POLICIES_SECTION && matches!(run.actor, Actor::User(_)) => 8,
        (ObjectKind::Settings, fields) => match (SectionName::parse(&object.name), fields) {
            (Some(SectionName::ScimSource(_)), Some(_)) => 2,
            // An app's deletion needs its section, to decide on the accounts and to send the open removals.
            (Some(SectionName::Provisioning(app)), None) if dropped.contains(&(ObjectKind::App, app.clone())) => 5,
            (Some(SectionName::Provisioning(_)), None) => 3,
            (Some(SectionName::Provisioning(_)), Some(_)) => 6,
            (_, Some(_)) => 1,
            (_, None) => 7,
        },
        (ObjectKind::User, Some(fields)) => 2 + u8::from(!is_administrator(fields)),
        (ObjectKind::App, None) => 4,
        (ObjectKind::App, Some(_)) => 5,
        (ObjectKind::User, None) => 6,
        (_, None) => 7,
    }
}

/// The groups, users and scopes that an object's fields name, each with its field.
fn referenced_objects(kind: ObjectKind, fields: &Fields) -> Result<Vec<(&'static str, ObjectKind, String)>, Invalid> {
    let scopes = fields.get("scope").and_then(Json::as_str).filter(|_| !fields.contains_key("mcp_resource"));
    let scopes = scopes.unwrap_or_default().split_whitespace().filter(|scope| !Scope::is_standard(scope));
    let listed_in = |field, kind| read_name_set(fields, field).map(|names| (field, kind, names));
    let lists: Vec<(&'static str, ObjectKind, NameSet)> = match kind {
        ObjectKind::User => vec![listed_in("groups", ObjectKind::Group)?],
        ObjectKind::App => vec![
            ("for", ObjectKind::Group, apps::allowed_groups(fields)?.unwrap_or_default()),
            listed_in("denied", ObjectKind::User)?,
            ("scope", ObjectKind::Scope, scopes.map(str::to_owned).collect_tree()),
        ],
        // A misspelled name would exempt the group from the policy.
        ObjectKind::Settings => vec![listed_in("two_factor_groups", ObjectKind::Group)?],
        ObjectKind::Scope | ObjectKind::Group => Vec::new(),
    };
    let expand_names = |(field, kind, names): (&'static str, ObjectKind, NameSet)| {
        names.into_iter().map(move |it| (field, kind, it))
    };
    Ok(lists.into_iter().flat_map(expand_names).collect())
}

/// Each reference must name an object in the files, or an existing one that the run does not remove. The admin API
/// allows references to undefined groups and scopes, so those that the object already has may stay.
fn check_references(
    state: &View,
    object: &DesiredObject,
    listed: &ObjectKeys,
    dropped: &ObjectKeys,
) -> Result<(), Refusal> {
    let Some(fields) = &object.fields else { return Ok(()) };
    let stored = || {
        let fields = current_fields(state, object.kind, &object_key(state, object.kind, &object.name));
        fields.and_then(|fields| referenced_objects(object.kind, &fields).ok()).unwrap_or_default()
    };
    // The rule outlasts the disabling or deletion of its app, so reverting either does not add a reference.
    let is_in_rule = |group: &String| {
        let rules = state.app_rules(&object.name).into_iter().flatten();
        rules.flat_map(|rule| [&rule.groups, &rule.former_groups]).flatten().any(|groups| groups.contains(group))
    };
    for (field, kind, name) in referenced_objects(object.kind, fields)? {
        let target = (kind, object_key(state, kind, &name));
        let is_known = || {
            object_identity(state, kind, &target.1).is_some()
                || stored().contains(&(field, kind, target.1.clone()))
                || ((object.kind, kind) == (ObjectKind::App, ObjectKind::Group) && is_in_rule(&target.1))
        };
        if dropped.contains(&target) {
            let problem = format!("{name:?} was removed from the files: define it again, or remove this reference");
            return Err(Refusal::invalid(field, problem));
        }
        if !listed.contains(&target) && !is_known() {
            return Err(Refusal::not_found(kind.name(), name));
        }
    }
    Ok(())
}

/// A run may remove a tenth of the objects of each kind, and always one, but never several that are all it owns.
fn excessive_removals(plan: &Plan, owned: &ObjectKeys, is_everything: bool) -> Vec<(ObjectKind, usize, usize)> {
    let mut removed = BTreeMap::<ObjectKind, usize>::new();
    for (_, step) in plan.steps.iter().filter(|(_, step)| matches!(step.action, Action::Disable | Action::Delete)) {
        *removed.entry(step.kind).or_default() += 1;
    }
    let counts =
        removed.into_iter().map(|(kind, count)| (kind, count, owned.iter().filter(|it| it.0 == kind).count()));
    counts.filter(|(_, count, all)| is_everything || *count > (all / 10).max(1)).collect()
}
