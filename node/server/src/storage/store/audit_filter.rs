//! The Bloom filter of a block of audit entries. Filters are stored, so a change to their contents or hash requires a
//! new version of the block header.

use symbolon_base::ports::{AuditSearch, SearchableEntry};
use symbolon_base::telemetry::RequestId;

/// The initial size of a filter, in words of 64 bits.
const MAX_WORDS: usize = 8192;
/// A filter is halved while at most this many bits per word would be set on average.
const MAX_BITS_PER_WORD: usize = 25;
/// The lengths of n-grams, in bytes. Short ones serve short names, and long ones distinguish numbered names.
const NGRAM_LENGTHS: [usize; 5] = [1, 2, 3, 4, 7];

/// The part of an entry in which a text occurs.
#[derive(Clone, Copy)]
enum FilterField {
    /// Matches substrings.
    FreeText,
    Name,
    Actor,
}

/// Passes each word and bit mask of a text to `take`. Failures have additional bits, so that a search for the failures
/// of a busy app skips its successful requests.
fn for_each_filter_mask(field: FilterField, text: &str, is_failure: bool, mut take: impl FnMut(usize, u64)) {
    let mut item = |bytes: &[u8], bits: u32| {
        // FNV-1a, followed by a round of SplitMix64.
        let mut state = 0xcbf2_9ce4_8422_2325 ^ ((2 * field as u64 + u64::from(is_failure)) << 8);
        for byte in bytes {
            state = (state ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
        state = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        state ^= state >> 31;
        take((state >> 40) as usize, (0..bits).fold(0, |mask, bit| mask | (1 << ((state >> (6 * bit)) & 63))));
    };
    match field {
        FilterField::FreeText => {
            for length in NGRAM_LENGTHS {
                text.as_bytes().windows(length).for_each(|gram| item(gram, 3));
            }
        }
        FilterField::Name | FilterField::Actor => item(text.as_bytes(), 6),
    }
}

pub(super) struct FilterBuilder(Vec<u64>);

impl FilterBuilder {
    pub(super) fn new() -> FilterBuilder {
        FilterBuilder(vec![0; MAX_WORDS])
    }

    pub(super) fn add_entry(&mut self, line: &SearchableEntry<'_>) {
        let mut insert = |field: FilterField, text: &str| {
            for is_failure in [false].into_iter().chain(line.is_failure().then_some(true)) {
                for_each_filter_mask(field, text, is_failure, |word, mask| self.0[word % MAX_WORDS] |= mask);
            }
        };
        line.searchable_texts().for_each(|topic| insert(FilterField::FreeText, topic));
        line.object_names().into_iter().chain(line.users()).for_each(|name| insert(FilterField::Name, name));
        let actors = [Some(&*line.actor), line.proven_caller(), line.acting_user()];
        actors.into_iter().flatten().for_each(|actor| insert(FilterField::Actor, actor));
    }

    pub(super) fn finish(self) -> Vec<u8> {
        let mut words = self.0;
        while words.len() > 16 {
            let (low, high) = words.split_at(words.len() / 2);
            // Lookups take the word index modulo the length, so folding the halves together loses no entry.
            let half: Vec<u64> = low.iter().zip(high).map(|(low, high)| low | high).collect();
            if half.iter().map(|word| word.count_ones() as usize).sum::<usize>() > half.len() * MAX_BITS_PER_WORD {
                break;
            }
            words = half;
        }
        words.into_iter().flat_map(u64::to_le_bytes).collect()
    }
}

/// The texts of a search. A matching entry contains a term of each list.
pub(super) struct SearchTerms(Vec<Vec<SearchTerm>>);

struct SearchTerm {
    /// The text as it appears in JSON.
    escaped: String,
    bits: Vec<(usize, u64)>,
}

impl SearchTerms {
    pub(super) fn from_query(query: &AuditSearch) -> SearchTerms {
        let term = |field: FilterField| {
            move |text: &String| {
                let (quoted, mut bits) = (serde_json::Value::from(text.as_str()).to_string(), Vec::new());
                for_each_filter_mask(field, text, query.failures, |word, mask| bits.push((word, mask)));
                SearchTerm { escaped: quoted[1..quoted.len() - 1].to_owned(), bits }
            }
        };
        let mut lists: Vec<Vec<SearchTerm>> = [query.users.iter().map(term(FilterField::Name)).collect()].into();
        lists.push(query.alias.iter().map(term(FilterField::Name)).collect());
        if query.actor.is_some() {
            lists.push(
                query
                    .actor
                    .iter()
                    .chain(&query.proven)
                    .chain(&query.actor_users)
                    .map(term(FilterField::Actor))
                    .collect(),
            );
        }
        if query.subject.is_some() {
            let texts = || query.subject.iter().chain(&query.also);
            let names = texts().chain(&query.subject_users).map(term(FilterField::Name));
            let actor = query.acting.iter().map(term(FilterField::Actor));
            // Request IDs are unique and would fill the filters, so a search for one reads every block in its period.
            let request = query.subject.clone().filter(|text| RequestId::is_well_formed(text));
            let request = request.map(|escaped| SearchTerm { escaped, bits: Vec::new() });
            lists.push(texts().map(term(FilterField::FreeText)).chain(names).chain(actor).chain(request).collect());
        }
        if query.failures {
            // This is the beginning of both the field `refused` and the action `refusals`.
            lists.push(vec![SearchTerm { escaped: "\"refus".to_owned(), bits: Vec::new() }]);
        }
        lists.retain(|list| !list.is_empty());
        SearchTerms(lists)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns false only if no entry in the block with this filter matches.
    pub(super) fn may_be_in_block(&self, filter: &[u8]) -> bool {
        let (words, _) = filter.as_chunks::<8>();
        let is_set = |&(word, mask): &(usize, u64)| u64::from_le_bytes(words[word % words.len()]) & mask == mask;
        words.is_empty() || self.0.iter().all(|list| list.iter().any(|term| term.bits.iter().all(is_set)))
    }

    /// Returns false only if the entry does not match. This is much faster than parsing it.
    pub(super) fn may_be_in_line(&self, json: &[u8]) -> bool {
        let json = std::str::from_utf8(json).unwrap_or_default();
        self.0.iter().all(|list| list.iter().any(|term| json.contains(&term.escaped)))
    }
}
