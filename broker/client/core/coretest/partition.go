package coretest

import (
	"maps"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/batch"
)

// Topic is a topic. If a topic is deleted and created again, the new one is another Topic.
type Topic struct {
	Name       string
	ID         api.TopicID
	Partitions []*Partition
}

// Partition is a log and the state of its producers.
type Partition struct {
	Leader   api.NodeID
	Replicas []api.NodeID
	Start    api.Offset
	// Log holds every record ever appended, trimmed or not.
	Log     []batch.Record
	term    uint64
	batches []span
	// producers holds the epoch and the last batches of each producer.
	producers map[api.ProducerID]*producer
}

// span is a batch in the log.
type span struct {
	first api.Offset
	data  []byte
}

type producer struct {
	epoch api.Epoch
	next  api.Sequence
	last  []known
}

type known struct {
	sequence api.Sequence
	count    int32
	base     api.Offset
}

// replicas is how many nodes are listed as the replicas of a partition; fewer in a smaller cluster.
const replicas = 3

// CreateTopic creates a topic, and spreads its leaders round-robin over the nodes.
func (w *World) CreateTopic(name string, partitions int) *Topic {
	w.lastTopic++
	t := &Topic{Name: name, ID: w.lastTopic}
	w.AddPartitions(t, partitions)
	w.topics[name] = t
	return t
}

// AddPartitions adds partitions to a topic, and spreads their leaders round-robin over the nodes.
func (w *World) AddPartitions(t *Topic, count int) {
	members := w.Members()
	for i := range count {
		p := &Partition{term: 1, producers: map[api.ProducerID]*producer{}}
		for n := range min(replicas, len(members)) {
			p.Replicas = append(p.Replicas, members[(i+n)%len(members)])
		}
		p.Leader = p.Replicas[0]
		t.Partitions = append(t.Partitions, p)
	}
}

// Topic returns a topic by name, nil if it does not exist.
func (w *World) Topic(name string) *Topic { return w.topics[name] }

// DeleteTopic deletes a topic.
func (w *World) DeleteTopic(name string) {
	w.Deleted = append(w.Deleted, w.topics[name])
	delete(w.topics, name)
}

// Lead makes a node the leader; 0 leaves the partition without one.
func (p *Partition) Lead(id api.NodeID) {
	p.Leader = id
	p.term++
}

func (t *Topic) info() *api.TopicInfo {
	info := &api.TopicInfo{Name: t.Name, Id: uint64(t.ID)}
	for i, p := range t.Partitions {
		out := &api.PartitionInfo{Partition: int32(i), Leader: uint64(p.Leader), LeaderTerm: p.term}
		for _, id := range p.Replicas {
			out.Replicas = append(out.Replicas, &api.ReplicaInfo{Node: uint64(id), Replica: uint64(id)})
		}
		info.Partitions = append(info.Partitions, out)
	}
	return info
}

// produce appends a batch, if its epoch and sequence allow that.
func (p *Partition) produce(data []byte) *api.Response {
	if p == nil {
		return errorResponse(api.Code_UNKNOWN_TOPIC_OR_PARTITION)
	}
	info, err := batch.Validate(data, batch.NewCodecs(batch.NewGzip()), batch.MaxBytes)
	if err != nil {
		return errorResponse(api.Code_CORRUPT_BATCH)
	}
	base := api.Offset(len(p.Log))
	if info.Producer != 0 {
		if at, code := p.admit(info, base); code != api.Code_OK {
			return errorResponse(code)
		} else if at != base {
			return p.produced(at)
		}
	}
	records, err := batch.Records(data, batch.NewCodecs(batch.NewGzip()))
	if err != nil {
		panic("coretest: " + err.Error())
	}
	batch.SetBaseOffset(data, base)
	p.Log = append(p.Log, records...)
	p.batches = append(p.batches, span{base, data})
	return p.produced(base)
}

func (p *Partition) produced(base api.Offset) *api.Response {
	return api.NewResponse(&api.ProduceResponse{BaseOffset: int64(base), LogStart: int64(p.Start)})
}

// admit returns the offset of a batch, or an error code if it is refused. A batch that was appended
// before keeps its offset.
func (p *Partition) admit(info batch.Info, end api.Offset) (api.Offset, api.Code) {
	state := p.producers[info.Producer]
	switch {
	case state == nil && info.Sequence != 0:
		return 0, api.Code_UNKNOWN_PRODUCER
	case state == nil || info.Epoch > state.epoch && info.Sequence == 0:
		state = &producer{epoch: info.Epoch}
		p.producers[info.Producer] = state
	case info.Epoch < state.epoch:
		return 0, api.Code_PRODUCER_FENCED
	case info.Epoch > state.epoch:
		return 0, api.Code_OUT_OF_ORDER_SEQUENCE
	}
	for _, k := range state.last {
		if k.sequence == info.Sequence && k.count == info.Count {
			return k.base, api.Code_OK
		}
	}
	if info.Sequence != state.next {
		if (info.Sequence-state.next)&math.MaxInt32 < math.MaxInt32/2 {
			return 0, api.Code_OUT_OF_ORDER_SEQUENCE
		}
		return 0, api.Code_DUPLICATE_SEQUENCE
	}
	state.next = (info.Sequence + api.Sequence(info.Count)) & math.MaxInt32
	state.last = append(state.last, known{info.Sequence, info.Count, end})
	state.last = state.last[max(0, len(state.last)-5):]
	return end, api.Code_OK
}

func (p *Partition) fetch(q *api.FetchRequest) *api.Response {
	if q.Offset < int64(p.Start) || q.Offset > int64(len(p.Log)) {
		return errorResponse(api.Code_OFFSET_OUT_OF_RANGE)
	}
	out := &api.FetchResponse{HighWatermark: int64(len(p.Log)), LogStart: int64(p.Start)}
	for i, b := range p.batches {
		ends := int64(len(p.Log))
		if i+1 < len(p.batches) {
			ends = int64(p.batches[i+1].first)
		}
		if ends <= q.Offset {
			continue
		}
		if len(out.Batches) > 0 && q.MaxBytes > 0 && len(out.Batches)+len(b.data) > int(q.MaxBytes) {
			break
		}
		out.Batches = append(out.Batches, b.data...)
	}
	return api.NewResponse(out)
}

func (p *Partition) listOffsets(q *api.ListOffsetsRequest) *api.Response {
	offset := int64(len(p.Log))
	switch q.Spec {
	case api.OffsetSpec_EARLIEST:
		offset = int64(p.Start)
	case api.OffsetSpec_AT_TIME:
		if i := slices.IndexFunc(p.Log[p.Start:], func(r batch.Record) bool { return int64(r.Timestamp) >= q.Time }); i >= 0 {
			offset = int64(p.Start) + int64(i)
		}
	}
	return api.NewResponse(&api.ListOffsetsResponse{Offset: offset})
}

func (p *Partition) describeProducers() *api.Response {
	out := &api.DescribeProducersResponse{Known: int32(len(p.producers))}
	for _, id := range slices.Sorted(maps.Keys(p.producers)) {
		out.Producers = append(out.Producers, &api.ProducerState{ProducerId: int64(id), Epoch: int32(p.producers[id].epoch)})
	}
	return api.NewResponse(out)
}

func (p *Partition) deleteRecords(q *api.DeleteRecordsRequest) *api.Response {
	before := api.Offset(q.Before)
	if before < 0 {
		before = api.Offset(len(p.Log))
	}
	if before > api.Offset(len(p.Log)) {
		return errorResponse(api.Code_OFFSET_OUT_OF_RANGE)
	}
	p.Start = max(p.Start, before)
	return api.NewResponse(&api.DeleteRecordsResponse{LogStart: int64(p.Start)})
}
