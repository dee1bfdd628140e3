// Plays a run. A message takes milliseconds and a fault seconds, so the automatic speed slows down for messages.

// At the automatic speed: the real time that a typical message takes, and that the whole strip would take without any.
const MESSAGE_PLAY_MS = 300;
const STRIP_PLAY_MS = 12_000;
// The interval at which the panes follow. With reduced motion, the whole page advances in slower steps.
const PANE_INTERVAL_MS = 100;
const REDUCED_MOTION_INTERVAL_MS = 600;
// A hidden tab gets no frames, and must not skip ahead when it is shown again.
const MAX_FRAME_MS = 1000;

const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

// While playing: the exact time in the run, the real times of the last frame and pane update, and the next frame's handle.
let playback = null;

// The time in the run after `elapsed` milliseconds of real time.
function advancedTime(run, time, elapsed) {
  const speed = $("speed").value;
  if (speed !== "auto") return time + elapsed * Number(speed);

  const position = run.positionAt(time);
  const idle = axisTime(run, axisShare(run, time) + elapsed / STRIP_PLAY_MS);
  const isMoving = (message) => time < run.timeAt(message.start) + 3 * run.latency;
  if (run.inFlight(position, time).some(isMoving)) return Math.min(idle, time + (elapsed * run.latency) / MESSAGE_PLAY_MS);

  const next = run.messages[lastAtMost(run.messages, position, (message) => message.start) + 1];
  return next ? Math.min(idle, run.timeAt(next.start)) : idle;
}

function playFrame(now) {
  playback.frame = requestAnimationFrame(playFrame);
  const elapsed = Math.min(MAX_FRAME_MS, now - playback.frameAt);
  if (elapsed <= (reducedMotion.matches ? REDUCED_MOTION_INTERVAL_MS : 0)) return;

  const { run } = view;
  const time = Math.max(playback.time, advancedTime(run, playback.time, elapsed));
  if (time >= axisEnd(run)) return seek(run, axisEnd(run));
  Object.assign(playback, { time, frameAt: now });

  const position = run.positionAt(time);
  if (now - playback.updatedAt >= PANE_INTERVAL_MS) {
    playback.updatedAt = now;
    update({ position, time: Math.floor(time) });
  }
  renderRingMessages(run.inFlight(position, time), time);
}

function renderPlayButton() {
  $("play").textContent = playback ? "Pause" : "Play";
  // A screen reader could not keep up with the events.
  $("current").ariaLive = playback ? "off" : "polite";
}

function pause() {
  if (!playback) return;
  cancelAnimationFrame(playback.frame);
  playback = null;
  renderPlayButton();
}

// At the end of the run, Play starts again after the cluster's startup.
function togglePlayback() {
  if (playback) return navigate({});
  if (view.time >= axisEnd(view.run)) goTo(view.run.startup);
  playback = { time: view.time, frameAt: performance.now(), updatedAt: 0, frame: requestAnimationFrame(playFrame) };
  renderPlayButton();
}

