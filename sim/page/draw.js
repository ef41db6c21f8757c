// The diagram: a lane for each host, and messages as arrows between them.

const left = 100;
const right = 24;
const laneHeights = { node: 54, client: 42, idle: 22 };
const mostIdle = 16; // with more lanes, those of clients that do nothing are left out
const mostEvents = 1200; // more than these in sight are drawn as ticks

function svg(tag, attributes = {}, text) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const name in attributes) element.setAttribute(name, attributes[name]);
  if (text !== undefined) element.textContent = text;
  return element;
}

const pen = document.createElement("canvas").getContext("2d");
const family = getComputedStyle(document.body).fontFamily;
function textWidth(text, size, bold) {
  pen.font = `${bold ? 600 : 400} ${size}px ${family}`;
  return pen.measureText(text).width;
}

class Drawing {
  constructor(run, view, { events, hosts, scale }, width) {
    Object.assign(this, { run, view, hosts, scale, width });
    this.from = scale.place(view.from);
    this.unit = (width - left - right) / Math.max(scale.place(view.to) - this.from, 1e-9);
    this.visible = events.filter((event) => run.at[event] >= view.from && run.at[event] <= view.to);
    this.crowded = this.visible.length > mostEvents;
    this.boxes = []; // where labels stand
    this.marks = []; // where events stand, for clicks
    this.wrong = (run.story.lines ?? []).find((line) => line.wrong)?.event ?? -1;
    this.root = svg("svg", { role: "img", "aria-label": "messages between clients and nodes" });
    this.root.append(patterns(), this.clip());
    for (const layer of ["bands", "arrows", "points", "labels"]) this.root.append((this[layer] = svg("g")));
    this.arrows.setAttribute("clip-path", "url(#inside)");
    this.draw();
  }

  x(time) {
    return left + (this.scale.place(time) - this.from) * this.unit;
  }

  // clip keeps arrows that begin or end out of sight from the names of the lanes.
  clip() {
    const clip = svg("clipPath", { id: "inside" });
    clip.append(svg("rect", { x: left - 4, y: 0, width: this.width - left + 4, height: 1e5 }));
    return clip;
  }

  // span gives the visible part of a time as x and width, or null.
  span(from, to) {
    const a = Math.max(this.x(from), left);
    const b = Math.min(this.x(to), this.width - right + 8);
    return b > a ? { x: a, width: b - a } : null;
  }

  draw() {
    this.placeLanes();
    for (const host of this.lanes) this.drawLane(host);
    this.drawFaults();
    this.drawPoints();
    this.drawOperations();
    this.drawMessages();
    this.drawTimes();
    if (this.view.scope === "overview") drawLeaders(this);
    else drawLogs(this);
    this.drawCursor();
    this.root.setAttribute("viewBox", `0 0 ${this.width} ${this.height}`);
  }

  placeLanes() {
    const { run, view } = this;
    const busy = view.scope === "overview" ? this.hosts : hostsOf(run, this.visible);
    this.lanes = [...run.hosts.values()].filter(
      (host) => this.hosts.has(host.number) || this.blamed(host) || (host.node && host.replicas.has(view.partition)),
    );
    // Histories have a lane for each of hundreds of processes.
    if (this.lanes.length > mostIdle) this.lanes = this.lanes.filter((host) => host.node || busy.has(host.number));
    this.lanes.sort((a, b) => a.node - b.node || a.name.localeCompare(b.name, "en", { numeric: true }));
    this.y = new Map();
    let y = 12;
    if (this.crowded) {
      const text = `${this.visible.length} events; zoom in to see the messages`;
      this.root.append(svg("text", { x: this.width - right, y, "text-anchor": "end" }, text));
      y += 12;
    }
    if (run.faults.some((fault) => !fault.host && (this.faultSpan(fault) || this.strikes(fault)))) {
      this.y.set(0, y + 4);
      this.root.append(svg("text", { x: left - 12, y: y + 8, "text-anchor": "end" }, "cluster"));
      y += 22;
    }
    this.lanes.forEach((host, i) => {
      if (i && host.node && !this.lanes[i - 1].node) y += 14;
      const idle = !busy.has(host.number) && !this.roles(host).some((role) => this.span(role.from, role.to));
      const height = laneHeights[idle || (!host.node && this.lanes.length > mostIdle) ? "idle" : host.node ? "node" : "client"];
      this.y.set(host.number, y + height / 2);
      y += height;
    });
    this.height = y;
  }

  // blamed tells whether the failure is about a host's replica of the partition in sight.
  blamed(host) {
    const { story, texts } = this.run;
    return story.partition === texts[this.view.partition] && (story.replicas ?? []).includes(host.name);
  }

  drawLane(host) {
    const { run, view } = this;
    const y = this.y.get(host.number);
    const off = view.lanes.size && !view.lanes.has(host.number);
    const kafka = run.kafka.get(host.name);
    const name = rowName(host.name + (kafka ? " (Kafka)" : ""), y + 4, off ? "off" : this.blamed(host) ? "blamed" : "");
    name.dataset.lane = host.number;
    name.append(svg("title", {}, (kafka ? `speaks ${kafka}; ` : "") + "show only what touches this lane"));
    this.bands.append(name, svg("line", { class: "lane", x1: left, x2: this.width - right + 8, y1: y, y2: y }));
    for (const { from, to, state } of this.roles(host)) {
      const at = this.span(from, to);
      if (!at) continue;
      const term = run.states.term[state];
      this.bands.append(svg("rect", { class: term % 2 ? "odd" : "even", y: y - 10, height: 20, ...at }));
      const place = run.texts[view.partition];
      const leads = [`leads ${place}, term ${term}`, `leads, term ${term}`, `term ${term}`];
      this.bandText(at, y - 13, host.node ? leads : [`owns ${place}`, "owns"], "band-text halo");
    }
    host.process.forEach((event, i) => {
      if (run.kind[event] !== Kind.stopped) return;
      const next = host.process[i + 1];
      const at = this.span(run.at[event], next === undefined ? run.end : run.at[next]);
      if (!at || at.width < 1) return;
      this.bands.append(svg("rect", { class: "cover", y: y - 10, height: 20, ...at }));
      this.bands.append(svg("rect", { class: "down", y: y - 10, height: 20, ...at }));
      this.bandText({ x: at.x + 6, width: at.width - 6 }, y + 4, ["not running", "down"], "halo");
    });
  }

  // roles are the times in which a node led the partition, or a member owned it.
  roles(host, partition = this.view.partition) {
    const { run } = this;
    const spans = [];
    let open = null;
    for (const event of host.replicas.get(partition) ?? []) {
      const state = run.state[event];
      const role = state < 0 ? "" : run.texts[run.states.role[state]];
      const holds = role === "leader" || role === "owner";
      if (open && (!holds || run.states.term[state] !== run.states.term[open.state])) {
        open.to = run.at[event];
        open = null;
      }
      if (holds && !open) spans.push((open = { from: run.at[event], to: run.end, state, event }));
    }
    return spans;
  }

  // bandText writes the longest of some texts that fits into a band, if any does.
  bandText(at, y, texts, style, size = 11) {
    for (const text of texts) {
      const width = textWidth(text, size);
      if (width + 8 < at.width && at.x + 4 + width < this.width && this.free(at.x + 4, y - size, width, size + 2)) {
        this.labels.append(svg("text", { class: style, x: at.x + 4, y }, text));
        return;
      }
    }
  }

  // free takes a place for a label, unless another label stands there.
  free(x, y, width, height) {
    const meets = (b) => x < b.x + b.width + 4 && b.x < x + width + 4 && y < b.y + b.height && b.y < y + height;
    if (this.boxes.some(meets)) return false;
    this.boxes.push({ x, y, width, height });
    return true;
  }

  faultSpan(fault) {
    return fault.to === fault.from ? null : this.span(fault.from, fault.to < 0 ? this.run.end : fault.to);
  }

  // strikes tells whether a fault without a length is in sight.
  strikes(fault) {
    return fault.to === fault.from && fault.from >= this.view.from && fault.from <= this.view.to;
  }

  // drawFaults shades the times of faults. Where several hit a lane, one strip names them all.
  drawFaults() {
    const lanes = new Map();
    for (const fault of this.run.faults) {
      if (this.strikes(fault) && this.y.has(fault.host)) {
        const x = this.x(fault.from);
        const y = this.y.get(fault.host) + (fault.host ? 12 : -5);
        const strike = this.bands.appendChild(svg("rect", { class: "strike", x: x - 1, y: y - 2, width: 3, height: 8 }));
        strike.append(svg("title", {}, this.run.texts[fault.text]));
        this.bandText({ x: x - 2, width: Infinity }, y + 15, [this.run.texts[fault.text]], "fault-text halo", 10);
        continue;
      }
      const at = this.faultSpan(fault);
      if (!at || !this.y.has(fault.host)) continue;
      if (!lanes.has(fault.host)) lanes.set(fault.host, []);
      lanes.get(fault.host).push({ name: this.run.texts[fault.text], from: at.x, to: at.x + at.width });
    }
    for (const [host, faults] of lanes) {
      const y = this.y.get(host) + (host ? 12 : -5);
      const edges = [...new Set(faults.flatMap((f) => [f.from, f.to]))].sort((a, b) => a - b);
      for (let i = 0; i + 1 < edges.length; i++) {
        const names = [...new Set(faults.filter((f) => f.from <= edges[i] && f.to >= edges[i + 1]).map((f) => f.name))];
        if (!names.length) continue;
        const at = { x: edges[i], width: edges[i + 1] - edges[i] };
        const strip = svg("rect", { class: "fault", y, height: 5, ...at });
        strip.append(svg("title", {}, names.join(", ")));
        this.bands.append(strip);
        this.bandText(at, y + 15, [names.join(", ")], "fault-text halo", 10);
      }
      // Faults that others have cut into short pieces are named where there is space left.
      for (const f of faults) {
        this.bandText({ x: f.from, width: Math.max(f.to - f.from, 90) }, y + 15, [f.name], "fault-text halo", 10);
      }
    }
  }

  // drawOperations draws what clients asked for as bars until the answer.
  drawOperations() {
    const { run } = this;
    const drawn = new Set();
    for (const event of this.crowded ? [] : this.visible) {
      const kind = run.kind[event];
      const asked = kind === Kind.asked ? event : kind === Kind.told ? run.other[event] : -1;
      if (asked < 0 || drawn.has(asked)) continue;
      drawn.add(asked);
      const told = run.other[asked];
      const y = this.y.get(run.host[asked]);
      const at = this.span(run.at[asked], told < 0 ? run.end : run.at[told]);
      if (!at) continue;
      const last = told < 0 ? asked : told;
      const text = run.texts[run.text[last]];
      const bar = svg("rect", {
        class: `operation${run.flags[last] & Flag.failed || told < 0 ? " open" : ""}`,
        y: y - 4,
        height: 8,
        rx: 2,
        ...at,
      });
      bar.append(svg("title", {}, run.texts[run.text[asked]] + (told < 0 ? ", without an answer" : `; ${text}`)));
      this.bands.append(bar);
      const brief = run.texts[run.brief[last]];
      this.bandText({ x: at.x - 4, width: Math.max(at.width, 150) }, y - 8, told < 0 ? [brief] : [text, brief], "halo");
    }
  }

  drawMessages() {
    const { run } = this;
    if (this.crowded && !this.view.record && this.wrong < 0) return; // none has a style
    const arrows = [];
    for (const event of this.visible) {
      const kind = run.kind[event];
      if (kind === Kind.sent) arrows.push([event, run.other[event]]);
      else if (kind === Kind.arrived && run.other[event] >= 0) {
        const sent = run.other[event];
        if (run.at[sent] < this.view.from || run.other[sent] !== event) arrows.push([sent, event]);
      }
    }
    const drawn = arrows.map(([sent, arrived]) => ({ sent, arrived, style: this.styleOf(sent, arrived) }));
    const chosen = this.crowded ? drawn.filter((a) => a.style).slice(0, mostEvents) : drawn;
    chosen.sort((a, b) => a.style.length - b.style.length); // the way of the record lies on top
    for (const arrow of chosen) this.drawArrow(arrow);
    for (const arrow of chosen.reverse()) this.labelArrow(arrow);
  }

  styleOf(sent, arrived) {
    if (this.wrong >= 0 && (this.wrong === sent || this.wrong === arrived || this.ofWrong(sent))) return "wrong";
    return this.view.record && this.run.some(sent, (i) => this.run.partHas(i, this.view.record)) ? "way" : "";
  }

  // ofWrong tells whether a message belongs to the operation that ended wrong.
  ofWrong(sent) {
    const { run, view, wrong } = this;
    const client = run.host[wrong];
    return (
      run.kind[wrong] === Kind.told &&
      run.other[wrong] >= 0 &&
      sent > run.other[wrong] &&
      sent < wrong &&
      (run.host[sent] === client || run.peer[sent] === client) &&
      run.some(sent, (i) => run.parts.partition[i] === view.partition)
    );
  }

  drawArrow(arrow) {
    const { run } = this;
    const { sent, arrived, style } = arrow;
    const from = this.y.get(run.host[sent]);
    const to = this.y.get(run.peer[sent]);
    if (from === undefined || to === undefined) return;
    const lost = arrived < 0;
    const down = Math.sign(to - from);
    const x1 = this.x(run.at[sent]);
    const x2 = lost ? x1 + 16 : this.x(run.at[arrived]);
    const y1 = from + 4 * down;
    const y2 = lost ? from + 24 * down : to - 5 * down;
    const line = svg("line", { class: `arrow ${style}${lost ? " lost" : ""}`, x1, y1, x2, y2 });
    line.append(this.hint(sent, run.lost(sent) ? " (lost)" : ""));
    this.arrows.append(line);
    if (run.lost(sent)) this.arrows.append(svg("path", { class: "cross", d: `M${x2 - 4} ${y2 - 4}l8 8m0-8l-8 8` }));
    Object.assign(arrow, { x1, y1, x2, y2 });
    this.marks.push({ x: (x1 + x2) / 2, y: (y1 + y2) / 2, event: sent });
  }

  labelArrow({ sent, style, x1, y1, x2, y2 }) {
    if (x1 === undefined || (this.crowded && !style)) return;
    const text = this.label(sent);
    const width = textWidth(text, 11, style === "wrong");
    if (!text) return;
    for (const part of [0.5, 0.35, 0.65, 0.2, 0.8]) {
      const x = x1 + (x2 - x1) * part + 6;
      const y = y1 + (y2 - y1) * part + 4;
      if (x < left || x + width > this.width || !this.free(x, y - 10, width, 13)) continue;
      this.labels.append(svg("text", { class: `halo ${style && style + "-text"}`, x, y }, text));
      return;
    }
  }

  // label says in a few words what a message is about.
  label(sent) {
    const { run, view } = this;
    const p = run.parts;
    let text = "";
    run.some(sent, (i) => {
      const mine = view.record && run.partHas(i, view.record);
      if (!mine && p.partition[i] !== view.partition) return false;
      const there = view.offset >= 0 && run.recordAt(i, view.offset);
      const record = run.records[mine ? view.record : there || 0];
      if (run.flags[sent] & Flag.produce && p.offset[i] >= 0)
        text = `${record ? record + " " : ""}at offset ${mine || there ? view.offset : p.offset[i]}`;
      else if (record && !p.first[i]) text = record;
      else if (p.first[i])
        text = p.last[i] > p.first[i] ? `entries ${p.first[i]} to ${p.last[i]}` : `entry ${p.first[i]}`;
      else text = run.texts[p.text[i]];
      return true;
    });
    text ||= run.texts[run.text[sent]];
    return text.length > 36 ? text.slice(0, 35) + "…" : text;
  }

  // drawPoints marks what happened on a lane. Of one moment only what says most is drawn.
  drawPoints() {
    const { run } = this;
    const worth = { [Kind.synced]: 4, [Kind.changed]: 3, [Kind.wrote]: 2, [Kind.noted]: 2 };
    const best = new Map();
    for (const event of this.visible) {
      const y = this.y.get(run.host[event]);
      if (y === undefined) continue;
      const x = this.x(run.at[event]);
      const place = Math.round(x / (this.crowded ? 3 : 1)) + y * 1e4;
      const other = best.get(place);
      if (
        event === this.wrong ||
        !other ||
        (other.event !== this.wrong && (worth[run.kind[event]] ?? 1) > (worth[run.kind[other.event]] ?? 1))
      ) {
        best.set(place, { x, y, event });
      }
    }
    let ticks = "";
    for (const { x, y, event } of best.values()) {
      this.marks.push({ x, y, event });
      if (this.crowded && event !== this.wrong) {
        ticks += `M${x.toFixed(1)} ${y - 4}v8`;
        continue;
      }
      this.boxes.push({ x: x - 4, y: y - 4, width: 8, height: 8 });
      this.drawPoint(x, y, event);
    }
    this.points.append(svg("path", { class: "tick", d: ticks || "M0 0" }));
  }

  drawPoint(x, y, event) {
    const { run } = this;
    const kind = run.kind[event];
    const wrong = event === this.wrong ? " wrong" : "";
    let point;
    if (wrong) {
      point = svg("circle", { class: "dot wrong", cx: x, cy: y, r: 6 });
      this.wrongText(x, y);
    } else if (kind === Kind.synced)
      point = svg("rect", { class: "dot full", x: x - 3, y: y - 3, width: 6, height: 6 });
    else if (kind === Kind.wrote) point = svg("rect", { class: "dot", x: x - 3, y: y - 3, width: 6, height: 6 });
    else if (kind === Kind.changed)
      point = svg("path", { class: "dot", d: `M${x} ${y - 4.5}l4.5 4.5l-4.5 4.5l-4.5-4.5z` });
    else point = svg("circle", { class: "dot", cx: x, cy: y, r: 2.5 });
    point.append(this.hint(event, ""));
    this.points.append(point);
  }

  // hint is what a browser shows where the pointer rests.
  hint(event, more) {
    const { run } = this;
    return svg("title", {}, `${run.time(event)} ms: ${run.texts[run.host[event]]} ${run.say(event)}${more}`);
  }

  wrongText(x, y) {
    const text = "the wrong step";
    const width = textWidth(text, 11, true);
    for (const [dx, dy] of [
      [10, -10],
      [10, 18],
      [-width - 10, -10],
      [-width - 10, 18],
    ]) {
      if (x + dx < left || x + dx + width > this.width || !this.free(x + dx, y + dy - 10, width, 13)) continue;
      this.labels.append(svg("text", { class: "halo wrong-text", x: x + dx, y: y + dy }, text));
      return;
    }
  }

  // drawTimes writes milliseconds below the lanes, with as many digits as their distance needs.
  drawTimes() {
    const y = this.height + 18;
    let free = left - 20; // where the next label may begin
    let next = free;
    let last = -Infinity;
    this.root.append(svg("text", { x: left - 12, y, "text-anchor": "end" }, "ms"));
    for (const time of this.ticks()) {
      const x = this.x(time);
      if (x < next) continue;
      const text = roundTime(time / 1000, (time - last) / 1000);
      const width = textWidth(text, 11);
      next = free + width / 2;
      if (x < next || x + width / 2 > this.width) continue;
      this.root.append(svg("line", { class: "tick", x1: x, x2: x, y1: y - 16, y2: y - 11 }));
      this.root.append(svg("text", { x, y, "text-anchor": "middle" }, text));
      next = free = x + width / 2 + 10;
      last = time;
    }
    this.height += 38;
  }

  ticks() {
    if (this.view.axis === "events") return this.visible.map((event) => this.run.at[event]);
    const { from, to } = this.view;
    return multiples(roundStep(Math.max((to - from) / 10, 1)), from, to);
  }

  drawCursor() {
    const { run, view } = this;
    if (view.event < 0 || run.at[view.event] < view.from || run.at[view.event] > view.to) return;
    const x = this.x(run.at[view.event]);
    const y = this.y.get(run.host[view.event]);
    this.root.append(svg("line", { class: "cursor", x1: x, x2: x, y1: 4, y2: this.height - 8 }));
    if (y !== undefined) this.root.append(svg("circle", { class: "ring", cx: x, cy: y, r: 9 }));
  }
}

// roundStep rounds up to 1, 2 or 5 times a power of ten.
function roundStep(rough) {
  const power = 10 ** Math.floor(Math.log10(rough));
  return power * [1, 2, 5, 10].find((n) => n * power >= rough);
}

function multiples(step, from, to) {
  const all = [];
  for (let n = Math.ceil(from / step) * step; n <= to; n += step) all.push(n);
  return all;
}

// roundTime rounds a time by at most a tenth of its distance to the one before.
function roundTime(millis, distance) {
  let digits = 0;
  while (digits < 3 && Math.abs(millis.toFixed(digits) - millis) > distance / 10) digits++;
  return millis.toFixed(digits);
}

function patterns() {
  const defs = svg("defs");
  for (const [id, colour, angle] of [
    ["down", "--down", 45],
    ["fault", "--fault", -45],
  ]) {
    const pattern = svg("pattern", {
      id,
      width: 5,
      height: 5,
      patternUnits: "userSpaceOnUse",
      patternTransform: `rotate(${angle})`,
    });
    pattern.append(svg("line", { x1: 0, y1: 0, x2: 0, y2: 5, style: `stroke:var(${colour});stroke-width:2` }));
    defs.append(pattern);
  }
  for (const [id, colour] of [
    ["head", "--arrow"],
    ["way-head", "--way"],
    ["wrong-head", "--wrong"],
  ]) {
    const marker = svg("marker", {
      id,
      viewBox: "0 0 8 8",
      refX: 7,
      refY: 4,
      markerWidth: 7,
      markerHeight: 7,
      markerUnits: "userSpaceOnUse",
      orient: "auto",
    });
    marker.append(svg("path", { d: "M0 0L8 4L0 8z", style: `fill:var(${colour})` }));
    defs.append(marker);
  }
  return defs;
}
