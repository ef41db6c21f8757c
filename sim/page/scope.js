// Which events the page shows, and where on the time axis they stand.

// Selection is what a view shows: events in their order, the hosts that they touch, and a time axis.
class Selection {
  constructor(run, view) {
    this.events = selectEvents(run, view);
    this.hosts = hostsOf(run, this.events);
    const whole = view.scope === "overview" && run.size > 0;
    if (whole) for (const fault of run.faults) this.hosts.add(fault.host);
    this.scale = new Scale(run, whole ? [0, ...this.events, run.size - 1] : this.events, view.axis === "clock");
  }
}

function hostsOf(run, events) {
  const hosts = new Set();
  for (const event of events) hosts.add(run.host[event]).add(run.peer[event]);
  return hosts;
}

// selectEvents returns the events of a view, with both ends of each message and operation.
function selectEvents(run, view) {
  const tests = { overview: overviewTest, story: storyTest, record: recordTest, partition: partitionTest };
  const test = tests[view.scope]?.(run, view) ?? (() => true);
  const chosen = new Uint8Array(run.size);
  for (let i = 0; i < run.size; i++) {
    if (view.lanes.size && !view.lanes.has(run.host[i]) && !view.lanes.has(run.peer[i])) continue;
    if (!test(i)) continue;
    chosen[i] = 1;
    if (run.other[i] >= 0) chosen[run.other[i]] = 1;
  }
  const events = [];
  chosen.forEach((yes, i) => {
    if (yes) events.push(i);
  });
  return events;
}

// storyTest passes the events that the story tells, and the messages of the operations in it.
function storyTest(run, view) {
  const told = new Set();
  for (const { event } of [...(run.story.faults ?? []), ...(run.story.lines ?? [])]) {
    told.add(event);
    if (run.kind[event] !== Kind.told || run.other[event] < 0) continue;
    const client = run.host[event];
    const here = (i) => run.parts.partition[i] === view.partition;
    for (let i = run.other[event]; i < event; i++) {
      if (run.kind[i] === Kind.sent && (run.host[i] === client || run.peer[i] === client) && run.some(i, here))
        told.add(i);
    }
  }
  return (event) => told.has(event);
}

// recordTest passes the way of a record: the messages and writes that contain it, what each replica
// did with its log entry, what else was seen at its offset, and the steps of its transaction.
function recordTest(run, view) {
  const { record, partition, offset } = view;
  const entry = view.entry;
  const p = run.parts;
  const vouched = new Set(); // pairs of nodes: later answers say the same again
  const part = (event) => (i) => {
    if (record && run.partHas(i, record)) return true;
    if (p.partition[i] !== partition) return false;
    if (offset >= 0 && run.recordAt(i, offset)) return true;
    if (!entry || p.last[i] < entry || p.first[i] > entry) return false;
    if (p.first[i]) return true;
    const source = run.source(event);
    const pair = `${run.host[source]} ${run.peer[source]} ${run.kind[event]}`;
    return !vouched.has(pair) && vouched.add(pair);
  };
  // The wrong step of the failure's record may be a read that lacks it.
  const wrong = run.records[record] === run.story.record && run.story.lines?.find((line) => line.wrong)?.event;
  const steps = new Set(run.transactions.find((t) => t.records?.includes(record))?.events);
  let begun = false;
  return (event) => {
    if (event === wrong) return true;
    switch (run.kind[event]) {
      case Kind.changed:
        return begun && changeMatters(run, event, partition, entry);
      case Kind.started:
      case Kind.stopped:
        return begun && run.hosts.get(run.host[event]).replicas.has(partition);
    }
    const found = run.some(event, part(event));
    begun ||= found;
    return found || steps.has(event);
  };
}

// changeMatters tells whether a replica got another role, or one of the ends of its log passed an entry.
function changeMatters(run, event, partition, entry) {
  const now = run.state[event];
  const s = run.states;
  const host = run.hosts.get(run.host[event]);
  if (s.partition[now] !== partition) return false;
  const before = run.replica(host, partition, event - 1);
  if (before < 0 || s.role[before] !== s.role[now]) return true;
  return host.node && entry > 0 && ends.some((end) => s[end][before] < entry !== s[end][now] < entry);
}

// partitionTest passes what concerns a partition, without heartbeats, and the faults.
function partitionTest(run, view) {
  const p = run.parts;
  return (event) => {
    switch (run.kind[event]) {
      case Kind.changed:
        return run.states.partition[run.state[event]] === view.partition;
      case Kind.started:
      case Kind.stopped:
        return run.hosts.get(run.host[event]).replicas.has(view.partition);
      case Kind.noted:
        if (run.firstPart[event] === run.firstPart[event + 1]) return true;
    }
    return run.some(event, (i) => p.partition[i] === view.partition && !p.quiet[i]);
  };
}

// Scale places times on an axis. "By events" gives each moment at which something happens the same
// room, and a little more after a long pause, so that microseconds are seen beside minutes.
class Scale {
  constructor(run, events, byClock) {
    this.times = [];
    this.places = [];
    let place = 0;
    for (const event of events) {
      const time = run.at[event];
      const last = this.times.at(-1);
      if (time === last) continue;
      if (this.times.length)
        place += byClock ? (time - last) / 1000 : 1 + Math.min(1, Math.log10(1 + (time - last) / 1e4) / 3);
      this.times.push(time);
      this.places.push(place);
    }
    if (!this.times.length) {
      this.times.push(0);
      this.places.push(0);
    }
    this.length = place;
  }

  place(time) {
    return interpolate(this.times, this.places, time, 1e-3);
  }
  time(place) {
    return interpolate(this.places, this.times, place, 1e3);
  }
}

// interpolate maps x from one ascending list to another. Beyond their ends it goes on with a slope.
function interpolate(from, to, x, slope) {
  const last = from.length - 1;
  if (x <= from[0]) return to[0] + (x - from[0]) * slope;
  if (x >= from[last]) return to[last] + (x - from[last]) * slope;
  let low = 0;
  let high = last;
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    if (from[middle] <= x) low = middle;
    else high = middle;
  }
  return to[low] + ((to[high] - to[low]) * (x - from[low])) / (from[high] - from[low]);
}
