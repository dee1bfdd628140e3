//! A planted bug as the catalogue names it, and the run in which a check notices it.

use crate::plan::Plan;
use crate::worlds::core_mode::Planted;

/// A planted bug.
#[derive(Clone, Copy, Debug)]
pub struct CatalogueEntry {
    /// The name on the command line.
    pub name: &'static str,
    pub planted: Planted,
    /// The effect of the bug.
    pub does: &'static str,
    /// The source of the rule that the bug breaks: a standard, the formal model of the dotted store, the design, or a
    /// promise of the project that a check holds.
    pub source: &'static str,
    pub shown: Noticed,
}

/// The runs in which a check notices a bug.
#[derive(Clone, Copy, Debug)]
pub enum Noticed {
    /// Random seeds detect the bug. This seed did when the catalogue entry was written, so a short search begins with
    /// it.
    BySeeds(u64),
    /// Random seeds detect the bug in turmoil mode only. A short search begins with this seed.
    ByTurmoilSeeds(u64),
    /// A plan that was written for the bug. The history that shows the bug is so rare that only one in thousands of
    /// seeds meets it.
    ByPlan(&'static Directed),
    /// A plan that was written for the bug and runs in turmoil mode, where nodes serve HTTP and replica links.
    InWhole(&'static Directed),
}

/// A plan that is kept because it shows a rare history.
#[derive(Debug)]
pub struct Directed {
    pub file: &'static str,
    pub(super) text: &'static str,
}

impl Directed {
    pub fn plan(&self) -> Plan {
        Plan::parse(self.file, self.text).expect("a test runs every scenario and every regression")
    }
}

/// Begins an entry of the catalogue; the methods `does` and `breaks` complete it.
pub(super) const fn bug(name: &'static str, planted: Planted, shown: Noticed) -> CatalogueEntry {
    CatalogueEntry { name, planted, does: "", source: "", shown }
}

impl CatalogueEntry {
    pub(super) const fn does(self, does: &'static str) -> CatalogueEntry {
        CatalogueEntry { does, ..self }
    }

    pub(super) const fn breaks(self, source: &'static str) -> CatalogueEntry {
        CatalogueEntry { source, ..self }
    }

    /// The plan that was written for the bug. Most bugs have none, because random seeds find them.
    pub fn directed(&self) -> Option<&'static Directed> {
        match self.shown {
            Noticed::BySeeds(_) | Noticed::ByTurmoilSeeds(_) => None,
            Noticed::ByPlan(directed) | Noticed::InWhole(directed) => Some(directed),
        }
    }
}
