//! Formats dates and times for pages and emails.

use symbolon_base::formats::date;
use symbolon_core::time::Wall;
use time::Month;

use crate::i18n::Texts;
use crate::i18n::sentence::SafeHtml;

/// A timestamp for a page. A script converts it to the reader's time zone.
pub fn time_element(text: &Texts, at: Wall) -> SafeHtml<'static> {
    SafeHtml::time(at, &format_time(text, at))
}

/// The date of a timestamp, which is also shown in the reader's time zone.
pub fn date_element(text: &Texts, at: Wall) -> SafeHtml<'static> {
    SafeHtml::date(at, &format_date(text, at))
}

/// Formats a timestamp, such as `6 Nov 2026, 08:49 UTC`.
pub(crate) fn format_time(text: &Texts, at: Wall) -> SafeHtml<'_> {
    text.dates.moment(format_date(text, at), date::hour_and_minute(at))
}

/// Formats a date, such as `6 Nov 2026`.
pub fn format_date(text: &Texts, at: Wall) -> SafeHtml<'_> {
    let (date, text) = (date::to_utc(at), &text.dates);
    let month = match date.month() {
        Month::January => text.january(),
        Month::February => text.february(),
        Month::March => text.march(),
        Month::April => text.april(),
        Month::May => text.may(),
        Month::June => text.june(),
        Month::July => text.july(),
        Month::August => text.august(),
        Month::September => text.september(),
        Month::October => text.october(),
        Month::November => text.november(),
        Month::December => text.december(),
    };
    text.day(date.day().to_string(), month, date.year().to_string())
}
