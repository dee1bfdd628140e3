// Finds events by their text, and limits the timeline to the events that mention one user, app or token.

// The kinds of rows that stay visible while a name is followed, because they explain what happens to it.
const CONTEXT_KINDS = ["scene", "fault", "heal", "failed"];

let followedPattern = null;

// An event's description and the names of the fields that it changes, with the items that each field gains or loses.
function searchText(run, at) {
  const event = run.events[at], items = (value) => TEXT[value]?.split(", ") ?? [];
  const changes = (event.changes ?? []).flatMap(([name, value]) => {
    const before = new Set(items(run.valueAt(event.node, name, at - 1))), after = new Set(items(value));
    return [TEXT[name], ...[...before, ...after].filter((item) => before.has(item) !== after.has(item))];
  });
  return [nodeName(event.node), run.describe(event), ...changes].join(" ");
}

const isFollowed = (run, at) => CONTEXT_KINDS.includes(run.rowKind(run.events[at])) || followedPattern.test(searchText(run, at));

// Matches whole names, so that following jan excludes jana. An empty name shows all events again.
function setFollowed(name) {
  view.followed = name;
  followedPattern = new RegExp(`(?<![\\w-])${name.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")}(?![\\w-])`, "i");
  if (name) $("search").value = name;
  $("follow").setAttribute("aria-pressed", name !== "");
  layout = pairs = null;
}

function toggleFollow() {
  const name = view.followed ? "" : $("search").value.trim();
  $("matches").textContent = name || view.followed ? "" : "Enter a name";
  setFollowed(name);
  navigate({});
}

// Goes to the next or previous shown event that contains the text, and wraps around.
function findNext(direction) {
  const text = $("search").value.trim().toLowerCase();
  if (!text) return;
  const matches = layout.stops.filter((at) => searchText(view.run, at).toLowerCase().includes(text));
  const next = direction > 0 ? lastAtMost(matches, view.position) + 1 : lastAtMost(matches, view.position - 1);
  const index = (next + matches.length) % matches.length;
  $("matches").textContent = matches.length ? `${index + 1} of ${thousands(matches.length)}` : "No match";
  goTo(matches[index]);
}

function listenToSearch() {
  $("follow").addEventListener("click", toggleFollow);
  $("search").addEventListener("keydown", ({ key, shiftKey }) => key === "Enter" && findNext(shiftKey ? -1 : 1));
  $("search").addEventListener("input", () => {
    $("matches").textContent = "";
    if (view.followed) toggleFollow();
  });
}

