// Shows the cluster at the current position: each node's status, fields and pending writes, and the messages in flight.

// Unless it is expanded, a node with more than MAX_FIELDS fields shows only those that changed most recently, so that
// several nodes fit on the screen. Its values are also clipped, except those that have just changed.
const MAX_FIELDS = 10, RECENT_FIELDS = 2, SHORT_VALUE = 72, MAX_WRITES = 4, MAX_MESSAGES = 100;

const cards = data.nodes.map((name, node) => {
  const button = html("button", "name", name), status = html("span", "status"), body = html("div", "body");
  button.dataset.node = node;
  button.title = `Select ${name}`;
  const element = html("div", "card", html("div", "card-head", html("h3", "", button), status), body);
  return { element, button, status, body, content: null };
});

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
function statusLabels({ status, offset, cutTo, cutFrom }) {
  const labels = [[status, status]];
  if (offset) labels.push(["skewed", `clock ${duration(Math.abs(offset))} ${offset > 0 ? "ahead" : "behind"}`]);
  const cut = (words, peers) => {
    if (peers.length) labels.push(["cut", `${words} ${peers.length === N - 1 && N > 2 ? "all other nodes" : nodeRanges(peers)}`]);
  };
  cut("cut off from", cutTo.filter((peer) => cutFrom.includes(peer)));
  cut("cannot send to", cutTo.filter((peer) => !cutFrom.includes(peer)));
  cut("cannot receive from", cutFrom.filter((peer) => !cutTo.includes(peer)));
  return labels;
}

// `previous` is the position of the previous shown event, so that changes in hidden events are marked too.
function cardContent(node, previous) {
  const { run, position } = view, status = run.statusAt(node, position), isExpanded = view.allFields || node === view.node;
  // A restarted node is compared with its state before the crash, so that only what the restart changed is marked.
  const baseline = run.lastWithFields(node, position) === position ? run.lastWithFields(node, previous) : previous;
  const all = [...run.fields[node].keys()].map((name) => [name, run.valueAt(node, name, position), run.valueAt(node, name, baseline)]);
  const present = all.filter(([, value, before]) => value !== null || before !== null);
  const changedAt = ([name]) => latest(run.fields[node].get(name), position).from;
  const isBrief = !isExpanded && run.fields[node].size > MAX_FIELDS;
  const recent = isBrief ? present.toSorted((one, other) => changedAt(other) - changedAt(one)).slice(0, RECENT_FIELDS) : present;
  const fields = present.filter((field) => recent.includes(field) || field[1] !== field[2]);
  const pending = run.pendingWrites(node, position);
  const writes = pending.filter((write, index) => isExpanded || index < MAX_WRITES || isUnsuccessful(write));
  return {
    labels: statusLabels(status),
    state: run.hasSeveralStates ? status.state : null,
    fields,
    isExpanded,
    writes: writes.map((write) => [write.text, write.outcome, writeFate(write)]),
    omitted: [[present.length - fields.length, "more field"], [pending.length - writes.length, "more write"]].filter(([count]) => count),
  };
}

// Splits a value such as "a 1, b 2" into its items and separators.
const items = (text) => text.split(/([,;] )/);

// A value in which the items that `other` lacks are wrapped in `tag`.
function markItems(text, other, tag) {
  const known = new Set(items(other));
  return items(text).map((item, index) => (index % 2 || known.has(item) ? item : html(tag, "", item)));
}

function renderChange(value, before) {
  if (value === undefined) return [html("del", "", clip(before, SHORT_VALUE))];
  if (before === undefined) return [html("ins", "", value)];
  if (value.length + before.length <= SHORT_VALUE / 2) return [html("del", "", before), " → ", html("ins", "", value)];
  const kept = new Set(items(value)), removed = items(before).filter((item, index) => index % 2 === 0 && !kept.has(item));
  return [...markItems(value, before, "ins"), ...(removed.length ? [" ", html("del", "", clip(removed.join(", "), SHORT_VALUE))] : [])];
}

function renderField([name, value, before], isExpanded) {
  const content = value !== before ? renderChange(TEXT[value], TEXT[before]) : [isExpanded ? TEXT[value] : clip(TEXT[value], SHORT_VALUE)];
  return html("div", value === before ? "field" : "field changed", html("dt", "", TEXT[name]), html("dd", "", ...content));
}

function renderCard(card, { labels, state, fields, writes, omitted, isExpanded }) {
  card.status.replaceChildren(...labels.map(([style, text]) => html("span", `label ${style}`, text)));
  if (state !== null) {
    const badge = html("span", "state", `state ${letter(state)}`);
    badge.style.setProperty("--state", colour(state));
    card.status.append(badge);
  }
  card.body.replaceChildren();
  if (fields.length) card.body.append(html("dl", "fields", ...fields.map((field) => renderField(field, isExpanded))));
  const renderWrite = ([text, outcome, fate]) => html("li", "", "Pending write: ", html("code", "", TEXT[text]), " ", html("span", `fate w-${outcome}`, `(${fate})`));
  if (writes.length) card.body.append(html("ul", "writes", ...writes.map(renderWrite)));
  if (omitted.length) card.body.append(html("p", "more", omitted.map(([count, noun]) => plural(count, noun)).join(", ")));
}

function renderNodes() {
  const { run, position } = view, active = run.events[position]?.node;
  const previous = layout.stops[lastAtMost(layout.stops, position - 1)] ?? position - 1;
  $("nodes-title").textContent = `Nodes at ${when(run.timeAt(position))}${runs.length > 1 ? ` in the ${runName(run)}` : ""}`;
  $("all-fields").setAttribute("aria-pressed", view.allFields);
  cards.forEach((card, node) => {
    const content = cardContent(node, previous), serialized = JSON.stringify(content);
    if (serialized !== card.content) renderCard(card, content);
    card.content = serialized;
    card.element.classList.toggle("active", node === active);
    card.button.setAttribute("aria-pressed", node === view.node);
  });
  reveal($("inspector"), cards[view.node >= 0 ? view.node : active]?.element);
}

// Scrolls one pane, unlike scrollIntoView, which would also scroll the page.
function reveal(pane, element) {
  if (!element) return;
  const outer = pane.getBoundingClientRect(), inner = element.getBoundingClientRect();
  const [above, below] = [inner.top - outer.top - 36, inner.bottom - outer.bottom + 8];
  if (above < 0) pane.scrollTop += above;
  else if (below > 0) pane.scrollTop += Math.min(above, below);
}

function renderMessages() {
  const all = view.run.inFlight(view.position), { node } = view;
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

