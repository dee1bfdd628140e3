//! The shipped Prometheus rules select every alarm, whatever its name.

use std::collections::BTreeSet;

const RULES: &str = include_str!("../../monitoring/alerts.yml");

/// The alternatives in all selectors of `symbolon_alarm` that use one of these operators.
fn selected_alarms(operators: &[&str]) -> BTreeSet<&'static str> {
    let selectors = RULES.split("symbolon_alarm{alarm").skip(1).filter_map(|rest| rest.split_once('"'));
    let patterns = selectors.filter(|(operator, _)| operators.contains(operator));
    patterns.filter_map(|(_, rest)| rest.split('"').next()).flat_map(|pattern| pattern.split('|')).collect()
}

#[test]
fn catch_all_rule_excludes_exactly_the_alarms_of_the_other_rules() {
    let excluded = selected_alarms(&["!~"]);
    assert!(!excluded.is_empty());
    assert_eq!(excluded, selected_alarms(&["=", "=~"]));
}
