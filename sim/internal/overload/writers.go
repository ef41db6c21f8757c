package overload

import (
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
	"github.com/reprise-mq/reprise/sim/recording"
)

// writers follows the batches of the quiet clients. A client has only a few batches of a partition in flight,
// so a further record stays in the client until one of them is acknowledged.
type writers struct {
	open map[requestID]writerID
	// steps has the requests and acknowledgements of each writer, oldest first.
	steps map[writerID][]step
}

type writerID struct {
	client, topic string
	partition     int32
}

type step struct {
	at           histories.Time
	acknowledges bool
}

func newWriters() writers {
	return writers{open: make(map[requestID]writerID), steps: make(map[writerID][]step)}
}

func (w *writers) asked(now histories.Time, connection env.Endpoint, q *api.Request) {
	if p := q.GetProduce(); p != nil {
		id := writerID{recording.Name(connection), p.GetTopic().GetName(), p.GetPartition()}
		w.open[requestID{connection, q.GetId()}] = id
		w.steps[id] = append(w.steps[id], step{at: now})
	}
}

func (w *writers) answered(now histories.Time, connection env.Endpoint, r *api.Response) {
	if id, known := w.open[requestID{connection, r.GetId()}]; known && r.GetProduce() != nil {
		w.steps[id] = append(w.steps[id], step{at: now, acknowledges: true})
	}
}

// heldUntil returns when an earlier batch made way for a produce. It returns false if the client has sent a
// batch before that, or still waits.
func (w *writers) heldUntil(client string, invoke histories.Event) (histories.Time, bool) {
	steps := w.steps[writerID{client, invoke.Call.Topic, int32(invoke.Call.Partition)}]
	i := slices.IndexFunc(steps, func(s step) bool { return s.at >= invoke.Time })
	if i < 0 || !steps[i].acknowledges {
		return 0, false
	}
	return steps[i].at, true
}
