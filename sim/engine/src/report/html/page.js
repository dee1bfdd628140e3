"use strict";
// Draws one run: rows of text on the left, and on the right a lane for each node. Every row has its own height, and messages have
// room between the rows, so no line ever crosses a text. Causes come with the data; nothing is guessed here.

const data = JSON.parse(document.getElementById("data").textContent);
const $ = (id) => document.getElementById(id);
const E = data.entries, M = data.messages, N = data.nodes.length;

// Sizes in pixels: between two ends of messages, above and below them, and what is drawn beyond the visible part.
const STEP = 9, PAD = 4, BEYOND = 700;

// What can be hidden: key, label, colour, whether it is a message, whether it is shown at first.
const FILTERS = [
  ["delta", "messages with changes", "--blue", true, true],
  ["ask", "sync requests and other queries", "--violet", true, false],
  ["key", "wrapping key messages", "--teal", true, false],
  ["beat", "heartbeats", "--faint", true, false],
  ["merge", "merged changes", "--soft", false, true],
  ["vain", "rejected steps", "--soft", false, true],
  ["skipped", "skipped steps", "--soft", false, data.skipped === null],
  ["note", "keys, readiness and clocks", "--soft", false, true],
  ["refusal", "rejected and unanswered messages", "--soft", false, false],
  ["routine", "routine events", "--soft", false, false],
];
const FILTER_OF = { merge: "merge", vain: "vain", skipped: "skipped", note: "note", clock: "note", routine: "routine", refusal: "refusal", silence: "refusal" };
const shown = Object.fromEntries(FILTERS.map(([key, , , , on]) => [key, on]));

// What the reader chose: an entry, a message or a sentence, with all that belongs to it; the beginning; the story alone.
let chosen = null, beginning = data.begin === 0, storyOnly = false;

const inStory = { e: new Set(data.story.flatMap((one) => one.e)), m: new Set(data.story.flatMap((one) => one.m)) };
// Real nodes have a time of day, and runs count seconds.
const isReal = data.since !== null;
const seconds = (ms) => (isReal ? new Date(data.since + ms).toISOString().slice(11, 23) : (ms / 1000).toFixed(3));
const when = (ms) => (isReal ? seconds(ms) : `${seconds(ms)} s`);
const nodeOf = (e) => (e.n === undefined ? "" : data.nodes[e.n]);
const letter = (state) => (state < 26 ? "" : letter(Math.floor(state / 26) - 1)) + String.fromCharCode(65 + (state % 26));
const colour = (state) => `hsl(${(state * 137.508 + 205) % 360} var(--state-s) var(--state-l))`;
const isLost = (m) => m.l === "lost" || m.l === "cut" || m.l === "nobody";

function html(tag, name, text) {
  const element = document.createElement(tag);
  if (name) element.className = name;
  if (text !== undefined) element.textContent = text;
  return element;
}
function draws(tag, attributes, text) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const key in attributes) element.setAttribute(key, attributes[key]);
  if (text !== undefined) element.textContent = text;
  return element;
}

function isVisible(e, at) {
  if (e.hid || (!beginning && at < data.begin)) return false;
  if (inStory.e.has(at)) return true;
  if (storyOnly) return e.k === "scene" || e.k === "fault" || e.k === "heal";
  return shown[FILTER_OF[e.k]] ?? true;
}
function isVisibleMessage(m, at) {
  if (!beginning && (m.q ?? m.p) <= data.begin) return false;
  return inStory.m.has(at) || (!storyOnly && shown[m.c]);
}

// ---- Rows

const rows = E.map((e, at) => {
  const row = html("div", `row k-${e.k}${e.n === undefined ? " all" : ""}${inStory.e.has(at) ? " told" : ""}`);
  row.dataset.at = at;
  row.append(html("time", "", seconds(e.t)));
  if (e.n !== undefined) row.append(html("b", "", nodeOf(e)));
  row.append(html("span", "", e.x));
  return row;
});
const beginRow = html("div", "row all begin");
beginRow.append(html("time", "", seconds(0)), html("span", "", `cluster startup (${data.begin} events)`));
beginRow.hidden = data.begin === 0;
$("rows").append(beginRow, ...rows);

// ---- Layout

// Widths, and the place of everything on the page. It is computed anew when the window or a filter changes.
let L = null;

function measureWidths() {
  const width = $("run").clientWidth, narrow = width < 640;
  const least = N > 40 ? 12 : N > 14 ? 20 : 28;
  const wanted = narrow ? Math.max(190, width - N * least - 10) : Math.max(340, width * 0.4);
  const lane = Math.max(least, Math.min(220, (width - wanted - 16) / N));
  const text = Math.max(wanted, width - N * lane - 16);
  const name = Math.min(12, Math.max(...data.nodes.map((node) => node.length))) + 1.2;
  const style = document.documentElement.style;
  style.setProperty("--text", `${text}px`);
  style.setProperty("--time", isReal ? "92px" : narrow ? "46px" : "58px");
  style.setProperty("--name", `${name}ch`);
  style.setProperty("--head", lane < 24 ? "52px" : "32px");
  $("heads").classList.toggle("tight", lane < 24);
  $("run").classList.toggle("wide", text + N * lane > width);
  $("heads").style.width = $("rows").style.width = text + N * lane > width ? `${text + N * lane + 16}px` : "";
  return { text, lane, width: N * lane + 16, x: (node) => (node + 0.5) * lane };
}

// The ends of messages between two rows, in the order of time: each time gets a line of its own.
function gaps(next) {
  const gaps = new Map();
  const end = (place, time, kind) => {
    const gap = next[Math.min(place, E.length)];
    if (!gaps.has(gap)) gaps.set(gap, new Set());
    gaps.get(gap).add(time * 4 + kind);
    return [gap, time * 4 + kind];
  };
  const ends = M.map((m, at) => {
    if (!isVisibleMessage(m, at)) return null;
    const to = m.a !== undefined ? end(m.q, m.a, 0) : end(m.p, m.s, 2);
    return { from: end(m.p, m.s, 1), to };
  });
  for (const [gap, keys] of gaps) {
    const order = [...keys].sort((a, b) => a - b), step = Math.min(STEP, 500 / order.length);
    gaps.set(gap, { height: order.length * step + 2 * PAD, y: new Map(order.map((key, at) => [key, PAD + (at + 0.5) * step])) });
  }
  return { gaps, ends };
}

function layout() {
  L = measureWidths();
  const visible = [];
  E.forEach((e, at) => { const on = isVisible(e, at); rows[at].hidden = !on; if (on) visible.push(at); });
  const next = new Array(E.length + 1).fill(visible.length);
  for (let at = E.length - 1, row = visible.length; at >= 0; at--) { if (row && visible[row - 1] === at) row--; next[at] = row; }
  const { gaps: room, ends } = gaps(next);
  visible.forEach((at, row) => {
    const quiet = row ? E[at].t - E[visible[row - 1]].t : 0;
    const height = (room.get(row)?.height ?? 0) + (quiet > 200 ? Math.min(16, 4 * Math.log2(quiet / 100)) : 0);
    rows[at].style.marginTop = `${height + (E[at].k === "scene" ? 10 : 0)}px`;
  });
  const tail = room.get(visible.length)?.height ?? 0;
  $("rows").style.paddingBottom = `${tail + 40}px`;
  const tops = visible.map((at) => rows[at].offsetTop);
  const last = visible.length ? rows[visible[visible.length - 1]] : beginRow;
  const bottom = last.offsetTop + last.offsetHeight;
  const yOf = ([gap, key]) => {
    const below = gap < visible.length ? tops[gap] - (E[visible[gap]].k === "scene" ? 10 : 0) : bottom + tail;
    return below - room.get(gap).height + room.get(gap).y.get(key);
  };
  L.height = bottom + tail + 24;
  L.ends = ends.map((one) => one && { from: yOf(one.from), to: yOf(one.to) });
  L.first = beginRow.hidden ? 0 : beginRow.offsetTop + 12;
  // An entry without a row of its own stands just below the row before it.
  L.y = E.map((e, at) => {
    const row = next[at];
    if (visible[row] === at) return tops[row] + 12;
    return row ? tops[row - 1] + 20 : L.first;
  });
  L.visible = visible;
  L.bands = bands();
  L.walls = walls();
  $("heads").querySelectorAll(".node").forEach((one) => one.remove());
  data.nodes.forEach((name, node) => {
    const head = html("span", "node", name);
    head.style.left = `${L.text + L.x(node)}px`;
    $("heads").append(head);
  });
}

// For each node, the stretches in which it held one state, was down, or was paused.
function bands() {
  const out = [];
  for (let node = 0; node < N; node++) {
    let state = -1, from = L.first, paused = null;
    const close = (y) => { if (y > from) out.push({ node, state, y0: from, y1: y }); };
    E.forEach((e, at) => {
      if (e.s[node] !== state) { close(L.y[at]); [state, from] = [e.s[node], L.y[at]]; }
      if (e.n !== node) return;
      if (e.k === "paused") paused = L.y[at];
      else if (paused !== null && (e.k === "resumed" || e.k === "down")) { out.push({ node, paused: true, y0: paused, y1: L.y[at] }); paused = null; }
    });
    close(L.height);
  }
  return out;
}

function walls() {
  const open = new Map(), out = [];
  const close = (cut, y1) => { if (open.has(cut)) out.push({ ...open.get(cut), y1 }); open.delete(cut); };
  E.forEach((e, at) => {
    if (e.k === "cut") open.set(e.cut, { y0: L.y[at], links: new Set(e.links.map(([from, to]) => from * N + to)), text: e.x });
    if (e.k === "mended") (e.cut === null ? [...open.keys()] : [e.cut]).forEach((cut) => close(cut, L.y[at]));
  });
  [...open.keys()].forEach((cut) => close(cut, L.height));
  return out;
}

// ---- Lanes

let drawn = [0, 0];

// Draws the lanes around the visible part of the page.
function draw() {
  const top = -$("rows").getBoundingClientRect().top;
  const [from, to] = [Math.max(0, top - BEYOND), Math.min(L.height, top + innerHeight + BEYOND)];
  drawn = [from, to];
  const svg = $("lanes"), height = Math.max(0, to - from);
  svg.style.top = `${from}px`;
  for (const [key, value] of Object.entries({ width: L.width, height, viewBox: `0 ${from} ${L.width} ${height}` })) svg.setAttribute(key, value);
  const near = (y0, y1) => y1 >= from && y0 <= to;
  const [back, lanes, arrows, front] = ["back", "lanes", "arrows", "front"].map(() => draws("g", {}));
  L.walls.forEach((wall) => near(wall.y0, wall.y1) && drawWall(back, lanes, wall));
  L.visible.forEach((at) => near(L.y[at], L.y[at]) && drawEntry(back, front, E[at], at));
  L.bands.forEach((band) => near(band.y0, band.y1) && drawBand(lanes, front, band));
  if (shown.note && L.lane >= 40) drawClocks(lanes);
  M.forEach((m, at) => L.ends[at] && near(Math.min(L.ends[at].from, L.ends[at].to), L.ends[at].to) && drawMessage(arrows, m, at));
  svg.replaceChildren(back, lanes, arrows, front);
}

const isDim = (kind, at) => chosen !== null && !chosen[kind].has(at);

function drawWall(back, lanes, wall) {
  const cut = (from, to) => wall.links.has(from * N + to);
  for (let node = 1; node < N; node++) {
    const middle = L.x(node) - L.lane / 2, [there, again] = [cut(node - 1, node), cut(node, node - 1)];
    if (cut(0, node) && cut(node, 0)) back.append(draws("rect", { class: "side", x: middle, y: wall.y0, width: L.lane, height: wall.y1 - wall.y0 }));
    if (!there && !again) continue;
    const line = there && again
      ? draws("rect", { class: "wall", x: middle - 2.5, y: wall.y0, width: 5, height: wall.y1 - wall.y0, rx: 2 })
      : draws("path", { class: "wall one", d: `M${middle} ${wall.y0}V${wall.y1}` });
    hover(line, () => wall.text);
    lanes.append(line);
  }
}

function drawEntry(back, front, e, at) {
  const y = L.y[at];
  if (e.k === "failed") back.append(draws("rect", { class: "failure", x: 0, y: y - 11, width: L.width, height: 22 }));
  back.append(draws("path", { class: "guide", d: `M0 ${y}H${e.n === undefined ? L.width : L.x(e.n)}` }));
  if (e.n !== undefined) front.append(draws("circle", { class: `dot k-${e.k}${isDim("e", at) ? " dim" : ""}`, cx: L.x(e.n), cy: y, r: 4 }));
}

function drawBand(lanes, front, band) {
  const x = L.x(band.node), height = band.y1 - band.y0, size = Math.min(8.5, L.lane / 2 - 1);
  if (band.paused) lanes.append(draws("rect", { class: "gone", x: x - 8, y: band.y0, width: 16, height, rx: 4 }));
  else if (band.state < 0) lanes.append(draws("path", { class: "gone", d: `M${x} ${band.y0}V${band.y1}` }));
  else {
    lanes.append(draws("rect", { x: x - size / 2, y: band.y0, width: size, height, rx: 3, style: `fill:${colour(band.state)}` }));
    const dot = draws("circle", { cx: x, cy: band.y0, r: size, style: `fill:${colour(band.state)}` });
    hover(dot, () => `${data.nodes[band.node]} has state ${letter(band.state)} from here on`);
    front.append(dot);
    // Three letters do not fit into a circle; the hint above names them.
    const name = letter(band.state);
    if (size > 6 && name.length < 3) front.append(draws("text", { class: "letter", x, y: band.y0 + 3.5 }, name));
  }
}

// A line beside the lane, further out the more the clock is wrong: to the right if it is ahead.
function drawClocks(layer) {
  for (let node = 0; node < N; node++) {
    const points = E.map((e, at) => [e, L.y[at]]).filter(([e]) => e.n === node && e.offset !== undefined);
    if (!points.some(([e]) => e.offset)) continue;
    const x = ({ offset }) => L.x(node) + Math.sign(offset) * (9 + Math.min(8, Math.log10(1 + Math.abs(offset)) * 1.6));
    const d = points.map(([e, y], at) => (at ? `V${y}H${x(e)}` : `M${x(e)} ${y}`)).join("");
    layer.append(draws("path", { class: "clock", d: `${d}V${L.height}` }));
  }
}

function drawMessage(layer, m, at) {
  const { from: y0, to } = L.ends[at], [x0, x1] = [L.x(m.f), L.x(m.t)], side = Math.sign(x1 - x0) || 1;
  const isUnderWay = m.a === undefined && !isLost(m);
  const share = m.l === "cut" ? beforeWall(m, y0) : m.l === "lost" || isUnderWay ? 0.55 : 1;
  const xEnd = m.f === m.t ? x0 + 22 : x0 + (x1 - x0) * share, yEnd = to;
  const length = Math.hypot(xEnd - x0, yEnd - y0) || 1, [dx, dy] = [(xEnd - x0) / length, (yEnd - y0) / length];
  const gap = m.a !== undefined || m.l === "nobody" ? Math.min(6, L.lane / 4) : 0;
  const [xa, ya, xb, yb] = [x0 + side * Math.min(5, L.lane / 4), y0, xEnd - dx * gap, yEnd - dy * gap];
  const look = `c-${m.c} l-${m.l}${m.again ? " again" : ""}${inStory.m.has(at) ? " told" : ""}${isDim("m", at) ? " dim" : ""}`;
  const line = `M${xa} ${ya}L${xb} ${yb}`;
  layer.append(draws("path", { class: `m ${look}`, d: line }));
  if (isLost(m)) layer.append(draws("path", { class: `cross${isDim("m", at) ? " dim" : ""}`, d: `M${xb - 3.5} ${yb - 3.5}l7 7m0 -7l-7 7` }));
  else if (m.a !== undefined) {
    const [bx, by] = [xb - dx * 7, yb - dy * 7];
    layer.append(draws("path", { class: `tip ${look}`, d: `M${xb} ${yb}L${bx - dy * 3.2} ${by + dx * 3.2}L${bx + dy * 3.2} ${by - dx * 3.2}z` }));
    if (m.l === "refused") layer.append(draws("path", { class: `bar${isDim("m", at) ? " dim" : ""}`, d: `M${bx - dy * 5} ${by + dx * 5}L${bx + dy * 5} ${by - dx * 5}` }));
  }
  const hit = draws("path", { class: "hit", d: line });
  hit.dataset.message = at;
  hover(hit, () => sentence(m));
  layer.append(hit);
}

// How much of its way a message goes before it meets the first wall.
function beforeWall(m, y) {
  const side = Math.sign(m.t - m.f);
  for (let node = m.f; node !== m.t; node += side) {
    const stands = (wall) => wall.links.has(node * N + node + side) && y >= wall.y0 - 20 && y <= wall.y1;
    if (L.walls.some(stands)) return (Math.abs(node - m.f) + 0.5 - 4 / L.lane) / Math.abs(m.t - m.f);
  }
  return 0.55;
}

// ---- What the reader chooses

const sentence = (m) => `${data.nodes[m.f]} → ${data.nodes[m.t]}: ${m.x}`;

function choose(next) {
  chosen = next;
  rows.forEach((row, at) => {
    row.classList.toggle("dim", isDim("e", at));
    row.classList.toggle("picked", chosen?.entry === at);
  });
  document.querySelectorAll("#story li").forEach((item, at) => item.classList.toggle("on", chosen?.sentence === at));
  tellChosen();
  draw();
}

function chooseEntry(at) {
  if (chosen?.entry === at) return choose(null);
  choose({ entry: at, e: new Set([at, ...E[at].e]), m: new Set(E[at].m) });
}

function chooseMessage(at) {
  choose({ message: at, e: new Set(), m: new Set([at]) });
}

function chooseSentence(at) {
  if (chosen?.sentence === at) return choose(null);
  const one = data.story[at];
  choose({ sentence: at, e: new Set(one.e), m: new Set(one.m) });
  const first = one.e.find((place) => !rows[place].hidden);
  if (first !== undefined) rows[first].scrollIntoView({ block: "center" });
}

// The chosen entry, and below it its causes in the order of time.
function tellChosen() {
  const place = $("selected");
  place.replaceChildren();
  if (chosen?.message !== undefined) {
    const m = M[chosen.message];
    place.append(html("h2", "", "Message"), html("p", "", `${when(m.s)}  ${sentence(m)}`));
  }
  if (chosen?.entry === undefined) return;
  const e = E[chosen.entry], list = html("ol");
  const causes = E[chosen.entry].e.filter((at) => !E[at].hid).map((at) => ({ t: E[at].t, text: `${nodeOf(E[at])} ${E[at].x}`, at }));
  causes.push(...E[chosen.entry].m.map((at) => ({ t: M[at].s, text: sentence(M[at]) })));
  causes.sort((a, b) => a.t - b.t);
  for (const cause of causes) {
    const item = html("li");
    if (cause.at !== undefined) item.dataset.at = cause.at;
    item.append(html("time", "", when(cause.t)), cause.text);
    list.append(item);
  }
  const why = causes.length ? "Caused by:" : isReal ? "" : e.k === "step" || e.k === "fault" || e.k === "change" ? "This is a step of the plan." : "No cause was recorded.";
  place.append(html("h2", "", "Selected"), html("p", "", `${when(e.t)}  ${nodeOf(e)} ${e.x}`), html("p", "quiet", why), list);
}

function hover(element, text) {
  element.addEventListener("mousemove", (event) => {
    const tip = $("tip");
    tip.hidden = false;
    tip.textContent = text();
    tip.style.left = `${Math.min(event.clientX + 14, innerWidth - tip.offsetWidth - 10)}px`;
    tip.style.top = `${Math.min(event.clientY + 16, innerHeight - tip.offsetHeight - 10)}px`;
  });
  element.addEventListener("mouseleave", () => ($("tip").hidden = true));
}

// Lays everything out anew, and keeps the row at the top of the window where it is.
function relay() {
  const top = $("heads").getBoundingClientRect().bottom;
  const anchor = rows.find((row) => !row.hidden && row.getBoundingClientRect().top >= top);
  const before = anchor?.getBoundingClientRect().top;
  layout();
  if (anchor && !anchor.hidden) {
    const by = anchor.getBoundingClientRect().top - before;
    (getComputedStyle($("run")).overflowY === "auto" ? $("run") : document.scrollingElement).scrollTop += by;
  }
  draw();
}

// ---- The frame of the page

function furnish() {
  $("verdict").textContent = data.failure ? "FAILED" : isReal ? "RECORDED" : "PASSED";
  $("verdict").classList.toggle("failed", data.failure !== null);
  $("title").textContent = data.title;
  $("about").textContent = data.about;
  $("replay").textContent = data.replay;
  const omitted = data.omitted ? [`the first ${data.omitted} events and messages are omitted`] : [];
  $("facts").textContent = [`${N} nodes`, isReal ? `${when(0)} to ${when(data.end)} UTC` : when(data.end), ...data.weather, ...omitted, ...(data.skipped ? [data.skipped] : [])].join(" · ");
  $("copy").hidden = isReal;
  $("failure").hidden = !data.failure;
  $("why").hidden = !data.story.length;
  if (isReal) $("story-title").firstChild.textContent = "Summary ";
  if (data.failure) {
    const { check, what, t, node } = data.failure;
    $("failure").append(html("b", "", `${check} failed at ${when(t)}${node ? ` on ${node}` : ""}`), what);
  }
  $("only").textContent = "show only these";
  data.story.forEach((one) => {
    const item = html("li"), [time, ...rest] = one.x.split("  ");
    item.append(html("time", "", time), rest.join("  "));
    $("story").append(item);
  });
  for (const [key, label, tone, isMessage] of FILTERS) {
    const line = html("label"), box = html("input"), sign = draws("svg", { width: 34, height: 12 });
    [box.type, box.checked] = ["checkbox", shown[key]];
    sign.append(isMessage ? draws("path", { d: "M1 6H26M33 6l-7 -3.5v7z", style: `stroke:var(${tone});fill:var(${tone})` }) : draws("circle", { cx: 17, cy: 6, r: 3.5, style: `fill:var(${tone})` }));
    box.addEventListener("change", () => { shown[key] = box.checked; relay(); });
    line.append(box, sign, label);
    $("filters").append(line);
  }
  signs();
}

function signs() {
  const state = (x) => `<circle cx="${x}" cy="8" r="7.5" style="fill:${colour(0)}"/><text class="letter" x="${x}" y="11.5">A</text>`;
  const lines = [
    [state(13) + state(31), "nodes with the same letter have the same state"],
    [`<path class="m l-lost" d="M2 8H30"/><path class="cross" d="M27 4.5l7 7m0 -7l-7 7"/>`, "lost message"],
    [`<path class="m l-refused" d="M2 8H36"/><path class="tip l-refused" d="M42 8l-7 -3.5v7z"/><path class="bar" d="M35 3v10"/>`, "rejected message"],
    [`<path class="m c-delta again" d="M2 8H42"/>`, "replayed or duplicated message"],
    [`<rect class="wall" x="20" y="0" width="5" height="16" rx="2"/>`, "partition; dashed if in one direction only"],
    [`<path class="gone" d="M22 0V16"/>`, "the node is down"],
    [`<path class="clock" d="M18 0V6H28V16"/>`, "clock offset: left of the lane if behind, right if ahead"],
    [`<rect x="20" y="1" width="3" height="14" rx="2" style="fill:var(--glow)"/>`, "event listed in the summary"],
  ];
  $("signs").innerHTML = lines.map(([sign, text]) => `<svg width="44" height="16">${sign}</svg><span>${text}</span>`).join("");
}

function listen() {
  $("copy").addEventListener("click", () => navigator.clipboard?.writeText(data.replay));
  $("only").addEventListener("click", () => {
    storyOnly = !storyOnly;
    $("only").textContent = storyOnly ? "show everything" : "show only these";
    relay();
  });
  beginRow.addEventListener("click", () => { beginning = !beginning; beginRow.classList.toggle("open", beginning); relay(); });
  $("rows").addEventListener("click", (event) => {
    const [row, message] = [event.target.closest(".row[data-at]"), event.target.closest("[data-message]")];
    if (row) chooseEntry(Number(row.dataset.at));
    if (message) chooseMessage(Number(message.dataset.message));
  });
  $("rows").addEventListener("mouseover", (event) => {
    const row = event.target.closest(".row"), cursor = $("cursor");
    cursor.hidden = !row;
    if (row) [cursor.style.top, cursor.style.height] = [`${row.offsetTop}px`, `${row.offsetHeight}px`];
  });
  $("story").addEventListener("click", (event) => {
    const item = event.target.closest("li");
    if (item) chooseSentence([...$("story").children].indexOf(item));
  });
  $("selected").addEventListener("click", (event) => {
    const item = event.target.closest("li[data-at]");
    if (item) rows[item.dataset.at].scrollIntoView({ block: "center" });
  });
  addEventListener("keydown", (event) => event.key === "Escape" && choose(null));
  addEventListener("resize", relay);
  addEventListener("scroll", () => {
    const top = -$("rows").getBoundingClientRect().top;
    if (Math.max(0, top) < drawn[0] || Math.min(L.height, top + innerHeight) > drawn[1]) draw();
  }, true);
}

furnish();
layout();
listen();
// A long run that failed opens at its end. On a narrow screen the page begins with the story, so it stays at the top.
if (data.failure && getComputedStyle($("run")).overflowY === "auto") $("run").scrollTop = L.height;
draw();
