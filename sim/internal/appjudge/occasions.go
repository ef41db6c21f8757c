package appjudge

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/sim/internal/applog"
)

// Strike is a fault as it counts for the rules: once, however many nodes it has hit.
type Strike struct {
	// From and To are its beginning and its end. They are equal if it has no length.
	From, To env.Time
	// Process is the only process that it has hit, or "".
	Process string
	// HeldProduce: it has stopped a produce for a rule on its way, so the account may lack that produce.
	HeldProduce bool
}

// Trial says how far a run has put its rules to the test.
type Trial struct {
	// Occasions has a number for each rule: the faults that struck while work of that rule was under way.
	Occasions []int
	// Records has a number for each rule too: the inputs that it has judged, or else the results.
	Records []int
	// Idle counts the faults that were an occasion for no rule.
	Idle int
	// Notes say what the occasions have left out.
	Notes []Finding
}

const (
	// unseenWork is for how long a program may work on a record before or after the wire shows it.
	unseenWork = 2 * env.Second
	// answerTime lets a fault at the answer to the last request count.
	answerTime = 100 * env.Millisecond
	forever    = env.Time(math.MaxInt64 / 2)
)

// CountOccasions finds the faults that could have broken each rule.
func CountOccasions(log *applog.Log, rules []Rule, faults []Strike) Trial {
	t := Trial{Occasions: make([]int, len(rules)), Records: make([]int, len(rules))}
	if log.Truncated || len(rules) == 0 {
		return t
	}
	v := gather(log)
	counted := make([]bool, len(faults))
	for i, rule := range rules {
		w := v.workOf(rule)
		t.Records[i] = w.records
		hitsLastValue := false
		for n, f := range faults {
			if !w.isHitBy(f) {
				continue
			}
			hitsLast := w.lastUpdates.overlap(f.From, f.To)
			hitsLastValue = hitsLastValue || hitsLast
			// The next update repairs a copy, so only the last one can show harm. A total keeps any harm.
			if hitsLast || !rule.overwrites {
				t.Occasions[i]++
				counted[n] = true
			}
		}
		if rule.LastValue && len(faults) > 0 && !hitsLastValue {
			t.Notes = append(t.Notes, note(UncheckedLastValues, "give the input more keys, or run more seeds",
				"no fault struck the last update of a key, so '%v' shows harm only if later updates build on it",
				rule)...)
		}
	}
	for _, isOccasion := range counted {
		if !isOccasion {
			t.Idle++
		}
	}
	return t
}

// work is when and where the records of a rule were under way.
type work struct {
	// all has the times at which any record was under way, and lastUpdates those of the last values.
	all, lastUpdates spans
	// processes has those through which the records have passed. It is nil if the wire does not show them.
	processes map[string]bool
	// consumes: the input comes from a topic, so the wire shows when the program is done with it.
	consumes bool
	records  int
}

func (w *work) isHitBy(f Strike) bool {
	if len(w.all) == 0 || f.Process != "" && w.processes != nil && !w.processes[f.Process] {
		return false
	}
	begin := w.all[0].from
	end := w.all[len(w.all)-1].to + answerTime
	if f.Process != "" && !w.consumes {
		end += unseenWork // a source saves its position after its last record, and out of our sight
	}
	if f.To < begin {
		return f.HeldProduce
	}
	return f.From <= end && w.all.overlap(f.From-unseenWork, f.To+unseenWork)
}

func (v *evidence) workOf(rule Rule) *work {
	w := &work{}
	inputs := v.inputsOf(rule)
	w.all = v.writesTo(rule.Outputs)
	// unfinished is the end of the work on an input that no commit ends.
	var unfinished env.Time
	for _, s := range w.all {
		unfinished = max(unfinished, s.to)
	}
	hasRows := len(v.tables(rule.Outputs)) > 0
	if hasRows {
		unfinished = forever // rows have no time
	} else {
		w.processes = v.processesOf(rule, inputs)
	}
	v.addInputs(w, rule, inputs, unfinished)
	if !w.consumes {
		for _, topic := range rule.Outputs {
			w.records += len(visibleIn(v.Log, topic))
		}
	}
	if hasRows && !w.consumes {
		w.all = append(w.all, v.writesTo(inputs)...) // the program may save a row for each record that it sends
	}
	if hasRows && len(w.all) == 0 && w.records > 0 {
		w.all = spans{{0, forever}} // none of this work is on the wire
	}
	if rule.LastValue {
		w.lastUpdates = v.lastUpdates(rule, inputs).merged()
		if hasRows {
			w.lastUpdates = slices.Clone(w.all).merged()
		}
	}
	w.all = w.all.merged()
	return w
}

// writesTo returns the time of each produce to some topics.
func (v *evidence) writesTo(topics []string) (writes spans) {
	for _, e := range v.Events {
		if e.Kind == applog.Sent && slices.Contains(topics, e.Partition.Topic) {
			writes = append(writes, span{e.At, max(e.At, writtenAt(e.Records[0]))})
		}
	}
	return writes
}

// inputsOf returns the inputs of a rule, or else the topics that the test has fed to the program.
func (v *evidence) inputsOf(rule Rule) []string {
	if len(rule.Inputs) > 0 || !rule.Compares {
		return rule.Inputs
	}
	topics := (&comparison{evidence: v, Rule: rule}).sources()
	return slices.DeleteFunc(topics, func(topic string) bool { return slices.Contains(rule.Outputs, topic) })
}

// addInputs adds the time from when each input could be read until its commit and its result.
func (v *evidence) addInputs(w *work, rule Rule, topics []string, unfinished env.Time) {
	// A backlog is not under way until the program has begun to read.
	begin := slices.IndexFunc(v.Events, func(e *event) bool {
		return e.Kind == applog.Delivered && slices.Contains(topics, e.Partition.Topic)
	})
	if begin < 0 {
		return
	}
	w.consumes = true
	var resultOf map[*record]*record
	if !rule.Compares {
		resultOf = v.match(rule).resultOf
	}
	for _, p := range v.partitions {
		if !slices.Contains(topics, p.Topic) {
			continue
		}
		for _, r := range v.Stored[p] {
			if r.IsRow() || len(r.Deliveries) == 0 {
				continue
			}
			w.records++
			s := span{max(r.Batch.Stored.At, v.Events[begin].At), last(r.Deliveries).At}
			commit, result := v.commitAfter(r), resultOf[r]
			if commit != nil {
				s.to = max(s.to, commit.At)
			}
			if result != nil && !result.IsRow() {
				s.to = max(s.to, writtenAt(result))
			} else if commit == nil || rule.ViaOutbox {
				s.to = max(s.to, unfinished)
			}
			w.all = append(w.all, s)
		}
	}
}

// commitAfter returns the commit with which the last receiver's group went past a record, or nil.
func (v *evidence) commitAfter(r *record) *event {
	if d := last(r.Deliveries); d != nil && d.Group != nil {
		return v.passing(d.Group, r)
	}
	return nil
}

// writtenAt returns when the write of a record was over for its writer.
func writtenAt(r *record) env.Time {
	b := r.Batch
	at := b.Sent.At
	ends := []*event{b.Stored, b.Acknowledged, b.Refused}
	if b.Transaction != nil {
		ends = append(ends, b.Transaction.End)
	}
	for _, e := range ends {
		if e != nil {
			at = max(at, e.At)
		}
	}
	return at
}

// processesOf goes back in time, and so from the writers of the results to the readers of the inputs.
func (v *evidence) processesOf(rule Rule, inputs []string) map[string]bool {
	found := map[string]bool{}
	for _, e := range slices.Backward(v.Events) {
		switch topic := e.Partition.Topic; {
		case e.Kind == applog.Sent && slices.Contains(rule.Outputs, topic):
			found[e.By.Process] = true
		case (e.Kind == applog.Delivered || e.Kind == applog.Assigned) && slices.Contains(inputs, topic):
			found[e.By.Process] = true
		case e.Kind == applog.Delivered && found[e.By.Process]:
			for _, r := range e.Records {
				found[writer(r).Process] = true
			}
		}
	}
	return found
}

// lastUpdates returns the times at which the last result of each key was under way. The input of such a result is
// taken to be the last one with its key, or else to be in the latest delivery to its writer.
func (v *evidence) lastUpdates(rule Rule, inputs []string) (updates spans) {
	deliveries := map[*applog.Instance][]*event{}
	for _, e := range v.Events {
		if e.Kind == applog.Delivered && slices.Contains(inputs, e.Partition.Topic) {
			deliveries[e.By] = append(deliveries[e.By], e)
		}
	}
	lastOfKey := map[string]*record{}
	for _, topic := range inputs {
		for _, r := range visibleIn(v.Log, topic) {
			if r.Key != nil && !r.IsRow() {
				lastOfKey[string(r.Key)] = r
			}
		}
	}
	for _, topic := range rule.Outputs {
		for _, r := range rule.resultsIn(v.Log, topic) {
			if r.IsRow() {
				continue
			}
			s := span{r.Batch.Sent.At, writtenAt(r)}
			var origins []*record
			if input := lastOfKey[string(rule.view(r).Key)]; input != nil {
				origins = []*record{input}
			} else if d := last(until(deliveries[writer(r)], r.Batch.Sent)); d != nil {
				origins = d.Records
			}
			if len(origins) > 0 {
				s.from = min(s.from, origins[0].Batch.Stored.At)
				if commit := v.commitAfter(last(origins)); commit != nil {
					s.to = max(s.to, commit.At)
				}
			}
			s.to += answerTime
			updates = append(updates, s)
		}
	}
	return updates
}

// spans are stretches of time that include both their ends.
type spans []span

// merged sorts the spans, and joins those that overlap.
func (all spans) merged() (joined spans) {
	slices.SortFunc(all, func(a, b span) int { return cmp.Or(cmp.Compare(a.from, b.from), cmp.Compare(a.to, b.to)) })
	for _, s := range all {
		if n := len(joined); n > 0 && s.from <= joined[n-1].to {
			joined[n-1].to = max(joined[n-1].to, s.to)
		} else {
			joined = append(joined, s)
		}
	}
	return joined
}

// overlap reports whether merged spans have a moment between two times.
func (all spans) overlap(from, to env.Time) bool {
	i := sort.Search(len(all), func(i int) bool { return all[i].to >= from })
	return i < len(all) && all[i].from <= to
}
