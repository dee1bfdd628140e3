//! Writes a simulated run as an HTML debugger: one self-contained page that steps through the run's events, and
//! compares a failing run with the closest variant of it that passes.

use crate::branch::{BranchOrigin, BranchSearchResult, PassingBranch, nearest_passing};
use crate::history::History;
use crate::report::describe;
use crate::report::html::{self, Comparison, Page};
use crate::world::{Inspection, Plan, World};

/// Renders `run`, the result of [`World::inspect`] for this plan, as HTML. `replay` is the command that reproduces it.
///
/// If the run failed, this searches for its nearest passing branch, within a quarter of the runs and of the events that
/// [`World::bound`] allows.
pub fn render_page<W: World>(world: &W, plan: &W::Plan, run: &Inspection, replay: &str) -> String {
    render_interactive_page(world, plan, run, replay, Baseline::PassingBranch, "")
}

/// The run with which a page compares its own.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Baseline<'a> {
    /// The page has no comparison.
    None,
    /// The nearest passing branch, if the run failed. Rendering includes the search for it.
    PassingBranch,
    /// The run of an earlier version of the plan, and a sentence that describes the change.
    Previous(&'a Inspection, &'a str),
}

/// Like [`render_page`], for a page that a server provides. `script` is trusted JavaScript that runs after the page's
/// own scripts, in their scope. Unless it is empty, the page may send requests to its origin.
pub fn render_interactive_page<W: World>(
    world: &W,
    plan: &W::Plan,
    run: &Inspection,
    replay: &str,
    baseline: Baseline<'_>,
    script: &str,
) -> String {
    let description = plan.story().split_whitespace().collect::<Vec<_>>().join(" ");
    let (title, about) = description.split_at(description.find(". ").map_or(description.len(), |end| end + 1));
    let empty = History { nodes: plan.nodes().to_vec(), ..History::default() };
    let history = run.verdict.history.as_deref().unwrap_or(&empty);
    let failure = run.verdict.failure.clone().map(|failure| failure.with_plan_names(history));
    let searched = failure.as_ref().filter(|_| matches!(baseline, Baseline::PassingBranch));
    let search = searched.map(|failure| nearest_passing(world, plan, failure));
    let comparison = match baseline {
        Baseline::Previous(previous, summary) => {
            let passing = previous.verdict.history.as_deref().map(|history| (history, &previous.details));
            Some(Comparison { summary: summary.into(), deleted: "", passing, is_previous: true })
        }
        Baseline::None | Baseline::PassingBranch => search.as_ref().map(build_comparison),
    };
    let page = Page { title, about: about.trim(), replay, weather: &plan.weather(), history, story: &run.story };
    html::render(&page, &run.details, failure.as_ref(), comparison.as_ref(), script)
}

fn build_comparison(search: &BranchSearchResult) -> Comparison<'_> {
    let Some(PassingBranch { difference, run }) = &search.branch else {
        let runs = format!("{} {}", search.runs, if search.runs == 1 { "run" } else { "runs" });
        let summary = match search.is_incomplete {
            true => format!("No passing branch was found: the search reached its limit after {runs}."),
            false => {
                format!("No passing branch was found in {runs} with different random choices or one step deleted.")
            }
        };
        return Comparison { summary, deleted: "", passing: None, is_previous: false };
    };
    let (mut summary, deleted) = match difference {
        BranchOrigin::Reseeded(reseed) => {
            let from = describe::seconds(reseed.at_ms);
            (format!("The same plan passes with different random choices from {from} onward."), "")
        }
        BranchOrigin::Deleted(lines) => ("The plan passes without this step:".to_owned(), lines.as_str()),
    };
    if search.is_incomplete {
        summary += " The search reached its limit, so a later branch may exist.";
    }
    let passing = run.verdict.history.as_deref().map(|history| (history, &run.details));
    Comparison { summary, deleted, passing, is_previous: false }
}
