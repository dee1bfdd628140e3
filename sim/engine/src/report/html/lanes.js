// Draws the lanes for a range of events: a bar for each node's state, arrows for messages, walls for cuts, and a thin bar
// beside the lane for each disk write.

const tooltips = new WeakMap();

// `event` is the position to which a click on the shape moves.
function withTooltip(shape, text, event) {
  tooltips.set(shape, text);
  if (event !== undefined) shape.dataset.event = event;
  return shape;
}

function drawLanes(first, last) {
  const { run } = view, [from, to] = rendered, height = Math.max(0, to - from), lanes = $("lanes");
  lanes.style.top = `${from}px`;
  for (const [key, value] of Object.entries({ width: layout.width, height, viewBox: `0 ${from} ${layout.width} ${height}` })) lanes.setAttribute(key, value);
  const layers = { back: svg("g", {}), bars: svg("g", {}), arrows: svg("g", {}), front: svg("g", {}) };
  // Long shapes are clipped, because browsers draw very long dashed lines slowly.
  const y = (at) => Math.max(from - 20, Math.min(to + 20, yOf(at)));
  const overlaps = ({ start, end }) => start <= last && end >= first;
  const isFolded = (at) => at < run.startup && !layout.size[at];
  for (const cut of run.cuts) if (overlaps(cut)) drawCut(layers, cut, y(cut.start), y(cut.end));
  for (let at = first; at <= last; at++) if (layout.size[at]) drawEvent(layers, run.events[at], at);
  run.periods.forEach((periods, node) => {
    for (let index = lastAtMost(periods, first - 1, (period) => period.from); periods[index]?.from <= last; index++) {
      drawPeriod(layers, node, periods[index], y(periods[index].from), y(periods[index + 1]?.from ?? NEVER));
    }
    if (view.shown.clock && layout.lane >= 40) drawClock(layers, node, y);
  });
  for (const write of run.writes) {
    const isWanted = isUnsuccessful(write) || (view.shown.write && !view.shown.storyOnly);
    if (overlaps(write) && isWanted && !isFolded(write.end)) drawWrite(layers, write, y(write.start), y(write.end));
  }
  for (const message of run.messages) {
    if (message.start > last || (message.end === NEVER ? message.start : message.end) < first) continue;
    if (isMessageShown(run, message) && !isFolded(isLost(message) ? message.start : Math.min(message.end, run.last))) drawMessage(layers, message);
  }
  lanes.replaceChildren(...Object.values(layers));
}

function drawCut({ back, bars }, cut, y0, y1) {
  const isCut = (from, to) => cut.links.has(from * N + to);
  for (let node = 1; node < N; node++) {
    const x = layout.x(node) - layout.lane / 2, [right, left] = [isCut(node - 1, node), isCut(node, node - 1)];
    if (isCut(0, node) && isCut(node, 0)) back.append(svg("rect", { class: "side", x, y: y0, width: layout.lane, height: y1 - y0 }));
    if (!right && !left) continue;
    const wall = right && left
      ? svg("rect", { class: "wall", x: x - 2, y: y0, width: 4, height: y1 - y0, rx: 2 })
      : svg("path", { class: "wall one-way", d: `M${x} ${y0}V${y1}` });
    bars.append(withTooltip(wall, TEXT[cut.text]));
  }
}

function drawEvent({ back, front }, event, at) {
  const y = yOf(at), kind = view.run.rowKind(event), x = layout.x(event.node);
  if (kind === "failed") back.append(svg("rect", { class: "failure", x: 0, y: y - 12, width: layout.width, height: 24 }));
  if (kind) back.append(svg("path", { class: "guide", d: `M0 ${y}H${event.node < 0 ? layout.width : x}` }));
  if (kind && event.node >= 0) front.append(svg("circle", { class: `dot k-${kind}`, cx: x, cy: y, r: 4 }));
  else if (event.type === STATE) front.append(withTooltip(svg("circle", { class: "dot", cx: x, cy: y, r: 3 }), view.run.describe(event), at));
}

function drawPeriod({ bars, front }, node, { from, status, state }, y0, y1) {
  if (y1 <= y0) return;
  const x = layout.x(node), size = Math.min(8.5, layout.lane / 2 - 1);
  if (status === "down") return bars.append(svg("path", { class: "gone", d: `M${x} ${y0}V${y1}` }));
  const style = `fill:${state === null ? "var(--faint)" : colour(state)}`;
  const width = Math.min(size, layout.lane / 4);
  bars.append(svg("rect", { class: `alive ${status}`, x: x - width / 2, y: y0, width, height: y1 - y0, rx: 3, style }));
  if (status === "paused") return bars.append(svg("rect", { class: "gone", x: x - size, y: y0, width: 2 * size, height: y1 - y0, rx: 4 }));
  if (state === null || y0 !== yOf(from)) return;
  const name = letter(state);
  front.append(withTooltip(svg("circle", { cx: x, cy: y0, r: size, style }), `${nodeName(node)} changes to state ${name}`));
  // Three letters do not fit into the circle.
  if (size > 6 && name.length < 3) front.append(svg("text", { class: "letter", x, y: y0 + 3.5 }, name));
}

// A line beside the lane, whose distance grows with the clock's offset. It is on the right if the clock is ahead.
function drawClock({ bars }, node, y) {
  view.run.clocks[node].forEach(({ from, offset }, index, all) => {
    const [y0, y1] = [y(from), y(all[index + 1]?.from ?? NEVER)];
    const x = layout.x(node) + Math.sign(offset) * (13 + Math.min(6, Math.log10(1 + Math.abs(offset))));
    if (offset && y1 > y0) bars.append(svg("path", { class: "clock", d: `M${layout.x(node)} ${y0}H${x}V${y1}H${layout.x(node)}` }));
  });
}

function drawWrite({ front }, write, y0, y1) {
  const x = layout.x(write.node) + Math.min(12, layout.lane / 2 - 2), isBad = isUnsuccessful(write);
  const bar = svg("path", { class: `write${isBad ? " bad" : ""}`, d: `M${x} ${Math.min(y0, y1 - 2)}V${y1}` });
  front.append(withTooltip(bar, `Write: ${TEXT[write.text]} (${writeFate(write)})`, write.start));
  if (isBad) front.append(svg("path", { class: "cross", d: `M${x - 4} ${y1 - 4}l8 8m0 -8l-8 8` }));
}

function drawMessage({ arrows }, message) {
  const { run, focus } = view, { fate } = message, isDelivered = fate === "arrived" || fate === "refused";
  const [x0, x1, y0] = [layout.x(message.from), layout.x(message.to), yOf(message.start)];
  const share = fate === "cut" ? shareBeforeWall(message) : isDelivered || fate === "down" ? 1 : shareBeforeReceiver(message);
  const [xEnd, yEnd] = [x0 === x1 ? x0 + 22 : x0 + (x1 - x0) * share, isDelivered ? yOf(message.end) : y0 + 6];
  const length = Math.hypot(xEnd - x0, yEnd - y0) || 1, [dx, dy] = [(xEnd - x0) / length, (yEnd - y0) / length];
  const gap = share === 1 ? Math.min(6, layout.lane / 4) : 0, [x, y] = [xEnd - dx * gap, yEnd - dy * gap];
  const line = `M${x0 + (Math.sign(x1 - x0) || 1) * Math.min(5, layout.lane / 4)} ${y0}L${x} ${y}`;
  const arrow = svg("g", { class: `message c-${message.purpose} f-${fate}` }, svg("path", { class: `line${message.duplicate ? " duplicate" : ""}`, d: line }));
  arrow.classList.toggle("in-story", run.inStory.messages.has(message));
  arrow.classList.toggle("dim", focus !== null && !focus.messages.has(message));
  const [bx, by] = [x - dx * 7, y - dy * 7];
  if (isLost(message)) arrow.append(svg("path", { class: "cross", d: `M${x - 3.5} ${y - 3.5}l7 7m0 -7l-7 7` }));
  if (isDelivered) arrow.append(svg("path", { class: "tip", d: `M${x} ${y}L${bx - dy * 3.2} ${by + dx * 3.2}L${bx + dy * 3.2} ${by - dx * 3.2}z` }));
  if (fate === "refused") arrow.append(svg("path", { class: "line", d: `M${bx - dy * 5} ${by + dx * 5}L${bx + dy * 5} ${by - dx * 5}` }));
  arrow.append(withTooltip(svg("path", { class: "hit", d: line }), run.describeMessage(message), message.start));
  arrows.append(arrow);
}

// The fraction of the distance that a message travels before it meets the first wall.
function shareBeforeWall({ from, to, start, end }) {
  const side = Math.sign(to - from), cuts = view.run.cuts.filter((cut) => cut.start <= end && cut.end >= start);
  for (let node = from; node !== to; node += side) {
    if (cuts.some((cut) => cut.links.has(node * N + node + side))) return (Math.abs(node - from) + 0.5 - 4 / layout.lane) / Math.abs(to - from);
  }
  return shareBeforeReceiver({ from, to });
}

// A message that does not arrive ends next to its receiver, where it cannot be mistaken for one to a node in between.
const shareBeforeReceiver = ({ from, to }) => 1 - 0.45 / (Math.abs(to - from) || 1);

function showTooltip(event) {
  const tip = $("tip"), text = tooltips.get(event.target);
  tip.hidden = text === undefined;
  if (tip.hidden) return;
  tip.textContent = clip(text, 600);
  tip.style.left = `${Math.max(0, Math.min(event.clientX + 14, innerWidth - tip.offsetWidth - 10))}px`;
  tip.style.top = `${Math.max(0, Math.min(event.clientY + 16, innerHeight - tip.offsetHeight - 10))}px`;
}

