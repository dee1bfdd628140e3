// The lab's controls. This script runs in the scope of the debugger's scripts, after `lab` is defined.

// How long a choice must stay unchanged before the server runs it in advance.
const PREPARE_DELAY_MS = 100;

const quote = JSON.stringify;
const otherNodes = (nodes) => data.nodes.filter((node) => !nodes.includes(node));

// `field` returns the label, default and suggestions of the text field. `step` returns the `do` table, and the step's
// nodes if they are not the selected ones.
const INTERVENTIONS = {
  "Partition": { nodes: "Isolate", step: partitionStep },
  "Heal": { step: () => ["heal = true", "all"] },
  "Delay messages": { nodes: "To", field: () => ["For", "2s"], step: delayStep },
  "Kill": { nodes: "On", step: () => ["kill = true"] },
  "Restart": { nodes: "On", step: () => ["restart = true"] },
  "Skew clock": { nodes: "On", field: () => ["By", "+1h"], step: (_, shift) => [`step-clock = ${quote(shift)}`] },
  "Revoke token": { nodes: "On", field: () => ["Token", ...lab.tokens], step: (_, token) => [`revoke = ${quote(token)}`] },
  "Disable user": { nodes: "On", field: () => ["User", ...lab.users], step: (_, user) => [`disable-user = ${quote(user)}`] },
  "Other action": { nodes: "On", field: () => ["do =", '{ create-client = "blog" }'], step: (_, table) => [table] },
};

function partitionStep(nodes) {
  if (nodes.length === N) throw new Error("a partition requires two sides: clear at least one node");
  return [`partition = ${quote([nodes, otherNodes(nodes)])}`, "all"];
}

function delayStep(nodes, span) {
  if (nodes.length > 1) throw new Error("select exactly one node");
  return [`clog = ${quote(nodes[0])}, for = ${quote(span)}`, otherNodes(nodes)];
}

function showStatus(text, isError = false) {
  $("lab-status").textContent = text;
  $("lab-status").classList.toggle("error", isError);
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
  const isOpen = $("description")?.open;
  replaceData(page.getElementById("data").textContent);
  if (isOpen && $("description")) $("description").open = true;
  showState();
}

// Sends the command that `build` returns. With a fragment, the page then shows the new run.
async function send(progress, build, fragment) {
  if ($("lab").ariaBusy === "true") return;
  $("lab").ariaBusy = "true";
  showStatus(progress);
  try {
    lab = await (await request(await build())).json();
    if (fragment) await showRun(fragment);
    else showStatus(lab.message);
  } catch (error) {
    showStatus(`Error: ${error.message}`, true);
  }
  $("lab").ariaBusy = "false";
}

function chosenIntervention() {
  const kind = INTERVENTIONS[$("lab-kind").value];
  const nodes = [...$("lab-nodes").querySelectorAll(":checked")].map((box) => box.value);
  if (kind.nodes && !nodes.length) throw new Error("select at least one node");
  const [action, on = nodes] = kind.step(nodes, $("lab-value").value.trim());
  return { at_ms: view.run.timeAt(view.position), on, action };
}

// The latest intervention that the server was asked to run in advance.
let prepared = { key: null, done: null }, prepareTimer = null;
const preparedKey = (intervention) => quote([lab.trace, intervention]);

// Starts the chosen intervention's run before the user applies it. At most one such run is in progress.
async function prepare() {
  const previous = prepared;
  await previous.done;
  if (prepared !== previous || $("lab").ariaBusy === "true") return;
  try {
    const intervention = chosenIntervention(), key = preparedKey(intervention);
    if (key === prepared.key) return;
    prepared = { key, done: request({ command: "prepare", ...intervention }).catch(() => null) };
  } catch {
    // The choice is incomplete, which Apply reports.
  }
}

function schedulePrepare() {
  clearTimeout(prepareTimer);
  prepareTimer = setTimeout(prepare, PREPARE_DELAY_MS);
}

async function interventionCommand() {
  clearTimeout(prepareTimer);
  const intervention = chosenIntervention();
  if (prepared.key === preparedKey(intervention)) await prepared.done;
  prepared = { ...prepared, key: null };
  return { command: "intervene", ...intervention };
}

function showState() {
  $("lab-undo").hidden = lab.interventions === 0;
  $("lab-branch").hidden = !data.failure;
  showStatus(`${lab.message ?? ""} ${plural(lab.interventions, "intervention")} · trace ${lab.trace}`.trim());
}

function showFields() {
  const { nodes, field } = INTERVENTIONS[$("lab-kind").value], [label, ...values] = field?.() ?? [];
  $("lab-nodes").hidden = !nodes;
  $("lab-nodes-label").textContent = nodes ?? "";
  $("lab-field").hidden = !label;
  $("lab-label").textContent = label ?? "";
  $("lab-value").value = values[0] ?? "";
  $("lab-values").replaceChildren(...values.map((value) => new Option(value)));
}

function buildLab() {
  $("controls").insertAdjacentHTML("afterend", `
    <section id="lab" aria-label="Lab">
      <form id="lab-intervene" class="bar" autocomplete="off">
        <label><b>After this event</b> <select id="lab-kind"></select></label>
        <span id="lab-nodes" role="group" aria-labelledby="lab-nodes-label"><span id="lab-nodes-label" class="quiet"></span></span>
        <label id="lab-field"><span id="lab-label" class="quiet"></span> <input id="lab-value" type="text" list="lab-values" spellcheck="false"></label>
        <datalist id="lab-values"></datalist>
        <span id="lab-buttons"><button id="lab-apply">Apply</button><button id="lab-undo" type="button">Undo</button></span>
        <button id="lab-branch" type="button">Find passing branch</button>
      </form>
      <form id="lab-save" class="bar" autocomplete="off">
        <label><span class="quiet">File name</span> <input id="lab-name" type="text" value="experiment" size="12" spellcheck="false"></label>
        <button>Save</button>
      </form>
      <p id="lab-status" role="status"></p>
    </section>`);
  $("lab-kind").append(...Object.keys(INTERVENTIONS).map((name) => new Option(name)));
  $("lab-nodes").append(...data.nodes.map((value, node) => (
    html("label", "", Object.assign(html("input"), { type: "checkbox", value, checked: node === 0 }), value))));
  if ($("description") && lab.interventions === 0) $("description").open = true;
  showState();
  showFields();

  const onSubmit = (id, action) => $(id).addEventListener("submit", (event) => {
    event.preventDefault();
    action();
  });
  onSubmit("lab-intervene", () => send("Running…", interventionCommand, { view: "compare" }));
  onSubmit("lab-save", () => send("Saving: running the scenario to confirm its expectations…", () => ({ command: "save", name: $("lab-name").value.trim() })));
  $("lab-kind").addEventListener("change", showFields);
  $("lab-undo").addEventListener("click", () => send("Undoing…", () => ({ command: "undo" }), { event: divergence ?? view.position + 1 }));
  $("lab-branch").addEventListener("click", () => send("Searching…", () => ({ command: "find-passing-branch" }), { view: "compare" }));
  for (const type of ["input", "pointerenter", "focusin"]) $("lab-intervene").addEventListener(type, schedulePrepare);
  // The controls took space from the timeline.
  rebuild();
}

buildLab();
