//! Draws a measurement as SVG: for each cluster size the cumulative distribution, once without and once with loss.
//! The time axis is logarithmic.

use std::fmt::Write as _;

use super::LatencyRow;

const WIDTH: f64 = 860.0;
const PANEL_HEIGHT: f64 = 300.0;
const MARGIN_LEFT: f64 = 60.0;
const MARGIN_RIGHT: f64 = 130.0;
const MARGIN_TOP: f64 = 48.0;
const MARGIN_BOTTOM: f64 = 44.0;
/// One colour for each cluster size.
const COLOURS: [&str; 6] = ["#2563eb", "#059669", "#d97706", "#dc2626", "#7c3aed", "#0891b2"];

pub(super) fn draw(rows: &[LatencyRow]) -> String {
    let panels = [
        ("change", "Busy cluster: time until a change is visible on every node"),
        ("revocation", "Busy cluster: time until every node rejects a revoked token"),
        ("partition_1h", "Partition of 1 h: time from the heal until the nodes have converged"),
    ];
    let panels: Vec<_> = panels.into_iter().filter(|(what, _)| rows.iter().any(|row| row.what == *what)).collect();
    let height = PANEL_HEIGHT * panels.len() as f64;
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {height}\" font-family=\"system-ui, sans-serif\" \
         font-size=\"12\">\n<rect width=\"100%\" height=\"100%\" fill=\"#ffffff\"/>\n"
    );
    for (at, (what, title)) in panels.into_iter().enumerate() {
        let rows: Vec<&LatencyRow> = rows.iter().filter(|row| row.what == what).collect();
        // Writing to a string cannot fail.
        let _ = draw_panel(&mut svg, at as f64 * PANEL_HEIGHT, title, &rows);
    }
    svg.push_str("</svg>\n");
    svg
}

/// Maps times and shares to the coordinates of one panel.
struct Scale {
    top: f64,
    decades: f64,
}

impl Scale {
    fn x(&self, ms: f64) -> f64 {
        MARGIN_LEFT + (WIDTH - MARGIN_LEFT - MARGIN_RIGHT) * (ms.max(1.0).log10() / self.decades).clamp(0.0, 1.0)
    }

    fn y(&self, share: f64) -> f64 {
        self.top + MARGIN_TOP + (PANEL_HEIGHT - MARGIN_TOP - MARGIN_BOTTOM) * (1.0 - share)
    }
}

fn draw_panel(svg: &mut String, top: f64, title: &str, rows: &[&LatencyRow]) -> std::fmt::Result {
    let max_ms = rows.iter().map(|row| row.max_ms).max().unwrap_or(1);
    let scale = Scale { top, decades: (max_ms as f64).log10().ceil().max(1.0) };
    writeln!(
        svg,
        "<text x=\"{MARGIN_LEFT}\" y=\"{}\" font-size=\"15\" font-weight=\"600\">{title}</text>",
        top + 26.0
    )?;
    for decade in 0..=scale.decades as u32 {
        let ms = 10f64.powi(decade as i32);
        let (x, above, below) = (scale.x(ms), scale.y(1.0), scale.y(0.0));
        let label = if ms < 1000.0 { format!("{ms} ms") } else { format!("{} s", ms / 1000.0) };
        writeln!(svg, "<path d=\"M{x:.1} {above:.1}V{below:.1}\" stroke=\"#e5e7eb\"/>")?;
        let under = below + 18.0;
        writeln!(svg, "<text x=\"{x:.1}\" y=\"{under:.1}\" text-anchor=\"middle\" fill=\"#6b7280\">{label}</text>")?;
    }
    for share in [0.0, 0.5, 1.0] {
        let (y, right) = (scale.y(share), WIDTH - MARGIN_RIGHT);
        writeln!(svg, "<path d=\"M{MARGIN_LEFT} {y:.1}H{right}\" stroke=\"#e5e7eb\"/>")?;
        let (x, y, percent) = (MARGIN_LEFT - 8.0, y + 4.0, share * 100.0);
        writeln!(svg, "<text x=\"{x}\" y=\"{y:.1}\" text-anchor=\"end\" fill=\"#6b7280\">{percent} %</text>")?;
    }
    let mut sizes: Vec<u64> = rows.iter().map(|row| row.nodes).collect();
    sizes.dedup();
    for row in rows {
        let index = sizes.iter().position(|nodes| *nodes == row.nodes).unwrap_or(0);
        draw_curve(svg, &scale, row, COLOURS[index % COLOURS.len()])?;
        draw_legend(svg, top + MARGIN_TOP + 14.0 + index as f64 * 40.0, row, COLOURS[index % COLOURS.len()])?;
    }
    Ok(())
}

/// Draws the distribution as steps from sample to sample. The line is dashed for runs with loss.
fn draw_curve(svg: &mut String, scale: &Scale, row: &LatencyRow, colour: &str) -> std::fmt::Result {
    let Some(first) = row.samples_ms.first() else { return Ok(()) };
    let mut path = format!("M{:.1} {:.1}", scale.x(*first as f64), scale.y(0.0));
    let mut last_x = f64::NEG_INFINITY;
    for (at, ms) in row.samples_ms.iter().enumerate() {
        let x = scale.x(*ms as f64);
        if x - last_x >= 0.5 || at + 1 == row.samples_ms.len() {
            write!(path, "H{x:.1}V{:.1}", scale.y((at + 1) as f64 / row.samples_ms.len() as f64))?;
            last_x = x;
        }
    }
    let dashes = dashes(row);
    writeln!(svg, "<path d=\"{path}\" fill=\"none\" stroke=\"{colour}\" stroke-width=\"1.8\"{dashes}/>")
}

/// Labels a curve. The label of a curve with loss goes below that of its cluster size.
fn draw_legend(svg: &mut String, top: f64, row: &LatencyRow, colour: &str) -> std::fmt::Result {
    let x = WIDTH - MARGIN_RIGHT + 14.0;
    let (y, label) = match row.loss_percent {
        0 => (top, format!("{} nodes", row.nodes)),
        percent => (top + 16.0, format!("{percent} % loss")),
    };
    writeln!(svg, "<path d=\"M{x} {y}h24\" stroke=\"{colour}\" stroke-width=\"1.8\"{}/>", dashes(row))?;
    writeln!(svg, "<text x=\"{}\" y=\"{}\">{label}</text>", x + 30.0, y + 4.0)
}

fn dashes(row: &LatencyRow) -> &'static str {
    if row.loss_percent == 0 { "" } else { " stroke-dasharray=\"5 4\"" }
}
