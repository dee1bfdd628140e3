//! Summarizes a plan's size and fault profile for report headers.

use symbolon_engine::report::describe::EXCLUDED_PREFIX;

use crate::plan::{LinkSetting, Plan};

/// How many nodes a plan has, and until when faults may last.
pub(crate) fn describe_size(plan: &Plan) -> String {
    let nodes = plan.nodes.len();
    let plural = if nodes == 1 { "" } else { "s" };
    let until = if plan.until.ms() == 0 { String::new() } else { format!(", faults until {}", plan.until) };
    format!("{nodes} node{plural}{until}")
}

/// Describes the conditions of a plan, with one line each for network and disks, timers, wrong clocks, nodes that do
/// not have to converge, and the replica link.
pub(crate) fn describe_conditions(plan: &Plan) -> Vec<String> {
    let mut lines = vec![plan.faults.describe()];
    lines.extend(plan.describe_timer_overrides());
    lines.extend(plan.gossip.thresholds.describe());
    let clocks: Vec<String> =
        plan.clocks.iter().map(|(node, clock)| format!("{node} {} {:+} ppm", clock.offset, clock.ppm)).collect();
    if !clocks.is_empty() {
        lines.push(format!("clocks: {}", clocks.join(", ")));
    }
    let exclusion = |(node, name)| Some(format!("{name} is {EXCLUDED_PREFIX}{}", plan.exclusion_reason(node)?));
    lines.extend(plan.nodes.iter().enumerate().filter_map(exclusion));
    let secret = match plan.link {
        LinkSetting::None => return lines,
        LinkSetting::Off => "no secret",
        LinkSetting::Permissive => "secret optional",
        LinkSetting::Required => "secret required",
    };
    lines.push(format!("replica link enabled, {secret}"));
    lines
}
