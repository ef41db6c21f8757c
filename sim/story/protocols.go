package story

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/plan"
	"github.com/reprise-mq/reprise/sim/recording"
)

// KafkaClients returns the protocol of each client that speaks Kafka's, in words. The recording knows
// those of a user's program, and the plan knows the details of all others.
func KafkaClients(p *plan.Plan, r *recording.Recording) map[string]string {
	const kafka = "Kafka's protocol"
	speaks := make(map[string]string)
	for _, host := range r.KafkaClients {
		speaks[host] = kafka
	}
	var stepOf []int
	for i, s := range p.Pipeline.Steps {
		stepOf = append(stepOf, slices.Repeat([]int{i}, s.Workers+s.Rivals)...)
	}
	for _, c := range p.Clients() {
		switch {
		case c.Kind == plan.KafkaConsole, c.Kind == plan.ShareOperator, c.FloodsWithKafka(),
			c.Kind == plan.WorkloadClient && slices.Contains(p.Kafka.Clients, c.Index), c.Kind == plan.PipelineReader && c.Index >= p.Pipeline.Readers:
			speaks[c.Name()] = kafka
		case c.Kind == plan.ShareMember:
			speaks[c.Name()] = fmt.Sprintf("%s (share group %s)", kafka, plan.ShareGroupName(p.Kafka.ShareMembers()[c.Index]))
		case c.Kind == plan.KafkaMember:
			speaks[c.Name()] = fmt.Sprintf("%s (%s rebalancing)", kafka, cmp.Or(p.Kafka.Protocol, plan.Eager))
		case c.Kind == plan.PipelineWorker && p.Pipeline.Steps[stepOf[c.Index]].Kafka > 0:
			s, group := p.Pipeline.Steps[stepOf[c.Index]], ""
			if stepOf[c.Index] > 0 { // the first step reads nothing
				group = fmt.Sprintf(", %s rebalancing", cmp.Or(s.Protocol, plan.Eager))
			}
			speaks[c.Name()] = fmt.Sprintf("%s (transactions v%d%s)", kafka, s.Kafka, group)
		}
	}
	return speaks
}

// protocols says which protocol the clients among some hosts speak. It returns "" if there is no client.
func protocols(p *plan.Plan, r *recording.Recording, hosts []string) string {
	kafka, speakers := KafkaClients(p, r), make(map[string][]string)
	for _, host := range slices.Compact(slices.Sorted(slices.Values(hosts))) {
		asks := func(e recording.Event) bool { return e.Host == host && e.Kind == recording.Asked }
		if kafka[host] != "" || host != "" && !recording.IsNode(host) && slices.ContainsFunc(r.Events, asks) {
			protocol := cmp.Or(kafka[host], "Reprise's protocol")
			speakers[protocol] = append(speakers[protocol], host)
		}
	}
	var all []string
	for _, protocol := range slices.Sorted(maps.Keys(speakers)) {
		verb := "speaks"
		if len(speakers[protocol]) > 1 {
			verb = "speak"
		}
		all = append(all, fmt.Sprintf("%s %s %s.", strings.Join(speakers[protocol], ", "), verb, protocol))
	}
	return strings.Join(all, " ")
}
