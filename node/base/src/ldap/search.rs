//! Streams the results of a search. Only one buffer of them is in memory, and other tasks run between the steps.

use std::io;

use symbolon_core::apps::ldap::{LdapResult, ResultCode, Search, SearchEntry, SearchRequest, SearchStep, Tree};
use symbolon_core::config::MAX_LDAP_MESSAGE_BYTES;

use super::connection::Connection;
use super::request::{self, Operation};
use super::response::ResultExtra;

/// The results are sent whenever they fill this many bytes.
const BUFFER_BYTES: usize = 16 << 10;
/// A search yields to other tasks after this many steps.
const STEPS_BETWEEN_YIELDS: u64 = 64;

impl Connection {
    /// Sends the entries, and returns the final response; `None` if the client has abandoned the search.
    pub(super) async fn search(
        &mut self,
        id: u32,
        request: &SearchRequest<'_>,
        time_limit_s: u32,
    ) -> io::Result<Option<(LdapResult, ResultExtra)>> {
        let done = |result, cookie| {
            Ok(Some((result, request.page.map_or(ResultExtra::None, |_| ResultExtra::Cookie(cookie)))))
        };
        let (service, binding) = (self.service.clone(), self.binding.clone());
        let (view, index) = match service.snapshot(binding.as_deref()).await {
            Ok(snapshot) => snapshot,
            Err(refusal) => return done(refusal, Vec::new()),
        };
        let began = service.backend.clock.now();
        let tree =
            Tree::open(&view, &index, binding.as_deref(), began).map(|tree| tree.with_root(self.root_dse_options()));
        let mut search = match tree.as_ref().map_err(|refusal| *refusal).and_then(|tree| Search::start(tree, request))
        {
            Ok(search) => search,
            Err(refusal) => return done(refusal, Vec::new()),
        };
        let mut steps = 0_u64;
        loop {
            match search.step() {
                SearchStep::Continue => {}
                SearchStep::Entry(entry) => self.send_entry(id, &entry).await?,
                SearchStep::Done(result, cookie) => return done(result, cookie),
            }
            steps += 1;
            if steps.is_multiple_of(STEPS_BETWEEN_YIELDS) {
                tokio::task::yield_now().await;
                if self.is_abandoned(id).await? {
                    return Ok(None);
                }
                let elapsed = service.backend.clock.now().tick.since(began.tick);
                if time_limit_s > 0 && elapsed.as_secs() >= u64::from(time_limit_s) {
                    return done(ResultCode::TimeLimitExceeded.with_message(""), Vec::new());
                }
            }
        }
    }

    async fn send_entry(&mut self, id: u32, entry: &SearchEntry) -> io::Result<()> {
        let sizes = self.output.begin_entry(id, entry);
        for ((name, values), size) in entry.attributes.iter().zip(sizes) {
            self.output.begin_attribute(name, size);
            for value in values.iter() {
                self.output.write_string(&value);
                self.flush_if_full().await?;
            }
        }
        self.flush_if_full().await
    }

    async fn flush_if_full(&mut self) -> io::Result<()> {
        if self.output.0.len() >= BUFFER_BYTES { self.flush().await } else { Ok(()) }
    }

    /// Looks at the requests that have arrived meanwhile, without waiting for any. They stay queued.
    async fn is_abandoned(&mut self, id: u32) -> io::Result<bool> {
        // Bound the input that a client can queue during a long search.
        if self.input.len() < MAX_LDAP_MESSAGE_BYTES {
            tokio::select! {
                biased;
                read = self.read() => { read?; }
                () = std::future::ready(()) => {}
            }
        }
        let mut queued = &self.input[..];
        while let Ok(Some(len)) = request::message_len(queued) {
            match request::decode(&queued[..len]).and_then(|request| request.operation) {
                Ok(Operation::Unbind) => return Ok(true),
                Ok(Operation::Abandon(abandoned)) if abandoned == id => return Ok(true),
                _ => queued = &queued[len..],
            }
        }
        Ok(false)
    }
}
