// Compares the failing run with its passing branch: where they diverge, their events side by side, and their states.

// The rows that are rendered around the current one, the shared events shown before the divergence, and the most
// differences that are listed.
const PAGE_ROWS = 60, CONTEXT_ROWS = 3, MAX_DIFFERENCES = 200;

const runTitles = () => (data.comparison?.isPrevious ? ["New run", "Previous run"] : ["Failing run", "Passing branch"]);
const runName = (run) => runTitles()[run === runs[0] ? 0 : 1].toLowerCase();
const eventKey = (run, at) => `${run.events[at].t} ${run.events[at].node} ${run.describe(run.events[at])}`;

// The number of events that both runs share, which is the position of the first that differs.
let divergence = findDivergence(...runs);

function findDivergence(one, other) {
  if (!other) return null;
  // Texts are compared by index, which is much faster than describing every event.
  const isSame = (at) => {
    const left = one.events[at], right = other.events[at], { type, index, count } = left;
    if (left.t !== right.t || left.node !== right.node || type !== right.type || index !== right.index || count !== right.count) return false;
    if (left.changes !== right.changes && String(left.changes) !== String(right.changes)) return false;
    if (type === ENTRY) return one.entries[index].text === other.entries[index].text;
    if (type === WRITE_START) return one.writes[index].text === other.writes[index].text;
    if (type === WRITE_END) return one.writes[index].outcome === other.writes[index].outcome;
    if (type === DELIVERY) return one.messages[index].fate === other.messages[index].fate;
    // Only a random loss is decided when a message is sent.
    const isSameMessage = (a, b) => a.to === b.to && a.text === b.text && (a.fate === "lost") === (b.fate === "lost");
    return one.messagesOf(left).every((message, offset) => isSameMessage(message, other.messages[index + offset]));
  };
  let at = 0;
  while (at <= Math.min(one.last, other.last) && isSame(at)) at++;
  return at;
}

// The first event of a run after the shared ones.
function firstDifference(run) {
  let at = Math.min(divergence, run.last);
  while (at < run.last && run.isRedundant(at)) at++;
  return at;
}

const divergenceTime = () => Math.min(...runs.map((run) => run.events[divergence]?.t ?? run.timeAt(run.last)));

// The position in a run that corresponds to the current one: the same event if the run has it, or else the same time.
function counterpart(run) {
  if (run === view.run || view.position < divergence) return view.position;
  if (view.position === firstDifference(view.run) && run.timeAt(firstDifference(run)) === view.run.timeAt(view.position)) return firstDifference(run);
  const time = view.run.timeAt(view.position), key = eventKey(view.run, view.position), last = run.positionAt(time);
  for (let at = last; at >= divergence && run.events[at].t === time; at--) if (eventKey(run, at) === key) return at;
  return Math.min(run.last, Math.max(divergence - 1, last));
}

// The shown events of both runs in order of time, as pairs of positions with -1 for none. Equal events share a row.
// The first differing events are included even if a filter hides them.
let pairs = null;

function alignRuns() {
  const [left, right] = runs.map((run) => {
    const first = firstDifference(run);
    return [...run.events.keys()].filter((at) => at === first || isShown(run, at));
  });
  const time = (side, at) => (at === undefined ? Infinity : runs[side].events[at].t);
  const rows = [];
  for (let i = 0, j = 0; i < left.length || j < right.length;) {
    const now = Math.min(time(0, left[i]), time(1, right[j]));
    let match = -1;
    if (time(0, left[i]) === now && time(1, right[j]) === now) {
      const key = eventKey(runs[0], left[i]);
      for (let k = j; match < 0 && time(1, right[k]) === now; k++) if (eventKey(runs[1], right[k]) === key) match = k;
    }
    if (match === j) rows.push([left[i++], right[j++]]);
    else if (match < 0 && time(0, left[i]) === now) rows.push([left[i++], -1]);
    else rows.push([-1, right[j++]]);
  }
  return rows;
}

let renderedPairs = [0, 0];

function renderPair(pair, index) {
  const isShared = !pair.includes(-1), side = pair[0] < 0 ? 1 : 0;
  const cells = pair.map((at, side) => {
    if (at < 0) return html("td", "");
    const run = runs[side], event = run.events[at];
    const cell = html("td", `event k-${run.rowKind(event) ?? "minor"}`, html("b", "", nodeName(event.node)), " ", html("span", "", clip(run.describe(event), 300)));
    Object.assign(cell.dataset, { event: at, run: side });
    return cell;
  });
  const row = html("tr", isShared ? "shared" : "", html("td", "time", seconds(runs[side].timeAt(pair[side]))), ...cells);
  const isAfter = (other) => Math.max(...other) >= divergence;
  if (!isAfter(pair) || (index > 0 && isAfter(pairs[index - 1]))) return [row];
  const marker = html("td", "", "The runs diverge here");
  marker.colSpan = 3;
  return [html("tr", "fork", marker), row];
}

function renderPairs(from, to) {
  renderedPairs = [Math.max(0, from), Math.min(pairs.length, to)];
  const head = html("thead", "", html("tr", "", ...["Time", ...runTitles()].map((title) => html("th", "", title))));
  const rows = pairs.slice(...renderedPairs).flatMap((pair, index) => renderPair(pair, renderedPairs[0] + index));
  $("continuations").replaceChildren(html("table", "", head, html("tbody", "", ...rows)));
  markCurrentPair();
}

// Marks the current event, or the shown event before it if it is hidden.
function markCurrentPair() {
  const cells = [...$("continuations").querySelectorAll(`[data-run="${runs.indexOf(view.run)}"]`)];
  const current = cells.findLast((cell) => Number(cell.dataset.event) <= view.position);
  $("continuations").querySelector("[aria-current]")?.removeAttribute("aria-current");
  if (current && (current !== cells.at(-1) || Number(current.dataset.event) === view.position)) current.setAttribute("aria-current", "true");
  return current;
}

// Moves the rendered rows when the user scrolls near either end of them.
function renderMorePairs() {
  const pane = $("continuations"), [from, to] = renderedPairs;
  const isAtTop = pane.scrollTop < 100 && from > 0;
  const isAtBottom = pane.scrollHeight - pane.scrollTop - pane.clientHeight < 100 && to < pairs.length;
  if (!isAtTop && !isAtBottom) return;
  const cells = pane.querySelectorAll("[data-event]"), anchor = cells[isAtTop ? 0 : cells.length - 1];
  const before = anchor.getBoundingClientRect().top, middle = isAtTop ? from : to;
  renderPairs(middle - 2 * PAGE_ROWS, middle + 2 * PAGE_ROWS);
  const after = pane.querySelector(`[data-run="${anchor.dataset.run}"][data-event="${anchor.dataset.event}"]`);
  pane.scrollTop += after.getBoundingClientRect().top - before;
}

function renderContinuations() {
  const isNew = pairs === null, side = runs.indexOf(view.run), pane = $("continuations");
  pairs ??= alignRuns();
  const index = Math.max(0, pairs.findLastIndex((pair) => pair[side] >= 0 && pair[side] <= view.position));
  const isOutside = isNew || index < renderedPairs[0] || index >= renderedPairs[1];
  if (isOutside) renderPairs(index - PAGE_ROWS, index + PAGE_ROWS);
  const current = markCurrentPair();
  if (view.position !== firstDifference(view.run)) return reveal(pane, current);
  const fork = pane.querySelector(".fork");
  if (fork) {
    // The pane starts at a row boundary, so that the header hides no part of a row.
    let first = fork;
    while (first.previousSibling && fork.offsetTop - first.previousSibling.offsetTop <= CONTEXT_ROWS * (LINE + ROW_PADDING)) first = first.previousSibling;
    pane.scrollTop = first.offsetTop - pane.querySelector("thead").offsetHeight;
  }
  reveal(pane, current);
}

// Rows of node, property, value in the failing run and value in the passing branch.
function stateDifferences(positions) {
  return data.nodes.flatMap((name, node) => {
    const both = (value) => runs.map((run, side) => value(run, positions[side]));
    const fields = [...new Set(runs.flatMap((run) => [...run.fields[node].keys()]))];
    return [
      ["(status)", ...both((run, at) => statusLabels(run.statusAt(node, at)).map(([, text]) => text).join(", "))],
      ...fields.map((field) => [TEXT[field], ...both((run, at) => TEXT[run.valueAt(node, field, at)] ?? "—")]),
      ["(pending writes)", ...both((run, at) => run.pendingWrites(node, at).map((write) => TEXT[write.text]).join("; ") || "—")],
    ].filter(([, failing, passing]) => failing !== passing).map((row) => [name, ...row]);
  });
}

function renderDifferences() {
  const positions = runs.map(counterpart), all = stateDifferences(positions), time = view.run.timeAt(view.position);
  const ended = runs.find((run) => run.timeAt(run.last) < time);
  const note = ended ? ` (the ${runName(ended)} ended at ${when(ended.timeAt(ended.last))})` : "";
  $("differences-title").textContent = `State differences at ${when(time)}${note}: ${all.length}`;
  const selected = all.filter(([name]) => name === nodeName(view.node)), others = all.filter(([name]) => name !== nodeName(view.node));
  const rows = [...selected, ...others].slice(0, MAX_DIFFERENCES).map(([name, field, failing, passing]) => html(
    "tr", "", html("td", "", name), html("td", "", field),
    html("td", "", ...markItems(failing, passing, "mark")), html("td", "", ...markItems(passing, failing, "mark")),
  ));
  const head = html("thead", "", html("tr", "", ...["Node", "Field", ...runTitles()].map((title) => html("th", "", title))));
  $("different").replaceChildren(rows.length ? html("table", "", head, html("tbody", "", ...rows)) : html("p", "quiet", "The recorded states are equal."));
  if (all.length > rows.length) $("different").append(html("p", "quiet", `and ${all.length - rows.length} more; select a node to list its differences first`));
}

