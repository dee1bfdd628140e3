// Lays out the timeline, and renders the rows near the viewport. Every shown event has its own vertical space, so no arrow
// crosses a text. The height of a row is estimated until the row has been rendered once.

// Sizes in pixels: a line of text, a row's padding, an event without a row, and the margin rendered beyond the viewport.
const LINE = 20, ROW_PADDING = 4, SLOT = 9, OVERSCAN = 400;

// The geometry of the current run under the current filters. `stops` lists the shown events.
let layout = null;
// The vertical range that is rendered.
let rendered = [0, 0];

function measureColumns() {
  const width = $("run").clientWidth || $("left").clientWidth, narrow = width < 640;
  const minimum = N > 40 ? 12 : N > 14 ? 16 : N > 3 ? 28 : 44;
  const wanted = narrow ? Math.max(200, width - N * minimum - 16) : Math.max(320, Math.min(width * 0.45, width - N * minimum - 16));
  const lane = Math.max(minimum, Math.min(220, (width - wanted - 16) / N));
  const text = Math.max(wanted, width - N * lane - 16);
  const name = Math.min(12, Math.max(...data.nodes.map((node) => node.length))) + 1.5;
  const time = isRecording ? 92 : seconds(view.run.timeAt(view.run.last)).length * 7.5 + 8;
  const isTight = lane < name * 7, head = isTight ? Math.max(32, name * 7 + 10) : 32;
  const sizes = { text: `${text}px`, time: `${time}px`, name: `${name}ch`, head: `${head}px`, total: `${text + N * lane + 16}px` };
  for (const key in sizes) $("run").style.setProperty(`--${key}`, sizes[key]);
  $("heads").classList.toggle("tight", isTight);
  const characters = Math.max(8, (text - time - 32) / 7 - name);
  return { text, lane, head, characters, width: N * lane + 16, x: (node) => (node + 0.5) * lane };
}

function buildLayout() {
  const { run } = view, count = run.events.length;
  layout = { ...measureColumns(), stops: [], size: new Float32Array(count), margin: new Float32Array(count), top: new Float64Array(count + 1) };
  let slots = [], previousTime = 0;
  // A long burst of messages between two rows is compressed.
  const closeSlots = () => {
    for (const at of slots) layout.size[at] += Math.max(2, Math.min(SLOT, 500 / slots.length));
    slots = [];
  };
  run.events.forEach((event, at) => {
    if (!isShown(run, at)) return;
    const kind = run.rowKind(event), idle = layout.stops.length ? event.t - previousTime : 0;
    layout.stops.push(at);
    layout.margin[at] = (idle > 200 ? Math.min(16, 4 * Math.log2(idle / 100)) : 0) + (kind === "scene" ? 10 : 0);
    previousTime = event.t;
    if (kind) {
      closeSlots();
      layout.size[at] = Math.ceil(run.describe(event).length / layout.characters || 1) * LINE + ROW_PADDING;
    } else {
      slots.push(at);
      if (event.type === SEND && run.messagesOf(event).some(isLost)) layout.size[at] = 6;
    }
  });
  closeSlots();
  stackEvents();
  $("heads").querySelectorAll(".node").forEach((head) => head.remove());
  data.nodes.forEach((name, node) => {
    const head = html("span", "node", name);
    head.dataset.node = node;
    head.style.left = `${layout.text + layout.x(node)}px`;
    $("heads").append(head);
  });
  rendered = [0, 0];
}

function stackEvents() {
  const { top, size, margin } = layout;
  let y = view.run.startup > 0 ? LINE + 14 : 10;
  for (let at = 0; at < size.length; at++) {
    top[at] = y + margin[at];
    y = top[at] + size[at];
  }
  top[size.length] = y;
  layout.height = y + 30;
  $("canvas").style.height = `${layout.height}px`;
}

// The vertical position of an event in the lanes. A hidden event lies on the boundary between its neighbours.
function yOf(at) {
  if (at < 0) return 0;
  if (at > view.run.last) return layout.height;
  return layout.top[at] + Math.min(layout.size[at], view.run.rowKind(view.run.events[at]) ? LINE + ROW_PADDING : SLOT) / 2;
}

const eventAtY = (y) => Math.max(0, Math.min(view.run.last, lastAtMost(layout.top, y)));

function renderRow(at) {
  const { run, focus } = view, event = run.events[at];
  const row = html("div", `row k-${run.rowKind(event)}`, html("time", "", seconds(event.t)));
  if (event.node >= 0) row.append(html("b", "", nodeName(event.node)));
  row.append(html("span", event.node < 0 ? "wide" : "", run.describe(event)));
  row.classList.toggle("in-story", run.inStory.events.has(at));
  row.classList.toggle("cause", focus?.events.has(at) ?? false);
  row.dataset.event = at;
  return row;
}

function renderTimeline() {
  if (view.comparing) return;
  const { run } = view, scroller = $("run"), { stops, top, size } = layout;
  // The event that must not move when the heights of rows are corrected.
  const isCurrentNear = Math.abs(yOf(view.position) - scroller.scrollTop - scroller.clientHeight / 2) < scroller.clientHeight;
  const anchor = isCurrentNear ? view.position : eventAtY(scroller.scrollTop), offset = top[anchor] - scroller.scrollTop;
  const [first, last] = [eventAtY(scroller.scrollTop - OVERSCAN), eventAtY(scroller.scrollTop + scroller.clientHeight + OVERSCAN)];
  const near = stops.slice(lastAtMost(stops, first - 1) + 1, lastAtMost(stops, last) + 1);
  const events = near.filter((at) => run.rowKind(run.events[at])), rows = events.map(renderRow);
  $("rows").replaceChildren(...rows);
  const heights = rows.map((row) => row.offsetHeight);
  if (events.some((at, index) => size[at] !== heights[index])) {
    events.forEach((at, index) => (size[at] = heights[index]));
    stackEvents();
    scroller.scrollTop = top[anchor] - offset;
  }
  rows.forEach((row, index) => (row.style.top = `${top[events[index]]}px`));
  rendered = [first === 0 ? 0 : top[first], last >= run.last ? layout.height : top[last]];
  drawLanes(first, last);
  placeCursor();
}

function placeCursor() {
  const height = Math.max(4, layout.size[view.position] ?? 0), y = layout.top[view.position] ?? 0;
  Object.assign($("cursor").style, { top: `${y - (layout.size[view.position] ? 0 : 2)}px`, height: `${height}px` });
  $("divergence").hidden = divergence === null;
  if (divergence !== null) $("divergence").style.top = `${layout.top[divergence] - 1}px`;
}

function renderIfScrolledAway() {
  const { scrollTop, clientHeight } = $("run");
  if (scrollTop < rendered[0] || Math.min(layout.height, scrollTop + clientHeight) > rendered[1] || rendered[1] === 0) renderTimeline();
}

// Scrolls the current event into view: a little if it is near, and to the middle after a jump.
function revealPosition() {
  const scroller = $("run"), height = scroller.clientHeight - layout.head, margin = Math.min(80, height / 4);
  const y = yOf(view.position) - scroller.scrollTop;
  if (y < -margin || y > height + margin) scroller.scrollTop += y - height / 2;
  else if (y < margin) scroller.scrollTop += y - margin;
  else if (y > height - margin) scroller.scrollTop += y - height + margin;
  renderIfScrolledAway();
  placeCursor();
}

