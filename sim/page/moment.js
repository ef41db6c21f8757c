// The foot of the page: the event that was chosen, and the state of the partition after it.

const mostOthers = 12; // what a message says about other partitions

function drawMoment({ run, view, drawing }) {
  const chosen = view.event >= 0;
  $("moment-time").textContent = chosen ? `${run.time(view.event)} ms` : "choose an event";
  $("nodes").replaceChildren(chosen ? replicaTable(run, view, drawing) : "");
  $("event").replaceChildren(...(chosen ? explain(run, view) : ["Click on anything in the diagram, or use ← and →."]));
}

// replicaTable shows the partition's replicas, and its readers in a group, after the event.
function replicaTable(run, view, drawing) {
  const table = make("table");
  const row = (tag, cells) => make("tr", {}, ...cells.map((cell) => make(tag, {}, String(cell))));
  for (const node of [true, false]) {
    const rows = drawing.lanes
      .filter((host) => host.node === node)
      .map((host) => replicaCells(run, view, host) ?? (drawing.blamed(host) && [host.name, "no log is open"]));
    if (!rows.some((cells) => cells)) continue;
    table.append(
      row("th", [run.texts[view.partition], "", ...ends.map((end) => (node ? end : (memberWords[end] ?? "")))]),
    );
    for (const cells of rows) {
      if (!cells) continue;
      table.append(row("td", cells));
      table.lastChild.className = cells.leads ? "leader" : "";
    }
  }
  return table;
}

function replicaCells(run, view, host) {
  if (!host.replicas.has(view.partition)) return null;
  if (!run.running(host, view.event)) return [host.name, "not running"];
  const state = run.replica(host, view.partition, view.event);
  if (state < 0) return null;
  const role = run.texts[run.states.role[state]];
  const log = ends.map((end) => (host.node || memberWords[end] ? run.states[end][state] || "" : ""));
  const cells = [host.name, host.node ? `${role}, term ${run.states.term[state]}` : role, ...log];
  return Object.assign(cells, { leads: role === "leader" });
}

// explain says what the event is, with its parts; those about other partitions come last.
function explain(run, view) {
  const event = view.event;
  const source = run.source(event);
  const mine = [];
  const others = [];
  for (let i = run.firstPart[source]; i < run.firstPart[source + 1]; i++) {
    if (!run.parts.text[i]) continue;
    const text = `${run.texts[run.parts.partition[i]]}: ${run.texts[run.parts.text[i]]}`;
    if (run.parts.partition[i] === view.partition) mine.push(make("li", {}, text));
    else others.push(make("li", { className: "soft" }, text));
  }
  const more = others.splice(mostOthers).length;
  if (more) others.push(make("li", { className: "soft" }, `and ${more} more`));
  return [
    make("b", {}, run.texts[run.host[event]] || "cluster"),
    ` ${run.say(event)} `,
    make("span", { className: "soft" }, otherEnd(run, event)),
    make("ul", {}, ...mine, ...others),
  ];
}

function otherEnd(run, event) {
  if (run.lost(event)) return "It never arrived.";
  if (run.other[event] < 0) return "";
  const words = {
    [Kind.sent]: "It arrives at",
    [Kind.arrived]: "It was sent at",
    [Kind.asked]: "The answer comes at",
    [Kind.told]: "The client asked at",
  };
  return `${words[run.kind[event]]} ${run.time(run.other[event])} ms.`;
}
