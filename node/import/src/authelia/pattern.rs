//! Expands Authelia's regular expressions (RE2 syntax) to lists of simple alternatives.
//!
//! Whatever has no simple form becomes [`Token::Unknown`]. Such an alternative never grants access, and a restriction
//! is assumed to apply wherever the alternative might match.

use super::field::Field;

/// The maximum number of alternatives of one expression.
pub(crate) const MAX_ALTERNATIVES: usize = 256;
pub(crate) const MAX_EXPRESSION_BYTES: usize = 4096;
pub(crate) const MAX_GROUP_DEPTH: usize = 8;

/// One element of an alternative.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Token {
    Char(char),
    /// `.`
    AnyChar,
    /// `.*`
    AnyText,
    /// `^`
    Start,
    /// `$`
    End,
    /// A part that matches some texts, such as `\d+`.
    Unknown,
}

/// An expression without groups or choices.
pub(crate) type Alternative = Vec<Token>;

fn single(token: Token) -> Vec<Alternative> {
    vec![vec![token]]
}

/// The expressions of `resources` or `domain_regex`, with `None` for each one whose text is uncertain.
pub(crate) fn expressions(field: Field<'_>) -> Vec<Option<&str>> {
    // Outside a list, a comma may separate expressions or belong to one.
    let is_certain = |text: &&str| !text.is_empty() && (field.is_list() || !text.contains(','));
    field.items().into_iter().map(|item| item.text().ok().filter(is_certain)).collect()
}

/// The alternatives of an expression. There is at least one.
pub(crate) fn expand(expression: Option<&str>) -> Vec<Alternative> {
    let parsed = expression.filter(|text| text.len() <= MAX_EXPRESSION_BYTES).and_then(|rest| {
        let mut parser = Parser { rest };
        parser.choice(0).filter(|_| parser.rest.is_empty())
    });
    parsed.unwrap_or_else(|| single(Token::Unknown))
}

/// Splits off the leading text. An unescaped dot before a character counts as a dot, which it also matches.
pub(crate) fn split_literal(mut tokens: &[Token]) -> (String, &[Token]) {
    let mut text = String::new();
    loop {
        match tokens {
            [Token::Char(letter), ..] => text.push(*letter),
            [Token::AnyChar, Token::Char(_), ..] => text.push('.'),
            _ => return (text, tokens),
        }
        tokens = &tokens[1..];
    }
}

/// A recursive descent parser. Its methods return `None` for unsupported syntax, and beyond the limits.
struct Parser<'a> {
    rest: &'a str,
}

impl Parser<'_> {
    fn consume(&mut self, prefix: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(prefix) else { return false };
        self.rest = rest;
        true
    }

    fn next_char(&mut self) -> Option<char> {
        let letter = self.rest.chars().next()?;
        self.rest = &self.rest[letter.len_utf8()..];
        Some(letter)
    }

    fn choice(&mut self, depth: usize) -> Option<Vec<Alternative>> {
        let mut all = self.sequence(depth)?;
        while all.len() <= MAX_ALTERNATIVES && self.consume("|") {
            all.extend(self.sequence(depth)?);
        }
        (all.len() <= MAX_ALTERNATIVES).then_some(all)
    }

    fn sequence(&mut self, depth: usize) -> Option<Vec<Alternative>> {
        let mut all = vec![Alternative::new()];
        while !self.rest.is_empty() && !self.rest.starts_with(['|', ')']) {
            let endings = self.repetition(depth)?;
            if let [ending] = &endings[..] {
                all.iter_mut().for_each(|start| start.extend_from_slice(ending));
            } else if all.len() * endings.len() <= MAX_ALTERNATIVES {
                let pairs = all.iter().flat_map(|start| endings.iter().map(move |ending| [&start[..], &ending[..]]));
                all = pairs.map(|pair| pair.concat()).collect();
            } else {
                return None;
            }
        }
        Some(all)
    }

    fn repetition(&mut self, depth: usize) -> Option<Vec<Alternative>> {
        let mut atom = self.atom(depth)?;
        if !self.rest.starts_with(['?', '*', '+']) {
            return Some(atom);
        }

        let is_dot = atom == single(Token::AnyChar);
        match self.next_char()? {
            '?' => atom.push(Alternative::new()),
            '*' if is_dot => atom = single(Token::AnyText),
            '+' if is_dot => atom = vec![vec![Token::AnyChar, Token::AnyText]],
            _ => atom = single(Token::Unknown),
        }
        // A lazy repetition matches the same texts.
        self.consume("?");
        Some(atom)
    }

    fn atom(&mut self, depth: usize) -> Option<Vec<Alternative>> {
        Some(single(match self.next_char()? {
            '(' => return self.group(depth + 1),
            '[' => return self.class(),
            '.' => Token::AnyChar,
            '^' => Token::Start,
            // `$NAME` is a variable of the expand-env filter.
            '$' if self.rest.starts_with(|next: char| next.is_alphanumeric() || next == '_') => return None,
            '$' => Token::End,
            '\\' => self.escape()?,
            '?' | '*' | '+' | '{' => return None,
            letter => Token::Char(letter),
        }))
    }

    fn escape(&mut self) -> Option<Token> {
        match self.next_char()? {
            'd' | 'w' => Some(Token::Unknown),
            letter => letter.is_ascii_punctuation().then_some(Token::Char(letter)),
        }
    }

    fn group(&mut self, depth: usize) -> Option<Vec<Alternative>> {
        if depth > MAX_GROUP_DEPTH {
            return None;
        }
        // Authelia compares these groups with the signed-in user.
        let depends_on_user = self.consume("?P<User>") || self.consume("?P<Group>");
        self.consume("?:");

        let inner = self.choice(depth)?;
        self.consume(")").then(|| if depends_on_user { single(Token::Unknown) } else { inner })
    }

    /// A character class. Only plain lists, such as `[/?]`, are expanded.
    fn class(&mut self) -> Option<Vec<Alternative>> {
        let mut is_list = !self.consume("^");
        let mut members = Vec::new();
        // A bracket in the first position is a member.
        while members.is_empty() || !self.consume("]") {
            let member = match self.next_char()? {
                '[' => return None,
                '\\' => self.escape()?,
                '-' => Token::Unknown,
                letter => Token::Char(letter),
            };
            is_list &= member != Token::Unknown;
            members.push(vec![member]);
        }
        Some(if is_list { members } else { single(Token::Unknown) })
    }
}
