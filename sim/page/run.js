"use strict";

// What happened, as the other scripts read it. Events, states and records are numbers.

const Kind = {
  sent: 0,
  arrived: 1,
  wrote: 2,
  synced: 3,
  changed: 4,
  started: 5,
  stopped: 6,
  noted: 7,
  asked: 8,
  told: 9,
};
const Flag = { produce: 1, failed: 2 };
const ends = ["written", "synced", "committed", "applied"];

async function readRun() {
  const packed = atob(document.getElementById("data").textContent.trim());
  const bytes = new Uint8Array(packed.length);
  for (let i = 0; i < packed.length; i++) bytes[i] = packed.charCodeAt(i);
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"));
  return new Run(JSON.parse(await new Response(stream).text()));
}

class Run {
  constructor(data) {
    Object.assign(this, {
      story: data.story,
      findings: data.findings ?? [],
      application: data.application,
      plan: data.plan,
      picture: data.picture,
      plots: data.plots,
      window: data.window,
      omitted: data.omitted,
    });
    Object.assign(this, { texts: data.texts, records: data.records, faults: data.faults ?? [] });
    this.transactions = data.transactions ?? [];
    this.kafka = new Map(Object.entries(data.kafka ?? {}));
    const e = data.events;
    this.size = e.kind?.length ?? 0;
    for (const column of ["kind", "host", "peer", "text", "brief", "flags"])
      this[column] = Int32Array.from(e[column] ?? []);
    this.parts = data.parts;
    this.states = data.states;
    this.numbers = new Map(this.texts.map((text, i) => [text, i]));
    this.recorded = this.kind.includes(Kind.sent); // a history of a real cluster has no messages
    this.link(e);
    this.follow();
  }

  // link finds the time of each event, its parts and state, and the two ends of each message
  // and operation.
  link(e) {
    const n = this.size;
    this.at = new Float64Array(n); // microseconds
    this.firstPart = new Int32Array(n + 1);
    this.other = new Int32Array(n).fill(-1); // the other end of a message or operation
    this.state = new Int32Array(n).fill(-1);
    for (let i = 0, at = 0, states = 0; i < n; i++) {
      this.at[i] = at += e.after[i];
      this.firstPart[i + 1] = this.firstPart[i] + e.parts[i];
      if (this.kind[i] === Kind.changed) this.state[i] = states++;
      if (e.begun[i] > 0) {
        const begun = i - e.begun[i];
        this.other[i] = begun;
        if (this.other[begun] < 0) this.other[begun] = i;
      }
    }
    this.end = n ? this.at[n - 1] : 0;
    this.firstRun = new Int32Array((this.parts.runs?.length ?? 0) + 1);
    this.parts.runs?.forEach((runs, i) => {
      this.firstRun[i + 1] = this.firstRun[i] + runs;
    });
  }

  // follow gathers what changed on each host: the states of its replicas, and when its process ran. A process
  // that is stopped in the middle of a call leaves a last state, which is void.
  follow() {
    this.hosts = new Map();
    for (let i = 0; i < this.size; i++) {
      const host = this.hostOf(this.host[i]);
      host.events++;
      const kind = this.kind[i];
      if (kind === Kind.changed && this.running(host, i)) {
        const partition = this.states.partition[this.state[i]];
        if (!host.replicas.has(partition)) host.replicas.set(partition, []);
        host.replicas.get(partition).push(i);
      } else if (kind === Kind.stopped || kind === Kind.started) {
        host.process.push(i);
        if (kind === Kind.stopped) for (const changes of host.replicas.values()) changes.push(i);
      }
    }
    this.hosts.delete(0);
  }

  hostOf(number) {
    if (!this.hosts.has(number)) {
      const name = this.texts[number];
      this.hosts.set(number, { number, name, node: /^n\d+$/.test(name), events: 0, replicas: new Map(), process: [] });
    }
    return this.hosts.get(number);
  }

  // lost tells whether a message never arrived. What was sent at the very end may have been under way.
  lost(event) {
    return this.kind[event] === Kind.sent && this.other[event] < 0 && this.at[event] < this.end - 1e6;
  }

  // source is the event that has the parts: for a message that arrived, its sending.
  source(event) {
    return this.kind[event] === Kind.arrived && this.other[event] >= 0 ? this.other[event] : event;
  }

  // some tells whether a part of an event passes a test.
  some(event, test) {
    const source = this.source(event);
    for (let i = this.firstPart[source]; i < this.firstPart[source + 1]; i++) if (test(i)) return true;
    return false;
  }

  partHas(part, record) {
    const runs = this.parts.records;
    for (let i = this.firstRun[part]; i < this.firstRun[part + 1]; i++) {
      if (record >= runs[2 * i] && record < runs[2 * i] + runs[2 * i + 1]) return true;
    }
    return false;
  }

  // count is the number of records of a part.
  count(part) {
    let count = 0;
    for (let i = this.firstRun[part]; i < this.firstRun[part + 1]; i++) count += this.parts.records[2 * i + 1];
    return count;
  }

  // recordAt is the record that a part has at an offset, 0 if it has none there.
  recordAt(part, offset) {
    let here = this.parts.offset[part];
    if (here < 0 || offset < here) return 0;
    for (let i = this.firstRun[part]; i < this.firstRun[part + 1]; i++) {
      const count = this.parts.records[2 * i + 1];
      if (offset < here + count) return this.parts.records[2 * i] + offset - here;
      here += count;
    }
    return 0;
  }

  // entryOf is the log entry that has a record, as the part with the fewest entries tells it.
  entryOf(record, partition) {
    let entry = 0;
    let fewest = Infinity;
    if (!record) return entry;
    const p = this.parts;
    for (let i = 0; i < (p.first?.length ?? 0); i++) {
      if (p.first[i] && p.partition[i] === partition && p.last[i] - p.first[i] < fewest && this.partHas(i, record)) {
        entry = p.first[i];
        fewest = p.last[i] - p.first[i];
      }
    }
    return entry;
  }

  // placeOf is the partition and the offset at which a record was acknowledged or read first.
  placeOf(record) {
    const p = this.parts;
    for (let i = 0; i < (p.offset?.length ?? 0); i++) {
      if (p.offset[i] < 0 || !this.partHas(i, record)) continue;
      let offset = p.offset[i];
      while (this.recordAt(i, offset) !== record) offset++;
      return { partition: p.partition[i], offset };
    }
    return null;
  }

  // before is the last event of an ascending list that is not after the given one, -1 if there is none.
  before(list, event) {
    let low = 0;
    let high = list.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (list[middle] <= event) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  // replica is the state of a replica after an event: an index in states, or -1.
  replica(host, partition, event) {
    const changes = host.replicas.get(partition) ?? [];
    const last = this.before(changes, event);
    return last < 0 ? -1 : this.state[changes[last]];
  }

  running(host, event) {
    const last = this.before(host.process, event);
    return last < 0 || this.kind[host.process[last]] === Kind.started;
  }

  time(event) {
    return clock(this.at[event]);
  }

  // text says in words what an event is.
  say(event) {
    const text = this.texts[this.text[event]];
    switch (this.kind[event]) {
      case Kind.sent:
        return `sends to ${this.texts[this.peer[event]]}${text ? ": " + text : ""}`;
      case Kind.arrived: {
        const sent = this.texts[this.text[this.source(event)]];
        return `receives from ${this.texts[this.peer[event]]}${sent ? ": " + sent : ""}`;
      }
      case Kind.wrote:
        return text;
      case Kind.synced:
        return `has synced ${text}`;
      case Kind.started:
        return "starts";
      case Kind.stopped:
        return "stops";
      case Kind.changed:
        return this.change(event);
    }
    return text;
  }

  // change says what is new in the state of a replica, or of a member of a group.
  change(event) {
    const now = this.state[event];
    const s = this.states;
    const partition = s.partition[now];
    const host = this.hosts.get(this.host[event]);
    const before = this.replica(host, partition, event - 1);
    const role = this.texts[s.role[now]];
    const name = this.texts[partition];
    const news = [];
    if (before < 0 || s.role[now] !== s.role[before] || s.term[now] !== s.term[before]) {
      news.push(host.node ? `${role} in term ${s.term[now]}` : role);
    }
    for (const end of ends) {
      if ((before >= 0 && s[end][now] === s[end][before]) || !s[end][now]) continue;
      if (host.node) news.push(`${end} up to ${s[end][now]}`);
      else if (end !== "synced") news.push(`${memberWords[end]} up to ${s[end][now]}`);
    }
    return `${name}: ${news.join(", ") || "no change"}`;
  }
}

const memberWords = { written: "handed", committed: "committed", applied: "processed" };

// clock writes microseconds as milliseconds.
function clock(micros) {
  const text = (micros / 1000).toFixed(3).replace(/\.?0+$/, "");
  return text === "-0" ? "0" : text;
}
