// The view of a user's program: its steps, its processes and their partitions, and its records.

const mostListed = 200; // steps or records in a list at a time
const mostNumbered = 40; // with more steps in sight, the timeline has ticks
const timelineHeight = 26;
const processColours = 6;

class ApplicationView {
  // onSelect is called with the time of each step that the user chooses.
  constructor({ steps, records, rows, limits }, onSelect) {
    Object.assign(this, { steps: steps ?? [], records: records ?? [], rows: rows ?? [], onSelect });
    this.record = -1;
    const told = this.steps.filter((s) => s.told);
    this.step = told.find((s) => s.wrong) ?? told.find((s) => s.fault) ?? told.at(-1);
    $("limits").textContent = limits;
    $("step-scopes").onclick = (e) => e.target.dataset.scope && this.show(e.target.dataset.scope);
    $("record-search").oninput = () => this.listRecords();
    $("record-search").onkeydown = (e) => e.key === "Enter" && $("records").querySelector("button")?.click();
    window.addEventListener("resize", () => this.draw());
    this.listRecords();
    this.show("story");
    if (this.step) onSelect(this.step.at);
  }

  show(scope) {
    this.scope = scope;
    this.shown = { story: () => this.steps.filter((s) => s.told), record: () => this.path(), all: () => this.steps }[scope]();
    for (const button of $("step-scopes").children) button.setAttribute("aria-pressed", button.dataset.scope === scope);
    const button = $("step-scopes").children[1];
    button.disabled = this.record < 0;
    button.textContent = this.records[this.record]?.place ?? "one record";
    this.listSteps();
    this.draw();
  }

  // path returns the steps of the chosen record, and the faults between them.
  path() {
    const has = (step) => step.records?.includes(this.record);
    return this.steps.slice(this.steps.findIndex(has), this.steps.findLastIndex(has) + 1).filter((s) => s.fault || has(s));
  }

  select(step) {
    this.step = step;
    this.listSteps();
    this.draw();
    this.onSelect(step.at);
  }

  // listSteps lists the part of the shown steps that has the chosen one.
  listSteps() {
    const chosen = Math.max(this.shown.indexOf(this.step), 0);
    const from = chosen - (chosen % mostListed);
    const to = from + mostListed;
    const item = (step, className, ...children) =>
      make("li", { className }, make("button", { onclick: () => this.select(step) }, ...children));
    const items = this.shown.slice(from, to).map((step, i) => {
      const cells = [make("i", {}, from + i + 1), make("time", {}, `${millis(step.at)} ms`), make("span", {}, step.text)];
      return item(step, this.styleOf(step), ...cells);
    });
    if (from > 0) items.unshift(item(this.shown[from - 1], "more", `${from} earlier steps`));
    if (to < this.shown.length) items.push(item(this.shown[to], "more", `${this.shown.length - to} later steps`));
    const list = $("steps");
    const focused = list.contains(document.activeElement);
    list.replaceChildren(...items);
    const now = list.querySelector(".now");
    if (!now) return;
    const top = now.offsetTop - list.scrollTop;
    if (top < 0 || top + now.offsetHeight > list.clientHeight) list.scrollTop = now.offsetTop - list.clientHeight / 2;
    if (focused) now.firstChild.focus();
  }

  styleOf(step) {
    return `${step.wrong ? "wrong" : step.fault ? "struck" : ""} ${step === this.step ? "now" : ""}`;
  }

  // listRecords lists the records that match the search: exact matches first, then those of the story.
  listRecords() {
    const text = $("record-search").value.trim().toLowerCase();
    const cells = (r) => [r.key, r.value, r.headers ?? ""];
    const found = this.records.flatMap((record, number) => {
      const texts = [record.place, ...cells(record)].map((cell) => cell.toLowerCase());
      const rank = (text && texts.includes(text) ? 2 : 0) + (record.followed ? 1 : 0);
      return texts.some((cell) => cell.includes(text)) ? [{ record, number, rank }] : [];
    });
    found.sort((a, b) => b.rank - a.rank);
    const more = found.length > mostListed ? `; the first ${mostListed} are listed` : "";
    $("records-found").textContent = `${found.length} of ${this.records.length} records${more}`;
    const row = ({ record, number }) =>
      make(
        "tr",
        { className: record.followed ? "followed" : "", onclick: () => this.follow(number) },
        ...[make("button", {}, record.place), ...cells(record), record.origin].map((cell) => make("td", {}, cell)),
      );
    $("records").replaceChildren(...found.slice(0, mostListed).map(row));
  }

  follow(record) {
    this.record = record;
    this.show("record");
    $("step-scopes").scrollIntoView({ block: "nearest" });
  }

  draw() {
    $("timeline").replaceChildren(...(this.shown.length ? [new Timeline(this).root] : []));
  }
}

// Timeline draws the rows of an application, with the shown steps on them. A few steps are evenly spaced,
// because a commit and a kill may be microseconds apart. Many steps are drawn to scale.
class Timeline {
  constructor(view) {
    const { rows, shown } = view;
    this.view = view;
    this.numbered = shown.length <= mostNumbered;
    this.width = Math.max($("timeline").clientWidth, 900);
    this.left = Math.min(Math.max(60, ...rows.map((row) => textWidth(row.name, 13, true))) + 14, 320);
    this.times = shown.map((step) => step.at);
    this.unit = (this.width - this.left - 80) / Math.max(this.numbered ? shown.length - 1 : this.times.at(-1) - this.times[0], 1);
    this.places = this.times.map((at, i) => this.left + 40 + this.unit * (this.numbered ? i : at - this.times[0]));
    this.numbers = new Map(rows.map((row, i) => [row.name, i]));
    this.bottom = rows.length * timelineHeight + 4;
    this.root = svg("svg", { viewBox: `0 0 ${this.width} ${this.bottom + 22}`, role: "img", "aria-label": "processes and their partitions" });
    for (const row of rows) this.drawRow(row);
    this.drawSteps();
  }

  x(time) {
    const slope = this.numbered ? 1 : this.unit;
    return Math.min(Math.max(interpolate(this.times, this.places, time, slope), this.left), this.width);
  }

  y(row) {
    return this.numbers.has(row) ? (this.numbers.get(row) + 0.5) * timelineHeight : this.bottom - 6;
  }

  drawRow({ name, spans }) {
    const y = this.y(name);
    this.root.append(svg("text", { class: "name", x: this.left - 10, y: y + 4, "text-anchor": "end" }, name));
    this.root.append(svg("line", { class: "lane", x1: this.left, x2: this.width, y1: y, y2: y }));
    for (const { from, to, text, process } of spans ?? []) {
      if (to < this.times[0] || from > this.times.at(-1)) continue;
      const x = this.x(from);
      const width = Math.max(this.x(to) - x - 1, 2);
      const shape = process
        ? { class: `process-${this.numbers.get(process) % processColours}`, y: y - 9, height: 18 }
        : { class: "strike", y: y + 8, height: 4 };
      const band = this.root.appendChild(svg("rect", { x, width, ...shape }));
      band.append(svg("title", {}, `${text}, from ${millis(from)} to ${millis(to)} ms`));
      const label = process && process !== name && [text, process].find((t) => textWidth(t, 11) + 8 < width);
      if (label) this.root.append(svg("text", { class: "band-text", x: x + 4, y: y + 4 }, label));
    }
  }

  drawSteps() {
    const { view } = this;
    const taken = new Set();
    let free = 0; // where the next time may stand
    view.shown.forEach((step, i) => {
      const x = Math.round(this.places[i]);
      const y = this.y(step.row);
      const large = this.numbered || step.told || step === view.step;
      if (!large && taken.has(`${x} ${y}`)) return;
      taken.add(`${x} ${y}`);
      if (step === view.step) this.root.append(svg("line", { class: "cursor", x1: x, x2: x, y1: 0, y2: this.bottom }));
      const mark = this.root.appendChild(svg("g", { class: `step ${view.styleOf(step)}` }));
      mark.onclick = () => view.select(step);
      mark.append(svg("title", {}, step.text));
      mark.append(large ? svg("circle", { cx: x, cy: y, r: this.numbered ? 9 : 5 }) : svg("path", { class: "tick", d: `M${x} ${y - 4}v8` }));
      if (this.numbered) mark.append(svg("text", { x, y: y + 4, "text-anchor": "middle" }, i + 1));
      if (x < free) return;
      this.root.append(svg("text", { x, y: this.bottom + 14, "text-anchor": "middle" }, `${millis(step.at)} ms`));
      free = x + 80;
    });
  }
}

// millis writes microseconds as a story does.
function millis(micros) {
  return (Math.trunc(micros / 100) / 10).toFixed(1);
}
