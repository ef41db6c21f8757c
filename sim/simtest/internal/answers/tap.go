package answers

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Faults decides for a Tap.
type Faults interface {
	// Watches is called with each request that begins to set out. It reports whether a fault may hit the request.
	Watches(request kmsg.Key) bool
	// Choose returns a row for which fits holds, if a fault is to give that answer now.
	Choose(request kmsg.Key, fits func(Row) bool) (Row, bool)
	// Delay calls resume when the fault that has chosen a Delayed row is over.
	Delay(row Row, resume func())
	// NoteFewAcks is called with a watched produce that has acks=0 or acks=1.
	NoteFewAcks()
}

// Link is the connection on which a Tap sits.
type Link interface {
	// Deliver gives bytes to the client.
	Deliver(data []byte)
	// Break resets the connection.
	Break()
}

// Tap changes the answers on one connection of a Kafka client. Bytes that no fault hits pass as they come.
//
//	request:   size (4) | API key (2) | version (2) | correlation id (4) | client id (2 + n) | [tags] | body
//	response:  size (4) | correlation id (4) | [tags] | body
type Tap struct {
	faults Faults
	link   Link

	// head is the beginning of a request whose size is still incomplete, and sending is how many bytes
	// are left of the current request.
	head    []byte
	sending int64
	// watched has the unanswered requests that a fault may hit, oldest first; at most maxWatched.
	watched []exchange

	// frame is the beginning of the current response, unless passing bytes of it are left to pass unchanged.
	frame   []byte
	passing int64
	// held has what has arrived since a delayed answer, which is its beginning. A connection keeps its order.
	held []byte
	// delayed: held waits for the end of a fault. broken: nothing more reaches the client.
	delayed, broken bool
}

type exchange struct {
	correlation uint32
	request     kmsg.Request
	// refusal is the row for which the request was withheld, or nil.
	refusal *Row
}

const (
	sizeBytes      = 4
	responseHeader = 8
	atClientID     = 12
	// maxWatched is far above the requests that a client has in flight. No fault hits further ones.
	maxWatched = 1024
)

// NewTap returns a tap for a new connection.
func NewTap(faults Faults, link Link) *Tap { return &Tap{faults: faults, link: link} }

// Send returns the bytes that go to the node in the place of the next ones of the client. A fault can hit only
// a request that comes in one piece, as clients write them.
func (t *Tap) Send(data []byte) []byte {
	var out []byte
	// from is the first byte that is not in out yet.
	from := 0
	for at := 0; at < len(data); {
		if t.sending > 0 {
			n := min(t.sending, int64(len(data)-at))
			t.sending -= n
			at += int(n)
			continue
		}
		frame := wholeFrame(data[at:])
		if frame == nil || len(t.head) > 0 {
			t.skipByte(data[at])
			at++
			continue
		}
		if standIn := t.watch(frame); standIn != nil {
			out = append(append(out, data[from:at]...), standIn...)
			from = at + len(frame)
		}
		at += len(frame)
	}
	if out == nil {
		return data
	}
	return append(out, data[from:]...)
}

// wholeFrame returns the frame with which data begins, or nil if it is incomplete.
func wholeFrame(data []byte) []byte {
	if len(data) < sizeBytes || frameBytes(data) > int64(len(data)) {
		return nil
	}
	return data[:frameBytes(data)]
}

func frameBytes(head []byte) int64 { return sizeBytes + int64(binary.BigEndian.Uint32(head)) }

// skipByte takes a byte of the size of a request that comes in pieces.
func (t *Tap) skipByte(b byte) {
	t.head = append(t.head, b)
	if len(t.head) == sizeBytes {
		t.sending = frameBytes(t.head) - sizeBytes
		t.head = t.head[:0]
	}
}

// watch notes a request that a fault may hit. If the request is to be withheld, it returns its stand-in.
func (t *Tap) watch(frame []byte) (standIn []byte) {
	if len(frame) < atClientID+2 {
		return nil
	}
	key := kmsg.Key(binary.BigEndian.Uint16(frame[sizeBytes:]))
	if !t.faults.Watches(key) || len(t.watched) == maxWatched {
		return nil
	}
	x := exchange{correlation: binary.BigEndian.Uint32(frame[8:]), request: decodeRequest(key, frame)}
	if x.request == nil {
		return nil
	}
	if produce, ok := x.request.(*kmsg.ProduceRequest); ok && produce.Acks != -1 {
		t.faults.NoteFewAcks()
		if produce.Acks == 0 {
			return nil // there is no answer
		}
	}
	row, withheld := t.faults.Choose(key, func(r Row) bool { return r.isWithheld() && r.fits(x.request) })
	if withheld {
		x.refusal = &row
		// The node answers a request without an effect instead. So the refusal keeps its place among the
		// answers, and does not come from a node that is down.
		standIn = kmsg.NewRequestFormatter().AppendRequest(nil, new(kmsg.DescribeGroupsRequest), int32(x.correlation))
	}
	t.watched = append(t.watched, x)
	return standIn
}

// decodeRequest returns nil for a request that it cannot read. The node then answers as it sees fit.
func decodeRequest(key kmsg.Key, frame []byte) kmsg.Request {
	q, version := key.Request(), int16(binary.BigEndian.Uint16(frame[6:]))
	if q == nil || version < 0 || version > q.MaxVersion() {
		return nil
	}
	q.SetVersion(version)
	idBytes := max(int(int16(binary.BigEndian.Uint16(frame[atClientID:]))), 0)
	body, ok := bodyOf(frame, atClientID+2+idBytes, q.IsFlexible())
	if !ok || q.ReadFrom(body) != nil {
		return nil
	}
	return q
}

// bodyOf returns what follows a header. It knows only headers without tagged fields, since none is defined.
func bodyOf(frame []byte, headerBytes int, flexible bool) (body []byte, ok bool) {
	switch {
	case !flexible && headerBytes <= len(frame):
		return frame[headerBytes:], true
	case flexible && headerBytes < len(frame) && frame[headerBytes] == 0:
		return frame[headerBytes+1:], true
	}
	return nil, false
}

// Receive takes the next bytes of the node.
func (t *Tap) Receive(data []byte) {
	for len(data) > 0 && !t.broken {
		if t.passing > 0 {
			n := min(t.passing, int64(len(data)))
			t.deliver(data[:n])
			t.passing -= n
			data = data[n:]
			continue
		}
		wanted := int64(responseHeader)
		if len(t.frame) >= responseHeader {
			wanted = frameBytes(t.frame)
		}
		n := min(wanted-int64(len(t.frame)), int64(len(data)))
		t.frame = append(t.frame, data[:n]...)
		data = data[n:]
		if len(t.frame) >= responseHeader {
			t.examine()
		}
	}
}

// examine passes the current response on if no fault can hit it, and otherwise waits until it is complete.
func (t *Tap) examine() {
	frame, correlation := t.frame, binary.BigEndian.Uint32(t.frame[sizeBytes:])
	missing := frameBytes(frame) - int64(len(frame))
	at := slices.IndexFunc(t.watched, func(x exchange) bool { return x.correlation == correlation })
	switch {
	case at < 0:
		t.frame = nil
		t.passing = max(missing, 0)
		t.deliver(frame)
	case missing <= 0:
		x := t.watched[at]
		t.frame = nil
		t.watched = slices.Delete(t.watched, 0, at+1)
		t.answer(x, frame)
	}
}

func (t *Tap) answer(x exchange, frame []byte) {
	if x.refusal != nil {
		response := blank(x.request)
		x.refusal.fail(response)
		t.deliver(encodeResponse(x.correlation, response))
		return
	}
	// failed returns the answer with the error of a row, or nil if the answer has no success to take back.
	failed := func(r Row) []byte {
		response := x.decodeResponse(frame)
		if response == nil || !r.fail(response) {
			return nil
		}
		return encodeResponse(x.correlation, response)
	}
	row, hit := t.faults.Choose(kmsg.Key(x.request.Key()), func(r Row) bool {
		if r.Effect == Lost && x.redelivers(frame) {
			return false
		}
		hasError := r.Error.Code != 0
		return r.Native == 0 && !r.isWithheld() && r.fits(x.request) && (!hasError || failed(r) != nil)
	})
	switch {
	case !hit:
		t.deliver(frame)
	case row.Effect == Lost:
		t.broken = true
		t.link.Break()
	case row.Effect == Delayed:
		t.delay(row)
		t.deliver(frame)
	default:
		t.deliver(failed(row))
	}
}

// decodeResponse returns nil for an answer that it cannot read.
func (x exchange) decodeResponse(frame []byte) kmsg.Response {
	response := x.request.ResponseKind()
	body, ok := bodyOf(frame, responseHeader, response.IsFlexible())
	if !ok || response.ReadFrom(body) != nil {
		return nil
	}
	return response
}

// redelivers reports whether an answer gives a share consumer a record that was delivered before. No fault loses such
// an answer. Each loss counts as a delivery, so the group would give the record up before any program has seen it.
func (x exchange) redelivers(frame []byte) bool {
	if x.request.Key() != kmsg.ShareFetch.Int16() {
		return false
	}
	response, ok := x.decodeResponse(frame).(*kmsg.ShareFetchResponse)
	if !ok {
		return false
	}
	for _, topic := range response.Topics {
		for _, partition := range topic.Partitions {
			for _, acquired := range partition.AcquiredRecords {
				if acquired.DeliveryCount > 1 {
					return true
				}
			}
		}
	}
	return false
}

func encodeResponse(correlation uint32, response kmsg.Response) []byte {
	frame := binary.BigEndian.AppendUint32(make([]byte, sizeBytes), correlation)
	if response.IsFlexible() {
		frame = append(frame, 0)
	}
	frame = response.AppendTo(frame)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-sizeBytes))
	return frame
}

func (t *Tap) delay(row Row) {
	if t.delayed {
		return
	}
	t.delayed = true
	t.faults.Delay(row, func() {
		held := t.held
		t.delayed = false
		t.held = nil
		t.deliver(held)
	})
}

func (t *Tap) deliver(data []byte) {
	switch {
	case t.broken:
	case t.delayed:
		t.held = append(t.held, data...)
	default:
		t.link.Deliver(data)
	}
}
