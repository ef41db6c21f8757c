package clients

import (
	"reflect"
	"testing"

	"github.com/reprise-mq/reprise/broker/prng"
	"github.com/reprise-mq/reprise/broker/registry"
	"github.com/reprise-mq/reprise/broker/registry/format"
	"github.com/reprise-mq/reprise/broker/registry/language"
	"github.com/reprise-mq/reprise/sim/plan"
)

// The workload gets the same answers and records from the simulator's parser as from that of real nodes.
func TestSimpleSchemasAreJudgedAsByANode(t *testing.T) {
	t.Parallel()
	incompatible, stored := 0, 0
	for seed := range uint64(10) {
		load := newSchemaLoad(&plan.Plan{Registry: plan.Registry{Subjects: 3}})
		random := prng.New(seed)
		simulated := registry.NewState(parseSimpleSchema)
		node := registry.NewState(format.Parser)
		for range 500 {
			call := load.draw(random)
			answer, records := load.carryOut(simulated, &call)
			wantAnswer, wantRecords := load.carryOut(node, &call)
			if !reflect.DeepEqual(answer, wantAnswer) || !reflect.DeepEqual(records, wantRecords) {
				t.Fatalf("seed %d, %+v: got %+v and %q, want %+v and %q", seed, call, answer, records, wantAnswer, wantRecords)
			}

			load.learn(&answer)
			for _, r := range records {
				simulated.Apply(r.Key, r.Value)
				node.Apply(r.Key, r.Value)
			}
			if answer.Refused == int64(registry.Incompatible) {
				incompatible++
			}
		}
		stored += int(node.Stats().HighestID)
	}
	if incompatible < 100 || stored < 100 {
		t.Errorf("only %d schemas were incompatible, and %d were stored", incompatible, stored)
	}
}

func TestOtherSchemasAreRefused(t *testing.T) {
	t.Parallel()
	text := simpleSchema{kind: "long", number: 7}.Text()
	for _, other := range []string{"", `"string"`, text[:len(text)-1], text + "}"} {
		if _, err := parseSimpleSchema(language.Avro, other, nil); err == nil {
			t.Errorf("%q is accepted", other)
		}
	}
}
