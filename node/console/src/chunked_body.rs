//! Response bodies that are produced in chunks, as fast as the client reads them.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use axum::body::{Body, HttpBody};
use hyper::body::{Bytes, Frame};

/// A producer of the chunks of a response body.
pub(crate) trait ChunkSource: Sized + Send + 'static {
    /// Produces the next chunk, or `None` at the end of the body.
    fn next(self) -> impl Future<Output = Option<(Bytes, Self)>> + Send;

    /// Converts the source into a streaming body.
    fn into_body(self) -> Body {
        Body::new(ChunkedBody(Some(Box::pin(self.next()))))
    }
}

/// The future that produces the next chunk.
type NextChunk<T> = Pin<Box<dyn Future<Output = Option<(Bytes, T)>> + Send>>;

struct ChunkedBody<T>(Option<NextChunk<T>>);

impl<T: ChunkSource> HttpBody for ChunkedBody<T> {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let Some(next) = &mut self.0 else { return Poll::Ready(None) };
        let next = ready!(next.as_mut().poll(context));
        let (bytes, source) = next.unzip();
        self.0 = source.map(|source| Box::pin(source.next()) as _);
        Poll::Ready(bytes.map(|bytes| Ok(Frame::data(bytes))))
    }
}
