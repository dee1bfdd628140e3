// Shows each run's summary and strip, which strip.rs has drawn, and makes the strip a slider for the current time.

// The share of the time axis by which each key moves.
const SEEK_KEYS = { ArrowUp: 0.01, ArrowDown: -0.01, PageUp: 0.1, PageDown: -0.1 };

// For each run, its elements and the picture that they show.
let strips = [];

// Maps a value along a line through points that ascend in both coordinates, without leaving the line.
function interpolate(points, value) {
  const index = Math.max(0, lastAtMost(points, value, ([x]) => x));
  const [x0, y0] = points[index];
  if (index === points.length - 1 || value < x0) return y0;

  const [x1, y1] = points[index + 1];
  return y0 + ((y1 - y0) * (value - x0)) / (x1 - x0);
}

const axisShare = (run, ms) => interpolate(run.overview.axis, ms);
const axisTime = (run, share) => interpolate(run.overview.axis.map((knot) => knot.toReversed()), share);
const axisEnd = (run) => run.overview.axis.at(-1)[0];

function seek(run, ms) {
  const time = Math.round(ms);
  goTo(run.positionAt(time), { run, time });
}

function listenToStrip(strip) {
  const { run, slider } = strip;
  const seekToPointer = ({ clientX }) => {
    const box = slider.getBoundingClientRect();
    const { width, plot } = strip.picture;
    const x = ((clientX - box.left) / box.width) * width;
    seek(run, axisTime(run, (x - plot.start) / (plot.end - plot.start)));
  };

  slider.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    slider.setPointerCapture(event.pointerId);
    seekToPointer(event);
  });
  slider.addEventListener("pointermove", (event) => slider.hasPointerCapture(event.pointerId) && seekToPointer(event));
  slider.addEventListener("keydown", (event) => {
    if (!SEEK_KEYS[event.key]) return;
    event.preventDefault();
    seek(run, axisTime(run, axisShare(run, view.time) + SEEK_KEYS[event.key]));
  });
}

function buildStrips() {
  strips = runs.map((run, side) => {
    const [lead, ...details] = run.overview.summary;
    const title = html("span", "run-title", runTitles()[side]);
    const summary = html("p", "summary", title, html("b", "", lead), " ", html("span", "quiet", details.join(" ")));

    const drawing = html("div", "");
    const playhead = html("div", "playhead");
    const slider = Object.assign(html("div", "slider", drawing, playhead), {
      role: "slider", tabIndex: 0, ariaLabel: runs.length > 1 ? `Time in the ${runName(run)}` : "Time", ariaValueMin: 0, ariaValueMax: axisEnd(run),
    });
    return { run, element: html("div", "run-strip", summary, slider), title, slider, drawing, playhead, picture: null };
  });
  strips.forEach(listenToStrip);
  $("strips").append(...strips.map((strip) => strip.element));
}

// Chooses the strips to show, and for each the widest picture that fits.
function layOutStrips() {
  const showsBoth = runs.length > 1 && (view.comparing || data.comparison.isPrevious);
  for (const { run, element, title } of strips) {
    element.hidden = !showsBoth && run !== view.run;
    element.classList.toggle("selected", run === view.run);
    title.hidden = !showsBoth && run === runs[0];
  }

  for (const strip of strips.filter(({ element }) => !element.hidden)) {
    const { pictures } = strip.run.overview;
    const picture = pictures.findLast(({ width }) => width <= strip.slider.clientWidth) ?? pictures[0];
    // The engine has escaped all recorded text in the picture.
    if (picture !== strip.picture) strip.drawing.innerHTML = picture.svg;
    strip.picture = picture;
  }
}

function renderPlayheads() {
  for (const { run, slider, playhead, picture } of strips.filter(({ element }) => !element.hidden)) {
    const { width, plot } = picture;
    playhead.style.left = `${(100 * (plot.start + (plot.end - plot.start) * axisShare(run, view.time))) / width}%`;
    slider.ariaValueNow = Math.min(view.time, axisEnd(run));
    slider.ariaValueText = when(view.time);
  }
}

