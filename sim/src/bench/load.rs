//! The HTTP load generator for benchmarks: keep-alive connections repeat one request, all from one thread. Responses
//! are parsed only as far as is needed to find their end.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

pub(crate) const CONNECTIONS: usize = 32;
/// The size of the largest answer that can be read.
const MAX_REPLY_BYTES: usize = 16 << 10;
/// A slice that takes this much longer than planned has failed.
const TIMEOUT_MARGIN: Duration = Duration::from_secs(10);

/// The measurements of one slice of load.
#[derive(Default)]
pub(crate) struct LoadSample {
    pub latencies_us: Vec<u32>,
    pub elapsed: Duration,
}

/// The bytes of a POST request with this form.
pub fn encode_request(port: u16, path: &str, authorization: &str, form: &str) -> Vec<u8> {
    format!(
        "POST {path} HTTP/1.1\r\nhost: 127.0.0.1:{port}\r\nauthorization: {authorization}\r\n\
         content-type: application/x-www-form-urlencoded\r\ncontent-length: {}\r\n\r\n{form}",
        form.len()
    )
    .into_bytes()
}

/// Sends load to the server for this long, from a thread of its own.
pub(crate) async fn run_slice(port: u16, request: Vec<u8>, duration: Duration) -> Result<LoadSample> {
    tokio::task::spawn_blocking(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        runtime
            .block_on(tokio::time::timeout(duration + TIMEOUT_MARGIN, drive_connections(port, request, duration)))
            .context("the load test timed out")?
    })
    .await?
}

async fn drive_connections(port: u16, request: Vec<u8>, duration: Duration) -> Result<LoadSample> {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let request: std::rc::Rc<[u8]> = request.into();
    let mut streams = Vec::with_capacity(CONNECTIONS);
    for _ in 0..CONNECTIONS {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        streams.push(stream);
    }
    let local = tokio::task::LocalSet::new();
    let begin = Instant::now();
    let tasks: Vec<_> = streams
        .into_iter()
        .map(|stream| local.spawn_local(repeat_request(stream, request.clone(), begin + duration)))
        .collect();
    let mut slice = LoadSample::default();
    local
        .run_until(async {
            for task in tasks {
                slice.latencies_us.extend(task.await??);
            }
            anyhow::Ok(())
        })
        .await?;
    slice.elapsed = begin.elapsed();
    Ok(slice)
}

async fn repeat_request(mut stream: TcpStream, request: std::rc::Rc<[u8]>, until: Instant) -> Result<Vec<u32>> {
    let mut latencies_us = Vec::new();
    let mut buffer = vec![0; MAX_REPLY_BYTES];
    loop {
        let begin = Instant::now();
        if begin >= until {
            return Ok(latencies_us);
        }
        stream.write_all(&request).await?;
        read_response(&mut stream, &mut buffer).await?;
        latencies_us.push(u32::try_from(begin.elapsed().as_micros()).unwrap_or(u32::MAX));
    }
}

/// Reads one answer. Any status but 200 is an error, and ends the slice.
async fn read_response(stream: &mut TcpStream, buffer: &mut [u8]) -> Result<()> {
    let mut filled = 0;
    let mut total = None;
    while total.is_none_or(|total| filled < total) {
        let read = stream.read(&mut buffer[filled..]).await?;
        if read == 0 {
            bail!("the server closed the connection, or its response exceeds {MAX_REPLY_BYTES} bytes");
        }
        filled += read;
        total = total.or_else(|| response_length(&buffer[..filled]));
    }
    if !buffer.starts_with(b"HTTP/1.1 200") {
        bail!("expected status 200, but received: {}", String::from_utf8_lossy(&buffer[..filled]));
    }
    Ok(())
}

/// The length of head and body together. `None` until the head is complete.
fn response_length(bytes: &[u8]) -> Option<usize> {
    let head = bytes.windows(4).position(|window| window == b"\r\n\r\n")? + 4;
    let name = b"content-length: ";
    let at = bytes[..head].windows(name.len()).position(|window| window.eq_ignore_ascii_case(name))? + name.len();
    let digits = bytes[at..head].iter().take_while(|byte| byte.is_ascii_digit());
    Some(head + digits.fold(0, |sum, digit| sum * 10 + usize::from(digit - b'0')))
}
