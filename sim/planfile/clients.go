package planfile

import (
	"reflect"
	"slices"
	"strings"

	"github.com/reprise-mq/reprise/sim/plan"
)

// mention is a client that the document calls by its name in stories, such as k2. Its number is known
// only when the workload and the pipeline have their defaults.
type mention struct {
	at     path
	name   string
	number reflect.Value
}

// isMention reports whether a value is the name of a client.
func isMention(at path, text string) bool {
	ofClient := strings.HasSuffix(string(at), ".client") || strings.HasPrefix(string(at), "kafka.clients[")
	return ofClient && text >= "A"
}

// completeClients gives the mentioned clients their numbers.
func (d *decoder) completeClients() error {
	p, w := d.plan, &d.plan.Workload
	all, numbers := p.Clients(), make(map[string]int)
	for i, c := range all {
		numbers[c.Name()] = i
	}
	for _, m := range d.mentions {
		possible := all
		if !strings.HasPrefix(string(m.at), "faults") {
			possible = all[:w.Clients]
		}
		number, ok := numbers[strings.ToLower(m.name)]
		if !ok || number >= len(possible) {
			return d.errorf(m.at, "there is no client %q here; there are %s", m.name, clientNames(possible))
		}
		m.number.SetInt(int64(number))
	}
	if !d.given("operations") && w.Clients > 2 && slices.Contains(p.Kafka.Clients, w.Clients-1) {
		return d.errorf("kafka.clients", "the last client, %d or c%d, creates topics, so it cannot speak Kafka's protocol", w.Clients-1, w.Clients)
	}
	return nil
}

// clientNames lists clients as in "c1 to c5, k1".
func clientNames(all []plan.Client) string {
	var names []string
	for i, c := range all {
		if c.Index == 0 {
			names = append(names, c.Name())
		} else if i+1 == len(all) || all[i+1].Index == 0 {
			names[len(names)-1] += " to " + c.Name()
		}
	}
	return strings.Join(names, ", ")
}
