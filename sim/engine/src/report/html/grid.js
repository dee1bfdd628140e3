// Shows the nodes side by side at the current time, with a row for each object and field. Differences come first.

// The limits that apply until the user selects "Show all". A selected node's values and writes are never shortened.
const MAX_OBJECT_ROWS = 12;
const MAX_WRITES = 4;
const SHORT_VALUE = 72;

// The rendered rows by their content, because most of them outlast a step.
let gridRows = new Map();

// Whether the nodes that have a value differ in it.
const hasDifference = (values) => new Set(values.filter((value) => value !== null)).size > 1;

// A row is plain data: its kind, its name, and a value for each node, or null for an empty cell.
function objectRow([name, changes], statuses) {
  const current = changes.map((ofNode) => latest(ofNode, view.time));
  if (!current.some(Boolean)) return [];

  const ifRunning = (describe) => current.map((change, node) => (statuses[node].status === "down" ? null : describe(change)));
  const states = ifRunning((change) => TEXT[change?.state] ?? "absent");
  const versions = ifRunning((change) => change?.version ?? null);
  const needsVersions = !hasDifference(states) && hasDifference(versions);
  const values = states.map((state, node) => (needsVersions && versions[node] ? `${state}, version ${versions[node]}` : state));

  const isMain = view.run.overview.mainObjects.includes(name) || runs[0].overview.mainObjects.includes(name);
  const changedAt = Math.max(...current.map((change) => change?.from ?? 0));
  return { kind: "object", name, values, differs: hasDifference(values), isMain, changedAt };
}

function fieldRows() {
  const { run, position } = view;
  // Comparing with the previous shown event also marks the changes in hidden events.
  const isBetweenEvents = view.time > run.timeAt(position);
  const previous = isBetweenEvents ? position : layout.stops[lastAtMost(layout.stops, position - 1)] ?? position - 1;
  // A restarted node is compared with its state before the crash, so that only what the restart changed is marked.
  const baselines = data.nodes.map((_, node) => (run.lastWithFields(node, position) === position ? run.lastWithFields(node, previous) : previous));

  const rows = [...new Set(run.fields.flatMap((fields) => [...fields.keys()]))].map((name) => {
    const values = baselines.map((baseline, node) => ({ now: run.valueAt(node, name, position), before: run.valueAt(node, name, baseline) }));
    return {
      kind: "field",
      name: TEXT[name],
      values: values.map((value) => (value.now === null && value.before === null ? null : value)),
      // Beside objects, fields are internals in which nodes normally differ.
      differs: run.objects.length === 0 && hasDifference(values.map(({ now }) => now)),
      hasChanged: values.some(({ now, before }) => now !== before),
    };
  });
  return rows.filter((row) => row.values.some(Boolean));
}

function writeRow() {
  const values = data.nodes.map((_, node) => {
    const pending = view.run.pendingWrites(node, view.position);
    return pending.length ? pending.map((write) => ({ text: write.text, outcome: write.outcome, fate: writeFate(write) })) : null;
  });
  return values.some(Boolean) ? [{ kind: "writes", name: "pending writes", values }] : [];
}

function renderChange(value, before) {
  if (value === undefined) return [html("del", "", clip(before, SHORT_VALUE))];
  if (before === undefined) return [html("ins", "", value)];
  if (value.length + before.length <= SHORT_VALUE / 2) return [html("del", "", before), " → ", html("ins", "", value)];

  const kept = new Set(items(value));
  const removed = items(before).filter((item, index) => index % 2 === 0 && !kept.has(item));
  return [...markItems(value, before, "ins"), ...(removed.length ? [" ", html("del", "", clip(removed.join(", "), SHORT_VALUE))] : [])];
}

const CELL_RENDERERS = {
  status: (labels) => html("td", "", ...labels.map(([style, text]) => html("span", `label ${style}`, text))),

  object(value, row) {
    const content = html("span", "value", value);
    const group = [...new Set(row.values.filter(Boolean))].indexOf(value);
    if (row.differs) content.style.background = `var(--side-${group % GROUP_COLORS})`;
    return html("td", "", content);
  },

  field({ now, before }, _, isExpanded) {
    if (now !== before) return html("td", "field changed", ...renderChange(TEXT[now], TEXT[before]));
    return html("td", "field", isExpanded ? TEXT[now] : clip(TEXT[now], SHORT_VALUE));
  },

  writes(pending, _, isExpanded) {
    const shown = pending.filter((write, index) => isExpanded || index < MAX_WRITES || isUnsuccessful(write));
    const lines = shown.map(({ text, outcome, fate }) => html("p", "", html("code", "", TEXT[text]), " ", html("span", `fate w-${outcome}`, `(${fate})`)));
    return html("td", "writes", ...lines, shown.length < pending.length ? plural(pending.length - shown.length, "more write") : "");
  },
};

function renderGridRow(row) {
  const head = Object.assign(html("th", "", row.name), { scope: "row" });
  if (row.differs) head.prepend(Object.assign(html("span", "unequal", "≠"), { role: "img", ariaLabel: "differs:" }));
  if (row.isMain && data.failure?.what.includes(row.name)) head.append(html("span", "label down", "in the failure"));

  const cells = row.values.map((value, node) => {
    const cell = value === null ? html("td", "quiet", "—") : CELL_RENDERERS[row.kind](value, row, view.showsAll || node === view.node);
    cell.dataset.column = nodeName(node);
    return cell;
  });
  return html("tr", row.differs ? "differs" : "", head, ...cells);
}

function buildGrid() {
  const heads = data.nodes.map((name, node) => {
    const button = Object.assign(html("button", "name", name), { title: `Select ${name}` });
    button.dataset.node = node;
    return Object.assign(html("th", "", button), { scope: "col" });
  });
  $("nodes").tHead.append(html("tr", "", html("td", ""), ...heads));
  $("nodes").style.setProperty("--columns", N);
  gridRows = new Map();
}

function revealColumn(node) {
  const [corner, ...heads] = $("nodes").tHead.rows[0].cells;
  $("grid").scrollLeft = heads[node].offsetLeft - corner.offsetWidth;
}

function renderGrid(statuses) {
  const { run, showsAll } = view;
  const objects = run.objects.flatMap((object) => objectRow(object, statuses));
  objects.sort((one, other) => other.isMain - one.isMain || other.differs - one.differs || other.changedAt - one.changedAt);
  const shownObjects = showsAll ? objects : objects.slice(0, MAX_OBJECT_ROWS);

  const fields = fieldRows().sort((one, other) => other.differs - one.differs);
  const shownFields = fields.filter((row) => showsAll || view.node >= 0 || row.hasChanged || run.objects.length === 0);

  const isLeading = (row) => row.isMain || row.differs;
  const rows = [
    ...shownObjects.filter(isLeading),
    { kind: "status", name: "status", values: statuses.map(statusLabels) },
    ...shownFields,
    ...writeRow(),
    ...shownObjects.filter((row) => !isLeading(row)),
  ];
  gridRows = new Map(rows.map((row) => {
    const key = JSON.stringify([row, showsAll, view.node]);
    return [key, gridRows.get(key) ?? renderGridRow(row)];
  }));
  const [body] = $("nodes").tBodies;
  const elements = [...gridRows.values()];
  if (elements.length !== body.rows.length || elements.some((row, index) => row !== body.rows[index])) body.replaceChildren(...elements);

  const differing = [...objects, ...fields].filter((row) => row.differs).length;
  const omitted = objects.length - shownObjects.length + fields.length - shownFields.length;
  $("nodes-title").textContent = `Nodes at ${when(view.time)}${runs.length > 1 ? ` in the ${runName(run)}` : ""}${differing ? `: ${plural(differing, "difference")}` : ""}`;
  $("show-all").textContent = omitted ? `Show all (${omitted} more)` : "Show all";
  $("show-all").ariaPressed = showsAll;
  $("nodes").querySelectorAll(".name").forEach((button, node) => {
    button.ariaPressed = node === view.node;
    button.parentNode.classList.toggle("active", node === run.events[view.position]?.node);
  });
}

