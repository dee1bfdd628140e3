// The lab's controls. This script runs in the scope of the debugger's scripts, after `lab` is defined.

// How long a choice must stay unchanged before the server runs it in advance.
const PREPARE_DELAY_MS = 100;

const quote = JSON.stringify;
const otherNodes = (nodes) => data.nodes.filter((node) => !nodes.includes(node));

const HEAL = { name: "Heal all links", on: "all", action: () => "heal = true" };

// A choice in the menu. `field` has the label and the suggestions of its text field, and `action` turns that field's
// value into the step's `do` table.
function nodeChoices(node) {
  return [
    { name: "Isolate", field: ["with", "", ...otherNodes([node])], hint: "no other node", on: "all", action: (peers) => isolation(node, peers) },
    HEAL,
    { name: "Delay messages", field: ["for", "2s"], on: otherNodes([node]), action: (span) => delay(node, span) },
    { name: "Kill", action: () => "kill = true" },
    { name: "Restart", action: () => "restart = true" },
    { name: "Skew clock", field: ["by", "+1h"], action: (shift) => `step-clock = ${quote(shift)}` },
    { name: "Revoke token", field: ["named", ...lab.tokens], action: (token) => `revoke = ${quote(token)}` },
    { name: "Disable user", field: ["named", ...lab.users], action: (user) => `disable-user = ${quote(user)}` },
    { name: "Other action", field: ["do =", '{ create-client = "blog" }'], action: (table) => table },
  ].map((choice) => ({ on: node, ...choice }));
}

function linkChoices(one, other) {
  const directions = [[one, other], [other, one]];
  return [
    // All other nodes are on both sides, so they keep their links.
    { name: "Cut both ways", on: "all", action: () => `partition = ${quote([otherNodes([other]), otherNodes([one])])}` },
    ...directions.map(([from, to]) => ({ name: `Cut ${from} → ${to}`, on: from, action: () => `cut = ${quote(to)}` })),
    ...directions.map(([from, to]) => ({ name: `Delay ${from} → ${to}`, field: ["for", "2s"], on: from, action: (span) => delay(to, span) })),
    HEAL,
  ];
}

const delay = (receiver, span) => `clog = ${quote(receiver)}, for = ${quote(span)}`;

function isolation(node, peers) {
  const side = [...new Set([node, ...peers.split(/[\s,]+/).filter(Boolean)])];
  if (!otherNodes(side).length) throw new Error("a partition requires two sides: leave out at least one node");
  return `partition = ${quote([side, otherNodes(side)])}`;
}

function showStatus(...content) {
  $("lab-status").replaceChildren(...content);
  $("lab-status").classList.remove("error");
  $("lab-error").textContent = "";
}

// An open menu shows the error itself, and keeps the input for a correction.
function showError({ message }) {
  showState();
  const place = $("lab-menu").open ? $("lab-error") : $("lab-status");
  place.textContent = `Error: ${message}`;
  place.classList.add("error");
}

async function request(command) {
  const options = command && { method: "POST", body: quote({ ...command, run: lab.run }) };
  const response = await fetch(location.pathname, options).catch(() => {
    throw new Error("the lab's server is not running");
  });
  if (!response.ok) throw new Error(await response.text());
  return response;
}

// Shows the server's current run, at the position that the fragment describes.
async function showRun(fragment) {
  const page = new DOMParser().parseFromString(await (await request()).text(), "text/html");
  clearTimeout(fragmentTimer);
  const parameters = new URLSearchParams(view.followed ? { ...fragment, follow: view.followed } : fragment);
  history.replaceState(null, "", `#${parameters}`);
  $("lab-menu").close();
  showState();
  replaceData(page.getElementById("data").textContent);
  showButtons();
}

// Sends the command that `build` returns. If `fragment` is given, the page then shows the new run at what it returns.
async function send(progress, build, fragment) {
  if ($("lab").ariaBusy === "true") return;
  $("lab").ariaBusy = "true";
  pause();
  showStatus(progress);
  try {
    lab = await (await request(await build())).json();
    if (fragment) await showRun(fragment());
    else showStatus(lab.message);
  } catch (error) {
    showError(error);
  }
  $("lab").ariaBusy = "false";
}

// The latest intervention that the server was asked to run in advance.
let prepared = { key: null, done: null }, prepareTimer = null;
const preparedKey = (intervention) => quote([lab.trace, intervention]);

// Starts the chosen intervention's run before the user applies it. At most one such run is in progress.
async function prepare(chosenIntervention) {
  const previous = prepared;
  await previous.done;
  if (prepared !== previous || $("lab").ariaBusy === "true") return;
  try {
    const intervention = chosenIntervention(), key = preparedKey(intervention);
    if (key === prepared.key) return;
    prepared = { key, done: request({ command: "prepare", ...intervention }).catch(() => null) };
  } catch {
    // The choice is incomplete, which is reported when the user applies it.
  }
}

function schedulePrepare(chosenIntervention) {
  clearTimeout(prepareTimer);
  prepareTimer = setTimeout(prepare, PREPARE_DELAY_MS, chosenIntervention);
}

async function interventionCommand(intervention) {
  clearTimeout(prepareTimer);
  if (prepared.key === preparedKey(intervention)) await prepared.done;
  prepared = { ...prepared, key: null };
  return { command: "intervene", ...intervention };
}

function showState() {
  showStatus(lab.message ?? "", " ", html("span", "quiet", `${plural(lab.interventions, "intervention")} · trace ${lab.trace}`));
}

function showButtons() {
  $("lab-undo").hidden = lab.interventions === 0;
  $("lab-branch").hidden = !data.failure;
}

function onSubmit(form, action) {
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    action();
  });
}

function choiceForm({ name, field, hint = "", on, action }, index) {
  const form = Object.assign(html("form", "bar", html("button", "", name)), { autocomplete: "off" });
  if (field) {
    const [label, ...values] = field;
    const suggestions = Object.assign(html("datalist", "", ...values.map((value) => new Option(value))), { id: `lab-values-${index}` });
    const input = Object.assign(html("input"), { type: "text", value: values[0] ?? "", placeholder: hint, spellcheck: false, ariaLabel: `${name} ${label}` });
    input.setAttribute("list", suggestions.id);
    form.append(html("label", "quiet", label, input), suggestions);
  }

  const intervention = () => ({ at_ms: view.time, on, action: action(form.querySelector("input")?.value.trim()) });
  for (const type of ["input", "pointerenter", "focusin"]) form.addEventListener(type, () => schedulePrepare(intervention));
  onSubmit(form, () => send("Running…", () => interventionCommand(intervention()), () => ({ ms: lab.changedAt })));
  return form;
}

// Opens the menu beside the ring. An intervention always changes the newest run.
function openMenu(title, choices) {
  pause();
  if (view.run !== runs[0]) seek(runs[0], view.time);

  const menu = $("lab-menu");
  $("lab-menu-title").textContent = `${title}, after ${when(view.time)}`;
  $("lab-choices").replaceChildren(...choices.map(choiceForm));
  $("lab-error").textContent = "";
  menu.showModal();

  const { left, top } = $("ring").getBoundingClientRect();
  menu.style.left = `${Math.max(8, left - menu.offsetWidth - 8)}px`;
  menu.style.top = `${Math.max(8, Math.min(top, innerHeight - menu.offsetHeight - 80))}px`;
  $("lab-choices").querySelector("button").focus();
}

function experimentButton({ name, question }) {
  const button = Object.assign(html("button", "", name), { title: question });
  button.addEventListener("click", () => send(question, () => ({ command: "experiment", name }), () => ({})));
  return button;
}

function listenToLab() {
  onSubmit($("lab-save"), () => send("Saving: running the scenario to confirm its expectations…", () => ({ command: "save", name: $("lab-name").value.trim() })));
  $("lab-undo").addEventListener("click", () => send("Undoing…", () => ({ command: "undo" }), () => ({ ms: view.time })));
  $("lab-branch").addEventListener("click", () => send("Searching…", () => ({ command: "find-passing-branch" }), () => ({ view: "compare" })));
  $("lab-close").addEventListener("click", () => $("lab-menu").close());

  ringActions.node = (node) => openMenu(`Node ${nodeName(node)}`, nodeChoices(nodeName(node)));
  ringActions.link = (one, other) => openMenu(`Link ${nodeName(one)}–${nodeName(other)}`, linkChoices(nodeName(one), nodeName(other)));
  buildRing();
}

function buildLab() {
  $("overview").insertAdjacentHTML("beforebegin", `
    <section id="lab" aria-label="Lab">
      <div class="bar">
        <div id="lab-experiments" class="bar" role="group" aria-label="Experiments"><b>Experiments</b></div>
        <button id="lab-undo">Undo</button>
        <button id="lab-branch">Find passing branch</button>
      </div>
      <form id="lab-save" class="bar" autocomplete="off">
        <label><span class="quiet">File name</span> <input id="lab-name" type="text" value="experiment" size="12" spellcheck="false"></label>
        <button>Save</button>
      </form>
      <p id="lab-status" role="status"></p>
      <dialog id="lab-menu" closedby="any" aria-labelledby="lab-menu-title">
        <div class="bar"><h2 id="lab-menu-title"></h2><button id="lab-close">Close</button></div>
        <div id="lab-choices"></div>
        <p id="lab-error" role="alert"></p>
      </dialog>
    </section>`);
  $("lab-experiments").append(...lab.experiments.map(experimentButton));
  $("lab-experiments").hidden = !lab.experiments.length;
  $("cluster").append(html("p", "", "Click a node or link to add a fault"));
  showState();
  showButtons();
  listenToLab();

  // The controls took space from the timeline.
  rebuild();
  const invitation = view.run.entries.find((entry) => entry.kind === "scene" && TEXT[entry.text] === "Experiment here");
  if (invitation && !location.hash && lab.interventions === 0) update({ position: invitation.event });
}

buildLab();
