//! The types with which a route describes itself in the OpenAPI document: operations and JSON Schemas.

pub(crate) mod derived;
pub(crate) mod operation;
pub(crate) mod shape;

pub(crate) use self::derived::response;
pub(crate) use self::operation::AcceptedInput;
pub(crate) use self::operation::DraftOperation;
pub(crate) use self::operation::Operation;
pub(crate) use self::shape::all_of;
pub(crate) use self::shape::integer_in;
pub(crate) use self::shape::request_schema_name;
pub(crate) use self::shape::response_schema_name;
pub(crate) use self::shape::schema_ref;
