package checker

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"github.com/anishathalye/porcupine"

	"github.com/reprise-mq/reprise/histories"
)

// This file judges the operations of a schema registry. Two direct checks come first, because their proofs are short:
// an id has one schema, and an acknowledged schema stays. Then porcupine searches for an order of all operations.

// mostWitnesses is how many changes are shown with an operation that no order explains.
const mostWitnesses = 8

// registry has the Registry operations of a history.
type registry struct {
	findings *findings
	// operations are those that may have had an effect or have an answer, in the order of their invocations.
	operations []*histories.Operation
	// firstOf has, for each id, the first operation that has told its schema.
	firstOf map[int64]*histories.Operation
	// outOfBudget: a search has ended without a result.
	outOfBudget bool
}

// checkRegistry returns nil if the history has no Registry operation.
func (r *run) checkRegistry() *registry {
	var g *registry
	for i := range r.operations {
		o := &r.operations[i]
		if o.Call.Op != histories.Registry {
			continue
		}
		if g == nil {
			g = &registry{findings: r.findings, firstOf: make(map[int64]*histories.Operation)}
		}
		if o.Outcome == histories.Ok || o.Outcome == histories.Info && o.Call.Registry.Request.Writes() {
			g.operations = append(g.operations, o)
		}
	}

	if g != nil && g.checkIDs() && g.checkKept() {
		for _, part := range g.independentParts() {
			g.checkOrder(part)
		}
	}
	return g
}

// isRefused reports whether the registry has found nothing, or has rejected a change.
func isRefused(o *histories.Operation) bool {
	return o.Outcome == histories.Ok && o.Answer.Registry.Refused != 0
}

// identityOf returns the id and the schema that an operation has tied together, or zeros.
func identityOf(o *histories.Operation) (id, schema int64) {
	if o.Outcome != histories.Ok || isRefused(o) {
		return 0, 0
	}
	switch c, a := o.Call.Registry, o.Answer.Registry; c.Request {
	case histories.RegisterSchema, histories.LookUpSchema:
		return a.ID, c.Schema
	case histories.GetSchema:
		return c.ID, a.Schema
	}
	return 0, 0
}

// checkIDs reports whether each id stands for one schema. That holds for good, also after a permanent deletion,
// because records with the id may still be around.
func (g *registry) checkIDs() (ok bool) {
	ok = true
	for _, o := range g.operations {
		id, schema := identityOf(o)
		first := g.firstOf[id]
		if id == 0 {
			continue
		}
		if first == nil {
			g.firstOf[id] = o
		} else if _, other := identityOf(first); other != schema {
			ok = false
			g.report(SchemaIDReused, nil, witness(first, o), "%s and %s have the id %d for different schemas",
				describe(first), describe(o), id)
		}
	}
	return ok
}

// checkKept reports whether each id was found after its registration, unless a permanent deletion may explain that.
func (g *registry) checkKept() (ok bool) {
	ok = true
	registered := make(map[int64]*histories.Operation)
	// erasures has the permanent deletions of each subject that may have happened.
	erasures := make(map[string][]*histories.Operation)
	for _, o := range g.operations {
		c := o.Call.Registry
		if c.Permanent && !isRefused(o) {
			erasures[c.Subject] = append(erasures[c.Subject], o)
		}
	}

	for _, o := range g.operations {
		c := o.Call.Registry
		if id, _ := identityOf(o); id != 0 && c.Request == histories.RegisterSchema && registered[id] == nil {
			registered[id] = o
		}
		write := registered[c.ID]
		if c.Request != histories.GetSchema || !isRefused(o) || write == nil {
			continue
		}
		explains := func(e *histories.Operation) bool { return e.Deadline() > write.Invoked && e.Invoked < o.Completed }
		if write.Completed < o.Invoked && !slices.ContainsFunc(erasures[write.Call.Registry.Subject], explains) {
			ok = false
			g.report(LostSchema, o, witness(write, o),
				"%s does not find the schema of %s, which nobody has deleted for good", describe(o), describe(write))
		}
	}
	return ok
}

// independentParts groups the operations so that no group affects another. Subjects belong together if they have a
// schema in common. It leaves out the reads of ids that no answer explains, and stale ones that have found a schema.
func (g *registry) independentParts() (parts [][]*histories.Operation) {
	// A thing is a subject or a schema.
	type thing struct {
		subject string
		schema  int64
	}
	joined := make(map[thing]thing)
	root := func(t thing) thing {
		for {
			next, ok := joined[t]
			if !ok {
				return t
			}
			if after, ok := joined[next]; ok {
				joined[t] = after // this keeps the paths short
			}
			t = next
		}
	}
	for _, o := range g.operations {
		c := o.Call.Registry
		subject := root(thing{subject: c.Subject})
		schema := root(thing{schema: c.Schema})
		if c.Schema != 0 && subject != schema {
			joined[schema] = subject
		}
	}

	numbers := make(map[thing]int)
	for _, o := range g.operations {
		c := o.Call.Registry
		about := thing{subject: c.Subject}
		if c.Request == histories.GetSchema {
			if g.firstOf[c.ID] == nil || c.MayBeStale && !isRefused(o) {
				continue
			}
			_, schema := identityOf(g.firstOf[c.ID])
			about = thing{schema: schema}
		}

		about = root(about)
		if _, ok := numbers[about]; !ok {
			numbers[about] = len(parts)
			parts = append(parts, nil)
		}
		parts[numbers[about]] = append(parts[numbers[about]], o)
	}
	return parts
}

// checkOrder reports the first answer that no order of a part's operations explains.
func (g *registry) checkOrder(part []*histories.Operation) {
	switch searchRegistry(part, histories.Never) {
	case Linearizable:
		return
	case OutOfBudget:
		g.outOfBudget = true
		return
	}

	unanswered := func(o *histories.Operation) bool { return o.Outcome != histories.Ok }
	answered := slices.DeleteFunc(slices.Clone(part), unanswered)
	slices.SortFunc(answered, func(a, b *histories.Operation) int { return cmp.Compare(a.Completed, b.Completed) })
	// The last answer is the culprit if no earlier one is, so the search leaves it out.
	culprit := answered[sort.Search(len(answered)-1, func(i int) bool {
		return searchRegistry(part, answered[i].Completed) == Illegal
	})]

	var changes []*histories.Operation
	for _, o := range part {
		c := o.Call.Registry
		concerns := c.Subject == culprit.Call.Registry.Subject || culprit.Call.Registry.Request == histories.GetSchema
		if o != culprit && c.Request.Writes() && !isRefused(o) && concerns && o.Invoked < culprit.Completed {
			changes = append(changes, o)
		}
	}
	changes = changes[max(0, len(changes)-mostWitnesses):]
	g.report(WrongRegistryAnswer, culprit, witness(append(changes, culprit)...),
		"no order of the registry's operations explains %s", describe(culprit))
}

// searchRegistry runs porcupine on the operations as they were known at an event.
func searchRegistry(part []*histories.Operation, until histories.Index) Judgement {
	var list []porcupine.Operation
	for _, o := range part {
		searched := porcupine.Operation{Input: o.Call.Registry, Call: int64(o.Invoked), Return: int64(histories.Never)}
		switch {
		case o.Outcome == histories.Ok && o.Completed <= until:
			searched.Output = o.Answer.Registry
			searched.Return = int64(o.Completed)
		case o.Invoked > until || !o.Call.Registry.Request.Writes():
			continue
		}
		list = append(list, searched)
	}

	if len(list) > mostPiece {
		return OutOfBudget
	}
	budget := stepsAtLeast + stepsPerOperation*len(list)
	switch legal := porcupine.CheckOperations(registryModel(&budget), list); {
	case legal:
		return Linearizable
	case budget < 0:
		return OutOfBudget
	}
	return Illegal
}

// report adds an anomaly. culprit may be nil.
func (g *registry) report(name Name, culprit *histories.Operation, proof []histories.Index, format string, args ...any) {
	a := Anomaly{Name: name, Offset: -1, Value: -1, Witness: proof, Message: fmt.Sprintf(format, args...)}
	if culprit != nil {
		a.Culprit = culprit.Completed
	}
	g.findings.add(Key{}, a)
}

// countOccasions counts the answers that depend on an earlier, acknowledged registration.
func (g *registry) countOccasions(all occasions) {
	// acknowledged has the first acknowledgement of each id, and first that of any.
	acknowledged := make(map[int64]histories.Index)
	first := histories.Never
	for _, o := range g.operations {
		id, _ := identityOf(o)
		at, known := acknowledged[id]
		switch {
		case id == 0:
		case o.Call.Registry.Request != histories.RegisterSchema:
			if known && at < o.Invoked {
				all.add(PromiseRegistered, "schemas read after their acknowledgement", 1)
			}
		case !known:
			if first < o.Completed {
				all.add(PromiseRegistered, "ids given after another one", 1)
			}
			acknowledged[id] = o.Completed
			first = min(first, o.Completed)
		}
	}
}

// DescribeRegistryCall says in words what a Registry operation asks for.
func DescribeRegistryCall(c *histories.RegistryCall) string {
	how := "softly"
	if c.Permanent {
		how = "for good"
	}
	switch c.Request {
	case histories.RegisterSchema:
		return fmt.Sprintf("register schema %d in subject %q", c.Schema, c.Subject)
	case histories.LookUpSchema:
		return fmt.Sprintf("look schema %d up in subject %q", c.Schema, c.Subject)
	case histories.GetSchema:
		return fmt.Sprintf("get the schema with id %d", c.ID)
	case histories.ListVersions:
		return fmt.Sprintf("list the versions of subject %q", c.Subject)
	case histories.DeleteVersion:
		return fmt.Sprintf("delete version %d of subject %q %s", c.Version, c.Subject, how)
	case histories.DeleteSubject:
		return fmt.Sprintf("delete subject %q %s", c.Subject, how)
	case histories.SetLevel:
		return fmt.Sprintf("set the level of subject %q to %q", c.Subject, c.Level)
	}
	return fmt.Sprintf("get the level of subject %q", c.Subject)
}

// DescribeRegistryAnswer says in words how a Registry operation was answered.
func DescribeRegistryAnswer(a *histories.RegistryAnswer) string {
	switch {
	case a.Refused != 0:
		return fmt.Sprintf("refused with %d", a.Refused)
	case a.ID != 0:
		return fmt.Sprintf("id %d, version %d", a.ID, a.Version)
	case a.Schema != 0:
		return fmt.Sprintf("schema %d", a.Schema)
	case len(a.Versions) > 0:
		return "versions " + list(a.Versions)
	case a.Level != "":
		return fmt.Sprintf("level %q", a.Level)
	}
	return "done"
}
