package duties

import (
	"cmp"
	"math"
	"slices"

	"github.com/reprise-mq/reprise/broker/api"
	"github.com/reprise-mq/reprise/broker/env"
	"github.com/reprise-mq/reprise/broker/partition"
	"github.com/reprise-mq/reprise/sim/oracle"
	"github.com/reprise-mq/reprise/sim/testbed"
)

// WrongWait: a long poll goes on although its records are there, or ends early without any.
const WrongWait oracle.Name = "wrong-wait"

// maxHasty is how many polls of a connection may end early and empty, in a row. One does when its replica
// changes its role, or when its session moves on.
const maxHasty = 8

// polls has the requests for records that a process has not answered.
type polls struct {
	open []*poll
	// sessions has the positions of each connection's fetch session.
	sessions map[env.Endpoint][]position
	hasty    map[env.Endpoint]int
}

func newPolls() polls {
	return polls{sessions: make(map[env.Endpoint][]position), hasty: make(map[env.Endpoint]int)}
}

// poll is a fetch, a wait of the Kafka gateway, or a share group's request.
type poll struct {
	testbed.RequestKey
	positions []position
	isolation api.Isolation
	minBytes  int32
	// share is the name of a share group, whose state replaces offsets and isolation.
	share string
	// anyReplica: it is a fetch that a follower may answer.
	anyReplica bool
	// began is by the node's clock.
	began, wait env.Time
	// places is at how many places the node may park it.
	places int
	// due is when its time is up at the latest, or 0 while the node may still be busy with its beginning.
	due env.Time
	// hasRoom is what hasRoomForPolls said when it came. gone: its connection is lost.
	hasRoom, gone bool
}

type position struct {
	key    uint64
	group  api.GroupID
	offset api.Offset
}

// groupOf returns api.MetaGroup for an unknown partition.
func (j *Judge) groupOf(ref *api.TopicRef, number int32) api.GroupID {
	if m := j.run.Oracle.Meta(); m != nil {
		t := m.TopicByID(api.TopicID(ref.GetId()))
		if ref.GetId() == 0 {
			t = m.TopicByName(ref.GetName())
		}
		if t != nil && number >= 0 && int(number) < len(t.Partitions) {
			return t.Partitions[number].Group
		}
	}
	return api.MetaGroup
}

func (p *process) beginPoll(key testbed.RequestKey, request *api.Request) {
	var w *poll
	switch body := request.Body.(type) {
	case *api.Request_Fetch:
		q := body.Fetch
		at := position{group: p.groupOf(q.Topic, q.Partition), offset: api.Offset(q.Offset)}
		w = &poll{positions: []position{at}, isolation: q.Isolation, minBytes: q.MinBytes, anyReplica: q.AnyReplica, places: 1}
	case *api.Request_AwaitRecords:
		w = &poll{positions: p.awaited(key.Client, body.AwaitRecords), isolation: body.AwaitRecords.Isolation}
		w.places = math.MaxInt32 // only the node knows what its session has kept after a refusal
	case *api.Request_Acquire:
		w = &poll{share: body.Acquire.Group, minBytes: body.Acquire.MinBytes, places: len(body.Acquire.Sources)}
		for _, s := range body.Acquire.Sources {
			w.positions = append(w.positions, position{group: p.groupOf(s.Topic, s.Partition)})
		}
	default:
		return
	}
	millis := cmp.Or(request.GetFetch().GetMaxWaitMs(), request.GetAwaitRecords().GetMaxWaitMs(), request.GetAcquire().GetMaxWaitMs())
	w.RequestKey, w.began, w.wait = key, p.node.Host.Now(), min(env.Time(millis)*env.Millisecond, p.limits.FetchWait)
	w.hasRoom = p.hasRoomForPolls()
	p.open = append(p.open, w)
}

// hasRoomForPolls reports whether the node is sure to stay below its limit on waiting fetches. Polls are judged only
// then, because at the limit a node may answer a poll at once, or leave it until its time is over.
func (p *process) hasRoomForPolls() bool { return !p.lowers("WaitingFetches") && !p.node.FailsCalls() }

// awaited returns the positions of a request, and those that its session has kept.
func (p *process) awaited(client env.Endpoint, q *api.AwaitRecordsRequest) (all []position) {
	for _, at := range q.Positions {
		all = append(all, position{at.Key, p.groupOf(at.Topic, at.Partition), api.Offset(at.Offset)})
	}
	for _, old := range p.sessions[client] {
		replaced := slices.ContainsFunc(all, func(at position) bool { return at.key == old.key })
		if q.Session == api.AwaitRecordsRequest_UPDATE && !replaced && !slices.Contains(q.Forgotten, old.key) {
			all = append(all, old)
		}
	}
	if q.Session != api.AwaitRecordsRequest_NONE {
		p.sessions[client] = all
	}
	return all
}

func (p *process) endPoll(key testbed.RequestKey, r *api.Response) {
	i := slices.IndexFunc(p.open, func(w *poll) bool { return w.RequestKey == key })
	if i < 0 {
		return
	}
	w, took := p.open[i], p.node.Host.Now()-p.open[i].began
	p.open = slices.Delete(p.open, i, i+1)
	if !w.hasRoom || w.gone {
		return
	}
	if w.anyReplica && (r.Error == nil || r.Error.Code == api.Code_NOT_LEADER && took == 0) {
		p.noteFollowerRead(w.positions[0].group, r.Error == nil)
	}
	switch {
	case w.wait <= 0:
	case took >= w.wait || !isEmpty(r) || !p.hasRoomForPolls():
		delete(p.hasty, key.Client)
	case p.hasty[key.Client] < maxHasty:
		p.hasty[key.Client]++
	default:
		p.fail(WrongWait, oracle.About(oracle.Clients).On(key.Client), "keeps answering %s without records before its time: now after %d of %d ms",
			key.Client, took/env.Millisecond, w.wait/env.Millisecond)
	}
}

// isEmpty reports whether an answer leaves its client nothing to do but ask again.
func isEmpty(r *api.Response) bool {
	f, news := r.GetFetch(), func(l *api.AwaitRecordsResponse_Log) bool { return !l.AtEnd || l.PreferredNode != 0 }
	return r.Error == nil && len(f.GetBatches())+len(f.GetAcquisition().GetRefusals()) == 0 && f.GetNextOffset() == 0 &&
		!slices.ContainsFunc(r.GetAwaitRecords().GetLogs(), news)
}

// checkPolls needs no bound on time: a node that has a poll's records, and is not busy, has forgotten the poll.
func (p *process) checkPolls() {
	for _, w := range p.open {
		if !w.hasRoom || w.gone {
			continue
		}
		bytes, about := 0, oracle.About(oracle.Clients)
		for _, at := range w.positions {
			if n := p.supply(w, at); n > 0 {
				bytes, about = bytes+n, about.In(at.group)
			}
		}
		forgotten := fact{what: "neglects a poll", name: string(w.Client), numbers: [2]uint64{w.ID}}
		if bytes >= int(max(w.minBytes, 1)) && !p.isBusy() && p.holds(forgotten).age > 0 {
			p.fail(WrongWait, about.On(w.Client), "keeps %s waiting, although it has %d bytes for it and nothing else to do; the request came %d ms ago, with a minimum of %d",
				w.Client, bytes, (p.node.Host.Now()-w.began)/env.Millisecond, w.minBytes)
		}
	}
}

// supply returns a lower bound on the bytes that a poll could get at a position.
func (p *process) supply(w *poll, at position) (bytes int) {
	o, isolation := p.run.Oracle, w.isolation
	log := o.Partition(at.group)
	if log == nil || !p.replicas[at.group].isCurrent() || !p.replicas[api.MetaGroup].isCurrent() || w.minBytes > 1 && o.Compacted(at.group) {
		return 0
	}
	if w.share != "" {
		at.offset, isolation = p.firstAvailable(w.share, at.group), o.Meta().GroupConfig(w.share).Isolation
	}
	if at.offset < log.LogStart() {
		return 0
	}
	o.Tail(at.group, at.offset, func(base api.Offset, batch []byte, _ oracle.Transaction) {
		if bytes <= int(w.minBytes) && (base < log.Stable() || isolation == api.Isolation_READ_UNCOMMITTED) && o.Deliverable(at.group, base, true) {
			bytes += len(batch)
		}
	})
	return bytes
}

// firstAvailable returns the first offset that a share group may get, or -1 if a limit may hold it back.
func (p *process) firstAvailable(group string, id api.GroupID) api.Offset {
	locks := int64(p.run.Oracle.Meta().GroupConfig(group).MaxLocks)
	if p.lowers("ShareStateBytes") {
		locks = 0
	}
	return firstAvailableIn(p.run.Oracle.Partition(id), group, locks)
}

// firstAvailableIn does not go by the share's description, which lists waiting dead letters like available records.
// They are never delivered, but take locks.
func firstAvailableIn(log *partition.State, group string, locks int64) api.Offset {
	if log == nil {
		return -1
	}
	s, begun := log.Shares().Get(group)
	for _, r := range s.Runs {
		from := max(r.From, log.LogStart())
		if r.Member == "" && from < r.To {
			return from
		}
		locks -= int64(max(r.To-from, 0))
	}
	for _, l := range log.Shares().Letters(group) {
		locks -= int64(l.To - l.From)
	}
	if !begun || locks <= 0 {
		return -1
	}
	return max(s.Next, log.LogStart())
}

// stepsOfPolls are the parts of a node's backlog that the answer to a poll may wait for.
var stepsOfPolls = []string{
	"reads that wait for a quorum", "bytes reserved for fetches", "fetches that wait for memory", "bytes of jobs", "searches by time",
	"waiting proposals", "unproposed changes of shares", "requests to other nodes", "groups that wait for the disk",
}

func (p *process) isBusy() (busy bool) {
	p.broker.Backlog(func(what string, amount int) { busy = busy || amount > 0 && slices.Contains(stepsOfPolls, what) })
	return busy
}
