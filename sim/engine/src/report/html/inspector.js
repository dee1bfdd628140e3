// Describes statuses, writes and values for the other panes, and lists the messages in flight and an event's causes.

const MAX_MESSAGES = 100;

function writeFate(write) {
  if (write.outcome === "pending") return "unfinished when the run ends";
  const outcome = { durable: "becomes durable", lost: "is lost in a crash", torn: "is torn in a crash", failed: "fails" }[write.outcome];
  return `${outcome} at ${when(view.run.timeAt(write.end))}`;
}

function messageFate(message) {
  const text = TEXT[message.fateText];
  if (message.fate === "underway") return "still in flight when the run ends";
  // The text of a delivered message begins with its latency.
  return isLost(message) ? text : `arrives at ${when(view.run.timeAt(message.end))}${text.replace(/^[^,]*/, "")}`;
}

// The names of nodes, with four or more adjacent ones as a range: "n1, n5–n9".
function nodeRanges(nodes) {
  const ranges = [];
  for (const node of nodes) {
    if (ranges.at(-1)?.at(-1) === node - 1) ranges.at(-1).push(node);
    else ranges.push([node]);
  }
  return ranges.flatMap((range) => (range.length < 4 ? range.map(nodeName) : `${nodeName(range[0])}–${nodeName(range.at(-1))}`)).join(", ");
}

// The status of a node as pairs of a style and a text.
function statusLabels({ status, isUnready, offset, cutTo, cutFrom }) {
  const labels = [status === "up" && isUnready ? ["unready", "not ready"] : [status, status]];
  if (offset) labels.push(["skewed", `clock ${duration(Math.abs(offset))} ${offset > 0 ? "ahead" : "behind"}`]);
  const cut = (words, peers) => {
    if (peers.length) labels.push(["cut", `${words} ${peers.length === N - 1 && N > 2 ? "all other nodes" : nodeRanges(peers)}`]);
  };
  cut("cut off from", cutTo.filter((peer) => cutFrom.includes(peer)));
  cut("cannot send to", cutTo.filter((peer) => !cutFrom.includes(peer)));
  cut("cannot receive from", cutFrom.filter((peer) => !cutTo.includes(peer)));
  return labels;
}

// Splits a value such as "a 1, b 2" into its items and separators.
const items = (text) => text.split(/([,;] )/);

// A value in which the items that `other` lacks are wrapped in `tag`.
function markItems(text, other, tag) {
  const known = new Set(items(other));
  return items(text).map((item, index) => (index % 2 || known.has(item) ? item : html(tag, "", item)));
}

// Scrolls one pane, unlike scrollIntoView, which would also scroll the page.
function reveal(pane, element) {
  if (!element) return;
  const outer = pane.getBoundingClientRect(), inner = element.getBoundingClientRect();
  const [above, below] = [inner.top - outer.top - 36, inner.bottom - outer.bottom + 8];
  if (above < 0) pane.scrollTop += above;
  else if (below > 0) pane.scrollTop += Math.min(above, below);
}

function renderMessages(all) {
  const { node } = view;
  const messages = all.filter((message) => node < 0 || message.from === node || message.to === node);
  const scope = node < 0 ? "" : ` to or from ${nodeName(node)}`, others = all.length - messages.length;
  $("flight-title").textContent = `Messages in flight${scope}: ${messages.length}${others ? ` (and ${others} between other nodes)` : ""}`;
  $("messages").replaceChildren(...messages.slice(-MAX_MESSAGES).reverse().map((message) => html(
    "li", message.start === view.position ? "new" : "",
    html("b", "", `${nodeName(message.from)} → ${nodeName(message.to)}`),
    html("code", "", `${message.duplicate ? "(duplicate) " : ""}${TEXT[message.text]}`),
    html("span", `fate f-${message.fate}`, messageFate(message)),
  )));
  if (messages.length > MAX_MESSAGES) $("messages").append(html("li", "quiet", `and ${plural(messages.length - MAX_MESSAGES, "earlier message")}`));
}

// A list item that moves to an event.
function eventLink(at, time, text) {
  const button = html("button", "", html("time", "", time), html("span", "", text));
  if (at !== undefined) button.dataset.event = at;
  return html("li", "", button);
}

function renderCauses() {
  const { run, focus } = view;
  $("selected").hidden = !focus?.isEvent;
  if ($("selected").hidden) return;
  const events = [...focus.events].filter((at) => !run.isRedundant(at));
  const causes = [
    ...events.map((at) => [at, `${nodeName(run.events[at].node)} ${run.describe(run.events[at])}`]),
    ...[...focus.messages].map((message) => [message.start, run.describeMessage(message)]),
  ].sort(([one], [other]) => one - other);
  $("selected-title").textContent = `Causes of: ${clip(run.describe(run.events[focus.of]), 60)}`;
  $("causes").replaceChildren(...causes.map(([at, text]) => eventLink(at, when(run.timeAt(at)), text)));
  if (!causes.length) $("causes").append(html("li", "quiet", "No other event was recorded as a cause."));
}

