//! The operator's branding of the web pages: a name, logos, a colour and additional languages. All of it is validated
//! at startup.

mod shape;
mod upload;

use std::io::{Error, ErrorKind, Read};
use std::path::{Path, PathBuf};

use hyper::body::Bytes;
use symbolon_base::config::{Accent, Settings};

use crate::i18n::{Languages, TextsError};
use crate::setup::deployment::Deployment;

/// The maximum size of a logo.
pub const MAX_LOGO_BYTES: u64 = 64 << 10;

/// The branding of the pages. By default they look like Symbolon.
#[derive(Clone, Debug, Default)]
pub struct Branding {
    /// The display name of this server. If it is empty, pages show the host of the issuer.
    pub name: String,
    /// The logo that is shown next to the name.
    pub logo: Option<Logo>,
    /// The logo for dark mode.
    pub dark_logo: Option<Logo>,
    /// The background image of the sign-in pages.
    pub background: Option<Logo>,
    /// The colour of the main button, of marks and of the focus.
    pub accent: Option<Accent>,
    /// The UI texts in each language.
    pub languages: Languages,
    /// An address or short text that tells users where to get help with signing in. If it is empty, pages offer no
    /// help.
    pub help: String,
    /// How this node is deployed, so that admin pages can show commands that work on its machine.
    pub home: Deployment,
}

/// A logo, in an image format that every browser supports.
#[derive(Clone, Debug)]
pub struct Logo {
    /// The media type of the logo, detected from its content.
    pub content_type: &'static str,
    pub bytes: Bytes,
    /// Whether the image is so wide that it presumably contains the site name.
    pub is_wordmark: bool,
    /// Whether it is an SVG image with its own colors for dark mode.
    pub has_dark_style: bool,
}

/// The reason why a file of the branding cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum BrandingError {
    #[error("pages.logo: {path}: {source}", path = path.display())]
    Logo { path: PathBuf, source: Error },
    #[error(transparent)]
    Texts(#[from] TextsError),
    #[error("pages.dark_logo: {path}: {source}", path = path.display())]
    DarkLogo { path: PathBuf, source: Error },
    #[error("pages.background: {path}: {source}", path = path.display())]
    Background { path: PathBuf, source: Error },
}

impl Branding {
    /// Reads the branding of the pages: the images, and the texts in all languages.
    pub fn read(settings: &Settings) -> Result<Branding, BrandingError> {
        let read = |path: &Option<PathBuf>, error: fn(PathBuf, Error) -> BrandingError| {
            path.as_ref().map(|path| Logo::read(path).map_err(|source| error(path.clone(), source))).transpose()
        };
        Ok(Branding {
            logo: read(&settings.pages_logo, |path, source| BrandingError::Logo { path, source })?,
            dark_logo: read(&settings.pages_dark_logo, |path, source| BrandingError::DarkLogo { path, source })?,
            background: read(&settings.pages_background, |path, source| BrandingError::Background { path, source })?,
            languages: Languages::read(&settings.pages_texts)?,
            home: Deployment::detect(&settings.file),
            ..Branding::from_values(settings)
        })
    }

    /// This node's branding, with the cluster's values and images in place of its own.
    pub(crate) fn with_section(&self, settings: &Settings, images: &[(&str, &[u8])]) -> Branding {
        let image = |key| Logo::from_bytes(images.iter().find(|(name, _)| *name == key)?.1.to_vec()).ok();
        Branding {
            logo: image("logo"),
            dark_logo: image("dark_logo"),
            background: image("background"),
            languages: self.languages.clone(),
            home: self.home.clone(),
            ..Branding::from_values(settings)
        }
    }

    /// The part of the branding that needs no file.
    fn from_values(settings: &Settings) -> Branding {
        let (name, help) = (settings.pages_name.clone(), settings.pages_help.clone());
        Branding { name, help, accent: settings.pages_accent, ..Branding::default() }
    }

    /// The images, with their keys in the section `pages`.
    pub(crate) fn images(&self) -> Vec<(&'static str, &[u8])> {
        let images = [("logo", &self.logo), ("dark_logo", &self.dark_logo), ("background", &self.background)];
        images.into_iter().filter_map(|(key, image)| Some((key, &image.as_ref()?.bytes[..]))).collect()
    }
}

impl Logo {
    fn new(content_type: &'static str, bytes: Vec<u8>) -> Logo {
        let has_dark_style = std::str::from_utf8(&bytes).is_ok_and(|text| text.contains("prefers-color-scheme"));
        Logo { content_type, is_wordmark: shape::is_wordmark(&bytes), has_dark_style, bytes: bytes.into() }
    }

    /// Reads the file of a logo.
    ///
    /// # Errors
    /// The file cannot be read, is too large, or is not a supported image type.
    pub fn read(path: &Path) -> Result<Logo, Error> {
        let mut bytes = Vec::new();
        std::fs::File::open(path)?.take(MAX_LOGO_BYTES + 1).read_to_end(&mut bytes)?;
        Logo::from_bytes(bytes)
    }

    /// Checks the content of a logo.
    ///
    /// # Errors
    /// The content is too large, or is not a supported image type.
    pub fn from_bytes(bytes: Vec<u8>) -> Result<Logo, Error> {
        let invalid = |message: String| Error::new(ErrorKind::InvalidData, message);
        if bytes.len() as u64 > MAX_LOGO_BYTES {
            return Err(invalid(format!("is larger than {} KiB", MAX_LOGO_BYTES >> 10)));
        }
        let content_type =
            detect_media_type(&bytes).ok_or_else(|| invalid("is not a PNG, JPEG, WebP or SVG image".to_owned()))?;
        Ok(Logo::new(content_type, bytes))
    }
}

/// Detects the media type of an image from its first bytes. The file name is ignored.
fn detect_media_type(bytes: &[u8]) -> Option<&'static str> {
    let is_webp = bytes.starts_with(b"RIFF") && bytes.get(8..12) == Some(b"WEBP");
    match bytes {
        [0x89, b'P', b'N', b'G', b'\r', b'\n', 0x1a, b'\n', ..] => Some("image/png"),
        [0xff, 0xd8, 0xff, ..] => Some("image/jpeg"),
        _ if is_webp => Some("image/webp"),
        _ => std::str::from_utf8(bytes).is_ok_and(is_svg).then_some("image/svg+xml"),
    }
}

/// Whether the text is an SVG image: its first element, after any declarations and comments, is `svg`. The namespace is
/// required, since browsers render nothing without it.
fn is_svg(text: &str) -> bool {
    if !text.contains("http://www.w3.org/2000/svg") {
        return false;
    }
    let mut rest = text.trim_start_matches('\u{feff}').trim_start();
    loop {
        let end = match rest {
            _ if rest.starts_with("<!--") => "-->",
            _ if rest.starts_with("<?") => "?>",
            _ if rest.starts_with("<!DOCTYPE") => ">",
            _ => break rest.strip_prefix("<svg").is_some_and(|rest| rest.starts_with([' ', '\t', '\r', '\n', '>'])),
        };
        let Some((_, after)) = rest.split_once(end) else { return false };
        rest = after.trim_start();
    }
}
