//! A byte stream with a write timeout, which disconnects a client that sends requests but never reads the responses.
//! Read timeouts are enforced elsewhere.

use std::future::Future;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Sleep;

/// A stream, and a timer that runs while the other side accepts no bytes.
pub struct WriteTimeout<S> {
    stream: S,
    limit: Duration,
    stall_timer: Option<Pin<Box<Sleep>>>,
    is_stalled: Arc<AtomicBool>,
}

impl<S: Unpin> WriteTimeout<S> {
    /// Wraps a stream. A write fails if the other side has accepted nothing for `limit`.
    pub fn new(stream: S, limit: Duration) -> WriteTimeout<S> {
        WriteTimeout { stream, limit, stall_timer: None, is_stalled: Arc::default() }
    }

    /// Makes the stream set `is_stalled` to true while the other side accepts no bytes.
    pub(crate) fn with_stall_flag(self, is_stalled: Arc<AtomicBool>) -> WriteTimeout<S> {
        WriteTimeout { is_stalled, ..self }
    }

    fn poll_with_timeout<T>(
        &mut self,
        context: &mut Context<'_>,
        act: impl FnOnce(Pin<&mut S>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if let Poll::Ready(outcome) = act(Pin::new(&mut self.stream), context) {
            if self.stall_timer.take().is_some() {
                self.is_stalled.store(false, Ordering::Relaxed);
            }
            return Poll::Ready(outcome);
        }
        self.is_stalled.store(true, Ordering::Relaxed);
        let limit = self.limit;
        let stalled = self.stall_timer.get_or_insert_with(|| Box::pin(tokio::time::sleep(limit)));
        ready!(stalled.as_mut().poll(context));
        Poll::Ready(Err(io::Error::new(
            io::ErrorKind::TimedOut,
            "the write timed out because the remote end is not reading",
        )))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for WriteTimeout<S> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, to: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, to)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for WriteTimeout<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_with_timeout(context, |stream, context| stream.poll_write(context, bytes))
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.poll_with_timeout(context, |stream, context| stream.poll_write_vectored(context, slices))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_with_timeout(context, |stream, context| stream.poll_flush(context))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_with_timeout(context, |stream, context| stream.poll_shutdown(context))
    }
}
