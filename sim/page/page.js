// The page around the diagram: the story, the controls, the moment below, and the keys.

const $ = (id) => document.getElementById(id);

function make(tag, properties = {}, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

class Page {
  constructor(run) {
    this.run = run;
    const story = run.story;
    const number = (text) => run.numbers.get(text) ?? 0;
    this.start = {
      partition: number(story.partition) || this.partitions()[0] || 0,
      offset: story.offset,
      record: story.record ? Math.max(run.records.indexOf(story.record), 0) : 0,
    };
    this.view = {
      ...this.start,
      scope: "",
      axis: "events",
      lanes: new Set(),
      event: -1,
      from: 0,
      to: 0,
      entry: 0,
    };
    this.wrong = story.lines?.find((line) => line.wrong)?.event ?? -1;
    this.tell();
    this.plot();
    this.listen();
    this.restore();
    if (run.application) this.showApplication();
  }

  // showApplication puts a user's program first. The diagram is folded away, and follows the chosen step.
  showApplication() {
    const { run } = this;
    document.body.classList.add("of-application");
    Object.assign($("cluster"), { open: false, hidden: !run.recorded, ontoggle: () => this.draw() });
    this.application = new ApplicationView(run.application, (time) => {
      const event = this.selection.events.findLast((e) => run.at[e] <= time);
      this.show({ event: event ?? -1 });
    });
  }

  firstScope() {
    if (!this.run.story.name && hasOverview(this.run)) return "overview";
    if (this.run.story.lines?.filter((line) => line.event >= 0).length > (this.run.recorded ? 1 : 0)) return "story";
    if (this.run.recorded && (this.start.record || this.start.offset >= 0)) return "record";
    return this.start.partition ? "partition" : "all";
  }

  // partitions are the partitions with replicas or records, those with most to see first.
  partitions() {
    const { run } = this;
    const seen = new Map();
    for (const column of [run.states.partition ?? [], run.parts.partition ?? []]) {
      for (const partition of column) if (partition) seen.set(partition, (seen.get(partition) ?? 0) + 1);
    }
    const own = (n) => run.texts[n].startsWith("__") || run.texts[n] === "meta"; // the broker's own
    return [...seen.keys()].sort((a, b) => own(a) - own(b) || seen.get(b) - seen.get(a));
  }

  tell() {
    const { run } = this;
    const story = run.story;
    document.title = `Reprise: ${story.name || story.verdict || "a history"}`;
    $("headline").replaceChildren(...(story.name ? [make("b", {}, story.name), " · "] : []), story.headline);
    $("detail").textContent = [story.detail, story.legend].filter(Boolean).join(". ");
    if (story.caveat) $("detail").prepend(make("b", {}, story.caveat), " ");
    $("facts").textContent = [
      ...(story.facts ?? []),
      ...(story.lookAt && !story.cause ? [`look at: ${story.lookAt}`] : []),
      ...(run.omitted ? [`${run.omitted} later events are left out`] : []),
    ].join(" · ");
    this.tellLines("faults", story.faultsTitle, story.faults);
    this.tellLines("lines", story.lines ? "What led there:" : "", story.lines);
    $("losses").textContent = story.lossLines?.join("\n");
    $("window").textContent = run.window;
    $("also").textContent = story.also;
    if (story.cause) $("next").append(make("p", {}, make("b", {}, run.application ? "Cause: " : "Usual cause: "), story.cause));
    if (story.fix) $("next").append(make("p", {}, make("b", {}, "Fix: "), story.fix));
    if (story.code) $("next").append("call stack, the innermost first", make("pre", {}, story.code.join("\n")));
    this.tellFindings();
    this.tellPromises();
    for (const command of story.commands ?? []) $("next").append(command.for, copyable(command.line));
    const link = (text, type) => URL.createObjectURL(new Blob([text], { type }));
    if (run.plan) {
      const href = link(run.plan, "application/json");
      $("next").append(make("a", { download: "run.plan.json", href }, "save the plan of this run"));
    }
    if (run.picture) {
      const href = link(run.picture, "text/html");
      $("next").append(make("a", { target: "_blank", href }, "the order that porcupine finds"));
    }
    for (const partition of this.partitions()) {
      $("partition").append(make("option", { value: partition }, run.texts[partition]));
    }
  }

  plot() {
    if (this.run.plots) $("plots").replaceChildren(new Plots(this.run, this.wrong, Math.max($("plots").clientWidth, 900)).root);
  }

  // tellLines fills one list of the story, and its title.
  tellLines(list, title, lines) {
    $(`${list}-title`).textContent = title;
    for (const line of lines ?? []) {
      const item = make("li", { className: line.wrong ? "wrong" : "" });
      item.append(
        make("time", {}, line.event < 0 ? "" : (Math.trunc(this.run.at[line.event] / 100) / 10).toFixed(1)),
        make("span", {}, line.text),
      );
      item.dataset.event = line.event;
      $(list).append(item);
    }
  }

  // tellPromises fills the table of a history's promises, and the lists below it.
  tellPromises() {
    const { promises, sections } = this.run.story;
    $("summary").hidden = !promises;
    if (this.run.application) $("summary").firstElementChild.textContent = "Rules";
    for (const promise of promises ?? []) {
      const state = make("td", {}, promise.state);
      state.dataset.state = promise.state;
      const kinds = (promise.tallies ?? []).map((tally) => `${tally.what}: ${tally.count}`).join("; ");
      const remarks = [kinds, ...(promise.remarks ?? [])].map((text) => make("small", {}, text));
      const says = make("td", {}, promise.says, ...remarks);
      $("promises").append(make("tr", {}, make("td", {}, promise.name), state, make("td", {}, promise.occasions), says));
    }
    for (const { title, items } of sections ?? []) {
      if (items) $("sections").append(make("div", {}, make("h2", {}, title), make("p", {}, items.join("\n"))));
    }
  }

  // tellFindings lists what else is wrong in what the clients saw. A click shows where.
  tellFindings() {
    const { run } = this;
    $("findings").hidden = run.findings.length < 2;
    $("findings").firstElementChild.textContent = `${run.findings.length} findings in what the clients saw`;
    for (const finding of run.findings) {
      const place = run.numbers.get(finding.partition) ?? this.view.partition;
      const record = Math.max(run.records.indexOf(finding.record), 0);
      const more = finding.more ? ` (and ${finding.more} more of them)` : "";
      const button = make("button", {}, `${finding.name} ${finding.partition}`);
      button.onclick = () =>
        this.show({
          record,
          partition: place,
          offset: finding.offset,
          scope: record ? "record" : "partition",
          event: -1,
        });
      $("findings").append(make("p", {}, button, ` ${finding.message}${more}`));
    }
  }

  listen() {
    const { view } = this;
    $("told").onclick = (e) => {
      const item = e.target.closest("li");
      if (item && item.dataset.event >= 0) this.select(+item.dataset.event);
    };
    $("scopes").onclick = (e) => {
      if (e.target.dataset.scope) this.show({ scope: e.target.dataset.scope });
    };
    $("axes").onclick = (e) => {
      if (e.target.dataset.axis) this.show({ axis: e.target.dataset.axis }, true);
    };
    $("partition").onchange = (e) =>
      this.show({
        partition: +e.target.value,
        offset: -1,
        record: 0,
        scope: ["all", "overview"].includes(view.scope) ? view.scope : "partition",
      });
    $("search").onkeydown = (e) => {
      if (e.key === "Enter") this.find(e.target.value.trim(), e.shiftKey ? -1 : 1);
    };
    $("in").onclick = () => this.zoom(0.5);
    $("out").onclick = () => this.zoom(2);
    $("fit").onclick = () => this.fit();
    $("back").onclick = () => this.step(-1);
    $("forth").onclick = () => this.step(1);
    $("slider").oninput = (e) => this.select(this.selection.events[+e.target.value]);
    $("diagram").onclick = (e) => this.click(e);
    $("diagram").onpointerdown = (e) => this.drag(e);
    $("diagram").addEventListener("wheel", (e) => this.wheel(e), { passive: false });
    document.addEventListener("keydown", (e) => this.key(e));
    window.addEventListener("resize", () => this.draw());
    window.addEventListener("resize", () => this.plot());
    window.addEventListener("hashchange", () => {
      if (location.hash.slice(1) !== this.hash) this.restore();
    });
  }

  // show changes the view, and what follows from it. keep leaves the time in sight as it is.
  show(change, keep) {
    const { run, view } = this;
    // The overview is to scale, and the other scopes begin by events.
    if (change.scope === "overview") view.axis = "clock";
    else if (change.scope && view.scope === "overview") view.axis = "events";
    Object.assign(view, change);
    view.entry = view.record ? run.entryOf(view.record, view.partition) : 0;
    this.selection = new Selection(run, view);
    if (keep && view.to > view.from) this.draw();
    else this.fit();
  }

  // fit shows all events, or as many around the event concerned as can be told apart.
  fit() {
    const { run, view } = this;
    const { events, scale } = this.selection;
    const most = 70;
    let from = 0;
    let to = scale.length;
    if (view.axis === "events" && to > most) {
      const event = view.event >= 0 ? view.event : this.wrong >= 0 ? this.wrong : events[0];
      from = Math.min(Math.max(scale.place(run.at[event]) - most / 2, 0), to - most);
      to = from + most;
    }
    this.look(from - (to - from || 1) * 0.02, to + (to - from || 1) * 0.02);
  }

  look(from, to) {
    this.view.from = this.selection.scale.time(from);
    this.view.to = this.selection.scale.time(to);
    this.draw();
  }

  zoom(factor, middle) {
    const { view } = this;
    const { scale } = this.selection;
    const from = scale.place(view.from);
    const to = scale.place(view.to);
    middle ??=
      view.event >= 0 && this.run.at[view.event] >= view.from && this.run.at[view.event] <= view.to
        ? scale.place(this.run.at[view.event])
        : (from + to) / 2;
    if ((to - from) * factor < (view.axis === "clock" ? 0.005 : 2)) return;
    this.look(
      Math.max(middle - (middle - from) * factor, -scale.length * 0.05 - 1),
      Math.min(middle + (to - middle) * factor, scale.length * 1.05 + 1),
    );
  }

  pan(pixels) {
    const { view } = this;
    const { scale } = this.selection;
    const by = pixels / this.drawing.unit;
    const from = scale.place(view.from) + by;
    const to = scale.place(view.to) + by;
    if (to > 0 && from < scale.length) this.look(from, to);
  }

  draw() {
    const { run, view } = this;
    const { events } = this.selection;
    const width = Math.max($("diagram").clientWidth, 900);
    this.drawing = new Drawing(run, view, this.selection, width);
    $("diagram").replaceChildren(this.drawing.root);
    for (const button of $("scopes").children) button.setAttribute("aria-pressed", button.dataset.scope === view.scope);
    for (const button of $("axes").children) button.setAttribute("aria-pressed", button.dataset.axis === view.axis);
    $("scopes").children[1].disabled = !run.story.lines?.some((line) => line.event >= 0);
    $("scopes").children[2].disabled = !view.record && view.offset < 0;
    $("scopes").children[2].textContent = view.record ? `record ${run.records[view.record]}` : "this record";
    $("partition").value = view.partition;
    $("slider").max = Math.max(events.length - 1, 0);
    $("slider").value = Math.max(run.before(events, view.event), 0);
    for (const item of $("lines").children) item.classList.toggle("now", +item.dataset.event === view.event);
    drawMoment(this);
    this.remember();
  }

  // select goes to an event, and widens the scope if the event is not in it.
  select(event) {
    const { run, view } = this;
    const { events, scale } = this.selection;
    if (event === undefined) return;
    view.event = event;
    if (events[run.before(events, event)] !== event) {
      this.show({ scope: "all", lanes: new Set() });
    } else if (run.at[event] < view.from || run.at[event] > view.to) {
      const half = (scale.place(view.to) - scale.place(view.from)) / 2;
      this.look(scale.place(run.at[event]) - half, scale.place(run.at[event]) + half);
    } else {
      this.draw();
    }
  }

  step(by) {
    const { events } = this.selection;
    const at = this.run.before(events, this.view.event);
    const next = by < 0 && events[at] !== this.view.event ? at : at + by;
    this.select(events[Math.min(Math.max(next, 0), events.length - 1)]);
  }

  // find goes to the way of a record, or to the next event with a text.
  find(text, direction) {
    const { run, view } = this;
    const record = run.records.indexOf(text);
    if (!text) return;
    if (record > 0) return this.follow(record);
    const found = this.matches(text.toLowerCase());
    $("found").textContent = "nothing found";
    if (!found.length) return;
    const at = run.before(found, view.event);
    const next = direction > 0 ? at + 1 : found[at] === view.event ? at - 1 : at;
    const chosen = (next + found.length) % found.length;
    $("found").textContent = `${chosen + 1} of ${found.length}`;
    this.select(found[chosen]);
  }

  // follow shows the way of a record.
  follow(record) {
    const place = this.run.placeOf(record);
    const { partition, offset } = place ?? { partition: this.view.partition, offset: -1 };
    $("found").textContent = place
      ? `at offset ${offset} of ${this.run.texts[partition]}`
      : "never acknowledged or read";
    this.show({ record, partition, offset, scope: "record", event: -1, lanes: new Set() });
    this.select(this.selection.events[0]);
  }

  // matches are the events with a text in their words, host or partition.
  matches(text) {
    const { run } = this;
    const hits = new Set();
    const found = [];
    run.texts.forEach((t, i) => {
      if (t.toLowerCase().includes(text)) hits.add(i);
    });
    for (let i = 0; i < run.size; i++) {
      if (run.kind[i] === Kind.arrived) continue;
      const state = run.state[i];
      if (
        hits.has(run.text[i]) ||
        hits.has(run.host[i]) ||
        (state >= 0 && hits.has(run.states.role[state])) ||
        run.some(i, (part) => hits.has(run.parts.text[part]) || hits.has(run.parts.partition[part]))
      )
        found.push(i);
    }
    return found;
  }

  // point is the position of the pointer in the diagram.
  point(e) {
    const box = this.drawing.root.getBoundingClientRect();
    const factor = this.drawing.width / box.width;
    return { x: (e.clientX - box.left) * factor, y: (e.clientY - box.top) * factor };
  }

  click(e) {
    if (this.dragged) return;
    const { lane, partition, event } = e.target.dataset;
    if (partition) return this.show({ scope: "partition", partition: +partition, event: +event, offset: -1, record: 0 });
    if (lane !== undefined) {
      const lanes = new Set(this.view.lanes);
      if (!lanes.delete(+lane)) lanes.add(+lane);
      this.show({ lanes }, true);
      return;
    }
    const { x, y } = this.point(e);
    let best;
    let nearest = 40;
    for (const mark of this.drawing.marks) {
      const distance = Math.hypot(mark.x - x, mark.y - y);
      if (distance < nearest) [best, nearest] = [mark, distance];
    }
    if (best) this.select(best.event);
  }

  drag(e) {
    let x = e.clientX;
    const begun = x;
    this.dragged = false;
    const move = (moved) => {
      if (Math.abs(moved.clientX - begun) > 4) this.dragged = true;
      if (!this.dragged) return;
      this.pan(x - moved.clientX);
      x = moved.clientX;
    };
    window.addEventListener("pointermove", move);
    window.addEventListener("pointerup", () => window.removeEventListener("pointermove", move), { once: true });
  }

  wheel(e) {
    if (e.ctrlKey || e.metaKey) {
      e.preventDefault();
      this.zoom(
        2 ** (e.deltaY / 200),
        this.selection.scale.place(this.view.from) + (this.point(e).x - left) / this.drawing.unit,
      );
    } else if (Math.abs(e.deltaX) > Math.abs(e.deltaY)) {
      e.preventDefault();
      this.pan(e.deltaX);
    }
  }

  key(e) {
    if (!$("cluster").open || e.target.matches("input[type=search], select") || e.ctrlKey || e.metaKey || e.altKey) return;
    const action = {
      ArrowRight: () => this.step(1),
      ArrowLeft: () => this.step(-1),
      "+": () => this.zoom(0.5),
      "-": () => this.zoom(2),
      Home: () => this.select(this.selection.events[0]),
      End: () => this.select(this.selection.events.at(-1)),
      "/": () => $("search").focus(),
    }[e.key];
    if (!action) return;
    e.preventDefault();
    action();
  }

  // remember keeps the view in the address, so that a copied link restores it.
  remember() {
    clearTimeout(this.later);
    this.later = setTimeout(() => {
      const { run, view } = this;
      const values = new URLSearchParams({
        scope: view.scope,
        partition: run.texts[view.partition],
        record: run.records[view.record],
        offset: view.offset,
        axis: view.axis,
        from: Math.round(view.from),
        to: Math.round(view.to),
        event: view.event,
      });
      for (const lane of view.lanes) values.append("lane", run.texts[lane]);
      this.hash = values.toString();
      history.replaceState(null, "", "#" + this.hash);
    }, 150);
  }

  restore() {
    const { run, view } = this;
    const saved = new URLSearchParams(location.hash.slice(1));
    const number = (name) => run.numbers.get(saved.get(name)) ?? 0;
    if (!["overview", "story", "record", "partition", "all"].includes(saved.get("scope"))) {
      const scope = this.firstScope();
      const last = scope === "overview" ? -1 : (run.story.lines?.at(-1)?.event ?? -1);
      this.show({ scope, event: this.wrong >= 0 ? this.wrong : last });
      return;
    }
    const event = Number(saved.get("event"));
    this.show(
      {
        scope: saved.get("scope"),
        axis: saved.get("axis") === "clock" ? "clock" : "events",
        partition: number("partition") || view.partition,
        record: Math.max(run.records.indexOf(saved.get("record")), 0),
        offset: Number(saved.get("offset") ?? -1),
        event: Number.isInteger(event) && event < run.size ? event : -1,
        from: Number(saved.get("from")),
        to: Number(saved.get("to")),
        lanes: new Set(
          saved
            .getAll("lane")
            .map((name) => run.numbers.get(name))
            .filter(Boolean),
        ),
      },
      true,
    );
  }
}

// copyable is a command line with a button that copies it.
function copyable(line) {
  const code = make("code", {}, line);
  const button = make("button", {}, "copy");
  button.onclick = async () => {
    getSelection().selectAllChildren(code); // for browsers that keep the clipboard to themselves
    await navigator.clipboard?.writeText(line).catch(() => {});
    button.textContent = "copied";
  };
  return make("div", {}, code, button);
}

readRun().then(
  (run) => {
    performance.mark("read");
    window.page = new Page(run);
    performance.mark("ready");
  },
  (error) => {
    $("headline").textContent = `This page cannot be read: ${error.message}`;
    throw error;
  },
);
