// Rate and latency of a whole history, with its faults as bands, and its finding and losses as marks.

const plotHeight = 110;
const faultRows = 4; // a fault whose label fits into none of them is named where the pointer rests

class Plots {
  constructor(run, wrong, width) {
    const { from, step, samples } = run.plots;
    Object.assign(this, { run, width, from, to: from + step * samples.length, height: 0 });
    this.root = svg("svg", { role: "img", "aria-label": "rate and latency over time, with the faults" });
    const bands = this.drawFaults();
    const top = this.height;

    const rate = (name) => samples.map((s) => (s[name] * 1e6) / step);
    const rates = { acknowledged: rate("acknowledged"), "failed or unknown": rate("failed") };
    const most = Math.max(...Object.values(rates).flat(), 4);
    const unit = roundStep(most / 4);
    this.drawPlot("operations a second", rates, multiples(unit, 0, Math.ceil(most / unit) * unit), (n) => n);

    const latency = (i) => samples.map((s) => s.latency && Math.log10(Math.max(s.latency[i], 10) / 1000));
    const powers = multiples(1, Math.floor(Math.min(...latency(0), 0)), Math.ceil(Math.max(...latency(2), 1)));
    this.drawPlot("latency of produces, ms", { median: latency(0), p99: latency(1), max: latency(2) }, powers, (n) => +`1e${n}`);

    for (const band of bands) band.setAttribute("height", this.height - band.getAttribute("y"));
    for (const loss of run.story.losses ?? []) {
      this.add("rect", { class: "loss", y: this.height + 2, height: 5, ...this.span(loss.from, loss.to) }).append(svg("title", {}, loss.text));
    }
    for (const time of multiples(roundStep((this.to - from) / 12), from, this.to)) {
      this.add("text", { x: this.x(time), y: this.height + 19, "text-anchor": "middle" }, `${time / 1e6} s`);
    }
    if (run.story.losses) this.add("text", { class: "wrong-text", x: 0, y: this.height + 16 }, "lost records");
    if (wrong >= 0) {
      const x = this.x(run.at[wrong]);
      this.add("path", { class: "entry", d: `M${x} ${top}V${this.height + 22}` });
      this.add("text", { class: "wrong-text", x, y: this.height + 33, "text-anchor": x > width / 2 ? "end" : "start" }, `${run.story.name} is seen`);
    }
    this.root.setAttribute("viewBox", `0 0 ${width} ${this.height + 38}`);
  }

  add(...element) {
    return this.root.appendChild(svg(...element));
  }

  x(time) {
    return left + ((time - this.from) / (this.to - this.from)) * (this.width - left - right);
  }

  span(from, to) {
    return { x: this.x(from), width: Math.max(this.x(to) - this.x(from), 3) };
  }

  // drawFaults returns the bands, which still lack their height.
  drawFaults() {
    const { texts, faults } = this.run;
    const taken = Array(faultRows).fill(-Infinity);
    return faults.map((fault) => {
      const at = this.span(fault.from, fault.to < 0 ? this.to : fault.to);
      const name = `${texts[fault.text]} ${texts[fault.host]}`.trim();
      const x = Math.min(at.x + 2, this.width - textWidth(name, 11));
      const row = taken.findIndex((end) => end < x);
      const band = this.add("rect", { class: "struck", y: 14 * (row < 0 ? faultRows : row), ...at });
      band.append(svg("title", {}, `${name}, from ${clock(fault.from)} ms`));
      if (row >= 0) {
        taken[row] = x + textWidth(name, 11) + 6;
        this.add("text", { class: "band-text", x, y: 14 * row + 11 }, name);
        this.height = Math.max(this.height, 14 * row + 14);
      }
      return band;
    });
  }

  // drawPlot draws a line for each series, with a gap at each null. "h0" makes a lone point a dot.
  drawPlot(title, series, ticks, label) {
    const legend = this.add("text", { class: "title", x: left, y: this.height + 22 }, title);
    this.height += 32 + plotHeight;
    const y = (value) => this.height - (plotHeight * (value - ticks[0])) / (ticks.at(-1) - ticks[0]);
    const x = (i) => this.x(this.from + (i + 0.5) * this.run.plots.step);
    for (const tick of ticks) {
      this.add("path", { class: "lane", d: `M${left} ${y(tick)}H${this.width - right}` });
      this.add("text", { x: left - 8, y: y(tick) + 4, "text-anchor": "end" }, label(tick));
    }
    const lines = Object.entries(series).map(([name, values], n) => {
      const d = values.map((v, i) => (v === null ? "" : `${i && values[i - 1] !== null ? "L" : "M"}${x(i)} ${y(v)}h0`)).join("");
      legend.append(svg("tspan", { class: `series-${n}`, dx: 18 }, `— ${name}`));
      return svg("path", { class: `series series-${n}`, d });
    });
    this.root.append(...lines.reverse());
  }
}
