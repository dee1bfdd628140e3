//! Checks filters against the schema, and evaluates them (RFC 7644, section 3.4.2.2). `scim_v2` parses them.

use std::cmp::Ordering;

use scim_v2::ScimDateTime;
use scim_v2::filter::{AttrExp, AttrPath, CompValue, CompareOp, Filter, ValFilter};
use serde_json::Value;

use super::error::{INVALID_FILTER, bad_request};
use super::schema::{Attribute, AttributePath, DataType, unknown_attribute, values_of};
use crate::middleware::error::ApiError;

/// The maximum length of a filter or a path. It also bounds the work of evaluating one.
pub(super) const MAX_FILTER_BYTES: usize = 1024;

/// A condition on a JSON value.
pub(super) enum Condition {
    /// At least one value of this attribute meets the condition.
    Has(&'static str, Box<Condition>),
    Present,
    Compare(DataType, CompareOp, Value),
    Not(Box<Condition>),
    And(Vec<Condition>),
    Or(Vec<Condition>),
}

impl Condition {
    /// Parses a filter whose attributes belong to any of these schemas.
    pub(super) fn parse(text: &str, schemas: &[&Attribute]) -> Result<Condition, ApiError> {
        if text.len() > MAX_FILTER_BYTES {
            return Err(bad_request(INVALID_FILTER, format!("a filter can have at most {MAX_FILTER_BYTES} bytes")));
        }
        match standardize(text).parse::<Filter>() {
            Ok(filter) => Condition::from_filter(&filter, schemas),
            Err(error) => Err(bad_request(INVALID_FILTER, format!("the filter is invalid: {error}"))),
        }
    }

    fn from_filter(filter: &Filter, schemas: &[&Attribute]) -> Result<Condition, ApiError> {
        let convert = |filter: &Filter| Condition::from_filter(filter, schemas);
        Ok(match filter {
            Filter::Attr(term) => Condition::from_term(term, schemas)?,
            Filter::ValuePath(selected) => {
                let (parents, last) = resolve(&selected.attr, schemas)?;
                Condition::from_value_filter(&selected.filter, last)?.at(&[last]).at(&parents)
            }
            Filter::Not(inner) => Condition::Not(Box::new(convert(inner)?)),
            Filter::And(all) => Condition::And(all.iter().map(convert).collect::<Result<_, _>>()?),
            Filter::Or(all) => Condition::Or(all.iter().map(convert).collect::<Result<_, _>>()?),
        })
    }

    /// Converts a filter in brackets, which selects among the values of `parent`.
    pub(super) fn from_value_filter(filter: &ValFilter, parent: &Attribute) -> Result<Condition, ApiError> {
        let convert = |filter: &ValFilter| Condition::from_value_filter(filter, parent);
        Ok(match filter {
            ValFilter::Attr(term) => Condition::from_term(term, &[parent])?,
            ValFilter::Not(inner) => Condition::Not(Box::new(convert(inner)?)),
            ValFilter::And(all) => Condition::And(all.iter().map(convert).collect::<Result<_, _>>()?),
            ValFilter::Or(all) => Condition::Or(all.iter().map(convert).collect::<Result<_, _>>()?),
        })
    }

    fn from_term(term: &AttrExp, schemas: &[&Attribute]) -> Result<Condition, ApiError> {
        use CompareOp::{Co, Eq, Ew, Ne, Sw};
        let (AttrExp::Present(path) | AttrExp::Comparison(path, ..)) = term;
        let (mut parents, mut last) = resolve(path, schemas)?;
        let present = Condition::Present.at(&[last]).at(&parents);
        let mismatch = || bad_request(INVALID_FILTER, format!("`{term}` does not suit the attribute's type"));
        let (op, operand) = match term {
            AttrExp::Present(_) | AttrExp::Comparison(_, Ne, CompValue::Null) => return Ok(present),
            AttrExp::Comparison(_, Eq, CompValue::Null) => return Ok(Condition::Not(Box::new(present))),
            AttrExp::Comparison(_, op, CompValue::Str(text)) => (op, Value::from(text.as_str())),
            AttrExp::Comparison(_, op, CompValue::True) => (op, Value::Bool(true)),
            AttrExp::Comparison(_, op, CompValue::False) => (op, Value::Bool(false)),
            AttrExp::Comparison(..) => return Err(mismatch()),
        };
        // `emails eq …` is short for `emails.value eq …`.
        if let Some(value) = last.child("value") {
            parents.push(std::mem::replace(&mut last, value));
        }
        let is_comparable = match last.data_type {
            DataType::Boolean | DataType::Binary => matches!(op, Eq | Ne),
            DataType::DateTime => !matches!(op, Co | Sw | Ew) && to_time(&operand).is_some(),
            _ => true,
        };
        let operand = last.normalize_one(&operand).ok().filter(|_| is_comparable).ok_or_else(mismatch)?;
        parents.push(last);
        Ok(match op {
            // An unassigned attribute also differs from the operand.
            Ne if !parents[0].is_multi_valued => {
                Condition::Not(Box::new(Condition::Compare(last.data_type, Eq, operand).at(&parents)))
            }
            _ => Condition::Compare(last.data_type, op.clone(), operand).at(&parents),
        })
    }

    /// Applies the condition to the values at a path.
    pub(super) fn at(self, path: &[&Attribute]) -> Condition {
        path.iter().rfold(self, |inner, attribute| Condition::Has(attribute.name, Box::new(inner)))
    }

    pub(super) fn matches(&self, value: &Value) -> bool {
        match self {
            Condition::Has(name, inner) => values_of(&value[*name]).iter().any(|one| inner.matches(one)),
            Condition::Present => value != "",
            Condition::Compare(data_type, op, operand) => compare(*data_type, op, value, operand) == Some(true),
            Condition::Not(inner) => !inner.matches(value),
            Condition::And(all) => all.iter().all(|one| one.matches(value)),
            Condition::Or(all) => all.iter().any(|one| one.matches(value)),
        }
    }

    /// Values of which every match has at least one at this path, if the condition names such values.
    pub(super) fn required_values(&self, path: &[&str]) -> Option<Vec<&Value>> {
        match (self, path) {
            (Condition::Has(name, inner), [first, rest @ ..]) if name == first => inner.required_values(rest),
            (Condition::Compare(_, CompareOp::Eq, operand), []) => Some(vec![operand]),
            (Condition::And(all), _) => all.iter().find_map(|one| one.required_values(path)),
            (Condition::Or(all), _) => {
                Some(all.iter().map(|one| one.required_values(path)).collect::<Option<Vec<_>>>()?.concat())
            }
            _ => None,
        }
    }

    /// The only values of a multi-valued attribute on which the result depends; `None` if it may depend on all.
    pub(super) fn relevant_values(&self, attribute: &str) -> Option<Vec<&Value>> {
        match self {
            Condition::Has(name, inner) if *name == attribute => inner.required_values(&["value"]),
            Condition::Not(inner) => inner.relevant_values(attribute),
            Condition::And(all) | Condition::Or(all) => {
                Some(all.iter().map(|one| one.relevant_values(attribute)).collect::<Option<Vec<_>>>()?.concat())
            }
            _ => Some(Vec::new()),
        }
    }
}

/// An attribute's parents, and the attribute.
fn resolve(path: &AttrPath, schemas: &[&Attribute]) -> Result<(AttributePath, &'static Attribute), ApiError> {
    let text = path.to_string();
    let mut path = schemas.iter().find_map(|schema| schema.resolve(&text)).unwrap_or_default();
    let last = path.pop().ok_or_else(|| unknown_attribute(INVALID_FILTER, &text))?;
    Ok((path, last))
}

fn to_time(value: &Value) -> Option<ScimDateTime> {
    value.as_str()?.parse().ok().filter(ScimDateTime::has_offset)
}

fn compare(data_type: DataType, op: &CompareOp, value: &Value, operand: &Value) -> Option<bool> {
    let fold = |value: &Value| match value.as_str() {
        Some(text) if data_type == DataType::Text => text.to_lowercase(),
        Some(text) => text.to_owned(),
        None => value.to_string(),
    };
    let (left, right) = (fold(value), fold(operand));
    let order: Ordering = match data_type {
        DataType::DateTime => to_time(value)?.xsd_partial_cmp(&to_time(operand)?)?,
        _ => left.cmp(&right),
    };
    Some(match op {
        CompareOp::Eq => order.is_eq(),
        CompareOp::Ne => order.is_ne(),
        CompareOp::Gt => order.is_gt(),
        CompareOp::Ge => order.is_ge(),
        CompareOp::Lt => order.is_lt(),
        CompareOp::Le => order.is_le(),
        CompareOp::Co => left.contains(&right),
        CompareOp::Sw => left.starts_with(&right),
        CompareOp::Ew => left.ends_with(&right),
    })
}

/// Rewrites Entra ID's `emails[A].value eq "…"`, which the RFC's grammar lacks, as `emails[(A) and value eq "…"]`.
fn standardize(filter: &str) -> String {
    let (mut output, mut chars) = (String::new(), filter.chars().peekable());
    let (mut is_quoted, mut owes_bracket) = (false, false);
    while let Some(next) = chars.next() {
        match next {
            '\\' if is_quoted => output.extend([next].into_iter().chain(chars.next())),
            '"' => {
                is_quoted = !is_quoted;
                output.push_str(if !is_quoted && std::mem::take(&mut owes_bracket) { "\"]" } else { "\"" });
            }
            // The RFC's grammar allows `not(`, but the parser requires a space.
            '(' if !is_quoted && output.ends_with(['t', 'T']) => output.push_str(" ("),
            '[' if !is_quoted => output.push_str("[("),
            ']' if !is_quoted => {
                // The bracket must close after one comparison, so its operand must be the next string.
                let term: String = chars.clone().take_while(|next| *next != '"').collect();
                owes_bracket = term.split_whitespace().count() == 2 && chars.next_if_eq(&'.').is_some();
                output.push_str(if owes_bracket { ") and " } else { ")]" });
            }
            _ => output.push(next),
        }
    }
    output
}
