//! Writes SVG shapes, and escapes all text in them. Horizontal positions are written as percentages, so a picture
//! stretches to any larger width without scaling its text.

use std::ops::Range;

use crate::report::html::escape_html;

/// A generous average width of a character, in pixels.
pub(super) const CHARACTER_WIDTH: f64 = 6.3;

pub(super) fn text_width(text: &str) -> f64 {
    text.chars().count() as f64 * CHARACTER_WIDTH
}

/// Shortens a text to a width in pixels.
pub(super) fn clip(text: &str, width: f64) -> String {
    if text_width(text) <= width {
        return text.to_owned();
    }
    text.chars().take((width / CHARACTER_WIDTH - 1.0) as usize).chain(['…']).collect()
}

/// XML cannot represent most control characters, even as references.
pub(super) fn escape(text: &str) -> String {
    escape_html(&text.replace(|it: char| it.is_control() || matches!(it, '\u{fffe}' | '\u{ffff}'), " "))
}

pub(super) struct Canvas {
    pub width: f64,
    pub markup: String,
}

impl Canvas {
    fn percent(&self, x: f64) -> String {
        format!("{:.2}%", 100.0 * x / self.width)
    }

    pub(super) fn rect(&mut self, class: &str, x: &Range<f64>, y: f64, height: f64) {
        let left = self.percent(x.start);
        let width = self.percent(x.end - x.start);
        self.markup +=
            &format!("<rect class='{class}' x='{left}' y='{y:.1}' width='{width}' height='{height:.1}'/>\n");
    }

    /// `y` is the vertical center of the text.
    pub(super) fn text(&mut self, class: &str, x: f64, y: f64, text: &str) {
        let x = self.percent(x);
        self.markup += &format!("<text class='{class}' x='{x}' y='{:.1}'>{}</text>\n", y + 4.0, escape(text));
    }

    /// Draws a path whose origin is at this point.
    pub(super) fn symbol(&mut self, class: &str, x: f64, y: f64, path: &str) {
        let x = self.percent(x);
        self.markup += &format!("<svg x='{x}' y='{y:.1}'><path class='{class}' d='{path}'/></svg>\n");
    }

    pub(super) fn with_tooltip(&mut self, tooltip: &str, draw: impl FnOnce(&mut Canvas)) {
        self.markup += &format!("<g><title>{}</title>\n", escape(tooltip));
        draw(self);
        self.markup += "</g>\n";
    }
}
