//! A builder that describes one HTTP operation, and renders it as an entry of the OpenAPI document.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde_json::{Map, Value, json};

use super::derived::{request, response};
use super::shape::{all_of, closed_schema, embed_schema, infer_schema, integer_in, schema_ref, string_matching};
use crate::commit::conditional::has_etag;

const JSON: &str = "application/json";
/// The content type of forms.
pub(crate) const FORM: &str = "application/x-www-form-urlencoded";
/// The description of the field `next` of a page.
const NEXT_PAGE: &str = "The URL of the next page, relative to the request's URL. Absent on the last page.";

/// The authentication that an operation requires.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum AllowedCaller {
    Anonymous,
    /// A client, with its secret or another proof.
    Client,
    /// A client that sends its access token.
    Token,
    /// A client with an access token, or an anonymous caller if the operator allows that.
    TokenOrAnonymous,
    /// A signed-in user.
    Session,
    /// A signed-in administrator, or a caller with an API token.
    Admin,
}

/// The description of an admin route. It becomes an [`Operation`] only when a successful response is declared.
pub(crate) type DraftOperation = Operation<false>;

/// One method at one path.
pub(crate) struct Operation<const IS_COMPLETE: bool = true> {
    method: &'static str,
    pub(crate) path: String,
    about: String,
    caller: AllowedCaller,
    error: &'static str,
    parameters: Vec<Value>,
    /// The request body's content type, its schema in the notation of [`infer_schema`], and an example.
    takes: Option<(&'static str, Value, Value)>,
    /// For each status its content types with their schemas.
    answers: BTreeMap<u16, Map<String, Value>>,
}

/// What one operation reads from a request, besides its path.
pub(crate) struct AcceptedInput {
    /// The method, in lower case.
    pub(crate) method: &'static str,
    /// The path pattern, as the router has it.
    pub(crate) path: String,
    /// The names of the query parameters.
    pub(crate) parameters: Vec<String>,
    pub(crate) has_body: bool,
}

pub(crate) fn get(path: &str, summary: &str) -> Operation {
    Operation::new("get", path, summary)
}

pub(crate) fn post(path: &str, summary: &str) -> Operation {
    Operation::new("post", path, summary)
}

pub(crate) fn put(path: &str, summary: &str) -> Operation {
    Operation::new("put", path, summary)
}

pub(crate) fn patch(path: &str, summary: &str) -> Operation {
    Operation::new("patch", path, summary)
}

pub(crate) fn delete(path: &str, summary: &str) -> Operation {
    Operation::new("delete", path, summary)
}

impl<const IS_COMPLETE: bool> Operation<IS_COMPLETE> {
    fn new(method: &'static str, path: &str, summary: &str) -> Self {
        let operation = Self {
            method,
            path: path.to_owned(),
            about: summary.to_owned(),
            caller: AllowedCaller::Anonymous,
            error: "Error",
            parameters: Vec::new(),
            takes: None,
            answers: BTreeMap::new(),
        };
        let path_params = path.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
        let path_params = path_params.map(|name| {
            let schema = if name == "sid" { string_matching("^[0-9a-fA-F]{32}$") } else { string_matching("^.") };
            json!({ "name": name, "in": "path", "required": true, "schema": infer_schema(&schema) })
        });
        let parameters: Vec<Value> = path_params.collect();
        let operation = if parameters.is_empty() { operation } else { operation.errors(&[400]) };
        Operation { parameters, ..operation }
    }

    pub(crate) fn for_admins(method: &'static str, path: &str) -> Self {
        Self::new(method, path, "").auth(AllowedCaller::Admin)
    }

    /// Sets the summary.
    pub(crate) fn summary(self, summary: &str) -> Self {
        Operation { about: summary.to_owned(), ..self }
    }

    fn into_complete(self) -> Operation {
        let Operation {
            method,
            path,
            about: summary,
            caller,
            error,
            parameters,
            takes: request_body,
            answers: responses,
        } = self;
        Operation { method, path, about: summary, caller, error, parameters, takes: request_body, answers: responses }
    }

    /// Sets who may call the operation, and adds the errors that other callers get.
    pub(crate) fn auth(self, caller: AllowedCaller) -> Self {
        let is_write = self.method != "get";
        let operation = Self { caller, ..self };
        match caller {
            AllowedCaller::Anonymous => operation,
            AllowedCaller::Client | AllowedCaller::Token | AllowedCaller::TokenOrAnonymous => {
                operation.errors(&[401, 503])
            }
            AllowedCaller::Session if is_write => operation.errors(&[401, 403, 503]),
            AllowedCaller::Session => operation.errors(&[401, 503]),
            AllowedCaller::Admin if is_write => operation.errors(&[400, 401, 403, 412, 429, 503]),
            AllowedCaller::Admin => operation.errors(&[400, 401, 403, 429, 503]),
        }
    }

    /// Makes the operation use OAuth 2.0 errors. Must be called before the methods that add errors.
    pub(crate) fn oauth_errors(self) -> Self {
        Operation { error: "OAuthError", ..self }
    }

    /// Declares query parameters, each with a name, a description and an example. A name that ends in `?` is
    /// optional.
    pub(crate) fn query_parameters(mut self, parameters: &[(&str, &str, Value)]) -> Self {
        self.parameters.extend(parameters.iter().map(|(name, summary, example)| {
            json!({
                "name": name.trim_end_matches('?'),
                "in": "query",
                "required": !name.ends_with('?'),
                "description": summary,
                "schema": infer_schema(example),
            })
        }));
        self
    }

    /// Declares a request body by its content type, its schema and an example that readers can send unchanged.
    pub(crate) fn request_body(self, content_type: &'static str, shape: Value, example: Value) -> Self {
        Operation { takes: Some((content_type, shape, example)), ..self }
    }

    /// Declares a JSON request body, and adds the errors of parsing it.
    pub(crate) fn json_body(self, shape: Value, example: Value) -> Self {
        self.request_body(JSON, shape, example).errors(&[400, 408, 413, 415])
    }

    /// Declares a JSON request body of the type `T`.
    pub(crate) fn body<T: JsonSchema>(self, example: Value) -> Self {
        self.json_body(request::<T>(), example)
    }

    /// Declares a form request body, and adds the errors of parsing it.
    pub(crate) fn form_body(self, shape: Value, example: Value) -> Self {
        self.request_body(FORM, shape, example).errors(&[400, 408, 413, 415])
    }

    /// Declares a JSON response whose schema is inferred from `example`.
    pub(crate) fn example_response(self, status: u16, example: Value) -> Operation {
        self.responds_as(status, JSON, example)
    }

    /// Declares a JSON response of the type `T`.
    pub(crate) fn returns<T: JsonSchema>(self, status: u16) -> Operation {
        self.example_response(status, response::<T>())
    }

    /// Declares a response with the given content type.
    pub(crate) fn responds_as(mut self, status: u16, content_type: &str, example: Value) -> Operation {
        let content = json!({ "schema": infer_schema(&example) });
        self.answers.entry(status).or_default().insert(content_type.to_owned(), content);
        self.into_complete()
    }

    /// Declares responses without a body.
    pub(crate) fn responds_empty(mut self, statuses: &[u16]) -> Operation {
        self.answers.extend(statuses.iter().map(|status| (*status, Map::new())));
        self.into_complete()
    }

    /// Replaces the body of the error responses that are declared so far.
    pub(crate) fn with_error_body(mut self, content_type: &str, example: &Value) -> Self {
        for (_, content) in self.answers.range_mut(400..) {
            *content = Map::from_iter([(content_type.to_owned(), json!({ "schema": infer_schema(example) }))]);
        }
        self
    }

    /// Declares error responses.
    pub(crate) fn errors(mut self, statuses: &[u16]) -> Self {
        let content = json!({ "schema": infer_schema(&schema_ref(self.error)) });
        for status in statuses {
            self.answers.entry(*status).or_default().insert(JSON.to_owned(), content.clone());
        }
        self
    }

    /// Declares the write concern parameters, which set how many peers must store the change before the response.
    pub(crate) fn with_write_concern(self) -> Self {
        let wait_help =
            "Number of peers that must store the change before the node responds: a number, `majority` or `all`.";
        let timeout_help = "Maximum time to wait for replication, up to 60000. The response lists the peers that stored the \
             change. Without `wait`, the node waits for the reachable peers.";
        self.query_parameters(&[
            ("wait?", wait_help, string_matching("^(all|majority|[0-9]{1,3})$")),
            ("timeout_ms?", timeout_help, integer_in(0, u64::MAX)),
        ])
        .errors(&[400])
    }

    /// A change whose response has the fields of `result` and of a receipt.
    pub(crate) fn with_receipt(self, status: u16, result: Value) -> Operation {
        self.with_write_concern().example_response(status, all_of(&[result, schema_ref("Receipt")]))
    }

    /// Declares a change whose response is empty, or a receipt if the caller requested a write concern.
    pub(crate) fn empty_or_receipt(self) -> Operation {
        self.with_write_concern().example_response(200, schema_ref("Receipt")).responds_empty(&[204])
    }

    /// Marks the operation as returning one page of a sorted collection, as a list in the field `name`.
    pub(crate) fn paginated(self, name: &str, entry: Value) -> Operation {
        self.paginated_by_default(100, name, entry)
    }

    /// Like [`Operation::paginated`], with another default for `limit`.
    pub(crate) fn paginated_by_default(self, default_limit: usize, name: &str, entry: Value) -> Operation {
        let limit = &format!("Maximum number of results. The default is {default_limit} and the limit is 1000.");
        let next = embed_schema(json!({ "type": "string", "description": NEXT_PAGE }));
        self.query_parameters(&[
            ("after?", "Returns only results after this ID.", json!("")),
            ("limit?", limit.as_str(), integer_in(0, u64::MAX)),
        ])
        .example_response(200, json!({ name: [entry], "next?": next }))
    }

    /// The query parameters and the body that the operation accepts.
    pub(crate) fn accepted_input(&self) -> AcceptedInput {
        let query = self.parameters.iter().filter(|parameter| parameter["in"] == "query");
        let parameters = query.filter_map(|parameter| parameter["name"].as_str()).map(str::to_owned).collect();
        AcceptedInput { method: self.method, path: self.path.clone(), parameters, has_body: self.takes.is_some() }
    }

    fn describe_etag(&self, operation: &mut Value) {
        let schema = infer_schema(&json!(""));
        if self.method == "get" {
            let etag = json!({ "description": "The object's revision, for `If-Match`.", "schema": schema });
            operation["responses"]["200"]["headers"] = json!({ "ETag": etag });
            return;
        }
        let headers = [
            ("If-Match", "Header. Applies the change only if the object still has this `ETag`."),
            ("If-None-Match", "Header. With `*`, applies the change only if the object does not exist."),
        ];
        let headers = headers.map(|(name, summary)| {
            json!({ "name": name, "in": "header", "required": false, "description": summary, "schema": schema })
        });
        operation["parameters"] = self.parameters.iter().cloned().chain(headers).collect();
    }

    /// Writes the operation into the OpenAPI document, under its path and method.
    pub(crate) fn write_to(&self, tag: &str, document: &mut Value) {
        let words = self.path.split(['/', '{', '}', '.', '-']).filter(|word| !word.is_empty());
        let id: Vec<&str> = std::iter::once(self.method).chain(words).collect();
        let responses: Map<String, Value> =
            self.answers.iter().map(|(status, content)| response_entry(*status, content)).collect();
        let mut operation = json!({
            "operationId": id.join("_"),
            "tags": [tag],
            "summary": self.about,
            "description": auth_description(self.caller),
            "parameters": self.parameters,
            "responses": responses,
            "security": security_requirements(self.caller),
        });
        if self.parameters.iter().any(|parameter| parameter["name"] == "limit") {
            let link =
                json!({ "description": "The next page, with `rel=\"next\"`.", "schema": infer_schema(&json!("")) });
            operation["responses"]["200"]["headers"] = json!({ "Link": link });
        }
        if has_etag(&self.path) {
            self.describe_etag(&mut operation);
        }
        if self.parameters.iter().any(|parameter| parameter["name"] == "wait")
            && let Some(parameters) = operation["parameters"].as_array_mut()
        {
            parameters.push(json!({
                "name": "Symbolon-Confirm",
                "in": "header",
                "required": false,
                "description": "Header. The side effects to permit, as the error `confirmation_required` names them.",
                "schema": infer_schema(&json!("")),
            }));
        }
        if let Some((content_type, shape, example)) = &self.takes {
            let schema = if *content_type == JSON { closed_schema(shape) } else { infer_schema(shape) };
            let content = json!({ "schema": schema, "example": example });
            let is_required = *shape != json!({ "*": null });
            operation["requestBody"] = json!({ "required": is_required, "content": { *content_type: content } });
        }
        document["paths"][&self.path][self.method] = operation;
    }
}

fn response_entry(status: u16, content: &Map<String, Value>) -> (String, Value) {
    let mut entry = json!({ "description": status_description(status) });
    if !content.is_empty() {
        entry["content"] = json!(content);
    }
    (status.to_string(), entry)
}

fn status_description(status: u16) -> &'static str {
    match status {
        200 => "Success.",
        201 => "Created.",
        202 => "Accepted.",
        204 => "Success, with no response body.",
        303 => "Redirect to the URL in the Location header.",
        307 => "Send the same request to the URL in the Location header.",
        400 => "The request is invalid. The response describes the problem.",
        401 => "Credentials are missing, invalid or expired.",
        403 => "The caller is not permitted to perform this operation.",
        404 => "The resource does not exist.",
        408 => "The request body was not received in time.",
        409 => "The resource already exists or is protected.",
        412 => "The resource does not meet the If-Match or If-None-Match header. Read it again for its ETag.",
        413 => "The request body is too large.",
        415 => "The request body has an unsupported content type.",
        421 => "The frame is addressed to a different node.",
        426 => "The nodes use incompatible protocol versions.",
        429 => "Too many requests. Retry later.",
        502 => "An upstream server rejected the request or did not respond. The response includes its error.",
        503 => "This node is temporarily unable to handle the request. Retry, or use another node.",
        _ => "",
    }
}

/// Describes the authentication that an operation requires.
fn auth_description(caller: AllowedCaller) -> &'static str {
    match caller {
        AllowedCaller::Anonymous => "No authentication is required.",
        AllowedCaller::Client => "Requires client authentication. A public client sends only its `client_id`.",
        AllowedCaller::Token => "Requires a token.",
        AllowedCaller::TokenOrAnonymous => {
            "Requires an access token with the scope `register_clients`, unless registration is open."
        }
        AllowedCaller::Session => "Requires a user session.",
        AllowedCaller::Admin => "Requires an administrator session, or an API token that may use this operation.",
    }
}

/// The security requirements for a kind of caller. Their names refer to the document's `securitySchemes`.
fn security_requirements(caller: AllowedCaller) -> Value {
    match caller {
        AllowedCaller::Anonymous => json!([]),
        AllowedCaller::Client => json!([{ "client": [] }, {}]),
        AllowedCaller::Token => json!([{ "token": [] }]),
        AllowedCaller::TokenOrAnonymous => json!([{ "token": [] }, {}]),
        AllowedCaller::Session => json!([{ "session": [] }]),
        AllowedCaller::Admin => json!([{ "session": [] }, { "api_token": [] }]),
    }
}
