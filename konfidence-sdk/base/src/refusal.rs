//! The classes of refusals.

/// What kind of answer a refusal needs: an exit code on a command line, a status in HTTP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RefusalClass {
    /// The request is wrong, whatever the objects hold.
    BadRequest,
    /// An object or a kind that the request names does not exist.
    NotFound,
    /// Authorization or admission denies the request.
    Forbidden,
    /// The rules or the server do not allow the request in the present state of the objects.
    Refused,
    /// Another writer came first. The same request may succeed.
    Contended,
    /// The server gave no certain response, so a write may have happened.
    Unavailable,
    /// An object exists and cannot be read.
    Unreadable,
}
