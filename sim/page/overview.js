// The overview of a whole run: its faults on the lanes, and below them who led each partition.

const leaderHeight = 20;
const mostLeaderRows = 48;

// hasOverview tells whether a run has a fault or a leader. A history may note neither.
function hasOverview(run) {
  return run.faults.length > 0 || run.numbers.has("leader");
}

// overviewTest passes the starts and stops of nodes, and the elections in the chosen partition.
function overviewTest(run, view) {
  const s = run.states;
  let term = -1;
  return (event) => {
    if (!run.hosts.get(run.host[event])?.node) return false;
    const state = run.state[event];
    if (state < 0) return run.kind[event] === Kind.started || run.kind[event] === Kind.stopped;
    if (s.partition[state] !== view.partition || run.texts[s.role[state]] !== "leader" || s.term[state] <= term) return false;
    term = s.term[state];
    return true;
  };
}

// drawLeaders draws a row for each partition, with a band for each leader. A gap has no leader.
function drawLeaders(d) {
  const { run } = d;
  const rows = new Map();
  for (const host of [...run.hosts.values()].filter((host) => host.node)) {
    for (const partition of host.replicas.keys()) {
      const reigns = d.roles(host, partition).map((role) => ({ ...role, host }));
      rows.set(partition, [...(rows.get(partition) ?? []), ...reigns.filter((r) => d.span(r.from, r.to))]);
    }
  }
  const partitions = [...rows.keys()].filter((partition) => rows.get(partition).length);
  if (!partitions.length) return;
  const internal = (partition) => run.texts[partition].startsWith("__");
  partitions.sort((a, b) => internal(a) - internal(b) || run.texts[a].localeCompare(run.texts[b], "en", { numeric: true }));
  const more = partitions.splice(mostLeaderRows).length;
  const title = `leaders by partition${more ? ` (${more} more are not shown)` : ""}; a click on one shows its election`;
  d.root.append(svg("text", { class: "title", x: 0, y: d.height + 4 }, title));
  d.height += 14;
  for (const partition of partitions) {
    d.root.append(rowName(run.texts[partition], d.height + 13, partition === d.view.partition ? "" : "off"));
    // A deposed leader may not know it yet, so the later one is drawn on top.
    for (const reign of rows.get(partition).sort((a, b) => a.from - b.from)) drawReign(d, partition, reign);
    d.height += leaderHeight;
  }
  d.height += 10;
}

function drawReign(d, partition, { host, from, to, state, event }) {
  const at = d.span(from, to);
  const term = d.run.states.term[state];
  const band = svg("rect", { class: `reign ${term % 2 ? "odd" : "even"}`, y: d.height, height: leaderHeight - 2, ...at });
  Object.assign(band.dataset, { partition, event });
  band.append(svg("title", {}, `${host.name} leads in term ${term}, from ${clock(from)} to ${clock(to)} ms`));
  d.bands.append(band);
  d.bandText(at, d.height + 13, [host.name], "band-text");
}
