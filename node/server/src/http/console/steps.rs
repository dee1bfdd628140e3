//! Response bodies that are produced in chunks, as fast as the client reads them.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use axum::body::{Body, HttpBody};
use hyper::body::{Bytes, Frame};

/// Whoever makes the pieces.
pub(super) trait Steps: Sized + Send + 'static {
    /// Makes the next piece; `None` ends the body.
    fn next(self) -> impl Future<Output = Option<(Bytes, Self)>> + Send;

    /// The body of all pieces.
    fn into_body(self) -> Body {
        Body::new(Pieces(Some(Box::pin(self.next()))))
    }
}

/// The future that produces the next chunk.
type NextChunk<T> = Pin<Box<dyn Future<Output = Option<(Bytes, T)>> + Send>>;

struct Pieces<T>(Option<NextChunk<T>>);

impl<T: Steps> HttpBody for Pieces<T> {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let Some(next) = &mut self.0 else { return Poll::Ready(None) };
        let next = ready!(next.as_mut().poll(context));
        let (bytes, steps) = next.unzip();
        self.0 = steps.map(|steps| Box::pin(steps.next()) as _);
        Poll::Ready(bytes.map(|bytes| Ok(Frame::data(bytes))))
    }
}
