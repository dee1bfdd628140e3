//! The languages that a node offers, and language negotiation.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use symbolon_base::config::{ConfigProblem, ProblemLocation};

use super::read::{TextsError, read};
use super::{BUILT_IN_TEXTS, Texts};

/// The maximum number of a request's preferred languages that are considered. Later ones are ignored.
pub const MAX_PREFERRED_LANGUAGES: usize = 20;

/// The languages that a node offers. English is always included, and comes first.
#[derive(Clone)]
pub struct Languages {
    texts: Vec<Arc<Texts>>,
    warnings: Vec<ConfigProblem>,
}

impl Default for Languages {
    fn default() -> Languages {
        Languages::with_custom(Vec::new(), Vec::new())
    }
}

impl fmt::Debug for Languages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.tags()).finish()
    }
}

impl Languages {
    /// Reads one file for each language. A file for a built-in language overrides texts of that language.
    ///
    /// # Errors
    /// Everything that makes one of these files unusable. Unknown keys are only [warnings](Languages::warnings).
    pub fn read(files: &[PathBuf]) -> Result<Languages, TextsError> {
        let (mut custom, mut problems, mut warnings) = (Vec::<Arc<Texts>>::new(), Vec::new(), Vec::new());
        for path in files {
            match read(path) {
                Ok((texts, _)) if custom.iter().any(|known| known.language.eq_ignore_ascii_case(&texts.language)) => {
                    problems.push(ConfigProblem {
                        place: ProblemLocation::File { path: path.clone(), line: None },
                        key: None,
                        message: format!(
                            "another file already provides the language {}: list only one",
                            texts.language
                        ),
                    });
                }
                Ok((texts, ignored)) => {
                    custom.push(Arc::new(texts));
                    warnings.extend(ignored);
                }
                Err(TextsError(found)) => problems.extend(found),
            }
        }
        if problems.is_empty() { Ok(Languages::with_custom(custom, warnings)) } else { Err(TextsError(problems)) }
    }

    /// Combines the operator's languages with the built-in ones. If the operator's only German is `de-CH`, every
    /// request for German gets `de-CH`.
    fn with_custom(mut custom: Vec<Arc<Texts>>, warnings: Vec<ConfigProblem>) -> Languages {
        let english = custom.iter().position(|texts| texts.language.eq_ignore_ascii_case("en"));
        let english = english.map_or_else(|| BUILT_IN_TEXTS[0].clone(), |at| custom.remove(at));
        let others = BUILT_IN_TEXTS[1..]
            .iter()
            .filter(|built_in| !custom.iter().any(|texts| same_language(&texts.language, &built_in.language)));
        let others = others.cloned().collect();
        Languages { texts: [vec![english], custom, others].concat(), warnings }
    }

    /// The keys in the operator's files that are ignored, each with its location and the reason.
    pub fn warnings(&self) -> &[ConfigProblem] {
        &self.warnings
    }

    /// The tags of all languages, English first.
    pub fn tags(&self) -> impl Iterator<Item = &str> {
        self.texts.iter().map(|texts| texts.language.as_str())
    }

    /// Chooses the texts for a reader. `ui_locales` is the app's `ui_locales`: space-separated, the preferred language
    /// first. `accepted` is the browser's `Accept-Language` (RFC 9110, section 12.5.4).
    pub fn negotiate(&self, ui_locales: &str, accepted: &str) -> Arc<Texts> {
        let ui_locales = ui_locales.split(' ').take(MAX_PREFERRED_LANGUAGES).find_map(|tag| self.find(tag));
        ui_locales.or_else(|| self.best_accepted(accepted)).unwrap_or(&self.texts[0]).clone()
    }

    fn best_accepted(&self, accepted: &str) -> Option<&Arc<Texts>> {
        let mut best = None;
        for preference in accepted.split(',').take(MAX_PREFERRED_LANGUAGES) {
            let (tag, weight) = preference.split_once(';').unwrap_or((preference, "q=1"));
            let weight =
                weight.trim().strip_prefix("q=").and_then(|weight| weight.parse::<f32>().ok()).unwrap_or(0.0);
            let is_better = best.is_none_or(|(best_weight, _)| weight > best_weight) && weight > 0.0;
            if let Some(texts) = self.find(tag.trim()).filter(|_| is_better) {
                best = Some((weight, texts));
            }
        }
        best.map(|(_, texts)| texts)
    }

    /// The language with this tag, or a wider one: `de` for `de-CH`. Where there is neither, another variant of the
    /// same language: `pt-BR` for `pt`.
    fn find(&self, tag: &str) -> Option<&Arc<Texts>> {
        let known = |tag: &str| self.texts.iter().find(|texts| texts.language.eq_ignore_ascii_case(tag));
        let wider = std::iter::successors(Some(tag), |tag| tag.rsplit_once('-').map(|(wider, _)| wider));
        wider.clone().find_map(known).or_else(|| self.texts.iter().find(|texts| same_language(&texts.language, tag)))
    }
}

/// Whether two tags name the same language, such as `pt` and `pt-BR`.
pub(super) fn same_language(one: &str, other: &str) -> bool {
    let first = |tag: &str| tag.split('-').next().unwrap_or_default().to_ascii_lowercase();
    first(one) == first(other)
}
