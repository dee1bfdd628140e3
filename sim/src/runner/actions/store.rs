//! Faults inside the production store: an error or a crash at one of its fault points, and damage while it is open.

use super::impact::Impact;
use super::{Action, ActionDefinition, duration_suffix};
use crate::plan::action::{CrashAt, DamageDatabase, FailAt, StoreFault, StoreFaultEffect};

const TURMOIL_ONLY_REASON: Option<&str> = Some("only turmoil mode can interrupt the store");

fn arm(title: String, fault: StoreFault) -> Action<'static> {
    Action::new(title).simulated_only(TURMOIL_ONLY_REASON).with_effect(move |nodes, node| {
        let is_armed = nodes.stage().is_some_and(|stage| stage.arm_store_fault(node, fault));
        Impact::applied_if(is_armed, "this mode has no fault points")
    })
}

impl ActionDefinition for CrashAt {
    fn action(&self) -> Action<'_> {
        let fault = StoreFault { point: self.point, effect: StoreFaultEffect::Crash { lasts: self.lasts } };
        arm(format!("crash at the next {}{}", self.point, duration_suffix(self.lasts)), fault)
    }
}

impl ActionDefinition for FailAt {
    fn action(&self) -> Action<'_> {
        arm(
            format!("fail at the next {}", self.point),
            StoreFault { point: self.point, effect: StoreFaultEffect::Error },
        )
    }
}

impl ActionDefinition for DamageDatabase {
    fn action(&self) -> Action<'_> {
        Action::new("damage the open database").simulated_only(TURMOIL_ONLY_REASON).with_effect(|nodes, node| {
            let is_damaged = nodes.stage().is_some_and(|stage| stage.damage_open_database(node));
            Impact::applied_if(is_damaged, "the node has no intact database open")
        })
    }
}
