package appjudge

import (
	"slices"

	"github.com/reprise-mq/reprise/sim/internal/baseline"
)

// An origin is looked for in the first maxOriginFields fields of a record.
const maxOriginFields = 32

// origin ties each result of a baseline to one record of an input topic, by a field that they have in common.
type origin struct {
	topic string
	// inputField and field are its names in inputs and in results. inputs has the record for each of its texts.
	inputField, field string
	inputs            map[string]*record
}

func (o *origin) idOf(r baseline.Result) string { return textOf(r.Fields(), o.field) }

func textOf(fields []baseline.Field, name string) string {
	if i := slices.IndexFunc(fields, func(f baseline.Field) bool { return f.Name == name }); i >= 0 {
		return fields[i].Text
	}
	return ""
}

// sources returns the input topics of the rule, or else those that the test has fed to the program.
func (c *comparison) sources() (topics []string) {
	for _, p := range c.partitions {
		isFed := func(r *record) bool { return writer(r).Harness && len(r.Deliveries) > 0 }
		if slices.Contains(c.Inputs, p.Topic) || len(c.Inputs) == 0 && p.Topic != c.topic && slices.ContainsFunc(c.Stored[p], isFed) {
			topics = append(topics, p.Topic)
		}
	}
	return slices.Compact(topics)
}

// findOrigins returns at most one origin for each source. A join has several, and a total has none.
func (c *comparison) findOrigins() (origins []*origin) {
	for _, topic := range c.sources() {
		if o := c.findOrigin(topic); o != nil {
			origins = append(origins, o)
		}
	}
	return origins
}

func (c *comparison) findOrigin(topic string) *origin {
	inputs := visibleIn(c.Log, topic)
	if len(inputs) == 0 || len(c.base.Results) == 0 {
		return nil
	}
	sample := c.base.Results[0]
	from, to := baseline.Fields(inputs[0].Key, inputs[0].Value), c.base.Kept(sample)
	for _, in := range from[:min(len(from), maxOriginFields)] {
		o := &origin{topic: topic, inputField: in.Name, inputs: indexBy(inputs, in.Name)}
		for _, out := range to[:min(len(to), maxOriginFields)] {
			// A count looks like a numeric id, so a number under another name counts only if it is the first field.
			isLikely := !baseline.IsNumber(out.Text) || in.Name == out.Name && in.Name != "value" || out == to[0]
			if o.field = out.Name; isLikely && !slices.ContainsFunc(c.base.Results, func(r baseline.Result) bool { return o.inputs[o.idOf(r)] == nil }) {
				return o
			}
		}
	}
	return nil
}

// indexBy returns records by the text of a field, or nil if that does not tell them apart.
func indexBy(records []*record, field string) map[string]*record {
	index := map[string]*record{}
	for _, r := range records {
		text := textOf(baseline.Fields(r.Key, r.Value), field)
		if text == "" || index[text] != nil {
			return nil
		}
		index[text] = r
	}
	return index
}

// explain returns the cause of a lost or double result, as the rule "once" would name it for the result's input.
// The finding has only its name if that input is unknown.
func (c *comparison) explain(origins []*origin, result baseline.Result, name string) Finding {
	if len(origins) > 1 && name == LostResult {
		return c.whyUnjoined(origins, result).finding(name)
	}
	if len(origins) == 0 {
		return Finding{Name: name}
	}
	o := slices.MaxFunc(origins, func(a, b *origin) int {
		return len(a.inputs[a.idOf(result)].Deliveries) - len(b.inputs[b.idOf(result)].Deliveries)
	})
	once := Rule{Inputs: []string{o.topic}, Outputs: []string{c.topic}, AtLeastOnce: true, AtMostOnce: true, ViaOutbox: c.ViaOutbox}
	once.By.learned = c.identityFor(o, result)
	names := map[string][]string{LostResult: {LostResult, OutOfDeliveries, RejectedInput, NotProcessed}, DoubleResult: {AbortedResult, DoubleResult}}[name]
	for _, f := range c.match(once).findings() {
		if slices.Contains(names, f.Name) {
			return f
		}
	}
	return Finding{Name: name}
}

// identityFor returns an identity by which each input has one result of the baseline. Of those that differ in this
// run it knows only the given one, so that a finding is about that.
func (c *comparison) identityFor(o *origin, concerned baseline.Result) *learnedIdentity {
	chosen := map[string]baseline.Content{}
	for _, r := range c.base.Results {
		chosen[o.idOf(r)] = c.base.Content(r)
	}
	for _, i := range c.Missing {
		delete(chosen, o.idOf(c.base.Results[i]))
	}
	for _, i := range c.Repeated {
		delete(chosen, o.idOf(c.view(c.results[i])))
	}
	chosen[o.idOf(concerned)] = c.base.Content(concerned)
	return new(learnedIdentity(func(r *record) (string, bool) {
		if r.Partition.Topic == c.topic {
			id := o.idOf(c.view(r))
			return id, chosen[id] == c.base.Content(c.view(r))
		}
		id := textOf(baseline.Fields(r.Key, r.Value), o.inputField)
		_, found := chosen[id]
		return id, found
	}))
}
