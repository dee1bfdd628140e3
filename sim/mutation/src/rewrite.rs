//! Finds the mutations of a source file, and rewrites it so that the selected ones are behind runtime switches.
//!
//! The rewrite only inserts text within lines, so compiler errors and panics name the original line. The arguments
//! of macros are not parsed, and therefore not mutated.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Range, RangeInclusive};

use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{Attribute, BinOp, Block, Expr, ReturnType, Signature, Stmt, UnOp};

const SWITCH: &str = "::symbolon_core::mutation_switch";
/// The methods whose closure returns a condition.
const PREDICATE_METHODS: [&str; 13] = [
    "all",
    "any",
    "filter",
    "find",
    "is_err_and",
    "is_none_or",
    "is_ok_and",
    "is_some_and",
    "partition",
    "position",
    "retain",
    "take_if",
    "take_while",
];
/// Longer code is abbreviated in a mutation's name.
const MAX_QUOTED_CHARS: usize = 100;

/// A mutation's name without its line number, which stays the same when other code moves it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MutationId(pub String);

impl fmt::Display for MutationId {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

/// One change of the source.
pub struct Mutation {
    pub file: String,
    pub line: usize,
    pub function: String,
    pub function_lines: RangeInclusive<usize>,
    /// What changes, such as "negate `a.is_empty()`".
    pub change: String,
    /// The number of earlier mutations with the same file, function name and change.
    pub occurrence: u64,
    /// The number of its switch, if it is selected.
    pub switch: Option<usize>,
}

impl Mutation {
    /// Identifies the function, also after other code has moved it.
    pub fn function_key(&self) -> String {
        format!("{} {}", self.file, self.function)
    }

    pub fn id(&self) -> MutationId {
        MutationId(format!("{} {}", self.file, self.description()))
    }

    fn description(&self) -> String {
        match self.occurrence {
            0 => format!("in {}: {}", self.function, self.change),
            earlier => format!("in {}: {} #{}", self.function, self.change, earlier + 1),
        }
    }
}

impl fmt::Display for Mutation {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{} {}", self.file, self.line, self.description())
    }
}

/// Returns the rewritten source and all its mutations. A mutation's index in `selected` is the number of its switch.
pub fn rewrite(file: &str, source: &str, selected: &[MutationId]) -> syn::Result<(String, Vec<Mutation>)> {
    let syntax = syn::parse_file(source)?;
    let mut rewriter = Rewriter {
        file,
        source,
        selected,
        mutations: Vec::new(),
        function: None,
        roles: BTreeMap::new(),
        edits: Vec::new(),
    };
    rewriter.visit_file(&syntax);
    // The sort is stable, so insertions at one position keep the nesting of the traversal.
    rewriter.edits.sort_by_key(|(range, _)| range.start);
    let (mut output, mut copied) = (String::new(), 0);
    for (range, text) in &rewriter.edits {
        output.extend([&source[copied..range.start], text]);
        copied = range.end;
    }
    Ok((output + &source[copied..], rewriter.mutations))
}

/// What the syntax around an expression shows about its type.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Condition,
    /// It has the type `()`, and so do its branches.
    Unit,
    /// A semicolon discards its value.
    Discarded,
}

struct Rewriter<'a> {
    file: &'a str,
    source: &'a str,
    selected: &'a [MutationId],
    mutations: Vec<Mutation>,
    /// The name and the lines of the function that is being mutated.
    function: Option<(String, RangeInclusive<usize>)>,
    /// The roles of expressions that have not been visited yet, by address.
    roles: BTreeMap<*const Expr, Role>,
    edits: Vec<(Range<usize>, String)>,
}

fn is_conditional(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| attribute.path().is_ident("cfg"))
}

/// Whether a function only contains assertions. Mutating it, or a call of it, would not change the product.
fn is_invariant_check(function: &syn::Ident) -> bool {
    function.to_string().ends_with("_invariants")
}

fn is_logical(expr: &Expr) -> bool {
    matches!(expr, Expr::Binary(binary) if matches!(binary.op, BinOp::And(_) | BinOp::Or(_)))
}

/// Whether a condition has no parts that are conditions themselves.
fn is_atomic(condition: &Expr) -> bool {
    match condition {
        Expr::Unary(unary) => !matches!(*unary.expr, Expr::Paren(_)),
        Expr::Paren(_) | Expr::Let(_) | Expr::Block(_) => false,
        _ => !is_logical(condition),
    }
}

/// Whether a statement is a call or an assignment. Without a `drop`, a borrow would last too long.
fn is_action(statement: &Expr) -> bool {
    match statement {
        Expr::Call(call) => !matches!(&*call.func, Expr::Path(function) if function.path.is_ident("drop")),
        Expr::Binary(_) => !is_logical(statement),
        Expr::MethodCall(call) => !is_invariant_check(&call.method),
        _ => matches!(statement, Expr::Assign(_) | Expr::Try(_) | Expr::Await(_)),
    }
}

/// A comparison's operator, and the one that treats equal operands the other way.
fn moved_operator(operator: &BinOp) -> Option<(&'static str, &'static str)> {
    match operator {
        BinOp::Lt(_) => Some(("<", "<=")),
        BinOp::Le(_) => Some(("<=", "<")),
        BinOp::Gt(_) => Some((">", ">=")),
        BinOp::Ge(_) => Some((">=", ">")),
        _ => None,
    }
}

impl Rewriter<'_> {
    fn visit_function(&mut self, attributes: &[Attribute], signature: &Signature, body: &Block) {
        let name = signature.ident.to_string();
        let is_skipped = name == "fmt" || is_invariant_check(&signature.ident);
        if is_skipped || signature.constness.is_some() || is_conditional(attributes) {
            return;
        }
        match &signature.output {
            ReturnType::Default => self.mark_tail(body, Role::Unit),
            ReturnType::Type(_, output) if &self.source[output.span().byte_range()] == "bool" => {
                self.mark_tail(body, Role::Condition);
            }
            ReturnType::Type(..) => {}
        }
        let outer = self.function.replace((name, signature.span().start().line..=body.span().end().line));
        self.visit_block(body);
        self.function = outer;
    }

    fn mark(&mut self, expr: &Expr, role: Role) {
        self.roles.insert(expr, role);
    }

    fn mark_tail(&mut self, block: &Block, role: Role) {
        if let Some(Stmt::Expr(tail, None)) = block.stmts.last() {
            self.mark(tail, role);
        }
    }

    /// Marks the parts of an expression that are conditions or statements, whatever its own role is.
    fn mark_parts(&mut self, expr: &Expr) {
        match expr {
            Expr::Binary(binary) if is_logical(expr) => {
                self.mark(&binary.left, Role::Condition);
                self.mark(&binary.right, Role::Condition);
            }
            Expr::If(branch) => self.mark(&branch.cond, Role::Condition),
            Expr::While(repeated) => {
                self.mark(&repeated.cond, Role::Condition);
                self.mark_tail(&repeated.body, Role::Unit);
            }
            Expr::ForLoop(repeated) => self.mark_tail(&repeated.body, Role::Unit),
            Expr::Match(choice) => {
                for arm in &choice.arms {
                    if let syn::Pat::Guard(guarded) = &arm.pat {
                        self.mark(&guarded.guard, Role::Condition);
                    }
                }
            }
            Expr::MethodCall(call) => match (call.method.to_string().as_str(), call.args.first()) {
                ("then_some", _) => self.mark(&call.receiver, Role::Condition),
                ("for_each", Some(Expr::Closure(closure))) => self.mark(&closure.body, Role::Unit),
                (method, Some(Expr::Closure(closure))) if PREDICATE_METHODS.contains(&method) => {
                    self.mark(&closure.body, Role::Condition);
                }
                _ => {}
            },
            _ => {}
        }
    }

    /// Passes an expression's role on to the parts that provide its value.
    fn pass_role(&mut self, expr: &Expr, role: Role) {
        match (expr, role) {
            (Expr::Paren(inner), Role::Condition) => self.mark(&inner.expr, role),
            (Expr::Unary(not), Role::Condition) if matches!(not.op, UnOp::Not(_)) && !is_atomic(expr) => {
                self.mark(&not.expr, role);
            }
            (Expr::Block(inner), Role::Condition | Role::Unit) => self.mark_tail(&inner.block, role),
            (Expr::Match(choice), Role::Unit) => choice.arms.iter().for_each(|arm| self.mark(&arm.body, role)),
            (Expr::If(branch), Role::Unit) => {
                self.mark_tail(&branch.then_branch, role);
                branch.else_branch.iter().for_each(|(_, other)| self.mark(other, role));
            }
            _ => {}
        }
    }

    /// Adds a mutation of this code, and returns the number of its switch if it is selected.
    fn add(&mut self, change: &str, code: &Expr) -> Option<usize> {
        let (function, function_lines) = self.function.clone().expect("only code in functions is visited");
        let words: Vec<&str> = self.source[code.span().byte_range()].split_whitespace().collect();
        let mut quoted = words.join(" ").replace(" .", ".");
        if let Some((end, _)) = quoted.char_indices().nth(MAX_QUOTED_CHARS) {
            quoted.replace_range(end.., "…");
        }

        let change = format!("{change} `{quoted}`");
        let earlier = self.mutations.iter().filter(|it| it.function == function && it.change == change).count();
        let mutation = Mutation {
            file: self.file.to_owned(),
            line: code.span().start().line,
            function,
            function_lines,
            change,
            occurrence: earlier as u64,
            switch: None,
        };

        let id = mutation.id();
        let switch = self.selected.iter().position(|selected| *selected == id);
        self.mutations.push(Mutation { switch, ..mutation });
        switch
    }

    fn insert(&mut self, position: usize, text: impl Into<String>) {
        self.edits.push((position..position, text.into()));
    }

    /// Visits the parts of an expression. Comparisons and guards need text between their parts.
    fn visit_parts(&mut self, expr: &Expr) {
        let range = expr.span().byte_range();
        if let Expr::Binary(binary) = expr
            && let Some((original, moved)) = moved_operator(&binary.op)
            && let Some(number) = self.add(&format!("use {moved} in"), expr)
        {
            self.insert(range.start, "(match (&(");
            self.visit_expr(&binary.left);
            self.edits.push((binary.op.span().byte_range(), "), &(".to_owned()));
            self.visit_expr(&binary.right);
            let call = format!("{SWITCH}::compare({number}, *l {original} *r, *l {moved} *r)");
            self.insert(range.end, format!(")) {{ (l, r) => {call} }})"));
        } else if let Expr::If(guard) = expr
            && guard.else_branch.is_none()
            // Dropping the only statement of the block is the same mutation.
            && !matches!(&guard.then_branch.stmts[..], [Stmt::Expr(only, _)] if is_action(only))
            && let Some(number) = self.add("drop the block of if", &guard.cond)
        {
            let condition = guard.cond.span().byte_range();
            let has_or = matches!(&*guard.cond, Expr::Binary(binary) if matches!(binary.op, BinOp::Or(_)));
            let (open, close) = if has_or { ("(", ")") } else { ("", "") };
            self.insert(condition.start, open);
            self.visit_expr(&guard.cond);
            self.insert(condition.end, format!("{close} && {SWITCH}::keep({number})"));
            self.visit_block(&guard.then_branch);
        } else {
            visit::visit_expr(self, expr);
        }
    }
}

impl Visit<'_> for Rewriter<'_> {
    fn visit_item(&mut self, item: &syn::Item) {
        match item {
            syn::Item::Fn(function) => self.visit_function(&function.attrs, &function.sig, &function.block),
            syn::Item::Mod(module) if !is_conditional(&module.attrs) => self.visit_item_mod(module),
            syn::Item::Impl(block) if !is_conditional(&block.attrs) => self.visit_item_impl(block),
            syn::Item::Trait(definition) => self.visit_item_trait(definition),
            _ => {}
        }
    }

    fn visit_impl_item_fn(&mut self, method: &syn::ImplItemFn) {
        self.visit_function(&method.attrs, &method.sig, &method.block);
    }

    fn visit_trait_item_fn(&mut self, method: &syn::TraitItemFn) {
        method.default.iter().for_each(|body| self.visit_function(&method.attrs, &method.sig, body));
    }

    fn visit_block(&mut self, block: &Block) {
        for (index, statement) in block.stmts.iter().enumerate() {
            match statement {
                Stmt::Expr(expr, Some(_)) => self.mark(expr, Role::Discarded),
                Stmt::Expr(expr, None) if index + 1 < block.stmts.len() => self.mark(expr, Role::Unit),
                _ => {}
            }
            self.visit_stmt(statement);
        }
    }

    fn visit_expr(&mut self, expr: &Expr) {
        let (role, range) = (self.roles.remove(&std::ptr::from_ref(expr)), expr.span().byte_range());
        if self.function.is_none() || self.source[range.clone()].starts_with('#') {
            return;
        }
        self.mark_parts(expr);
        role.into_iter().for_each(|role| self.pass_role(expr, role));
        let wrapper = match role {
            Some(Role::Condition) if is_atomic(expr) => {
                self.add("negate", expr).map(|number| (format!("{SWITCH}::negate({number}, "), ")"))
            }
            Some(Role::Unit | Role::Discarded) if is_action(expr) => {
                self.add("drop", expr).map(|number| (format!("if {SWITCH}::keep({number}) {{ "), "; }"))
            }
            _ => None,
        };
        let Some((open, close)) = wrapper else { return self.visit_parts(expr) };
        self.insert(range.start, open);
        self.visit_parts(expr);
        self.insert(range.end, close);
    }
}

#[cfg(test)]
mod tests;
