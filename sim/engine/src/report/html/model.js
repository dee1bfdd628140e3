"use strict";
// Decodes the data that data.rs writes, and answers questions about a run at one position. A position is the index of an
// event, and the state at a position is the state after that event. Recorded text reaches the page only as text nodes.

const $ = (id) => document.getElementById(id);
// A served page may replace these with another run of the same nodes: see `replaceData`.
let data = JSON.parse($("data").textContent), TEXT = data.texts;
const N = data.nodes.length;

// The event types of events.rs.
const DELIVERY = 0, WRITE_END = 1, STATE = 2, WRITE_START = 3, SEND = 4, ENTRY = 5;
// The position of an end that the run does not reach. Unlike Infinity, a small integer needs no allocation.
const NEVER = 1e9;
const WRITE_OUTCOMES = { durable: "durable", lost: "lost in a crash", torn: "torn in a crash", failed: "failed" };
const STATUS_AFTER = { up: "up", down: "down", paused: "paused", resumed: "up" };
// The filter of each kind of entry that can be hidden.
const ENTRY_FILTERS = {
  merge: "merge", vain: "vain", skipped: "skipped", note: "note", clock: "clock", routine: "routine", refusal: "refusal", silence: "refusal",
};

// A recording has times of day, and a simulated run counts seconds.
const isRecording = data.since !== null;
const seconds = (ms) => (isRecording ? new Date(data.since + ms).toISOString().slice(11, 23) : (ms / 1000).toFixed(3));
const when = (ms) => (isRecording ? seconds(ms) : `${seconds(ms)} s`);
const nodeName = (node) => data.nodes[node] ?? "";
const thousands = (count) => String(count).replace(/\B(?=(\d{3})+$)/g, ",");
const plural = (count, noun) => `${thousands(count)} ${noun}${count === 1 ? "" : "s"}`;
const clip = (text, length) => (text.length > length ? `${text.slice(0, length - 1)}…` : text);
const letter = (state) => (state < 26 ? "" : letter(Math.floor(state / 26) - 1)) + String.fromCharCode(65 + (state % 26));
const colour = (state) => `hsl(${(state * 137.508 + 205) % 360} var(--state-s) var(--state-l))`;
const isLost = (message) => message.fate === "lost" || message.fate === "cut" || message.fate === "down";
const isUnsuccessful = (write) => write.outcome !== "durable" && write.outcome !== "pending";

function duration(ms) {
  if (ms < 1000) return `${ms} ms`;
  return ms < 120e3 ? `${(ms / 1e3).toFixed(1)} s` : ms < 7200e3 ? `${(ms / 60e3).toFixed(1)} min` : `${(ms / 3600e3).toFixed(1)} h`;
}

function html(tag, className, ...children) {
  const element = document.createElement(tag);
  if (className) element.className = className;
  element.append(...children);
  return element;
}

function svg(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const key in attributes) element.setAttribute(key, attributes[key]);
  element.append(...children);
  return element;
}

// The index of the last item whose key is at most `limit`, or -1. The keys must be sorted.
function lastAtMost(list, limit, key = (item) => item) {
  let [low, high] = [0, list.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (key(list[middle]) <= limit) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

// The latest of a list of changes that has taken effect at a position.
const latest = (changes, position) => changes[lastAtMost(changes, position, (change) => change.from)];

class Run {
  constructor(raw) {
    Object.assign(this, { entries: raw.entries, story: raw.story, skipped: raw.skipped, omitted: raw.omitted, overview: raw.overview });
    this.messages = raw.messages.map((row) => (
      { from: row[0], to: row[1], purpose: row[2], fate: row[3], text: row[4], fateText: row[5], duplicate: row[6], start: -1, end: NEVER }));
    this.writes = raw.writes.map(([node, text, outcome]) => ({ node, text, outcome, start: -1, end: NEVER }));
    this.events = raw.events.map((row) => ({ t: row[0], type: row[1], index: row[2], count: row[3], node: -1, changes: null }));
    this.last = this.events.length - 1;
    this.linkEvents();
    this.indexFields(raw.changes);
    this.indexStatus();
    this.indexOverview();
    const first = this.entries[raw.startup];
    // Without any step in the plan, the whole run would count as startup.
    this.startup = raw.startup > 0 && first.kind !== "failed" ? first.event : 0;
    this.failure = this.entries.findLast((entry) => entry.kind === "failed")?.event ?? this.last;
    this.inStory = this.resolve(this.story.flatMap((one) => one.entries), this.story.flatMap((one) => one.messages));
  }

  linkEvents() {
    const latencies = [];
    this.events.forEach((event, at) => {
      const { type, index } = event;
      if (type === ENTRY) {
        this.entries[index].event = at;
        event.node = this.entries[index].node ?? -1;
      } else if (type === SEND) {
        for (const message of this.messagesOf(event)) message.start = at;
        event.node = this.messages[index].from;
      } else if (type === DELIVERY) {
        this.messages[index].end = at;
        event.node = this.messages[index].to;
        latencies.push(event.t - this.events[this.messages[index].start].t);
      } else if (type !== STATE) {
        this.writes[index][type === WRITE_START ? "start" : "end"] = at;
        event.node = this.writes[index].node;
      }
    });
    // A history does not record when a message was lost, so it counts as in flight for the median latency.
    this.latency = Float64Array.from(latencies).sort()[latencies.length >> 1] ?? 0;
    for (const message of this.messages) {
      if (isLost(message)) message.end = Math.max(message.start, this.positionAt(this.events[message.start].t + this.latency)) + 1;
    }
    this.writesOf = data.nodes.map(() => []);
    for (const write of this.writes) {
      this.writesOf[write.node].push(write);
      // A world may report an unsuccessful write in an entry of its own, which then replaces the write's row.
      const next = this.events[write.end + 1];
      write.hasEntry = next?.type === ENTRY && this.rowKind(next) === "alarm" && this.describe(next).endsWith(TEXT[write.text]);
    }
  }

  // For each node, the values that each of its fields has had.
  indexFields(changes) {
    this.fields = data.nodes.map(() => new Map());
    for (const [from, node, changed] of changes) {
      const event = this.events[from];
      [event.node, event.changes] = [node, changed];
      for (const [name, value] of changed) {
        if (!this.fields[node].has(name)) this.fields[node].set(name, []);
        this.fields[node].get(name).push({ from, value });
      }
    }
  }

  // For each node, its periods with one status and state, and its clock offsets; and the periods of all cuts.
  indexStatus() {
    this.periods = data.nodes.map(() => [{ from: -1, status: "down", state: null }]);
    this.clocks = data.nodes.map(() => []);
    this.cuts = [];
    const update = (node, from, change) => {
      const periods = this.periods[node], before = periods.at(-1), after = { ...before, ...change, from };
      if (after.status === before.status && after.state === before.state) return;
      if (before.from === from) periods.pop();
      periods.push(after);
    };
    let open = [];
    for (const { event, kind, node, states, offset, cut, links, text } of this.entries) {
      for (const [other, state] of states ?? []) {
        const { status } = this.periods[other].at(-1);
        update(other, event, { state, status: state === null ? "down" : status === "down" ? "up" : status });
      }
      // A node is up from its "up" entry, although its state may be recorded only later.
      if (node !== undefined && STATUS_AFTER[kind]) update(node, event, { status: STATUS_AFTER[kind] });
      if (node !== undefined && offset !== undefined) this.clocks[node].push({ from: event, offset });
      if (kind === "cut") {
        this.cuts.push({ cut, text, start: event, end: NEVER, links: new Set(links.map(([from, to]) => from * N + to)) });
        open.push(this.cuts.at(-1));
      } else if (kind === "mended") {
        for (const one of open) if (cut === undefined || one.cut === cut) one.end = event;
        open = open.filter((one) => one.end === NEVER);
      }
    }
  }

  // The changes of each node's group, and of each object on each node. Their `from` is a time, not a position.
  indexOverview() {
    this.agreement = this.overview.agreement.map((changes) => changes.map(([from, group, isUnready]) => ({ from, group, isUnready })));
    this.objects = Object.entries(this.overview.objects).map(([name, changes]) => {
      const byNode = data.nodes.map(() => []);
      for (const [from, node, state, version] of changes) byNode[node].push({ from, state, version });
      return [name, byNode];
    });
  }

  // Converts indices of entries and messages to sets of events and message objects.
  resolve(entries, messages) {
    return {
      events: new Set(entries.flatMap((index) => this.entries[index]?.event ?? [])),
      messages: new Set(messages.flatMap((index) => this.messages[index] ?? [])),
    };
  }

  messagesOf({ type, index, count }) {
    return type === SEND || type === DELIVERY ? this.messages.slice(index, index + count) : [];
  }

  timeAt(position) {
    return this.events[position]?.t ?? 0;
  }

  // The last event at or before a time.
  positionAt(ms) {
    return Math.max(0, lastAtMost(this.events, ms, (event) => event.t));
  }

  // The style of an event that has a row of text in the timeline; null for other events.
  rowKind({ type, index }) {
    if (type === ENTRY) return this.entries[index].kind;
    return type === WRITE_END && isUnsuccessful(this.writes[index]) && !this.writes[index].hasEntry ? "bad-write" : null;
  }

  // Whether another event reports the same.
  isRedundant(at) {
    const { type, index } = this.events[at];
    return (type === ENTRY && this.entries[index].redundant) || (type === WRITE_END && this.writes[index].hasEntry);
  }

  describe(event) {
    const { type, index } = event;
    if (type === ENTRY) return TEXT[this.entries[index].text];
    if (type === STATE) return `change ${event.changes.map(([name]) => TEXT[name]).join(", ")}`;
    if (type === WRITE_START) return `start write: ${TEXT[this.writes[index].text]}`;
    if (type === WRITE_END) return `write ${WRITE_OUTCOMES[this.writes[index].outcome]}: ${TEXT[this.writes[index].text]}`;
    const messages = this.messagesOf(event), [first] = messages;
    if (type === DELIVERY) return `${first.fate === "refused" ? "reject" : "receive"} from ${nodeName(first.from)}: ${TEXT[first.text]}`;
    const receiver = (one) => nodeName(one.to) + (one.duplicate ? " (duplicate)" : "") + (one.fate === "lost" ? " (lost)" : "");
    const part = (text) => `to ${messages.filter((one) => one.text === text).map(receiver).join(", ")}: ${TEXT[text]}`;
    return `send ${[...new Set(messages.map((one) => one.text))].map(part).join("; ")}`;
  }

  describeMessage(message) {
    return `${nodeName(message.from)} → ${nodeName(message.to)}: ${TEXT[message.text]}, ${TEXT[message.fateText]}`;
  }

  // Status, readiness, group, clock offset, and the nodes to which and from which links are cut.
  statusAt(node, position, time = this.timeAt(position)) {
    const cuts = this.cuts.filter((cut) => cut.start <= position && position < cut.end);
    const peers = (link) => [...data.nodes.keys()].filter((peer) => cuts.some((cut) => cut.links.has(link(peer))));
    const { status } = latest(this.periods[node], position);
    const { group, isUnready } = latest(this.agreement[node], time);
    const offset = latest(this.clocks[node], position)?.offset ?? 0;
    return { status, isUnready, group, offset, cutTo: peers((peer) => node * N + peer), cutFrom: peers((peer) => peer * N + node) };
  }

  // The value of a field as an index into TEXT, or null if the node does not have the field.
  valueAt(node, name, position) {
    return latest(this.fields[node].get(name) ?? [], position)?.value ?? null;
  }

  // The latest position, up to this one, at which the node has fields. A node that is down may have none.
  lastWithFields(node, position) {
    const changes = [...this.fields[node].values()].flatMap((values) => latest(values, position) ?? []);
    return !changes.length || changes.some(({ value }) => value !== null) ? position : Math.max(...changes.map(({ from }) => from)) - 1;
  }

  pendingWrites(node, position) {
    return this.writesOf[node].filter((write) => write.start <= position && position < write.end);
  }

  // The time at which a message arrives or disappears, or else the end of the run.
  flightEnd(message) {
    return isLost(message) ? this.timeAt(message.start) + this.latency : this.timeAt(Math.min(message.end, this.last));
  }

  inFlight(position, time) {
    return this.messages.filter((message) => message.start <= position && position < message.end && time <= this.flightEnd(message));
  }
}

function decodeRuns() {
  const [first] = data.runs;
  return data.runs.splice(0).map((raw) => {
    for (const [list, count] of Object.entries(raw.shared)) raw[list] = first[list].slice(0, count).concat(raw[list]);
    return new Run(raw);
  });
}

let runs = decodeRuns();

// What the user has selected. `focus` contains the highlighted events and messages, and `shown` the state of each filter.
// `time` is that of the event at `position`, or a time before the next event.
const view = { run: runs[0], position: 0, time: 0, node: -1, comparing: false, showsAll: false, focus: null, shown: {}, followed: "" };

function isMessageShown(run, message) {
  return run.inStory.messages.has(message) || (!view.shown.storyOnly && view.shown[message.purpose]);
}

// Whether the filters show an event. Stepping skips the others.
function isShown(run, at) {
  const event = run.events[at], { shown } = view, kind = run.rowKind(event);
  if (run.isRedundant(at)) return false;
  if (view.followed && !isFollowed(run, at)) return false;
  if (run.inStory.events.has(at)) return true;
  const messages = run.messagesOf(event);
  if (at < run.startup && !shown.startup) return messages.some((message) => run.inStory.messages.has(message));
  if (messages.some((message) => isMessageShown(run, message))) return true;
  if (view.followed && event.changes !== null) return true;
  if (shown.storyOnly) return ["scene", "fault", "heal", "failed", "alarm", "bad-write"].includes(kind);
  if (kind) return shown[ENTRY_FILTERS[kind]] ?? true;
  return (event.changes !== null && shown.state) || (messages.length === 0 && event.type !== STATE && shown.write);
}

