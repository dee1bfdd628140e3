// Connects the controls, the keys and the URL fragment to the view, and starts the page.

// Browsers limit how often a page may change its URL.
const FRAGMENT_DELAY_MS = 150;

const startupRow = html("button", "row startup");
let fragmentTimer = null;

// Applies changes to the view, and renders what depends on them.
function update(changes) {
  const before = { ...view };
  Object.assign(view, changes);
  view.position = Math.max(0, Math.min(view.run.last, view.position));
  if ("position" in changes) view.time = changes.time ?? view.run.timeAt(view.position);
  if (view.run !== before.run && view.focus === before.focus) view.focus = null;
  const hasBranch = divergence !== null;
  document.body.classList.toggle("comparing", view.comparing);
  $("run").hidden = view.comparing;
  $("flight").hidden = view.comparing || !view.run.messages.length;
  $("comparison").hidden = !view.comparing;
  $("differences").hidden = !view.comparing || !hasBranch;
  if (layout === null || view.run !== before.run || view.comparing !== before.comparing) {
    layOutStrips();
    buildLayout();
  }
  if (view.focus !== before.focus) {
    rendered = [0, 0];
    renderCauses();
  }

  const statuses = data.nodes.map((_, node) => view.run.statusAt(node, view.position, view.time));
  const messages = view.run.inFlight(view.position, view.time);
  renderControls();
  renderPlayheads();
  renderRing(statuses);
  renderRingMessages(messages, view.time);
  renderGrid(statuses);
  if (view.node >= 0 && view.node !== before.node) revealColumn(view.node);
  if (!view.comparing) {
    renderMessages(messages);
    revealPosition();
  } else if (hasBranch) {
    renderDifferences();
    renderContinuations();
  }
}

function navigate(changes) {
  pause();
  update(changes);
  clearTimeout(fragmentTimer);
  fragmentTimer = setTimeout(writeFragment, FRAGMENT_DELAY_MS);
}

function renderControls() {
  const { run, position } = view, event = run.events[position];
  const count = `${thousands(position + 1)} of ${thousands(run.events.length)}`;
  const text = event ? [html("b", "", nodeName(event.node)), " ", html("span", "", clip(run.describe(event), 300))] : [];
  const place = event ? `${when(view.time)} · ${view.time > event.t ? "after " : ""}event ${count}${run === runs[0] ? "" : ` in the ${runName(run)}`}` : "No events were recorded.";
  $("current").replaceChildren(html("span", "quiet", place), " ", ...text);
  $("current").className = `k-${event ? run.rowKind(event) : ""}`;
  $("node").value = view.node < 0 ? "" : view.node;
  // Unlike `disabled`, this keeps the keyboard focus on a button that reaches the end.
  for (const [id, direction] of [["back", -1], ["forward", 1]]) {
    $(id).setAttribute("aria-disabled", neighbour(direction) === undefined && !(direction < 0 && position > 0 && isStartupFolded()));
    $(`node-${id}`).setAttribute("aria-disabled", neighbour(direction, steppedNode()) === undefined);
  }
  for (const [id, isPressed] of [["failing", run === runs[0]], ["passing", run !== runs[0]], ["show-comparison", view.comparing]]) {
    $(id).setAttribute("aria-pressed", isPressed);
  }
  for (const head of $("heads").querySelectorAll(".node")) head.classList.toggle("selected", Number(head.dataset.node) === view.node);
  [...$("story").children].forEach((item, index) => item.classList.toggle("on", view.focus?.sentence === index));
  startupRow.hidden = run.startup === 0;
  startupRow.setAttribute("aria-expanded", view.shown.startup);
  startupRow.replaceChildren(html("time", "", seconds(0)), html("span", "wide", `cluster startup (${plural(run.startup, "event")})`));
}

// ---- Navigation

const isStartupFolded = () => view.run.startup > 0 && !view.shown.startup;
const steppedNode = () => (view.node >= 0 ? view.node : view.run.events[view.position]?.node ?? -1);

// The nearest shown event in a direction, at one node unless `node` is -1.
function neighbour(direction, node = -1) {
  const { stops } = layout;
  let index = direction > 0 ? lastAtMost(stops, view.position) + 1 : lastAtMost(stops, view.position - 1);
  while (node >= 0 && stops[index] !== undefined && view.run.events[stops[index]].node !== node) index += direction;
  return stops[index];
}

function goTo(position, changes = {}) {
  if (position !== undefined) navigate({ position, focus: null, ...changes });
}

function step(direction, node = -1) {
  const isEnteringStartup = direction < 0 && (neighbour(direction, node) ?? -1) < view.run.startup;
  if (isEnteringStartup && isStartupFolded()) setFilter("startup", true);
  goTo(neighbour(direction, node));
}

function goToStart() {
  if (isStartupFolded()) setFilter("startup", true);
  goTo(layout.stops[0]);
}

function setFilter(key, isEnabled) {
  view.shown[key] = isEnabled;
  $(`filter-${key}`).checked = isEnabled;
  pairs = null;
  rebuild();
}

// Lays the timeline out again, and keeps the event at the top of the viewport in place.
function rebuild() {
  const scroller = $("run"), y = yOf(view.position) - scroller.scrollTop, isCurrentVisible = y >= 0 && y < scroller.clientHeight;
  const anchor = isCurrentVisible ? view.position : eventAtY(scroller.scrollTop), offset = layout.top[anchor] - scroller.scrollTop;
  layOutStrips();
  buildLayout();
  update({});
  scroller.scrollTop = layout.top[anchor] - offset;
  renderTimeline();
}

function causesOf(at) {
  const { run } = view, event = run.events[at];
  if (event?.type !== ENTRY) return null;
  return { ...run.resolve(...(run.entries[event.index].causes ?? [[], []])), isEvent: true, of: at };
}

function selectSentence(index) {
  if (view.focus?.sentence === index) return navigate({ focus: null });
  const [run] = runs, { entries, messages } = run.story[index], focus = { ...run.resolve(entries, messages), sentence: index };
  const shown = [...focus.events].filter((at) => isShown(run, at));
  const positions = shown.length ? shown : [...focus.events, ...[...focus.messages].map((message) => message.start)];
  navigate({ run, focus, position: positions.length ? positions.reduce((one, other) => Math.min(one, other)) : counterpart(run) });
}

const selectNode = (node) => navigate({ node: node === view.node ? -1 : node });
const switchTo = (run) => run && navigate({ run, position: counterpart(run) });
const goToFailure = () => data.failure && goTo(runs[0].failure, { run: runs[0] });
const goToDivergence = () => divergence !== null && goTo(firstDifference(view.run));

function toggleComparison() {
  if (!data.comparison) return;
  const isFirstTime = !view.comparing && pairs === null && divergence !== null;
  const hadFocus = $("left").contains(document.activeElement);
  navigate({ comparing: !view.comparing, position: isFirstTime ? firstDifference(view.run) : view.position });
  if (hadFocus) $("show-comparison").focus();
}

// ---- The URL fragment, such as #event=12&run=passing&node=n2&view=compare. `ms` selects a time between events.

function writeFragment() {
  const parameters = new URLSearchParams(view.time > view.run.timeAt(view.position) ? { ms: view.time } : { event: view.position + 1 });
  if (view.run !== runs[0]) parameters.set("run", "passing");
  if (view.node >= 0) parameters.set("node", nodeName(view.node));
  if (view.comparing) parameters.set("view", "compare");
  if (view.followed) parameters.set("follow", view.followed);
  history.replaceState(null, "", `#${parameters}`);
}

// Unless the fragment has a position, a comparison opens at the divergence, a failed run at its failure, and any other
// run during its main difference, or else after the startup.
function openingPlace(parameters, run, comparing) {
  const atTime = (time) => ({ position: run.positionAt(time), time });
  if (/^\d+$/.test(parameters.get("event"))) return { position: Number(parameters.get("event")) - 1 };
  if (/^\d+$/.test(parameters.get("ms"))) return atTime(Math.min(Number(parameters.get("ms")), run.timeAt(run.last)));
  if (comparing && divergence !== null) return { position: firstDifference(run) };
  if (data.failure && run === runs[0]) return { position: run.failure };
  if (run.overview.mainMoment !== null) return atTime(run.overview.mainMoment);
  return { position: run.events.findIndex((_, at) => at >= run.startup && isShown(run, at)) };
}

function readFragment() {
  pause();
  clearTimeout(fragmentTimer);
  const parameters = new URLSearchParams(location.hash.slice(1));
  const run = (parameters.get("run") === "passing" && runs[1]) || runs[0];
  const followed = parameters.get("follow") ?? "";
  if (followed !== view.followed) setFollowed(followed);
  const comparing = parameters.get("view") === "compare" && data.comparison !== null;
  const { position, time } = openingPlace(parameters, run, comparing);
  if (position >= 0 && position < run.startup && !view.shown.startup) {
    view.shown.startup = $("filter-startup").checked = true;
    layout = pairs = null;
  }
  update({ run, position, time, comparing, node: data.nodes.indexOf(parameters.get("node")), focus: null });
}

// ---- Setup

function buildHeader() {
  const [run] = runs, { failure, comparison } = data;
  $("verdict").textContent = failure ? "FAILED" : isRecording ? "RECORDED" : "PASSED";
  $("verdict").classList.toggle("failed", failure !== null);
  $("title").textContent = data.title;
  $("replay").textContent = data.replay;
  $("copy").hidden = !data.replay;
  const end = when(run.timeAt(run.last)), omitted = run.omitted ? [`the last ${plural(run.omitted, "event")} were not recorded`] : [];
  $("facts").textContent = [plural(N, "node"), isRecording ? `${when(0)} to ${end} UTC` : end, ...omitted, "details"].join(" · ");
  $("about").textContent = [data.about, ...data.weather, run.skipped].filter(Boolean).join("\n");
  if (!$("about").textContent) $("description").replaceWith(html("p", "quiet", $("facts").textContent.replace(/ · details$/, "")));
  $("failure").hidden = $("to-failure").hidden = !failure;
  if (failure) $("failure").append(html("b", "", `Check “${failure.check}” failed at ${when(failure.t)}${failure.node ? ` on ${failure.node}` : ""}:`), " ", failure.what);
  $("show-comparison").hidden = !comparison;
  document.body.classList.toggle("revised", comparison?.isPrevious === true);
  if (comparison?.isPrevious) {
    ["failing", "passing"].forEach((id, side) => Object.assign($(id), { textContent: runTitles()[side], title: `Step through the ${runName(runs[side])} (B)` }));
    $("show-comparison").title = "Compare with the previous run (C)";
  }
  $("runs").hidden = $("to-divergence").hidden = $("continuations").hidden = divergence === null;
  if (comparison) $("branch-summary").append(comparison.summary, " ", html("code", "", comparison.deleted.replaceAll("\n", ", ")));
  if (divergence !== null) $("to-divergence").textContent = `Go to divergence at ${when(divergenceTime())}`;
  else if (comparison) $("show-comparison").textContent = "No passing branch";
}

function buildPanes() {
  const { story } = runs[0];
  $("why").hidden = !story.length;
  if (!data.failure) $("story-title").textContent = "Summary";
  for (const { text } of story) {
    const [, time, sentence] = text.match(/^(?:\s*([\d:.]+(?: s)?) {2})?(.*)$/s);
    $("story").append(eventLink(undefined, time ?? "", sentence));
  }
  data.nodes.forEach((name, node) => $("node").append(new Option(name, node)));
  $("show-all").hidden = runs.every((run) => run.fields.every((fields) => fields.size === 0));
  $("canvas").prepend(startupRow);
}

function onKey(event) {
  const { key, target, shiftKey } = event;
  if (event.ctrlKey || event.metaKey || event.altKey || target.matches?.("select, [type=search], [type=text], dialog, dialog *")) return;
  const node = shiftKey ? steppedNode() : -1;
  const action = {
    ArrowLeft: () => step(-1, node),
    ArrowRight: () => step(1, node),
    Home: goToStart,
    End: () => goTo(layout.stops.at(-1)),
    "/": () => $("search").select(),
    p: togglePlayback,
    f: goToFailure,
    w: () => navigate({ focus: view.focus?.of === view.position ? null : causesOf(view.position) }),
    c: toggleComparison,
    d: goToDivergence,
    b: () => switchTo(runs.find((run) => run !== view.run)),
    Escape: () => ($("legend").open ? closeLegend() : navigate({ focus: null, node: -1 })),
  }[key.length === 1 ? key.toLowerCase() : key];
  if (!action) return;
  event.preventDefault();
  action();
}

function closeLegend() {
  if ($("legend").contains(document.activeElement)) $("legend").firstElementChild.focus();
  $("legend").open = false;
}

function onTimelineClick(event) {
  if (startupRow.contains(event.target) || !event.target.isConnected || String(getSelection())) return;
  const shape = event.target.closest("[data-event]");
  const nearest = layout.stops[lastAtMost(layout.stops, eventAtY(event.clientY - $("canvas").getBoundingClientRect().top))];
  const at = shape ? Number(shape.dataset.event) : nearest;
  goTo(at, { focus: shape?.matches(".row") && view.focus?.of !== at ? causesOf(at) : null });
}

function listen() {
  const actions = {
    start: goToStart,
    back: () => step(-1),
    forward: () => step(1),
    end: () => goTo(layout.stops.at(-1)),
    play: togglePlayback,
    "to-failure": goToFailure,
    "node-back": () => step(-1, steppedNode()),
    "node-forward": () => step(1, steppedNode()),
    failing: () => switchTo(runs[0]),
    passing: () => switchTo(runs[1]),
    "show-comparison": toggleComparison,
    "to-divergence": goToDivergence,
    "show-all": () => update({ showsAll: !view.showsAll }),
    copy: () => navigator.clipboard?.writeText(data.replay).catch(() => getSelection().selectAllChildren($("replay"))),
  };
  for (const id in actions) $(id).addEventListener("click", actions[id]);
  const onClick = (id, selector, action) => $(id).addEventListener("click", ({ target }) => {
    if (target.closest(selector)) action(target.closest(selector));
  });
  for (const id of ["heads", "nodes"]) onClick(id, "[data-node]", ({ dataset }) => selectNode(Number(dataset.node)));
  onClick("story", "li", (item) => selectSentence([...$("story").children].indexOf(item)));
  onClick("causes", "[data-event]", ({ dataset }) => navigate({ position: Number(dataset.event) }));
  onClick("continuations", "[data-event]", ({ dataset }) => goTo(Number(dataset.event), { run: runs[dataset.run] }));
  $("node").addEventListener("change", () => navigate({ node: $("node").selectedIndex - 1 }));
  $("canvas").addEventListener("click", onTimelineClick);
  $("canvas").addEventListener("mousemove", showTooltip);
  $("canvas").addEventListener("mouseleave", showTooltip);
  $("run").addEventListener("scroll", renderIfScrolledAway);
  $("continuations").addEventListener("scroll", renderMorePairs);
}

// The markup of the parts that `start` fills.
const blankParts = [...document.querySelectorAll("header, #strips, #controls, main")].map((part) => [part, part.innerHTML]);

function start() {
  buildHeader();
  buildPanes();
  buildStrips();
  buildGrid();
  buildLegend();
  listen();
  listenToSearch();
  readFragment();
}

// Shows the data of another page with the same nodes. Unlike a reload, this keeps the elements that other scripts added.
function replaceData(json) {
  data = JSON.parse(json);
  TEXT = data.texts;
  runs = decodeRuns();
  divergence = findDivergence(...runs);
  layout = pairs = null;
  Object.assign(view, { run: runs[0], followed: "" });
  for (const [part, markup] of blankParts) part.innerHTML = markup;
  start();
}

startupRow.addEventListener("click", () => setFilter("startup", !view.shown.startup));
addEventListener("pointerdown", ({ target }) => $("legend").contains(target) || ($("legend").open = false));
addEventListener("keydown", onKey);
addEventListener("hashchange", readFragment);
addEventListener("resize", rebuild);
buildRing();
start();
