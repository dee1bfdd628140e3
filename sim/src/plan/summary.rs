//! A plan in a few lines, as reports print it before they describe what happened: its size and its weather.

use crate::plan::{Link, Plan};

/// How many nodes a plan has, and until when faults may last.
pub fn size(plan: &Plan) -> String {
    let nodes = plan.nodes.len();
    let many = if nodes == 1 { "" } else { "s" };
    let until = if plan.until.ms() == 0 { String::new() } else { format!(", faults until {}", plan.until) };
    format!("{nodes} node{many}{until}")
}

/// Describes the conditions of a plan, with one line each for network and disks, wrong clocks, nodes that stay cut off,
/// and the replica link.
pub fn weather(plan: &Plan) -> Vec<String> {
    let mut lines = vec![plan.weather.words()];
    let clocks: Vec<String> =
        plan.clocks.iter().map(|(node, clock)| format!("{node} {} {:+} ppm", clock.offset, clock.ppm)).collect();
    if !clocks.is_empty() {
        lines.push(format!("clocks: {}", clocks.join(", ")));
    }
    if !plan.heals.is_empty() {
        lines.push(format!("nodes that recover: {}", plan.heals.join(" ")));
    }
    let secret = match plan.link {
        Link::None => return lines,
        Link::Off => "no secret",
        Link::Permissive => "secret optional",
        Link::Required => "secret required",
    };
    lines.push(format!("replica link enabled, {secret}"));
    lines
}
