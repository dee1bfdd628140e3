// Draws the cluster at the current time: nodes on a ring, the links between them, and the messages in flight.

// A larger cluster shows only the links that are cut, and no status below its nodes.
const MAX_DETAILED_NODES = 8;
const MAX_RING_MESSAGES = 60;
// The number of group colors in strip.css.
const GROUP_COLORS = 5;
const NODE_RADIUS = Math.min(17, 225 / N);

// What a click does. A served page may replace the action for nodes, and add one for links.
const ringActions = { node: (node) => selectNode(node), link: null };

let ring = null;

function ringPoint(node) {
  if (N <= 2) return [120 + (N - 1) * (node ? 75 : -75), 80];
  const angle = (2 * Math.PI * node) / N;
  const [centerY, radiusY] = N === 3 ? [100, 68] : [88, N > MAX_DETAILED_NODES ? 76 : 57];
  return [120 + 88 * Math.sin(angle), centerY - radiusY * Math.cos(angle)];
}

// Places a shape at a share of the way between two nodes, pointing to the second, and `offset` to the right of the link.
function alongLink(from, to, share, offset = 0) {
  const [x0, y0] = ringPoint(from);
  const [x1, y1] = ringPoint(to);
  const distance = NODE_RADIUS + share * Math.max(0, Math.hypot(x1 - x0, y1 - y0) - 2 * NODE_RADIUS);
  return `translate(${x0} ${y0}) rotate(${(Math.atan2(y1 - y0, x1 - x0) * 180) / Math.PI}) translate(${distance} ${offset})`;
}

function makeButton(shape, action) {
  shape.setAttribute("role", "button");
  shape.setAttribute("tabindex", 0);
  shape.addEventListener("click", action);
  shape.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    action();
  });
}

function buildRingNode(name, node) {
  const [x, y] = ringPoint(node);
  const title = svg("title", {});
  const circle = svg("circle", { r: NODE_RADIUS });
  const note = svg("text", { class: "note", y: y < 75 ? -NODE_RADIUS - 8 : NODE_RADIUS + 8 });
  const label = svg("text", { "font-size": NODE_RADIUS * 0.75 }, clip(name, 6));
  const element = svg("g", { "data-node": node, transform: `translate(${x} ${y})` }, title, circle, label, note);
  makeButton(element, () => ringActions.node(node));
  return { element, title, circle, note };
}

function buildRingLink(from, to) {
  const line = `M${ringPoint(from)}L${ringPoint(to)}`;
  const title = svg("title", {});
  // The marks of links that cross in the center must not cover each other.
  const transform = alongLink(from, to, to - from === N / 2 && N > 2 ? 0.3 : 0.5);
  const mark = svg("path", { class: "mark", transform });
  const handle = svg("circle", { class: "handle", r: 8, transform });
  const element = svg("g", { class: "link" }, title, path("hit", line), path("wire", line), handle, mark);
  if (ringActions.link) makeButton(element, () => ringActions.link(from, to));
  return { from, to, element, title, mark };
}

function buildRing() {
  const nodes = data.nodes.map(buildRingNode);
  const linked = N > MAX_DETAILED_NODES ? [] : [...data.nodes.keys()];
  const links = linked.flatMap((from) => linked.slice(from + 1).map((to) => buildRingLink(from, to)));
  ring = { content: null, nodes, links, cuts: path("cuts", ""), messages: svg("g", { class: "messages" }) };
  $("ring").replaceChildren(ring.cuts, ...links.map(({ element }) => element), ring.messages, ...nodes.map(({ element }) => element));
}

// A cross marks a link that is cut both ways, and an arrow against a bar the direction of a one-way cut.
function renderRingLink({ from, to, element, title, mark }, statuses) {
  const [text, shape] = [
    ["connected", ""],
    [`cut toward ${nodeName(to)}`, "M-4-4l5 4-5 4M4-5v10"],
    [`cut toward ${nodeName(from)}`, "M4-4l-5 4 5 4M-4-5v10"],
    ["cut", "M-4-4l8 8m0-8l-8 8"],
  ][statuses[from].cutTo.includes(to) + 2 * statuses[to].cutTo.includes(from)];
  title.textContent = `Link ${nodeName(from)}–${nodeName(to)}: ${text}`;
  element.classList.toggle("cut", shape !== "");
  mark.setAttribute("d", shape);
}

function renderRing(statuses) {
  const content = JSON.stringify([statuses, view.node]);
  if (content === ring.content) return;
  ring.content = content;

  const groups = [];
  statuses.forEach((current, node) => {
    const { element, title, circle, note } = ring.nodes[node];
    const labels = statusLabels(current).map(([, text]) => text);
    title.textContent = `Node ${nodeName(node)}: ${labels.join(", ")}`;
    note.textContent = labels[0] === "up" || N > MAX_DETAILED_NODES ? "" : labels[0];
    element.setAttribute("class", `node ${current.status}${node === view.node ? " selected" : ""}`);
    circle.setAttribute("class", current.group === null ? "neutral" : `side-${current.group % GROUP_COLORS}`);
    if (current.group !== null) (groups[current.group] ??= []).push(node);
  });

  for (const link of ring.links) renderRingLink(link, statuses);
  if (N > MAX_DETAILED_NODES) {
    ring.cuts.setAttribute("d", statuses.flatMap(({ cutTo }, from) => cutTo.map((to) => `M${ringPoint(from)}L${ringPoint(to)}`)).join(""));
  }

  const agreement = statuses.every(({ status }) => status === "down") ? "No node is running" : "The running nodes agree";
  $("agreement").textContent = groups.length ? `Differ: ${groups.map(nodeRanges).join(" | ")}` : agreement;
}

// During playback, `time` has fractions of a millisecond.
function renderRingMessages(messages, time) {
  const { run } = view;
  ring.messages.replaceChildren(...messages.slice(-MAX_RING_MESSAGES).map((message) => {
    const sent = run.timeAt(message.start);
    const progress = reducedMotion.matches ? 0.5 : Math.min(1, (time - sent) / Math.max(1, run.flightEnd(message) - sent));
    const transform = alongLink(message.from, message.to, isLost(message) ? progress / 2 : progress, 5);
    return svg("path", { class: isLost(message) ? "lost" : `c-${message.purpose}`, d: "M5 0l-9-4v8z", transform });
  }));
}

