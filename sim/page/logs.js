// What stands below the lanes, on the same time axis: how far the log of each replica was written,
// synced, committed and applied; how far the members of a group were; and, for a history without
// replicas, where clients saw records.

const rowHeight = 44;
const seenHeight = 240;
const seenStep = 18;
const mostPlaces = 30;

function drawLogs(d) {
  if (!d.run.recorded) drawSeen(d);
  for (const nodes of [true, false]) {
    const hosts = d.lanes.filter((host) => host.node === nodes && (hasLog(d, host) || d.blamed(host)));
    if (!hosts.length) continue;
    const focus = nodes ? d.view.entry : d.view.offset;
    const range = logRange(d, hosts, focus);
    drawLegend(d, nodes);
    for (const host of hosts) drawLog(d, host, range, focus);
    d.height += 14;
  }
}

// rowName is the name to the left of a lane or row. A long name is squeezed to fit.
function rowName(text, y, style) {
  const x = left - 12;
  if (text.length > 22) text = "…" + text.slice(-11); // topics with a long prefix differ at their ends
  const fit = textWidth(text, 13, true) > x ? { textLength: x, lengthAdjust: "spacingAndGlyphs" } : {};
  return svg("text", { class: `name ${style}`, x, y, "text-anchor": "end", ...fit }, text);
}

function hasLog(d, host) {
  const { run, view } = d;
  const changes = host.replicas.get(view.partition) ?? [];
  if (!host.node && !d.roles(host).some((role) => d.span(role.from, role.to))) return false;
  return changes.some((event) => run.state[event] >= 0 && run.states.written[run.state[event]]);
}

function drawLegend(d, nodes) {
  const place = d.run.texts[d.view.partition];
  const y = d.height + 12;
  const title = nodes ? `log of ${place} on each node, in entries` : `members' work in ${place}, in offsets`;
  d.root.append(svg("text", { class: "title", x: 0, y }, title));
  let x = Math.max(textWidth(title, 13) + 36, left + 250);
  for (const end of ends) {
    if (!nodes && end === "synced") continue;
    const name = nodes ? end : memberWords[end];
    const area = end === "synced" || end === "applied";
    d.root.append(
      area
        ? svg("rect", { class: end, x, y: y - 9, width: 18, height: 10 })
        : svg("path", { class: end, d: `M${x} ${y - 4}h18` }),
    );
    d.root.append(svg("text", { x: x + 24, y }, name));
    x += textWidth(name, 11) + 44;
  }
  d.height += 22;
}

// inDetail tells whether a view is about one record, so that only the logs around it matter.
function inDetail(view) {
  return view.scope === "story" || view.scope === "record";
}

// logRange is the part of the logs that is drawn: around the entry concerned, or what is in sight.
function logRange(d, hosts, focus) {
  if (focus > 0 && inDetail(d.view)) return { low: Math.max(focus - 4, 0), high: focus + 3 };
  const { run, view } = d;
  const s = run.states;
  let low = Infinity;
  let high = 0;
  for (const host of hosts) {
    const changes = host.replicas.get(view.partition) ?? [];
    for (
      let i = Math.max(run.before(changes, d.visible[0] ?? 0), 0);
      i < changes.length && run.at[changes[i]] <= view.to;
      i++
    ) {
      const state = run.state[changes[i]];
      if (state < 0) continue;
      low = Math.min(low, s.applied[state]);
      high = Math.max(high, s.written[state], s.committed[state]);
    }
  }
  return { low: Math.max(Math.min(low, high) - 1, 0), high: high + 1 };
}

function drawLog(d, host, { low, high }, focus) {
  const top = d.height;
  const bottom = top + rowHeight - 8;
  const end = d.width - right + 8;
  const y = (value) =>
    Math.round(bottom - ((Math.min(Math.max(value, low), high) - low) / (high - low)) * (bottom - top));
  const steps = logSteps(d, host, y, bottom);
  if (!steps.written && !d.blamed(host)) return;
  if (!steps.written) d.root.append(svg("text", { x: left + 4, y: bottom - 8 }, "no log is open in this time"));
  d.root.append(rowName(host.name, bottom - 8, d.blamed(host) ? "blamed" : ""));
  for (const name of ["synced", "applied", "written", "committed"]) {
    if (host.node || name !== "synced") d.root.append(svg("path", { class: name, d: steps[name] }));
  }
  d.root.append(svg("line", { class: "lane", x1: left, x2: end, y1: bottom, y2: bottom }));
  if (focus > low && focus <= high) {
    d.root.append(svg("line", { class: "entry", x1: left, x2: end, y1: y(focus), y2: y(focus) }));
    d.root.append(svg("text", { class: "focus", x: end + 2, y: y(focus) + 3 }, focus));
  }
  d.height += rowHeight;
}

// logSteps draws each end of a log as steps. The steps break off while the process does not run.
function logSteps(d, host, y, bottom) {
  const { run, view } = d;
  const steps = { written: "", synced: "", committed: "", applied: "" };
  const changes = host.replicas.get(view.partition) ?? [];
  const areas = ["synced", "applied"];
  const close = () => {
    for (const end of areas) steps[end] += `V${bottom}z`;
  };
  let i = 0;
  let open = false;
  while (i + 1 < changes.length && run.at[changes[i + 1]] <= view.from) i++;
  for (; i < changes.length && run.at[changes[i]] <= view.to; i++) {
    const state = run.state[changes[i]];
    if (state < 0 && open) {
      close();
      open = false;
    }
    const at = d.span(run.at[changes[i]], i + 1 < changes.length ? run.at[changes[i + 1]] : run.end);
    if (state < 0 || !at) continue;
    for (const end of ends) {
      const value = y(run.states[end][state]);
      if (!open) steps[end] += `M${at.x} ${areas.includes(end) ? bottom : value}`;
      steps[end] += `V${value}H${at.x + at.width}`;
    }
    open = true;
  }
  if (open) close();
  return steps;
}

// drawSeen shows the records of a history where clients saw them: a bar for those that were produced,
// until the answer came, and a point or an upright line for those that were read.
function drawSeen(d) {
  const seen = recordsSeen(d);
  if (!seen.length) return;
  const title = `records of ${d.run.texts[d.view.partition]} as clients saw them, by offset`;
  d.root.append(svg("text", { class: "title", x: 0, y: d.height + 12 }, title));
  d.height += 32;
  const places = inDetail(d.view) ? seen.flatMap((s) => s.mine) : [];
  if (places.length) drawPlaces(d, seen, places);
  else drawAll(d, seen);
  d.height += 26;
}

// drawPlaces draws the offsets where the record was seen and those beside them, however far apart they are.
function drawPlaces(d, seen, places) {
  const near = new Set(places.flatMap((offset) => [offset - 1, offset, offset + 1]));
  const rows = [...near].filter((offset) => offset >= 0).sort((a, b) => b - a);
  rows.slice(0, mostPlaces).forEach((offset, i) => {
    if (i) d.height += rows[i - 1] === offset + 1 ? seenStep : 2 * seenStep;
    drawOffset(d, offset, d.height);
    if (offset === d.run.story.offset) drawMissing(d, seen, offset);
    for (const s of seen) {
      if (offset < s.first || offset > s.last) continue;
      drawRecords(d, s.event, d.height, d.height, seenStep, s.mine.includes(offset) ? " way" : "");
      nameRecord(d, s, offset, d.height);
    }
  });
}

// drawMissing puts a cross where the wrong answer should have had a lost record.
function drawMissing(d, seen, offset) {
  if (!["lost-write", "unseen", "stale-read"].includes(d.run.story.name) || !d.visible.includes(d.wrong)) return;
  if (seen.some((s) => s.event === d.wrong && s.first <= offset && offset <= s.last)) return;
  const x = d.x(d.run.at[d.wrong]);
  d.root.append(svg("path", { class: "cross", d: `M${x - 4} ${d.height - 4}l8 8m0-8l-8 8` }));
  d.root.append(svg("text", { class: "halo wrong-text", x: x - 10, y: d.height + 4, "text-anchor": "end" }, "missing"));
}

// drawAll draws all offsets in sight to scale.
function drawAll(d, seen) {
  const low = seen.reduce((least, s) => Math.min(least, s.first), Infinity);
  const high = seen.reduce((most, s) => Math.max(most, s.last), 0);
  const step = Math.min(seenStep, seenHeight / (high - low + 1));
  const top = d.height;
  const y = (offset) => top + (high - offset) * step;
  for (let offset = low; offset <= high; offset += Math.ceil(14 / step)) drawOffset(d, offset, y(offset));
  for (const s of seen) {
    drawRecords(d, s.event, y(s.first), y(s.last), step, "");
    for (const offset of s.mine) drawRecords(d, s.event, y(offset), y(offset), step, " way");
    for (let offset = s.first; step >= 12 && offset <= s.last; offset++) nameRecord(d, s, offset, y(offset));
  }
  d.height = y(low);
}

function drawOffset(d, offset, y) {
  d.root.append(svg("text", { x: left - 12, y: y + 4, "text-anchor": "end" }, offset));
  d.root.append(svg("line", { class: "lane", x1: left, x2: d.width - right + 8, y1: y, y2: y }));
}

// recordsSeen are the answers in sight with records of the partition, and where in them the view's
// record is.
function recordsSeen(d) {
  const { run, view } = d;
  const p = run.parts;
  const seen = [];
  for (const event of d.crowded ? [] : d.visible) {
    if (run.kind[event] !== Kind.told) continue;
    run.some(event, (part) => {
      const first = p.offset[part];
      const count = run.count(part);
      if (p.partition[part] !== view.partition || first < 0 || !count) return false;
      const mine = [];
      for (let i = 0; view.record && run.partHas(part, view.record) && i < count; i++) {
        if (run.recordAt(part, first + i) === view.record) mine.push(first + i);
      }
      seen.push({ event, part, first, last: first + count - 1, mine });
      return false; // a fetch with a gap has several parts
    });
  }
  return seen;
}

function drawRecords(d, event, bottom, top, step, style) {
  const { run } = d;
  const x = d.x(run.at[event]);
  const asked = run.other[event];
  const thick = Math.max(Math.min(4, step * 0.6), 1);
  d.marks.push({ x, y: bottom, event });
  if (run.flags[event] & Flag.produce && asked >= 0) {
    const begun = Math.max(d.x(run.at[asked]), left);
    d.root.append(
      svg("rect", {
        class: `seen${style}`,
        x: begun,
        width: Math.max(x - begun, 1),
        y: top - thick / 2,
        height: bottom - top + thick,
      }),
    );
  } else {
    d.root.append(
      svg("rect", { class: `seen${style}`, x: x - 2.5, width: 5, y: top - 2.5, height: bottom - top + 5, rx: 2.5 }),
    );
  }
}

function nameRecord(d, { event, part }, offset, y) {
  const { run, view } = d;
  const record = run.recordAt(part, offset);
  const name = run.records[record];
  const width = textWidth(name, 11);
  let x = d.x(run.at[event]) + 6;
  if (x + width > d.width) x -= width + 12;
  if (!d.free(x, y - 5, width, 10)) return;
  d.root.append(svg("text", { class: record === view.record ? "halo way-text" : "halo", x, y: y + 4 }, name));
}
