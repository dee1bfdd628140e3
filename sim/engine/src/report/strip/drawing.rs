//! Draws a strip from top to bottom: faults, a band for each node, the time axis, disagreements, convergence times and
//! a legend. Shapes and labels carry every distinction that color does. All sizes are in pixels.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::Range;

use serde::Serialize;

use super::agreement::Phase;
use super::axis::TimeAxis;
use super::canvas::{CHARACTER_WIDTH, Canvas, clip, escape, text_width};
use super::steps::RequestOutcome;
use super::{NodeStatus, Period, STYLE, Strip};
use crate::report::describe;

const FILE_WIDTH: f64 = 840.0;
const MARGIN: f64 = 8.0;
const ROW_HEIGHT: f64 = 18.0;
/// The bands share this height, within the limits for one band.
const BANDS_HEIGHT: f64 = 110.0;
/// The most segments in all bands together. More would slow down the page.
const MAX_SEGMENTS: usize = 3000;
const MAX_NAME_WIDTH: f64 = 80.0;
/// The number of group colors in `strip.css`.
const GROUP_COLORS: usize = 5;

/// A strip for the debugger page.
#[derive(Serialize)]
pub(crate) struct Picture {
    /// The smallest width at which no labels overlap.
    width: f64,
    /// The horizontal extent of the time axis at that width.
    plot: Range<f64>,
    svg: String,
}

/// A labelled period.
struct Bar {
    period: Period,
    label: String,
    tooltip: String,
}

impl Strip<'_> {
    pub(crate) fn picture(&self, width: f64) -> Picture {
        let mut drawing = Drawing::new(self, width);
        drawing.draw();

        let Drawing { canvas, plot, y, .. } = drawing;
        let svg =
            format!("<svg class='strip' width='100%' height='{y:.0}' aria-hidden='true'>{}</svg>", canvas.markup);
        Picture { width, plot, svg }
    }

    /// A self-contained SVG file, with the failure and the summary above the strip.
    pub(crate) fn to_svg(&self) -> String {
        let summary = self.summary();
        let mut drawing = Drawing::new(self, FILE_WIDTH);
        drawing.y = MARGIN;
        if let Some(failure) = self.history.failure() {
            drawing.draw_paragraph("lead failed", &describe::entry(self.history, failure));
        }
        drawing.draw_paragraph("lead", &summary[0]);
        drawing.draw_paragraph("note", &summary[1..].join(" "));
        drawing.y += MARGIN;
        drawing.draw();

        let height = (drawing.y + MARGIN).ceil();
        format!(
            "<svg xmlns='http://www.w3.org/2000/svg' class='strip' width='{FILE_WIDTH}' height='{height}' \
             viewBox='0 0 {FILE_WIDTH} {height}' role='img'>\n<title>{}</title>\n<style>\n{STYLE}</style>\n\
             <rect class='paper' width='100%' height='100%' rx='6'/>\n{}</svg>\n",
            escape(&summary.join(" ")),
            drawing.canvas.markup
        )
    }

    fn fault_bars(&self) -> Vec<Bar> {
        let bars = self.faults.iter().map(|fault| {
            let separator = if fault.nodes.is_empty() { "" } else { ": " };
            self.bar(fault.period, format!("{}{separator}{}", self.names(&fault.nodes).join(" "), fault.title))
        });
        bars.collect()
    }

    fn disagreement_bars(&self) -> Vec<Bar> {
        let bars = self.disagreements.iter().map(|one| {
            self.bar(
                one.period,
                format!("differ for {}: {}", describe::span(one.period.duration_ms()), self.sides(one)),
            )
        });
        bars.collect()
    }

    /// If the whole texts would need more than `room`, the labels have only the results.
    fn convergence_bars(&self, room: f64) -> Vec<Bar> {
        let is_crowded = self.convergence.iter().map(|one| text_width(&one.text)).sum::<f64>() > room;
        let bars = self.convergence.iter().map(|one| {
            let period = Period { start_ms: one.fault_end_ms, end_ms: one.fault_end_ms + one.elapsed_ms };
            let mut bar = self.bar(period, one.text.clone());
            if is_crowded && let Some((_, result)) = one.text.rsplit_once(": ") {
                bar.label = result.split_once(", ").map_or(result, |(time, _)| time).to_owned();
            }
            bar
        });
        bars.collect()
    }

    fn bar(&self, period: Period, label: String) -> Bar {
        let tooltip = match period.duration_ms() {
            0 => format!("{}: {label}", self.time(period.start_ms)),
            _ => format!("{} to {}: {label}", self.time(period.start_ms), self.time(period.end_ms)),
        };
        Bar { period, label, tooltip }
    }
}

struct Drawing<'a> {
    strip: &'a Strip<'a>,
    axis: TimeAxis,
    canvas: Canvas,
    plot: Range<f64>,
    band_height: f64,
    /// The top of the next part.
    y: f64,
}

impl<'a> Drawing<'a> {
    fn new(strip: &'a Strip<'a>, width: f64) -> Drawing<'a> {
        let nodes = &strip.history.nodes;
        let name_width = nodes.iter().map(|name| text_width(name)).fold(0.0, f64::max).min(MAX_NAME_WIDTH);
        Drawing {
            strip,
            axis: strip.axis(),
            canvas: Canvas { width, markup: String::new() },
            plot: (1.2 * name_width + 2.0 * MARGIN).ceil()..width - MARGIN,
            band_height: (BANDS_HEIGHT / nodes.len() as f64).clamp(3.0, 22.0).round(),
            y: 0.0,
        }
    }

    fn plot_width(&self) -> f64 {
        self.plot.end - self.plot.start
    }

    fn x(&self, at_ms: u64) -> f64 {
        (self.plot.start + self.plot_width() * self.axis.position(at_ms)).round()
    }

    fn extent(&self, period: Period) -> Range<f64> {
        self.x(period.start_ms)..self.x(period.end_ms)
    }

    fn band_center(&self, node: usize) -> f64 {
        self.y + (node as f64 + 0.5) * self.band_height
    }

    fn draw(&mut self) {
        self.draw_bars("fault", self.strip.fault_bars(), 3);
        self.draw_nodes();
        self.draw_axis();
        self.draw_bars("differ", self.strip.disagreement_bars(), 1);
        self.draw_bars("converge", self.strip.convergence_bars(self.plot_width()), 2);
        self.draw_legend();
    }

    fn draw_paragraph(&mut self, class: &str, text: &str) {
        // Paragraphs have a larger font than labels.
        let room = self.canvas.width * if class == "note" { 0.92 } else { 0.75 };
        let mut words = text.split_whitespace().peekable();
        while let Some(first) = words.next() {
            let mut line = first.to_owned();
            while let Some(word) = words.next_if(|word| text_width(&line) + text_width(word) < room) {
                line.extend([" ", word]);
            }
            self.canvas.text(class, MARGIN, self.y + ROW_HEIGHT / 2.0, &line);
            self.y += ROW_HEIGHT;
        }
    }

    /// Packs bars into rows, the longest first. Those that do not fit share one more row, without their labels.
    fn draw_bars(&mut self, class: &str, mut bars: Vec<Bar>, max_rows: usize) {
        bars.sort_by_key(|bar| Reverse(bar.period.duration_ms()));
        let max_label_width = if bars.len() > 2 * max_rows { 32.0 * CHARACTER_WIDTH } else { self.plot_width() };
        let mut rows: Vec<Vec<Range<f64>>> = vec![Vec::new(); max_rows];
        let mut height: f64 = 0.0;
        for bar in bars {
            let Range { start, end } = self.extent(bar.period);
            let line = start..end.max(start + 3.0);
            let label = clip(&bar.label, max_label_width.max(end - start));
            let width = text_width(&label);
            let (anchor, label_x, occupied) = if start + width <= self.plot.end {
                ("start", start, start..line.end.max(start + width))
            } else {
                let right = line.end.max(self.plot.start + width);
                ("end", right, start.min(right - width)..right)
            };

            let is_apart =
                |other: &Range<f64>| other.end + MARGIN <= occupied.start || occupied.end + MARGIN <= other.start;
            let row = rows.iter().position(|row| row.iter().all(is_apart));
            let bottom = row.map_or(max_rows as f64 * ROW_HEIGHT + 5.0, |row| (row + 1) as f64 * ROW_HEIGHT);
            height = height.max(bottom);

            let y = self.y + bottom;
            self.canvas.with_tooltip(&bar.tooltip, |canvas| {
                canvas.rect(class, &line, y - 4.0, 3.0);
                if let Some(row) = row {
                    canvas.text(&format!("{class} {anchor}"), label_x, y - 11.0, &label);
                    rows[row].push(occupied);
                }
            });
        }
        self.y += height;
    }

    /// The phases that cover at least one column. Columns are one pixel wide, unless that gives too many segments.
    fn visible_phases(&self) -> Vec<(Range<f64>, &'a Phase)> {
        let phases = self.strip.timed_phases().into_iter().map(|(period, phase)| (self.extent(period), phase));
        let mut phases: Vec<(Range<f64>, &Phase)> = phases.filter(|(extent, _)| !extent.is_empty()).collect();

        let max_columns = MAX_SEGMENTS.div_ceil(self.strip.history.nodes.len().max(1));
        if phases.len() > max_columns {
            let column_width = self.plot_width() / max_columns as f64;
            let snap = |x: f64| self.plot.start + ((x - self.plot.start) / column_width).round() * column_width;
            phases.iter_mut().for_each(|(extent, _)| *extent = snap(extent.start)..snap(extent.end));
            phases.retain(|(extent, _)| !extent.is_empty());
        }
        phases
    }

    fn draw_nodes(&mut self) {
        let strip = self.strip;
        let height = strip.history.nodes.len() as f64 * self.band_height;
        for fault in &strip.faults {
            let extent = self.extent(fault.period);
            if fault.nodes.is_empty() {
                self.canvas.rect("shade", &extent, self.y, height);
            }
            for node in &fault.nodes {
                self.canvas.rect("shade", &extent, self.y + *node as f64 * self.band_height, self.band_height);
            }
        }

        let phases = self.visible_phases();
        let name_interval = (12.0 / self.band_height).ceil() as usize;
        for (node, name) in strip.history.nodes.iter().enumerate() {
            if node.is_multiple_of(name_interval) {
                let y = self.band_center(node);
                self.canvas.text("name end", self.plot.start - MARGIN, y, &clip(name, MAX_NAME_WIDTH));
            }
            for same in
                phases.chunk_by(|one, next| Segment::new(strip, one.1, node) == Segment::new(strip, next.1, node))
            {
                let extent = same[0].0.start..same[same.len() - 1].0.end;
                self.draw_segment(node, &extent, &Segment::new(strip, same[0].1, node));
            }
        }
        self.draw_requests();

        if let Some(failure) = strip.history.failure().filter(|failure| failure.at_ms == strip.end_ms) {
            let extent = self.plot.end..self.plot.end + 4.0;
            let tooltip = describe::entry(strip.history, failure);
            self.canvas.with_tooltip(&tooltip, |canvas| canvas.rect("failed", &extent, self.y, height + 4.0));
        }
        self.y += height;
    }

    fn draw_segment(&mut self, node: usize, extent: &Range<f64>, segment: &Segment<'_>) {
        let y = self.band_center(node);
        let thick = (0.75 * self.band_height).floor();
        let mut words = Vec::new();
        match segment.agreement {
            Agreement::Group { index, members } => {
                self.canvas.rect(&format!("side-{}", index % GROUP_COLORS), extent, y - thick / 2.0, thick);
                let names = self.strip.list(members);
                words.push(if members.len() == 1 { format!("{names} alone") } else { names });
            }
            _ if segment.status != NodeStatus::Up => {}
            Agreement::Syncing => self.canvas.rect("syncing", extent, y - thick / 4.0, thick / 2.0),
            Agreement::Complete => self.canvas.rect("agree", extent, y - thick / 8.0, (thick / 4.0).max(1.0)),
        }
        if segment.status != NodeStatus::Up {
            let class = if segment.status == NodeStatus::Down { "down" } else { "impaired" };
            self.canvas.rect(class, extent, y - thick / 2.0, thick);
            words.insert(0, segment.status.name().to_owned());
        }

        let center = extent.start.midpoint(extent.end);
        let mut labels = (1..=words.len()).rev().map(|count| words[..count].join(", "));
        let label = labels.find(|label| text_width(label) + MARGIN < extent.end - extent.start);
        if let Some(label) = label.filter(|_| thick >= 10.0) {
            let requests = self.strip.requests.iter().filter(|request| request.node == node);
            let marks: Vec<f64> =
                requests.map(|request| self.x(request.at_ms)).filter(|x| extent.contains(x)).collect();

            // The label moves to the widest space between the requests, if they would cover it.
            let half = text_width(&label) / 2.0 + 4.0;
            let is_clear = marks.iter().all(|x| (x - center).abs() > half);
            let space = if is_clear { extent.clone() } else { widest_space(extent, &marks) };
            if space.end - space.start >= 2.0 * half {
                self.canvas.text("middle", space.start.midpoint(space.end), y, &label);
            }
        }
    }

    fn draw_requests(&mut self) {
        let strip = self.strip;
        let mut requests = Vec::from_iter(strip.requests.iter().filter(|request| request.at_ms <= strip.end_ms));
        // Unsuccessful requests are drawn on top.
        requests.sort_by_key(|request| request.outcome);

        let mut drawn = BTreeSet::new();
        for request in requests {
            let x = self.x(request.at_ms);
            let y = self.band_center(request.node);
            if drawn.insert((request.node, x as u64 / 3, request.outcome)) {
                let (class, path) = request_symbol(request.outcome);
                let tooltip = format!("{}: {}", strip.time(request.at_ms), request.text);
                self.canvas.with_tooltip(&tooltip, |canvas| canvas.symbol(class, x, y, path));
            }
        }
    }

    fn draw_axis(&mut self) {
        self.canvas.rect("axis", &self.plot, self.y, 1.0);
        for gap in &self.axis.breaks {
            let extent = self.extent(*gap);
            self.canvas.symbol("break", extent.start.midpoint(extent.end), self.y, BREAK_SYMBOL);
        }

        let mut free = 0.0..self.canvas.width;
        if self.strip.history.failure().is_some_and(|failure| failure.at_ms == self.strip.end_ms) {
            let label = format!("fails at {}", self.strip.time(self.strip.end_ms));
            self.canvas.text("failed end", self.plot.end + 4.0, self.y + 11.0, &label);
            free.end -= text_width(&label) + 2.0 * MARGIN;
        }
        for at_ms in self.axis.ticks(self.plot_width() as u64 / 60) {
            let x = self.x(at_ms);
            let label = self.strip.time(at_ms);
            let half = text_width(&label) / 2.0;
            if free.contains(&(x - half)) && free.contains(&(x + half)) {
                self.canvas.rect("axis", &(x..x + 1.0), self.y, 4.0);
                self.canvas.text("soft middle", x, self.y + 11.0, &label);
                free.start = x + half + MARGIN;
            }
        }
        self.y += ROW_HEIGHT;
    }

    /// Explains the signs that this strip uses.
    fn draw_legend(&mut self) {
        const THIN: &str = "M-6-2h12v4h-12z";
        const MEDIUM: &str = "M-6-4h12v8h-12z";
        const THICK: &str = "M-6-6h12v12h-12z";
        let strip = self.strip;
        let request = |outcome: RequestOutcome, label: &'static str| {
            (strip.requests.iter().any(|request| request.outcome == outcome), request_symbol(outcome), label)
        };
        let signs = [
            (true, ("agree", THIN), "agree"),
            (strip.phases.iter().any(|phase| !phase.groups.is_empty()), ("syncing", MEDIUM), "syncing"),
            (!strip.disagreements.is_empty(), ("side-0", THICK), "differ (one color per side)"),
            request(RequestOutcome::Answered, "request"),
            request(RequestOutcome::Rejected, "rejected"),
            request(RequestOutcome::Unknown, "no response"),
            (!strip.convergence.is_empty(), ("converge", THIN), "convergence time"),
            (!self.axis.breaks.is_empty(), ("break", BREAK_SYMBOL), "idle time shortened"),
        ];

        let mut x = self.plot.start;
        for (_, (class, path), label) in signs.into_iter().filter(|(is_used, ..)| *is_used) {
            let width = 16.0 + text_width(label);
            if x + width > self.canvas.width {
                x = self.plot.start;
                self.y += ROW_HEIGHT;
            }
            self.canvas.symbol(class, x + 6.0, self.y + 10.0, path);
            self.canvas.text("soft", x + 16.0, self.y + 10.0, label);
            x += width + MARGIN;
        }
        self.y += ROW_HEIGHT;
    }
}

/// How a node's band looks during a phase.
#[derive(PartialEq)]
struct Segment<'a> {
    status: NodeStatus,
    agreement: Agreement<'a>,
}

#[derive(Clone, Copy, PartialEq)]
enum Agreement<'a> {
    Complete,
    /// The nodes differ only by ordinary replication delay.
    Syncing,
    /// The node is in this group of a notable disagreement.
    Group {
        index: usize,
        members: &'a [usize],
    },
}

impl<'a> Segment<'a> {
    fn new(strip: &Strip<'_>, phase: &'a Phase, node: usize) -> Segment<'a> {
        let status = phase.statuses[node];
        let agreement = match phase.group_of(node) {
            Some(index) if strip.is_disagreement(phase) => Agreement::Group { index, members: &phase.groups[index] },
            Some(_) if status == NodeStatus::Up => Agreement::Syncing,
            _ => Agreement::Complete,
        };
        Segment { status, agreement }
    }
}

/// The widest part of `extent` without any of the ascending `marks`.
fn widest_space(extent: &Range<f64>, marks: &[f64]) -> Range<f64> {
    let starts = std::iter::once(&extent.start).chain(marks);
    let spaces = starts.zip(marks.iter().chain([&extent.end])).map(|(start, end)| *start..*end);
    spaces.max_by_key(|space| (space.end - space.start) as u64).unwrap_or_default()
}

const BREAK_SYMBOL: &str = "M-5 5l4-10M0 5l4-10";

/// The class and the path of a dot, a diamond or a cross.
fn request_symbol(outcome: RequestOutcome) -> (&'static str, &'static str) {
    match outcome {
        RequestOutcome::Answered => ("answered", "M-3.5 0a3.5 3.5 0 1 0 7 0a3.5 3.5 0 1 0-7 0"),
        RequestOutcome::Unknown => ("unknown", "M-4 0l4-4 4 4-4 4z"),
        RequestOutcome::Rejected => ("rejected", "M-3.5-3.5l7 7m0-7l-7 7"),
    }
}
