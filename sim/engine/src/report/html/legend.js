// Builds the filters, the legend and the list of keys. Each lists only what the run contains.

const hasMessage = (test) => runs.some((run) => run.messages.some(test));
const hasEntry = (test) => runs.some((run) => run.entries.some(test));
const hasWrite = (test) => runs.some((run) => run.writes.some(test));

const path = (className, d) => svg("path", { class: className, d });
const arrowSign = (className, ...extra) => [svg("g", { class: `message ${className}` }, path("line", "M2 8H28"), path("tip", "M34 8l-7 -3.5v7z"), ...extra)];
const dotSign = () => [svg("circle", { class: "dot", cx: 18, cy: 8, r: 4 })];
const sign = (shapes) => svg("svg", { width: 36, height: 16, "aria-hidden": true }, ...shapes);

// Key, label, whether it is enabled at first, whether the run has such events, and the sign.
function filters() {
  const purposes = new Set(runs.flatMap((run) => run.messages.map((message) => message.purpose)));
  // Queries are hidden at first only where they would bury the messages with changes.
  const messages = (key, label, on) => [key, label, on || purposes.size === 1, purposes.has(key), arrowSign(`c-${key}`)];
  const entries = (key, label, on) => [key, label, on, hasEntry((entry) => ENTRY_FILTERS[entry.kind] === key), dotSign()];
  return [
    messages("delta", purposes.has("ask") || purposes.has("key") ? "messages with changes" : "messages", true),
    messages("ask", "requests and other queries", !purposes.has("delta")),
    messages("key", "messages with keys", false),
    messages("beat", "heartbeats", false),
    ["write", "disk writes", true, hasWrite(() => true), [path("write", "M18 1V15")]],
    ["state", "state changes", true, runs.some((run) => run.fields.some((fields) => fields.size)), dotSign()],
    entries("merge", "merged changes", true),
    entries("vain", "rejected steps", true),
    entries("skipped", "skipped steps", runs[0].skipped === null),
    entries("note", "events that nodes report", true),
    entries("clock", "clock offsets", true),
    entries("refusal", "rejected and unanswered messages", false),
    entries("routine", "routine events", false),
    ["startup", "cluster startup", false, runs[0].startup > 0, []],
    ["storyOnly", isRecording ? "only the events in the summary" : "only the events that led to the failure", false, runs[0].story.length > 0, []],
  ];
}

function signs() {
  const state = (x) => [svg("circle", { cx: x, cy: 8, r: 7.5, style: `fill:${colour(0)}` }), svg("text", { class: "letter", x, y: 11.5 }, "A")];
  const hasStatus = (status) => runs.some((run) => run.periods.some((periods) => periods.some((period) => period.from >= 0 && period.status === status)));
  return [
    [hasEntry((entry) => entry.states), [...state(9), ...state(27)], "nodes with the same letter have the same replicated state"],
    [hasMessage(isLost), [svg("g", { class: "message f-lost" }, path("line", "M2 8H28"), path("cross", "M25 4.5l7 7m0 -7l-7 7"))], "lost message"],
    [hasMessage((message) => message.fate === "underway"), [svg("g", { class: "message c-delta" }, path("line", "M2 8H28"))], "message still in flight when the run ends"],
    [hasMessage((message) => message.fate === "refused"), arrowSign("f-refused", path("line", "M27 3v10")), "rejected message"],
    [hasMessage((message) => message.duplicate), [svg("g", { class: "message c-delta" }, path("line duplicate", "M2 8H34"))], "replayed or duplicated message"],
    [hasWrite(isUnsuccessful), [path("write bad", "M18 0V11"), path("cross", "M14 7l8 8m0 -8l-8 8")], "write that did not become durable"],
    [hasEntry((entry) => entry.links), [svg("rect", { class: "wall", x: 16, width: 4, height: 16, rx: 2 })], "partition; dashed if one-way"],
    [hasStatus("down"), [path("gone", "M18 0V16")], "the node is down"],
    [hasStatus("paused"), [svg("rect", { class: "gone", x: 10, y: 1, width: 16, height: 14, rx: 4 })], "the node is paused"],
    [hasEntry((entry) => entry.offset), [path("clock", "M14 2H24V14H14")], "clock offset: left of the lane if behind, right if ahead"],
    [runs[0].story.length, [svg("rect", { x: 17, y: 1, width: 3, height: 14, rx: 2, style: "fill:var(--glow)" })], "event listed in the summary"],
  ];
}

// The filters that the user has changed. They outlast a replacement of the run.
const chosenFilters = {};

function buildLegend() {
  for (const [key, label, isEnabled, isPresent, shapes] of filters()) {
    view.shown[key] = chosenFilters[key] ?? isEnabled;
    if (!isPresent) continue;
    const box = Object.assign(html("input", ""), { type: "checkbox", id: `filter-${key}`, checked: view.shown[key] });
    box.addEventListener("change", () => setFilter(key, (chosenFilters[key] = box.checked)));
    $("filters").append(html("label", "", box, sign(shapes), label));
  }
  for (const [isPresent, shapes, text] of signs()) if (isPresent) $("signs").append(sign(shapes), html("span", "", text));
  const keys = [
    [true, "← →", "previous or next event"],
    [true, "Shift ← →", "previous or next event on the same node"],
    [true, "Home End", "start or end"],
    [true, "P", "play or pause"],
    [true, "↑ ↓ PgUp PgDn", "on the strip: move in time"],
    [data.failure, "F", "failure"],
    [true, "W", "list the causes of the event"],
    [true, "/", "search"],
    [data.comparison, "C", `compare with the ${runName(runs[1])}`],
    [divergence !== null, "D", "first event that differs"],
    [divergence !== null, "B", "switch to the other run"],
    [true, "Esc", "clear the selection"],
  ];
  for (const [isAvailable, names, action] of keys) {
    if (isAvailable) $("keys").append(html("dt", "", ...names.split(" ").map((name) => html("kbd", "", name))), html("dd", "", action));
  }
}

