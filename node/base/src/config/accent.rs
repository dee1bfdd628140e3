//! Parses `pages.accent`, the accent colour of the web pages, and rejects colours with too little contrast for text.

use std::fmt;

/// The least contrast between text and its background (WCAG 2.2, success criterion 1.4.3).
const MIN_CONTRAST: f64 = 4.5;
const WHITE: Colour = Colour([255; 3]);
const BLACK: Colour = Colour([0; 3]);
/// The lightest surface of dark pages: `--wash` in `base.css`.
const DARK_BACKGROUND: Colour = Colour([0x20, 0x26, 0x25]);

/// A colour on which white text can be read, and its counterpart for dark pages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Accent {
    light: Colour,
    dark: Colour,
}

impl Accent {
    /// Reads a colour such as `#0b6a5c`.
    ///
    /// # Errors
    /// The text is not such a colour, or white text on the colour would be hard to read. In the second case the message
    /// suggests the nearest darker colour.
    pub fn parse(text: &str) -> Result<Accent, String> {
        let light = Colour::parse(text)
            .ok_or_else(|| format!("{text:?} is not a valid color; expected a value such as #0b6a5c"))?;
        let contrast = light.contrast(WHITE);
        if contrast < MIN_CONTRAST {
            let darker = light.adjust_for_contrast(BLACK, WHITE);
            // The contrast is truncated, not rounded: 4.49 must not read as 4.5.
            let contrast = (contrast * 10.0).floor() / 10.0;
            return Err(format!(
                "{text:?} is too light: white text on it has a contrast ratio of {contrast}:1, and {MIN_CONTRAST}:1 \
                 is required; try {darker}"
            ));
        }
        Ok(Accent { light, dark: light.adjust_for_contrast(WHITE, DARK_BACKGROUND) })
    }

    /// The accent colour for pages with a white background, dark enough for readable text.
    pub fn on_white(self) -> String {
        self.light.to_string()
    }

    /// The style sheet that overrides the accent variables of `base.css`.
    pub fn style_sheet(self) -> String {
        let Accent { light, dark } = self;
        format!(
            ":root {{ --accent: {light}; }}\n\
             @media (prefers-color-scheme: dark) {{ :root {{ --accent: {dark}; }} }}\n"
        )
    }
}

/// Red, green and blue, as in sRGB.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Colour([u8; 3]);

impl fmt::Display for Colour {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Colour([red, green, blue]) = self;
        write!(f, "#{red:02x}{green:02x}{blue:02x}")
    }
}

impl Colour {
    fn parse(text: &str) -> Option<Colour> {
        symbolon_core::hex::decode(text.strip_prefix('#')?).map(Colour)
    }

    /// How light the colour is, from 0 to 1 (WCAG 2.2, "relative luminance").
    fn luminance(self) -> f64 {
        let linear = self.0.map(|channel| match f64::from(channel) / 255.0 {
            channel if channel <= 0.04045 => channel / 12.92,
            channel => ((channel + 0.055) / 1.055).powf(2.4),
        });
        0.2126 * linear[0] + 0.7152 * linear[1] + 0.0722 * linear[2]
    }

    /// The contrast between two colours, from 1 to 21 (WCAG 2.2, "contrast ratio").
    fn contrast(self, other: Colour) -> f64 {
        let (one, two) = (self.luminance() + 0.05, other.luminance() + 0.05);
        one.max(two) / one.min(two)
    }

    /// The first colour on the way to `to` that has enough contrast with this background.
    fn adjust_for_contrast(self, to: Colour, background: Colour) -> Colour {
        let channel = |percent: u32, at: usize| {
            let (from, to) = (u32::from(self.0[at]), u32::from(to.0[at]));
            u8::try_from((from * (100 - percent) + to * percent) / 100).unwrap_or(u8::MAX)
        };
        let steps = (0..=100).map(|percent| Colour([0, 1, 2].map(|at| channel(percent, at))));
        steps.into_iter().find(|colour| colour.contrast(background) >= MIN_CONTRAST).unwrap_or(to)
    }
}
