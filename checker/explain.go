package checker

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/histories"
)

// limits holds the maximum length of each section of a report's text.
type limits struct {
	// The maximum numbers of anomalies to show:
	//   - explained: those shown in detail, with their proof and the affected record's timeline
	//   - alike: of those, how many for each anomaly name and partition
	//   - listed: further ones, summarized in one line each
	explained, alike, listed int
	// The maximum numbers of lines:
	//   - life: for a record's timeline
	//   - partitions: for the results of the partitions
	//   - reasons: for the reasons for the verdict
	//   - notes: for the list of faults and leader changes
	life, partitions, reasons, notes int
}

var (
	brief = limits{explained: 3, alike: 1, listed: 6, life: 12, partitions: 6, reasons: 6, notes: 10}
	whole = limits{math.MaxInt, math.MaxInt, math.MaxInt, math.MaxInt, math.MaxInt, math.MaxInt, math.MaxInt}
)

// Explain writes a report in plain words, on two screens at most. It begins with the verdict. Then
// comes the first anomaly, with the events that prove it and a timeline of the affected record. The
// other anomalies follow, then the counts and the result of each partition. Last come the faults
// and changes of leader before the first anomaly was seen.
func Explain(w io.Writer, h *histories.History, r *Report) error { return explain(w, h, r, brief) }

// ExplainAll writes a report like Explain, but leaves nothing out.
func ExplainAll(w io.Writer, h *histories.History, r *Report) error { return explain(w, h, r, whole) }

func explain(w io.Writer, h *histories.History, r *Report, most limits) error {
	a := account{Writer: bufio.NewWriter(w), history: h, report: r, most: most, lives: make(map[string]bool)}
	fmt.Fprintf(a, "Verdict: %s.", r.Verdict)
	if len(r.Anomalies) == 0 {
		fmt.Fprintln(a)
	}
	a.writeAnomalies()
	a.writeReasons()
	a.writeAllowed()
	a.writeResults()
	a.writeNotes()
	return a.Flush()
}

// account writes a report as text.
type account struct {
	*bufio.Writer
	history *histories.History
	report  *Report
	most    limits
	// lives is the set of records whose timeline of events is already in the report.
	lives map[string]bool
	// past indexes the history by partition. It is built lazily, to look up a record's events.
	past *past
}

// writeAnomalies tells what was wrong: the first anomaly of each kind with its proof, then the
// others in a line each. The first anomaly stands on the same line as the verdict.
func (a *account) writeAnomalies() {
	all, number := countAnomalies(a.report.Anomalies), make(map[findingKey]int)
	hidden := make(map[Name]int)
	for i := range a.report.Anomalies {
		hidden[a.report.Anomalies[i].Name] += 1 + a.report.Anomalies[i].More
	}
	explained, listed := 0, []string{}
	for i := range a.report.Anomalies {
		x := &a.report.Anomalies[i]
		k := x.finding()
		number[k]++
		of := ""
		if all[k] > 1 {
			of = fmt.Sprintf(" (%d of %d)", number[k], all[k])
		}
		text := fmt.Sprintf("%v%s: %s.", k, of, x.Message)
		switch {
		case number[k] <= a.most.alike && explained < a.most.explained:
			a.WriteString([]string{" ", "\n"}[min(explained, 1)])
			a.explain(text, x)
			explained++
		case len(listed) < a.most.listed:
			listed = append(listed, text)
		default:
			continue
		}
		hidden[k.name]--
	}
	if more := a.describeHidden(hidden); more != "" {
		listed = append(listed, more)
	}
	if len(listed) > 0 {
		fmt.Fprintln(a)
		a.writeLines("", listed)
	}
}

// describeHidden says how many anomalies of each name are not shown.
func (a *account) describeHidden(hidden map[Name]int) string {
	var list []string
	for i := range a.report.Anomalies {
		name := a.report.Anomalies[i].Name
		if n := hidden[name]; n > 0 {
			list = append(list, fmt.Sprintf("%d %s", n, name))
			hidden[name] = 0
		}
	}
	if len(list) == 0 {
		return ""
	}
	return "More that is not shown: " + strings.Join(list, ", ") + "."
}

// explain writes an anomaly, the operations that prove it, and a timeline of the affected record.
func (a *account) explain(text string, x *Anomaly) {
	fmt.Fprintln(a, text)
	var proof []string
	for _, w := range slices.Sorted(slices.Values(slices.Concat(x.Witness, x.Notes))) {
		proof = append(proof, eventsOf(a.history, w)...)
	}
	wrong := ""
	if i := x.WrongEvent(a.history); i >= 0 && i < histories.Index(len(a.history.Events)) {
		wrong = line(&a.history.Events[i])
	}
	for _, text := range proof {
		indent := "   "
		if text == wrong {
			indent = ">  "
		}
		fmt.Fprintln(a, indent+text)
	}
	name := recordName(x.Offset, x.Value) + x.finding().key.String()
	if (x.Offset >= 0 || x.Value >= 0) && !a.lives[name] {
		a.lives[name] = true
		a.writeLife(x, proof)
	}
}

// writeLife writes a timeline of the events that involve the record affected by an anomaly. It
// writes nothing if all of these events were already printed as the anomaly's proof.
func (a *account) writeLife(x *Anomaly, proof []string) {
	if a.past == nil {
		a.past = newPast(a.history)
	}
	lines := a.past.life(Key{x.Topic, x.Partition}, x.Offset, x.Value)
	if slices.ContainsFunc(lines, func(line string) bool { return !slices.Contains(proof, line) }) {
		fmt.Fprintf(a, "   The life of %s:\n", recordName(x.Offset, x.Value))
		a.writeLines("     ", shorten(lines, a.most.life))
	}
}

// countAnomalies counts the anomalies by name and partition. It includes Anomaly.More: the
// anomalies that the report counts but does not list.
func countAnomalies(list []Anomaly) map[findingKey]int {
	count := make(map[findingKey]int)
	for i := range list {
		count[list[i].finding()] += 1 + list[i].More
	}
	return count
}

func (a *account) writeLines(indent string, list []string) {
	for _, line := range list {
		fmt.Fprintf(a, "%s%s\n", indent, line)
	}
}

// shorten leaves out the middle of a list if the list has too many lines.
func shorten(list []string, most int) []string {
	if len(list) <= most {
		return list
	}
	head, tail := most/2, most-most/2-1
	left := fmt.Sprintf("... %d lines left out ...", len(list)-head-tail)
	return slices.Concat(list[:head], []string{left}, list[len(list)-tail:])
}

func (a *account) writeReasons() { a.writeLines("   ", shorten(a.report.Reasons, a.most.reasons)) }

// writeAllowed gives an example of each kind of Report.Allowed.
func (a *account) writeAllowed() {
	shown := make(map[Name]int)
	for i := range a.report.Allowed {
		x := &a.report.Allowed[i]
		if shown[x.Name]++; shown[x.Name] <= a.most.alike {
			fmt.Fprintf(a, "Allowed, as in Kafka: %v: %s.\n", x.finding(), x.Message)
		}
	}
}

// writeResults tells how many operations and records were judged, and the result of each partition.
// Partitions with an anomaly or without a result come first.
func (a *account) writeResults() {
	c := &a.report.Counts
	fmt.Fprintf(a, "\nOperations: %d (acknowledged %d, failed %d, of unknown outcome %d). Records: produced %d, read %d.\n",
		c.Operations, c.Acknowledged, c.Failed, c.Unknown, c.Produced, c.ReadRecords)
	if c.Transactions > 0 {
		fmt.Fprintf(a, "Transactions: %d (committed %d).\n", c.Transactions, c.Committed)
	}
	if len(a.report.Shares) > 0 {
		fmt.Fprintf(a, "Share groups: %v.\n", a.report.ShareTotals())
	}
	wrong := make(map[Key]bool)
	for i := range a.report.Anomalies {
		wrong[a.report.Anomalies[i].finding().key] = true
	}
	var first, others []string
	for i := range a.report.Partitions {
		p := &a.report.Partitions[i]
		key := Key{p.Topic, p.Partition}
		line := fmt.Sprintf("%v: rank sweep %s (appends %d, reads %d, pairs %d), porcupine %s (steps %d); end %d.",
			key, p.Sweep, p.Appends, p.Reads, p.Pairs, p.Porcupine, p.Steps, p.End)
		if wrong[key] || p.Sweep != Linearizable || p.Porcupine != Linearizable {
			first = append(first, line)
		} else {
			others = append(others, line)
		}
	}
	a.writeLines("", shorten(append(first, others...), a.most.partitions))
}

// writeNotes lists the faults and the changes of leader. If there are too many, it lists the last
// ones before the first anomaly was seen.
func (a *account) writeNotes() {
	notes := slices.DeleteFunc(a.history.Notes(), func(e histories.Event) bool {
		return e.Op == histories.Jepsen || e.Op == histories.Occasion || e.Op == histories.LoadEnded
	})
	if len(notes) == 0 {
		return
	}
	seen := histories.Never
	if all := a.report.Anomalies; len(all) > 0 && len(all[0].Witness) > 0 {
		seen = completion(a.history, slices.Max(all[0].Witness))
	}
	to := len(notes)
	if to > a.most.notes {
		to, _ = slices.BinarySearchFunc(notes, seen, func(e histories.Event, i histories.Index) int { return cmp.Compare(e.Index, i) })
		to = max(to, a.most.notes)
	}
	from := max(0, to-a.most.notes)
	fmt.Fprintln(a, "\nFaults and changes of leader:")
	if from > 0 {
		fmt.Fprintf(a, "   ... %d before these ...\n", from)
	}
	for i := from; i < to; i++ {
		fmt.Fprintf(a, "   %s\n", line(&notes[i]))
	}
	if to < len(notes) {
		fmt.Fprintf(a, "   ... %d after these ...\n", len(notes)-to)
	}
}

func recordName(offset api.Offset, value histories.Value) string {
	switch {
	case value < 0:
		return fmt.Sprintf("offset %d", offset)
	case offset < 0:
		return fmt.Sprintf("value %d", value)
	}
	return fmt.Sprintf("value %d at offset %d", value, offset)
}

// eventsOf returns the event that invoked an operation and the event that completed it, each as a
// line of text. The parameter invoked is the index of the first event. A note has one line.
func eventsOf(h *histories.History, invoked histories.Index) []string {
	if invoked < 0 || int(invoked) >= len(h.Events) {
		return nil
	}
	lines := []string{line(&h.Events[invoked])}
	if h.Events[invoked].Note != nil {
		return lines
	}
	if last := completion(h, invoked); last != histories.Never {
		return append(lines, line(&h.Events[last]))
	}
	return append(lines, "           never answered")
}

// completion returns the index of the event that completed an operation, or Never if there is none.
// The parameter invoked is the index of the event that invoked the operation.
func completion(h *histories.History, invoked histories.Index) histories.Index {
	if invoked < 0 || int(invoked) >= len(h.Events) {
		return histories.Never
	}
	process := h.Events[invoked].Process
	for i := invoked + 1; int(i) < len(h.Events); i++ {
		if e := &h.Events[i]; e.Note == nil && e.Process == process {
			return i
		}
	}
	return histories.Never
}

// line formats an event as a line of text.
func line(e *histories.Event) string {
	const second = 1_000_000_000
	head := fmt.Sprintf("%8d  %4d.%06d s", e.Index, e.Time/second, e.Time%second/1000)
	if e.Kind == histories.Noted {
		return fmt.Sprintf("%s  %s", head, note(e.Note))
	}
	head = fmt.Sprintf("%s  process %d %v", head, e.Process, e.Kind)
	switch {
	case e.Kind == histories.Invoke && e.Call.Topic != "":
		return fmt.Sprintf("%s: %s (%s/%d)", head, describeCall(e.Call), e.Call.Topic, e.Call.Partition)
	case e.Kind == histories.Invoke:
		return fmt.Sprintf("%s: %s", head, describeCall(e.Call))
	case e.Kind == histories.Ok:
		return fmt.Sprintf("%s: %v%s", head, e.Op, describeAnswer(&histories.Call{Op: e.Op}, e.Answer))
	}
	return fmt.Sprintf("%s: %v, %v", head, e.Op, e.Code)
}

// note formats a history event that is not a client operation, such as a fault or a leader change.
func note(n *histories.Note) string {
	switch {
	case n.Op == histories.Leader && n.Topic == "":
		return fmt.Sprintf("node %d leads meta in term %d", n.Node, n.Term)
	case n.Op == histories.Leader:
		return fmt.Sprintf("node %d leads %s/%d in term %d", n.Node, n.Topic, n.Partition, n.Term)
	case n.Op == histories.Retention && n.Topic == "":
		return "the broker gives old records up"
	case n.Op == histories.Retention:
		return fmt.Sprintf("the broker gives old records of %s up", n.Topic)
	case n.Op == histories.Compaction && n.Topic == "":
		return "the broker may compact all topics"
	case n.Op == histories.Compaction:
		return "the broker may compact " + n.Topic
	case n.Op == histories.Allowed:
		return fmt.Sprintf("%q is allowed in %s", n.Name, cmp.Or(n.Topic, "all topics"))
	case n.Op == histories.OpenTransactions:
		return "transactions may stay open"
	case n.Op == histories.Share:
		return fmt.Sprintf("share group %q has a limit of %d deliveries, and locks of %d ms", n.Group, n.DeliveryLimit, n.Lock/1_000_000)
	case n.Op == histories.Recovered:
		return fmt.Sprintf("%s/%d is recovered without the offsets from %d to %d", n.Topic, n.Partition, n.Offset, n.Next-1)
	case n.Op == histories.Drained:
		return fmt.Sprintf("share group %q has nothing left to deliver of %s/%d below offset %d", n.Group, n.Topic, n.Partition, n.Offset)
	case n.Op == histories.Assigned:
		return fmt.Sprintf("member %d of group %q begins to read %s/%d at offset %d", n.Member, n.Group, n.Topic, n.Partition, n.Offset)
	case n.Op == histories.Processed:
		return fmt.Sprintf("member %d of group %q is done with %s/%d below offset %d", n.Member, n.Group, n.Topic, n.Partition, n.Offset)
	case n.Op == histories.Revoked:
		return fmt.Sprintf("member %d of group %q gives %s/%d up", n.Member, n.Group, n.Topic, n.Partition)
	case n.Op == histories.Lost:
		return fmt.Sprintf("member %d of group %q has lost %s/%d", n.Member, n.Group, n.Topic, n.Partition)
	case n.Phase == histories.Point:
		return strings.TrimSpace(n.Name + " " + n.Target)
	}
	return strings.TrimSpace(fmt.Sprintf("%v: %s %s", n.Phase, n.Name, n.Target))
}

// describe formats an operation for the message of an anomaly. A nil operation means that the
// evidence comes from the simulation's final log (Facts), not from a client.
func describe(o *histories.Operation) string {
	if o == nil {
		return "the log itself"
	}
	return fmt.Sprintf("operation %d (process %d: %s)", o.Invoked, o.Process, summarizeOperation(o))
}

// summarizeOperation says in a few words what an operation asked for, and with what result.
func summarizeOperation(o *histories.Operation) string {
	asked := describeCall(o.Call)
	switch {
	case o.Outcome != histories.Ok && o.Completed == histories.Never:
		return asked + " never answered"
	case o.Outcome == histories.Fail:
		return fmt.Sprintf("%s failed, %v", asked, o.Code)
	case o.Outcome == histories.Info:
		return fmt.Sprintf("%s unknown, %v", asked, o.Code)
	}
	return asked + describeAnswer(o.Call, o.Answer)
}

// describeCall says in words what a call asks for.
func describeCall(c *histories.Call) string {
	switch {
	case c.Op == histories.EndTxn && c.Commit:
		return fmt.Sprintf("commit transaction %d", c.Txn)
	case c.Op == histories.EndTxn:
		return fmt.Sprintf("abort transaction %d", c.Txn)
	case c.Txn != 0:
		return fmt.Sprintf("%s in transaction %d", describeRequest(c), c.Txn)
	}
	return describeRequest(c)
}

func describeRequest(c *histories.Call) string {
	switch c.Op {
	case histories.Produce:
		return "produce " + list(c.Values)
	case histories.Fetch:
		return fmt.Sprintf("fetch at %d", c.Offset)
	case histories.ListOffsets:
		if c.Spec == api.OffsetSpec_EARLIEST {
			return "list earliest"
		}
		if c.Spec == api.OffsetSpec_AT_TIME {
			return fmt.Sprintf("list at time %d", c.Time)
		}
		if c.Spec == api.OffsetSpec_HIGHEST_TIME {
			return "list highest time"
		}
		return "list latest"
	case histories.DeleteRecords:
		return fmt.Sprintf("delete records before %d", c.Offset)
	case histories.InitProducer:
		return fmt.Sprintf("init producer %d epoch %d", c.Producer, c.Epoch)
	case histories.Commit:
		to := make([]string, 0, len(c.Offsets))
		for _, o := range c.Offsets {
			to = append(to, fmt.Sprintf("%s/%d at %d", o.Topic, o.Partition, o.Offset))
		}
		return fmt.Sprintf("commit by member %d of group %q of %s", c.Member, c.Group, joinFirst(to))
	case histories.Acquire:
		return fmt.Sprintf("acquire by member %d of group %q", c.Member, c.Group)
	case histories.Acknowledge:
		return fmt.Sprintf("%s by member %d of group %q", DescribeAcks(c.Offsets), c.Member, c.Group)
	case histories.Registry:
		return DescribeRegistryCall(c.Registry)
	case histories.FetchOffset:
		return fmt.Sprintf("ask for the offset of group %q", c.Group)
	}
	return fmt.Sprintf("%v %s", c.Op, c.Topic)
}

// describeAnswer says in words what the answer to a call was.
func describeAnswer(c *histories.Call, a *histories.Answer) string {
	switch c.Op {
	case histories.Produce:
		return fmt.Sprintf(" -> offset %d", a.Offset)
	case histories.Fetch, histories.Acquire:
		if len(a.Records) == 0 && a.Next > 0 {
			return fmt.Sprintf(" -> nothing below %d", a.Next)
		}
		if len(a.Records) == 0 {
			return " -> nothing"
		}
		offsets := make([]api.Offset, len(a.Records))
		for i := range a.Records {
			offsets[i] = a.Records[i].Offset
		}
		if len(offsets) == 1 {
			return fmt.Sprintf(" -> offset %d", offsets[0])
		}
		return " -> offsets " + list(offsets)
	case histories.ListOffsets:
		if a.Found {
			return fmt.Sprintf(" -> %d with time %d", a.Offset, a.Time)
		}
		return fmt.Sprintf(" -> %d", a.Offset)
	case histories.DeleteRecords:
		return fmt.Sprintf(" -> log start %d", a.LogStart)
	case histories.InitProducer:
		return fmt.Sprintf(" -> %d epoch %d", a.Producer, a.Epoch)
	case histories.Registry:
		return " -> " + DescribeRegistryAnswer(a.Registry)
	case histories.FetchOffset:
		return fmt.Sprintf(" -> %d", a.Offset)
	}
	return " -> done"
}

// list formats numbers. Consecutive numbers are written as a range.
func list[T ~int64](numbers []T) string {
	var parts []string
	for i, n := 0, 0; i < len(numbers); i += n {
		for n = 1; i+n < len(numbers) && numbers[i+n] == numbers[i]+T(n); n++ {
		}
		part := fmt.Sprint(numbers[i])
		if n > 1 {
			part = fmt.Sprintf("%d..%d (%d)", numbers[i], numbers[i+n-1], n)
		}
		parts = append(parts, part)
	}
	return joinFirst(parts)
}

// joinFirst joins the parts of a list with commas. If there are many parts, it joins only the first
// ones, and says how many more there are.
func joinFirst(parts []string) string {
	const most = 6
	if len(parts) <= most {
		return strings.Join(parts, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(parts[:most-1], ", "), len(parts)-most+1)
}
