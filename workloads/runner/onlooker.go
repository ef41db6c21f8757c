package runner

import (
	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/client/core"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/histories"
)

// Onlooker reads topics that another client creates and deletes. It does this like a plain
// consumer: it has a position in each partition. Only the answers to its fetches tell it that a
// topic was deleted or created again.
type Onlooker struct {
	config  OnlookerConfig
	client  *core.Client
	process histories.Process
	at      map[place]position
	turn    int
}

// OnlookerConfig configures an Onlooker, a client that reads topics while another client creates
// and deletes them.
type OnlookerConfig struct {
	Log Log
	// Places lists the partitions to read, in round-robin order.
	Places []Place
	// Recorded returns the name that a topic has in the history, or "" if the name is not known
	// yet.
	Recorded func(api.TopicID) string
	// Until is the time at which to stop reading. Pause is the delay between two reads.
	Until histories.Time
	Pause env.Time
}

// Place identifies a partition by topic name, not by id, so it also applies to a topic that is
// deleted and created again.
type Place struct {
	Topic     string
	Partition api.Partition
}

// position is a topic id and the next offset to read. A topic id of 0 means no position yet.
type position struct {
	id   api.TopicID
	next api.Offset
	// given: this client has received the record just before this position. Its next fetch then
	// sets Call.Continue, which tells the checker to expect no gap.
	given bool
}

// NewOnlooker returns an Onlooker, which reads nothing until Start is called.
func NewOnlooker(config OnlookerConfig) *Onlooker {
	return &Onlooker{config: config, at: map[place]position{}}
}

// Start begins to read through a client core. The driver must flush the core afterwards.
func (o *Onlooker) Start(client *core.Client) {
	o.client, o.process = client, o.config.Log.Recorder.NewProcess()
	o.step()
}

func (o *Onlooker) stepAfterPause() { o.client.After(o.config.Pause, o.step) }

// step reads one partition. Without a position, it first looks up the log start.
func (o *Onlooker) step() {
	if o.config.Log.Now() >= o.config.Until {
		return
	}
	at := o.config.Places[o.turn%len(o.config.Places)]
	o.turn++
	p := place{at.Topic, at.Partition}
	from := o.at[p]
	if from.id == 0 {
		o.client.ListOffsets(at.Topic, at.Partition, api.OffsetSpec_EARLIEST, o.config.Pause, func(r core.Result) {
			if r.Err == nil {
				o.at[p] = position{id: r.Topic, next: api.Offset(r.Response.GetListOffsets().GetOffset())}
			}
			o.stepAfterPause()
		})
		return
	}
	if o.config.Recorded(from.id) == "" {
		o.stepAfterPause()
		return
	}
	o.fetch(p, from)
}

// fetch reads on from a position. If the topic was deleted and created again, it drops the
// position. The next step then starts at the log start of the new topic.
func (o *Onlooker) fetch(p place, from position) {
	log := o.config.Log
	log.Recorder.Invoke(log.Now(), o.process, histories.Call{
		Op: histories.Fetch, Topic: o.config.Recorded(from.id), Partition: p.partition, Offset: from.next, Continue: from.given,
	})
	options := core.FetchOptions{Topic: from.id, MaxBytes: maxFetch, Timeout: 4 * o.config.Pause}
	o.client.Fetch(p.topic, p.partition, from.next, options, func(r core.Result) {
		defer o.stepAfterPause()
		if r.Err != nil {
			log.Recorder.Fail(log.Now(), o.process, r.Err.Code)
			if r.Successor != 0 || r.Err.Code == api.Code_OFFSET_OUT_OF_RANGE {
				delete(o.at, p)
			}
			return
		}
		answer := fetchAnswer(r)
		log.Recorder.Ok(log.Now(), o.process, answer)
		if next, ok := offsetAfter(answer.Records); ok {
			o.at[p] = position{from.id, next, true}
		}
	})
}
